//! Whether an answer can follow from its task: asked by the machine when it applies one, and by a hub before it proposes one.

use std::collections::BTreeSet;

use loop_atomjump::{
    Call, Claim, Extent, Given, Going, Known, Rule, Session, conform, drafts, going, removal, repeated_since,
};
use loop_proto::{
    breakage::Bug,
    ids::{ForumId, HubTime, MessageId},
    v1::{self, fact::Kind},
};
use prost::Message;

use super::{
    last_said, level,
    record::{Record, TaskBody},
    state::HubState,
};

/// For so long peers are held to what the log knows, milliseconds. If none of them says what it says, they may all have lost something, and
/// nobody could write in that forum any more.
const HELD_TO_IT_MS: u64 = 60_000;

/// Whether the claim is what the task's request, session and place in the log allow, before it is proposed. `record` is the task's own. A
/// request that cannot be read is one that is refused.
pub fn judge(record: &Record, task: &TaskBody, claim: &Claim<'_>) -> Result<(), Rule> {
    judge_call(call_of(record, task).as_ref(), task, claim, Extent::Whole)
}

/// By what a message is known that this one is said to repeat; none: it is not said to, or there is nothing to be seen in it.
pub fn repeats(record: &Record, task: &TaskBody, facts: &[v1::Fact]) -> Vec<u32> {
    let [v1::Fact { kind: Some(Kind::MessageHidden(hidden)) }] = facts else { return Vec::new() };
    let Some(call) = call_of(record, task).filter(|_| hidden.finished) else { return Vec::new() };
    let drafts = drafts(&call, Session::of(task.session.as_deref()));
    let hashes: BTreeSet<u32> = drafts.iter().map(last_said::hash).collect();
    hashes.into_iter().collect()
}

/// Returns the message of a task with the text that plugins have made of it. Only a hub asks this, before it proposes.
pub fn changed_by_plugins(
    record: &Record,
    message: &v1::MessageStored,
    text: &str,
) -> Option<v1::MessageStored> {
    loop_atomjump::with_plugin_text(&call_of(record, record.task()?)?, message, text)
}

/// The same as [`judge`] when the answer is applied: the log has a say, and what a message says has none.
pub(super) fn judge_in(
    state: &HubState,
    record: &Record,
    task: &TaskBody,
    claim: &Claim<'_>,
    repeats: &[u32],
) -> Result<(), Rule> {
    let call = call_of(record, task);
    let is_open = Some(task.open_message.is_some_and(|id| state.open_messages.contains(id)));
    let waits_ms = state.now.0.saturating_sub(record.at.0);
    let known = match (record.forum, &call) {
        (Some(forum), Some(call)) if state.level >= level::PREVIEW_1 && waits_ms <= HELD_TO_IT_MS => Known {
            is_open,
            is_repeated: is_repeated(state, forum, record.at, repeats),
            is_writable: state.forum(forum).is_some_and(|forum| forum.access.is_writable)
                && !Bug::RefusalBelieved.is_on(),
            going: going(call).map(|id| known_of(state, forum, id, task)),
        },
        _ => Known { is_open, ..Known::default() },
    };
    judge_call(call.as_ref(), task, &Claim { known, ..*claim }, Extent::ButForText)
}

/// The facts of a task that wants a message to go, if the log knows by itself that it must.
pub(super) fn known_removal(state: &HubState, record: &Record, task: &TaskBody) -> Option<v1::Facts> {
    let call = call_of(record, task)?;
    let kind = removal(&call, known_of(state, record.forum?, going(&call)?, task))?;
    Some(v1::Facts { facts: vec![v1::Fact { kind: Some(kind) }] })
}

/// Whether a message of that time repeats one with one of these hashes. `None`: it is not said to, or that is not known any more.
fn is_repeated(state: &HubState, forum: ForumId, at: HubTime, hashes: &[u32]) -> Option<bool> {
    if hashes.is_empty() || Bug::RepetitionBelieved.is_on() {
        return None;
    }
    state.last_said.has(forum, repeated_since(at.seconds()), hashes)
}

/// What is known of a message that the task wants to go.
fn known_of(state: &HubState, forum: ForumId, id: MessageId, task: &TaskBody) -> Going {
    let user = Session::of(task.session.as_deref()).user();
    let known = state.known_messages(forum).filter(|_| !Bug::RemovalPassedOver.is_on());
    Going {
        is_shown: known.is_some_and(|known| known.with_ids(id.get()..=id.get()).next().is_some()),
        is_typed: state.open_messages.contains(id),
        is_own: state.last_said.author_of(id).map(|author| user == Some(author)),
    }
}

/// Returns whether a task continues, hides or deletes this message.
pub(super) fn is_about(record: &Record, message: MessageId) -> bool {
    let Some(task) = record.task() else { return false };
    let own = task.open_message.or(task.message_id);
    own.or_else(|| going(&call_of(record, task)?)) == Some(message)
}

fn call_of(record: &Record, task: &TaskBody) -> Option<Call> {
    let given = Given { message_id: task.message_id, open_message: task.open_message };
    let request = v1::ClientRequest::decode(task.request.clone()).ok()?;
    Call::read(&request, record.forum, given, record.at).ok()
}

fn judge_call(call: Option<&Call>, task: &TaskBody, claim: &Claim<'_>, extent: Extent) -> Result<(), Rule> {
    let judged = conform(call, Session::of(task.session.as_deref()), claim, extent);
    judged.or_else(|rule| if is_unchecked(rule) { Ok(()) } else { Err(rule) })
}

fn is_unchecked(rule: Rule) -> bool {
    let bug = match rule {
        Rule::Kind => Bug::KindUnchecked,
        Rule::Forum => Bug::ForumUnchecked,
        Rule::Message => Bug::MessageUnchecked,
        Rule::Columns => Bug::ColumnsUnchecked,
        Rule::Text => Bug::TextUnchecked,
        Rule::Place => Bug::PlaceUnchecked,
        Rule::Session => Bug::SessionUnchecked,
        Rule::Receipt => Bug::ReceiptUnchecked,
        Rule::Missing => Bug::MissingUnchecked,
        Rule::Unreadable | Rule::Content | Rule::Position | Rule::Rows => return false,
    };
    bug.is_on()
}
