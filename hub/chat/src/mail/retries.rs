//! Remembers when something that has failed is tried again. Pure.

use std::{collections::BTreeMap, time::Duration};

use loop_proto::backoff::Backoff;
use tokio::time::Instant;

use crate::outbox::jittered;

/// A greylisting server takes a mail after a few minutes.
pub(super) const FOR_MAIL: Backoff = Backoff::new(Duration::from_secs(60), Duration::from_secs(600));
/// A peer that restarts is back within seconds, and one that sleeps is away for hours.
pub(super) const FOR_FORUM: Backoff = Backoff::new(Duration::from_secs(10), Duration::from_secs(300));

/// The timers of the items that have been tried. An item without a timer is due.
pub(super) struct Retries<K> {
    pauses: Backoff,
    timers: BTreeMap<K, Timer>,
}

struct Timer {
    due_at: Instant,
    attempts: u32,
}

impl<K: Ord> Retries<K> {
    pub const fn new(pauses: Backoff) -> Self {
        Self { pauses, timers: BTreeMap::new() }
    }

    pub fn is_due(&self, item: &K, now: Instant) -> bool {
        self.timers.get(item).is_none_or(|timer| timer.due_at <= now)
    }

    pub fn was_tried(&self, item: &K) -> bool {
        self.timers.contains_key(item)
    }

    /// Notes an attempt. Each further one is followed by a longer pause.
    pub fn pause(&mut self, item: K, now: Instant, random: u8) {
        let timer = self.timers.entry(item).or_insert(Timer { due_at: now, attempts: 0 });
        timer.attempts = timer.attempts.saturating_add(1);
        timer.due_at = now + jittered(self.pauses.after(timer.attempts), random);
    }

    /// Makes an item due at once.
    pub fn end_pause(&mut self, item: &K, now: Instant) {
        if let Some(timer) = self.timers.get_mut(item) {
            timer.due_at = now;
        }
    }

    /// Keeps only the timers of the items that still wait.
    pub fn retain(&mut self, still_waits: impl Fn(&K) -> bool) {
        self.timers.retain(|item, _| still_waits(item));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_pause_is_longer_and_concerns_only_its_item() {
        let start = Instant::now();
        let after = |seconds| start + Duration::from_secs(seconds);
        let mut retries = Retries::new(FOR_MAIL);

        retries.pause('a', start, 0);
        assert!(!retries.is_due(&'a', after(59)));
        assert!(retries.is_due(&'a', after(60)));
        assert!(retries.is_due(&'b', start));

        retries.pause('a', after(60), 0);
        assert!(!retries.is_due(&'a', after(179)));
        retries.end_pause(&'a', after(61));
        assert!(retries.is_due(&'a', after(61)));

        retries.retain(|item| *item != 'a');
        assert!(!retries.was_tried(&'a'));
    }
}
