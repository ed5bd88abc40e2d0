//! How the leader makes sure, for every read, that it is still the leader.
//!
//! It is, unless a majority has voted for another hub. With up to three voting hubs, the leader and any other
//! one are a majority, so one answer is enough: a hub that asks for a read index says whom it votes for, and
//! for its own readers the leader asks a follower. In larger groups, or if that follower does not answer,
//! Raft's heartbeats ask all hubs. No clock is involved, because any machine may stall at any moment.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use loop_proto::{
    breakage::Bug,
    v1::{self, from_leader},
};
use loop_raft_store::{
    raft_codec::vote_from_proto,
    raft_types::{LogId, Vote},
};
use openraft::{LinearizerOption, async_runtime::watch::WatchReceiver};
use parking_lot::Mutex;
use tokio::{
    sync::{mpsc, oneshot},
    time::sleep,
};

use crate::{
    group::Group,
    raft::{HubRaftNode, VoterLogs, is_majority, may_send_heartbeats},
};

/// Where more hubs vote, two are no majority.
const PAIR_DECIDES_MAX: usize = 3;

/// How long one follower may take before all are asked.
const ONE_ANSWERS_WITHIN: Duration = Duration::from_millis(5);

/// Where answers to a hub go.
type Answers = mpsc::Sender<v1::FromLeader>;

/// Vouches for reads while this hub leads. Cheap to clone.
#[derive(Clone)]
pub(super) struct Lead {
    raft: HubRaftNode,
    group: Arc<Group>,
    follower: Arc<Follower>,
    voter_logs: Arc<VoterLogs>,
}

impl Lead {
    pub fn new(raft: HubRaftNode, group: Arc<Group>, voter_logs: Arc<VoterLogs>) -> Self {
        Self { raft, group, follower: Arc::default(), voter_logs }
    }

    /// Takes note of whom another hub votes for, and of where it can be asked. Returns that if its vote counts.
    pub fn hears(&self, vote: Option<v1::HubVote>, answers: &Answers) -> Option<v1::HubVote> {
        let counts = |hub: u64| hub != self.group.own_id() && self.group.votes(hub);
        let vote = vote.filter(|vote| counts(vote.hub_id))?;
        self.follower.hears(vote, answers);
        Some(vote)
    }

    /// Answers a question for a read index. `by`: the hub that asks, and whom it voted for when it did. `at_once`: else there is time until
    /// the next heartbeat, which is sent anyway.
    pub async fn answer(&self, by: Option<v1::HubVote>, at_once: bool) -> from_leader::Kind {
        let index = match Bug::UnconfirmedLead.is_on() && self.raft.is_leader() {
            true => self.raft.metrics().borrow_watched().last_applied.map(|id| id.index()),
            false => self.read_index(by, at_once).await,
        };
        match index {
            Some(index) => from_leader::Kind::ReadIndex(index),
            None => from_leader::Kind::NotLeader(v1::NotLeader { leader: self.raft.current_leader().await }),
        }
    }

    async fn read_index(&self, by: Option<v1::HubVote>, at_once: bool) -> Option<u64> {
        if self.group.voters() > PAIR_DECIDES_MAX {
            return self.confirmed_by_all(at_once).await;
        }
        if let Some(vote) = by
            && let Some(index) = self.confirmed_by(vote).await
        {
            return Some(index);
        }
        let asked = if at_once && by.is_none() { self.follower.ask() } else { None };
        let Some(vote) = asked else { return self.confirmed_by_all(at_once).await };
        tokio::select! {
            biased;
            Some(index) = async { self.confirmed_by(vote.await.ok()?).await } => Some(index),
            index = async {
                sleep(ONE_ANSWERS_WITHIN).await;
                self.confirmed_by_all(at_once).await
            } => index,
        }
    }

    /// What is agreed, if this hub leads and has a majority together with one that votes like this.
    async fn confirmed_by(&self, follower: v1::HubVote) -> Option<u64> {
        let (own, voted) = (self.group.own_id(), vote_from_proto(&follower.vote?));
        let (tx, look) = oneshot::channel();
        // Not `with_raft_state`, which logs an error if its caller stops waiting, as this one does when the heartbeats are quicker.
        let asked = self.raft.external_request(move |state| {
            let voters = state.membership_state.effective().membership().get_joint_config();
            let both = BTreeSet::from([own, follower.hub_id]);
            let agreed = agreed(own, *state.vote_ref(), voted, state.local_committed().copied());
            let _ = tx.send(agreed.filter(|_| is_majority(&both, voters)));
        });
        asked.await.ok()?;
        look.await.ok().flatten()
    }

    /// What is agreed, once a majority has confirmed the lead after this was asked: by heartbeats of its own if that is to be `at_once`,
    /// else by the next ones.
    async fn confirmed_by_all(&self, at_once: bool) -> Option<u64> {
        let sends_heartbeats = at_once && may_send_heartbeats(&self.raft).await;
        let confirmed = LinearizerOption::new(Some(Duration::ZERO), sends_heartbeats);
        loop {
            let probes_answered = self.voter_logs.probes_answered();
            let linearizer = self.raft.get_read_linearizer(confirmed.clone()).await.ok()?;
            if self.voter_logs.probes_answered() == probes_answered {
                return Some(linearizer.read_log_id().index());
            }
        }
    }
}

/// The newest agreed entry that the hub `own` knows of, if that says everything: `own` votes as a leader does, and its follower for it.
///
/// Whoever leads later needs the vote of one of the two, and had neither when the follower said this. So what was acknowledged before
/// that, `own` has agreed on itself, or had in its log when it was elected.
fn agreed(own: u64, vote: Vote, follower: Vote, newest: Option<LogId>) -> Option<u64> {
    let leads = vote.committed && vote.leader_id.node_id == own && follower.leader_id == vote.leader_id;
    // Until an entry of its own is agreed, a leader does not know which of the earlier ones are.
    let newest = newest.filter(|newest| *newest.committed_leader_id() == vote.leader_id)?;
    leads.then(|| newest.index())
}

/// The follower that was heard last.
#[derive(Default)]
struct Follower(Mutex<Heard>);

#[derive(Default)]
struct Heard {
    /// Where it is asked. Nowhere until it is heard again: one that does not answer must not hold up every round.
    answers: Option<mpsc::WeakSender<v1::FromLeader>>,
    /// Questions so far.
    questions: u64,
    /// Who waits for an answer, by the number of the question.
    waiting: Vec<(u64, oneshot::Sender<v1::HubVote>)>,
}

impl Follower {
    fn hears(&self, vote: v1::HubVote, answers: &Answers) {
        let mut heard = self.0.lock();
        heard.answers = Some(answers.downgrade());
        // It voted like this after it was asked, and so after earlier questions too, whoever they went to.
        for (_, waits) in heard.waiting.extract_if(.., |(question, _)| *question <= vote.asked) {
            let _ = waits.send(vote);
        }
    }

    /// Asks whom it votes for.
    fn ask(&self) -> Option<oneshot::Receiver<v1::HubVote>> {
        let mut heard = self.0.lock();
        let answers = heard.answers.take()?.upgrade()?;
        heard.questions += 1;
        let question = heard.questions;
        let kind = Some(from_leader::Kind::Vote(question));
        answers.try_send(v1::FromLeader { seq: 0, kind }).ok()?;
        let (waits, vote) = oneshot::channel();
        heard.waiting.retain(|(_, waits)| !waits.is_closed());
        heard.waiting.push((question, waits));
        Some(vote)
    }
}

#[cfg(test)]
mod tests {
    use loop_raft_store::raft_types::LeaderId;

    use super::*;

    #[test]
    fn a_leader_and_one_follower_vouch_for_what_is_agreed_only_while_both_vote_for_that_leader() {
        let entry = |term, node_id| Some(LogId::new(LeaderId { term, node_id }, 40));
        let leads = Vote::new_committed(7, 1);
        assert_eq!(agreed(1, leads, leads, entry(7, 1)), Some(40));
        assert_eq!(
            agreed(1, leads, Vote::new(7, 1), entry(7, 1)),
            Some(40),
            "it has not heard of the outcome"
        );
        assert_eq!(agreed(1, leads, Vote::new(8, 3), entry(7, 1)), None, "another hub may lead by now");
        assert_eq!(agreed(1, Vote::new(8, 3), leads, entry(7, 1)), None, "this one has voted for another");
        assert_eq!(
            agreed(1, Vote::new(7, 1), leads, entry(7, 1)),
            None,
            "it led before it was started again"
        );
        assert_eq!(agreed(1, leads, leads, entry(6, 3)), None, "nothing of its own is agreed yet");
        assert_eq!(agreed(2, leads, leads, entry(7, 1)), None, "it follows as well");
    }

    #[test]
    fn a_follower_that_does_not_answer_is_not_asked_again_until_it_is_heard() {
        let vote = |asked| v1::HubVote { hub_id: 2, vote: None, asked };
        let (answers, mut questions) = mpsc::channel(4);
        let follower = Follower::default();
        assert!(follower.ask().is_none(), "nobody was heard yet");
        follower.hears(vote(0), &answers);
        let mut silence = follower.ask().unwrap();
        assert!(follower.ask().is_none());
        follower.hears(vote(0), &answers);
        assert!(silence.try_recv().is_err(), "what it says unasked may be older than the question");
        let mut answer = follower.ask().unwrap();
        let asked = [(); 2].map(|()| questions.try_recv().unwrap().kind);
        assert_eq!(asked, [1, 2].map(|question| Some(from_leader::Kind::Vote(question))));
        follower.hears(vote(1), &answers);
        assert_eq!((silence.try_recv(), answer.try_recv().is_err()), (Ok(vote(1)), true));
        follower.hears(vote(2), &answers);
        assert_eq!(answer.try_recv(), Ok(vote(2)));
    }
}
