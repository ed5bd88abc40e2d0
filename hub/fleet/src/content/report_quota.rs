//! Limits the log writes that a peer causes by reporting files as missing or as back.

use std::time::Duration;

use tokio::time::Instant;

const PERIOD: Duration = Duration::from_secs(24 * 3600);
/// A disk can be unmounted and mounted again three times in a period.
const CHANGES_PER_FILE: u64 = 6;
/// A peer that is counted on for nothing must be able to return its first files.
const CHANGES_MIN: u64 = 64;

/// A change of a file's holders.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    Addition,
    /// This is always allowed, because a copy that does not exist must not count.
    Removal,
}

/// What one peer has used. It outlasts the peer's connections.
#[derive(Default)]
pub(super) struct ReportQuota {
    ends_at: Option<Instant>,
    most_held: u64,
    changes: u64,
    has_warned: bool,
}

impl ReportQuota {
    /// Counts one change of a file's holders, unless a peer with `held` files has had too many.
    pub fn take(&mut self, change: Change, held: u64, now: Instant) -> bool {
        if self.ends_at.is_none_or(|end| now >= end) {
            *self = Self { ends_at: Some(now + PERIOD), ..Self::default() };
        }
        self.most_held = self.most_held.max(held);
        let is_allowed = change == Change::Removal || !self.is_used_up(now);
        self.changes += u64::from(is_allowed);
        is_allowed
    }

    pub fn is_used_up(&self, now: Instant) -> bool {
        self.ends_at.is_some_and(|end| now < end)
            && self.changes >= CHANGES_MIN + CHANGES_PER_FILE * self.most_held
    }

    /// Returns `true` once in a period.
    pub fn should_warn(&mut self) -> bool {
        !std::mem::replace(&mut self.has_warned, true)
    }

    /// Returns a change that has not reached the log.
    pub fn give_back(&mut self) {
        self.changes = self.changes.saturating_sub(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_whole_disk_may_come_and_go_but_not_without_end() {
        let mut quota = ReportQuota::default();
        let now = Instant::now();
        let back_and_gone = (0..1000).chain((1..=1000).rev());
        let allowed =
            back_and_gone.cycle().take(20_000).take_while(|held| quota.take(Change::Addition, *held, now));
        assert_eq!(allowed.count(), 6064);
        assert!(!quota.take(Change::Addition, 1000, now + PERIOD / 2));
        assert!(quota.take(Change::Removal, 1000, now + PERIOD / 2));
        assert!(!quota.is_used_up(now + PERIOD));
        assert!(quota.take(Change::Addition, 1000, now + PERIOD));
    }
}
