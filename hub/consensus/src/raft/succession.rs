//! Pre-votes and elections, before openraft's lease on the old leader has ended.
//!
//! A hub misses its leader if that is silent for an election timeout (`timers.rs`), or, much sooner, if the connection
//! breaks and the leader's address refuses new ones. It then asks the other hubs whether they miss the leader too and
//! would vote for it. Only with a majority does it start an election. So a hub that alone cannot reach the leader changes
//! nothing. If all of them are wrong, the leader is replaced as in any other election. No read depends on the
//! lease: a majority confirms each read index.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use futures::{StreamExt, stream::FuturesUnordered};
use loop_proto::v1::{self, raft_service_client::RaftServiceClient};
use loop_raft_store::{
    raft_codec as codec,
    raft_node::{HubRaftNode, VoteRequest, VoteResponse},
    raft_types::{HubRaft, Vote},
};
use openraft::{
    Instant, async_runtime::watch::WatchReceiver, errors::RaftError, raft::TransferLeaderRequest,
};
use tokio::{
    sync::oneshot,
    time::{sleep, timeout},
};

use super::timing::RaftTiming;
use crate::group::Group;

/// How long the others may take to see for themselves, beyond four round trips.
const SEEN_WITHIN: Duration = Duration::from_millis(300);
/// How often a hub tries, and how long after that somebody has to lead, beyond two round trips. Whoever stands first may have less of the
/// log than another hub, which then has its turn.
const ATTEMPTS: usize = 2;
const DECIDED_WITHIN: Duration = Duration::from_millis(150);
/// Time to read the last entries of a leader that has ended, before logs are compared.
const DRAINED_WITHIN: Duration = Duration::from_millis(5);

/// This hub as a candidate and as a voter. Cheap to clone.
#[derive(Clone)]
pub struct Elections {
    pub(super) raft: HubRaftNode,
    pub(super) group: Arc<Group>,
    pub(super) timing: RaftTiming,
    /// The highest term in any answer to a pre-vote. A hub whose own term is lower would be refused for ever.
    highest_term: Arc<AtomicU64>,
}

/// The vote in force on this hub.
pub(super) struct Contact {
    pub vote: Vote,
    /// The time since it was given, or since its leader was last heard.
    pub age: Duration,
    /// Whether another hub was heard as the leader of this vote since this hub started.
    has_heard_leader: bool,
}

/// Asks Raft for the vote in force. Returns `None` if Raft has stopped.
pub(super) async fn last_contact(raft: &HubRaftNode) -> Option<Contact> {
    let (tx, contact) = oneshot::channel();
    let asked = raft.external_request(move |state| {
        let age = state.vote_last_modified().map_or(Duration::MAX, |at| at.elapsed());
        let has_heard_leader = state.last_leader_contact().is_some();
        let _ = tx.send(Contact { vote: *state.vote_ref(), age, has_heard_leader });
    });
    asked.await.ok()?;
    contact.await.ok()
}

/// Elects a new leader as soon as the leader's process has ended. Runs for as long as the hub does.
pub async fn succeed(elections: Elections) {
    let Elections { raft, group, .. } = &elections;
    loop {
        group.others.one_is_lost().await;
        let Some(leader) = raft.current_leader().await.filter(|leader| *leader != group.own_id()) else {
            continue;
        };
        if group.votes(group.own_id())
            && !group.topology.matrix(group.own_id()).is_connected(group.own_id(), leader)
        {
            elections.replace(leader).await;
        }
    }
}

impl Elections {
    /// The elections of the node `raft`.
    pub fn new(raft: HubRaftNode, group: Arc<Group>, timing: RaftTiming) -> Self {
        Self { raft, group, timing, highest_term: Arc::default() }
    }

    /// Stands in the place of `lost`, if its process has ended and a majority would have that. Otherwise an election takes its usual time.
    async fn replace(&self, lost: u64) {
        sleep(DRAINED_WITHIN).await;
        for attempt in 0..ATTEMPTS {
            let vote = self.raft.server_metrics().borrow_watched().vote;
            if vote.committed && vote.leader_id.node_id != lost {
                return;
            }
            // Where another hub stands already, that one has its turn first.
            if vote.committed || attempt > 0 {
                // Both at once, because each takes a round trip or two.
                let (has_ended, has_majority) =
                    tokio::join!(self.group.has_ended(lost), self.has_majority(vote, lost));
                if !has_ended {
                    return;
                }
                tracing::info!(hub = lost, has_majority, "the hub that leads refuses connections");
                if has_majority {
                    self.stand(vote).await;
                }
            }
            sleep(DECIDED_WITHIN + self.group.rtt() * 2).await;
        }
    }

    /// Starts an election, unless another vote than `vote` is in force by now.
    pub(super) async fn stand(&self, vote: Vote) {
        // An error means that Raft has stopped, which ends the hub.
        if vote.committed {
            // As if the leader had handed over: nobody waits for the end of its lease.
            let _ = self
                .raft
                .handle_transfer_leader(TransferLeaderRequest::new(vote, self.group.own_id(), None))
                .await;
        } else if last_contact(&self.raft).await.is_some_and(|contact| contact.vote == vote) {
            // There is no lease to end. And a restarted leader cannot hand over, because the vote on its disk is still the committed one.
            let _ = self.raft.trigger().elect(false).await;
        }
    }

    /// Whether this hub is a voter that does not lead. One whose removal is not committed yet may hold the only complete log.
    pub(super) fn may_stand(&self) -> bool {
        let metrics = self.raft.server_metrics().borrow_watched().clone();
        let memberships = [&metrics.membership_config, &metrics.committed_membership_config];
        let mut voters = memberships.into_iter().flat_map(|members| members.membership().voter_ids());
        !metrics.state.is_leader() && voters.any(|voter| voter == self.group.own_id())
    }

    /// Whether most voters would vote for this hub. `ended` is the leader whose process this hub takes for ended, or 0.
    pub(super) async fn has_majority(&self, vote: Vote, ended: u64) -> bool {
        let own = self.group.own_id();
        let members = self.raft.server_metrics().borrow_watched().membership_config.clone();
        let last_log_id =
            self.raft.data_metrics().borrow_watched().last_log.as_ref().map(codec::log_id_to_proto);
        // Not the next term but the one after it: another hub may have stood in that one, in vain.
        let term = vote.leader_id.term.max(self.highest_term.load(Ordering::Relaxed)) + 2;
        let request = v1::VoteRequest {
            vote: Some(codec::vote_to_proto(&Vote::new(term, own))),
            last_log_id,
            pre_vote: true,
            leadership_transfer: false,
            ended,
        };
        let voters = members.membership().get_joint_config();
        let others: BTreeSet<u64> =
            voters.iter().flatten().copied().filter(|hub| ![own, ended].contains(hub)).collect();
        let mut answers: FuturesUnordered<_> =
            others.into_iter().map(|hub| self.would_vote(hub, request)).collect();
        let mut agreed = BTreeSet::from([own]);
        while !is_majority(&agreed, voters) {
            match answers.next().await {
                Some(hub) => agreed.extend(hub),
                None => return false,
            }
        }
        true
    }

    /// The hub, if it would.
    async fn would_vote(&self, hub: u64, request: v1::VoteRequest) -> Option<u64> {
        let mut client = RaftServiceClient::new(self.group.channel(hub)?);
        let within = SEEN_WITHIN + self.group.rtt() * 4;
        let reply = timeout(within, client.vote(request)).await.ok()?.ok()?.into_inner();
        self.highest_term.fetch_max(codec::vote_from_proto(&reply.vote?).leader_id.term, Ordering::Relaxed);
        reply.granted.then_some(hub)
    }

    /// Whether this hub would vote for another one. While openraft's lease lasts it would only if it misses the leader too: that is
    /// silent, or it is `ended` and this hub sees the same.
    pub(super) async fn pre_vote(
        &self,
        request: VoteRequest,
        ended: u64,
    ) -> Result<VoteResponse, RaftError<HubRaft>> {
        let answer = self.raft.pre_vote(request.clone()).await?;
        let leader = answer.vote.leader_id.node_id;
        let granted = answer.vote_granted
            || is_refused_for_lease(&request, &answer, leader)
                && (last_contact(&self.raft).await.is_some_and(|contact| self.is_lease_over(&contact))
                    || leader == ended && self.group.has_ended(ended).await);
        Ok(VoteResponse { vote_granted: granted, ..answer })
    }

    /// Answers a request for a vote. With `is_transfer`, the candidate says that the leader's lease need not be waited for.
    pub(super) async fn vote(
        &self,
        mut request: VoteRequest,
        is_transfer: bool,
    ) -> Result<VoteResponse, RaftError<HubRaft>> {
        // A hub that has no leader stands without setting `is_transfer`.
        if let Some(contact) = last_contact(&self.raft).await
            && (is_transfer || self.is_lease_over(&contact))
        {
            // openraft sets a lease aside only if the request names the vote that holds it. The wire does not carry that vote,
            // so a late request can end a newer lease. That costs an election at worst, because no read relies on a lease.
            request.leadership_transfer_from = Some(contact.vote);
        }
        self.raft.vote(request).await
    }

    /// Whether this hub has not heard from its leader for a lease, or, if it leads, from a majority.
    fn is_lease_over(&self, contact: &Contact) -> bool {
        let lease = self.timing.lease(self.group.rtt());
        if !self.raft.is_leader() {
            // openraft begins a lease at each start, for the sake of reads that rely on leases. Hubs have no such reads.
            return !contact.has_heard_leader || contact.age >= lease;
        }
        let quorum_acked = self.raft.data_metrics().borrow_watched().last_quorum_acked;
        // An acknowledgement is dated by when the leader sent its request.
        let silence = quorum_acked.map_or(contact.age, |at| at.elapsed().saturating_sub(self.group.rtt()));
        silence >= lease
    }
}

/// Whether these hubs are one: while the set of voters changes, of the old ones and of the new ones.
pub fn is_majority(hubs: &BTreeSet<u64>, voters: &[BTreeSet<u64>]) -> bool {
    !voters.is_empty() && voters.iter().all(|voters| voters.intersection(hubs).count() * 2 > voters.len())
}

/// Whether nothing but the lease of the hub `leader` stands against a vote.
fn is_refused_for_lease(request: &VoteRequest, answer: &VoteResponse, leader: u64) -> bool {
    let leads = answer.vote.committed && answer.vote.leader_id.node_id == leader;
    leads && request.vote > answer.vote && request.last_log_id >= answer.last_log_id
}

#[cfg(test)]
mod tests {
    use loop_raft_store::raft_types::{LeaderId, LogId};

    use super::*;

    #[test]
    fn while_the_group_changes_both_the_old_voters_and_the_new_ones_have_a_majority() {
        let hubs = |ids: &[u64]| ids.iter().copied().collect::<BTreeSet<u64>>();
        let between = [hubs(&[1, 2, 3]), hubs(&[3, 4, 5])];
        let is = |ids: &[u64]| is_majority(&hubs(ids), &between);
        assert_eq!(
            [is(&[2, 3, 4]), is(&[2, 3]), is(&[3, 4, 5]), is(&[1, 2, 9])],
            [true, false, false, false]
        );
        assert!(!is_majority(&hubs(&[1]), &[]), "nobody has formed a group yet");
        assert!(!is_majority(&hubs(&[2]), &[hubs(&[1, 2])]), "one of two is none");
    }

    #[test]
    fn a_vote_is_refused_for_its_lease_alone_to_who_has_as_much_of_the_log_and_names_the_one_that_leads() {
        let log_id = |index| Some(LogId::new(LeaderId { term: 7, node_id: 1 }, index));
        let refused = |term, index, leads: Vote, ended| {
            let answer = VoteResponse::new(leads, log_id(40), false);
            is_refused_for_lease(&VoteRequest::new(Vote::new(term, 2), log_id(index)), &answer, ended)
        };
        let leads = Vote::new_committed(7, 1);
        assert!(refused(9, 40, leads, 1) && refused(9, 41, leads, 1));
        assert!(!refused(9, 39, leads, 1), "entries that are committed may be among those it lacks");
        assert!(!refused(6, 40, leads, 1), "its term is over");
        assert!(!refused(9, 40, leads, 3) && !refused(9, 40, leads, 0), "another one leads");
        assert!(!refused(9, 40, Vote::new(8, 1), 1), "it does not lead yet");
    }
}
