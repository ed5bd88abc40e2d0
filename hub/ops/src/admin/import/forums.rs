//! The forums of an import: each is opened, or found, and has its password before it gets a message.

use std::time::Duration;

use futures::future::try_join;
use loop_atomjump::{import::Renumbering, new_rows};
use loop_hub_fleet::integrity::Checker;
use loop_proto::{
    ids::{ForumId, ForumKey},
    sites::Scope,
    v1::{self, backup_step::Step, command::Body, fact::Kind as Row},
};
use loop_raft_store::machine::{
    Forum, HubState,
    sites::{Entry, Value},
};
use tokio::time::Instant;
use tonic::Status;

use super::{
    super::{changes::fresh, checks::if_readable},
    erased::Erased,
    merge::{self, Content, Missing, Order, Owner, Pair, Plan},
    piece::{Import, LeftOut, damaged, owner_of},
};

const AUDIENCE_WITHIN: Duration = Duration::from_secs(4);
/// The first message of a forum may be dated by another hub than its opening.
const CLOCK_SLACK_S: u64 = 5;

/// The backup's forum.
struct Saved {
    id: u32,
    /// By their id here.
    owner: Option<u32>,
    has_password: bool,
    is_empty: bool,
}

/// Returns whether all messages of a forum were written here. One that is older than its forum came by an import.
pub(super) fn is_all_new(state: &HubState, forum: &Forum) -> bool {
    let earliest = (forum.opened_at.seconds().saturating_sub(CLOCK_SLACK_S), 0);
    state.known_messages(forum.id).is_some_and(|known| known.is_complete() && !known.has_before(earliest))
}

impl Import<'_> {
    /// Opens the forum. It is nobody's, and has the password that it had.
    pub async fn forum(&mut self, part: v1::ImportForum) -> Result<LeftOut, Status> {
        let (key, row) = ForumKey::from_bytes(&part.key).zip(part.row).ok_or_else(damaged)?;
        let told = self.state.next_forum.take().unwrap_or_default();
        (self.state.forum_id, self.state.merge) = (0, None);
        let password = match &row.password_hash {
            Some(hash) => Some(self.seal(hash).await?),
            None => None,
        };
        fresh(self.cx).await?;
        let erased = self.erased();
        let owner = Renumbering::new(&self.ranges(&erased)).user(told.owner);
        let saved = Saved { id: row.id, owner, has_password: password.is_some(), is_empty: told.is_empty };
        // Its site may have become stricter since the backup, and it joins the site only after its rows.
        let of_site = self.cx.log.read(|state| state.sites().confinement(Scope::from_bytes(&told.site)?));
        let mut confinement = told.confinement.unwrap_or_default().or(of_site.unwrap_or_default());
        // Until it has its password, a forum is confined by a record of its own.
        let follows_password = !confinement.confined
            && !confinement.members_only
            && password.is_some()
            && self.cx.log.read(|state| {
                state.passwords_confine()
                    && state.trusted_peers().next().is_some()
                    && state.sites().confinement(Scope::of_forum(key)).is_none()
            });
        confinement.confined |= follows_password || password.is_some() && told.passwords_confine;
        let left_out =
            self.place(&erased, (key, row), (saved, told.is_intact), password, confinement).await?;
        if follows_password && left_out.is_none() {
            self.drop_own_confinement(key).await?;
        }
        Ok(left_out)
    }

    /// Takes a forum's own confinement away again, if it has got the password that confines it.
    async fn drop_own_confinement(&self, key: ForumKey) -> Result<(), Status> {
        fresh(self.cx).await?;
        if self.cx.log.read(|state| {
            state.forum_by_key(key).and_then(|id| state.forum(id)).is_some_and(Forum::is_private)
        }) {
            let scope = Scope::of_forum(key);
            self.change(scope, &[], &[Entry::of(scope, Value::Confinement(Default::default()))]).await?;
        }
        Ok(())
    }

    async fn place(
        &mut self,
        erased: &Erased,
        (key, row): (ForumKey, v1::ForumStored),
        (saved, is_intact): (Saved, bool),
        password: Option<String>,
        confinement: v1::ConfinementRecord,
    ) -> Result<LeftOut, Status> {
        let refusal = match self.plan(erased, key, &saved).await? {
            _ if self.has_lost_track(erased, key, row.id) => {
                "this server never had it, so its data was put back from an older copy. Restore into a new server".to_owned()
            }
            None => return self.begin(key, row, password, confinement).await.map(|()| None),
            Some((forum, Plan::Refuse(why))) if self.state.backup_of.is_some() => format!(
                "{forum} has its name here, and {why}. `hubctl forum close {forum}` deletes that one for good, so make a backup first; then restore again"
            ),
            Some((forum, Plan::Refuse(why))) => format!("{why}, which is {forum} here"),
            Some((forum, Plan::Continue(missing))) => {
                // A forum that has had this history before keeps the setting that it has by now.
                if !erased.is_same_forum(row.id, forum) && !self.state.is_repeated {
                    self.confine(key, confinement).await?;
                }
                self.go_on(erased, forum, (row.id, is_intact), missing, password).await?;
                // hubctl then hands over its images, and must not bring back one that was deleted here.
                let may_lack_images = !self.state.is_repeated && !erased.is_same_forum(row.id, forum);
                self.opened = may_lack_images.then_some(v1::ImportedForum { forum_id: forum.get(), title: row.title });
                return Ok(None);
            }
            Some((forum, plan)) => {
                if plan == Plan::Replace {
                    self.close(forum).await?;
                }
                return self.begin(key, row, password, confinement).await.map(|()| None);
            }
        };
        self.totals().forums_left_out += 1;
        self.state.refused.push(key.0.to_vec().into());
        let file = if self.state.backup_of.is_some() { "backup" } else { "file" };
        Ok(Some(format!("forum {} of the {file}, {:?}: {refusal}", row.id, row.title)))
    }

    /// Whether a forum of this group's own backup is neither here nor closed.
    fn has_lost_track(&self, erased: &Erased, key: ForumKey, id: u32) -> bool {
        let is_known =
            |id| self.cx.log.read(|state| state.forum_by_key(key) == Some(id) || state.was_closed(id));
        erased.keeps_ids && !ForumId::new(id).is_some_and(is_known)
    }

    /// The forum of this name here, and what becomes of it.
    async fn plan(
        &self,
        erased: &Erased,
        key: ForumKey,
        saved: &Saved,
    ) -> Result<Option<(ForumId, Plan)>, Status> {
        let found = self.cx.log.read(|state| {
            let here = state.forum(state.forum_by_key(key)?)?;
            let pair = self.pair(state, erased, here, saved);
            let plan = match self.state.backup_of {
                Some(_) => merge::plan(pair),
                None if here.occupancy.has_finished() && self.state.moving.is_some() => Plan::AddHistory,
                None if here.occupancy.has_finished() => {
                    Plan::Refuse("people write in the forum of this name already")
                }
                None => Plan::Replace,
            };
            // Nobody else can have opened it, so it is from an interrupted attempt. It is opened again, and keeps its id.
            let is_ours = self.state.is_migration
                || plan == Plan::Replace
                    && here.id.get() == saved.id
                    && state.sites().backups().holds_visitors;
            (!is_ours).then_some((here.id, pair, plan, here.open_tasks.is_empty()))
        });
        let Some((forum, pair, plan, is_idle)) = found else { return Ok(None) };
        if matches!(plan, Plan::Refuse(_)) && self.has_history_without_fingerprints(erased, forum).await? {
            return Ok(Some((forum, merge::plan(Pair { content: Content::Shared, ..pair }))));
        }
        if plan == Plan::Replace && !is_idle {
            return Err(Status::resource_exhausted(format!(
                "somebody writes in {forum} at this moment, which has the name of a forum in the file"
            )));
        }
        if plan == Plan::AddHistory {
            let audience = self.cx.chat.audience(forum, Instant::now() + AUDIENCE_WITHIN).await;
            if audience.map_err(|error| Status::unavailable(error.to_string()))?.subscribers > 0 {
                let why = "its new subscribers would read what was written to the old owners";
                return Ok(Some((forum, Plan::Refuse(why))));
            }
        }
        Ok(Some((forum, plan)))
    }

    /// What the rules must know of a forum here and of the backup's.
    fn pair(&self, state: &HubState, erased: &Erased, here: &Forum, saved: &Saved) -> Pair {
        let (is_original, opened_at_s) = (erased.is_same_forum(saved.id, here.id), here.opened_at.seconds());
        // A group from before scrubs has no notes of its restores, so it recognises none of a backup's messages or users.
        let has_notes = state.scrub().is_some();
        let content = match is_all_new(state, here) {
            _ if is_original || erased.has_history(state, here.id) => Content::Shared,
            _ if !here.occupancy.has_finished() => Content::Empty,
            true if has_notes => Content::New,
            _ => Content::Unknown,
        };
        let owner = match owner_of(state, here) {
            None => Owner::Nobody,
            owner if has_notes && owner == saved.owner => Owner::Same,
            Some(_) => Owner::Other,
        };
        let order = match self.state {
            _ if erased.keeps_ids => Order::Own,
            v1::ImportState { is_older: true, .. } => Order::Earlier,
            v1::ImportState { is_later: true, .. } => Order::Later,
            v1::ImportState { is_repeated: true, .. } => Order::Same,
            _ => Order::First,
        };
        let site = state.sites().of_forum(here.key);
        let named =
            site.and_then(|site| Scope::of_prefix(state.sites().forum(site, here.key)?.name.as_bytes()));
        Pair {
            order,
            content,
            owner,
            is_original,
            age_s: state.now().seconds().saturating_sub(opened_at_s),
            is_locked: here.access.password.is_some(),
            passwords: here.access.passwords,
            is_adopted: site != named,
            saved_is_locked: saved.has_password,
            saved_is_empty: saved.is_empty,
        }
    }

    /// Whether a peer says that the forum has one of the backup's messages, where the hubs lack the fingerprints to know.
    async fn has_history_without_fingerprints(
        &self,
        erased: &Erased,
        forum: ForumId,
    ) -> Result<bool, Status> {
        let serving = self.cx.log.read(|state| {
            let is_known = state.known_messages(forum).is_some_and(|known| known.is_complete());
            state.forum(forum).filter(|_| !is_known).map_or(Vec::new(), |here| here.serving().collect())
        });
        let (mut checker, ranges) =
            (Checker::new(&self.cx.log, &self.cx.mesh, forum), Vec::from_iter(erased.message_ranges()));
        for peer in serving {
            for ids in &ranges {
                if if_readable(checker.has_any(peer, ids.clone()).await)? == Some(true) {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Gives the forum of this name the file's settings. Without a `password` it keeps its own: what was written behind one stays there.
    pub async fn begin(
        &mut self,
        key: ForumKey,
        row: v1::ForumStored,
        password: Option<String>,
        confinement: v1::ConfinementRecord,
    ) -> Result<(), Status> {
        self.confine(key, confinement).await?;
        let forum = self.open(key, &row, confinement).await?;
        let (forum_id, title) = (forum.get(), row.title.clone());
        let change = v1::ChangeForum { forum_id, owner: Some(0), password, ..Default::default() };
        let row = v1::ForumStored { passcode: key.to_hex(), ..row };
        let rows = self.renumbered(
            &self.erased(),
            Some(forum),
            vec![v1::Fact { kind: Some(Row::ForumStored(row)) }],
        )?;
        let store = v1::StoreRows { forum_id, rows, newest_record: 0 };
        try_join(
            self.propose(Body::ChangeForum(change), Some(forum)),
            self.propose(Body::StoreRows(store), Some(forum)),
        )
        .await?;
        self.state.forum_id = forum_id;
        self.opened = Some(v1::ImportedForum { forum_id, title });
        self.totals().forums += 1;
        Ok(())
    }

    /// Makes a forum as closed as the backup's before it gets any history. Volunteers must have lost a confined one by then.
    async fn confine(&self, key: ForumKey, saved: v1::ConfinementRecord) -> Result<(), Status> {
        let (forum, mut here, is_at_desk) = self.cx.log.read(|state| {
            let is_at_desk = state.sites().of_forum(key).is_some_and(|site| state.sites().is_desk(site));
            (state.forum_by_key(key), state.confinement_of(key, None), is_at_desk)
        });
        here.members_only |= is_at_desk;
        if saved.confined {
            self.check_trusted()?;
        }
        // The command that opens a confined forum stores its record.
        if here.or(saved) != here && (forum.is_some() || !saved.confined) {
            let scope = Scope::of_forum(key);
            self.change(scope, &[Entry::of(scope, Value::Confinement(here.or(saved)))], &[]).await?;
        }
        let is_exposed = |id: &ForumId| {
            self.cx.log.read(|state| state.forum(*id).is_some_and(|forum| state.is_exposed(forum)))
        };
        match forum.filter(|_| saved.confined).filter(is_exposed) {
            // hubctl asks again.
            Some(forum) => Err(Status::resource_exhausted(format!(
                "{forum} is confined, and has still to leave untrusted peers"
            ))),
            None => Ok(()),
        }
    }

    fn check_trusted(&self) -> Result<(), Status> {
        match self.cx.log.read(|state| state.trusted_peers().next().is_some()) {
            true => Ok(()),
            false => Err(Status::failed_precondition(
                "the backup has confined forums, and no peer here may hold them: start a hub with --anchor, or run `hubctl confine allow \
                 PEER`; then restore again",
            )),
        }
    }

    /// Prepares a forum that continues the backup's for the rows that it lacks. Its settings stay, except that it may get a password.
    async fn go_on(
        &mut self,
        erased: &Erased,
        forum: ForumId,
        (id_in_backup, is_intact): (u32, bool),
        missing: Missing,
        password: Option<String>,
    ) -> Result<(), Status> {
        let owner = self.cx.log.read(|state| Some(owner_of(state, state.forum(forum)?)));
        let owner = owner.ok_or_else(|| Status::unavailable(format!("{forum} has just been closed")))?;
        if missing == Missing::AddBehindPassword {
            let change = v1::ChangeForum { forum_id: forum.get(), password, ..Default::default() };
            self.propose(Body::ChangeForum(change), Some(forum)).await?;
        }
        let obstacle = if let Missing::Withhold(why) = missing { why } else { "" };
        let is_original = erased.is_same_forum(id_in_backup, forum);
        let takes_owner = owner.is_none() && !is_original && (!self.state.is_repeated || erased.keeps_ids);
        self.state.forum_id = forum.get();
        self.state.merge =
            Some(v1::ImportMerge { is_original, is_intact, takes_owner, obstacle: obstacle.to_owned() });
        Ok(())
    }

    /// After its messages: whoever owned a forum while others' came into it would own those.
    pub async fn owner(&self, user: u32) -> Result<LeftOut, Status> {
        let Some(forum) = ForumId::new(self.state.forum_id) else { return Ok(None) };
        if self.state.merge.as_ref().is_some_and(|merge| !merge.takes_owner) {
            return Ok(None);
        }
        let user = Renumbering::new(&self.ranges(&self.erased())).user(user).ok_or_else(damaged)?;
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
        self.propose(Body::CloseForum(close), Some(forum)).await?;
        fresh(self.cx).await
    }

    async fn open(
        &self,
        key: ForumKey,
        row: &v1::ForumStored,
        saved: v1::ConfinementRecord,
    ) -> Result<ForumId, Status> {
        let is_confined =
            saved.confined || self.cx.log.read(|state| state.confinement_of(key, None).confined);
        if is_confined {
            self.check_trusted()?;
        }
        let replicas = self.cx.placement.choose_for(is_confined);
        if replicas.is_empty() {
            return Err(Status::unavailable(
                "no peer is connected that could keep a forum: start some, `hubctl peers` shows them",
            ));
        }
        // A backup's forums come in the order of their ids, so in a new group each keeps its own.
        if self.state.has_end
            && !self.state.is_repeated
            && self.cx.log.read(|state| state.ids().forum) < row.id.into()
        {
            self.propose(Step::NextForumId(row.id), None).await?;
        }
        let open = v1::OpenForum {
            key: key.0.to_vec().into(),
            replicas: replicas.iter().map(|peer| peer.get()).collect(),
            title: new_rows::clean_title(&row.title),
            decays_at_s: row.decays_at_s,
            confinement: saved.confined.then_some(saved),
            ..Default::default()
        };
        let opened = self.propose(open, None).await?;
        ForumId::new(opened.forum_id).ok_or_else(damaged)
    }
}
