//! Says which peers hubs serve. A hub checks that once, in the `Hello` with which a peer begins to work.

use crate::v1::{Capability, Hello};

/// A peer of this version states these. Hubs of 1.0.0 look for all but the last one, and today's hubs only for the last one.
const CAPABILITIES: [Capability; 12] = [
    Capability::KeptInPages,
    Capability::NormalizedSearch,
    Capability::CompleteText,
    Capability::DraftedWrites,
    Capability::Scrub,
    Capability::SearchIndex,
    Capability::IndexCheck,
    Capability::Archive,
    Capability::Eviction,
    Capability::Idle,
    Capability::MatchingForums,
    Capability::FolderCheck,
];

/// Hubs refuse an older peer with this sentence, and with the code `FAILED_PRECONDITION`. On that code, such a peer keeps its data,
/// logs the sentence, and tries again. It cuts a sentence at 200 characters, and escapes quotation marks.
pub const TOO_OLD: &str = "this hub serves no peers older than release 1.0.0: upgrade loop-peer, and start it with the same data \
                           folder and options; its data is kept";

impl Hello {
    /// Returns a greeting that states all that hubs look for, and nothing about the peer itself.
    pub fn current() -> Self {
        let capabilities = CAPABILITIES.map(i32::from).to_vec();
        Self { in_parts: true, keeps_outdated: true, capabilities, ..Self::default() }
    }

    /// Returns whether hubs refuse the peer with [`TOO_OLD`]. Only its version tells, because 0.4.0 states the capabilities of 1.0.0.
    pub fn is_too_old(&self) -> bool {
        self.version.starts_with("0.")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peers_are_served_from_release_1_0_0_on() {
        for (version, is_too_old) in [("0.1.0", true), ("0.4.0", true), ("1.0.0", false), ("10.0.1", false)] {
            let hello = Hello { version: version.to_owned(), ..Hello::current() };
            assert_eq!(hello.is_too_old(), is_too_old, "{version}");
        }
    }

    #[test]
    fn a_peer_states_all_that_hubs_of_1_0_0_look_for() {
        assert!(Hello::current().capabilities.starts_with(&[1, 2, 3, 4, 5, 6, 7, 12, 30, 40, 41]));
    }

    #[test]
    fn an_old_peer_shows_the_whole_advice() {
        assert!(TOO_OLD.len() <= 200);
        assert_eq!(TOO_OLD.escape_debug().to_string(), TOO_OLD);
    }
}
