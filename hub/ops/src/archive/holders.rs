//! Which peers the archive is written to. Pure.

use std::collections::BTreeSet;

use loop_proto::ids::PeerId;

/// Each copy costs the leader its own snapshots. Five outlast several volunteers who sleep or lie.
const HOLDERS_MAX: usize = 5;

/// A connected peer that could keep a copy.
#[derive(Clone, Debug)]
pub(super) struct Candidate {
    pub peer: PeerId,
    pub owner: String,
    pub is_archive_only: bool,
    pub standing: Standing,
}

/// How it has done so far, the best first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Standing {
    Written,
    HasOlderCopy,
    New,
    Failing,
}

/// Prefers peers that work, then archive-only peers, whose copies are complete, then different owners.
///
/// An archive-only peer that has failed is chosen in addition. No volunteer can replace it, and only another attempt ends a failure.
pub(super) fn choose(mut candidates: Vec<Candidate>) -> BTreeSet<PeerId> {
    let (mut chosen, mut owners) = (BTreeSet::new(), BTreeSet::new());
    while chosen.len() < HOLDERS_MAX {
        let rank = |one: &Candidate| {
            (
                one.standing == Standing::Failing,
                !one.is_archive_only,
                owners.contains(&one.owner),
                one.standing,
                one.peer,
            )
        };
        let Some(best) = (0..candidates.len()).min_by_key(|at| rank(&candidates[*at])) else { break };
        let best = candidates.swap_remove(best);
        chosen.insert(best.peer);
        owners.insert(best.owner);
    }

    let to_retry = candidates.iter().filter(|one| one.is_archive_only && one.standing == Standing::Failing);
    chosen.extend(to_retry.map(|one| one.peer));
    chosen
}

#[cfg(test)]
mod tests {
    use super::{Standing::*, *};

    fn candidate(id: u32, owner: &str, is_archive_only: bool, standing: Standing) -> Candidate {
        Candidate { peer: PeerId::new(id).unwrap(), owner: owner.to_owned(), is_archive_only, standing }
    }

    #[test]
    fn an_archive_only_peer_is_tried_again_while_five_volunteers_have_copies() {
        let volunteers = (2..=6).map(|id| candidate(id, &id.to_string(), false, Written));
        let failing = [candidate(7, "a", true, Failing), candidate(8, "b", false, Failing)];
        let chosen = choose(volunteers.chain(failing).collect());
        assert!(chosen.iter().map(|peer| peer.get()).eq(2..=7), "{chosen:?}");
    }

    #[test]
    fn a_sixth_peer_takes_a_place_only_if_it_is_better() {
        for (fifth, sixth, left_out) in [
            (candidate(6, "e", false, Written), candidate(1, "f", false, HasOlderCopy), 1),
            (candidate(6, "e", false, Failing), candidate(1, "2", false, New), 6),
            (candidate(6, "2", false, Written), candidate(1, "f", false, New), 6),
            (candidate(6, "e", false, Written), candidate(1, "f", true, New), 6),
            (candidate(6, "e", false, Written), candidate(1, "2", true, New), 2),
        ] {
            let four = (2..=5).map(|id| candidate(id, &id.to_string(), false, Written));
            let chosen = choose(four.chain([fifth, sixth]).collect());
            assert!(chosen.len() == 5 && chosen.iter().all(|peer| peer.get() != left_out), "{chosen:?}");
        }
    }
}
