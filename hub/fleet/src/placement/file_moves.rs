//! Where a file goes when it has to leave a peer that is short of space. Pure.

use std::{cmp::Reverse, collections::BTreeMap};

use loop_proto::{content::HOLDERS_MAX, ids::PeerId};
use loop_raft_store::machine::{ContentFile, HubState};

use super::space::{are_enough, owner_of};

/// A peer that can be counted on.
#[derive(Clone, Copy)]
pub enum Firm {
    /// It keeps its place among a file's holders, but its copy cannot be checked now.
    Away,
    /// It is connected, and takes so many bytes more.
    Here(u64),
}

/// How a file leaves a peer.
#[derive(Debug, PartialEq, Eq)]
pub struct FileMove {
    /// All of these must show the file first.
    pub keepers: Vec<PeerId>,
    /// Then each holder takes the place of the other, in this order. The last one replaces the peer that it leaves.
    pub holds: Vec<(PeerId, Option<PeerId>)>,
}

/// The peers that files can move to.
pub struct Targets<'a> {
    pub state: &'a HubState,
    pub firm: BTreeMap<PeerId, Firm>,
    /// How many holders a file should have.
    pub wanted: usize,
}

impl Targets<'_> {
    /// `None`: too few good copies would be left. `is_critical`: it may leave although nobody takes its place.
    pub fn plan(&self, file: &ContentFile, from: PeerId, is_critical: bool) -> Option<FileMove> {
        let others = file.holders.iter().copied().filter(|peer| *peer != from);
        let (staying, weak): (Vec<PeerId>, Vec<PeerId>) =
            others.partition(|peer| self.firm.contains_key(peer));
        let mut keepers = staying.clone();
        keepers.retain(|peer| matches!(self.firm[peer], Firm::Here(_)));
        let is_safe =
            |keepers: &[PeerId]| are_enough(keepers.iter().filter_map(|peer| self.state.peer(*peer)));

        let mut new = Vec::new();
        while staying.len() + new.len() < if is_safe(&keepers) { self.wanted } else { HOLDERS_MAX } {
            let Some(best) = self.best(file, &keepers) else { break };
            keepers.push(best);
            new.push(best);
        }
        // The log shortens only a full list of holders.
        let may_shorten = file.holders.len() == HOLDERS_MAX && (is_critical || staying.len() >= self.wanted);
        if !is_safe(&keepers) || new.is_empty() && !may_shorten {
            return None;
        }

        let last = (new.pop().unwrap_or(keepers[0]), Some(from));
        let places = (file.holders.len()..HOLDERS_MAX).map(|_| None).chain(weak.into_iter().map(Some));
        Some(FileMove { keepers, holds: new.into_iter().zip(places).chain([last]).collect() })
    }

    /// Takes the room that a move needs.
    pub fn reserve(&mut self, file: &ContentFile, planned: &FileMove) {
        for peer in planned.keepers.iter().filter(|peer| !file.holders.contains(peer)) {
            if let Some(Firm::Here(room)) = self.firm.get_mut(peer) {
                *room = room.saturating_sub(file.size);
            }
        }
    }

    /// The emptiest peer of another owner, or else of any.
    fn best(&self, file: &ContentFile, keepers: &[PeerId]) -> Option<PeerId> {
        let owner = |peer: PeerId| self.state.peer(peer).map(owner_of);
        let free =
            self.firm.iter().filter(|(peer, _)| !file.holders.contains(peer) && !keepers.contains(peer));
        let ranked = free.filter_map(|(peer, firm)| match *firm {
            Firm::Here(room) if room > file.size => {
                Some((keepers.iter().any(|keeper| owner(*keeper) == owner(*peer)), Reverse(room), *peer))
            }
            Firm::Here(_) | Firm::Away => None,
        });
        ranked.min().map(|(.., peer)| peer)
    }
}

#[cfg(test)]
mod tests {
    use loop_proto::{content::ContentHash, v1};

    use super::*;
    use crate::placement::balance::world::{World, peer};

    #[test]
    fn a_file_leaves_only_for_two_owners_who_are_there() {
        let mut world = World::new(0);
        ["x", "a", "a", "b", "c", "d"].into_iter().for_each(|owner| world.join(owner));
        // Peer 1 is short of space, and peer 6 is asleep.
        let holds = |holders: &[u32], here: &[u32], is_critical| {
            let here = here.iter().map(|id| (peer(*id), Firm::Here(10)));
            let targets = Targets {
                state: &world.state,
                firm: here.chain([(peer(6), Firm::Away)]).collect(),
                wanted: 3,
            };
            let holders = holders.iter().copied().map(peer).collect();
            let file = ContentFile {
                hash: ContentHash([1; 32]),
                size: 1,
                kind: v1::ContentType::Jpeg,
                holders,
                plain_hash: None,
            };
            let holds =
                targets.plan(&file, peer(1), is_critical).into_iter().flat_map(|planned| planned.holds);
            holds.map(|(to, from)| (to.get(), from.map_or(0, PeerId::get))).collect::<Vec<_>>()
        };
        assert_eq!(holds(&[1], &[2, 3, 4, 5], false), [(2, 0), (4, 0), (5, 1)]);
        assert_eq!(holds(&[1], &[2, 3], true), [], "one owner");
        assert_eq!(holds(&[1, 2, 6], &[2], true), [], "a sleeper's copy cannot be checked");
        assert_eq!(holds(&[1, 2, 6], &[2, 4], false), [(4, 1)]);
        assert_eq!(holds(&[1, 2, 3], &[4, 5], false), [(4, 2), (5, 1)], "unproven holders give way");
        assert_eq!(holds(&[1, 2, 4], &[2, 4], false), []);
        assert_eq!(holds(&[1, 2, 4], &[2, 4], true), [(2, 1)]);
    }
}
