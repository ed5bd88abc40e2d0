//! Moves the leadership to the hub that serves best as the leader.
//!
//! Every write waits for the leader's nearest majority, and a hub without a link to the leader serves nobody. An election looks at
//! neither. A transfer holds up writes for a few round trips, so it needs a clear gain that has lasted.

use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::{Instant, sleep};

use super::entry::{Membership, transfer_leadership_to};
use crate::group::LinkMatrix;

const CHECK_INTERVAL: Duration = Duration::from_millis(400);
/// How long another hub must have been better. Outlasts a restart, and a change of distance that only some hubs have measured yet.
const BETTER_FOR: Duration = Duration::from_secs(10);
/// How long a hub that has handed over does not do so again, so that a link that comes and goes cannot pass the lead to and fro.
const COOLDOWN: Duration = Duration::from_secs(120);
/// The least gain in round trip that is worth a transfer, on top of a quarter of the candidate's.
const GAIN_MIN: Duration = Duration::from_millis(10);

/// What it would cost if a hub led. Lower is better, and the first field weighs most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct LeaderCost {
    /// Voters without a link to it.
    cut_off: usize,
    /// The round trip to the farthest member of its nearest majority.
    quorum_rtt: Duration,
}

impl LeaderCost {
    /// `None` if `hub` has no majority, or a distance is not known.
    fn of(hub: u64, voters: &[u64], links: &LinkMatrix) -> Option<Self> {
        links.0.get(&hub)?;
        let linked = voters.iter().filter(|other| **other != hub && links.is_connected(hub, **other));
        let mut rtts: Vec<Duration> = linked.map(|other| links.rtt(hub, *other)).collect::<Option<_>>()?;
        rtts.push(Duration::ZERO);
        rtts.sort_unstable();
        Some(Self { cut_off: voters.len() - rtts.len(), quorum_rtt: *rtts.get(voters.len() / 2)? })
    }

    fn is_clearly_below(self, other: Self) -> bool {
        Self { quorum_rtt: self.quorum_rtt * 5 / 4 + GAIN_MIN, ..self } < other
    }
}

/// The best of `candidates`, if it would clearly serve better than `leader`.
fn better_leader(leader: u64, candidates: &[u64], voters: &[u64], links: &LinkMatrix) -> Option<u64> {
    let costs = candidates.iter().filter_map(|hub| Some((LeaderCost::of(*hub, voters, links)?, *hub)));
    let (cost, best) = costs.min()?;
    let is_better = match LeaderCost::of(leader, voters, links) {
        Some(own) => cost.is_clearly_below(own),
        // The leader reaches the others, but most of them cannot reach it.
        None => voters.iter().filter(|hub| links.is_connected(leader, **hub)).count() * 2 <= voters.len(),
    };
    is_better.then_some(best)
}

impl Membership {
    /// Hands the leadership to a better hub whenever this one leads. Runs for as long as the hub does.
    pub async fn place_leader(self) {
        let mut better_since = None;
        loop {
            self.log.next_tick(CHECK_INTERVAL).await;
            let Some(successor) = self.better_leader() else {
                better_since = None;
                continue;
            };
            if better_since.get_or_insert_with(Instant::now).elapsed() >= BETTER_FOR {
                tracing::info!(successor, "another hub has better links to the group");
                transfer_leadership_to(&self.raft, &self.group, successor).await;
                sleep(COOLDOWN).await;
                better_since = None;
            }
        }
    }

    fn better_leader(&self) -> Option<u64> {
        let (group, own) = (&self.group, self.group.own_id());
        let replication = group.topology.replication(own)?;
        let members = self.raft.server_metrics().borrow_watched().membership_config.clone();
        let voters: Vec<u64> = members.membership().voter_ids().collect();
        let replicating = replication.hubs.iter().filter(|hub| hub.replicating).map(|hub| hub.hub_id);
        // A hub that is short of disk space would hand the lead back.
        let is_fit = |hub: &u64| *hub != own && voters.contains(hub) && !group.others.get(*hub).disk.is_short;
        let candidates: Vec<u64> = replicating.filter(is_fit).collect();
        better_leader(own, &candidates, &voters, &group.topology.matrix(own))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::group::topology::matrix;

    /// The hub to which each of three would hand over.
    fn successors(links: &LinkMatrix) -> [Option<u64>; 3] {
        [1, 2, 3].map(|leader| {
            let candidates: Vec<u64> = (1..=3).filter(|hub| *hub != leader).collect();
            better_leader(leader, &candidates, &[1, 2, 3], links)
        })
    }

    #[test]
    fn a_far_leader_hands_over_to_a_near_pair_which_keeps_the_lead() {
        assert_eq!(successors(&matrix(3, &[(1, 2, 2), (1, 3, 80), (2, 3, 81)])), [None, None, Some(1)]);
        assert_eq!(successors(&matrix(3, &[(1, 2, 100), (1, 3, 150), (2, 3, 200)])), [None, None, Some(1)]);
    }

    #[test]
    fn similar_distances_move_nothing() {
        assert_eq!(successors(&matrix(3, &[(1, 2, 0), (1, 3, 9), (2, 3, 9)])), [None; 3]);
        assert_eq!(successors(&matrix(3, &[(1, 2, 250), (1, 3, 300), (2, 3, 310)])), [None; 3]);
    }

    #[test]
    fn the_hub_that_reaches_all_others_leads_even_if_it_is_farther() {
        assert_eq!(successors(&matrix(3, &[(1, 2, 5), (2, 3, 200)])), [Some(2), None, Some(2)]);
        assert_eq!(successors(&matrix(3, &[(1, 2, 5)]))[..2], [None; 2], "h3 is down for all");
    }

    #[test]
    fn a_leader_that_nobody_can_dial_hands_over() {
        let mut links = matrix(3, &[(1, 2, 5), (1, 3, 5), (2, 3, 5)]);
        links.0.values_mut().for_each(|row| row.retain(|to, _| *to != 1));
        assert_eq!(successors(&links), [Some(2), None, None]);
    }

    #[test]
    fn an_unmeasured_link_of_the_leader_moves_nothing() {
        let mut links = matrix(3, &[(1, 2, 80), (1, 3, 80), (2, 3, 1)]);
        links.0.remove(&3);
        links.0.entry(1).or_default().insert(3, None);
        assert_eq!(successors(&links)[0], None);
    }
}
