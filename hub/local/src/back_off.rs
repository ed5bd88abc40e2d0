//! Decides how long a process that has ended waits for its next start.

use std::time::Duration;

use loop_proto::backoff::Backoff;
use tokio::time::Instant;

/// The first wait is short, because most processes end only once. Each further one is twice as long.
pub const FIRST_WAIT: Duration = Duration::from_secs(1);
const BACKOFF: Backoff = Backoff::new(FIRST_WAIT, Duration::from_secs(30));

/// A process that has run for this long gets the first wait again.
pub const STEADY_AFTER: Duration = Duration::from_secs(60);

/// The waits of one process.
pub struct BackOff {
    started: Instant,
    last_wait: Duration,
}

impl BackOff {
    pub fn new(now: Instant) -> Self {
        Self { started: now, last_wait: Duration::ZERO }
    }

    /// Records that the process has been started again.
    pub fn note_start(&mut self, now: Instant) {
        self.started = now;
    }

    /// Returns the wait before the next start of a process that has ended at `now`.
    pub fn next_wait(&mut self, now: Instant) -> Duration {
        let was_steady = now.duration_since(self.started) >= STEADY_AFTER;
        self.last_wait = if was_steady { FIRST_WAIT } else { BACKOFF.next(self.last_wait) };
        self.last_wait
    }
}
