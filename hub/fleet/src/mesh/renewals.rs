//! Remembers which typing notices their authors have renewed lately, through whichever hub.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use tokio::time::Instant;

/// A typing notice is shown for so long after it was written or renewed.
pub const SHOWN_FOR: Duration = Duration::from_secs(10);
/// So many renewals are remembered at most. A notice whose renewal is dropped is written again by the next one.
const RENEWALS_MAX: usize = 65_536;

/// The renewals that still count.
#[derive(Default)]
pub(super) struct Renewals {
    /// When each notice ends, by its id.
    ends: BTreeMap<u32, Instant>,
    /// Each renewal with the end that it has set, the oldest first.
    in_order: VecDeque<(u32, Instant)>,
}

impl Renewals {
    /// Notes a renewal, and forgets those that no longer count.
    pub fn renew(&mut self, notice: u32, now: Instant) {
        while let Some(&(oldest, end)) = self.in_order.front()
            && (end <= now || self.in_order.len() >= RENEWALS_MAX)
        {
            self.in_order.pop_front();
            if self.ends.get(&oldest) == Some(&end) {
                self.ends.remove(&oldest);
            }
        }
        self.ends.insert(notice, now + SHOWN_FOR);
        self.in_order.push_back((notice, now + SHOWN_FOR));
    }

    /// Returns for how much longer a notice's last renewal counts.
    pub fn time_left(&self, notice: u32, now: Instant) -> Duration {
        self.ends.get(&notice).map_or(Duration::ZERO, |end| end.saturating_duration_since(now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_renewal_counts_and_older_ones_are_forgotten() {
        let start = Instant::now();
        let after = |seconds| start + Duration::from_secs(seconds);
        let mut renewals = Renewals::default();
        renewals.renew(1, start);
        renewals.renew(2, start);
        renewals.renew(1, after(4));
        renewals.renew(3, after(11));
        assert_eq!([1, 2, 3].map(|notice| renewals.time_left(notice, after(11)).as_secs()), [3, 0, 10]);
        assert_eq!(renewals.ends.len(), 2);

        (0..100_000).for_each(|notice| renewals.renew(notice, after(12)));
        assert_eq!((renewals.ends.len(), renewals.in_order.len()), (RENEWALS_MAX, RENEWALS_MAX));
    }
}
