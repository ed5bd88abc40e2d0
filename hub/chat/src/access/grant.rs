//! The value without which no message is fetched from a peer.

use std::sync::Arc;

use loop_atomjump::Role;
use loop_proto::{
    ids::{ForumId, ForumKey, HubTime},
    sites::Scope,
};
use loop_raft_store::machine::{HubState, Principal, Visitor};

/// The right to read one open forum, for the length of a request. Private messages in it still have their own readers.
#[derive(Clone, Copy)]
pub(crate) struct Grant(ForumId);

impl Grant {
    /// Who a session is to a forum, and its grant unless it is shut out or there is no such forum.
    pub fn of_session(
        state: &HubState,
        session_id: &str,
        forum: Option<ForumId>,
        now: HubTime,
    ) -> (Visitor, Option<Self>) {
        let mut visitor = state.visitor(session_id, None);
        let Some(forum) = forum.and_then(|id| state.forum(id)) else { return (visitor, None) };
        if let Some(session) = &visitor.session {
            visitor.guests = state.guests_in(Some(forum.key), session.user_id);
            visitor.reads_notes = state.reads_notes(session_id, forum.key);
        }
        let access =
            state.access(Principal::Session(visitor.session.as_ref().map(Arc::as_ref)), forum.key, None, now);
        (Visitor { role: access.unwrap_or(Role::ShutOut), ..visitor }, access.ok().map(|_| Self(forum.id)))
    }

    /// That of a site's inbox, outbox and export. A forum that has left the site is no longer theirs to read.
    pub fn of_site(state: &HubState, site: Scope, key: ForumKey) -> Option<Self> {
        state.sites().forum(site, key).and(state.forum_by_key(key)).map(Self)
    }

    /// That of the hub itself and its operator: to delete, to count, or to give somebody their own words.
    pub const fn of_hub(forum: ForumId) -> Self {
        Self(forum)
    }

    pub const fn forum(self) -> ForumId {
        self.0
    }
}
