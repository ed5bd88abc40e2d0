//! What is kept apart from the log for forums of which nobody is there, and how it comes back into it.

use std::{collections::BTreeMap, sync::Arc};

use loop_proto::{
    ids::{ForumEpoch, ForumId, RequestId, TaskId},
    v1::{self, outcome::Kind},
};

use super::{
    super::{
        aside::{FORUM_RECORDS_MAX, Kept, LOOKED_AT_MAX},
        command::{ForumAside, KeepAside},
        evolve::Change,
        forum::Forum,
        level,
        proposals::ProposalOutcome,
        record::{FactsBody, Record, RecordBody},
        state::HubState,
    },
    decision::{Decided, Decision, full, next_record},
};

/// Below [`level::PREVIEW_2`], a forum whose facts do not fit is left out and the log goes on to wait for it. From there on it is
/// taken in any case: its facts are in memory already, and in the log they would hold back every record behind them.
pub(super) fn keep_aside(state: &HubState, command: KeepAside) -> Decision {
    let mut changes = Vec::new();
    if state.durable_watermark <= command.watermark {
        changes.extend(command.end.into_iter().map(|forum| Change::KeptAside { forum, kept: None }));
    }
    let mut begun: BTreeMap<ForumId, Kept> = BTreeMap::new();
    let (mut records, mut bytes) = (0, 0);
    for begin in command.begin {
        let is_new = state.aside.get(begin.forum).is_none() && !begun.contains_key(&begin.forum);
        let forum = state.forum(begin.forum).filter(|_| is_new);
        let Some(kept) = forum.and_then(|forum| facts_of(state, forum, begin, command.as_of)) else {
            continue;
        };
        let sum = (records + kept.records().len(), bytes + kept.bytes());
        if state.level >= level::PREVIEW_2 || state.aside.has_room(sum.0, sum.1) {
            (records, bytes) = sum;
            begun.insert(begin.forum, kept);
        }
    }
    changes.extend(begun.into_iter().map(|(forum, kept)| Change::KeptAside { forum, kept: Some(kept) }));
    Decision::done(changes)
}

/// The forum's facts in the log. `None`: some of those that nobody has are gone, or too many.
fn facts_of(state: &HubState, forum: &Forum, wanted: ForumAside, as_of: u64) -> Option<Kept> {
    let as_of = as_of.min(state.newest());
    let after = wanted.after.clamp(state.trimmed_through(), state.newest());
    let last = wanted.last.min(as_of).min(forum.newest_record);
    let looked_at = last.saturating_sub(after) + forum.newest_record.saturating_sub(as_of);
    if looked_at > LOOKED_AT_MAX {
        return None;
    }
    // Between the two there is none of this forum: what has come since it was looked at comes behind.
    let ids = (after + 1..=last).chain(as_of.max(after) + 1..=forum.newest_record);
    let records = ids.filter_map(|id| state.record(TaskId::new(id)?));
    let is_its = |record: &&Arc<Record>| record.forum == Some(forum.id) && record.facts().is_some();
    let kept = Kept::newest_of(after, records.filter(is_its).cloned().collect());
    (kept.after < wanted.first).then_some(kept)
}

/// Whether a copy that has everything below `missing_from` has all of the forum with what is kept.
pub(super) fn completes(state: &HubState, forum: &Forum, missing_from: TaskId) -> bool {
    state.aside.get(forum.id).is_some_and(|kept| missing_from.get() > kept.after)
}

/// Appends all that is kept of a forum as one record, so that nobody ever sees a part of it.
pub(super) fn say_again(state: &HubState, proposal: RequestId, forum: &Forum) -> Decided {
    let id = next_record(state, 0)?;
    let made = ProposalOutcome::Restarted { forum: forum.id, record: id.get() };
    let assignment = Some((&forum.assignment()).into());
    Ok(Decision {
        answer: Kind::ReplicasChanged(v1::ReplicasChanged { assignment, record_id: id.get() }),
        changes: vec![said_again(state, forum.id, forum.epoch, id), Change::ProposalMade { proposal, made }],
    })
}

/// That record, as number `id`.
pub(super) fn said_again(state: &HubState, forum: ForumId, epoch: ForumEpoch, id: TaskId) -> Change {
    let facts = state.aside.get(forum).map(Kept::facts).unwrap_or_default();
    let body = FactsBody { task: None, peer: None, epoch, facts, receipt: None };
    let record = Record::new(id, state.now, Some(forum), RecordBody::Facts(body));
    Change::SaidAgain(record.with_plain_body(state.message_key()))
}

/// Of a forum of which much is kept already nothing more is taken, until copies that are there have it.
pub(super) fn check_room_aside(state: &HubState, forum: ForumId) -> Result<(), v1::Rejection> {
    if state.aside.is_full_for(forum) { Err(full(FORUM_RECORDS_MAX as u64)) } else { Ok(()) }
}
