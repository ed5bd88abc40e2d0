//! Refuses a post in a read-only forum before any peer sees it, because a lying peer would accept it.

use loop_hub_gateway::{CallError, write::Write};
use loop_proto::{ids::ForumId, v1};
use loop_raft_store::machine::HubState;
use tokio::time::Instant;

use super::parts::Calls;

impl Calls {
    /// Returns the forum of a new post, if the state says that its author may only read there.
    pub(super) async fn closed_to_author(
        &self,
        write: &Write,
        deadline: Instant,
    ) -> Result<Option<ForumId>, CallError> {
        if self.log.read(|state| read_only_forum(state, write)).is_none() {
            return Ok(None);
        }
        // The author may have subscribed or logged in a moment ago, through another hub.
        Box::pin(self.log.fresh(deadline)).await?;
        Ok(self.log.read(|state| read_only_forum(state, write)))
    }
}

fn read_only_forum(state: &HubState, write: &Write) -> Option<ForumId> {
    let forum = state.forum(state.forum_by_key(write.forum.key)?)?;
    if forum.access.known_read_only() != Some(true) || write.post().is_none() {
        return None;
    }

    let session_id = &write.client.session_id;
    let subscribers = &forum.subscribers()?.user_ids;
    let subscribes = state.user_of(session_id).is_some_and(|user| subscribers.binary_search(&user).is_ok());
    let moderates = !write.client.is_foreign && state.moderates(session_id, forum.id);
    let is_retry = state.has_request(write.request_id);
    (!subscribes && !moderates && !is_retry).then_some(forum.id)
}

/// Returns the receipt with which an honest peer refuses a post. It names no message.
pub(super) fn refusal_of(write: &Write) -> v1::Receipt {
    v1::Receipt { status: 200, sid_json: None, lid: write.msg_id.clone() }
}
