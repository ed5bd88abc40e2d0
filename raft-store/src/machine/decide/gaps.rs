//! Repairs of a forum whose serving copies lack records. Whatever a donor has sent counts only if it has the message's fingerprint.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use loop_proto::{
    ids::{ForumEpoch, ForumId, MessageId, TaskId},
    v1::{self, RejectionCode, fact::Kind as FactKind},
};

use super::{
    super::{
        command::{NoteRepair, RepairMessages},
        evolve::Change,
        fingerprints::{Fingerprint, KnownMessages},
        forum::Forum,
        gap::{Donor, Gap},
        level,
        record::{FactsBody, Record, RecordBody},
        state::HubState,
    },
    aside::check_room_aside,
    decision::{Decided, Decision, check_room_for_work, known_forum, next_record, rejection},
};

/// Most unfinished messages of one forum that get a row when a gap opens: some 300 KB.
const UNFINISHED_MAX: usize = 4096;

/// Record `id` with a blank, hidden row for each of the forum's unfinished messages, if it has any. A copy that lacks such a row could not
/// answer the task that finishes the message, and no later task either.
pub(super) fn unfinished_rows(
    state: &HubState,
    forum: &Forum,
    epoch: ForumEpoch,
    id: TaskId,
) -> Option<Change> {
    if forum.occupancy.unfinished == 0 {
        return None;
    }
    let mut open: Vec<_> = state.open_messages.iter().filter(|(_, open)| open.forum == forum.id).collect();
    open.sort_unstable_by_key(|(message, _)| Reverse(*message));
    let rows = open
        .into_iter()
        .take(UNFINISHED_MAX)
        .map(|(message, open)| FactKind::MessageStored(state.blank_row(message, open)));
    let body = RecordBody::Facts(FactsBody::of_hubs(epoch, rows));
    Some(Change::RecordAppended(Record::new(id, state.now, Some(forum.id), body)))
}

/// Decided by the fingerprints at this position, so a message that was changed or deleted since the rows were read stays as it is. The
/// hubs have counted all of these messages before: nothing but the peers' rows changes.
pub(super) fn repair_messages(state: &HubState, command: RepairMessages) -> Decided {
    let RepairMessages { forum, restored, hidden } = command;
    let forum = known_forum(state, forum)?;
    let known = state.known_messages(forum.id);
    let ids = restored.iter().map(|row| row.id).chain(hidden.iter().copied()).collect();
    let shown = known.as_ref().map(|known| fingerprints(known, ids)).unwrap_or_default();
    let is_shown = |row: &v1::MessageStored| {
        known.as_ref().is_some_and(|known| shown.get(&row.id) == Some(&known.fingerprint(row)))
    };
    // That a message has no fingerprint says nothing where some were dropped.
    let is_complete = known.as_ref().is_some_and(KnownMessages::is_complete);
    let is_deleted =
        |id: &u32| (is_complete || state.tombstones.has_message(forum.key, *id)) && !shown.contains_key(id);
    let forum_id = forum.id.get();
    // A hidden row would keep its text. Only that of an unfinished message must stay.
    let hide = |id| match state.level >= level::PREVIEW_2
        && MessageId::new(id).is_none_or(|id| !state.open_messages.contains(id))
    {
        true => FactKind::MessageRemoved(v1::MessageRemoved { id, forum_id }),
        false => FactKind::MessageHidden(v1::MessageHidden { id, forum_id, finished: true }),
    };
    let restored = restored.into_iter().filter(is_shown).map(FactKind::MessageStored);
    let facts: Vec<FactKind> = restored.chain(hidden.into_iter().filter(is_deleted).map(hide)).collect();
    if facts.is_empty() {
        return Ok(Decision::done(Vec::new()));
    }
    check_room_for_work(state)?;
    check_room_aside(state, forum.id)?;
    let body = FactsBody::of_hubs(forum.epoch, facts);
    let (held, most) = (body.facts.len() as u64, state.bounds.facts_bytes_max);
    if held > most {
        return Err(rejection(RejectionCode::Malformed, held, most));
    }
    let record = Record::new(next_record(state, 0)?, state.now, Some(forum.id), RecordBody::Facts(body));
    Ok(Decision::done(vec![Change::RecordAppended(record)]))
}

/// What is known of these messages.
pub(super) fn fingerprints(known: &KnownMessages, ids: BTreeSet<u32>) -> BTreeMap<u32, Fingerprint> {
    let (Some(first), Some(last)) = (ids.first(), ids.last()) else { return BTreeMap::new() };
    let wanted = known.with_ids(*first..=*last).filter(|message| ids.contains(&message.id));
    wanted.map(|message| (message.id, *message)).collect()
}

/// Donors that are none any more stay as outdated copies, and are replaced or removed like others. A complete one is waited for even if no
/// message is missing: the forum may have been made read-only during the gap.
pub(super) fn note_repair(state: &HubState, command: &NoteRepair) -> Decided {
    let forum = known_forum(state, command.forum)?;
    let Some(gap) = forum.gap.as_deref().filter(|gap| gap.record == command.gap) else {
        return Ok(Decision::done(Vec::new()));
    };
    let mut left = Gap { missing: Some(command.missing), ..gap.clone() };
    left.donors.retain(|peer, donor| *donor == Donor::Complete || !command.exhausted.contains(peer));
    let gap = (command.missing > 0 || left.has_complete_donor()).then_some(left);
    Ok(Decision::done(vec![Change::GapSet { forum: forum.id, gap }]))
}

pub(super) fn accept_loss(state: &HubState, forum: ForumId) -> Decided {
    let has_gap = known_forum(state, forum)?.gap.is_some();
    Ok(Decision::done(has_gap.then_some(Change::LossAccepted(forum)).into_iter().collect()))
}
