//! Keeps track of who subscribes to each forum, and of the columns of its row that decide who may.
//!
//! Subscribers read the private messages to the forum's group user. A volunteer who could list itself as one would have a hub decrypt
//! those messages for it, so hubs keep their own list.

use std::sync::Arc;

use loop_proto::{
    ids::ForumId,
    v1::{self, fact::Kind},
};

use super::{forum::Forum, level, state::HubState};

/// Hubs that take subscriptions at the same moment can exceed the limit together, so the list has twice the room.
pub(super) const LISTED_MAX: usize = 2 * loop_atomjump::SUBSCRIPTIONS_MAX;

impl Forum {
    /// Returns its subscribers. Those of a forum from before [`level::RELEASE_0_4`] are unknown until the leader has read them.
    pub fn subscribers(&self) -> Option<&v1::ForumSubscribers> {
        self.occupancy.subscribers.as_deref()
    }
}

impl HubState {
    /// Returns whether the leader has yet to read a forum's subscribers from its copies.
    pub fn needs_subscriber_list(&self, forum: &Forum) -> bool {
        self.level >= level::RELEASE_0_4 && forum.subscribers().is_none()
    }

    /// Returns whether a user has an account, or has written something. A group user has neither.
    pub fn is_person(&self, user: u32) -> bool {
        // A forum that is not indexed is listed for everybody, from message 0 on.
        let has_written = self.authors().forums_of(user).iter().any(|(_, above)| *above > 0);
        has_written || self.accounts().of_user(user).is_some()
    }
}

/// Updates the list with one of its forum's rows.
pub fn update_subscribers(list: &mut v1::ForumSubscribers, row: &Kind) {
    match row {
        Kind::SubscriptionStored(row) => match list.user_ids.binary_search(&row.user_id) {
            Ok(at) if !row.active => {
                list.user_ids.remove(at);
            }
            Err(at) if row.active && list.user_ids.len() < LISTED_MAX => {
                list.user_ids.insert(at, row.user_id)
            }
            _ => {}
        },
        Kind::ForumStored(row) => {
            list.group_user_id = row.group_user_id;
            list.domain = row.subscribers_limit.clone().unwrap_or_default();
            list.has_password = row.password_hash.is_some();
        }
        Kind::ForumChanged(changed) => {
            list.group_user_id = changed.group_user_id.or(list.group_user_id);
            if let Some(domain) = &changed.subscribers_limit {
                list.domain.clone_from(domain);
            }
            list.has_password &= !changed.password_removed;
        }
        _ => {}
    }
}

/// Follows a fact that has joined the log.
pub(super) fn follow(forum: &mut Forum, fact: &v1::Fact) {
    if let Some(row) = &fact.kind
        && matches!(row, Kind::SubscriptionStored(_) | Kind::ForumStored(_) | Kind::ForumChanged(_))
        && let Some(list) = &mut forum.occupancy.subscribers
    {
        update_subscribers(Arc::make_mut(list), row);
    }
}

/// Gives an older forum its list.
pub(super) fn adopt(state: &mut HubState, forum: ForumId, list: v1::ForumSubscribers) {
    let now = state.elapsed_time();
    state.forums.change(forum, now, |forum| forum.occupancy.subscribers = Some(Arc::new(list)));
}
