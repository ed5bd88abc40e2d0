//! Hedged requests: several sources have the same data, and the next one is asked when one fails or is slow.

use std::{collections::VecDeque, time::Duration};

use futures::{StreamExt, stream::FuturesUnordered};
use tokio::time::timeout;

/// Requests that start one after the other. An overdue request keeps running, and may still end first.
pub struct Race<F> {
    waiting: VecDeque<(Duration, F)>,
    running: FuturesUnordered<F>,
    running_max: usize,
}

impl<F: Future> Race<F> {
    /// Returns an empty race, in which at most `running_max` requests run at once.
    pub fn new(running_max: usize) -> Self {
        Self { waiting: VecDeque::new(), running: FuturesUnordered::new(), running_max }
    }

    /// Queues a request, which must do nothing before it is polled.
    pub fn add(&mut self, overdue_after: Duration, request: F) {
        self.waiting.push_back((overdue_after, request));
    }

    /// Starts further requests until one ends, and returns its result. Returns `None` when all have ended.
    pub async fn next(&mut self) -> Option<F::Output> {
        while self.running.len() < self.running_max
            && let Some((overdue_after, request)) = self.waiting.pop_front()
        {
            self.running.push(request);
            if let Ok(result) = timeout(overdue_after, self.running.next()).await {
                return result;
            }
        }
        self.running.next().await
    }
}
