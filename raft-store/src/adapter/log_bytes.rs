//! When a snapshot is due by the length of the log. It holds the whole state, so how often it is written follows how much has
//! changed: a large state is not written for a few changes, however many entries they are.

use std::{sync::Arc, time::Duration};

use tokio::{sync::Notify, time::Instant};

/// So many bytes are worth a snapshot, however few entries they are: a restarted hub reads about as many again.
const SOME: u64 = 16 << 20;
/// For so long after a snapshot, only [`MANY`] are: under full load, snapshots would follow one another without a pause.
const PAUSE: Duration = Duration::from_secs(20);
const MANY: u64 = 256 << 20;
/// What each entry counts beside its command. Else a restarted hub could have millions of small ones to apply.
const ENTRY: u64 = 256;
/// A snapshot up to this size costs so little that the number of entries alone decides. Larger ones have some hundred thousand parts, and
/// there can be as many entries in a second.
const SMALL: u64 = 8 << 20;

/// What was applied since a snapshot was last begun, bytes.
#[derive(Default)]
pub(super) struct LogBytes {
    count: u64,
    is_told: bool,
    begun_at: Option<Instant>,
    many: Arc<Notify>,
}

/// What an entry with a command of so many bytes counts.
pub(super) const fn of_entry(command: usize) -> u64 {
    ENTRY + command as u64
}

impl LogBytes {
    /// Whether there are enough for another snapshot, by the size of the newest: on the whole, snapshots write twice what the log does at
    /// most.
    fn are_enough(&self, newest: u64) -> bool {
        let has_paused = || self.begun_at.is_none_or(|at| at.elapsed() >= PAUSE);
        self.count >= SOME.max(newest / 2) && (self.count >= MANY || has_paused())
    }

    /// Entries were applied that count so much. `newest`: the size of the newest snapshot.
    pub fn add(&mut self, bytes: u64, newest: u64) {
        self.count += bytes;
        if !self.is_told && self.are_enough(newest) {
            self.is_told = true;
            self.many.notify_one();
        }
    }

    /// Whether another snapshot would write about as much as has changed.
    pub fn are_worth_another(&self, newest: u64) -> bool {
        newest <= SMALL || self.are_enough(newest)
    }

    /// A snapshot is begun, or has come.
    pub fn begin_anew(&mut self) {
        (self.count, self.is_told, self.begun_at) = (0, false, Some(Instant::now()));
    }

    /// Notified when it is time for one, and when there will be no more.
    pub fn many(&self) -> Arc<Notify> {
        self.many.clone()
    }
}

impl Drop for LogBytes {
    fn drop(&mut self) {
        self.many.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[test]
    fn a_long_log_is_told_once_for_each_snapshot() {
        let mut bytes = LogBytes::default();
        let many = bytes.many();
        let is_told = || many.notified().now_or_never().is_some();
        for (newest, enough) in [(0, SOME), (0, MANY), (MANY, MANY), (6 * MANY, 3 * MANY)] {
            bytes.add(enough - 1, newest);
            assert!(!is_told());
            bytes.add(1, newest);
            bytes.add(1, newest);
            assert!(is_told() && !is_told());
            bytes.begin_anew();
        }
        drop(bytes);
        assert!(is_told());
    }

    #[test]
    fn a_large_state_is_written_anew_only_when_half_as_much_has_changed() {
        let mut bytes = LogBytes::default();
        assert!(bytes.are_worth_another(0) && bytes.are_worth_another(SMALL));
        let large = 2 << 30;
        bytes.add((1 << 30) - 1, large);
        assert!(!bytes.are_worth_another(large));
        bytes.add(1, large);
        assert!(bytes.are_worth_another(large));
        bytes.begin_anew();
        assert!(!bytes.are_worth_another(large));
    }

    #[test]
    fn a_restarted_hub_has_a_million_entries_to_apply_at_most_however_small_they_are() {
        let (mut bytes, newest) = (LogBytes::default(), SMALL + 1);
        (0..1 << 20).for_each(|_| bytes.add(of_entry(0), newest));
        assert!(bytes.are_worth_another(newest));
    }

    #[tokio::test(start_paused = true)]
    async fn after_a_pause_a_short_log_is_enough() {
        let (mut bytes, newest) = (LogBytes::default(), 2 * SOME);
        bytes.begin_anew();
        bytes.add(SOME, newest);
        assert!(!bytes.are_worth_another(newest));
        tokio::time::advance(PAUSE).await;
        assert!(bytes.are_worth_another(newest) && !bytes.are_worth_another(newest + 2));
    }

    #[test]
    fn a_state_of_some_megabytes_is_not_written_anew_each_second_of_full_load() {
        let (mut bytes, newest, second) = (LogBytes::default(), SMALL + 1, 100_000 * of_entry(512));
        bytes.begin_anew();
        bytes.add(second, newest);
        assert!(!bytes.are_worth_another(newest));
        bytes.add(4 * second, newest);
        assert!(bytes.are_worth_another(newest));
    }
}
