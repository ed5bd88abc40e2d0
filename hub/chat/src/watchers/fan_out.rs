//! Wakes the watchers of one forum.
//!
//! A few are woken at once. If thousands were, every other request would wait behind them in the runtime's queue. So a crowd is woken in
//! rounds, one shard after the other, and changes that come during a round or soon after it share the next one.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::{
    sync::{Notify, watch},
    task::yield_now,
    time::{Instant, sleep_until, timeout_at},
};
use tokio_util::task::AbortOnDropHandle;

/// Serving so many watchers takes about a millisecond.
const SHARD_MAX: usize = 64;
/// Rounds begin this far apart for each shard. So a forum costs its hub at most about one processor, however often it changes.
const PACE: Duration = Duration::from_millis(1);
/// No change waits longer for its round.
const PACE_MAX: Duration = Duration::from_secs(1);

/// How soon a change should be shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Urgency {
    /// As soon as the pace allows.
    High,
    /// A crowd gets it with the next urgent change, or after [`PACE_MAX`].
    Low,
}

/// See the module.
#[derive(Default)]
pub(super) struct FanOut {
    crowd: Arc<Crowd>,
    /// Makes the rounds, from the second shard on.
    pacer: Option<AbortOnDropHandle<()>>,
}

#[derive(Default)]
struct Crowd {
    shards: Mutex<Vec<watch::Sender<()>>>,
    high: Notify,
    low: Notify,
}

impl FanOut {
    /// A watcher leaves by dropping the receiver.
    pub fn join(&mut self) -> watch::Receiver<()> {
        let mut shards = self.crowd.shards.lock();
        while shards.last().is_some_and(watch::Sender::is_closed) {
            shards.pop();
        }
        if let Some(shard) = shards.iter().find(|shard| shard.receiver_count() < SHARD_MAX) {
            return shard.subscribe();
        }
        let (shard, receiver) = watch::channel(());
        shards.push(shard);
        if shards.len() > 1 && self.pacer.is_none() {
            self.pacer = Some(AbortOnDropHandle::new(tokio::spawn(self.crowd.clone().pace())));
        }
        receiver
    }

    pub fn wake(&self, urgency: Urgency) {
        match (&self.crowd.shards.lock()[..], urgency) {
            ([few], _) => few.send_replace(()),
            (_, Urgency::High) => self.crowd.high.notify_one(),
            (_, Urgency::Low) => self.crowd.low.notify_one(),
        }
    }
}

impl Crowd {
    async fn pace(self: Arc<Self>) {
        let mut began = Instant::now();
        loop {
            tokio::select! {
                biased;
                () = self.high.notified() => {}
                () = self.low.notified() => timeout_at(began + PACE_MAX, self.high.notified()).await.unwrap_or(()),
            }
            began = Instant::now();
            let (shards, mut pause) = (self.shards.lock().clone(), Duration::ZERO);
            for shard in shards.iter().filter(|shard| !shard.is_closed()) {
                shard.send_replace(());
                pause += PACE;
                yield_now().await;
            }
            sleep_until(began + pause.min(PACE_MAX)).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHARDS: u32 = 10;

    fn crowd() -> (FanOut, Vec<watch::Receiver<()>>) {
        let mut fan_out = FanOut::default();
        let watchers = (0..SHARDS as usize * SHARD_MAX).map(|_| fan_out.join()).collect();
        (fan_out, watchers)
    }

    async fn time_to_wake(
        fan_out: &FanOut,
        watchers: &mut [watch::Receiver<()>],
        urgency: Urgency,
    ) -> Duration {
        let began = Instant::now();
        fan_out.wake(urgency);
        for watcher in watchers {
            watcher.changed().await.unwrap();
        }
        began.elapsed()
    }

    #[tokio::test(start_paused = true)]
    async fn a_crowd_is_woken_at_its_pace_and_waits_longer_for_what_is_not_urgent() {
        let (fan_out, mut watchers) = crowd();
        let rounds =
            [(Urgency::High, Duration::ZERO), (Urgency::High, SHARDS * PACE), (Urgency::Low, PACE_MAX)];
        for (urgency, time) in rounds {
            assert_eq!(time_to_wake(&fan_out, &mut watchers, urgency).await, time, "{urgency:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn other_tasks_run_between_the_shards_of_a_round() {
        let (fan_out, mut watchers) = crowd();
        fan_out.wake(Urgency::High);
        watchers[0].changed().await.unwrap();
        assert!(!watchers.last().unwrap().has_changed().unwrap());
    }

    #[tokio::test(start_paused = true)]
    async fn those_who_are_left_of_a_crowd_are_woken_at_once_again() {
        let (mut fan_out, mut watchers) = crowd();
        watchers.truncate(1);
        watchers.push(fan_out.join());
        fan_out.wake(Urgency::Low);
        assert!(watchers.iter().all(|watcher| watcher.has_changed().unwrap()));
    }
}
