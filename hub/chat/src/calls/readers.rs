//! Whether a session may read a forum, for whoever shows something of it.

use std::sync::Arc;

use loop_atomjump::ReadView;
use loop_hub_consensus::log::AgreedLog;
use loop_hub_gateway::CallError;
use loop_proto::ids::ForumKey;
use tokio::time::Instant;

use crate::{
    access::Grant,
    windows::{HubView, Missing, Windows},
};

/// Knows who may read what.
pub struct Readers {
    /// What is agreed.
    pub log: AgreedLog,
    /// The newest rows of forums that are looked at.
    pub windows: Arc<Windows>,
}

impl Readers {
    /// Whether a session may read a forum now. In one that nobody has opened there is nothing to read.
    pub async fn has(&self, session_id: &str, key: ForumKey, deadline: Instant) -> Result<bool, CallError> {
        self.log.fresh(deadline).await?;
        let now = self.log.now();
        let (forum, (visitor, grant)) = self.log.read(|state| {
            let forum = state.forum_by_key(key);
            (forum, Grant::of_session(state, session_id, forum, now))
        });
        if grant.is_none() {
            return Ok(forum.is_none());
        }
        let has = |view: &HubView<'_>| {
            Ok::<_, Missing>(view.forum().is_none_or(|forum| visitor.told().may_read(forum)))
        };
        self.windows.read_head(forum, deadline, has).await
    }
}
