//! Brings an old state up to date with peers' databases, after the log that led from one to the other was lost.
//!
//! The databases are believed: what they have is added, and the messages that they lack were deleted. Ids stay. Peers know no
//! passwords, so a forum whose password may have changed is closed.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, ensure};
use loop_atomjump::{
    anonymize,
    encryption::{MessageKey, has_recipient, is_encrypted},
    import::is_shown,
    unreadable::{ciphertext_in, decrypt_with, has_other_readers, placeholder},
};
use loop_peer::backend::embedded::Salvage;
use loop_proto::{
    ids::{ForumId, ForumKey, PeerId},
    import_file::{LOST_PASSWORD, ROWS_BYTES_MAX},
    sites::Scope,
    uploads::UploadName,
    v1::{self, command::Body, fact::Kind as Row},
};
use loop_raft_store::machine::{
    Access, Claim, Forum, HubState, KnownMessages, level,
    sites::{Entry, Kind, Value},
};

use super::{absence::Absence, sites};
use crate::{
    checklist::Checklist,
    commands::{apply, remove_entry, remove_messages, set_password, store_entry},
    rebuild::key_of,
    report::Report,
    site_notes::SiteNotes,
};

/// What a row takes in a command besides its own bytes, at most.
const ROW_HEAD_BYTES: usize = 16;

/// The state that is brought up to date, and how it relates to the databases.
pub struct Forward<'a> {
    pub state: &'a mut HubState,
    pub anchor: PeerId,
    /// The last of the databases' records whose effects the state has.
    pub base_record: u64,
    /// The state's inboxes have had all messages before this one, and the teams may have dealt with them.
    pub first_new_message: u64,
    /// The time of the state, or of the backup that it was restored from, if there is either.
    pub saved_at_ms: Option<u64>,
    pub now_ms: u64,
    pub absence: Absence<'a>,
    /// The keys with which the databases' private messages are decrypted.
    pub keys: &'a [MessageKey],
    /// The anchor's database. Any other may be a volunteer's, who must not get a ciphertext shown to other readers.
    pub own_database: &'a Salvage,
    /// There is no database, and the anchor's new one is made from the state's records.
    pub keeps_records: bool,
    pub changes: Changes,
}

/// What has changed, beyond messages.
#[derive(Default)]
pub struct Changes {
    /// Forums that are closed because their passwords are not known.
    pub locked: Vec<ForumId>,
    /// How many forums the state had that were deleted since.
    pub closed: usize,
    /// Forums that no database has, and that other peers may have.
    pub elsewhere: Vec<ForumId>,
    /// How many accounts it had that were erased since.
    pub erased: usize,
    /// Messages that the state refuses, because a later user would get the id of their recipient.
    pub unaddressed: Vec<u32>,
    /// How many messages do not decrypt, and are kept in placeholders.
    pub placeholders: usize,
    /// Other messages that do not decrypt. The state keeps an earlier version of them, or no placeholder can hold them.
    pub unkept: Vec<u32>,
    pub is_inbox_full: bool,
    /// The images that added messages show.
    pub images: Vec<(UploadName, v1::NamingMessage)>,
}

/// The messages that the databases have had so far.
#[derive(Default)]
struct Seen {
    ids: BTreeSet<u32>,
    /// Those that do not decrypt.
    unreadable: BTreeMap<u32, (ForumId, v1::MessageStored)>,
    /// The forums and users of the subscriptions.
    subscriptions: BTreeSet<(ForumId, u32)>,
}

/// What one pass over a database finds besides messages.
#[derive(Default)]
struct Survey {
    forums: BTreeMap<ForumKey, v1::ForumStored>,
    /// For each forum, the messages that are encrypted without having a recipient. It was closed to strangers when they were written.
    of_closed_forums: BTreeMap<u32, Vec<u32>>,
    /// The subscriptions, by the ids that their forums have in this database.
    subscriptions: BTreeMap<u32, Vec<v1::SubscriptionStored>>,
    erased_users: Vec<u32>,
    last_message: u32,
    last_user: u32,
}

impl Survey {
    fn of(database: &Salvage) -> Result<Self> {
        let mut found = Self::default();
        database.each_row(|row| {
            match row {
                Row::ForumStored(row) if database.damage.is_some() || database.forums.contains(&row.id) => {
                    if let Some(key) = key_of(&row) {
                        found.forums.entry(key).or_insert(row);
                    }
                }
                Row::SubscriptionStored(row) => {
                    found.subscriptions.entry(row.forum_id).or_default().push(row);
                }
                Row::UserStored(row) => {
                    found.last_user = found.last_user.max(row.id);
                    // An erasure leaves such a blank row.
                    if row.created_at_s + row.updated_at_s == 0 && row.last_ip.is_empty() && !row.alerts {
                        found.erased_users.push(row.id);
                    }
                }
                Row::MessageStored(row) => {
                    if is_shown(&row) && is_encrypted(&row) && !has_recipient(&row) {
                        found.of_closed_forums.entry(row.forum_id).or_default().push(row.id);
                    }
                    found.last_message = found.last_message.max(row.id);
                    found.last_user = found.last_user.max(row.author_id.unwrap_or(0));
                }
                _ => {}
            }
            anyhow::Ok(())
        })?;
        Ok(found)
    }
}

impl Forward<'_> {
    /// Each forum comes from the databases that have it, up to the first intact one.
    pub fn run(mut self, databases: &[&Salvage], notes: &SiteNotes, report: &mut Report) -> Result<Changes> {
        let surveys: Vec<Survey> = databases.iter().map(|one| Survey::of(one)).collect::<Result<_>>()?;
        if !self.keeps_records {
            let cursors = databases.iter().filter_map(|database| database.cursor);
            self.state.skip_lost_records(cursors.fold(self.base_record, u64::max), self.now_ms);
        }
        self.skip_seen_ids(&surveys, notes)?;
        let outside = self.forums(databases, &surveys)?;
        // An intact anchor that was the only peer shows how far the ids went, however old the state is.
        let unseen_since_ms = self.saved_at_ms.filter(|_| self.absence != Absence::Deleted);
        self.state.skip_lost_ids(unseen_since_ms.unwrap_or(self.now_ms), self.now_ms);

        // Sites and passwords come first, for they decide about the encryption, images and conversations of messages.
        sites::align(self.state, notes, &outside, report)?;
        for (database, survey) in databases.iter().zip(&surveys) {
            if database.path != self.own_database.path {
                self.note_closed_forums(survey);
            }
        }
        self.lock_forums()?;
        let mut settled = BTreeSet::new();
        let mut seen = Seen::default();
        for (database, survey) in databases.iter().zip(&surveys) {
            let wanted = survey.forums.iter().filter(|(key, _)| !settled.contains(*key));
            let ids: BTreeMap<u32, ForumId> =
                wanted.filter_map(|(key, row)| Some((row.id, self.state.forum_by_key(*key)?))).collect();
            self.messages(database, &ids, &mut seen)?;
            for (id, rows) in &survey.subscriptions {
                if let Some(forum) = ids.get(id) {
                    self.store_subscriptions(*forum, rows, &mut seen)?;
                }
            }
            settled.extend(survey.forums.keys().copied().filter(|_| database.damage.is_none()));
        }
        self.unreadable_messages(databases, seen.unreadable)?;
        for user in surveys.iter().flat_map(|survey| &survey.erased_users) {
            self.changes.erased += usize::from(self.erase(*user)?);
        }
        Ok(self.changes)
    }

    /// Locks the open forums that would get a message from a closed one, whatever the database says about names and passwords.
    fn note_closed_forums(&mut self, survey: &Survey) {
        for (key, row) in &survey.forums {
            let forum = self.state.forum_by_key(*key).and_then(|id| self.state.forum(id));
            let Some((forum, ids)) = forum.zip(survey.of_closed_forums.get(&row.id)) else { continue };
            if self.state.is_open_to_all(forum) && !ids.iter().all(|id| self.has_fingerprint(forum.id, *id)) {
                self.changes.locked.push(forum.id);
            }
        }
    }

    fn has_fingerprint(&self, forum: ForumId, id: u32) -> bool {
        self.state.known_messages(forum).is_some_and(|known| known.with_ids(id..=id).next().is_some())
    }

    fn lock_forums(&mut self) -> Result<()> {
        // A desk lets only the visitor and the team in, so a password would keep no stranger out.
        let (state, sites) = (&*self.state, self.state.sites());
        let site_of = |forum| sites.of_forum(state.forum(forum)?.key);
        self.changes.locked.retain(|forum| !site_of(*forum).is_some_and(|site| sites.is_desk(site)));
        self.changes.locked.sort_unstable();
        self.changes.locked.dedup();
        for forum in &self.changes.locked {
            set_password(self.state, *forum, LOST_PASSWORD)?;
            if !self.keeps_records {
                self.state.skip_records(0);
            }
        }
        Ok(())
    }

    /// Skips the ids of messages and users that any source shows.
    fn skip_seen_ids(&mut self, surveys: &[Survey], notes: &SiteNotes) -> Result<()> {
        let next = self.state.ids();
        let (message_first, user_first) = (u32::try_from(next.message)?, u32::try_from(next.user)?);
        let users = surveys.iter().map(|survey| survey.last_user).chain([u32::try_from(notes.next_user)?]);
        let messages = surveys.iter().map(|survey| survey.last_message);
        let message_last = messages.fold(message_first, u32::max);
        let user_last = users.fold(user_first, u32::max);
        let ids = v1::SetIdsApart { message_first, message_last, user_first, user_last };
        apply(self.state, Body::SetIdsApart(ids)).context("cannot keep the ids of messages and users")
    }

    fn skip_forum_ids(&mut self, next: u32) -> Result<()> {
        if self.state.level() < level::RELEASE_0_2 || self.state.ids().forum >= next.into() {
            return Ok(());
        }
        let step = Some(v1::backup_step::Step::NextForumId(next));
        apply(self.state, Body::BackupStep(Box::new(v1::BackupStep { step })))
    }

    /// Opens and closes forums, and returns those that are known to have begun outside sites.
    fn forums(&mut self, databases: &[&Salvage], surveys: &[Survey]) -> Result<BTreeSet<ForumKey>> {
        let (mut found, mut rows, mut outside) = (BTreeSet::new(), Vec::new(), BTreeSet::new());
        for (database, survey) in databases.iter().zip(surveys) {
            let same_id = |row: &v1::ForumStored| self.state.forum(ForumId::new(row.id)?);
            let agree: Vec<bool> =
                survey.forums.iter().filter_map(|(key, row)| Some(same_id(row)?.key == *key)).collect();
            ensure!(
                database.damage.is_some() || agree.is_empty() || agree.contains(&true),
                "{} is of another server, whose forums have other ids: leave it out",
                database.path.display()
            );
            let new = survey.forums.iter().filter(|(key, _)| found.insert(**key));
            rows.extend(new.map(|(key, row)| (*key, row, database)));
        }

        // Ids of forums only increase, so in this order new ones get those that they had.
        rows.sort_unstable_by_key(|(_, row, _)| row.id);
        for (key, row, database) in rows {
            // A backup may lack a forum that is older than it.
            let is_known = self.state.forum_by_key(key).is_some_and(|forum| forum.get() == row.id);
            let known_through = if is_known { self.base_record } else { 0 };
            let forum = self.forum(key, row.clone())?;
            if database.passwords_changed.get(&row.id).is_none_or(|record| *record > known_through) {
                self.changes.locked.push(forum);
            }
            outside.extend(sites::began_outside_sites(key, &row.title).then_some(key));
        }

        let absent: Vec<_> =
            self.state.forums().filter(|forum| !found.contains(&forum.key)).cloned().collect();
        absent.iter().try_for_each(|forum| self.absent_forum(forum, !databases.is_empty()))?;
        Ok(outside)
    }

    fn absent_forum(&mut self, forum: &Forum, has_databases: bool) -> Result<()> {
        let was_here = forum.is_served_by(self.anchor);
        if self.absence.is_deleted(forum.key) && (was_here || self.absence != Absence::Deleted) {
            self.changes.closed += 1;
            return self.apply(Body::CloseForum(v1::CloseForum { forum_id: forum.id.get(), forced: true }));
        }
        self.changes.elsewhere.push(forum.id);
        if !was_here || has_databases {
            // Its row is unreadable or elsewhere, so nobody can tell whether it has got a password.
            self.changes.locked.push(forum.id);
        }
        // The others would replace their copies by the anchor's empty one.
        if was_here && has_databases && forum.serving().any(|peer| peer != self.anchor) {
            self.state
                .leave_to_others(forum.id, self.anchor)
                .context("cannot leave a forum to volunteers")?;
        }
        Ok(())
    }

    /// The anchor's database is made from the same rows, so nobody needs the records.
    fn apply(&mut self, body: Body) -> Result<()> {
        apply(self.state, body).map(|()| self.state.skip_records(0))
    }

    /// Finds or opens the forum. Storing its row makes all other copies of it outdated.
    fn forum(&mut self, key: ForumKey, row: v1::ForumStored) -> Result<ForumId> {
        let known = self.state.forum_by_key(key).and_then(|id| self.state.forum(id)).cloned();
        let mut access = Access::default();
        if let Some(known) = known {
            let is_same = known.id.get() == row.id;
            if !is_same || !known.is_served_by(self.anchor) {
                self.apply(Body::CloseForum(v1::CloseForum { forum_id: known.id.get(), forced: true }))?;
                access = if is_same { known.access } else { access };
            }
        }
        self.skip_forum_ids(row.id)?;
        let (title, replicas) = (row.title.clone(), vec![self.anchor.get()]);
        self.apply(Body::OpenForum(v1::OpenForum {
            key: key.0.to_vec().into(),
            replicas,
            title,
            decays_at_s: row.decays_at_s,
            ..Default::default()
        }))?;
        let forum = self.state.forum_by_key(key).context("a forum that was opened is missing")?;
        let (forum_id, password) = (forum.get(), access.password.as_deref().map(str::to_owned));
        self.apply(Body::ChangeForum(v1::ChangeForum { forum_id, password, ..Default::default() }))?;
        self.give_back(forum, key, &access)?;
        self.store(forum, vec![Row::ForumStored(v1::ForumStored { id: forum_id, ..row })])?;
        Ok(forum)
    }

    fn store(&mut self, forum: ForumId, rows: Vec<Row>) -> Result<()> {
        let before = self.state.forum(forum).map(|forum| (forum.key, forum.access.clone()));
        let rows = rows.into_iter().map(|row| v1::Fact { kind: Some(row) }).collect();
        self.apply(Body::StoreRows(v1::StoreRows { forum_id: forum.get(), rows, newest_record: 0 }))
            .with_context(|| format!("cannot store rows of {forum}"))?;
        // Stored messages take a forum from its owner, as an import needs it.
        before.map_or(Ok(()), |(key, access)| self.give_back(forum, key, &access))
    }

    /// Gives a forum back to its owner. One who has claimed it must not pass for one whom the operator has named.
    fn give_back(&mut self, forum: ForumId, key: ForumKey, access: &Access) -> Result<()> {
        let change = v1::ChangeForum { forum_id: forum.get(), owner: access.owner, ..Default::default() };
        self.apply(Body::ChangeForum(change))?;
        if access.claim != Claim::Made {
            return Ok(());
        }
        let claimed = v1::ForumDetails { key: key.0.to_vec().into(), is_claimed: true, ..Default::default() };
        let details = v1::Details { forums: vec![claimed], ..Default::default() };
        self.apply(v1::extension::Command::RestoreDetails(details).into_body())
    }

    /// Tells the state who has subscribed or left in the lost time.
    fn store_subscriptions(
        &mut self,
        forum: ForumId,
        rows: &[v1::SubscriptionStored],
        seen: &mut Seen,
    ) -> Result<()> {
        const ROWS_AT_ONCE: usize = 256;

        let users = 1..self.state.ids().user;
        let rows: Vec<Row> = rows
            .iter()
            .filter(|row| users.contains(&u64::from(row.user_id)))
            .filter(|row| self.state.tombstones().of_user(row.user_id).is_none())
            .filter(|row| seen.subscriptions.insert((forum, row.user_id)))
            .map(|row| Row::SubscriptionStored(v1::SubscriptionStored { forum_id: forum.get(), ..*row }))
            .collect();
        rows.chunks(ROWS_AT_ONCE).try_for_each(|rows| self.store(forum, rows.to_vec()))
    }

    /// Stores messages, and enters the new ones in their site's inbox.
    fn store_messages(&mut self, forum: ForumId, mut rows: Vec<v1::MessageStored>) -> Result<()> {
        self.store(forum, rows.iter().cloned().map(Row::MessageStored).collect())?;
        let (key, sites) = (self.state.forum(forum).context("a forum is missing")?.key, self.state.sites());
        let is_at_desk = sites.of_forum(key).is_some_and(|site| sites.is_desk(site));
        rows.retain(|row| is_at_desk || u64::from(row.id) >= self.first_new_message);
        rows.sort_unstable_by_key(|row| row.id);
        for entry in self.state.derive_conversations(key, &rows) {
            // At earlier feature levels, a conversation cannot be replaced by a longer one.
            if entry.key.kind == Kind::Conversation {
                remove_entry(self.state, &entry)?;
            }
            self.changes.is_inbox_full |= store_entry(self.state, &entry).is_err();
        }
        Ok(())
    }

    /// `seen` are the messages that more advanced databases had.
    fn messages(&mut self, database: &Salvage, ids: &BTreeMap<u32, ForumId>, seen: &mut Seen) -> Result<()> {
        let known: BTreeMap<ForumId, KnownMessages> =
            ids.values().filter_map(|forum| Some((*forum, self.state.known_messages(*forum)?))).collect();
        let mut checklist = Checklist::new(known.iter().map(|(forum, known)| (*forum, known)));
        for id in &seen.ids {
            checklist.tick(*id);
        }
        let (mut batch, mut bytes) = (BTreeMap::<ForumId, Vec<_>>::new(), 0);
        database.each_row(|row| {
            let Row::MessageStored(mut row) = row else { return Ok(()) };
            let Some(&forum) = ids.get(&row.forum_id).filter(|_| row.active && seen.ids.insert(row.id))
            else {
                return Ok(());
            };
            // The state must learn of it if the forum was encrypted in the lost time.
            let expected = self
                .state
                .forum(forum)
                .map(|forum| self.state.rows_ever_encrypted(forum))
                .unwrap_or_default();
            let has_known_form = !is_encrypted(&row) || expected.covers(&row);
            if !self.decrypt(database, &mut row) && is_shown(&row) {
                checklist.tick(row.id);
                seen.unreadable.insert(row.id, (forum, row));
                return Ok(());
            }
            let now = known.get(&forum).map(|known| (forum, known.fingerprint(&row)));
            let before = checklist.get(row.id).map(|message| (message.forum, message.fingerprint));
            let is_unchanged = has_known_form && now.is_some() && before == now;
            if is_unchanged || is_shown(&row) {
                checklist.tick(row.id);
            }
            if is_unchanged || !is_shown(&row) || !self.admit(forum, &row) {
                return Ok(());
            }
            let size = prost::Message::encoded_len(&row) + ROW_HEAD_BYTES;
            if bytes + size > ROWS_BYTES_MAX {
                bytes = 0;
                std::mem::take(&mut batch)
                    .into_iter()
                    .try_for_each(|(forum, rows)| self.store_messages(forum, rows))?;
            }
            bytes += size;
            batch.entry(forum).or_default().push(v1::MessageStored { forum_id: forum.get(), ..row });
            anyhow::Ok(())
        })?;
        batch.into_iter().try_for_each(|(forum, rows)| self.store_messages(forum, rows))?;
        // What a damaged database lacks may only be unreadable.
        let mut deleted: BTreeMap<ForumId, Vec<u32>> = BTreeMap::new();
        for message in checklist.missing().filter(|_| database.damage.is_none()) {
            deleted.entry(message.forum).or_default().push(message.fingerprint.id);
        }
        deleted.into_iter().try_for_each(|(forum, ids)| {
            remove_messages(self.state, forum, &ids).map(|()| self.state.skip_records(0))
        })
    }

    /// Makes a row what hubs would store, and returns false if it stays encrypted or may be forged.
    fn decrypt(&self, database: &Salvage, row: &mut v1::MessageStored) -> bool {
        if database.path != self.own_database.path && has_other_readers(row) {
            return false;
        }
        let is_plain = decrypt_with(self.keys, row).is_ok();
        if is_plain && self.state.message_key().is_some() {
            anonymize::message(row);
        }
        is_plain
    }

    /// Notes the images of a message that is to be stored, or that the state would refuse it.
    fn admit(&mut self, forum: ForumId, row: &v1::MessageStored) -> bool {
        if row.whisper_to_id.is_some_and(|user| u64::from(user) >= self.state.ids().user) {
            self.changes.unaddressed.push(row.id);
            return false;
        }
        let naming = v1::NamingMessage { message_id: row.id, forum_id: forum.get() };
        self.changes.images.extend(UploadName::all_in(&row.text).into_iter().map(|name| (name, naming)));
        true
    }

    /// Takes each message that does not decrypt from another database, or else stores a placeholder.
    fn unreadable_messages(
        &mut self,
        databases: &[&Salvage],
        mut unreadable: BTreeMap<u32, (ForumId, v1::MessageStored)>,
    ) -> Result<()> {
        for database in databases {
            if unreadable.is_empty() {
                break;
            }
            database.each_row(|row| {
                if let Row::MessageStored(mut row) = row
                    && unreadable.get(&row.id).is_some_and(|(_, first)| first.forum_id == row.forum_id)
                    && is_shown(&row)
                    && self.decrypt(database, &mut row)
                    && let Some((forum, _)) = unreadable.remove(&row.id)
                {
                    self.store_message(forum, row)?;
                }
                anyhow::Ok(())
            })?;
        }

        for (id, (forum, row)) in unreadable {
            // A backup or another copy may have the version that the state knows. But a state without a key is from before all
            // copies were encrypted.
            if self.state.message_key().is_some() && self.has_fingerprint(forum, id) {
                self.changes.unkept.push(id);
                continue;
            }
            let row = placeholder(row);
            if ciphertext_in(&row).is_some() {
                self.changes.placeholders += 1;
                self.state.note_unreadable(forum);
            } else {
                self.changes.unkept.push(id);
            }
            self.store_message(forum, row)?;
        }
        Ok(())
    }

    fn store_message(&mut self, forum: ForumId, row: v1::MessageStored) -> Result<()> {
        if !self.admit(forum, &row) {
            return Ok(());
        }
        self.store_messages(forum, vec![v1::MessageStored { forum_id: forum.get(), ..row }])
    }

    /// Repeats an erasure that the state does not know, and returns whether the user had an account. The hub finishes the job when it
    /// starts. The databases have the messages as the first erasure left them.
    fn erase(&mut self, user_id: u32) -> Result<bool> {
        if self.state.tombstones().of_user(user_id).is_some() {
            return Ok(false);
        }
        let job = v1::UserErasure {
            user_id,
            keep_messages: true,
            through_record: 0,
            at_s: self.state.now().seconds(),
        };
        store_entry(self.state, &Entry::of(Scope::GROUP, Value::Erasure(job)))?;
        Ok(self.state.accounts().of_user(user_id).is_some())
    }
}
