//! Finds published files and shared images, and counts their copies.

use loop_proto::{ids::PeerId, uploads::UploadName};
use loop_raft_store::machine::{ContentFile, HubState};

use crate::placement::file_loss::Survivors;

/// Peers that shall have a file.
pub const COPIES_MIN: usize = 2;

/// The file that is served at a path: a shared image, or else what an operator has published there.
pub fn file_at<'a>(state: &'a HubState, path: &str) -> Option<&'a ContentFile> {
    let image = UploadName::of_path(path).and_then(|(name, size)| state.uploads().get(name, size));
    image.or_else(|| state.manifest().get(path))
}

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
