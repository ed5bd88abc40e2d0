//! Keeps the messages whose subscribers cannot be looked up yet, because no replica of their forum answers.
//!
//! Further look-ups run in the background, so that no other mail waits for them.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use loop_raft_store::machine::mail::Told;
use tokio::{task::JoinSet, time::Instant};

use super::{news::Said, readers::Recipients};

const RETRY_EVERY: Duration = Duration::from_secs(10);
const RETRIED_AT_ONCE: usize = 32;
const MESSAGES_MAX: usize = 1024;

/// A message whose subscribers must be notified.
pub(super) struct Announcement {
    pub said: Arc<Said>,
    /// The mails up to this one had been claimed when the hub found the message.
    pub told: Told,
    /// Its mails are given up at this time.
    pub until: Instant,
}

/// Each message has its recipients, or `None` if its forum did not answer.
pub(super) type LookedUp = Vec<(Announcement, Option<Recipients>)>;

#[derive(Default)]
pub(super) struct Postponed {
    messages: VecDeque<Announcement>,
    retry_at: Option<Instant>,
    /// This has at most one task, which ends when it is dropped.
    look_up: JoinSet<LookedUp>,
}

impl Postponed {
    /// Returns the message that is given up: this one if it is too old, or another that has to make room.
    pub fn add(&mut self, message: Announcement, now: Instant) -> Option<Announcement> {
        if now >= message.until {
            return Some(message);
        }
        self.messages.push_back(message);
        self.retry_at.get_or_insert(now + RETRY_EVERY);
        if self.messages.len() <= MESSAGES_MAX {
            return None;
        }
        let (oldest, _) = self.messages.iter().enumerate().min_by_key(|(_, message)| message.until)?;
        self.messages.remove(oldest)
    }

    /// Returns the result of a finished look-up, in the order of the log, or starts the next one if it is due.
    pub fn retry<F>(&mut self, now: Instant, look_up: impl FnOnce(Vec<Announcement>) -> F) -> LookedUp
    where
        F: Future<Output = LookedUp> + Send + 'static,
    {
        if !self.look_up.is_empty() {
            return self.look_up.try_join_next().and_then(Result::ok).unwrap_or_default();
        }
        if !self.messages.is_empty() && self.retry_at.is_none_or(|at| now >= at) {
            self.retry_at = None;
            let count = self.messages.len().min(RETRIED_AT_ONCE);
            let mut due: Vec<_> = self.messages.drain(..count).collect();
            due.sort_by_key(|message| message.said.record);
            self.look_up.spawn(look_up(due));
        }
        Vec::new()
    }
}

#[cfg(test)]
mod tests {
    use loop_proto::{
        ids::{ForumId, HubTime, TaskId},
        v1,
    };
    use tokio::time::sleep;

    use super::*;
    use crate::mail::news::Audience;

    fn message(record: u64, until: Instant) -> Announcement {
        let said = Said {
            record,
            at: HubTime(0),
            forum: ForumId::new(7).unwrap(),
            task: TaskId::new(4).unwrap(),
            to: Audience::Forum,
            message: v1::MessageStored::default(),
        };
        Announcement { said: Arc::new(said), told: Told::default(), until }
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_forum_is_asked_in_the_background_until_its_message_is_too_old() {
        let fail_slowly = |messages: Vec<Announcement>| async move {
            sleep(Duration::from_millis(4500)).await;
            messages.into_iter().map(|message| (message, None)).collect::<LookedUp>()
        };
        let mut postponed = Postponed::default();
        postponed.add(message(1, Instant::now() + Duration::from_secs(40)), Instant::now());

        let mut failures = Vec::new();
        for second in 0..100 {
            for (message, _) in postponed.retry(Instant::now(), fail_slowly) {
                let is_given_up = postponed.add(message, Instant::now()).is_some();
                failures.push((second, is_given_up));
            }
            sleep(Duration::from_secs(1)).await;
        }
        assert_eq!(failures, [(15, false), (30, false), (45, true)]);
    }

    #[test]
    fn the_oldest_message_makes_room() {
        let now = Instant::now();
        let mut postponed = Postponed::default();
        let given_up = (0..=MESSAGES_MAX as u64).filter_map(|record| {
            let left = Duration::from_secs(if record == 5 { 1 } else { 2 });
            Some(postponed.add(message(record, now + left), now)?.said.record)
        });
        assert_eq!(given_up.collect::<Vec<_>>(), [5]);
    }
}
