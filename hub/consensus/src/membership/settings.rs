//! Raises a cluster's feature level, and founds a new cluster with its first quotas.
//!
//! The leader proposes both. The quotas that a hub was started with count only once, when the cluster is founded.

use std::time::Duration;

use loop_net::seldom::Seldom;
use loop_proto::v1::{self, RejectionCode, command::Body};
use loop_raft_store::machine::{
    Bounds, level,
    settable::{SETTABLE, Settable},
};
use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::sleep;

use super::entry::{Membership, transfer_leadership_to};
use crate::log::{PROPOSE_WITHIN, ProposeError};

/// A hub checks this often for something to propose, until its cluster is founded and serves.
const FIRST_CHECK_INTERVAL: Duration = Duration::from_millis(50);
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// A hub counts as knowing this level while there is no link to it.
const UNKNOWN: u32 = 0;

impl Membership {
    /// Brings the cluster to the newest level that its hubs allow, and founds it, as long as this hub runs.
    pub async fn settle(self) {
        let mut warned = Seldom::default();
        loop {
            let (is_founded, current) = self.log.read(|state| (state.is_founded(), state.level()));
            let is_served = current >= level::OLDEST_SERVED;
            let voters = self.levels_of_voters();
            let known: Vec<u32> = voters.iter().map(|(_, level)| *level).collect();

            if let Some(level) = next_level(current, &known) {
                if self.raft.is_leader() {
                    self.raise(level).await;
                }
            } else if !is_served {
                self.give_way_to_old_hubs(&voters, &mut warned).await;
            } else if !is_founded && self.raft.is_leader() {
                self.found(self.founding(current)).await;
            }
            sleep(if is_founded && is_served { CHECK_INTERVAL } else { FIRST_CHECK_INTERVAL }).await;
        }
    }

    /// Returns each voter with the newest level that it knows. An observer that does not know the cluster's level says so and stops.
    fn levels_of_voters(&self) -> Vec<(u64, u32)> {
        let known = |hub: u64| match hub == self.group.own_id() {
            true => self.config.known_level,
            false => self.group.others.get(hub).level,
        };
        let members = self.raft.server_metrics().borrow_watched().membership_config.clone();
        members.membership().voter_ids().map(|hub| (hub, known(hub))).collect()
    }

    /// Among hubs that are older than 1.0.0, this one runs none of a leader's duties. So it says that, and does not keep the lead.
    async fn give_way_to_old_hubs(&self, voters: &[(u64, u32)], warned: &mut Seldom) {
        let is_old = |level: u32| level != UNKNOWN && level < level::OLDEST_SERVED;
        let Some((old_hub, _)) = voters.iter().find(|(_, level)| is_old(*level)) else { return };
        // A simulation plays an old hub with this code.
        if is_old(self.config.known_level) {
            return;
        }
        if warned.is_due("") {
            tracing::warn!(
                old_hub,
                "this hub serves nobody, because its cluster runs a version before 1.0.0: stop all hubs, upgrade them, and start \
                 them again"
            );
        }
        if self.raft.is_leader() {
            transfer_leadership_to(&self.raft, &self.group, *old_hub).await;
        }
    }

    /// The keys of fingerprints and of private messages come from this request's id. So it must be random, and only hubs may see it.
    async fn raise(&self, level: u32) {
        let raise = Body::RaiseLevel(v1::RaiseLevel { level });
        if self.log.propose(raise, PROPOSE_WITHIN).await.is_ok() {
            tracing::info!(feature_level = level, "the group uses this feature level from now on");
        }
    }

    fn founding(&self, current: u32) -> Body {
        let bounds = self.config.founding_bounds;
        let value = |bound: &Settable| v1::BoundValue { bound: bound.number, value: bound.get(&bounds) };
        // A later bound must not keep a group with hubs of the previous release from being founded.
        let is_set = |bound: &&Settable| {
            bound.get(&bounds) != bound.get(&Bounds::STANDARD) && level::of_bound(bound.number) <= current
        };
        Body::SetBounds(v1::SetBounds {
            bounds: SETTABLE.iter().filter(is_set).map(value).collect(),
            founding: true,
        })
    }

    async fn found(&self, founding: Body) {
        let refused = match self.log.propose(founding, PROPOSE_WITHIN).await {
            Err(ProposeError::Rejected(no)) if no.code() == RejectionCode::BadBound => no,
            // Else the next look does it.
            _ => return,
        };
        tracing::warn!(
            bound = refused.held,
            "the group keeps the bounds it has, since what this hub was started with cannot work: `hubctl bounds set` \
             changes them"
        );
        let as_it_is = Body::SetBounds(v1::SetBounds { bounds: Vec::new(), founding: true });
        // Else the next look does it.
        let _ = self.log.propose(as_it_is, PROPOSE_WITHIN).await;
    }
}

/// Returns the level to which a cluster rises, if its voters know these levels.
///
/// A cluster that serves waits for every voter, so that it can be upgraded one hub at a time. One that serves nobody yet waits only
/// for a majority, and a voter that does not know the new level then stops with an explanation. A new cluster thus skips the levels
/// in between, at which its first forum would make it count as an old server that is open to strangers.
fn next_level(current: u32, known: &[u32]) -> Option<u32> {
    let serving: Vec<u32> = known.iter().copied().filter(|level| *level >= level::OLDEST_SERVED).collect();
    let majority_decides = current < level::OLDEST_SERVED && serving.len() * 2 > known.len();
    let deciding = if majority_decides { serving.as_slice() } else { known };
    deciding.iter().copied().min().filter(|level| *level > current)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_cluster_that_serves_nobody_rises_without_all_its_voters() {
        for (current, known, expected) in [
            (1, [33, 33, UNKNOWN], Some(33)),
            (1, [33, 32, UNKNOWN], Some(32)),
            (1, [33, UNKNOWN, UNKNOWN], None),
            (30, [33, 30, 30], None),
            (30, [33, 33, 30], Some(33)),
            (32, [33, 33, UNKNOWN], None),
            (32, [33, 33, 32], None),
            (32, [33, 33, 33], Some(33)),
            (33, [33, 33, 33], None),
        ] {
            assert_eq!(next_level(current, &known), expected, "{current} {known:?}");
        }
    }
}
