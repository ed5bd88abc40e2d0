//! Where the newest plan is shown.

use std::{collections::BTreeMap, time::Duration};

use loop_proto::ids::PeerId;
use parking_lot::Mutex;

use crate::placement::{
    balance::{Blocked, Step},
    space::Reservation,
};

/// The newest plan, for whoever asks.
#[derive(Default)]
pub struct PlanBoard {
    planned: Mutex<Option<Planned>>,
    /// The room that it keeps free for forums.
    pub(super) reservations: Mutex<BTreeMap<PeerId, Reservation>>,
}

/// A plan and what it took.
#[derive(Clone, Debug)]
pub struct Planned {
    /// What is due, most urgent first.
    pub steps: Vec<Step>,
    /// What is due and cannot be done.
    pub blocked: Blocked,
    /// How many copies of forums with a password are with others than trusted owners.
    pub exposed: usize,
    /// How long planning took.
    pub took: Duration,
}

impl PlanBoard {
    /// The newest plan; `None`: this hub does not lead, or not for long enough.
    pub fn newest(&self) -> Option<Planned> {
        self.planned.lock().clone()
    }

    /// A new plan was made.
    pub(super) fn show(&self, planned: Planned) {
        *self.planned.lock() = Some(planned);
    }

    /// This hub leads no more.
    pub(super) fn clear(&self) {
        *self.planned.lock() = None;
        self.reservations.lock().clear();
    }
}
