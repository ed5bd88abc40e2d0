//! Keeps the messages whose subscribers cannot be looked up yet, because no replica of their forum answers.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use loop_raft_store::machine::mail::Told;
use tokio::time::Instant;

use super::news::Said;

/// A failed look-up can hold up other mails for seconds, so there is a pause before the next one.
const RETRY_EVERY: Duration = Duration::from_secs(10);
const RETRIED_AT_ONCE: usize = 32;
const MESSAGES_MAX: usize = 1024;

/// A message whose subscribers must be notified.
pub(super) struct Announcement {
    pub said: Arc<Said>,
    /// The mails up to this one had been claimed when the hub found the message.
    pub told: Told,
}

#[derive(Default)]
pub(super) struct Postponed {
    messages: VecDeque<Announcement>,
    retry_at: Option<Instant>,
}

impl Postponed {
    /// Returns `false` if the oldest message had to make room.
    pub fn add(&mut self, message: Announcement, now: Instant) -> bool {
        let has_room = self.messages.len() < MESSAGES_MAX;
        if !has_room {
            self.messages.pop_front();
        }
        self.messages.push_back(message);
        self.retry_at.get_or_insert(now + RETRY_EVERY);
        has_room
    }

    /// Takes the messages whose turn has come, in the order of the log.
    pub fn take_due(&mut self, now: Instant) -> Vec<Announcement> {
        if self.retry_at.is_some_and(|at| now < at) {
            return Vec::new();
        }
        self.retry_at = None;
        let count = self.messages.len().min(RETRIED_AT_ONCE);
        let mut due: Vec<_> = self.messages.drain(..count).collect();
        due.sort_by_key(|message| message.said.record);
        due
    }
}
