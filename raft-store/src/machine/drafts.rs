//! What a task would be given if it were appended now. A hub asks before it drafts a write, and the log asks again when it applies one.

use std::sync::Arc;

use loop_atomjump::{Fallback, Given, Writer, fake_ip};
use loop_proto::{
    breakage::Bug,
    ids::{ForumId, MessageId, TaskId},
    v1,
};

use super::{
    command::AppendTask, forum::Forum, level, record::Record, sessions::SessionKey, state::HubState,
};

/// What the log would give to a task that was appended now.
#[derive(Clone, Debug)]
pub struct DraftBasis {
    /// Its session.
    pub writer: Writer,
    /// Its message. The id of a new one is only a guess.
    pub given: Given,
}

impl HubState {
    /// Whether the group takes drafts.
    pub fn is_drafting(&self) -> bool {
        self.level >= level::PREVIEW_2 && self.bounds.drafting != 0
    }

    /// The basis for a draft of this task, or why a peer has to execute it.
    pub fn draft_basis(&self, task: &v1::AppendTask) -> Result<DraftBasis, Fallback> {
        // The log rejects it with the proper reason.
        let task = AppendTask::try_from(task.clone()).map_err(|_| Fallback::Refused)?;
        // A forum or message that is not known here may have come through another hub a moment ago.
        let unknown = if self.is_drafting() { Fallback::NoRow } else { Fallback::Off };
        self.takes_draft(self.forum(task.forum).ok_or(unknown)?)?;
        if task.named_message.is_some_and(|named| u64::from(named.get()) >= self.next_message) {
            return Err(Fallback::NoRow);
        }
        Ok(self.basis_of(&task))
    }

    /// The basis for a draft of a private post, or why that has to wait.
    pub fn private_draft_basis(&self, task: &v1::AppendTask) -> Result<DraftBasis, Fallback> {
        // The log rejects it with the proper reason.
        let task = AppendTask::try_from(task.clone()).map_err(|_| Fallback::Off)?;
        self.takes_private_draft(self.forum(task.forum).ok_or(Fallback::NoRow)?)?;
        Ok(self.basis_of(&task))
    }

    fn basis_of(&self, task: &AppendTask) -> DraftBasis {
        let next_user = u32::try_from(self.next_user).unwrap_or(u32::MAX);
        let (writer, user) = match task.session.as_ref().map(|id| self.live_session(id)) {
            None => (Writer::Robot, None),
            Some(Some(session)) => (Writer::Known(Arc::clone(&session)), Some(session.user_id)),
            Some(None) => (Writer::New { user_digits: digits(next_user) }, Some(next_user)),
        };
        let (creates, open_message) = self.target_of(task, user);
        let message_id = MessageId::new(u32::MAX).filter(|_| creates);
        DraftBasis { writer, given: Given { message_id, open_message } }
    }

    /// Whether a task of this user creates a message, and which unfinished one it goes on with.
    pub(super) fn target_of(&self, task: &AppendTask, user: Option<u32>) -> (bool, Option<MessageId>) {
        let Some(named) = task.named_message else { return (task.creates_message, None) };
        let (table, robots) = (&self.open_messages, fake_ip(b""));
        let is_open = table.is_of(named, task.forum, user, &robots);
        // What was begun and has lapsed since, or went with its forum, is sent anew: its author must not be told that it was kept.
        let is_here = |of: ForumId| of == task.forum || self.was_closed(of);
        let comes_late = table.has_lapsed(named, is_here, user, &robots);
        // Begun in this browser before its writer logged in, it is another user's: what is said is kept all the same.
        let address = || fake_ip(task.session.as_ref().map_or("", SessionKey::as_str).as_bytes());
        let is_from_before =
            self.level >= level::PREVIEW_1 && !is_open && table.is_from(named, task.forum, &address());
        (task.creates_message || comes_late || is_from_before, is_open.then_some(named))
    }

    /// Whether a draft can be the forum's next write. It passes open tasks only while no peer is there to answer them.
    pub(super) fn takes_draft(&self, forum: &Forum) -> Result<(), Fallback> {
        if !self.is_drafting() {
            return Err(Fallback::Off);
        }
        // With a gap nobody knows which rows are right, and a removed peer will never store what is acknowledged.
        if forum.gap.is_some() || self.is_removed(forum.primary) {
            return Err(Fallback::Copies);
        }
        let may_pass = || self.is_deserted(forum) || Bug::DraftPassesTasks.is_on();
        if !forum.open_tasks.is_empty() && !may_pass() {
            return Err(Fallback::OpenTasks);
        }
        Ok(())
    }

    /// The same for a private post. It has no other way into the log, so it only needs a peer that will store it.
    pub(super) fn takes_private_draft(&self, forum: &Forum) -> Result<(), Fallback> {
        if self.is_removed(forum.primary) { Err(Fallback::Copies) } else { Ok(()) }
    }

    /// Whether a record is the task of a drafted write, whose facts follow it at once.
    pub fn is_drafted_task(&self, record: &Record) -> bool {
        let next = record.task().and_then(|_| self.record(TaskId::new(record.id.get().checked_add(1)?)?));
        next.and_then(|next| next.facts())
            .is_some_and(|facts| facts.task == Some(record.id) && facts.peer.is_none())
    }
}

/// The length of a user's id in decimal.
pub(super) fn digits(user: u32) -> u32 {
    user.checked_ilog10().unwrap_or(0) + 1
}
