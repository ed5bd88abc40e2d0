//! Decides how a forum outside sites gets and loses its owner.

use loop_proto::ids::ForumId;

use super::{claims::Claim, forum::Access, state::HubState};

impl HubState {
    /// Returns whether a user with an account can claim a forum now.
    pub fn may_claim(&self, user: u32, forum: ForumId) -> bool {
        self.forum(forum).is_some_and(|forum| {
            forum.access.claim.is_open_to(user)
                && self.sites.of_forum(forum.key).is_none()
                && self.accounts.of_user(user).is_some()
        })
    }

    /// Returns the subscribers who must leave when the operator takes a forum from its owner, because they would go on reading the
    /// messages to its owners. These are the owner, and everybody whom an owner by a claim has let in.
    pub fn subscribers_by_owner(&self, forum: ForumId) -> Vec<u32> {
        let Some(forum) = self.forum(forum) else { return Vec::new() };
        let is_by_owner = |user: &u32| forum.access.claim == Claim::Made || forum.access.owner == Some(*user);
        forum
            .subscribers()
            .into_iter()
            .flat_map(|all| all.user_ids.iter().copied())
            .filter(is_by_owner)
            .collect()
    }
}

/// Takes forums from the guests who wrote first in them under the earlier rule. They would become owners by signing up.
pub(super) fn forget_guest_owners(state: &mut HubState) {
    let is_guest = |user| state.accounts.of_user(user).is_none();
    let of_guests = state.forums().filter(|forum| forum.access.owner.is_some_and(is_guest));
    let unowned: Vec<_> =
        of_guests.map(|forum| (forum.id, Access { owner: None, ..forum.access.clone() })).collect();
    let now = state.elapsed_time();
    for (forum, access) in unowned {
        state.forums.set_access(forum, now, access);
    }
}
