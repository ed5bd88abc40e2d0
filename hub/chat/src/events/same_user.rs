//! Ends a stream when its session is no longer that of the user whom it has had. So an open page learns of a logout elsewhere.
//!
//! A session also ends by a new password, by its age and by eviction, and none of these wakes a reader. So a timer checks, at the cost of
//! one lookup. A reader without a user is checked only once after each item, of which a silent stream has one for each heartbeat.

use std::{pin::Pin, task::Poll, time::Duration};

use futures::{Stream, StreamExt, stream};
use loop_hub_consensus::log::AgreedLog;
use loop_raft_store::machine::HubState;
use tokio::time::{Sleep, sleep};

use crate::access::logouts;

const CHECK_AFTER: Duration = Duration::from_millis(1500);

/// What a session was at a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Found {
    /// It is not stored, and not known to have ended.
    Unused,
    User(u32),
    Ended,
}

impl Found {
    fn of(state: &HubState, session_id: &str) -> Self {
        match state.user_of(session_id) {
            Some(user) => Self::User(user),
            None if logouts::has_ended(state, session_id) => Self::Ended,
            None => Self::Unused,
        }
    }

    /// Returns whether a session has lost a user since it was found so.
    fn has_lost_user(self, now: Self) -> bool {
        match self {
            Self::User(_) => now != self,
            // It has begun and ended between two checks.
            Self::Unused => now == Self::Ended,
            Self::Ended => false,
        }
    }
}

/// Watches the session of one stream.
pub(super) struct SameUser {
    log: AgreedLog,
    session_id: String,
    found: Found,
    /// This says when the next check is due, if one is.
    timer: Option<Pin<Box<Sleep>>>,
}

impl SameUser {
    /// Notes whose a session is. Call this before the stream's first look.
    pub fn new(log: &AgreedLog, session_id: &str) -> Self {
        let found = log.read(|state| Found::of(state, session_id));
        Self { log: log.clone(), session_id: session_id.to_owned(), found, timer: None }
    }

    /// Returns the items of a stream for as long as the session has not lost its user.
    pub fn guard<S: Stream + Unpin>(mut self, mut items: S) -> impl Stream<Item = S::Item> {
        stream::poll_fn(move |cx| {
            while self.timer.as_mut().is_some_and(|timer| timer.as_mut().poll(cx).is_ready()) {
                if !self.check() {
                    return Poll::Ready(None);
                }
            }
            let next = items.poll_next_unpin(cx);
            if next.is_ready() {
                self.timer.get_or_insert_with(|| Box::pin(sleep(CHECK_AFTER)));
            }
            next
        })
        .fuse()
    }

    /// Returns whether the stream goes on, and plans the next check.
    fn check(&mut self) -> bool {
        let before = self.found;
        self.found = self.log.read(|state| Found::of(state, &self.session_id));
        self.timer = matches!(self.found, Found::User(_)).then(|| Box::pin(sleep(CHECK_AFTER)));
        !before.has_lost_user(self.found)
    }
}

#[cfg(test)]
mod tests {
    use super::Found::{Ended, Unused, User};

    #[test]
    fn only_a_session_that_had_a_user_loses_one() {
        for (before, now, is_lost) in [
            (User(7), User(7), false),
            (User(7), User(8), true),
            (User(7), Unused, true),
            (User(7), Ended, true),
            (Unused, Unused, false),
            (Unused, User(7), false),
            (Unused, Ended, true),
            (Ended, Ended, false),
            (Ended, User(7), false),
        ] {
            assert_eq!(before.has_lost_user(now), is_lost, "{before:?} {now:?}");
        }
    }
}
