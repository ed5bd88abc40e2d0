//! Drafted writes: checks a draft's premises, and fills in what only the log knows. A failed premise leaves an ordinary task,
//! except that a private post is rejected.
//!
//! Hubs are trusted, so nothing here checks or computes a text.

use std::sync::Arc;

use loop_atomjump::{NameHolders, RANK_MAX, hash_of_posted_name};
use loop_proto::{
    breakage::Bug,
    ids::{MessageId, RequestId},
    v1::{self, fact::Kind as FactKind, outcome::Kind},
};
use prost::Message;

use super::{
    super::{
        command::DraftTask,
        drafts::digits,
        evolve::Change,
        judge::is_about,
        level,
        private_posts::{form_of_post, without_content},
        recent_changes::RowChange,
        record::{FactsBody, Record, RecordBody, TaskBody},
        sessions::{self, Session},
        state::HubState,
    },
    answers::message_steps,
    decision::{Decided, Decision, next_record},
    replica_set::ReplicaSetChange,
    tasks::{NewTask, appended_before, needs_draft},
};

pub(super) fn draft_task(state: &HubState, request: RequestId, command: DraftTask) -> Decided {
    let DraftTask { mut task, premises, fact, texts, mut receipt, session } = command;
    if let Some(before) = appended_before(state, request, task.forum)? {
        return Ok(Decision::unchanged(Kind::TaskAppended(before)));
    }
    let is_private = state.is_private_task(&task, fact.as_ref());
    let leaked = Bug::PrivateTaskOpened.is_on().then(|| task.clone());
    if is_private {
        task.request = without_content(&task.request);
    }
    let task = NewTask::of(state, request, task)?;

    let taken =
        if is_private { state.takes_private_draft(task.forum) } else { state.takes_draft(task.forum) };
    let later = taken.ok().and_then(|()| check_premises(state, &task, &premises));
    let later = later.filter(|_| !passes_namesake(state, &task, &premises));
    let completed = later.and_then(|later| match fact {
        Some(fact) => Some(vec![complete(state, &task, fact, texts, later)?]),
        None => Some(Vec::new()),
    });
    let Some(facts) = completed.map(|facts| v1::Facts { facts }) else {
        let task = match leaked {
            Some(whole) => NewTask::of(state, request, whole)?,
            None if is_private => return Err(needs_draft()),
            None => task,
        };
        return Ok(Decision { answer: Kind::TaskAppended(task.appended()), changes: task.changes });
    };
    // A private post in a read-only forum is drafted as a refusal, whose receipt names no message.
    let is_refusal = facts.facts.is_empty() && state.level >= level::RELEASE_0_4;
    if !is_refusal && let (Some(id), None) = (task.message_id, task.open_message) {
        receipt.sid_json = Some(id.get().to_string());
    }
    let appended = v1::TaskAppended { receipt: Some(receipt.clone()), ..task.appended() };
    let needs_new_epoch = voids_open_tasks(state, &task, is_private);

    let NewTask { forum, mut changes, .. } = task;
    let ahead = task.id.get() - state.newest();
    let id = next_record(state, ahead)?;
    let body = FactsBody {
        task: Some(task.id),
        peer: None,
        epoch: forum.epoch,
        facts: facts.encode_to_vec().into(),
        receipt: Some(Arc::new(receipt)),
    };
    let record = Record::new(id, state.now, Some(forum.id), RecordBody::Facts(body));
    let steps = message_steps(state, forum.id, task.message_id, &facts.facts);
    let (facts, proposal, name) = (facts.facts, Some(request), premises.name);
    changes.push(Change::FactsAppended { record, facts, proposal, name });
    changes.extend(steps);
    if let Some(((key, before), change)) = task.session.zip(session) {
        let record = sessions::changed(&before, &change, id, state.now);
        changes.push(Change::SessionStored(key, Session { record, stored_at: state.session_time() }));
    }
    if needs_new_epoch && !Bug::DraftKeepsEpoch.is_on() {
        let mut next = ReplicaSetChange::of(state, forum);
        next.lead(forum.primary)?;
        changes.extend(next.recorded(next_record(state, ahead + 1)?).1);
    }
    Ok(Decision { answer: Kind::TaskAppended(appended), changes })
}

/// Returns whether a draft passes open tasks that their primary must execute again, under a new epoch.
///
/// A private post also passes tasks that a connected primary is working on. Their results stand unless they are about the same
/// message, because otherwise a stream of private posts would keep all public ones from being written.
fn voids_open_tasks(state: &HubState, task: &NewTask<'_>, is_private: bool) -> bool {
    let forum = task.forum;
    if forum.open_tasks.is_empty() {
        return false;
    }
    let mut open = forum.open_tasks.iter().filter_map(|id| state.open_task(*id));
    let message = task.open_message.or(task.message_id).filter(|_| is_private);
    state.is_deserted(forum) || message.is_some_and(|message| open.any(|record| is_about(record, message)))
}

/// Returns whether a draft takes a name that an open task may take too. The peer that executes that task would give the same mark.
///
/// The open tasks of a deserted forum do not count, because they are executed after the draft.
fn passes_namesake(state: &HubState, task: &NewTask<'_>, premises: &v1::Premises) -> bool {
    let forum = task.forum;
    if state.level < level::RELEASE_2_0
        || premises.name == 0
        || forum.open_tasks.is_empty()
        || state.is_deserted(forum)
    {
        return false;
    }
    let has_mark = |user: u32| premises.name_holders.iter().any(|holder| holder.author_id == user);
    let me = task.session.as_ref().map_or(0, |(_, session)| session.user_id);
    let may_take_name = |open: &TaskBody| {
        let (user, kept) = open.session.as_ref().map_or((0, ""), |session| (session.user_id, &session.name));
        user != me
            && !has_mark(user)
            && form_of_post(&open.request)
                .is_some_and(|form| hash_of_posted_name(&form, kept).is_none_or(|name| name == premises.name))
    };
    !has_mark(me) && forum.open_tasks.iter().filter_map(|id| state.open_task(*id)?.task()).any(may_take_name)
}

/// `None` if a premise has failed; else by how many ranks the author has moved back among the holders of the name.
fn check_premises(state: &HubState, task: &NewTask<'_>, premises: &v1::Premises) -> Option<usize> {
    require(is_same_session(task, premises), Bug::DraftIgnoresSession)?;
    let target = (task.message_id.is_some(), task.open_message.map_or(0, MessageId::get));
    require(target == (premises.creates_message, premises.open_message), Bug::DraftIgnoresMessage)?;
    if task.forum.newest_record <= premises.as_of {
        return Some(0);
    }

    let me = task.session.as_ref().map(|(_, session)| session.user_id);
    let mut holders = NameHolders::from_wire(&premises.name_holders);
    let drafted_rank = holders.rank(me).min(RANK_MAX);
    for change in state.recent_changes.since(task.forum.id, premises.as_of)? {
        let (RowChange::Stored { message, .. } | RowChange::Gone { message }) = change else {
            require(false, Bug::DraftIgnoresForum)?;
            continue;
        };
        require(message != premises.message_read, Bug::DraftIgnoresMessage)?;
        match change {
            _ if premises.name == 0 || Bug::DraftIgnoresNames.is_on() => {}
            RowChange::Stored { name: 0, .. } => return None,
            RowChange::Stored { author, name, .. } if name == premises.name => holders.add(author, message),
            // This is no longer somebody's first message under the name, and only rows can tell which one is.
            _ if holders.rank_by_first(message).is_some_and(|rank| rank <= holders.rank(me)) => return None,
            _ => {}
        }
    }
    holders.rank(me).min(RANK_MAX).checked_sub(drafted_rank)
}

fn require(holds: bool, unless_broken: Bug) -> Option<()> {
    (holds || unless_broken.is_on()).then_some(())
}

fn is_same_session(task: &NewTask<'_>, premises: &v1::Premises) -> bool {
    match &task.session {
        None => (premises.user_id, premises.user_digits) == (0, 0),
        // The markup's length decides what fits into it.
        Some((_, session)) if task.is_new_user => premises.user_digits == digits(session.user_id),
        Some((_, session)) => {
            (session.user_id, &session.name) == (premises.user_id, &premises.session_name)
                && session.latitude == premises.session_latitude
                && session.longitude == premises.session_longitude
        }
    }
}

/// Gives a stored message its time, ids and text. `None`: the draft has no text for its author's rank.
fn complete(
    state: &HubState,
    task: &NewTask<'_>,
    mut fact: FactKind,
    texts: Vec<v1::DraftText>,
    later: usize,
) -> Option<v1::Fact> {
    if let FactKind::MessageStored(message) = &mut fact {
        let chosen = texts.into_iter().nth(later)?;
        (message.text, message.html) = (chosen.text, chosen.html);
        message.id = task.open_message.or(task.message_id)?.get();
        message.shouted_at_s = state.now.seconds();
        if let Some((_, session)) = task.session.as_ref().filter(|_| task.is_new_user) {
            message.author_id = Some(session.user_id);
            let user = session.user_id.to_string();
            for start in chosen.user_offsets.into_iter().map(|offset| offset as usize) {
                message.html.replace_range(start..start + user.len(), &user);
            }
        }
    }
    Some(v1::Fact { kind: Some(fact) })
}
