//! What a hub hears of Raft while it runs: who leads, and that it has ended.

use loop_hub_consensus::raft::{HubRaftNode, watch_role};
use loop_raft_store::raft_types::HubRaft;
use openraft::{async_runtime::watch::WatchReceiver, errors::Fatal};
use tokio::sync::watch;

/// The hub that leads, as this one knows.
pub fn follow_leader(raft: &HubRaftNode) -> watch::Receiver<Option<u64>> {
    let mut metrics = watch_role(raft);
    let (tx, rx) = watch::channel(metrics.borrow().current_leader);
    tokio::spawn(async move {
        while metrics.changed().await.is_ok() {
            let leader = metrics.borrow().current_leader;
            let changed = tx.send_if_modified(|known| {
                let changed = *known != leader;
                *known = leader;
                changed
            });
            if let Some(leader) = leader.filter(|_| changed) {
                tracing::info!(leader, "follows");
            }
            if tx.is_closed() {
                return;
            }
        }
    });
    rx
}

/// Resolves when Raft has stopped by itself.
pub async fn watch_raft(raft: &HubRaftNode) -> Fatal<HubRaft> {
    let mut metrics = watch_role(raft);
    let mut has_ended = false;
    loop {
        if let Err(fatal) = raft.metrics().borrow_watched().running_state.clone() {
            return fatal;
        }
        // It says why before it ends, unless it has panicked.
        if has_ended {
            return Fatal::Panicked;
        }
        has_ended = metrics.changed().await.is_err();
    }
}
