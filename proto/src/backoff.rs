//! Exponential back-off: the pause before a retry doubles with each failure, up to a limit.

use std::time::Duration;

/// The pauses of one kind of retry. It has no state, so it can be a constant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backoff {
    /// This is the pause after the first failure.
    pub first: Duration,
    /// No pause is longer than this.
    pub longest: Duration,
}

impl Backoff {
    /// Returns a back-off whose pauses grow from `first` to `longest`.
    pub const fn new(first: Duration, longest: Duration) -> Self {
        Self { first, longest }
    }

    /// Returns the pause after this many failures in a row.
    pub fn after(self, failures: u32) -> Duration {
        let factor = 2_u32.saturating_pow(failures.saturating_sub(1));
        self.first.saturating_mul(factor).min(self.longest)
    }

    /// Returns the pause that follows another one. The first pause follows a pause of zero.
    pub fn next(self, previous: Duration) -> Duration {
        previous.saturating_mul(2).max(self.first).min(self.longest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BACKOFF: Backoff = Backoff::new(Duration::from_secs(2), Duration::from_secs(10));

    #[test]
    fn pauses_double_up_to_the_longest() {
        let by_count = [0, 1, 2, 3, 4, u32::MAX].map(|failures| BACKOFF.after(failures).as_secs());
        assert_eq!(by_count, [2, 2, 4, 8, 10, 10]);
        let by_previous =
            [0, 2, 8, u64::MAX].map(|seconds| BACKOFF.next(Duration::from_secs(seconds)).as_secs());
        assert_eq!(by_previous, [2, 4, 10, 10]);
    }
}
