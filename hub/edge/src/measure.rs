//! The edge's metrics and its one log line per request. Labels are endpoint and status class, never anything a
//! client chose: forum names and session ids are secrets.

use std::{collections::BTreeMap, time::Duration};

use loop_proto::ids::ForumKey;
use metrics::{Counter, Gauge, Histogram, counter, gauge, histogram};
use parking_lot::RwLock;

/// The endpoints that depend on the cluster, and so can fail with 5xx.
const FALLIBLE: [&str; 22] = [
    "api",
    "assist",
    "chat_page",
    "clear_pass",
    "confirm",
    "download",
    "fast_search_chat",
    "forum_service",
    "hide_message",
    "logged_status",
    "logout",
    "mail_link",
    "message_buttons",
    "plugin",
    "realtime",
    "search",
    "search_chat",
    "session",
    "shout",
    "static",
    "upload",
    "watch",
];

/// A gauge that falls again when this is dropped.
pub struct Held(Gauge);

impl Held {
    /// One more browser that watches a forum.
    pub fn watcher() -> Self {
        Self::new(gauge!("loop_http_watchers"))
    }

    fn new(gauge: Gauge) -> Self {
        gauge.increment(1.0);
        Self(gauge)
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        self.0.decrement(1.0);
    }
}

/// What is measured of requests and their answers. To look this up by name and labels costs several times what counting does, so that
/// is done once.
pub struct Answers {
    in_flight: Gauge,
    /// By endpoint and class of status.
    given: RwLock<BTreeMap<(&'static str, &'static str), Measured>>,
}

struct Measured {
    answers: Counter,
    seconds: Histogram,
}

impl Measured {
    fn note(&self, took: Duration) {
        self.answers.increment(1);
        self.seconds.record(took.as_secs_f64());
    }
}

impl Default for Answers {
    fn default() -> Self {
        // There at once, because boards tell none from nothing known.
        gauge!("loop_http_watchers").increment(0.0);
        // Prometheus does not count the first value of a series as an increase.
        for endpoint in FALLIBLE {
            answers(endpoint, 200).increment(0);
            answers(endpoint, 500).increment(0);
        }
        Self { in_flight: gauge!("loop_http_requests_in_flight"), given: RwLock::default() }
    }
}

impl Answers {
    /// One more request being answered.
    pub fn begin(&self) -> Held {
        Held::new(self.in_flight.clone())
    }

    /// Counts and logs one answered request.
    pub fn note(&self, endpoint: &'static str, status: u16, forum: Option<ForumKey>, took: Duration) {
        let of = (endpoint, class(status));
        let is_known = self.given.read().get(&of).map(|measured| measured.note(took)).is_some();
        if !is_known {
            let seconds = histogram!("loop_http_request_seconds", "endpoint" => endpoint);
            let measured = Measured { answers: answers(endpoint, status), seconds };
            measured.note(took);
            self.given.write().insert(of, measured);
        }
        let us = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        match forum {
            Some(forum) => tracing::debug!(endpoint, status, us, ?forum, "http"),
            None => tracing::debug!(endpoint, status, us, "http"),
        }
    }
}

/// Counts one answered request. For another service's how long it took is that one's affair: it may wait for something to say.
pub fn counted(endpoint: &'static str, status: u16) {
    answers(endpoint, status).increment(1);
}

fn answers(endpoint: &'static str, status: u16) -> Counter {
    counter!("loop_http_requests_total", "endpoint" => endpoint, "status" => class(status))
}

const fn class(status: u16) -> &'static str {
    match status / 100 {
        1 => "1xx",
        2 => "2xx",
        3 => "3xx",
        4 => "4xx",
        _ => "5xx",
    }
}
