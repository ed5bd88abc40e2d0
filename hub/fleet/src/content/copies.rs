//! Counts the copies of published files and shared images.

use std::collections::BTreeSet;

use loop_proto::ids::PeerId;
use loop_raft_store::machine::{ContentFile, HubState};

/// Peers that shall have a file.
pub const COPIES_MIN: usize = 2;

/// How many files a peer is counted on for.
pub fn files_held(state: &HubState, peer: PeerId) -> u64 {
    state.uploads().count_held_by(peer) + state.manifest().held_by(peer).count() as u64
}

/// Counts the files of `peer` that fewer than `wanted` other peers keep that are connected, as far as there are so many. The count is made by the
/// returned function, which needs no lock on the state: there may be millions.
pub fn short_of_copies(state: &HubState, peer: PeerId, wanted: usize) -> impl FnOnce() -> u64 + use<> {
    let others: BTreeSet<PeerId> = state
        .peers()
        .filter(|other| {
            other.id != peer && other.stays() && other.is_present() && !state.is_archive_only(other.id)
        })
        .map(|other| other.id)
        .collect();
    let trusted: BTreeSet<PeerId> = others.iter().copied().filter(|other| state.is_trusted(*other)).collect();
    let (published, images, state) =
        (state.manifest().clone(), state.uploads().clone(), state.holders_only());
    move || {
        let is_short = |file: &ContentFile, takers: &BTreeSet<PeerId>| {
            let held = file.holders.iter().filter(|holder| takers.contains(holder)).count();
            file.holders.contains(&peer) && held < wanted.min(takers.len()).max(1)
        };
        let of_images = images.of_holder(peer).map(|image| {
            let takers = if state.needs_trusted_peer(Some(image)) { &trusted } else { &others };
            image.files().into_iter().filter(|file| is_short(file, takers)).count()
        });
        (published.held_by(peer).filter(|file| is_short(file, &others)).count() + of_images.sum::<usize>())
            as u64
    }
}
