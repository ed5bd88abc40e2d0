//! Rebuilds an anchor's database from damaged databases, backups and the records that the log still has.
//!
//! The replicated state decides what belongs in it. A message is taken from any source if it has the right fingerprint. Rows without
//! a fingerprint come from the first source that has them, unless they contradict the state's subscribers or edits.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    sync::Arc,
};

use anyhow::Result;
use loop_atomjump::{
    anonymize,
    encryption::{MessageKey, is_encrypted},
    import, is_edited, new_rows,
    unreadable::{self, decrypt_with},
};
use loop_peer::backend::embedded::{Rebuild, Salvage};
use loop_proto::{
    ids::{ForumId, ForumKey, HubId, HubTime, PeerId},
    v1::{self, fact::Kind as Row},
};
use loop_raft_store::machine::{
    EditedTexts, Fingerprint, Forum, HubState, KnownMessages, Peer, PeerState, Record, Verification,
    overrule_forum_row, update_subscribers,
};
use prost::Message;

use crate::{checklist::Checklist, losses::Losses, row_form::Form};

/// The anchor that the state has for this hub.
pub fn anchor_of(state: &HubState, hub: HubId) -> Option<&Peer> {
    state.peers().find(|peer| peer.anchor_of == Some(hub) && peer.state != PeerState::Removed)
}

/// The commands that give a peer the secret with this hash in place of its own.
pub fn replace_secret(peer: &Peer, hash: [u8; 32]) -> [v1::command::Body; 2] {
    let bytes = |hash: Option<[u8; 32]>| hash.map(|hash| hash.to_vec().into()).unwrap_or_default();
    [(peer.next_secret, Some(hash)), (Some(hash), None)].map(|(told, next)| {
        v1::command::Body::RenewPeer(v1::RenewPeer {
            peer_id: peer.id.get(),
            told: bytes(told),
            next: bytes(next),
        })
    })
}

/// The key that a forum's row names.
pub fn key_of(row: &v1::ForumStored) -> Option<ForumKey> {
    ForumKey::from_bytes(&data_encoding::HEXLOWER_PERMISSIVE.decode(row.passcode.as_bytes()).ok()?)
}

/// What the sources together did not have.
#[derive(Debug, Default)]
pub struct Outcome {
    /// Messages that are missing or damaged.
    pub missing: BTreeMap<ForumId, Vec<u32>>,
    /// Forums whose rows without a fingerprint are outdated or incomplete, or may be.
    pub uncertain: Vec<ForumId>,
    /// Forums whose subscribers were taken from the state, because the sources and the log gave others.
    pub overruled: Vec<ForumId>,
    /// How many messages were left out because they were deleted or never written.
    pub unexpected: usize,
    /// Messages, in plain, of which nobody knows whether the other replicas have them encrypted.
    pub guessed: Vec<v1::MessageStored>,
}

/// How far a source can be trusted for rows without a fingerprint.
pub struct Source {
    /// The last record that it has.
    pub cursor: u64,
    /// It has followed the log of this state. A backup has not, and neither has a database that is ahead of a broken log.
    pub is_replica: bool,
    /// No message in it was unreadable.
    pub has_all_messages: bool,
    /// The same for subscriptions.
    pub has_all_subscriptions: bool,
    /// Our forums, by the ids that they have there. [`Merge::add`] adds those whose rows name their keys.
    pub forums: BTreeMap<u32, ForumId>,
}

/// One forum of the anchor.
struct Held<'a> {
    forum: &'a Forum,
    known: Option<KnownMessages>,
    edited: EditedTexts,
    /// The subscribers according to the sources and the log.
    claimed: v1::ForumSubscribers,
    row: Option<v1::ForumStored>,
    /// For each of these three, a source had all that the log does not bring.
    has_row: bool,
    has_messages: bool,
    has_subscriptions: bool,
}

/// A rebuild in progress. Sources are added with the best one first.
pub struct Merge<'a> {
    state: &'a HubState,
    anchor: PeerId,
    /// `None`: the sources are only checked.
    out: Option<&'a Rebuild>,
    forums: BTreeMap<ForumId, Held<'a>>,
    expected: Checklist,
    unexpected: BTreeSet<u32>,
    /// Messages without a fingerprint that a source had with the text from before an edit.
    superseded: BTreeMap<u32, ForumId>,
    /// Edited messages without a fingerprint whose present text was found.
    found_edits: BTreeSet<u32>,
    unfinished: BTreeMap<u32, v1::MessageStored>,
    authors: BTreeSet<u32>,
    keys: Vec<MessageKey>,
    guessed: Vec<v1::MessageStored>,
}

impl<'a> Merge<'a> {
    /// Begins a merge for this anchor. Without `out`, it writes nothing.
    pub fn new(state: &'a HubState, anchor: PeerId, out: Option<&'a Rebuild>) -> Self {
        let mut forums = BTreeMap::new();
        let is_there = |forum: &&Forum| forum.replica(anchor).is_some_and(|copy| copy.joining().is_none());
        for forum in state.forums_of(anchor).filter(is_there) {
            let known = state.known_messages(forum.id);
            let has = state.trimmed_through() == 0;
            forums.insert(
                forum.id,
                Held {
                    forum,
                    known,
                    edited: EditedTexts::of(state, forum),
                    claimed: v1::ForumSubscribers::default(),
                    row: None,
                    has_row: has,
                    has_messages: has,
                    has_subscriptions: has,
                },
            );
        }
        let expected =
            Checklist::new(forums.iter().filter_map(|(id, held)| Some((*id, held.known.as_ref()?))));
        let unfinished = state.blank_unfinished_rows().map(|row| (row.id, row)).collect();
        Self {
            state,
            anchor,
            out,
            forums,
            expected,
            unexpected: BTreeSet::new(),
            superseded: BTreeMap::new(),
            found_edits: BTreeSet::new(),
            unfinished,
            authors: BTreeSet::new(),
            keys: state.message_key().cloned().into_iter().collect(),
            guessed: Vec::new(),
        }
    }

    /// Adds keys that the sources may need besides the state's. The new database needs only that one.
    pub fn add_keys(&mut self, keys: &[MessageKey]) {
        self.keys.extend_from_slice(keys);
    }

    /// Adds a database from the anchor's own folder `dir`, in which forums have the same ids as in the state.
    pub fn add_own(&mut self, database: &Salvage, dir: &Path) -> Result<()> {
        let cursor = database.cursor.filter(|_| !Losses::load(dir).lacks_settings).unwrap_or(0);
        self.add_database(database, cursor, self.forums.keys().map(|id| (id.get(), *id)).collect())
    }

    /// Adds a database that the state was brought up to date with. Its forums are found by their keys.
    pub fn add_current(&mut self, database: &Salvage) -> Result<()> {
        self.add_database(database, u64::MAX, BTreeMap::new())
    }

    /// Adds the database of another peer of the group.
    pub fn add_other(&mut self, database: &Salvage) -> Result<()> {
        self.add_database(database, database.cursor.unwrap_or(0), BTreeMap::new())
    }

    fn add_database(
        &mut self,
        database: &Salvage,
        cursor: u64,
        forums: BTreeMap<u32, ForumId>,
    ) -> Result<()> {
        let (has_all_messages, has_all_subscriptions) =
            (database.damage.is_none(), database.has_all_subscriptions);
        let is_replica = cursor <= self.state.newest();
        let mut source = Source { cursor, is_replica, has_all_messages, has_all_subscriptions, forums };
        let is_behind = cursor < self.state.trimmed_through();
        let add = |row| match &row {
            Row::ForumStored(row) if has_all_messages && !is_behind && !database.forums.contains(&row.id) => {
                Ok(())
            }
            _ => self.add(&mut source, row),
        };
        if is_behind { database.each_row_of_any_page(add) } else { database.each_row(add) }?;
        self.end_source(&source);
        Ok(())
    }

    /// Whether another source could add something to the forum with this key.
    pub fn lacks_rows_of(&self, key: ForumKey) -> bool {
        let held = self.state.forum_by_key(key).and_then(|id| self.forums.get(&id));
        held.is_some_and(|held| {
            let is_missing = |one: &Fingerprint| self.expected.get(one.id).is_some_and(|one| !one.is_found);
            held.is_uncertain()
                || self.superseded.values().any(|forum| *forum == held.forum.id)
                || held.known.iter().flat_map(KnownMessages::messages).any(is_missing)
        })
    }

    /// Takes a row of a source, if it belongs in the database.
    pub fn add(&mut self, source: &mut Source, row: Row) -> Result<()> {
        let state = self.state;
        let row = match row {
            Row::MessageStored(row) => self.message(source, row).map(Row::MessageStored),
            Row::ForumStored(row) => {
                self.forum(source, row);
                None
            }
            Row::SubscriptionStored(row) => self.subscription(source, row).map(Row::SubscriptionStored),
            Row::UserStored(row) if state.tombstones().of_user(row.id).is_some() => {
                Some(Row::UserStored(import::user(v1::UserStored { id: row.id, ..Default::default() })))
            }
            Row::UserStored(mut row) => {
                if !source.is_replica && state.message_key().is_some() {
                    anonymize::user(&mut row);
                }
                (u64::from(row.id) < state.ids().user).then_some(Row::UserStored(row))
            }
            Row::MessageRemoved(_) | Row::MessageHidden(_) | Row::ForumChanged(_) => None,
        };
        Ok(self.out.zip(row).map_or(Ok(()), |(out, row)| out.add(row))?)
    }

    /// Notes what a source whose rows were all added has settled.
    pub fn end_source(&mut self, source: &Source) {
        for id in source.forums.values() {
            if let Some(held) =
                self.forums.get_mut(id).filter(|held| is_enough(self.state, held.forum, source))
            {
                held.has_messages |= source.has_all_messages;
                held.has_subscriptions |= source.has_all_subscriptions;
            }
        }
    }

    /// The subscription as the database gets it, if it belongs there.
    fn subscription(
        &mut self,
        source: &Source,
        row: v1::SubscriptionStored,
    ) -> Option<v1::SubscriptionStored> {
        let held =
            self.forums.get_mut(source.forums.get(&row.forum_id)?).filter(|held| !held.has_subscriptions)?;
        update_subscribers(&mut held.claimed, &Row::SubscriptionStored(row));
        let is_right =
            held.forum.subscribers().is_none_or(|list| list.user_ids.contains(&row.user_id) == row.active);
        let is_erased = self.state.tombstones().of_user(row.user_id).is_some();
        (is_right && !is_erased).then_some(v1::SubscriptionStored { forum_id: held.forum.id.get(), ..row })
    }

    fn forum(&mut self, source: &mut Source, mut row: v1::ForumStored) {
        let id = source.forums.get(&row.id).copied().or_else(|| self.state.forum_by_key(key_of(&row)?));
        let Some(held) = id.and_then(|id| self.forums.get_mut(&id)) else { return };
        source.forums.insert(row.id, held.forum.id);
        if held.row.is_none() && row != placeholder(held.forum) {
            held.has_row |= is_enough(self.state, held.forum, source);
            update_subscribers(&mut held.claimed, &Row::ForumStored(row.clone()));
            if let Some(list) = held.forum.subscribers() {
                overrule_forum_row(&mut row, list);
            }
            held.row =
                Some(v1::ForumStored { id: held.forum.id.get(), passcode: held.forum.key.to_hex(), ..row });
        }
    }

    /// The message as the database gets it, if it belongs there.
    fn message(&mut self, source: &Source, mut row: v1::MessageStored) -> Option<v1::MessageStored> {
        let state = self.state;
        let came_encrypted = is_encrypted(&row);
        // The other replicas keep a row under the key that it was written with.
        let former_key = state.message_key().and_then(|key| key.of_row(&row));
        if decrypt_with(&self.keys, &mut row).is_err() {
            // This is taken if the recovery has put the same placeholder into the state, or if there is no fingerprint.
            row = unreadable::placeholder(row);
        }
        let Some(key) = state.message_key() else { return self.plain_message(source, row) };

        let held = source.forums.get(&row.forum_id).and_then(|id| self.forums.get(id));
        let is_exact = source.is_replica && held.is_some_and(|held| is_enough(state, held.forum, source));
        // An old source has exact locations and addresses, which the hubs may have removed since.
        let taken = if !is_exact && anonymize::would_change(&row) {
            let mut anonymous = row.clone();
            anonymize::message(&mut anonymous);
            self.plain_message(source, anonymous)
        } else {
            None
        };
        let mut row = taken.or_else(|| self.plain_message(source, row))?;

        let forum = state.forum(ForumId::new(row.forum_id)?)?;
        let form = Form::of(state, forum, &row);
        let is_key_unknown = !key.former().is_empty() && form.encrypts(came_encrypted, is_exact);
        let is_unknown = matches!(form, Form::Mixed { .. }) || is_key_unknown;
        if is_unknown && !is_exact && row.active && forum.replicas.len() > 1 {
            self.guessed.push(row.clone());
        }
        if form.encrypts(came_encrypted, is_exact) {
            former_key.unwrap_or(key).encrypt(&mut row);
        }
        Some(row)
    }

    fn plain_message(&mut self, source: &Source, row: v1::MessageStored) -> Option<v1::MessageStored> {
        let forum = if self.expected.get(row.id).is_some() {
            self.find(&row)?
        } else {
            let held = self.forums.get(source.forums.get(&row.forum_id)?)?;
            let is_deleted = self.state.tombstones().covers(held.forum.key, row.id, row.shouted_at_s)
                || u64::from(row.id) >= self.state.ids().message;
            let is_refuted =
                held.known.as_ref().is_some_and(|known| known.verify(&row, None) == Verification::Refuted);
            if row.active && (is_refuted || is_deleted) {
                self.unexpected.insert(row.id);
                return None;
            }
            if row.active && held.edited.is_superseded(&row) {
                if !self.found_edits.contains(&row.id) {
                    self.superseded.insert(row.id, held.forum.id);
                }
                return None;
            }
            let is_awaited = row.active && self.superseded.remove(&row.id).is_some();
            let is_wanted = is_awaited || !held.has_messages;
            if is_wanted && is_edited(&row) {
                self.found_edits.insert(row.id);
            }
            let is_abandoned =
                row.status() == v1::MessageStatus::Typing && !self.unfinished.contains_key(&row.id);
            (is_wanted && !is_deleted && !is_abandoned).then_some(held.forum.id)?
        };
        self.authors.extend(row.author_id);
        Some(v1::MessageStored { forum_id: forum.get(), ..row })
    }

    /// The forum of a message that was missing, if this row has its fingerprint.
    fn find(&mut self, row: &v1::MessageStored) -> Option<ForumId> {
        let expected = self.expected.get(row.id).filter(|one| row.active && !one.is_found)?;
        let forum = expected.forum;
        let known = self.forums.get(&forum)?.known.as_ref()?;
        if known.verify(row, Some(&expected.fingerprint)) != Verification::Verified {
            return None;
        }
        self.expected.tick(row.id);
        Some(forum)
    }

    /// Adds the records above `after` that the log still has. Facts are whole rows, so those that a source had already do no harm.
    pub fn finish(mut self, after: u64) -> Result<Outcome> {
        if let Some(out) = self.out {
            self.fill_in(out)?;
        }
        let state = self.state;
        let aside = state.aside().after(0).flat_map(|(_, kept)| kept.records());
        let aside = aside.filter(|record| (after + 1..=state.trimmed_through()).contains(&record.id.get()));
        for record in aside.chain(state.records_after(after)) {
            self.replay(record)?;
        }
        // The hubs know already that other copies are incomplete.
        let serves = |forum: &Forum| forum.is_served_by(self.anchor) && forum.gap.is_none();
        let mut outcome =
            Outcome { unexpected: self.unexpected.len(), guessed: self.guessed, ..Outcome::default() };
        for expected in self.expected.missing() {
            if serves(self.forums[&expected.forum].forum) {
                outcome.missing.entry(expected.forum).or_default().push(expected.fingerprint.id);
            }
        }
        for (id, forum) in self.superseded.iter().filter(|(_, forum)| serves(self.forums[*forum].forum)) {
            outcome.missing.entry(*forum).or_default().push(*id);
        }
        outcome.overruled =
            self.forums.values().filter(|held| held.is_overruled()).map(|held| held.forum.id).collect();
        let uncertain = self.forums.values().filter(|held| serves(held.forum) && held.is_uncertain());
        outcome.uncertain = uncertain.map(|held| held.forum.id).collect();
        Ok(outcome)
    }

    /// Writes the rows of forums, and stand-ins for rows without which the anchor could not work.
    fn fill_in(&self, out: &Rebuild) -> Result<()> {
        for Held { forum, row, .. } in self.forums.values() {
            out.add(Row::ForumStored(row.clone().unwrap_or_else(|| placeholder(forum))))?;
            let listed = forum.subscribers().into_iter().flat_map(|list| list.user_ids.iter().copied());
            for user_id in listed.filter(|user| self.state.tombstones().of_user(*user).is_none()) {
                let row =
                    v1::SubscriptionStored { forum_id: forum.id.get(), user_id, active: true, sms: false };
                out.add(Row::SubscriptionStored(row))?;
            }
            out.note_password(
                forum.id.get(),
                if forum.access.passwords == 0 { 0 } else { self.state.newest() },
            )?;
        }
        let is_held = |row: &&v1::MessageStored| {
            ForumId::new(row.forum_id).is_some_and(|id| self.forums.contains_key(&id))
        };
        for row in self.unfinished.values().filter(is_held) {
            out.add(Row::MessageStored(row.clone()))?;
        }
        for id in
            self.authors.iter().copied().chain(self.state.accounts().after(0).map(|account| account.user))
        {
            out.add(Row::UserStored(import::user(v1::UserStored {
                id,
                alerts: true,
                ..Default::default()
            })))?;
        }
        Ok(())
    }

    fn replay(&mut self, record: &Arc<Record>) -> Result<()> {
        let is_held = record.forum.is_none_or(|forum| self.forums.contains_key(&forum));
        let Some(body) = record.facts().filter(|_| is_held) else { return Ok(()) };
        for row in v1::Facts::decode(body.facts.clone())?.facts.into_iter().filter_map(|fact| fact.kind) {
            if let Some(held) = record.forum.and_then(|forum| self.forums.get_mut(&forum)) {
                update_subscribers(&mut held.claimed, &row);
            }
            match row {
                Row::MessageStored(row) => {
                    self.unexpected.remove(&row.id);
                    self.superseded.remove(&row.id);
                    self.find(&row);
                }
                Row::MessageRemoved(v1::MessageRemoved { id, .. })
                | Row::MessageHidden(v1::MessageHidden { id, .. }) => {
                    self.unexpected.remove(&id);
                }
                Row::ForumStored(_) => {
                    if let Some(held) = record.forum.and_then(|forum| self.forums.get_mut(&forum)) {
                        held.has_row = true;
                    }
                }
                Row::ForumChanged(_) | Row::SubscriptionStored(_) | Row::UserStored(_) => {}
            }
        }
        let forum = record.forum.map(ForumId::get);
        let Some((out, facts)) = self.out.zip(record.facts_for_peers()) else { return Ok(()) };
        Ok(out.apply(record.id.get(), forum, &facts)?)
    }
}

impl Held<'_> {
    fn is_overruled(&self) -> bool {
        self.forum.subscribers().is_some_and(|list| *list != self.claimed)
    }

    fn is_uncertain(&self) -> bool {
        let is_verified = self.known.as_ref().is_some_and(KnownMessages::is_complete);
        !(self.has_row && self.has_subscriptions && (self.has_messages || is_verified))
    }
}

/// Whether the log still has all that the source lacks of the forum.
fn is_enough(state: &HubState, forum: &Forum, source: &Source) -> bool {
    source.cursor >= state.trimmed_through().min(forum.newest_facts)
}

/// The row of a forum whose own is lost. Strangers may write only if the log says that they could.
pub fn placeholder(forum: &Forum) -> v1::ForumStored {
    let access = if forum.access.known_read_only() == Some(false) {
        v1::ForumAccess::Public
    } else {
        v1::ForumAccess::PublicAdminWriteOnly
    };
    let row = new_rows::new_forum(forum.id, forum.key, "", None, HubTime::default());
    v1::ForumStored { access: access.into(), group_user_id: forum.group_user(), ..row }
}

#[cfg(test)]
mod tests {
    use loop_proto::v1::command::Body;
    use loop_raft_store::machine::{Bounds, apply_at_any_level, level};

    use super::*;

    const FORUM: u32 = 178;
    const BEFORE_FINGERPRINTS: u32 = level::FIRST;

    fn store(row: Row) -> Body {
        let rows = vec![v1::Fact { kind: Some(row) }];
        Body::StoreRows(v1::StoreRows { forum_id: FORUM, rows, newest_record: 0 })
    }

    /// A state with one forum, whose log no longer has this history.
    fn state_after(level: u32, history: Vec<Body>) -> HubState {
        let first = [
            Body::RaiseLevel(v1::RaiseLevel { level }),
            Body::RegisterPeer(v1::RegisterPeer { secret_hash: vec![1; 32].into(), ..Default::default() }),
            Body::OpenForum(v1::OpenForum {
                key: vec![7; 16].into(),
                replicas: vec![1],
                ..Default::default()
            }),
        ];
        let mut state = HubState::new(Bounds::STANDARD);
        for (number, body) in (1..).zip(first.into_iter().chain(history)) {
            let command = v1::Command { request_id: vec![number; 16].into(), at_ms: 0, body: Some(body) };
            let kind = apply_at_any_level(&mut state, command).outcome.kind;
            assert!(!matches!(kind, Some(v1::outcome::Kind::Rejection(_))), "{kind:?}");
        }
        state.skip_records(0);
        state
    }

    /// Rebuilds a database from sources that have one row each.
    fn rebuild(state: &HubState, sources: Vec<Row>) -> (Outcome, Vec<Row>) {
        let folder = tempfile::tempdir().unwrap();
        let out = Rebuild::begin(folder.path()).unwrap();
        let mut merge = Merge::new(state, PeerId::new(1).unwrap(), Some(&out));
        for row in sources {
            let forums = BTreeMap::from([(FORUM, ForumId::new(FORUM).unwrap())]);
            let mut source = Source {
                cursor: state.newest(),
                is_replica: true,
                has_all_messages: true,
                has_all_subscriptions: true,
                forums,
            };
            merge.add(&mut source, row).unwrap();
            merge.end_source(&source);
        }
        let outcome = merge.finish(0).unwrap();
        out.finish(state.newest()).unwrap();

        let mut rows = Vec::new();
        let keep = |row| {
            rows.push(row);
            anyhow::Ok(())
        };
        Salvage::of_folder(folder.path()).each_row(keep).unwrap();
        (outcome, rows)
    }

    #[test]
    fn the_states_subscribers_overrule_a_source() {
        let subscriber = |user_id| {
            Row::SubscriptionStored(v1::SubscriptionStored {
                forum_id: FORUM,
                user_id,
                active: true,
                sms: false,
            })
        };
        let state = state_after(level::KNOWN, vec![store(subscriber(1))]);
        for (claimed, overruled) in [(1, 0), (6, 1)] {
            let (outcome, mut rows) = rebuild(&state, vec![subscriber(claimed)]);
            rows.retain(|row| matches!(row, Row::SubscriptionStored(_)));
            assert_eq!(rows, [subscriber(1)]);
            assert_eq!(outcome.overruled.len(), overruled);
        }
    }

    #[test]
    fn a_message_from_before_its_edit_is_taken_from_another_source_or_reported() {
        let version = |text: &str| {
            Row::MessageStored(v1::MessageStored {
                id: 5,
                forum_id: FORUM,
                active: true,
                text: text.into(),
                html: format!("{text} <em title='Edited'>(edited)</em>"),
                status: v1::MessageStatus::Final.into(),
                whisper_to_id: Some(2),
                whisper_to_address: "192.97.98.99".into(),
                ..Default::default()
            })
        };
        let upgrade = Body::RaiseLevel(v1::RaiseLevel { level: level::KNOWN });
        let state =
            state_after(BEFORE_FINGERPRINTS, vec![store(version("old")), upgrade, store(version("new"))]);
        for (texts, is_found) in [(["old", "old"], false), (["old", "new"], true), (["new", "old"], true)] {
            let (outcome, rows) = rebuild(&state, texts.map(version).into());
            assert_eq!(outcome.missing.is_empty(), is_found, "{texts:?}");
            assert_eq!(rows.iter().any(|row| matches!(row, Row::MessageStored(_))), is_found, "{texts:?}");
        }
    }
}
