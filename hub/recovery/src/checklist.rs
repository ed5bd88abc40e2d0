//! The messages that a state has fingerprints of, which a recovery ticks off as it finds their rows.
//!
//! There may be millions, so they are in a sorted list, which takes less than half the memory of a map.

use loop_proto::ids::ForumId;
use loop_raft_store::machine::{Fingerprint, KnownMessages};

/// A message with a fingerprint.
pub struct Expected {
    pub forum: ForumId,
    pub fingerprint: Fingerprint,
    pub is_found: bool,
}

/// The messages in the order of their ids.
pub struct Checklist(Vec<Expected>);

impl Checklist {
    pub fn new<'a>(forums: impl Iterator<Item = (ForumId, &'a KnownMessages)> + Clone) -> Self {
        let mut messages = Vec::with_capacity(forums.clone().map(|(_, known)| known.count()).sum());
        for (forum, known) in forums {
            messages.extend(known.messages().map(|&fingerprint| Expected {
                forum,
                fingerprint,
                is_found: false,
            }));
        }
        messages.sort_unstable_by_key(|message| message.fingerprint.id);
        Self(messages)
    }

    pub fn get(&self, id: u32) -> Option<&Expected> {
        let at = self.position(id)?;
        Some(&self.0[at])
    }

    /// Notes that a message was found, if it is on the list.
    pub fn tick(&mut self, id: u32) {
        if let Some(at) = self.position(id) {
            self.0[at].is_found = true;
        }
    }

    /// Returns the messages that were not found.
    pub fn missing(&self) -> impl Iterator<Item = &Expected> {
        self.0.iter().filter(|message| !message.is_found)
    }

    fn position(&self, id: u32) -> Option<usize> {
        self.0.binary_search_by_key(&id, |message| message.fingerprint.id).ok()
    }
}
