//! The files that a connected peer has reported missing from its disk, or back on it. Knows nothing of what is done about them.

use std::collections::BTreeSet;

use loop_proto::{
    archive::{PAGE_HASHES, hashes},
    content::ContentHash,
    v1,
};

/// So many returned files may wait in any case, because their peer may be counted on for none. It offers the others again later.
const RETURNED_MIN: usize = 1 << 16;

/// What one connection has reported.
#[derive(Default)]
pub(crate) struct MissingFiles {
    /// These have not been dealt with yet.
    pub reported: BTreeSet<ContentHash>,
    /// These are back, and have not been dealt with yet.
    pub returned: BTreeSet<ContentHash>,
    /// The peer was the last holder of these, so it cannot hand them over.
    pub lost: BTreeSet<ContentHash>,
}

impl MissingFiles {
    /// Takes a report of a peer that is counted on for `held` files. That number bounds what a lying peer can make the hub remember.
    pub fn add(&mut self, report: &v1::RowsReply, held: u64) {
        let files = hashes(&report.content);
        if report.kept {
            let room = (held as usize + RETURNED_MIN).saturating_sub(self.returned.len());
            for hash in files.take(room) {
                self.reported.remove(&hash);
                self.lost.remove(&hash);
                self.returned.insert(hash);
            }
        } else {
            let room = (held as usize + PAGE_HASHES).saturating_sub(self.reported.len());
            self.reported.extend(files.take(room));
        }
    }
}
