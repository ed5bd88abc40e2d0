//! Keeps a short stall from raising an alarm.
//!
//! When a machine or a disk stands still for a few seconds, visitors' requests wait and then succeed. A status that is asked for just
//! after that waits as they do. It is never changed, only delayed.

use std::time::Duration;

use tokio::time::Instant;

/// The group is looked at several times a second, so such a gap means that this process has stood still.
const GAP: Duration = Duration::from_secs(1);
/// A hub that has stood still needs this long to hear from the leader and from its peers again.
const AFTER_GAP: Duration = Duration::from_secs(3);
/// Trouble between the hubs has lasted one or two seconds when it is first seen, and must be reported within five.
const AFTER_TROUBLE: Duration = Duration::from_secs(1);

/// Knows whether trouble has only just begun.
#[derive(Default)]
pub(super) struct Stalls {
    /// This is the time of the last look, and whether the group had a problem then.
    last: Option<(Instant, bool)>,
    /// An urgent problem may still end unnoticed until this time.
    young_until: Option<Instant>,
}

impl Stalls {
    /// Notes whether the group has a problem now. Returns until when problems are too young to report.
    pub fn observe(&mut self, is_troubled: bool, now: Instant) -> Option<Instant> {
        let patience = match self.last.replace((now, is_troubled)) {
            Some((at, _)) if now - at > GAP => Some(AFTER_GAP),
            Some((_, false)) if is_troubled => Some(AFTER_TROUBLE),
            _ => None,
        };
        self.young_until =
            self.young_until.max(patience.map(|patience| now + patience)).filter(|until| now < *until);
        self.young_until
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_trouble_that_has_just_begun_or_follows_a_gap_is_waited_for() {
        let start = Instant::now();
        let mut stalls = Stalls::default();
        for (case, at_ms, is_troubled, until_ms) in [
            ("a hub starts without a leader", 0, true, None),
            ("it has one", 400, false, None),
            ("trouble begins", 800, true, Some(1800)),
            ("it goes on", 1700, true, Some(1800)),
            ("it has lasted", 1800, true, None),
            ("it is over", 2200, false, None),
            ("the process has stood still", 4700, true, Some(7700)),
        ] {
            let after = |ms| start + Duration::from_millis(ms);
            assert_eq!(stalls.observe(is_troubled, after(at_ms)), until_ms.map(after), "{case}");
        }
    }
}
