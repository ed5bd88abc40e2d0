//! Corrects a forum's row from a peer by what the hubs know about the forum's subscribers.

use loop_proto::v1;

/// Sets the columns that decide who may subscribe, and what subscribers read. Returns whether their meaning has changed.
pub fn overrule_forum_row(row: &mut v1::ForumStored, list: &v1::ForumSubscribers) -> bool {
    let has_other_group = row.group_user_id.unwrap_or(0) != list.group_user_id.unwrap_or(0);
    row.group_user_id = list.group_user_id;

    let has_other_domain = row.subscribers_limit.as_deref().unwrap_or_default() != list.domain;
    if has_other_domain {
        row.subscribers_limit = Some(list.domain.clone());
    }

    let had_false_password = !list.has_password && row.password_hash.take().is_some();
    has_other_group || has_other_domain || had_false_password
}
