//! What the loss of some peers would cost in files. Pure.
//!
//! "Safe to switch off", `loop-peer leave`, `hubctl peer drain` and the warning about limits of traffic are views of [`Survivors::cost`].

use std::collections::{BTreeMap, BTreeSet};

use loop_proto::{content::ContentHash, ids::PeerId};
use loop_raft_store::machine::{ContentFile, HubState, Upload};

use super::space::{Space, Watermark};

/// How full a peer may get by a file that has too few copies. A restricted image can go to few peers, so it may use their reserve.
pub(crate) const fn urgent_mark(is_restricted: bool) -> Watermark {
    if is_restricted { Watermark::Full } else { Watermark::High }
}

/// What a peer that takes files has room for.
#[derive(Clone, Copy)]
pub(crate) struct Room {
    pub image_bytes: u64,
    /// `None`: it has no limit.
    pub space: Option<Space>,
}

/// The connected peers that would be left.
#[derive(Default)]
pub(crate) struct Survivors {
    connected: BTreeSet<PeerId>,
    /// Those that hold files, and are not being drained themselves.
    staying: BTreeSet<PeerId>,
    /// Those of the staying ones that may have restricted images.
    trusted: BTreeSet<PeerId>,
    /// How many of them should have each file, as far as there are so many.
    wanted: usize,
    /// Those that take more files.
    pub rooms: BTreeMap<PeerId, Room>,
    /// Files that nobody can give to them.
    pub lost: BTreeSet<ContentHash>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Published,
    Image,
    RestrictedImage,
}

impl Kind {
    pub fn of_image(state: &HubState, image: &Upload) -> Self {
        if state.needs_trusted_peer(Some(image)) { Self::RestrictedImage } else { Self::Image }
    }
}

/// How far a file is from having enough copies on the survivors.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Handover {
    Done,
    Possible,
    Stuck,
}

/// The cost for one file.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Cost {
    is_reachable: bool,
    handover: Handover,
}

/// The cost for all files of the peers.
#[derive(Default)]
pub(crate) struct FileLoss {
    /// Files that no survivor has.
    pub unreachable: u64,
    /// Files that too few survivors have.
    pub short: u64,
    /// Those of the short ones that no survivor can get.
    stuck: u64,
}

impl FileLoss {
    pub(super) fn add(&mut self, cost: &Cost) {
        self.short += u64::from(cost.handover != Handover::Done);
        self.stuck += u64::from(cost.handover == Handover::Stuck);
    }

    /// Returns how many files cannot move. That is known only when all others have moved, and is 0 until then.
    pub fn finally_stuck(&self) -> u64 {
        if self.stuck == self.short { self.stuck } else { 0 }
    }
}

impl Survivors {
    /// At first none of them is known to have room.
    pub fn new(state: &HubState, connected: BTreeSet<PeerId>, wanted: usize) -> Self {
        let stays =
            |id: &PeerId| state.peer(*id).is_some_and(|peer| peer.stays()) && !state.is_archive_only(*id);
        let staying: BTreeSet<PeerId> = connected.iter().copied().filter(stays).collect();
        let trusted = staying.iter().copied().filter(|peer| state.is_trusted(*peer)).collect();
        Self { connected, staying, trusted, wanted, ..Self::default() }
    }

    /// Adds up the files of the peers in `without`. The returned function does that, and needs no lock on the state: there may be millions.
    pub fn loss_of(self, state: &HubState, without: BTreeSet<PeerId>) -> impl FnOnce() -> FileLoss + use<> {
        let published = state.manifest().clone();
        let images = state.uploads().clone();
        let state = state.holders_only();
        move || {
            let mut loss = FileLoss::default();
            let mut unreachable = BTreeSet::new();
            let mut add = |file: &ContentFile, kind| {
                let cost = self.cost(file, kind);
                unreachable.extend((!cost.is_reachable).then_some(file.hash));
                loss.add(&cost);
            };
            for peer in without {
                published.held_by(peer).for_each(|file| add(file, Kind::Published));
                for image in images.of_holder(peer) {
                    let kind = Kind::of_image(&state, image);
                    let held = image.files().into_iter().filter(|file| file.holders.contains(&peer));
                    held.for_each(|file| add(file, kind));
                }
            }
            FileLoss { unreachable: unreachable.len() as u64, ..loss }
        }
    }

    pub(super) fn cost(&self, file: &ContentFile, kind: Kind) -> Cost {
        let is_restricted = kind == Kind::RestrictedImage;
        let allowed = if is_restricted { &self.trusted } else { &self.staying };
        let copies = file.holders.iter().filter(|holder| allowed.contains(holder)).count();
        let takes = |(peer, room): (&PeerId, &Room)| {
            allowed.contains(peer)
                && !file.holders.contains(peer)
                && (kind == Kind::Published || room.image_bytes >= file.size)
                && room.space.is_none_or(|space| space.fits(file.size, urgent_mark(is_restricted)))
        };
        let handover = if copies >= self.wanted.min(allowed.len()).max(1) {
            Handover::Done
        } else if !self.lost.contains(&file.hash) && self.rooms.iter().any(takes) {
            Handover::Possible
        } else {
            Handover::Stuck
        };
        Cost { is_reachable: file.holders.iter().any(|holder| self.connected.contains(holder)), handover }
    }
}

#[cfg(test)]
mod tests {
    use Handover::{Done, Possible, Stuck};
    use Kind::{Image, Published, RestrictedImage};
    use loop_proto::v1;

    use super::{super::balance::world::peer, *};

    #[test]
    fn the_cost_of_a_file_follows_its_other_holders_and_the_room_that_is_left() {
        // Peer 1 is lost. Peer 2 is an anchor of 1,000 bytes, 3 is a full volunteer, 4 is being drained, and 5 is asleep.
        for (case, others, kind, used, image_bytes, is_reachable, handover) in [
            ("two copies stay", vec![2, 3], Image, 0, 99, true, Done),
            ("the anchor has room", vec![3], Image, 700, 99, true, Possible),
            ("the planner keeps the anchor's reserve", vec![3], Image, 745, 99, true, Stuck),
            ("only a holder has room", vec![2], Image, 0, 99, true, Stuck),
            ("a sleeper does not count", vec![5], Image, 0, 99, false, Possible),
            ("a draining peer only serves", vec![3, 4], Image, 0, 99, true, Possible),
            ("no room for images", vec![], Image, 0, 9, false, Stuck),
            ("published files have their own room", vec![], Published, 0, 9, false, Possible),
            ("a restricted image uses the reserve", vec![], RestrictedImage, 745, 99, false, Possible),
            ("there is only one trusted peer", vec![2], RestrictedImage, 0, 99, true, Done),
        ] {
            let room = Room { image_bytes, space: Some(Space::new(used, 0, 1000, true)) };
            let survivors = Survivors {
                connected: [2, 3, 4].map(peer).into(),
                staying: [2, 3].map(peer).into(),
                trusted: [peer(2)].into(),
                wanted: 2,
                rooms: [(peer(2), room)].into(),
                lost: BTreeSet::new(),
            };
            let holders = others.into_iter().chain([1]).map(peer).collect();
            let file = ContentFile {
                hash: ContentHash([1; 32]),
                size: 10,
                kind: v1::ContentType::Jpeg,
                holders,
                plain_hash: None,
            };
            assert_eq!(survivors.cost(&file, kind), Cost { is_reachable, handover }, "{case}");
        }
    }
}
