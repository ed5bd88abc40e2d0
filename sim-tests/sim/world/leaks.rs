//! The rule that no private text is in anything that a volunteer receives or stores.
//!
//! Each private text has a marker, which no encoding of forms or markup changes. The rule looks for it in every byte that a peer reads
//! from the network, and in every file of its folder. So it needs to know nothing of records, copies or the cipher.

use std::{fs, ops::RangeFrom, path::Path};

use super::{Failure, World};

/// The rule's name, as a failure gives it.
const RULE: &str = "nothing private reaches a volunteer";
/// Every private text has this word, and no public one does.
pub const MARKER: &str = "betweenus";

impl World {
    /// Applies the rule to these peers from now on. The peers before them are trusted.
    pub(super) fn forbid_leaks_to(&mut self, volunteers: RangeFrom<usize>) {
        self.leaks_forbidden_to = volunteers.start..self.peers.len();
        for peer in &self.peers {
            peer.machine.net().watch_for(MARKER.as_bytes());
        }
    }

    /// Fails if a volunteer has received a private text, or stores one now.
    pub(super) fn look_for_leaks(&self) -> Result<(), Failure> {
        for peer in self.leaks_forbidden_to.clone() {
            if self.has_received_private_text(peer) {
                return Err(Failure(format!("{RULE}: {} has received some", self.peer_name(peer))));
            }
            if self.stores_private_text(peer) {
                return Err(Failure(format!("{RULE}: {} stores some", self.peer_name(peer))));
            }
        }
        Ok(())
    }

    /// Whether a peer has read a private text from the network since the rule was applied.
    pub(super) fn has_received_private_text(&self, peer: usize) -> bool {
        self.peers[peer].machine.net().has_read_marker()
    }

    /// Whether any file of a peer has a private text, be it in a free page of its database.
    pub(super) fn stores_private_text(&self, peer: usize) -> bool {
        has_marker(&self.peers[peer].folder)
    }
}

fn has_marker(path: &Path) -> bool {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().any(|entry| has_marker(&entry.path())),
        Err(_) => fs::read(path).is_ok_and(|bytes| memchr::memmem::find(&bytes, MARKER.as_bytes()).is_some()),
    }
}
