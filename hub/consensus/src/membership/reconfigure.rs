//! Changes of the set of hubs: one at a time, and each to its end.
//!
//! Raft takes two steps: first the old group and the new one must both agree, then the new one alone. A leader that is lost
//! between them leaves a group that depends on both, so whoever leads next takes the second step.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use loop_proto::breakage::Bug;
use loop_raft_store::raft_types::{HubNode, HubRaft};
use openraft::{
    ChangeMembers, EntryPayload, Membership, Precondition, ServerState,
    async_runtime::watch::WatchReceiver,
    error::{ClientWriteError, RaftError},
    membership::{RaftMembership, RaftMembershipEdit},
    metrics::{RaftMetrics, RaftServerMetrics},
};
use tokio::{
    sync::{Mutex, RwLock, RwLockReadGuard},
    time::sleep,
};

use crate::raft::{HubRaftNode, watch_role};

/// How long after a failure the second step is tried again.
const AGAIN_AFTER: Duration = Duration::from_millis(500);

/// The way to change the group, for one at a time.
#[derive(Clone, Default)]
pub struct Changes {
    in_progress: Arc<Mutex<()>>,
    /// Every open request to remove this hub holds a read lock.
    own_removal: Arc<RwLock<()>>,
}

/// Why the group could not be changed.
pub type ChangeError = RaftError<HubRaft, ClientWriteError<HubRaft>>;

impl Changes {
    /// Takes both steps of a change. Hubs that vote no more leave the group.
    pub async fn make(
        &self,
        raft: &HubRaftNode,
        change: ChangeMembers<u64, HubNode>,
    ) -> Result<(), ChangeError> {
        self.make_due(raft, || Some(change)).await
    }

    /// The same for a change that is thought of when nobody else makes one any more.
    pub async fn make_due(
        &self,
        raft: &HubRaftNode,
        due: impl FnOnce() -> Option<ChangeMembers<u64, HubNode>>,
    ) -> Result<(), ChangeError> {
        let _alone = self.in_progress.lock().await;
        let Some(change) = due() else { return Ok(()) };
        let current = raft.server_metrics().borrow_watched().membership_config.clone();
        if let Some(joint) = first_step(current.membership(), change.clone()) {
            let unchanged = Precondition::LastMembershipLogId { last_membership_log_id: *current.log_id() };
            raft.append_membership(joint, EntryPayload::Blank, [unchanged]).await?;
        }
        raft.change_membership(change, false).await.map(drop)
    }

    /// Marks a request to remove this hub as open, until the guard is dropped.
    pub async fn begin_own_removal(&self) -> RwLockReadGuard<'_, ()> {
        self.own_removal.read().await
    }

    /// Waits until no request to remove this hub is open.
    pub async fn own_removal_answered(&self) {
        drop(self.own_removal.write().await);
    }

    /// Takes the second step of a change, if only the first one is taken and nobody here is about to.
    async fn finish(&self, raft: &HubRaftNode) -> Result<(), ChangeError> {
        let _alone = self.in_progress.lock().await;
        let metrics = raft.server_metrics().borrow_watched().clone();
        let Some(voters) = pending_joint_config(&metrics) else { return Ok(()) };
        tracing::info!(?voters, "a change of the group was left half done: seeing it through");
        raft.change_membership(ChangeMembers::ReplaceAllVoters(voters), false).await.map(drop)
    }
}

/// The membership in which both the old voters and the new ones must agree, if `change` needs one.
///
/// openraft skips this step when only one voter comes or goes. But a hub that is removed never gets the second step, so the first one
/// is its only warning to stop serving visitors.
fn first_step(
    current: &Membership<u64, HubNode>,
    change: ChangeMembers<u64, HubNode>,
) -> Option<Membership<u64, HubNode>> {
    let goal = change.apply(current, false).ok()?;
    let is_known = |voters| current.get_joint_config().contains(voters);
    let has_new_voters = !goal.get_joint_config().iter().all(is_known);
    has_new_voters.then(|| current.joint_with(&goal))
}

/// Takes the second step of every change that another leader has begun, while this hub leads.
pub async fn finish_joint_config(changes: Changes, raft: HubRaftNode) {
    let mut metrics = watch_role(&raft);
    // openraft refuses changes from a new leader until its first entry is committed.
    let is_settled = |now: &RaftMetrics<HubRaft>| {
        !now.state.is_leader()
            || now.last_applied.is_some_and(|id| *id.committed_leader_id() == now.vote.leader_id)
    };
    while raft.wait(None).metrics(is_settled, "the leader's first entry").await.is_ok() {
        if let Err(error) = changes.finish(&raft).await {
            tracing::warn!(%error, "the change of the group is still half done");
            sleep(AGAIN_AFTER).await;
        } else if metrics.changed().await.is_err() {
            return;
        }
    }
}

/// The hubs that are to vote once the change is done whose first step alone is agreed, if this hub leads.
fn pending_joint_config(metrics: &RaftServerMetrics<HubRaft>) -> Option<BTreeSet<u64>> {
    if Bug::ChangeHalfDone.is_on() {
        return None;
    }
    let agreed = &metrics.committed_membership_config;
    let is_agreed = agreed.log_id() == metrics.membership_config.log_id();
    match agreed.membership().get_joint_config().as_slice() {
        [_, .., after] if is_agreed && metrics.state == ServerState::Leader => Some(after.clone()),
        _ => None,
    }
}

/// Whether a hub's vote counts, by what is agreed. Until a change is, the group stands and falls with the hubs it had: an
/// operator who took a newcomer for a voter could switch off one too many.
pub fn votes(agreed: &Membership<u64, HubNode>, hub: u64) -> bool {
    let configs = agreed.get_joint_config();
    !configs.is_empty() && configs.iter().all(|voters| voters.contains(&hub))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn even_one_voter_comes_and_goes_in_two_steps() {
        let hubs = |ids: &[u64]| ids.iter().copied().collect::<BTreeSet<u64>>();
        let three = hubs(&[1, 2, 3]);
        let current = Membership::<u64, HubNode>::new_with_defaults(vec![three.clone()], [4]);
        for (change, new_voters) in [
            (ChangeMembers::AddVoterIds(hubs(&[4])), Some(hubs(&[1, 2, 3, 4]))),
            (ChangeMembers::RemoveVoters(hubs(&[3])), Some(hubs(&[1, 2]))),
            (ChangeMembers::AddVoterIds(hubs(&[3])), None),
            (ChangeMembers::RemoveNodes(hubs(&[4])), None),
        ] {
            let expected = new_voters.map(|new| Membership::new_with_defaults(vec![three.clone(), new], [4]));
            assert_eq!(first_step(&current, change), expected);
        }
    }

    /// A group of two that became one of three lost a hub in between, and with it the majority of the two.
    #[test]
    fn a_hub_on_its_way_in_does_not_vote_before_all_agree() {
        let hubs = |ids: &[u64]| ids.iter().map(|id| (*id, HubNode::default())).collect::<BTreeMap<_, _>>();
        let group =
            |configs: Vec<BTreeSet<u64>>| Membership::<u64, HubNode>::new(configs, hubs(&[1, 3, 4])).unwrap();
        let between = group(vec![BTreeSet::from([1, 3]), BTreeSet::from([1, 3, 4])]);
        assert_eq!([1, 3, 4].map(|hub| votes(&between, hub)), [true, true, false]);
        let after = group(vec![BTreeSet::from([1, 3, 4])]);
        assert_eq!([1, 2, 4].map(|hub| votes(&after, hub)), [true, false, true]);
        assert!(!votes(&Membership::default(), 1), "nothing is agreed yet");
    }
}
