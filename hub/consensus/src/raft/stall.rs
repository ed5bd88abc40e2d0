//! Ends a stream to another hub that makes no progress, as openraft asks of a transport.
//!
//! A hub whose disk hangs keeps its connections open. Raft purges no entry that is still on its way to a follower, so without an end of
//! that stream, the leader's log would grow and keep erased text.

use std::{collections::VecDeque, sync::Arc, task::Poll, time::Duration};

use futures::{Stream, StreamExt, stream};
use loop_proto::breakage::Bug;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};
use tonic::Status;

/// A working disk syncs much sooner. Ending a stream by mistake only makes the leader send some entries again.
const ANSWER_WITHIN: Duration = Duration::from_secs(15);
/// A large request also gets the time that it takes on a line of this speed.
const BYTES_PER_SECOND_MIN: u64 = 16 << 10;

/// The requests of one stream that have no answer yet. Each request gets one answer, in order. Clones share the list.
#[derive(Clone, Default)]
pub(super) struct Unanswered(Arc<Mutex<Requests>>);

#[derive(Default)]
struct Requests {
    /// The sizes of the requests in bytes, the oldest first.
    sizes: VecDeque<u64>,
    /// The time at which the oldest request became the oldest.
    since: Option<Instant>,
}

impl Unanswered {
    pub fn note_request(&self, bytes: u64) {
        let mut requests = self.0.lock();
        requests.sizes.push_back(bytes);
        requests.since.get_or_insert_with(Instant::now);
    }

    fn note_answer(&self) {
        let mut requests = self.0.lock();
        requests.sizes.pop_front();
        requests.since = (!requests.sizes.is_empty()).then(Instant::now);
    }

    fn deadline(&self) -> Option<Instant> {
        let requests = self.0.lock();
        Some(
            requests.since?
                + ANSWER_WITHIN
                + Duration::from_secs(requests.sizes.front()? / BYTES_PER_SECOND_MIN),
        )
    }

    /// Passes the answers on, and ends with an error when one is overdue.
    pub fn watch<T>(
        self,
        mut answers: impl Stream<Item = Result<T, Status>> + Unpin,
    ) -> impl Stream<Item = Result<T, Status>> {
        // The timer is not set again for each answer, because a busy stream has thousands in a second.
        let mut timer = Box::pin(sleep(ANSWER_WITHIN));
        let mut has_stalled = false;
        stream::poll_fn(move |cx| {
            if has_stalled {
                return Poll::Ready(None);
            }
            if let Poll::Ready(answer) = answers.poll_next_unpin(cx) {
                self.note_answer();
                return Poll::Ready(answer);
            }
            while timer.as_mut().poll(cx).is_ready() {
                let now = Instant::now();
                let deadline = self.deadline().unwrap_or(now + ANSWER_WITHIN);
                if Bug::StalledStreamKept.is_on() {
                    return Poll::Pending;
                }
                if deadline <= now {
                    has_stalled = true;
                    return Poll::Ready(Some(Err(stalled())));
                }
                timer.as_mut().reset(deadline.min(now + ANSWER_WITHIN));
            }
            Poll::Pending
        })
    }
}

pub(super) fn stalled() -> Status {
    Status::deadline_exceeded("the hub is connected, but makes no progress")
}

#[cfg(test)]
mod tests {
    use futures::channel::mpsc;
    use tokio::time::timeout;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_idle_stream_stays_open_and_one_that_owes_an_answer_ends() {
        let (follower, answers) = mpsc::unbounded();
        let unanswered = Unanswered::default();
        let mut answers = Box::pin(unanswered.clone().watch(answers));

        unanswered.note_request(100);
        follower.unbounded_send(Ok(())).unwrap();
        assert!(answers.next().await.unwrap().is_ok());
        assert!(timeout(ANSWER_WITHIN * 10, answers.next()).await.is_err());

        let sent_at = Instant::now();
        unanswered.note_request(BYTES_PER_SECOND_MIN * 60);
        assert!(answers.next().await.unwrap().is_err());
        assert_eq!(sent_at.elapsed(), ANSWER_WITHIN + Duration::from_secs(60));
        assert!(answers.next().await.is_none());
    }
}
