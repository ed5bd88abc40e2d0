//! Proposes a write that peers may see: with its drafted answer if this hub can make one, else as a task for the forum's primary.

use std::time::Duration;

use loop_atomjump::{Call, DraftRows, Fallback, Session, draft, messages_shown, name_of_draft};
use loop_hub_consensus::log::ProposeError;
use loop_proto::{
    ids::{ForumId, RequestId},
    v1::{self, fact::Kind, screened_task::Task},
};
use loop_raft_store::machine::Access;
use metrics::counter;
use tokio::time::{Instant, timeout_at};

use super::parts::Calls;
use crate::windows::{LOADED_MESSAGES, Need};

/// Longest wait for what a draft lacks, besides round trips between hubs. A task would wait for the same peers.
pub(super) const WAIT_MAX: Duration = Duration::from_secs(1);

/// A write that is ready for the log.
pub(super) struct Encoded {
    pub id: RequestId,
    pub forum: ForumId,
    pub is_post: bool,
    /// Whether its form addresses somebody.
    pub has_recipient: bool,
    /// Whether its row goes to the forum's group user, if there is one.
    pub is_to_subscribers: bool,
    /// Whether it uses a moderator's rights.
    pub moderates: bool,
    /// What the log stores, and a peer executes if there is no valid draft.
    pub task: v1::AppendTask,
    /// The task's request as that peer would read it. Each attempt at a draft executes this.
    pub call: Call,
}

impl Calls {
    /// Appends a write's task to the log, with a draft if possible.
    pub(super) async fn propose_write(
        &self,
        mut write: Encoded,
        sender: Option<v1::Sender>,
        deadline: Instant,
    ) -> Result<v1::TaskAppended, ProposeError> {
        let id = write.id;
        if self.log.read(|state| state.has_request(id)) {
            return self.propose_task(id, Task::Append(write.task), sender, deadline).await;
        }
        let drafted = self.draft_when_ready(&mut write, deadline).await;
        let (task, fallback) = match drafted {
            Ok(drafted) => {
                (Task::Draft(v1::DraftTask { task: Some(write.task), ..drafted }), Fallback::Conflict)
            }
            Err(fallback) => (Task::Append(write.task), fallback),
        };
        let appended = self.propose_task(id, task, sender, deadline).await?;
        match (appended.duplicate, &appended.receipt) {
            (true, _) => {}
            (false, Some(_)) => counter!("loop_writes_drafted_total").increment(1),
            (false, None) => {
                counter!("loop_writes_not_drafted_total", "reason" => fallback.label()).increment(1)
            }
        }
        Ok(appended)
    }

    pub(super) async fn propose_task(
        &self,
        id: RequestId,
        task: Task,
        sender: Option<v1::Sender>,
        deadline: Instant,
    ) -> Result<v1::TaskAppended, ProposeError> {
        let within = deadline.saturating_duration_since(Instant::now());
        match task {
            task if sender.is_some() => {
                self.log.propose_as(id, v1::ScreenedTask { sender, task: Some(task) }, within).await
            }
            Task::Append(task) => self.log.propose_as(id, task, within).await,
            Task::Draft(task) => self.log.propose_as(id, task, within).await,
        }
    }

    /// Waiting for open tasks lets a busy forum return to drafting: otherwise each write would find the one before it open.
    async fn draft_when_ready(
        &self,
        write: &mut Encoded,
        deadline: Instant,
    ) -> Result<v1::DraftTask, Fallback> {
        let forum = write.forum;
        let state = self.log.state();
        let mut until = None;
        let mut has_loaded = false;
        let mut has_loaded_name = false;
        let mut has_caught_up = false;
        loop {
            let applied = state.applied_index();
            let fallback = match self.draft(write) {
                Ok(drafted) => return Ok(drafted),
                Err(fallback) => fallback,
            };
            // The task must keep most of the write's time.
            let third = || Instant::now() + deadline.saturating_duration_since(Instant::now()) / 3;
            let until = *until.get_or_insert_with(|| self.log.deadline(WAIT_MAX).min(third()));
            let may_succeed = match fallback {
                _ if Instant::now() >= until => false,
                // Where the draft would lack its name, waiting would only cost time.
                Fallback::OpenTasks => {
                    self.need_of(write).name.is_none_or(|name| self.windows.can_find_name(forum, &name))
                        && matches!(timeout_at(until, state.wait_applied(applied + 1)).await, Ok(Ok(())))
                }
                Fallback::NoWindow if !has_loaded => {
                    Box::pin(self.windows.prepare_for(forum, &self.need_of(write), until)).await;
                    has_loaded = true;
                    true
                }
                Fallback::NoNames if !has_loaded_name => {
                    let name = self.need_of(write).name.unwrap_or_default();
                    Box::pin(self.windows.load_name(forum, &name, until)).await;
                    has_loaded_name = true;
                    true
                }
                Fallback::NoRow if !has_caught_up => {
                    has_caught_up = true;
                    Box::pin(self.windows.prepare_for(forum, &self.need_of(write), until)).await;
                    Box::pin(self.log.fresh(until)).await.is_ok()
                }
                _ => false,
            };
            if !may_succeed {
                return Err(fallback);
            }
        }
    }

    /// What a write needs of its forum's window, for its draft and for its answer.
    pub(super) fn need_of(&self, write: &Encoded) -> Need {
        // A deletion is drafted from its row, and a primary's answer is checked against it.
        if !write.is_post {
            return Need::of(LOADED_MESSAGES);
        }
        let session = self.log.read(|state| state.session(&write.task.session_id));
        Need {
            messages: messages_shown(&write.call),
            name: name_of_draft(&write.call, Session::of(session.as_deref())),
        }
    }

    fn draft(&self, write: &mut Encoded) -> Result<v1::DraftTask, Fallback> {
        let forum = write.forum;
        let as_of = self.windows.applied_through();
        let basis = self.log.read(|state| state.draft_basis(&write.task));
        if !matches!(basis, Err(Fallback::Off)) {
            // Before the other reasons: where every write is a task, waiting for open ones would only cost time.
            self.placement.allows_drafts(forum)?;
        }
        let basis = basis?;
        write.call.set_given(basis.given);
        let access =
            self.log.read(|state| Some(state.forum(forum)?.known_access())).ok_or(Fallback::NoRow)?;
        self.windows.draft(forum, as_of, |rows, is_from_peer| {
            let drafted = draft(&write.call, &basis.writer, rows)?;
            let is_doubtful =
                write.is_post && is_from_peer && !is_vouched_for(&access, write.moderates, rows, &drafted);
            if is_doubtful { Err(Fallback::Refused) } else { Ok(drafted) }
        })
    }
}

/// Whether the log knows all that a message has taken from its forum's row. Fingerprints do not cover that row.
fn is_vouched_for(access: &Access, moderates: bool, rows: &DraftRows<'_>, drafted: &v1::DraftTask) -> bool {
    let fact = drafted.draft.as_ref().and_then(|draft| draft.fact.as_ref()?.kind.as_ref());
    let is_private = matches!(fact, Some(Kind::MessageStored(row)) if !row.whisper_to_address.is_empty());
    let group = rows.window.forum().and_then(|row| row.group_user_id);
    (access.is_writable || moderates) && (!is_private || group == access.group_user)
}
