//! Finds out whether an accepted post lacks the effect that its sender probably expects.
//!
//! Such posts get a warning and no refusal, because released programs and the chat page rely on their success.

use futures::future::BoxFuture;
use loop_atomjump::post::Recipient;
use loop_hub_gateway::{
    PostWarning,
    write::{SessionKind, Write},
};
use loop_proto::ids::ForumKey;
use loop_raft_store::machine::{HubState, sites::SiteRole};
use tokio::time::Instant;

use super::parts::Calls;
use crate::access::logouts;

impl Calls {
    /// Finds the warning for a post. Call this before the post, and await the result after the post has succeeded.
    #[doc(hidden)]
    pub fn post_warning(&self, write: &Write, deadline: Instant) -> BoxFuture<'_, Option<PostWarning>> {
        let session_id = write.client.session_id.clone();
        let is_sessionless = write.client.session_kind == SessionKind::Unnamed;
        let forum = write.forum.key;
        let to = match write.post().map(|post| post.recipient) {
            Some(Recipient::User(user)) => user,
            _ => 0,
        };
        // The post will replace a revoked session with that of a new guest.
        let was_revoked = self.log.read(|state| state.is_session_revoked(&session_id));
        // A session is stored from its first write, so an expired or erased one looks like a new one.
        let was_unknown = !is_sessionless && self.log.read(|state| state.session(&session_id).is_none());
        // This hub may learn only with the post that the session has logged in at another one.
        let is_guest = {
            let session_id = session_id.clone();
            move |state: &HubState| state.session(&session_id).is_none_or(|session| session.email.is_empty())
        };

        let find = move |state: &HubState| {
            let Some(session) = state.session(&session_id) else {
                // Only the attempt that has written the message has stored its session.
                return is_sessionless.then_some(PostWarning::NotAuthorsSession);
            };
            if session.email.is_empty() && (was_revoked || logouts::has_logged_out(state, &session_id)) {
                return Some(PostWarning::SessionEnded);
            }
            misses_visitors(state, &session_id, forum, to).then_some(PostWarning::NoVisitor)
        };
        Box::pin(async move {
            let mut warning = self.log.read(&find);
            if warning.is_some() {
                // This hub may not have applied the post yet. If it cannot catch up, it warns of what it knows.
                let _ = Box::pin(self.log.fresh(deadline)).await;
                warning = self.log.read(&find);
            }
            warning.or_else(|| (was_unknown && self.log.read(is_guest)).then_some(PostWarning::NewGuest))
        })
    }
}

/// Returns whether a desk's team has written where no visitor reads. A message to a colleague is meant that way.
fn misses_visitors(state: &HubState, session_id: &str, forum: ForumKey, to: u32) -> bool {
    let sites = state.sites();
    let Some(desk) =
        sites.of_forum(forum).filter(|site| sites.is_desk(*site) && state.is_of_team(*site, session_id))
    else {
        return false;
    };
    if to == 0 {
        return sites.forum(desk, forum).is_some_and(|forum| forum.visitor == 0);
    }
    let is_colleague = sites.site(desk).is_some_and(|record| SiteRole::of(record, to) > SiteRole::Visitor);
    !is_colleague && state.forum_of_visitor(desk, sites.successor(desk, to), None).is_none()
}
