//! Counts shared images and published files that are out of reach, or on no anchor.

use std::collections::BTreeSet;

use loop_hub_fleet::placement::loss::Unarchived;
use loop_proto::ids::PeerId;
use loop_raft_store::machine::{ContentFile, HubState, Peer, PeerState};

/// What a walk over all of them has found. An image counts once, for both of its sizes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct FileCensus {
    /// No anchor that is connected has them.
    pub without_anchor: u64,
    /// All their peers are away.
    pub unreachable: u64,
    /// All their peers were removed.
    pub lost: u64,
    /// Bytes of those that no anchor holds.
    pub volunteer_only_bytes: u64,
    /// Bytes of the unreachable ones.
    pub unreachable_bytes: u64,
    pub unarchived: Unarchived,
    /// The peers that are being drained, with their numbers of files, if no other peer can take any of these.
    pub stuck_drains: Vec<(PeerId, u64)>,
    pub is_finished: bool,
}

/// The peers, as they matter to a census.
pub(super) struct Holders {
    connected: BTreeSet<PeerId>,
    removed: BTreeSet<PeerId>,
    anchors: BTreeSet<PeerId>,
    /// These are the connected volunteers that run on the machine of a hub.
    beside_hubs: BTreeSet<PeerId>,
}

impl Holders {
    pub fn new(state: &HubState, connected: BTreeSet<PeerId>, beside_hubs: &BTreeSet<PeerId>) -> Self {
        let those =
            |are: fn(&Peer) -> bool| state.peers().filter(|peer| are(peer)).map(|peer| peer.id).collect();
        Self {
            beside_hubs: &(beside_hubs & &connected) - &those(Peer::is_anchor),
            connected,
            removed: those(|peer| peer.state == PeerState::Removed),
            anchors: those(Peer::is_anchor),
        }
    }
}

impl FileCensus {
    /// Counts those of the files that a volunteer's copy of the archive leaves out.
    pub fn count_unarchived(&mut self, files: &[&ContentFile], peers: &Holders, state: &HubState) {
        for same in files.chunk_by(|one, other| one.hash == other.hash) {
            self.unarchived.count_file(state, same[0], &peers.connected);
            let volunteers = same[0].holders.iter().filter(|peer| !peers.anchors.contains(peer));
            let mut connected = volunteers.filter(|peer| peers.connected.contains(peer)).peekable();
            let is_only_beside_hubs =
                connected.peek().is_some() && connected.all(|peer| peers.beside_hubs.contains(peer));
            self.unarchived.beside_hubs += u64::from(is_only_beside_hubs && !state.archives_file(same[0]));
        }
    }

    /// Counts a published file, or the sizes of an image.
    pub fn count(&mut self, files: &[&ContentFile], peers: &Holders) {
        let lacks =
            |holder: &dyn Fn(&PeerId) -> bool| files.iter().any(|file| !file.holders.iter().any(holder));
        if lacks(&|peer| !peers.removed.contains(peer)) {
            self.lost += 1;
            return;
        }
        // A published file is given twice.
        for file in files.chunk_by(|one, other| one.hash == other.hash).map(|same| same[0]) {
            let unless_on = |peers: &BTreeSet<PeerId>| {
                if file.holders.iter().any(|peer| peers.contains(peer)) { 0 } else { file.size }
            };
            self.volunteer_only_bytes += unless_on(&peers.anchors);
            self.unreachable_bytes += unless_on(&peers.connected);
        }
        self.unreachable += u64::from(lacks(&|peer| peers.connected.contains(peer)));
        let is_live_anchor = |peer: &PeerId| peers.anchors.contains(peer) && peers.connected.contains(peer);
        self.without_anchor += u64::from(!peers.anchors.is_empty() && lacks(&is_live_anchor));
    }
}
