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
        .filter(|other| other.id != peer && other.stays() && other.is_present())
        .map(|other| other.id)
        .collect();
    let (published, images) = (state.manifest().clone(), state.uploads().clone());
    move || {
        let wanted = wanted.min(others.len()).max(1);
        let is_short = |file: &&ContentFile| {
            file.holders.iter().filter(|holder| others.contains(holder)).count() < wanted
        };
        published.held_by(peer).chain(images.held_by(peer)).filter(is_short).count() as u64
    }
}
