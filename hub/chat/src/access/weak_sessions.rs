//! Decides what a *weak* session may do: one whose id a client has made up, so that others could guess it.
//!
//! Such a session may chat in public, as AtomJump allows. It gets no personal data, and no access to a conversation at a desk.
//! Hubs of version 0.2.0 let it begin such conversations, so some exist.

use loop_proto::{
    ids::ForumKey,
    sites::Scope,
    v1::{self, site_request::Action},
};
use loop_raft_store::machine::HubState;

/// Returns whether a weak session may make a request about a site.
pub(crate) fn allows(state: &HubState, session_id: &str, request: &v1::SiteRequest) -> bool {
    match request.action {
        Some(Action::ExportData(_) | Action::LeaveAddress(_) | Action::Resume(_)) => false,
        // These would take over or destroy the conversation.
        Some(Action::SignIn(_) | Action::EraseSelf(_)) => !is_guest_of_desk(state, session_id),
        // A status has the guest's address, and a pass with which any session can go on as them.
        Some(
            Action::Status(_)
            | Action::Report(_)
            | Action::Block(_)
            | Action::MarkRead(_)
            | Action::SetTopics(_),
        ) => {
            let stated = Scope::of_site(request.site.trim().trim_end_matches('/').as_bytes());
            let forum = request.forum.as_bytes();
            let joined = state.sites().of_forum(ForumKey::of_name(forum));
            let mut sites = [stated, joined, Scope::of_prefix(forum)].into_iter().flatten();
            sites.all(|site| !state.sites().is_desk(site) || state.is_of_team(site, session_id))
        }
        _ => true,
    }
}

/// Returns whether a session without an account has a conversation at a desk. A login would take that along.
pub(crate) fn is_guest_of_desk(state: &HubState, session_id: &str) -> bool {
    let Some(guest) = state.session(session_id).filter(|session| session.email.is_empty()) else {
        return false;
    };
    state.sites().desks_of(guest.user_id).any(|desk| state.conversation_forum(desk, session_id).is_some())
}
