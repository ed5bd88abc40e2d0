//! The results of the hubs' own proposals, stored for retries.
//!
//! Finds one among hundreds of thousands quickly, because each proposal is looked up before it is decided. In
//! a map of ids, that would wait for memory a dozen times, and take longer than everything else. So short
//! lists of hashes are searched. Does not know how long a result is stored.

use std::{collections::VecDeque, sync::Arc};

use loop_proto::ids::{ForumEpoch, ForumId, HubTime, RequestId, TaskId};

use super::{queue::SharedQueue, shared::hash};

/// When there are so many places to a part, on average, there will be twice as many parts.
const PART_FULL: usize = 64;

/// The outcome of a hub's proposal, which a retry gets again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProposalOutcome {
    /// A primary was moved.
    Move {
        /// The forum it led.
        forum: ForumId,
        /// The forum's new epoch.
        epoch: ForumEpoch,
    },
    /// A peer was invited.
    Invited {
        /// To hold which forum.
        forum: ForumId,
        /// The record that did.
        invitation: TaskId,
    },
    /// A replica was made to start again.
    Restarted {
        /// Of which forum.
        forum: ForumId,
        /// The record that did.
        record: u64,
    },
    /// A mark was put into a forum's stream.
    Audited {
        /// The forum.
        forum: ForumId,
        /// The mark.
        record: u64,
    },
}

/// When one was made, and its outcome.
pub(super) type Proposal = (HubTime, RequestId, ProposalOutcome);

/// Where a proposal is.
#[derive(Clone, Copy)]
struct Place {
    /// Of its id.
    hash: u32,
    /// How many there were before it, without the higher bits: far fewer are kept at once.
    number: u32,
}

/// Those that are kept.
#[derive(Clone)]
pub(super) struct Proposals {
    /// The next to be forgotten first.
    all: SharedQueue<Proposal>,
    /// The number of the first.
    first: u32,
    /// Where they are, in the same order, by the last bits of their hashes. The number of parts is a power of two.
    parts: Vec<Arc<VecDeque<Place>>>,
}

impl Default for Proposals {
    fn default() -> Self {
        Self { all: SharedQueue::default(), first: 0, parts: vec![Arc::default()] }
    }
}

/// Everything else follows from them.
impl PartialEq for Proposals {
    fn eq(&self, other: &Self) -> bool {
        self.all == other.all
    }
}

impl Proposals {
    pub fn len(&self) -> usize {
        self.all.len()
    }

    /// The outcome of the proposal with that id.
    pub fn get(&self, id: RequestId) -> Option<ProposalOutcome> {
        let hash = hash(&id);
        let alike = self.parts[self.part(hash)].iter().filter(|place| place.hash == hash);
        let mut all = alike.filter_map(|place| self.all.get(place.number.wrapping_sub(self.first) as usize));
        all.find(|(_, found, _)| *found == id).map(|(_, _, made)| *made)
    }

    /// All of them, the next to be forgotten first.
    pub fn iter(&self) -> impl Iterator<Item = &Proposal> {
        self.all.iter_from(0)
    }

    /// Keeps one that is not there.
    pub fn push(&mut self, proposal: Proposal) {
        let (_, id, _) = proposal;
        debug_assert_eq!(self.get(id), None);
        if self.all.len() == PART_FULL * self.parts.len() {
            self.divide();
        }
        let place = Place { hash: hash(&id), number: self.first.wrapping_add(self.all.len() as u32) };
        let part = self.part(place.hash);
        Arc::make_mut(&mut self.parts[part]).push_back(place);
        self.all.push(proposal);
    }

    /// Forgets the first `count`.
    pub fn forget(&mut self, count: usize) {
        for _ in 0..count {
            let Some((_, id, _)) = self.all.get(0) else { return };
            let part = self.part(hash(id));
            // Of its part it is the first, too.
            Arc::make_mut(&mut self.parts[part]).pop_front();
            self.all.drop_first();
            self.first = self.first.wrapping_add(1);
        }
    }

    /// Whether each is found where it is looked for, and forgotten in its turn.
    pub fn is_whole(&self) -> bool {
        let places: usize = self.parts.iter().map(|part| part.len()).sum();
        let is_in_order = |part: &Arc<VecDeque<Place>>| {
            part.iter().is_sorted_by_key(|place| place.number.wrapping_sub(self.first))
        };
        places == self.len()
            && self.parts.iter().all(is_in_order)
            && self.iter().all(|(_, id, made)| self.get(*id) == Some(*made))
    }

    fn part(&self, hash: u32) -> usize {
        hash as usize & (self.parts.len() - 1)
    }

    /// Makes two parts of each, by one more bit of the hashes.
    fn divide(&mut self) {
        let bit = self.parts.len();
        let mut parts = Vec::with_capacity(2 * bit);
        for set in [0, bit] {
            for part in &self.parts {
                let places = part.iter().copied().filter(|place| place.hash as usize & bit == set);
                parts.push(Arc::new(places.collect()));
            }
        }
        self.parts = parts;
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn proposal(number: u64) -> Proposal {
        let mut id = [0; 16];
        id[..8].copy_from_slice(&number.to_le_bytes());
        let forum = ForumId::new(1).unwrap();
        (HubTime(number), RequestId(id), ProposalOutcome::Audited { forum, record: number })
    }

    proptest! {
        #[test]
        fn a_proposal_is_found_until_it_is_forgotten_and_a_copy_stays_as_it_was(
            steps in prop::collection::vec((0..200_u64, 0..200_usize), 1..4),
        ) {
            let (mut proposals, mut first, mut next) = (Proposals::default(), 0_u64, 0_u64);
            let mut copies = Vec::new();
            for (pushed, forgotten) in steps {
                (next..next + pushed).for_each(|number| proposals.push(proposal(number)));
                next += pushed;
                copies.push((proposals.clone(), first..next));
                proposals.forget(forgotten);
                first = next.min(first + forgotten as u64);
                copies.push((proposals.clone(), first..next));
            }
            for (proposals, kept) in copies {
                prop_assert!(proposals.is_whole());
                prop_assert!(proposals.iter().copied().eq(kept.clone().map(proposal)));
                let is_gone = |number| proposals.get(proposal(number).1).is_none();
                prop_assert!((0..kept.start).chain(kept.end..next).all(is_gone));
            }
        }

        #[test]
        fn proposals_whose_hashes_are_alike_are_told_apart(
            sum: u64,
            firsts in prop::collection::btree_set(any::<u64>(), 1..40),
        ) {
            // Hashed is the first word times 31 and the second.
            let alike = |first: u64| {
                let second = sum.wrapping_sub(first.wrapping_mul(31));
                RequestId([first.to_le_bytes(), second.to_le_bytes()].concat().try_into().unwrap())
            };
            let mut proposals = Proposals::default();
            for first in &firsts {
                prop_assert_eq!(hash(&alike(*first)), hash(&alike(0)));
                let (at, _, made) = proposal(*first);
                proposals.push((at, alike(*first), made));
            }
            let is_found = |first: &u64| proposals.get(alike(*first)) == Some(proposal(*first).2);
            prop_assert!(firsts.iter().all(is_found));
        }
    }
}
