//! What is known of records that a forum's serving copies lack, and that the log no longer has. Never knows the forum.
//!
//! A gap opens when a copy that missed records is the best that is left. The forum's other copies become *donors*: they are outdated,
//! and are neither replaced nor removed while they may have something that the serving ones lack.

use std::collections::BTreeMap;

use loop_proto::ids::{HubTime, PeerId, TaskId};

/// One forum's gap.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gap {
    /// The assignment that opened it, or widened it last.
    pub record: TaskId,
    /// When it first opened.
    pub since: HubTime,
    /// How many messages are missing. `None`: they were not counted.
    pub missing: Option<u64>,
    /// A complete donor serves by now. The gap stays until its messages were verified, so that a false copy replaces no other.
    pub is_covered: bool,
    /// Whose outdated copies may have some of what is missing.
    pub donors: BTreeMap<PeerId, Donor>,
}

impl Gap {
    /// Whether messages were counted as missing.
    pub fn lacks_messages(&self) -> bool {
        self.missing.is_some_and(|missing| missing > 0)
    }

    /// Whether a copy may return that has more than messages: subscriptions and the forum's own row cannot be merged.
    pub fn has_complete_donor(&self) -> bool {
        self.donors.values().any(|donor| *donor == Donor::Complete)
    }
}

/// What a donor has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Donor {
    /// A confirmed copy that has missed no record: once it has caught up with the log, it serves in place of all others.
    Complete,
    /// A copy with gaps of its own, or one that nobody has compared. Only messages that the hubs can verify are taken from it.
    Partial,
}
