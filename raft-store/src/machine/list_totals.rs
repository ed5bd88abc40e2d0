//! Says how long the forums' lists are together, without a walk through the forums.

use super::state::HubState;

impl HubState {
    /// Returns how many edited messages have a hash of their text.
    pub fn edited_texts(&self) -> usize {
        self.forums.list_lengths().edits
    }

    /// Returns how many entries the lists of subscribers have.
    pub fn listed_subscribers(&self) -> usize {
        self.forums.list_lengths().subscribers
    }

    /// Returns whether the quota admits one more subscriber.
    pub fn has_room_for_subscriber(&self) -> bool {
        (self.listed_subscribers() as u64) < self.bounds.subscribers_max
    }
}
