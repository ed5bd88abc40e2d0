//! Brings an old state up to date with peers' databases, after the log that led from one to the other was lost.
//!
//! The databases are believed: what they have is added, and what they lack was deleted. Ids stay. Peers know no
//! passwords, so a forum whose password may have changed is closed.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result};
use loop_atomjump::import::is_shown;
use loop_peer::backend::embedded::Salvage;
use loop_proto::{
    ids::{ForumId, ForumKey, PeerId},
    import_file::{LOST_PASSWORD, ROWS_BYTES_MAX},
    sites::Scope,
    uploads::UploadName,
    v1::{self, command::Body, fact::Kind as Row},
};
use loop_raft_store::machine::{
    Access, Fingerprint, HubState, KnownMessages, level,
    sites::{Entry, Value},
};

use super::commands::{apply, remove_messages, set_password};
use crate::rebuild::key_of;

/// The lost entries may have given out more ids than the databases show. Browsers and volunteers' peers remember those.
const SPARE_IDS: u32 = 1000;
pub const SPARE_RECORDS: u64 = 1 << 20;
/// What a row takes in a command besides its own bytes, at most.
const ROW_HEAD_BYTES: usize = 16;

/// The state that is brought up to date, and how it relates to the databases.
pub struct Forward<'a> {
    pub state: &'a mut HubState,
    pub anchor: PeerId,
    /// The last of the databases' records whose effects the state has.
    pub base_record: u64,
    /// The first database had every forum that the state gives to the anchor.
    pub closes_absent: bool,
}

/// What has changed, beyond messages.
#[derive(Default)]
pub struct Changes {
    /// Forums that are closed because their passwords are not known.
    pub locked: Vec<ForumId>,
    /// How many forums the state had that were deleted since.
    pub closed: usize,
    /// How many accounts it had that were erased since.
    pub erased: usize,
    /// The images that added messages show.
    pub images: Vec<(UploadName, v1::NamingMessage)>,
}

/// What one pass over a database finds besides messages.
#[derive(Default)]
struct Survey {
    forums: BTreeMap<ForumKey, v1::ForumStored>,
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
                Row::UserStored(row) => {
                    found.last_user = found.last_user.max(row.id);
                    // An erasure leaves such a blank row.
                    if row.created_at_s + row.updated_at_s == 0 && row.last_ip.is_empty() && !row.alerts {
                        found.erased_users.push(row.id);
                    }
                }
                Row::MessageStored(row) => {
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

/// Skips these ids, and some more that the lost entries may have given out.
pub fn set_ids_apart(state: &mut HubState, last_message: u32, last_user: u32) -> Result<()> {
    let next = state.ids();
    let (message_first, user_first) = (u32::try_from(next.message)?, u32::try_from(next.user)?);
    let message_last = last_message.max(message_first).saturating_add(SPARE_IDS);
    let user_last = last_user.max(user_first).saturating_add(SPARE_IDS);
    apply(state, Body::SetIdsApart(v1::SetIdsApart { message_first, message_last, user_first, user_last }))
        .context("cannot keep the ids of messages and users")
}

impl Forward<'_> {
    /// Each forum comes from the first of the databases that has it.
    pub fn run(mut self, databases: &[&Salvage]) -> Result<Changes> {
        let cursors = databases.iter().filter_map(|database| database.cursor);
        self.state.skip_records(cursors.fold(self.base_record, u64::max) + SPARE_RECORDS);
        let (mut changes, mut done) = (Changes::default(), BTreeSet::new());
        let sites = self.state.sites();
        let has_members = sites.has_desks()
            || sites.all().any(|site| sites.confinement(site).is_some_and(|record| record.members_only));
        for database in databases {
            let Survey { mut forums, erased_users, last_message, last_user } = Survey::of(database)?;
            set_ids_apart(self.state, last_message, last_user)?;
            self.state.skip_records(0);
            forums.retain(|key, _| done.insert(*key));
            let is_known = |(key, row): &(&ForumKey, &v1::ForumStored)| {
                self.state.forum_by_key(**key).is_some_and(|forum| forum.get() == row.id)
            };
            let known: BTreeSet<u32> = forums.iter().filter(is_known).map(|(_, row)| row.id).collect();
            let mut rows: Vec<_> = forums.into_iter().collect();
            // Ids of forums only increase, so in this order new ones get those that they had.
            rows.sort_unstable_by_key(|(_, row)| row.id);
            let ids: BTreeMap<u32, ForumId> = rows
                .into_iter()
                .map(|(key, row)| Ok((row.id, self.forum(key, row)?)))
                .collect::<Result<_>>()?;
            self.messages(database, &ids, &mut changes)?;
            for (there, forum) in ids {
                // A backup may lack a forum that is older than it.
                let known_through = if known.contains(&there) { self.base_record } else { 0 };
                let may_be_for_members = has_members && !known.contains(&there);
                if may_be_for_members
                    || database.passwords_changed.get(&there).is_none_or(|record| *record > known_through)
                {
                    changes.locked.push(forum);
                }
            }
            for user in erased_users {
                changes.erased += usize::from(self.erase(user)?);
            }
        }
        let absent = self.state.forums().filter(|forum| !done.contains(&forum.key));
        for (forum, was_here) in
            absent.map(|forum| (forum.id, forum.is_served_by(self.anchor))).collect::<Vec<_>>()
        {
            if was_here && self.closes_absent {
                changes.closed += 1;
                self.apply(Body::CloseForum(v1::CloseForum { forum_id: forum.get(), forced: true }))?;
            } else if !was_here || !databases.is_empty() {
                // Its row is unreadable or elsewhere, so nobody can tell whether it has got a password.
                changes.locked.push(forum);
            }
        }
        changes.locked.sort_unstable();
        for forum in &changes.locked {
            set_password(self.state, *forum, LOST_PASSWORD)?;
            self.state.skip_records(0);
        }
        Ok(changes)
    }

    /// The anchor's database is made from the same rows, so nobody needs the records.
    fn apply(&mut self, body: Body) -> Result<()> {
        apply(self.state, body).map(|()| self.state.skip_records(0))
    }

    /// Finds or opens the forum. Storing its row makes all other copies of it outdated.
    fn forum(&mut self, key: ForumKey, row: v1::ForumStored) -> Result<ForumId> {
        let known = self.state.forum_by_key(key).and_then(|id| self.state.forum(id)).cloned();
        let mut access = Access::default();
        let sites = self.state.sites();
        let site = sites
            .of_forum(key)
            .and_then(|site| Some((site.to_bytes(), sites.forum(site, key)?.name.clone())));
        let (site, name) = site.unwrap_or_default();
        // Nobody can tell any more whether a forum that the state lacks was one of a confined site.
        let confinement = (known.is_none() && sites.has_confined())
            .then(|| v1::ConfinementRecord { confined: true, ..Default::default() });
        if let Some(known) = known {
            let is_same = known.id.get() == row.id;
            if !is_same || !known.is_served_by(self.anchor) {
                self.apply(Body::CloseForum(v1::CloseForum { forum_id: known.id.get(), forced: true }))?;
                access = if is_same { known.access } else { access };
            }
        }
        if self.state.level() >= level::RESTORES && self.state.ids().forum < row.id.into() {
            self.apply(Body::BackupStep(Box::new(v1::BackupStep {
                step: Some(v1::backup_step::Step::NextForumId(row.id)),
            })))?;
        }
        let (title, replicas) = (row.title.clone(), vec![self.anchor.get()]);
        self.apply(Body::OpenForum(v1::OpenForum {
            key: key.0.to_vec().into(),
            replicas,
            title,
            decays_at_s: row.decays_at_s,
            site,
            name,
            confinement,
        }))?;
        let forum = self.state.forum_by_key(key).context("a forum that was opened is missing")?;
        let (forum_id, password) = (forum.get(), access.password.as_deref().map(str::to_owned));
        self.apply(Body::ChangeForum(v1::ChangeForum {
            forum_id,
            owner: access.owner,
            password,
            ..Default::default()
        }))?;
        self.store(forum, vec![Row::ForumStored(v1::ForumStored { id: forum_id, ..row })])?;
        Ok(forum)
    }

    fn store(&mut self, forum: ForumId, rows: Vec<Row>) -> Result<()> {
        let (forum_id, owner) = (forum.get(), self.state.forum(forum).and_then(|forum| forum.access.owner));
        let rows = rows.into_iter().map(|row| v1::Fact { kind: Some(row) }).collect();
        self.apply(Body::StoreRows(v1::StoreRows { forum_id, rows, newest_record: 0 }))
            .with_context(|| format!("cannot store rows of {forum}"))?;
        // Stored messages take a forum from its owner, as an import needs it.
        self.apply(Body::ChangeForum(v1::ChangeForum { forum_id, owner, ..Default::default() }))
    }

    fn messages(
        &mut self,
        database: &Salvage,
        ids: &BTreeMap<u32, ForumId>,
        changes: &mut Changes,
    ) -> Result<()> {
        let known: BTreeMap<ForumId, KnownMessages> =
            ids.values().filter_map(|forum| Some((*forum, self.state.known_messages(*forum)?))).collect();
        let of_forum = |(forum, known): (&ForumId, &KnownMessages)| {
            known.messages().map(|message| (message.id, (*forum, *message))).collect::<Vec<_>>()
        };
        let mut unseen: BTreeMap<u32, (ForumId, Fingerprint)> = known.iter().flat_map(of_forum).collect();
        let (mut seen, mut batch, mut bytes) = (BTreeSet::new(), BTreeMap::<ForumId, Vec<Row>>::new(), 0);
        database.each_row(|row| {
            let Row::MessageStored(row) = row else { return Ok(()) };
            let Some(&forum) = ids.get(&row.forum_id).filter(|_| row.active && seen.insert(row.id)) else {
                return Ok(());
            };
            let now = known.get(&forum).map(|known| (forum, known.fingerprint(&row)));
            let is_unchanged = now.is_some() && unseen.get(&row.id) == now.as_ref();
            if is_unchanged || is_shown(&row) {
                unseen.remove(&row.id);
            }
            if is_unchanged || !is_shown(&row) {
                return Ok(());
            }
            let naming = v1::NamingMessage { message_id: row.id, forum_id: forum.get() };
            changes.images.extend(UploadName::all_in(&row.text).into_iter().map(|name| (name, naming)));
            let size = prost::Message::encoded_len(&row) + ROW_HEAD_BYTES;
            if bytes + size > ROWS_BYTES_MAX {
                bytes = 0;
                std::mem::take(&mut batch)
                    .into_iter()
                    .try_for_each(|(forum, rows)| self.store(forum, rows))?;
            }
            bytes += size;
            batch
                .entry(forum)
                .or_default()
                .push(Row::MessageStored(v1::MessageStored { forum_id: forum.get(), ..row }));
            anyhow::Ok(())
        })?;
        batch.into_iter().try_for_each(|(forum, rows)| self.store(forum, rows))?;
        // What a damaged database lacks may only be unreadable.
        let mut deleted: BTreeMap<ForumId, Vec<u32>> = BTreeMap::new();
        for (id, (forum, _)) in unseen.into_iter().filter(|_| database.damage.is_none()) {
            deleted.entry(forum).or_default().push(id);
        }
        deleted.into_iter().try_for_each(|(forum, ids)| {
            remove_messages(self.state, forum, &ids).map(|()| self.state.skip_records(0))
        })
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
        let store = vec![Entry::of(Scope::GROUP, Value::Erasure(job)).to_wire()];
        self.apply(Body::ChangeSites(v1::ChangeSites {
            scope: Scope::GROUP.to_bytes(),
            store,
            ..Default::default()
        }))?;
        Ok(self.state.accounts().of_user(user_id).is_some())
    }
}
