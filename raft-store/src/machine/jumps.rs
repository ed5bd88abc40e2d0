//! The record of where the log's time has jumped, and how far it was set back.

use loop_proto::ids::HubTime;

/// The longest step of the log's time that counts as time that has passed. An idle leader proposes a command twice as often.
pub(super) const STEP_MAX_MS: u64 = 60_000;
/// Beyond this number, the two oldest jumps become one. That only makes things expire later.
pub(super) const JUMPS_MAX: usize = 64;

/// A span of the log's time that no hub has seen pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Jump {
    pub end_ms: u64,
    pub length_ms: u64,
}

/// A moment at which the log's time was set back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct StepBack {
    /// Messages with lower ids were begun before the step.
    pub next_message: u64,
    /// The log's time after the step, in seconds.
    pub to_s: u64,
    /// The ids of the messages that were still being typed, in ascending order. They get their dates when they are sent.
    pub unfinished: Vec<u32>,
}

impl StepBack {
    /// Returns whether the message got its date before this step.
    pub fn follows(&self, message: u32) -> bool {
        u64::from(message) < self.next_message && self.unfinished.binary_search(&message).is_err()
    }
}

/// How the log's time has parted from the time that has passed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Clock {
    /// The unconfirmed ones, oldest first.
    pub(super) jumps: Vec<Jump>,
    pub(super) set_back_ms: u64,
    pub(super) set_back_to: HubTime,
    /// The last `JUMPS_MAX` steps back, oldest first.
    pub(super) steps_back: Vec<StepBack>,
}

impl Clock {
    /// The sum of the unconfirmed jumps.
    pub fn unconfirmed_ms(&self) -> u64 {
        self.skipped_since(HubTime::default())
    }

    /// The longest of them.
    pub fn longest_jump_ms(&self) -> u64 {
        self.jumps.iter().map(|jump| jump.length_ms).max().unwrap_or(0)
    }

    /// The sum of all steps back. A time plus this is on a scale that never falls, as the leader's stamps and the times of scrubs are.
    pub const fn set_back_ms(&self) -> u64 {
        self.set_back_ms
    }

    /// Where the last step back ended.
    pub const fn set_back_to(&self) -> HubTime {
        self.set_back_to
    }

    /// How much of the time since `then` was jumped over.
    pub fn skipped_since(&self, then: HubTime) -> u64 {
        self.jumps.iter().map(|jump| jump.end_ms.saturating_sub(then.0).min(jump.length_ms)).sum()
    }

    pub(super) fn jump(&mut self, end: HubTime, length_ms: u64) {
        self.jumps.push(Jump { end_ms: end.0, length_ms });
        if self.jumps.len() > JUMPS_MAX {
            let oldest = self.jumps.remove(0);
            self.jumps[0].length_ms += oldest.length_ms;
        }
    }

    pub(super) fn remember(&mut self, step: StepBack) {
        self.steps_back.push(step);
        if self.steps_back.len() > JUMPS_MAX {
            self.steps_back.remove(0);
        }
    }

    /// Takes the step back out of the newest jumps.
    pub(super) fn set_back(&mut self, to: HubTime, by_ms: u64) {
        (self.set_back_ms, self.set_back_to) = (self.set_back_ms + by_ms, to);
        let mut left_ms = by_ms;
        for jump in self.jumps.iter_mut().rev() {
            let taken_ms = left_ms.min(jump.length_ms);
            *jump = Jump {
                end_ms: jump.end_ms.saturating_sub(taken_ms).min(to.0),
                length_ms: jump.length_ms - taken_ms,
            };
            left_ms -= taken_ms;
        }
        self.jumps.retain(|jump| jump.length_ms > STEP_MAX_MS);
    }
}
