//! The group's time: that of most of its hubs' clocks, so that one wrong clock changes nothing. Pure but for the time that
//! passes.

use std::time::Duration;

use loop_proto::{breakage::Bug, time::millis};
use tokio::time::Instant;

/// A clock that is off by less is none that anybody need set, milliseconds.
const OFF_MS: u64 = 5_000;

/// How far the clock in the middle is ahead of this hub's own, which is one of `hubs`. `ahead`: how far the others' are that are
/// known. `None`: those are not most of them. Where two are in the middle, nobody knows which is right: the one nearer to the
/// log's time.
pub fn middle(own_ms: u64, ahead: impl IntoIterator<Item = i64>, hubs: usize, log_ms: u64) -> Option<i64> {
    let mut clocks: Vec<i64> = ahead.into_iter().chain([0]).collect();
    if clocks.len() * 2 <= hubs {
        return None;
    }
    clocks.sort_unstable();
    let (low, high) = (clocks[(clocks.len() - 1) / 2], clocks[clocks.len() / 2]);
    let from_log = |ahead| own_ms.saturating_add_signed(ahead).abs_diff(log_ms);
    Some(if from_log(low) <= from_log(high) { low } else { high })
}

/// Whether a clock that is so far from the middle should be set.
pub const fn is_off(ahead_ms: i64) -> bool {
    ahead_ms.unsigned_abs() >= OFF_MS
}

/// What the hub that leads stamps on commands. Never falls, and never stands still for long.
#[derive(Debug, Default)]
pub struct Stamps {
    /// A stamp, and when it was given.
    from: Option<(u64, Instant)>,
}

impl Stamps {
    /// The next stamp. `log_ms` is the log's time, `own_ms` this hub's clock, `group_ms` the group's time, if it is known.
    ///
    /// Where the log is ahead of the clocks, it goes on at half their pace until they have caught up. While the group's time is
    /// not known, as in the first moment after a start, it goes on from where it was.
    pub fn next(&mut self, log_ms: u64, own_ms: u64, group_ms: Option<u64>, now: Instant) -> u64 {
        if Bug::TimeFalls.is_on() {
            return own_ms;
        }
        let (from_ms, since) = *self.from.get_or_insert((log_ms, now));
        let passed = now.duration_since(since);
        let after = |passed: Duration| from_ms.saturating_add(millis(passed));
        let least = log_ms.max(after(passed / 2));
        let wanted = match group_ms {
            Some(group_ms) => group_ms,
            None if log_ms == 0 => own_ms,
            None => own_ms.min(after(passed)),
        };
        // Where it only creeps on, it is counted from where that began: a step of less than a millisecond must not be lost.
        if wanted.max(log_ms) > after(passed / 2) {
            self.from = Some((wanted.max(log_ms), now));
        }
        wanted.max(least)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: i64 = 86_400_000;
    const NOW: u64 = 1_700_000_000_000;

    #[test]
    fn one_wrong_clock_of_three_is_outvoted_wherever_it_is() {
        let middle = |own_ms: u64, ahead: &[i64]| {
            let ahead = middle(own_ms, ahead.iter().copied(), 3, NOW);
            ahead.map(|ahead| own_ms.saturating_add_signed(ahead))
        };
        assert_eq!(middle(NOW, &[3, 365 * DAY]), Some(NOW + 3));
        assert_eq!(middle(NOW + 365 * DAY as u64, &[-365 * DAY, -365 * DAY + 2]), Some(NOW + 2));
        assert_eq!(middle(NOW - DAY as u64, &[DAY, DAY + 2]), Some(NOW));
        assert_eq!(middle(NOW, &[]), None, "alone of three it knows nothing");
        // The third is down: the one that the log goes on from.
        assert_eq!(middle(NOW + DAY as u64, &[-DAY + 7]), Some(NOW + 7));
        assert_eq!(middle(NOW - DAY as u64, &[DAY]), Some(NOW));
    }

    #[test]
    fn a_group_of_one_goes_by_its_own_clock() {
        assert_eq!(middle(NOW, [], 1, 0), Some(0));
    }

    #[tokio::test(start_paused = true)]
    async fn stamps_follow_the_group_and_never_stand_still_where_the_log_is_ahead_of_it() {
        let mut stamps = Stamps::default();
        let mut clock = NOW;
        assert_eq!(stamps.next(0, clock, Some(clock), Instant::now()), NOW);
        // The group was set back by an hour; many commands come in each millisecond.
        clock -= 3_600_000;
        let mut last = NOW;
        for _ in 0..10_000 {
            tokio::time::advance(Duration::from_micros(500)).await;
            clock += 1;
            let stamp = stamps.next(last, clock, Some(clock), Instant::now());
            assert!(stamp >= last);
            last = stamp;
        }
        assert_eq!(last, NOW + 2_500, "half of five seconds");
    }

    #[tokio::test(start_paused = true)]
    async fn a_new_leader_that_has_heard_nobody_does_not_jump_by_its_own_clock() {
        let mut stamps = Stamps::default();
        let ahead = NOW + 365 * DAY as u64;
        assert_eq!(stamps.next(NOW, ahead, None, Instant::now()), NOW);
        tokio::time::advance(Duration::from_millis(100)).await;
        assert_eq!(stamps.next(NOW, ahead + 100, None, Instant::now()), NOW + 100);
        assert_eq!(stamps.next(NOW + 100, ahead + 100, Some(NOW + 8_000), Instant::now()), NOW + 8_000);
    }
}
