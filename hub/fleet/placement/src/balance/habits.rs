//! Tells from its attendance whether a peer is a *sleeper*, which is switched off regularly, and when its *night* is.

use loop_proto::ids::HubTime;
use loop_raft_store::machine::Attendance;

/// Shorter absences are restarts, milliseconds.
const NIGHT_MIN_MS: u64 = 10_000;
/// A shorter absence counts only once it has been repeated, milliseconds.
const FIRST_NIGHT_MIN_MS: u64 = 60_000;
/// A sleeper is away for at least one part in so many of the time. A server with rare outages is no sleeper.
const AWAY_PART: u64 = 20;

/// When a sleeper is away.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Habit {
    pub night_ms: u64,
    /// When it last returned or, while it sleeps, when it is expected back. This is in the log's elapsed time.
    pub morning_ms: u64,
}

impl Habit {
    /// Returns the habit of a peer, if it is a sleeper.
    pub fn of(attendance: &Attendance, is_connected: bool, now: HubTime) -> Option<Self> {
        // The log learns of a return a moment after the planner does.
        let away_ms = attendance.away_ms(now);
        let night_ms = attendance.typical_absence_ms().or(away_ms.filter(|_| is_connected))?;
        let unfinished_ms = away_ms.filter(|_| !is_connected).unwrap_or(0);
        let known_ms = attendance.known_ms(now);
        let slept_ms = (known_ms - attendance.present_ms(now)).saturating_sub(unfinished_ms);
        let morning_ms = attendance.since.0.saturating_add(if attendance.connected { 0 } else { night_ms });

        let is_repeated = slept_ms > night_ms;
        let is_long = night_ms >= if is_repeated { NIGHT_MIN_MS } else { FIRST_NIGHT_MIN_MS };
        let is_frequent = slept_ms >= known_ms / AWAY_PART;
        let is_recent = night_ms >= now.0.saturating_sub(morning_ms) / AWAY_PART;
        (is_long && is_frequent && is_recent).then_some(Self { night_ms, morning_ms })
    }

    /// Returns whether both wake within half a night of each other.
    pub fn is_like(self, other: Self) -> bool {
        self.morning_ms.abs_diff(other.morning_ms) < self.night_ms.max(other.night_ms) / 2
    }
}
