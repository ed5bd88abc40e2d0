//! Tasks, the users that their sessions get, and the log's end.

use std::sync::Arc;

use loop_proto::{
    breakage::Bug,
    ids::{ForumId, ForumKey, MessageId, RequestId, TaskId},
    sites::FRONT_PAGE_FORUM,
    v1::{self, RejectionCode, outcome::Kind},
};

use super::{
    super::{
        command::AppendTask,
        evolve::Change,
        forum::{Access, Forum},
        level,
        record::{Record, RecordBody, TaskBody},
        sessions::{self, SessionKey},
        state::HubState,
    },
    aside::check_room_aside,
    decision::{
        Decided, Decision, check_room_for_work, full, known_forum, next_message, next_record, other_command,
        rejection,
    },
    session::BegunSession,
    uploads,
};

/// How many records one command trims at most: milliseconds of freeing memory, which every command behind it waits for.
pub(super) const TRIM_PER_APPLY_MAX: u64 = 50_000;

pub(super) fn append_task(state: &HubState, request: RequestId, command: AppendTask) -> Decided {
    let (appended, changes) = match appended_before(state, request, command.forum)? {
        Some(before) => (before, Vec::new()),
        None if state.is_private_task(&command, None) => return Err(needs_draft()),
        None => NewTask::of(state, request, command).map(|task| (task.appended(), task.changes))?,
    };
    Ok(Decision { answer: Kind::TaskAppended(appended), changes })
}

/// Rejects a private post that would become an open task: the forum's replicas must not get its request.
pub(super) fn needs_draft() -> v1::Rejection {
    rejection(RejectionCode::BadReplicas, 0, 0)
}

/// What became of the request, if it is not the first time that it is sent.
pub(super) fn appended_before(
    state: &HubState,
    request: RequestId,
    forum: ForumId,
) -> Result<Option<v1::TaskAppended>, v1::Rejection> {
    known_forum(state, forum)?;
    let seen = state.receipts.get(request).filter(|_| !Bug::DuplicateOnResend.is_on());
    let Some(seen) = seen else { return Ok(None) };
    // The forum it was answered in may have been closed since, and opened anew: it is answered all the same.
    if seen.forum != forum && state.forum(seen.forum).is_some() {
        return Err(other_command());
    }
    let receipt = seen.answer.as_ref().map(|answer| v1::Receipt::clone(&answer.receipt));
    let message_id = seen.message.map(MessageId::get);
    Ok(Some(v1::TaskAppended { task_id: seen.task.get(), message_id, duplicate: true, receipt }))
}

/// A task that the log has room for.
pub(super) struct NewTask<'a> {
    pub forum: &'a Forum,
    pub id: TaskId,
    /// The id of the message that it creates.
    pub message_id: Option<MessageId>,
    /// The unfinished message that it goes on with.
    pub open_message: Option<MessageId>,
    /// Its session, as it is stored with the task.
    pub session: Option<(SessionKey, Arc<v1::SessionRecord>)>,
    /// That session gets its user with this task.
    pub is_new_user: bool,
    /// What appends it.
    pub changes: Vec<Change>,
}

impl<'a> NewTask<'a> {
    pub fn of(state: &'a HubState, request: RequestId, command: AppendTask) -> Result<Self, v1::Rejection> {
        let forum = known_forum(state, command.forum)?;
        if command
            .session
            .is_some_and(|id| state.is_of_other_site(id.as_str(), state.sites.of_forum(forum.key)))
        {
            return Err(rejection(RejectionCode::NotCaughtUp, 0, 0));
        }
        check_task_bounds(state, forum, command.request.len() as u64)?;
        check_room_for_work(state)?;
        check_room_aside(state, forum.id)?;
        let session = command.session.map(|id| BegunSession::find(state, id)).transpose()?;
        let ahead = session.as_ref().map_or(0, BegunSession::records);
        let id = next_record(state, ahead)?;
        let user = session.as_ref().map(|session| session.record.user_id);
        if user.is_some_and(|user| state.is_being_erased(user)) {
            return Err(rejection(RejectionCode::NotCaughtUp, 0, 0));
        }
        let (creates, open_message) = state.target_of(&command, user);
        let message_id = if creates { Some(next_message(state)?) } else { None };
        let pictures = message_id
            .or(open_message)
            .map(|message| uploads::named_by(state, message, command.forum, &command.uploads));
        let body = RecordBody::Task(TaskBody {
            request_id: request,
            request: command.request,
            message_id,
            session: session.as_ref().map(|session| sessions::shown_to_peers(&session.record)),
            open_message,
        });
        let record = Record::new(id, state.now, Some(command.forum), body);
        let bytes = state.tasks.open_bytes().saturating_add(record.bytes());
        if bytes > state.bounds.open_tasks_bytes_max {
            return Err(full(state.bounds.open_tasks_bytes_max));
        }
        let owned = change_of_access(state, forum, session.as_ref().map(|session| &*session.record));
        let stored = session.as_ref().map(|session| (session.id, Arc::clone(&session.record)));
        let mut changes = session.map_or(Vec::new(), |session| session.changes(state));
        changes.extend(owned);
        changes.push(Change::RecordAppended(record));
        changes.extend(pictures.into_iter().flatten());
        Ok(Self { forum, id, message_id, open_message, session: stored, is_new_user: ahead > 0, changes })
    }

    /// What its proposer is told while it has no answer.
    pub fn appended(&self) -> v1::TaskAppended {
        let message_id = self.message_id.map(MessageId::get);
        v1::TaskAppended { task_id: self.id.get(), message_id, duplicate: false, receipt: None }
    }
}

/// Returns what a write changes about who owns its forum, or who can claim it. A robot has no session.
fn change_of_access(state: &HubState, forum: &Forum, writer: Option<&v1::SessionRecord>) -> Option<Change> {
    if state.level < level::RELEASE_2_0 {
        let owner = writer.filter(|writer| is_first_author(state, forum, writer))?.user_id;
        return Some(Change::ForumOwned { forum: forum.id, owner });
    }
    let claim = forum.access.claim.after_write(writer.map(|writer| writer.user_id));
    let changed = || Change::AccessSet { forum: forum.id, access: Access { claim, ..forum.access.clone() } };
    (claim != forum.access.claim).then(changed)
}

/// Returns whether a writer gets the forum, as the logs of the levels before [`level::RELEASE_2_0`] have it.
fn is_first_author(state: &HubState, forum: &Forum, writer: &v1::SessionRecord) -> bool {
    let is_new = forum.tasks_appended == 0
        && forum.occupancy.finished_ever == 0
        && state.sites.of_forum(forum.key).is_none();
    let is_front_page =
        || state.level >= level::RELEASE_1_0 && forum.key == ForumKey::of_name(FRONT_PAGE_FORUM.as_bytes());
    is_new && !is_front_page() && (state.level >= level::PREVIEW_1 || !writer.email.is_empty())
}

pub(super) fn check_task_bounds(
    state: &HubState,
    forum: &Forum,
    request_bytes: u64,
) -> Result<(), v1::Rejection> {
    let bounds = &state.bounds;
    if request_bytes > bounds.request_bytes_max {
        return Err(rejection(RejectionCode::Malformed, request_bytes, bounds.request_bytes_max));
    }
    if state.tasks.open_tasks().len() as u64 >= bounds.open_tasks_max {
        return Err(full(bounds.open_tasks_max));
    }
    // Their tasks stay open until a peer returns, so all of them together get half of the room.
    let is_half_full = state.tasks.open_tasks().len() as u64 >= bounds.open_tasks_max / 2
        || state.tasks.open_bytes() >= bounds.open_tasks_bytes_max / 2;
    if is_half_full && state.level >= level::PREVIEW_2 && state.is_deserted(forum) {
        return Err(full(bounds.open_tasks_max / 2));
    }
    if forum.open_tasks.len() as u64 >= bounds.open_tasks_per_forum_max {
        return Err(full(bounds.open_tasks_per_forum_max));
    }
    Ok(())
}

/// The answer says how far it came; whoever wants more asks again. `through` is the leader's own judgement;
/// `durable_watermark` is what the budget may take without asking.
pub(super) fn trim_tasks(state: &HubState, through: u64, durable_watermark: u64) -> Decided {
    let reach = state.trimmed_through().saturating_add(TRIM_PER_APPLY_MAX).min(state.newest());
    let through = through.clamp(state.trimmed_through(), reach);
    let durable_watermark = durable_watermark.min(state.newest());
    let mut changes = Vec::new();
    if through > state.trimmed_through() {
        changes.push(Change::Trimmed { through });
    }
    if durable_watermark > state.durable_watermark {
        changes.push(Change::DurableWatermarkRaised(durable_watermark));
    }
    Ok(Decision { answer: Kind::TasksTrimmed(v1::TasksTrimmed { through }), changes })
}
