//! Whether a session may read a forum, for whoever shows something of it.

use std::{net::IpAddr, sync::Arc};

use loop_atomjump::ReadView;
use loop_hub_consensus::log::AgreedLog;
use loop_hub_gateway::{CallError, Target};
use loop_proto::{ids::ForumKey, sites::Denial, v1};
use loop_raft_store::machine::sites::Kind;
use tokio::time::Instant;

use crate::{
    access::Grant,
    screening::{address_hash, scope_of},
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
    /// Returns a function that says whether a session, or the address that it comes `from`, is banned from a forum at that moment.
    /// Somebody who may no longer read the forum counts as banned.
    pub fn ban_check(
        log: AgreedLog,
        session_id: String,
        from: IpAddr,
        forum: Target,
    ) -> impl Fn() -> bool + Send + Sync + 'static {
        let Target { key, name, .. } = forum;
        move || {
            let now = log.now();
            log.read(|state| {
                let opened = state.forum_by_key(key);
                if opened.is_some() && Grant::of_session(state, &session_id, opened, now).1.is_none() {
                    return true;
                }
                let scope = scope_of(state, key, name.as_deref());
                // Few sites have bans, and so few checks pay for the hash.
                let Some(scope) = scope.filter(|scope| state.sites().usage(*scope, Kind::Ban).0 > 0) else {
                    return false;
                };
                let address = address_hash(state, scope, name.as_deref(), from);
                let sender = v1::Sender { scope: scope.to_bytes(), address, ..Default::default() };
                matches!(state.check_standing(&session_id, &sender, now), Err(Denial::Banned(_)))
            })
        }
    }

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
