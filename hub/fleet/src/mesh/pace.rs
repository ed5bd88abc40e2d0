//! How often a hub and a peer exchange heartbeats: often while the peer has work, and seldom while it is idle. Pure.
//!
//! Volunteers pay for every heartbeat, and a dead peer hurts nobody until it is given work. So the hub ends the idle time with the first
//! work that it sends, and the peer must then answer as soon as one that was never idle.

use std::time::Duration;

use loop_proto::v1::{self, archive_call, hub_to_peer::Kind, rows_request};
use tokio::time::Instant;

/// The interval of an idle peer's heartbeats. It is shorter than that of HTTP/2's pings, which therefore never come on top, and than any
/// router's memory of a connection. An idle peer also needs so long to notice that its hub has frozen.
pub const IDLE_HEARTBEAT: Duration = Duration::from_millis(2500);
/// A peer is idle after so long without work, because work comes in bursts.
const IDLE_AFTER: Duration = Duration::from_secs(5);

/// What to send when the usual interval has passed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Beat {
    /// An ordinary heartbeat.
    Busy,
    /// One that tells the peer that it is idle.
    Idle,
    /// Nothing.
    Skipped,
}

/// The pace of one connection.
pub(super) struct Pace {
    worked_at: Instant,
    /// When the peer was last told that it is idle; `None`: it is not.
    told_idle_at: Option<Instant>,
    /// When its answer to the end of its last idle time is due.
    awake_by: Option<Instant>,
}

impl Pace {
    pub fn new(now: Instant) -> Self {
        Self { worked_at: now, told_idle_at: None, awake_by: None }
    }

    /// The peer has work. Returns whether it was idle, and must be told.
    pub fn work(&mut self, now: Instant, rtt: impl FnOnce() -> Duration) -> bool {
        self.worked_at = now;
        let was_idle = self.told_idle_at.take().is_some();
        if was_idle {
            self.awake_by = Some(now + rtt());
        }
        was_idle
    }

    /// What is due at a tick of the usual `heartbeat`.
    pub fn beat(&self, now: Instant, heartbeat: Duration) -> Beat {
        match self.told_idle_at {
            Some(at) if now + heartbeat / 2 < at + IDLE_HEARTBEAT => Beat::Skipped,
            _ if heartbeat < IDLE_HEARTBEAT && now >= self.worked_at + IDLE_AFTER => Beat::Idle,
            _ => Beat::Busy,
        }
    }

    pub fn told_idle(&mut self, now: Instant) {
        self.told_idle_at = Some(now);
    }

    /// When the silence of a peer that was last heard at `heard_at` begins to count: one usual heartbeat before its next one is due.
    pub fn silent_from(&self, heard_at: Instant, heartbeat: Duration) -> Instant {
        let longest = IDLE_HEARTBEAT.max(heartbeat);
        let due_after = match (self.told_idle_at, self.awake_by) {
            (Some(_), _) => longest,
            (None, Some(by)) => by.saturating_duration_since(heard_at).min(longest),
            (None, None) => heartbeat,
        };
        heard_at + due_after.saturating_sub(heartbeat)
    }
}

/// Whether a message gives a peer something to do that anybody may wait for.
pub(super) fn is_work(message: &Kind) -> bool {
    match message {
        Kind::Records(batch) => !batch.records.is_empty(),
        // An empty write is the regular check of an idle peer's archive.
        Kind::Rows(v1::RowsRequest { kind: Some(rows_request::Kind::Archive(call)), .. }) => {
            call.kind != Some(archive_call::Kind::Write(v1::ArchiveWrite::default()))
        }
        Kind::Heartbeat(_) | Kind::Review(_) | Kind::GoAway(_) => false,
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEARTBEAT: Duration = Duration::from_millis(250);

    #[test]
    fn an_idle_peer_gets_a_tenth_of_the_heartbeats_until_it_has_work() {
        let start = Instant::now();
        let mut pace = Pace::new(start);
        let mut sent = Vec::new();
        for now in (1..=60).map(|tick| start + HEARTBEAT * tick) {
            let beat = pace.beat(now, HEARTBEAT);
            if beat == Beat::Idle {
                pace.told_idle(now);
            }
            sent.push(beat);
        }
        let count = |beat| sent.iter().filter(|sent| **sent == beat).count();
        assert_eq!([Beat::Busy, Beat::Idle, Beat::Skipped].map(count), [19, 5, 36]);

        let now = start + HEARTBEAT * 61;
        assert!(pace.work(now, Duration::default) && !pace.work(now, Duration::default));
        assert_eq!(pace.beat(now, HEARTBEAT), Beat::Busy);
        assert_eq!(Pace::new(start).beat(now, IDLE_HEARTBEAT), Beat::Busy, "it would save nothing");
    }

    #[test]
    fn the_check_of_its_archive_does_not_wake_a_peer() {
        for (head, wakes) in [("", false), ("a new head", true)] {
            let write = v1::ArchiveWrite { pieces: Vec::new(), head: head.into() };
            let call = v1::ArchiveCall { writer: 1, kind: Some(archive_call::Kind::Write(write)) };
            let request =
                v1::RowsRequest { kind: Some(rows_request::Kind::Archive(call)), ..Default::default() };
            assert_eq!(is_work(&Kind::Rows(request)), wakes);
        }
    }

    #[test]
    fn silence_counts_from_the_moment_at_which_an_idle_peer_gets_work() {
        let start = Instant::now();
        let at = |ms| start + Duration::from_millis(ms);
        for (work_ms, heard_ms, counts_from_ms) in [
            (None, 0, 2250),
            (Some(1000), 0, 750),
            (Some(100), 0, 0),
            (Some(3000), 0, 2250),
            (Some(1000), 1001, 1001),
        ] {
            let mut pace = Pace::new(start);
            assert_eq!(pace.silent_from(start, HEARTBEAT), start);
            pace.told_idle(start);
            assert!(work_ms.is_none_or(|ms| pace.work(at(ms), Duration::default)));
            assert_eq!(
                pace.silent_from(at(heard_ms), HEARTBEAT),
                at(counts_from_ms),
                "{work_ms:?} {heard_ms}"
            );
        }
    }
}
