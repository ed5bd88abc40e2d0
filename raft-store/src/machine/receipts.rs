//! Which requests were seen, and what their senders are told when they ask again.
//!
//! Owns two windows of memory: clients' requests, kept while their task is open and for a while after its answer, and
//! hubs' own proposals, kept for a hub's retries. Never knows what a request asks.

use loop_proto::ids::{ForumId, HubTime, MessageId, RequestId, TaskId};

pub use super::answered::{SeenAnswer, SeenRequest};
use super::{
    answered::{AnsweredQueue, Entry, follows_task},
    bounds::Bounds,
    packed::PackedMap,
    proposals::{Proposal, ProposalOutcome, Proposals},
    shared::SharedMap,
};

/// What a remembered request counts towards its quota besides its receipt's text. All releases must agree on this number.
const RECEIPT_OVERHEAD_BYTES: u64 = 200;

/// The most that one receipt counts: its `lid` has up to 64 characters, and its `sid` is a number.
const RECEIPT_BYTES_MAX: u64 = RECEIPT_OVERHEAD_BYTES + 4 * 64 + 12;

/// Hubs take posts until receipts fill this share of their quotas.
pub const POSTS_PERCENT: u64 = 90;
/// Deletions go on for longer, so that moderators can act in a flood. The rest is for writes that other hubs have just taken.
pub const REMOVALS_PERCENT: u64 = 95;

/// How long a writer waits if the room is taken by writes that have no receipt yet.
const UNANSWERED_WAIT_MS: u64 = 1000;

/// Both windows.
#[derive(Clone, Default)]
pub struct Receipts {
    /// Each request's number in `answered`. Open requests are listed too, for the samples, but their numbers mean nothing.
    numbers: SharedMap<RequestId, u32>,
    open: PackedMap<RequestId, SeenRequest>,
    answered: AnsweredQueue,
    /// The numbers of those answers that do not directly follow their tasks. The others are found by a binary search.
    by_task: PackedMap<TaskId, u32>,
    answered_bytes: u64,
    proposals: Proposals,
}

/// The other fields follow from these.
impl PartialEq for Receipts {
    fn eq(&self, other: &Self) -> bool {
        self.open == other.open && self.answered == other.answered && self.proposals == other.proposals
    }
}

impl Receipts {
    /// Returns whether the client's request is open or inside the window.
    pub(super) fn contains(&self, id: RequestId) -> bool {
        self.numbers.get(&id).is_some()
    }

    /// Returns a copy of the client's request, if it is open or inside the window.
    pub(super) fn get(&self, id: RequestId) -> Option<SeenRequest> {
        let number = *self.numbers.get(&id)?;
        self.open.get(&id).cloned().or_else(|| self.answered.get(number).map(Entry::into_request))
    }

    /// Returns a copy of the answer to a task of this forum, if it is inside the window.
    pub(super) fn get_answer(&self, forum: ForumId, task: TaskId) -> Option<SeenAnswer> {
        let entry = self.answered.get(self.number_of(task)?)?;
        (entry.seen.forum == forum).then_some(entry.answer)
    }

    fn number_of(&self, task: TaskId) -> Option<u32> {
        self.by_task.get(&task).copied().or_else(|| self.answered.find_next_answer(task))
    }

    /// The outcome of the proposal with that id, if it is inside the window.
    pub fn proposal(&self, id: RequestId) -> Option<ProposalOutcome> {
        self.proposals.get(id)
    }

    /// How many answered requests are remembered.
    pub fn answered_len(&self) -> usize {
        self.answered.len()
    }

    /// What remembered receipts count towards their quota, bytes.
    pub fn answered_bytes(&self) -> u64 {
        self.answered_bytes
    }

    /// How many proposals are remembered.
    pub fn proposals_len(&self) -> usize {
        self.proposals.len()
    }

    /// Some of the clients' requests, open ones too, others in each round.
    pub(super) fn sample(&self, round: u64) -> impl Iterator<Item = (RequestId, SeenRequest)> {
        self.numbers.sample(round).filter_map(|(id, _)| Some((*id, self.get(*id)?)))
    }

    /// Answered requests, next to be forgotten first.
    pub(super) fn answered(&self) -> impl Iterator<Item = (RequestId, SeenRequest, SeenAnswer)> {
        self.answered.iter().map(|entry| (entry.id, entry.seen, entry.answer))
    }

    /// Proposals, next to be forgotten first.
    pub(super) fn proposals(&self) -> impl Iterator<Item = &Proposal> {
        self.proposals.iter()
    }

    pub(super) fn open(&mut self, id: RequestId, task: TaskId, forum: ForumId, message: Option<MessageId>) {
        self.numbers.insert(id, 0);
        self.open.insert(id, SeenRequest { task, forum, message, answer: None });
    }

    /// The request will never be answered: it is as if it had not been sent.
    pub(super) fn withdraw(&mut self, id: RequestId) {
        if self.open.remove(&id).is_some() {
            self.numbers.remove(&id);
        }
    }

    pub(super) fn answer(&mut self, id: RequestId, answer: &SeenAnswer) {
        let Some(seen) = self.open.remove(&id) else { return };
        let number = self.answered.push(id, &seen, answer);
        self.numbers.insert(id, number);
        if !follows_task(&seen, answer) {
            self.by_task.insert(seen.task, number);
        }
        self.answered_bytes += bytes(answer);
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
        for Entry { answer, .. } in self.answered.iter() {
            let over = kept > bounds.receipts_max || bytes_kept > bounds.receipts_bytes_max;
            let lapsed = answer.at.0.saturating_add(bounds.receipt_age_ms) <= now.0;
            if !over && (!lapsed || due >= lapsed_max) {
                break;
            }
            bytes_kept -= bytes(&answer);
            kept -= 1;
            due += 1;
        }
        due
    }

    /// Returns how long it takes until enough answers have lapsed for another write. `None` means that there is room now.
    ///
    /// `under_way` counts the writes that are not in the log yet. All may fill only `percent` of each quota.
    pub(super) fn wait_for_room_ms(
        &self,
        now: HubTime,
        bounds: &Bounds,
        under_way: u64,
        percent: u64,
    ) -> Option<u64> {
        let share = |quota: u64| quota.saturating_mul(percent) / 100;
        let unanswered = self.open.len() as u64 + under_way + 1;
        let by_count = (self.answered.len() as u64 + unanswered).saturating_sub(share(bounds.receipts_max));
        let excess_bytes = (self.answered_bytes + unanswered * RECEIPT_BYTES_MAX)
            .saturating_sub(share(bounds.receipts_bytes_max));
        let must_lapse = by_count.max(excess_bytes.div_ceil(RECEIPT_OVERHEAD_BYTES));

        let position =
            usize::try_from(must_lapse.checked_sub(1)?).ok().filter(|at| *at < self.answered.len());
        let Some(last) = position.and_then(|at| self.answered.get(self.answered.number_at(at))) else {
            return Some(UNANSWERED_WAIT_MS);
        };
        let lapses_at = last.answer.at.0.saturating_add(bounds.receipt_age_ms);
        lapses_at.checked_sub(now.0).filter(|wait_ms| *wait_ms > 0)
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
            let Some(oldest) = self.answered.pop() else { return };
            self.numbers.remove(&oldest.id);
            self.by_task.remove(&oldest.seen.task);
            self.answered_bytes -= bytes(&oldest.answer);
        }
    }

    /// Forgets the `count` oldest proposals.
    pub(super) fn forget_proposals(&mut self, count: usize) {
        self.proposals.forget(count);
    }

    pub(super) fn check(&self, open: usize) -> Result<(), &'static str> {
        if self.open.len() != open || self.numbers.len() != self.answered.len() + open {
            return Err("a request is neither open nor answered");
        }

        let mut previous_record = None;
        let mut indexed_by_task = 0;
        let mut total_bytes = 0;
        for (position, Entry { id, seen, answer }) in self.answered.iter().enumerate() {
            let number = self.answered.number_at(position);
            let by_task = (!follows_task(&seen, &answer)).then_some(&number);
            if self.numbers.get(&id) != Some(&number) || self.by_task.get(&seen.task) != by_task {
                return Err("the index of answered requests is wrong");
            }
            if previous_record >= Some(answer.record) {
                return Err("answers are out of order");
            }
            previous_record = Some(answer.record);
            indexed_by_task += usize::from(by_task.is_some());
            total_bytes += bytes(&answer);
        }

        if indexed_by_task != self.by_task.len() {
            return Err("the index of answered requests is wrong");
        }
        if total_bytes != self.answered_bytes {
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
    use std::sync::Arc;

    use loop_proto::ids::PeerId;

    use super::*;

    #[test]
    #[rustfmt::skip]
    fn a_writer_waits_until_enough_answers_have_lapsed() {
        let mut receipts = Receipts::default();
        for n in 1..=3_u8 {
            let (id, task) = (RequestId([n; 16]), TaskId::new(n.into()).unwrap());
            receipts.open(id, task, ForumId::new(1).unwrap(), None);
            let at = HubTime(100 * u64::from(n));
            let peer = PeerId::new(1).unwrap();
            receipts.answer(id, &SeenAnswer { peer, record: task, proposal: id, at, receipt: Arc::default() });
        }
        // The three answers lapse at 2,100, 2,200 and 2,300 ms, and count 600 bytes.
        for (receipts_max, receipts_bytes_max, percent, under_way, now_ms, expected) in [
            (4,  9_000, 100, 0, 500,   None),
            (3,  9_000, 100, 0, 500,   Some(1_600)),
            (6,  9_000, 50,  0, 500,   Some(1_600)),
            (3,  9_000, 100, 0, 2_100, None),
            (3,  9_000, 100, 1, 2_100, Some(100)),
            (3,  9_000, 100, 3, 9_000, Some(UNANSWERED_WAIT_MS)),
            (99, 1_068, 100, 0, 500,   None),
            (99, 1_067, 100, 0, 500,   Some(1_600)),
            (99, 800,   100, 0, 500,   Some(1_700)),
        ] {
            let bounds = Bounds { receipts_max, receipts_bytes_max, receipt_age_ms: 2_000, ..Bounds::STANDARD };
            let wait_ms = receipts.wait_for_room_ms(HubTime(now_ms), &bounds, under_way, percent);
            assert_eq!(wait_ms, expected, "{receipts_max} {receipts_bytes_max} {under_way} {now_ms}");
        }
    }
}
