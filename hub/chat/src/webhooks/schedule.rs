//! When the events of one queue may be tried. Pure.
//!
//! An event's first attempt waits only if the receiver is unreachable or has asked for a pause. Repetitions share one back-off beside
//! their own. So no event blocks another, and a receiver that fails at everything gets each event once, and few repetitions.

use std::{collections::BTreeMap, time::Duration};

use loop_proto::backoff::Backoff;
use loop_raft_store::machine::sites::Key;
use tokio::time::Instant;

use crate::outbox::{Cause, jittered};

const BACKOFF: Backoff = Backoff::new(Duration::from_secs(2), Duration::from_secs(15 * 60));
/// A mistaken `Retry-After` must not outlast the events.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(3600);

/// An attempt that was not taken now.
#[derive(Clone, Copy)]
pub(super) struct Failure {
    pub cause: Cause,
    pub retry_after: Option<Duration>,
}

#[derive(Clone, Copy, Default)]
struct Pause {
    failures: u32,
    until: Option<Instant>,
}

impl Pause {
    fn is_over(self, now: Instant) -> bool {
        self.until.is_none_or(|until| until <= now)
    }

    fn extend(&mut self, from: Instant, random: u8) {
        self.failures = self.failures.saturating_add(1);
        self.until = Some(from + jittered(BACKOFF.after(self.failures), random));
    }
}

#[derive(Default)]
pub(super) struct Schedule {
    all: Pause,
    repetitions: Pause,
    events: BTreeMap<Key, Pause>,
    /// While repetitions fail, only this event is repeated: the one that has failed least often. Otherwise the oldest would take every turn.
    turn: Option<Key>,
}

impl Schedule {
    pub fn is_paused(&self, now: Instant) -> bool {
        !self.all.is_over(now)
    }

    pub fn is_due(&self, event: &Key, now: Instant) -> bool {
        let own = self.events.get(event).copied().unwrap_or_default();
        let may_repeat =
            self.repetitions.failures == 0 || self.repetitions.is_over(now) && self.turn == Some(*event);
        !self.is_paused(now) && own.is_over(now) && (own.failures == 0 || may_repeat)
    }

    /// The receiver has taken an event, so it works.
    pub fn delivered(&mut self) {
        (self.all, self.repetitions) = Default::default();
    }

    pub fn failed(&mut self, event: Key, failure: Failure, now: Instant, random: u8) {
        let asked = failure.retry_after.map(|pause| now + pause.min(RETRY_AFTER_MAX));
        match failure.cause {
            Cause::Receiver => self.all.extend(now, random),
            Cause::Unclear => {
                let own = self.events.entry(event).or_default();
                if own.failures > 0 {
                    self.repetitions.extend(now, random);
                }
                // Its pause begins after the receiver's, so that the others come first then.
                own.extend(asked.unwrap_or(now), random);
            }
        }
        self.all.until = self.all.until.max(asked);
    }

    /// Leaves an event out for a reason that is not the receiver's.
    pub fn postpone(&mut self, event: Key, until: Instant) {
        self.events.insert(event, Pause { failures: 0, until: Some(until) });
    }

    /// Forgets the events that have left the queue, and chooses whose turn it is.
    pub fn end_pass(&mut self, is_queued: impl Fn(&Key) -> bool) {
        self.events.retain(|key, _| is_queued(key));
        let failed = self.events.iter().filter(|(_, own)| own.failures > 0);
        self.turn = failed.min_by_key(|(_, own)| own.failures).map(|(key, _)| *key);
    }
}

#[cfg(test)]
mod tests {
    use loop_proto::sites::Scope;
    use loop_raft_store::machine::sites::Kind;

    use super::{
        Cause::{Receiver, Unclear},
        *,
    };

    /// Not before another event has had its turn.
    const NEVER: u64 = 9999;

    fn key(id: u128) -> Key {
        Key::new(Scope::GROUP, Kind::Notification, id)
    }

    #[test]
    #[rustfmt::skip]
    fn only_the_receivers_own_failure_holds_back_other_events() {
        let start = Instant::now();
        // Failures as event, cause and `Retry-After`; whether a delivery follows; the seconds until events 1, 2 and 3 are due.
        for (case, failures, delivers, due_s) in [
            ("one event fails",       &[(1, Unclear, None)][..],                       false, [2, 0, 0]),
            ("again and again",       &[(1, Unclear, None); 30],                       false, [900, 0, 0]),
            ("two events fail once",  &[(1, Unclear, None), (2, Unclear, None)],       false, [2, 2, 0]),
            ("repetitions fail",      &[1, 1, 1, 1, 2].map(|id| (id, Unclear, None)),  false, [NEVER, 8, 0]),
            ("until one is taken",    &[1, 1, 1, 1, 2].map(|id| (id, Unclear, None)),  true,  [16, 2, 0]),
            ("no connection",         &[(1, Receiver, None); 3],                       false, [8, 8, 8]),
            ("429",                   &[(1, Receiver, Some(60))],                      false, [60, 60, 60]),
            ("429 that says at once", &[(1, Receiver, Some(0))],                       false, [2, 2, 2]),
            ("429 for ever",          &[(1, Receiver, Some(u64::MAX))],                false, [3600, 3600, 3600]),
            ("503 with a pause",      &[(1, Unclear, Some(60))],                       false, [62, 60, 60]),
        ] {
            let mut schedule = Schedule::default();
            for &(id, cause, retry_after) in failures {
                schedule.failed(key(id), Failure { cause, retry_after: retry_after.map(Duration::from_secs) }, start, 0);
            }
            if delivers {
                schedule.delivered();
            }
            schedule.end_pass(|_| true);
            let due = |id| (0..NEVER).find(|s| schedule.is_due(&key(id), start + Duration::from_secs(*s)));
            assert_eq!([1, 2, 3].map(|id| due(id).unwrap_or(NEVER)), due_s, "{case}");
        }
    }

    #[test]
    fn the_backlog_of_an_outage_passes_an_older_event_that_always_fails() {
        let (start, mut schedule, mut waiting) =
            (Instant::now(), Schedule::default(), Vec::from_iter(1..=50));
        let (outage_s, mut requests) = (4 * 3600, 0);
        for second in 0..outage_s + 1800 {
            let now = start + Duration::from_secs(second);
            waiting.retain(|&id| {
                let is_due = schedule.is_due(&key(id), now);
                let is_taken = is_due && id != 1 && second >= outage_s;
                if is_taken {
                    schedule.delivered();
                } else if is_due {
                    requests += 1;
                    schedule.failed(key(id), Failure { cause: Unclear, retry_after: None }, now, 0);
                }
                !is_taken
            });
            schedule.end_pass(|event| waiting.iter().any(|id| key(*id) == *event));
        }
        assert_eq!(waiting, [1]);
        assert!(requests < 100, "{requests}");
    }
}
