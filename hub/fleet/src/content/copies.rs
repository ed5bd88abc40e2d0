//! Counts the copies of published files and shared images.

use loop_proto::ids::PeerId;
use loop_raft_store::machine::HubState;

use crate::placement::file_loss::Survivors;

/// Peers that shall have a file.
pub const COPIES_MIN: usize = 2;

/// How many files a peer is counted on for.
pub fn files_held(state: &HubState, peer: PeerId) -> u64 {
    state.uploads().count_held_by(peer) + state.manifest().held_by(peer).count() as u64
}

/// Counts the files of `peer` that fewer than `wanted` other peers keep that are connected, as far as there are so many. The count is made by the
/// returned function, which needs no lock on the state: there may be millions.
pub fn short_of_copies(state: &HubState, peer: PeerId, wanted: usize) -> impl FnOnce() -> u64 + use<> {
    let others = state.peers().filter(|other| other.id != peer && other.is_present());
    let survivors = Survivors::new(state, others.map(|other| other.id).collect(), wanted);
    let loss = survivors.loss_of(state, [peer].into());
    move || loss().short
}
