//! Tells the hub's tasks when its role, its vote, the leader or the group's members change.
//!
//! openraft's server metrics have these facts, but also the time of the leader's last message. So a follower's tasks would wake up
//! for every heartbeat and every append if they watched those metrics themselves.

use std::sync::{Arc, OnceLock};

use loop_raft_store::{raft_node::HubRaftNode, raft_types::HubRaft};
use openraft::{alias::WatchReceiverOf, async_runtime::watch::WatchReceiver, metrics::RaftServerMetrics};
use tokio::sync::watch;

type Role = RaftServerMetrics<HubRaft>;

/// Watches the server metrics of `raft`, without `last_leader_contact`. The channel closes when Raft has stopped.
pub fn watch_role(raft: &HubRaftNode) -> watch::Receiver<Role> {
    // The node keeps the channel, so that one task serves all watchers.
    let shared: Arc<OnceLock<watch::Receiver<Role>>> = raft.extension();
    let mut roles = shared.get_or_init(|| forward_changes(raft.server_metrics())).clone();
    roles.mark_unchanged();
    roles
}

fn forward_changes(mut metrics: WatchReceiverOf<HubRaft, Role>) -> watch::Receiver<Role> {
    let without_contact = |role: &Role| Role { last_leader_contact: None, ..role.clone() };
    let (tx, roles) = watch::channel(without_contact(&metrics.borrow_watched()));
    tokio::spawn(async move {
        while metrics.changed().await.is_ok() {
            let role = without_contact(&metrics.borrow_watched());
            if role != *tx.borrow() {
                tx.send_replace(role);
            }
        }
    });
    roles
}

#[cfg(test)]
mod tests {
    use loop_raft_store::raft_types::Vote;
    use openraft::{ServerState, async_runtime::watch::WatchSender, type_config::TypeConfigExt};

    use super::*;

    #[tokio::test]
    async fn a_new_leader_wakes_the_watchers_and_a_heartbeat_does_not() {
        let following = |leader| Role {
            id: 1,
            vote: Vote::new_committed(7, leader),
            state: ServerState::Follower,
            current_leader: Some(leader),
            last_leader_contact: None,
            membership_config: Arc::default(),
            committed_membership_config: Arc::default(),
        };
        let (tx, metrics) = HubRaft::watch_channel(following(2));
        let mut roles = forward_changes(metrics);

        assert!(tx.send(following(3)).is_ok());
        roles.changed().await.unwrap();
        assert_eq!(roles.borrow().current_leader, Some(3));

        let last_leader_contact = Some(HubRaft::now().into());
        assert!(tx.send(Role { last_leader_contact, ..following(3) }).is_ok());
        drop(tx);
        assert!(roles.changed().await.is_err(), "the channel closes without another change");
    }
}
