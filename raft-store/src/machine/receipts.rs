//! Which requests were seen, and what their senders are told when they ask again.
//!
//! Owns two windows of memory: clients' requests, kept while their task is open and for a while after its answer, and
//! hubs' own proposals, kept for a hub's retries. Never knows what a request asks.

use std::sync::Arc;

use loop_proto::{
    ids::{ForumId, HubTime, MessageId, PeerId, RequestId, TaskId},
    v1,
};

use super::{
    bounds::Bounds,
    packed::PackedMap,
    proposals::{Proposal, ProposalOutcome, Proposals},
    queue::SharedQueue,
    shared::SharedMap,
};

/// What a remembered request costs in memory besides its receipt's text: three indexes' entries.
const RECEIPT_OVERHEAD_BYTES: u64 = 200;

/// A client's request that became a task.
#[derive(Clone, PartialEq)]
pub struct SeenRequest {
    /// The task it became.
    pub task: TaskId,
    /// The task's forum.
    pub forum: ForumId,
    /// The message id it was given.
    pub message: Option<MessageId>,
    /// How it was answered; `None` while it is open.
    pub answer: Option<SeenAnswer>,
}

/// The answer that won.
#[derive(Clone, PartialEq)]
pub struct SeenAnswer {
    /// Who executed the task; for a drafted write, the primary that would have.
    pub peer: PeerId,
    /// The record that closed it.
    pub record: TaskId,
    /// The proposal that carried the answer.
    pub proposal: RequestId,
    /// When it was committed, in the log's time without its jumps.
    pub at: HubTime,
    /// What the client is told.
    pub receipt: Arc<v1::Receipt>,
}

/// Both windows.
#[derive(Clone, Default, PartialEq)]
pub struct Receipts {
    requests: SharedMap<RequestId, SeenRequest>,
    // Answered requests, in the order of their answers; the next to be forgotten first.
    answered: SharedQueue<(HubTime, RequestId)>,
    // The same by task, for late answers.
    by_task: PackedMap<TaskId, RequestId>,
    answered_bytes: u64,
    proposals: Proposals,
}

impl Receipts {
    /// The client's request of that id, if it is open or inside the window.
    pub fn request(&self, id: RequestId) -> Option<&SeenRequest> {
        self.requests.get(&id)
    }

    /// How a task was answered, if that is inside the window.
    pub fn answer_of(&self, task: TaskId) -> Option<(&SeenRequest, &SeenAnswer)> {
        let seen = self.requests.get(self.by_task.get(&task)?)?;
        Some((seen, seen.answer.as_ref()?))
    }

    /// The outcome of the proposal with that id, if it is inside the window.
    pub fn proposal(&self, id: RequestId) -> Option<ProposalOutcome> {
        self.proposals.get(id)
    }

    /// How many answered requests are remembered.
    pub fn answered_len(&self) -> usize {
        self.answered.len()
    }

    /// What remembered receipts cost, bytes.
    pub fn answered_bytes(&self) -> u64 {
        self.answered_bytes
    }

    /// How many proposals are remembered.
    pub fn proposals_len(&self) -> usize {
        self.proposals.len()
    }

    /// Some of the clients' requests, open ones too, others in each round.
    pub(super) fn sample(&self, round: u64) -> impl Iterator<Item = (RequestId, &SeenRequest)> {
        self.requests.sample(round).map(|(id, seen)| (*id, seen))
    }

    /// Answered requests, next to be forgotten first.
    pub(super) fn answered(&self) -> impl Iterator<Item = (RequestId, &SeenRequest, &SeenAnswer)> {
        self.answered.iter_from(0).filter_map(|(_, id)| {
            let seen = self.requests.get(id)?;
            Some((*id, seen, seen.answer.as_ref()?))
        })
    }

    /// Proposals, next to be forgotten first.
    pub(super) fn proposals(&self) -> impl Iterator<Item = &Proposal> {
        self.proposals.iter()
    }

    pub(super) fn open(&mut self, id: RequestId, task: TaskId, forum: ForumId, message: Option<MessageId>) {
        self.requests.insert(id, SeenRequest { task, forum, message, answer: None });
    }

    /// The request will never be answered: it is as if it had not been sent.
    pub(super) fn withdraw(&mut self, id: RequestId) {
        if self.requests.get(&id).is_some_and(|seen| seen.answer.is_none()) {
            self.requests.remove(&id);
        }
    }

    pub(super) fn answer(&mut self, id: RequestId, answer: SeenAnswer) {
        let Some(seen) = self.requests.get_mut(&id) else { return };
        self.answered_bytes += bytes(&answer);
        self.by_task.insert(seen.task, id);
        self.answered.push((answer.at, id));
        seen.answer = Some(answer);
    }

    /// Remembers a proposal that is not remembered.
    pub(super) fn remember(&mut self, at: HubTime, id: RequestId, made: ProposalOutcome) {
        self.proposals.push((at, id, made));
    }

    /// How many answered requests must go: all that is above the bounds, and of those that have lapsed at most
    /// `lapsed_max`.
    pub(super) fn answered_due(&self, now: HubTime, bounds: &Bounds, lapsed_max: usize) -> usize {
        let (mut kept, mut bytes_kept) = (self.answered.len() as u64, self.answered_bytes);
        let mut due = 0;
        for (at, id) in self.answered.iter_from(0) {
            let over = kept > bounds.receipts_max || bytes_kept > bounds.receipts_bytes_max;
            let lapsed = at.0.saturating_add(bounds.receipt_age_ms) <= now.0;
            if !over && (!lapsed || due >= lapsed_max) {
                break;
            }
            let answer = self.requests.get(id).and_then(|seen| seen.answer.as_ref());
            bytes_kept -= answer.map_or(0, bytes);
            kept -= 1;
            due += 1;
        }
        due
    }

    /// How old the oldest answer is that is remembered, milliseconds, where it is younger than it should be: others had to go for lack
    /// of room.
    pub(super) fn cut_short(&self, now: HubTime, bounds: &Bounds) -> Option<u64> {
        let (oldest, _) = self.answered.get(0)?;
        let age_ms = now.0.saturating_sub(oldest.0);
        let is_full = self.answered.len() as u64 >= bounds.receipts_max
            || self.answered_bytes + 8 * RECEIPT_OVERHEAD_BYTES > bounds.receipts_bytes_max;
        (is_full && age_ms < bounds.receipt_age_ms).then_some(age_ms)
    }

    /// How many proposals must go, by the same rule.
    pub(super) fn proposals_due(&self, now: HubTime, bounds: &Bounds, lapsed_max: usize) -> usize {
        let over = (self.proposals.len() as u64).saturating_sub(bounds.proposals_max);
        let lapsed = |(at, ..): &&Proposal| at.0.saturating_add(bounds.proposal_age_ms) <= now.0;
        let lapsed = self.proposals.iter().take(lapsed_max).take_while(lapsed).count();
        lapsed.max(usize::try_from(over).unwrap_or(usize::MAX))
    }

    /// Forgets the `count` oldest answered requests.
    pub(super) fn forget_answered(&mut self, count: usize) {
        for _ in 0..count {
            let Some((_, id)) = self.answered.get(0).copied() else { return };
            self.answered.drop_first();
            let Some(seen) = self.requests.remove(&id) else { continue };
            self.by_task.remove(&seen.task);
            self.answered_bytes -= seen.answer.as_ref().map_or(0, bytes);
        }
    }

    /// Forgets the `count` oldest proposals.
    pub(super) fn forget_proposals(&mut self, count: usize) {
        self.proposals.forget(count);
    }

    pub(super) fn check(&self, open: usize) -> Result<(), &'static str> {
        if self.requests.len() != self.answered.len() + open {
            return Err("a request is neither open nor answered");
        }
        if self.by_task.len() != self.answered.len() || self.answered().count() != self.answered.len() {
            return Err("the index of answered requests is wrong");
        }
        if !self.answered().zip(self.answered().skip(1)).all(|(a, b)| a.2.record < b.2.record) {
            return Err("answers are out of order");
        }
        if self.answered().map(|(_, _, answer)| bytes(answer)).sum::<u64>() != self.answered_bytes {
            return Err("the receipts' bytes are miscounted");
        }
        if !self.proposals.is_whole() {
            return Err("the index of proposals is wrong");
        }
        Ok(())
    }
}

/// What remembering this answer costs, bytes.
fn bytes(answer: &SeenAnswer) -> u64 {
    let text = |text: &Option<String>| text.as_ref().map_or(0, String::len) as u64;
    text(&answer.receipt.sid_json) + text(&answer.receipt.lid) + RECEIPT_OVERHEAD_BYTES
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_known_when_answers_are_forgotten_before_their_time() {
        let bounds = Bounds { receipts_max: 2, receipt_age_ms: 1_000, ..Bounds::STANDARD };
        let mut receipts = Receipts::default();
        for n in 1..=2_u8 {
            assert_eq!(receipts.cut_short(HubTime(500), &bounds), None);
            let (id, task) = (RequestId([n; 16]), TaskId::new(n.into()).unwrap());
            receipts.open(id, task, ForumId::new(1).unwrap(), None);
            let at = HubTime(100 * u64::from(n));
            let peer = PeerId::new(1).unwrap();
            receipts.answer(id, SeenAnswer { peer, record: task, proposal: id, at, receipt: Arc::default() });
        }
        assert_eq!(receipts.cut_short(HubTime(500), &bounds), Some(400));
        assert_eq!(receipts.cut_short(HubTime(1_100), &bounds), None, "it is as old as it should become");
    }
}
