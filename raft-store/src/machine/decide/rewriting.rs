//! The steps by which the leader stores old rows again, so that peers get them encrypted and anonymized.
//!
//! As in a repair, nothing but the peers' rows changes. The records close no task, so they cause no mail, webhook or push.

use std::collections::{BTreeMap, BTreeSet};

use loop_atomjump::message_of;
use loop_proto::{
    ids::{ForumEpoch, ForumId, MessageId},
    v1::{self, RejectionCode, fact::Kind},
};
use prost::Message;

use super::{
    super::{
        command::REWRITTEN_MAX,
        encryption::with_scrub_of,
        evolve::Change,
        fingerprints::{Fingerprint, KnownMessages},
        forum::Forum,
        old_plaintext::OldPlaintext,
        record::{FactsBody, Record, RecordBody},
        row_forms::EncryptedRows,
        state::HubState,
    },
    aside::check_room_aside,
    decision::{Decided, Decision, known_forum, next_record, rejection},
    gaps::fingerprints,
    import::check_log,
};

/// What the state knows now of the messages in one command.
struct Current<'a> {
    state: &'a HubState,
    forum: &'a Forum,
    known: Option<KnownMessages>,
    fingerprints: BTreeMap<u32, Fingerprint>,
    /// The messages that have changed since they were read. `None` if the log no longer shows that.
    changed: Option<BTreeSet<u32>>,
}

impl Current<'_> {
    /// Returns the fact for one message, or `None` if the message is no longer what the leader has read.
    fn fact(&self, rewrite: v1::MessageRewrite) -> Option<Kind> {
        let Self { state, forum, .. } = *self;
        let v1::MessageRewrite { id, row, fingerprint } = rewrite;
        let forum_id = forum.id.get();

        // The row of an unfinished message must stay, so that its author can finish it.
        let message = MessageId::new(id)?;
        if let Some(open) = state.open_messages.get(message).filter(|open| open.forum == forum.id) {
            let is_idle = !state.open_messages.is_awaited(message);
            return is_idle.then(|| Kind::MessageStored(state.blank_row(message, open)));
        }

        if let Some(now) = self.fingerprints.get(&id) {
            let row = row?;
            let is_current = fingerprint == Some(now.hash) && now.place() == (row.shouted_at_s, id);
            return is_current.then_some(Kind::MessageStored(row));
        }

        if fingerprint.is_some() || self.changed.as_ref()?.contains(&id) {
            return None;
        }
        let Some(row) = row else { return Some(Kind::MessageRemoved(v1::MessageRemoved { id, forum_id })) };
        let is_refuted = self.known.as_ref().is_some_and(|known| known.reaches((row.shouted_at_s, id)));
        let is_deleted = state.tombstones.covers(forum.key, id, row.shouted_at_s);
        (!is_refuted && !is_deleted).then_some(Kind::MessageStored(row))
    }
}

pub(super) fn rewrite_messages(state: &HubState, command: v1::RewriteMessages) -> Decided {
    let v1::RewriteMessages { forum_id, read_at, messages } = command;
    let is_valid = |message: &v1::MessageRewrite| {
        let is_its_row =
            |row: &v1::MessageStored| row.id == message.id && row.forum_id == forum_id && row.active;
        u64::from(message.id) < state.next_message && message.row.as_ref().is_none_or(is_its_row)
    };
    require(messages.len() <= REWRITTEN_MAX && messages.iter().all(is_valid))?;
    let forum = forum_without_gap(state, forum_id)?;
    check_room_aside(state, forum.id)?;

    let known = state.known_messages(forum.id);
    let ids = messages.iter().map(|message| message.id).collect();
    let needs_log = messages.iter().any(|message| message.fingerprint.is_none());
    let current = Current {
        state,
        forum,
        fingerprints: known.as_ref().map(|known| fingerprints(known, ids)).unwrap_or_default(),
        known,
        changed: if needs_log { changed_since(state, forum, read_at) } else { None },
    };

    let mut facts = Vec::new();
    for message in messages {
        let conflict = rejection(RejectionCode::NotCaughtUp, message.id.into(), forum.newest_record);
        facts.push(current.fact(message).ok_or(conflict)?);
    }
    let mut changes = Vec::from_iter(append(state, Some(forum), facts)?);
    changes.extend(scrub_holders(state, forum));
    Ok(Decision::done(changes))
}

fn changed_since(state: &HubState, forum: &Forum, record: u64) -> Option<BTreeSet<u32>> {
    let mut changed = BTreeSet::new();
    if forum.newest_record <= record {
        return Some(changed);
    }
    if state.trimmed_through() > record {
        return None;
    }

    let own = state.records_after(record).filter(|later| later.forum == Some(forum.id));
    for body in own.filter_map(|later| later.facts()) {
        let facts = v1::Facts::decode(body.facts.clone()).ok()?;
        changed.extend(facts.facts.iter().filter_map(message_of));
    }
    Some(changed)
}

pub(super) fn rewrite_users(state: &HubState, command: v1::RewriteUsers) -> Decided {
    let v1::RewriteUsers { mut users, last } = command;
    let exists = |user: &v1::UserStored| (1..state.next_user).contains(&u64::from(user.id));
    require(users.len() <= REWRITTEN_MAX && users.iter().all(exists))?;

    // Only an erasure changes a user's row, and it removes the address itself.
    users.retain(|user| state.tombstones.of_user(user.id).is_none() && !state.is_being_erased(user.id));
    let facts = users.into_iter().map(Kind::UserStored).collect();
    let mut changes = Vec::from_iter(append(state, None, facts)?);

    if last {
        // Every peer has all users, and may have the remains of forums that it once held.
        let everybody = state.peers().map(|peer| peer.id).filter(|peer| !state.is_archive_only(*peer));
        let left = OldPlaintext { has_old_users: false, ..with_scrub_of(state, everybody) };
        changes.push(Change::OldPlaintextSet(left));
    }
    Ok(Decision::done(changes))
}

pub(super) fn forum_encrypted(state: &HubState, command: v1::ForumEncrypted) -> Decided {
    let v1::ForumEncrypted { forum_id, as_of, all_rows } = command;
    require(as_of <= state.newest())?;
    let forum = forum_without_gap(state, forum_id)?;

    let rows = if all_rows { EncryptedRows::All } else { EncryptedRows::WithRecipient };
    let mut changes = vec![Change::ForumEncrypted { forum: forum.id, rows, as_of }];
    // Even if no row was left to rewrite, the files may have private messages that were deleted.
    changes.extend(scrub_holders(state, forum));
    Ok(Decision::done(changes))
}

pub(super) fn peers_scrubbed(state: &HubState, command: &v1::PeersScrubbed) -> Decided {
    require(command.peer_ids.len() <= REWRITTEN_MAX)?;
    let mut left = state.old_plaintext.clone();
    if command.rewritten_at_ms == left.rewritten_at_ms {
        left.peers.retain(|peer| !command.peer_ids.contains(&peer.get()));
    }
    Ok(Decision::done(vec![Change::OldPlaintextSet(left)]))
}

/// Asks for a scrub if volunteers hold this forum. Those who already wait for one may have held it until a moment ago.
fn scrub_holders(state: &HubState, forum: &Forum) -> Option<Change> {
    let holders = forum.replicas.iter().map(|replica| replica.peer);
    let is_needed = state.is_exposed(forum) || !state.old_plaintext.peers.is_empty();
    is_needed.then(|| Change::OldPlaintextSet(with_scrub_of(state, holders)))
}

/// Returns the record with these facts, if there are any. Without a forum, they are the directory's.
fn append(
    state: &HubState,
    forum: Option<&Forum>,
    facts: Vec<Kind>,
) -> Result<Option<Change>, v1::Rejection> {
    if facts.is_empty() {
        return Ok(None);
    }
    check_log(state)?;
    let epoch = forum.map_or_else(ForumEpoch::default, |forum| forum.epoch);
    let body = FactsBody::of_hubs(epoch, facts);
    require(body.facts.len() as u64 <= state.bounds.facts_bytes_max)?;

    let stream = forum.map(|forum| forum.id);
    let record = Record::new(next_record(state, 0)?, state.now, stream, RecordBody::Facts(body));
    Ok(Some(Change::RecordAppended(record)))
}

/// During a gap, the serving copies may lack rows or have old versions of them.
fn forum_without_gap(state: &HubState, id: u32) -> Result<&Forum, v1::Rejection> {
    let id = ForumId::new(id).ok_or_else(|| rejection(RejectionCode::Malformed, 0, 0))?;
    let forum = known_forum(state, id)?;
    if forum.gap.is_some() {
        return Err(rejection(RejectionCode::NotCaughtUp, 0, forum.newest_record));
    }
    Ok(forum)
}

fn require(is_valid: bool) -> Result<(), v1::Rejection> {
    if is_valid { Ok(()) } else { Err(rejection(RejectionCode::Malformed, 0, 0)) }
}
