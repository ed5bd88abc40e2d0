//! An AtomJump server that becomes part of the group, piece by piece, as `hubctl import` hands it over.
//!
//! Nothing is kept here between two pieces: what has to be known for the next one, the caller brings along. So any hub can go on, and a
//! piece whose answer was lost may come again.

use loop_atomjump::{clean_name, import::Raised, new_rows, normalize};
use loop_hub_consensus::log::{Change, ProposeError};
use loop_proto::{
    ids::{ForumId, ForumKey},
    session::key_of,
    v1::{self, RejectionCode, command::Body, fact::Kind as Row, import_part::Kind as Part},
};
use loop_proto::{sites::Scope, uploads::UploadName};
use loop_raft_store::machine::{
    HubState,
    command::SITE_BATCH_MAX,
    level,
    sites::{Entry, Value},
};
use prost::Message;
use tonic::{Code, Status};

use super::{
    changes::{TRIED_FOR, fresh, not_made},
    context::AdminContext,
    erased::{self, Erased},
    id_ranges::{SPARE, raised, users_raised},
    merge::{self, Merge},
    refusal::Asked,
    sites,
};

/// The longest row that hubs show below [`level::COMPLETE_TEXT`].
const EARLY_ROW_BYTES_MAX: usize = 16 << 10;

/// How often it is tried to set numbers apart before people have taken some of them.
const TRIES: usize = 5;
/// Most people who are joined with who they are here: they are told with each piece.
const JOINED_MAX: usize = 10_000;
/// The session that names accounts. Those of browsers have longer keys.
const NAMING: &str = "import";

const FULL: &str = "the hubs hold as much as they may, see `hubctl bounds`; the rest is taken once volunteers' machines have \
                    caught up";
const TOO_HIGH: &str = "messages or users in it have numbers so high that few would be left for what people write from now on: look \
                        for a row with a wrong number in the old database";

const NOT_NEW: &str = "this group is in use, so the old ids cannot be kept. If `hubctl forums` lists the old forums, it is \
                       migrated already. Otherwise start new hubs with empty data folders, and let no visitor write and no new \
                       peer join before `loop-migrate` asks for a peer";

/// Takes a piece.
pub(super) async fn import(cx: &AdminContext, asked: v1::ImportRequest) -> Result<v1::ImportReply, Status> {
    if cx.log.is_short_of_disk() {
        return Err(Status::resource_exhausted(
            "hubs are short of disk space: give those room that `hubctl status` names",
        ));
    }
    if cx.log.read(is_full) {
        return Err(Status::resource_exhausted(FULL));
    }
    let part = v1::ImportPart::decode(asked.part).ok().and_then(|part| part.kind).ok_or_else(damaged)?;
    let state = v1::ImportState::decode(asked.state).map_err(|_| damaged())?;
    let mut import = Import { cx, state, opened: None };
    let left_out = match part {
        Part::Head(head) => import.set_ids_apart(head).await?,
        Part::Rows(rows) => import.rows(rows).await?,
        Part::Account(account) => import.account(account).await?,
        Part::Forum(forum) => import.forum(forum).await?,
        Part::Owner(user) => import.owner(user).await?,
        Part::Peer(peer) => import.peer(peer).await?,
        Part::MigrationHead(head) => import.keep_ids(head).await?,
        Part::Sessions(sessions) => import.sessions(sessions).await?,
        Part::Sites(sites) => import.sites(sites).await?,
        Part::Images(images) => import.images(images).await?,
    };
    let Import { state, opened, .. } = import;
    Ok(v1::ImportReply {
        state: state.encode_to_vec().into(),
        totals: state.totals,
        left_out: left_out.unwrap_or_default(),
        forum: opened,
    })
}

/// Whether the log takes no rows of old now. Looked at before anything is done: half of a piece would be done anew with each try.
fn is_full(state: &HubState) -> bool {
    let (held, bounds) = (state.counts(), state.bounds());
    held.records as u64 > bounds.records_max || held.records_bytes > bounds.records_bytes_max
}

/// One piece, and what is known from those before.
struct Import<'a> {
    cx: &'a AdminContext,
    state: v1::ImportState,
    /// The forum that is new by this piece.
    opened: Option<v1::ImportedForum>,
}

/// What was left out, and why.
type LeftOut = Option<String>;

impl Import<'_> {
    /// The numbers stay as they are where the group has given out none of them yet.
    async fn set_ids_apart(&mut self, head: v1::ImportHead) -> Result<LeftOut, Status> {
        for tried in 0..TRIES {
            fresh(self.cx).await?;
            let next = self.cx.log.read(HubState::ids);
            let messages = raised(next.message, head.message_first).ok_or_else(too_high)?;
            let spare = if tried == 0 { 0 } else { SPARE };
            let (users, users_below) =
                users_raised(next.user, (head.user_first, head.user_last), spare).ok_or_else(too_high)?;
            let above = |number: u32, by: u32| match number {
                0 => Ok(0),
                number => number.checked_add(by).ok_or_else(too_high),
            };
            let (user_first, user_last) = match users_below {
                0 => (above(head.user_first, users)?, above(head.user_last, users)?),
                below => (below, above(below - 1, users)?),
            };
            let apart = v1::SetIdsApart {
                message_first: above(head.message_first, messages)?,
                message_last: above(head.message_last, messages)?,
                user_first,
                user_last,
            };
            match self.propose(Body::SetIdsApart(apart), None).await {
                Ok(()) => {
                    (self.state.messages_raised, self.state.users_raised) = (messages, users);
                    (self.state.users_raised_below, self.state.had) = (users_below, Some(head));
                    tracing::info!(
                        messages,
                        users,
                        users_below,
                        "an operator imports a server; its numbers are raised by these"
                    );
                    return self.note_restore().await.map(|()| None);
                }
                Err(no) if no.code() == Code::Aborted => {}
                Err(no) => return Err(no),
            }
        }
        Err(Status::unavailable(
            "people write faster than numbers can be set apart: try again when less is written",
        ))
    }

    async fn note_restore(&self) -> Result<(), Status> {
        let Some(group) =
            self.state.backup_of.filter(|_| self.cx.log.read(HubState::level) >= level::ERASURE)
        else {
            return Ok(());
        };
        let entry =
            Entry::of(Scope::GROUP, Value::Restoration(Box::new(erased::restoration(group, &self.raised()))));
        let note = v1::ChangeSites {
            scope: Scope::GROUP.to_bytes(),
            store: vec![entry.to_wire()],
            ..Default::default()
        };
        self.propose(Body::ChangeSites(note), None).await
    }

    fn erased(&self) -> Erased {
        let own = self.cx.log.group_id();
        self.cx.log.read(|state| Erased::of(state, own, &self.state))
    }

    /// Registers a peer of the replaced group under the id that it has on its disk.
    async fn peer(&self, peer: v1::ImportPeer) -> Result<LeftOut, Status> {
        let v1::ImportPeer { peer_id, name, secret_hash, owner, network } = peer;
        let hash: [u8; 32] = secret_hash.as_ref().try_into().map_err(|_| damaged())?;
        fresh(self.cx).await?;
        let (known, peers) = self
            .cx
            .log
            .read(|state| (state.peer_by_secret_hash(&hash).map(|peer| peer.id.get()), state.peers().len()));
        let registered = match known {
            None if peers + 1 == peer_id as usize => {
                let register = v1::RegisterPeer { name, secret_hash, owner, network, ..Default::default() };
                Some(self.propose(register, None).await?.peer_id)
            }
            known => known,
        };
        if registered == Some(peer_id) { Ok(None) } else { Err(Status::failed_precondition(NOT_NEW)) }
    }

    /// Sets apart all ids up to the highest ones of the replaced group.
    async fn keep_ids(&mut self, head: v1::ImportHead) -> Result<LeftOut, Status> {
        fresh(self.cx).await?;
        let (next, is_new) = self.cx.log.read(|state| {
            let has_no_forum = state.ids().forum == u64::from(state.bounds().forum_id_first);
            (state.ids(), has_no_forum && state.counts().sessions == 0 && state.accounts().is_empty())
        });
        if !is_new {
            return Err(Status::failed_precondition(NOT_NEW));
        }
        // Nothing is left to set apart if this piece comes again.
        let rest = |next: u64, last: u32| match u32::try_from(next) {
            Ok(next) if next <= last => (next, last),
            _ => (0, 0),
        };
        let (message_first, message_last) = rest(next.message, head.message_last);
        let (user_first, user_last) = rest(next.user, head.user_last);
        let apart = v1::SetIdsApart { message_first, message_last, user_first, user_last };
        self.propose(Body::SetIdsApart(apart), None).await?;
        (self.state.had, self.state.is_migration) = (Some(head), true);
        Ok(None)
    }

    async fn sessions(&self, part: v1::ImportSessions) -> Result<LeftOut, Status> {
        // In any other import, these users may be somebody else here.
        if !self.state.is_migration {
            return Err(damaged());
        }
        let record = |v1::ImportSession { id, user_id, name, latitude, longitude }| {
            let (id, name) = (key_of(&id), clean_name(&name));
            v1::SessionRecord { id, user_id, name, latitude, longitude, ..Default::default() }
        };
        let sessions = part.sessions.into_iter().map(record).collect();
        self.propose(Body::StoreSessions(v1::StoreSessions { sessions }), None).await?;
        Ok(None)
    }

    /// Gives images the ids that their forum and messages have here. Those of a forum that was left out stay out.
    async fn images(&self, mut part: v1::RestoreUploads) -> Result<LeftOut, Status> {
        let v1::ImportState { forum_id, messages_raised, had, .. } = self.state;
        let last = had.unwrap_or_default().message_last;
        part.uploads.retain(|image| forum_id != 0 || image.forums.is_empty() && image.messages.is_empty());
        let erased = self.erased();
        fresh(self.cx).await?;
        self.cx.log.read(|state| {
            let forum = ForumId::new(forum_id).and_then(|forum| state.forum(forum)).map(|forum| forum.key);
            part.uploads.retain(|image| !erased.has_image(state, forum, image));
        });
        for image in &mut part.uploads {
            image.forums.fill(forum_id);
            // A later message was written while the backup was made, and its id may be another one's here.
            image.messages.retain(|message| message.message_id <= last);
            for message in &mut image.messages {
                *message = v1::NamingMessage {
                    message_id: message.message_id.saturating_add(messages_raised),
                    forum_id,
                };
            }
        }
        match self.propose(Body::RestoreUploads(part), None).await {
            Err(no) if no.code() == Code::ResourceExhausted => Err(Status::failed_precondition(
                "the backup has more images than these hubs may hold: raise the limit with `hubctl bounds set images=…`, and run this again",
            )),
            restored => restored.map(|()| None),
        }
    }

    async fn sites(&self, mut part: v1::SiteEntries) -> Result<LeftOut, Status> {
        fresh(self.cx).await?;
        let erased = self.erased();
        self.cx.log.read(|state| part.entries.retain_mut(|entry| !erased.has_entry(state, entry)));
        for change in self.cx.log.read(|state| sites::restore(state, &self.raised(), part.entries)) {
            match self.propose(Body::ChangeSites(change), None).await {
                Err(no) if no.code() == Code::ResourceExhausted => {
                    return Err(Status::failed_precondition(
                        "the backup's sites need more room than these hubs give them: raise `sites` or `sites-bytes` with `hubctl bounds set`, and run this again",
                    ));
                }
                restored => restored?,
            }
        }
        Ok(None)
    }

    async fn account(&mut self, account: v1::ImportAccount) -> Result<LeftOut, Status> {
        let user = self.raised().user(account.user_id).ok_or_else(damaged)?;
        if self.erased().of_user(account.user_id).is_some() {
            return Ok(Some(format!(
                "the account of user {}: it has been erased since the backup",
                account.user_id
            )));
        }
        let why = match normalize::address(&account.email) {
            None => "that is no e-mail address an account can have".to_owned(),
            Some(email) => {
                let password = self.seal(&account.password_hash).await?;
                let displaces = self.state.backup_of.is_some()
                    && self.cx.log.read(|state| state.accounts().get(&email).is_some())
                    && merge::displace_early_account(self.cx, &self.erased(), &email, account.user_id)
                        .await?;
                let confirmed = account.confirmed;
                let open = v1::OpenAccount { email: email.clone(), user_id: user, password, confirmed };
                let is_taken = match self.propose(Body::OpenAccount(open), None).await {
                    Ok(()) => {
                        self.name(&email, &account.name).await?;
                        true
                    }
                    Err(no) if no.code() == Code::AlreadyExists => self.join(&email, account.user_id).await?,
                    Err(no) => return Err(no),
                };
                if is_taken {
                    self.totals().accounts += 1;
                    return Ok(displaces.then(|| {
                        format!("the new, unconfirmed account of {email:?}: the backup's has replaced it")
                    }));
                }
                format!(
                    "there is one of this address here. It gets what the old one had only if its owner has confirmed the address, and in \
                     at most {JOINED_MAX} cases; nobody can log in to the old one any more. If it is from an earlier import of the same file, close \
                     the forums of that import, delete its accounts with `hubctl account remove`, and import again"
                )
            }
        };
        self.totals().accounts_left_out += 1;
        Ok(Some(format!("the account of {:?}: {why}", account.email)))
    }

    /// Says what the owner of a new account is called. Only whoever logs in can do that, so somebody does, for a moment.
    async fn name(&self, email: &str, name: &str) -> Result<(), Status> {
        fresh(self.cx).await?;
        let unnamed = self.cx.log.read(|state| {
            let account = state.accounts().get(email).filter(|account| account.name.is_empty())?;
            (state.level() >= level::ACCOUNT_NAMES).then(|| account.password.clone())
        });
        let log_in = unnamed.and_then(|password| naming(email, password, name));
        let Some(log_in) = log_in else { return Ok(()) };
        self.propose(Body::LogIn(log_in), None).await?;
        self.propose(Body::LogOut(v1::LogOut { session_id: NAMING.to_owned() }), None).await
    }

    /// Makes a user of the file who they are here, if that is certain: whoever reads the mail of an address could have had a new password
    /// for the old account sent there, and a backup of this group has the same user.
    async fn join(&mut self, email: &str, user_id: u32) -> Result<bool, Status> {
        fresh(self.cx).await?;
        let erased = self.erased();
        let known = self.cx.log.read(|state| {
            let account = state.accounts().get(email)?;
            (account.is_confirmed || erased.is_same_user(user_id, account.user)).then_some(account.user)
        });
        let Some(joins_user_id) = known.filter(|_| self.state.joined.len() < JOINED_MAX) else {
            return Ok(false);
        };
        self.state.joined.push(v1::ImportJoined { user_id, joins_user_id });
        Ok(true)
    }

    /// Opens the forum. It is nobody's, and has the password that it had.
    async fn forum(&mut self, part: v1::ImportForum) -> Result<LeftOut, Status> {
        let (key, row) = ForumKey::from_bytes(&part.key).zip(part.row).ok_or_else(damaged)?;
        self.state.forum_id = 0;
        let password = match &row.password_hash {
            Some(hash) => self.seal(hash).await?,
            None => String::new(),
        };
        fresh(self.cx).await?;
        let known = self.cx.log.read(|state| {
            let forum = state.forum(state.forum_by_key(key)?)?;
            Some((forum.id, forum.occupancy.has_finished(), forum.open_tasks.is_empty()))
        });
        // What was written behind a password here stays behind one.
        let is_in_use = matches!(known, Some((_, true, _)));
        // In a migration, the forum is from an interrupted attempt. It is opened again below, and keeps its id.
        match known.filter(|_| !self.state.is_migration) {
            Some((forum, true, _)) if self.state.backup_of.is_some() => {
                match merge::decide(self.cx, &self.erased(), forum, row.id).await? {
                    Merge::Repair => return Ok(None),
                    Merge::AddHistory => {}
                    Merge::Refuse(why) => {
                        self.totals().forums_left_out += 1;
                        return Ok(Some(format!(
                            "forum {} of the backup, {:?}: {forum} has its name here, and {why}. `hubctl forum close {forum}` deletes that one; \
                         then restore again",
                            row.id, row.title
                        )));
                    }
                }
            }
            Some((forum, true, _)) => {
                self.totals().forums_left_out += 1;
                return Ok(Some(format!(
                    "forum {} of the file, {:?}: people write in the forum of this name already, which is {forum} here",
                    row.id, row.title
                )));
            }
            Some((forum, false, true)) => self.close(forum).await?,
            Some((forum, false, false)) => {
                return Err(Status::resource_exhausted(format!(
                    "somebody writes in {forum} at this moment, which has the name of a forum in the file"
                )));
            }
            None => {}
        }
        let forum = self.open(key, &row).await?;
        let (forum_id, password) =
            (forum.get(), Some(password).filter(|password| !password.is_empty() || !is_in_use));
        let change = v1::ChangeForum { forum_id, owner: Some(0), password, ..Default::default() };
        self.propose(Body::ChangeForum(change), Some(forum)).await?;
        let title = row.title.clone();
        let row = v1::ForumStored { passcode: key.to_hex(), ..row };
        self.store(Some(forum), vec![v1::Fact { kind: Some(Row::ForumStored(row)) }]).await?;
        self.state.forum_id = forum_id;
        self.opened = Some(v1::ImportedForum { forum_id, title });
        self.totals().forums += 1;
        Ok(None)
    }

    /// After its messages: whoever owned a forum while others' came into it would own those.
    async fn owner(&self, user: u32) -> Result<LeftOut, Status> {
        let Some(forum) = ForumId::new(self.state.forum_id) else { return Ok(None) };
        let user = self.raised().user(user).ok_or_else(damaged)?;
        fresh(self.cx).await?;
        if self.cx.log.read(|state| state.accounts().of_user(user).is_none()) {
            return Ok(Some(format!(
                "the owner of {forum}, whose account was left out: `hubctl forum owner {forum} EMAIL` names another one"
            )));
        }
        let change = v1::ChangeForum { forum_id: forum.get(), owner: Some(user), ..Default::default() };
        self.propose(Body::ChangeForum(change), Some(forum)).await?;
        Ok(None)
    }

    /// Ends a forum of the same name in which there is nothing yet: who subscribes to it would be told what was written to the owners of
    /// the old one.
    async fn close(&self, forum: ForumId) -> Result<(), Status> {
        let close = v1::CloseForum { forum_id: forum.get(), forced: true };
        self.propose(Body::CloseForum(close), Some(forum)).await
    }

    async fn open(&self, key: ForumKey, row: &v1::ForumStored) -> Result<ForumId, Status> {
        let replicas = self.cx.placement.choose();
        if replicas.is_empty() {
            return Err(Status::unavailable(
                "no peer is connected that could keep a forum: start some, `hubctl peers` shows them",
            ));
        }
        let open = v1::OpenForum {
            key: key.0.to_vec().into(),
            replicas: replicas.iter().map(|peer| peer.get()).collect(),
            title: new_rows::clean_title(&row.title),
            decays_at_s: row.decays_at_s,
        };
        let opened = self.propose(open, None).await?;
        ForumId::new(opened.forum_id).ok_or_else(damaged)
    }

    async fn rows(&mut self, mut part: v1::ImportRows) -> Result<LeftOut, Status> {
        let forum = match (part.forum_key.is_empty(), ForumId::new(self.state.forum_id)) {
            (true, _) => None,
            (false, Some(forum)) => Some(forum),
            (false, None) => return self.repair(part).await,
        };
        let is_long = |row: &v1::Fact| row.encoded_len() > EARLY_ROW_BYTES_MAX;
        if part.rows.iter().any(is_long) && self.cx.log.read(HubState::level) < level::COMPLETE_TEXT {
            return Err(Status::failed_precondition(
                "hubs of an earlier version cannot show messages of more than 16 KiB: upgrade all hubs, and run this again",
            ));
        }
        let (erased, key) = (self.erased(), ForumKey::from_bytes(&part.forum_key));
        let left_out = part.rows.extract_if(.., |row| erased.leaves_out(key, row));
        let deleted: Vec<_> = left_out
            .filter_map(|row| if let Some(Row::MessageStored(row)) = row.kind { Some(row) } else { None })
            .collect();
        let count = |is_one: fn(&Row) -> bool| {
            part.rows.iter().filter(|row| row.kind.as_ref().is_some_and(is_one)).count() as u64
        };
        let messages = count(|row| matches!(row, Row::MessageStored(_)));
        let users = count(|row| matches!(row, Row::UserStored(_)));
        match if part.rows.is_empty() { Ok(()) } else { self.store(forum, part.rows).await } {
            Err(no) if no.code() == Code::NotFound => {
                self.state.forum_id = 0;
                self.totals().forums_left_out += 1;
                return Ok(Some("the rest of a forum: it was closed while it was imported".to_owned()));
            }
            stored => stored?,
        }
        let totals = self.totals();
        (totals.messages, totals.users) = (totals.messages + messages, totals.users + users);
        let Some(forum) = forum.filter(|_| !deleted.is_empty()) else { return Ok(None) };
        self.release_images(forum, &deleted).await?;
        Ok(Some(format!("{} messages of {forum}: they have been deleted since the backup", deleted.len())))
    }

    async fn repair(&mut self, part: v1::ImportRows) -> Result<LeftOut, Status> {
        let Some(merge::Repaired { forum, messages, left_out }) =
            merge::repair(self.cx, &self.erased().joined(&self.raised()), part).await?
        else {
            return Ok(None);
        };
        let totals = self.totals();
        totals.messages += messages;
        // A forum comes in many parts, and must not count once for each.
        totals.forums_left_out = totals.forums_left_out.max(u64::from(left_out > 0));
        Ok((left_out > 0).then(|| {
            format!("{left_out} messages of {forum}: the forum here comes from another backup, or none of its peers answers. `hubctl forum close \
                 {forum}` deletes it; then restore again")
        }))
    }

    /// Images are restored before their messages, and go with these.
    async fn release_images(&self, forum: ForumId, left_out: &[v1::MessageStored]) -> Result<(), Status> {
        let showing = left_out.iter().filter(|row| !UploadName::all_in(&row.text).is_empty());
        let ids: Vec<u32> = showing.map(|row| row.id.saturating_add(self.state.messages_raised)).collect();
        for ids in ids.chunks(SITE_BATCH_MAX) {
            let removal =
                v1::RemoveMessages { forum_id: forum.get(), message_ids: ids.to_vec(), expired_before_s: 0 };
            self.propose(Body::RemoveMessages(removal), Some(forum)).await?;
        }
        Ok(())
    }

    async fn store(&self, forum: Option<ForumId>, rows: Vec<v1::Fact>) -> Result<(), Status> {
        // What is agreed is no hub's future, whatever its clock says.
        let (raised, now_s) = (self.raised(), self.cx.log.read(HubState::now).seconds());
        let row = |row: v1::Fact| Some(v1::Fact { kind: Some(raised.row(row.kind?, forum, now_s)?) });
        let rows: Option<Vec<v1::Fact>> = rows.into_iter().map(row).collect();
        let (forum_id, rows) = (forum.map_or(0, ForumId::get), rows.ok_or_else(damaged)?);
        let store = v1::StoreRows { forum_id, rows, newest_record: 0 };
        self.propose(Body::StoreRows(store), forum).await
    }

    async fn seal(&self, atomjumps_hash: &str) -> Result<String, Status> {
        let sealed = self.cx.chat.seal(atomjumps_hash).await;
        sealed.map_err(|error| Status::unavailable(error.to_string()))
    }

    async fn propose<C: Change>(&self, change: C, forum: Option<ForumId>) -> Result<C::Outcome, Status> {
        let proposed = self.cx.log.propose(change, TRIED_FOR).await;
        proposed.map_err(|error| match &error {
            ProposeError::Rejected(no) => match no.code() {
                RejectionCode::BadBound => Status::aborted("some of these numbers have just been given out"),
                RejectionCode::Password => Status::already_exists("there is an account of that address"),
                RejectionCode::Full => Status::resource_exhausted(FULL),
                RejectionCode::IdsExhausted => too_high(),
                _ => not_made(self.cx, &error, Asked::Account, forum),
            },
            _ => not_made(self.cx, &error, Asked::Account, forum),
        })
    }

    fn raised(&self) -> Raised {
        Raised {
            messages: self.state.messages_raised,
            users: self.state.users_raised,
            users_below: self.state.users_raised_below,
            had: self.state.had.unwrap_or_default(),
            joined: self.state.joined.iter().map(|who| (who.user_id, who.joins_user_id)).collect(),
            keeps_sessions: self.state.is_migration,
        }
    }

    fn totals(&mut self) -> &mut v1::ImportTotals {
        self.state.totals.get_or_insert_default()
    }
}

/// The log-in that gives an account the name that its owner had, as if it were typed; `None`: there is nothing left of that.
fn naming(email: &str, password: String, name: &str) -> Option<v1::LogIn> {
    let name = Some(clean_name(name)).filter(|name| !name.is_empty())?;
    let (session_id, email) = (NAMING.to_owned(), email.to_owned());
    Some(v1::LogIn { session_id, email, password, opens: true, name, ..Default::default() })
}

fn too_high() -> Status {
    Status::failed_precondition(TOO_HIGH)
}

fn damaged() -> Status {
    Status::invalid_argument("this is no file that `loop-peer export --for-hubs` has written: write it anew")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_from_a_file_is_what_it_would_be_if_its_owner_had_typed_it() {
        let named = |name: &str| naming("ann@x.org", "hash".into(), name).map(|log_in| log_in.name);
        assert_eq!(named("Ann <b>B.</b>\u{1b}\n").as_deref(), Some("Ann B."));
        assert_eq!(named(&"n".repeat(1000)).map(|name| name.len()), Some(100));
        assert_eq!((named("<b></b>"), named("\n")), (None, None));
    }
}
