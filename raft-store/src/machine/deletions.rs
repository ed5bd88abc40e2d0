//! What an erasure or a bulk deletion covers. The state machine, the jobs and their previews all ask here.
//!
//! A *job* is the entry that stands for such a deletion in the table of sites until it is finished.

use std::sync::Arc;

use loop_proto::{
    sites::Scope,
    v1::{self, fact::Kind as FactKind},
};
use prost::Message;

use super::{
    level,
    record::{Record, TaskBody},
    sites::{Entry, Key, Kind, Value},
    state::HubState,
};

/// The status in the receipt of a post that the hubs have withdrawn. No peer may answer with it.
pub const WITHDRAWN: u32 = 410;

/// The encoded facts of an erased user's row are shorter than this, so longer ones need not be decoded.
const ERASED_ROW_BYTES_MAX: usize = 24;

/// The row that replaces that of an erased user.
pub fn erased_row(user: u32) -> v1::Fact {
    let row = v1::UserStored { id: user, balance: "0.000".to_owned(), ..Default::default() };
    v1::Fact { kind: Some(FactKind::UserStored(row)) }
}

/// The user whose [`erased_row`] a record stores. That record follows all their tasks in the log.
pub fn erased_by(record: &Record) -> Option<u32> {
    let body =
        record.facts().filter(|body| record.forum.is_none() && body.facts.len() <= ERASED_ROW_BYTES_MAX)?;
    let fact = v1::Facts::decode(body.facts.clone()).ok()?.facts.pop()?;
    let Some(FactKind::UserStored(row)) = &fact.kind else { return None };
    (fact == erased_row(row.id)).then_some(row.id)
}

/// The user who has sent a task. Robots have no session, and share user 0.
pub fn sender(task: &TaskBody) -> u32 {
    task.session.as_ref().map_or(0, |session| session.user_id)
}

/// Whether a task writes its sender's own message. The others delete a message, and that must still happen.
fn is_post(task: &TaskBody) -> bool {
    let is_shout = |request: v1::ClientRequest| request.endpoint() == v1::Endpoint::Shout;
    task.message_id.or(task.open_message).is_some()
        || v1::ClientRequest::decode(task.request.clone()).is_ok_and(is_shout)
}

impl HubState {
    /// Whether an open task was sent by somebody whom a job is about.
    pub fn is_task_of(&self, job: &Entry, record: &Record) -> bool {
        let Some(author) = record.task().map(sender) else { return false };
        let Some(forum) = record.forum.and_then(|id| self.forum(id)) else { return false };
        let person = self.person_in(forum.key, author);

        match &job.value {
            Value::Erasure(erasure) => [author, person].contains(&erasure.user_id),
            Value::Purge(purge) => {
                let scope = job.key.scope;
                let is_in_scope =
                    scope == Scope::of_forum(forum.key) || self.sites.of_forum(forum.key) == Some(scope);
                is_in_scope
                    && record.id.get() <= purge.through_record
                    && self.is_purged_in(forum.key, author, |user| purge.users.contains(&user))
            }
            _ => false,
        }
    }

    /// The posts and typing notices that wait for a peer, and that a job deletes.
    pub fn waiting_posts<'a>(&'a self, job: &'a Entry) -> impl Iterator<Item = &'a Arc<Record>> {
        let deletes_messages = matches!(
            job.value,
            Value::Purge(_) | Value::Erasure(v1::UserErasure { keep_messages: false, .. })
        );
        let open = deletes_messages.then(|| self.open_tasks()).into_iter().flatten();
        open.filter(move |record| self.is_task_of(job, record) && record.task().is_some_and(is_post))
    }

    /// Whether a user's writes are refused. Their sessions end a moment after their erasure has begun.
    pub(super) fn is_being_erased(&self, user: u32) -> bool {
        self.level >= level::RELEASE_0_4
            && self.sites.get(&Key::new(Scope::GROUP, Kind::Erasure, user.into())).is_some()
    }
}
