//! Spares a new leader the search for the end of each follower's log.
//!
//! openraft probes for that end, and takes no write until a majority has answered. That costs one round trip, or a binary search if the
//! follower is behind. But each vote names the voter's last entry, which is on its disk. So the probes are answered here, from the
//! vote, and the first append that is sent already starts at the right entry.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicU64, Ordering},
};

use loop_raft_store::{
    raft_node::{Append, Appended, VoteRequest, VoteResponse},
    raft_types::{LeaderId, LogId},
};
use openraft::raft::{AppendError, ConflictHint};
use parking_lot::Mutex;

/// Where the logs of the hubs that voted for this one end.
#[derive(Default)]
pub struct VoterLogs {
    voters: Mutex<BTreeMap<u64, VoterLog>>,
    probes_answered: AtomicU64,
}

/// What is known of one hub's log in one term of this hub.
#[derive(Clone, Copy)]
struct VoterLog {
    leader: LeaderId,
    /// Its last entry when it voted. The vote of a far hub arrives after replication has begun.
    voted_with: Option<LogId>,
    /// The last entry that it has acknowledged since.
    acked: Option<LogId>,
}

impl VoterLogs {
    /// Remembers the last entry of a hub that has granted its vote, if this hub's log contains that entry.
    pub(super) fn record_vote(&self, voter: u64, request: &VoteRequest, response: &VoteResponse) {
        let (Some(own), Some(last)) = (request.last_log_id, response.last_log_id) else { return };
        // Of two entries of the same leader, a log with the later one has the earlier one too.
        let is_shared =
            last.committed_leader_id() == own.committed_leader_id() && last.index() <= own.index();
        if response.vote_granted && response.vote == request.vote && is_shared {
            self.update(voter, request.vote.leader_id, |log| log.voted_with = Some(last));
        }
    }

    /// Remembers that `voter` has the log up to `acked`. Must be called before openraft hears of that.
    pub(super) fn record_ack(&self, voter: u64, leader: LeaderId, acked: Option<LogId>) {
        self.update(voter, leader, |log| log.acked = log.acked.max(acked));
    }

    fn update(&self, voter: u64, leader: LeaderId, update: impl FnOnce(&mut VoterLog)) {
        let unknown = VoterLog { leader, voted_with: None, acked: None };
        let mut voters = self.voters.lock();
        let log = voters.entry(voter).or_insert(unknown);
        if log.leader < leader {
            *log = unknown;
        }
        if log.leader == leader {
            update(log);
        }
    }

    /// The answer that `voter` would give to `probe`. `None` if the probe must be sent.
    pub(super) fn answer(&self, voter: u64, probe: &Append) -> Option<Appended> {
        // A heartbeat has no entries, and is there to be delivered.
        let probe_end = probe.entries.last()?.log_id;
        let log = self.voters.lock().get(&voter).copied().filter(|log| log.leader == probe.vote.leader_id)?;
        // Once the voter's log has grown, its vote is out of date.
        let last = log.voted_with.filter(|last| log.acked <= Some(*last))?;
        let answer = match probe.prev_log_id {
            // openraft knows the end already, so this is no probe.
            Some(prev) if prev == last && log.acked == Some(last) => return None,
            Some(prev) if prev > last => {
                Err(AppendError::Conflict { log_id: prev, hint: Some(ConflictHint::new(vec![last])) })
            }
            _ => Ok(Some(probe_end.min(last))),
        };
        if let Ok(acked) = answer {
            self.record_ack(voter, log.leader, acked);
        }
        self.probes_answered.fetch_add(1, Ordering::SeqCst);
        Some(answer)
    }

    /// Counts the probes that were answered here.
    ///
    /// openraft takes every answer as proof that the follower still accepts this leader, which these are not. So a confirmation of
    /// the leadership holds only if this number has not changed while it was made.
    pub fn probes_answered(&self) -> u64 {
        self.probes_answered.load(Ordering::SeqCst)
    }
}

#[cfg(test)]
mod tests {
    use loop_raft_store::raft_types::{Entry, Vote};
    use openraft::entry::RaftEntry;

    use super::*;

    fn log_id(term: u64, index: u64) -> LogId {
        LogId::new(LeaderId { term, node_id: 3 }, index)
    }

    /// Hub 1 stands in term 8 with 1,000 entries, and hub 2 answers.
    fn after_vote(granted: bool, voter_last: LogId) -> VoterLogs {
        let (logs, vote) = (VoterLogs::default(), Vote::new(8, 1));
        let request = VoteRequest::new(vote, Some(log_id(7, 1000)));
        logs.record_vote(2, &request, &VoteResponse::new(vote, Some(voter_last), granted));
        logs
    }

    fn probe(term: u64, prev: u64, entries: u64) -> Append {
        let entries = (1..=entries).map(|offset| Entry::new_blank(log_id(7, prev + offset))).collect();
        Append {
            vote: Vote::new_committed(term, 1),
            prev_log_id: Some(log_id(7, prev)),
            entries,
            leader_commit: None,
        }
    }

    #[test]
    fn probes_are_answered_until_the_leader_knows_the_voters_last_entry() {
        let logs = after_vote(true, log_id(7, 990));
        assert_eq!(logs.answer(2, &probe(8, 500, 300)), Some(Ok(Some(log_id(7, 800)))));
        let hint = Some(ConflictHint::new(vec![log_id(7, 990)]));
        let conflict = AppendError::Conflict { log_id: log_id(7, 995), hint };
        assert_eq!(logs.answer(2, &probe(8, 995, 5)), Some(Err(conflict)));
        assert_eq!(logs.answer(2, &probe(8, 990, 5)), Some(Ok(Some(log_id(7, 990)))));
        assert_eq!(logs.probes_answered(), 3);
        assert_eq!(logs.answer(2, &probe(8, 990, 5)), None);
    }

    #[test]
    fn a_vote_that_arrives_after_an_ack_cannot_contradict_it() {
        let (logs, vote) = (VoterLogs::default(), Vote::new(8, 1));
        logs.record_ack(2, vote.leader_id, Some(log_id(7, 995)));
        let request = VoteRequest::new(vote, Some(log_id(7, 1000)));
        logs.record_vote(2, &request, &VoteResponse::new(vote, Some(log_id(7, 990)), true));
        assert_eq!(logs.answer(2, &probe(8, 995, 5)), None);
    }

    #[test]
    fn heartbeats_other_terms_refusals_and_diverged_logs_are_not_answered() {
        let logs = after_vote(true, log_id(7, 990));
        assert_eq!(logs.answer(2, &probe(8, 500, 0)), None);
        assert_eq!(logs.answer(2, &probe(9, 500, 300)), None);
        assert_eq!(logs.answer(4, &probe(8, 500, 300)), None);
        assert_eq!(after_vote(false, log_id(7, 990)).answer(2, &probe(8, 500, 300)), None);
        assert_eq!(after_vote(true, log_id(6, 990)).answer(2, &probe(8, 500, 300)), None);
    }
}
