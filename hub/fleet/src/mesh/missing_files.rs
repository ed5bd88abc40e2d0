//! The files that a connected peer has reported missing from its disk. Knows nothing of what is done about them.

use std::collections::BTreeSet;

use loop_proto::{
    archive::{PAGE_HASHES, hashes},
    content::ContentHash,
};

/// What one connection has reported.
#[derive(Default)]
pub(crate) struct MissingFiles {
    /// These have not been dealt with yet.
    pub reported: BTreeSet<ContentHash>,
    /// The peer was the last holder of these, so it cannot hand them over.
    pub lost: BTreeSet<ContentHash>,
}

impl MissingFiles {
    /// Takes a report of a peer that is counted on for `held` files. That number bounds what a lying peer can make the hub remember.
    pub fn add(&mut self, list: &[u8], held: u64) {
        let room = (held as usize + PAGE_HASHES).saturating_sub(self.reported.len());
        self.reported.extend(hashes(list).take(room));
    }
}
