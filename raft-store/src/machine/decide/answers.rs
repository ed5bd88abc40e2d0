//! Answers: who may give one, and what it may change.

use std::sync::Arc;

use bytes::Bytes;
use loop_atomjump::{Claim, Known};
use loop_proto::{
    breakage::Bug,
    ids::{ForumId, MessageId, RequestId, TaskId},
    v1::{self, RejectionCode, fact::Kind as FactKind, outcome::Kind},
};
use prost::Message;

use super::{
    super::{
        command::AnswerTask,
        erasure::ErasureChange,
        evolve::Change,
        judge::{judge_in, known_removal},
        level,
        open_messages::Step,
        record::{FactsBody, Record, RecordBody, TaskBody},
        sessions::{self, Session, SessionKey},
        state::HubState,
        tombstones::Tombstone,
    },
    aside::check_room_aside,
    decision::{Decided, Decision, known_forum, known_peer, next_record, present_peer, rejection},
};

pub(super) fn answer_task(state: &HubState, proposal: RequestId, command: AnswerTask) -> Decided {
    let forum = known_forum(state, command.forum)?;
    known_peer(state, command.peer)?;
    let open = state.open_task(command.task).filter(|record| record.forum == Some(command.forum));
    let Some((record, task)) = open.and_then(|record| Some((record, record.task()?))) else {
        return answer_again(state, proposal, &command);
    };
    present_peer(state, command.peer)?;
    if !Bug::EpochUnchecked.is_on()
        && let Some(no) = forum.out_of_turn(command.peer, command.epoch)
    {
        return Err(no);
    }
    if forum.oldest_open_task() != Some(command.task) {
        let oldest = forum.oldest_open_task().map_or(0, TaskId::get);
        return Err(rejection(RejectionCode::OutOfOrder, command.task.get(), oldest));
    }
    let (held, most) = (command.facts.len() as u64, state.bounds.facts_bytes_max);
    if held > most {
        return Err(rejection(RejectionCode::Malformed, held, most));
    }
    let Ok(facts) = v1::Facts::decode(command.facts.clone()) else {
        return Err(rejection(RejectionCode::Malformed, held, 0));
    };
    // A copy with a gap may never have had the message that is deleted, and a repair would bring it back.
    let facts = forum.gap.as_ref().and_then(|_| known_removal(state, record, task)).unwrap_or(facts);
    check_rules(state, record, task, &facts, &command)?;
    let facts = without_late_hides(state, facts);
    check_room_aside(state, forum.id)?;
    let id = next_record(state, 0)?;
    Ok(Decision {
        answer: task_answered(id.get()),
        changes: changes(state, id, task, facts, command, proposal),
    })
}

/// An answer to a task that is not open: a retry of the answer that won, one that came too late, or nonsense.
fn answer_again(state: &HubState, proposal: RequestId, command: &AnswerTask) -> Decided {
    if let Some(answer) = state.receipts.get_answer(command.forum, command.task) {
        if answer.proposal == proposal {
            return Ok(Decision::unchanged(task_answered(answer.record.get())));
        }
        let winner = u64::from(answer.peer.get());
        return Err(rejection(RejectionCode::AlreadyAnswered, command.peer.get().into(), winner));
    }
    let record = state.record(command.task).filter(|record| record.forum == Some(command.forum));
    if record.is_some_and(|record| record.task().is_some()) {
        // Answered so long ago that the winner is forgotten.
        return Err(rejection(RejectionCode::AlreadyAnswered, command.peer.get().into(), 0));
    }
    Err(rejection(RejectionCode::UnknownTask, command.task.get(), 0))
}

/// An answer must be what its task allows.
fn check_rules(
    state: &HubState,
    record: &Record,
    task: &TaskBody,
    facts: &v1::Facts,
    command: &AnswerTask,
) -> Result<(), v1::Rejection> {
    if Bug::ConformUnchecked.is_on() {
        return Ok(());
    }
    let claim = Claim {
        facts: &facts.facts,
        session: command.session.as_ref(),
        receipt: &command.receipt,
        known: Known::default(),
    };
    judge_in(state, record, task, &claim, &command.repeats)
        .map_err(|rule| rejection(RejectionCode::BreaksRules, rule.number().into(), 0))
}

/// Who is said to have stopped typing may have sent the message since. Volunteers' machines of earlier versions hide it all the same: it stays.
fn without_late_hides(state: &HubState, mut facts: v1::Facts) -> v1::Facts {
    let is_late = |fact: &v1::Fact| match &fact.kind {
        Some(FactKind::MessageHidden(hidden)) if !hidden.finished => {
            MessageId::new(hidden.id).is_none_or(|id| !state.open_messages.contains(id))
        }
        _ => false,
    };
    if state.level >= level::PREVIEW_1 && !Bug::FinishedHidden.is_on() {
        facts.facts.retain(|fact| !is_late(fact));
    }
    facts
}

/// One record, `id`, that closes the task. It holds the facts as they were understood and checked: bytes that mean nothing to
/// this version do not get into the log.
fn changes(
    state: &HubState,
    id: TaskId,
    task: &TaskBody,
    facts: v1::Facts,
    command: AnswerTask,
    proposal: RequestId,
) -> Vec<Change> {
    let session = changed_session(state, id, task, command.session.as_ref());
    let body = FactsBody {
        task: Some(command.task),
        peer: Some(command.peer),
        epoch: command.epoch,
        facts: Bytes::from(facts.encode_to_vec()),
        receipt: Some(Arc::new(command.receipt)),
    };
    let record = Record::new(id, state.now, Some(command.forum), RecordBody::Facts(body));
    let steps = message_steps(state, command.forum, task.message_id, &facts.facts);
    let appended = Change::FactsAppended { record, facts: facts.facts, proposal: Some(proposal), name: 0 };
    std::iter::once(appended).chain(steps).chain(session).collect()
}

/// What the facts of a task that was given the id `created` make of the unfinished messages.
pub(super) fn message_steps(
    state: &HubState,
    forum: ForumId,
    created: Option<MessageId>,
    facts: &[v1::Fact],
) -> Vec<Change> {
    let steps = facts.iter().filter_map(|fact| Step::of(fact, forum, state.elapsed_time()));
    // A message that was given its id and is not written, as in a forum for reading only, keeps no pictures.
    let unwritten = created.filter(|_| facts.is_empty()).map(Step::Removed);
    let tombstone = |fact: &v1::Fact| {
        let Some(FactKind::MessageRemoved(row)) = &fact.kind else { return None };
        let is_finished = !state.open_messages.contains(MessageId::new(row.id)?);
        let key = state.forum(forum).filter(|_| is_finished && state.level >= level::PREVIEW_2)?.key;
        Some(Change::Erasure(ErasureChange::Tombstone(Tombstone::Message(key, row.id))))
    };
    let steps = steps.chain(unwritten).map(|step| Change::MessageStepped { forum, step });
    steps.chain(facts.iter().filter_map(tombstone)).collect()
}

/// What an answer changed of its task's session goes into the newest record of it, so that changes of several tasks add up.
/// One that has lapsed meanwhile, or is another user's by now, is left alone.
fn changed_session(
    state: &HubState,
    version: TaskId,
    task: &TaskBody,
    change: Option<&v1::SessionChange>,
) -> Option<Change> {
    let (change, shown) = (change?, task.session.as_ref()?);
    let id = SessionKey::parse(&shown.id)?;
    let kept = state.live_session(&id).filter(|kept| kept.user_id == shown.user_id)?;
    let record = sessions::changed(&kept, change, version, state.now);
    Some(Change::SessionStored(id, Session { record, stored_at: state.session_time() }))
}

fn task_answered(record_id: u64) -> Kind {
    Kind::TaskAnswered(v1::TaskAnswered { record_id })
}
