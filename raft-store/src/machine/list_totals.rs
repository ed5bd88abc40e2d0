//! Says how long the forums' lists are together, without a walk through the forums.

use super::{state::HubState, subscribers::LISTED_MAX};

#[doc(hidden)]
impl HubState {
    /// Returns how many edited messages have a hash of their text.
    pub fn edited_texts(&self) -> usize {
        self.forums.list_lengths().edits
    }

    /// Returns how many entries the lists of subscribers have.
    pub fn listed_subscribers(&self) -> usize {
        self.forums.list_lengths().subscribers
    }

    /// Returns how many entries they can have. Only each forum's list has a limit of its own.
    pub fn listed_subscribers_max(&self) -> u64 {
        self.bounds.forums_max.saturating_mul(LISTED_MAX as u64)
    }
}
