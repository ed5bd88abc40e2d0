//! Everything one connection does by the clock. Owns when; never what.

use std::{collections::BTreeMap, time::Duration};

use loop_net::rtt::{self, RTT_MAX};
use loop_proto::backoff::Backoff;
use loop_proto::{
    ids::ForumId,
    limits::{MESSAGE_WITHIN, PEER_HEARTBEAT_MS},
};
use tokio::time::Instant;

/// Shortest time between two statuses sent because the cursor moved.
const STATUS_EVERY: Duration = Duration::from_millis(20);
const TICK_EVERY: Duration = Duration::from_millis(500);
/// Silent heartbeats after which a connection is broken.
const SILENT_HEARTBEATS: u32 = 4;
/// Where the round trip is known, three of them replace one of these heartbeats: lost packets take round trips to resend, and a hub
/// next door is left sooner.
const SILENT_ROUND_TRIPS: u32 = 3;
const RETRY: Backoff = Backoff::new(Duration::from_millis(20), Duration::from_secs(2));
const RESEND: Backoff = Backoff::new(Duration::from_millis(5), Duration::from_millis(500));

/// Something to come back to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Later {
    /// Executing a forum's next task.
    Retry(ForumId),
    /// Sending a forum's answers.
    Resend(ForumId),
}

/// What is due.
#[derive(Debug, PartialEq, Eq)]
pub enum Due {
    /// The hub has been silent for too long.
    Silence,
    /// A status, with fresh figures.
    Heartbeat,
    /// A status, because the cursor moved.
    Status,
    /// Half a second has passed.
    Tick,
    /// What was put off.
    Later(Later),
}

/// The clocks of one connection.
pub struct Timers {
    heartbeat: Duration,
    /// By how much heartbeats are further apart, because the hub says that this peer is idle.
    idle: Duration,
    /// To the hub, as that has measured it.
    rtt: Option<Duration>,
    /// The time stamp of the hub's last heartbeat and when it arrived, until it is echoed.
    stamp: Option<(u64, Instant)>,
    heartbeat_at: Instant,
    status_at: Option<Instant>,
    status_sent: Instant,
    silence_at: Instant,
    /// When a message must be whole of which something has come.
    whole_by: Instant,
    tick_at: Instant,
    later: BTreeMap<(Instant, Later), ()>,
}

impl Timers {
    /// Starts all clocks; the first heartbeat is due at once.
    pub fn new(heartbeat: Duration, now: Instant) -> Self {
        let mut timers = Self {
            heartbeat,
            idle: Duration::ZERO,
            rtt: None,
            stamp: None,
            heartbeat_at: now,
            status_at: None,
            status_sent: now,
            silence_at: now,
            whole_by: now,
            tick_at: now + TICK_EVERY,
            later: BTreeMap::new(),
        };
        timers.heard(now);
        timers
    }

    /// How long a message may wait to leave.
    pub fn patience(&self) -> Duration {
        self.heartbeat * SILENT_HEARTBEATS + self.rtt() * SILENT_ROUND_TRIPS
    }

    /// How long the hub may be silent.
    pub fn silence(&self) -> Duration {
        self.patience() - self.rtt.map_or(Duration::ZERO, |_| self.heartbeat) + self.idle
    }

    /// The round trip to the hub; zero if it is not known.
    pub fn rtt(&self) -> Duration {
        self.rtt.unwrap_or_default()
    }

    /// The hub said something.
    pub fn heard(&mut self, now: Instant) {
        self.silence_at = now + self.silence();
        self.whole_by = now + self.silence().max(MESSAGE_WITHIN);
    }

    /// Something of what the hub says came at this time. On a slow line a long message takes longer than anybody may be silent.
    pub fn heard_part(&mut self, at: Instant) {
        self.silence_at = self.silence_at.max((at + self.silence()).min(self.whole_by));
    }

    /// The hub sets the pace, as in `HubHeartbeat.idle_ms`. It waits for a sign of life as soon as it ends an idle time.
    pub fn set_idle(&mut self, idle_ms: u32, now: Instant) {
        let interval = Duration::from_millis(idle_ms.min(*PEER_HEARTBEAT_MS.end()).into());
        let idle = interval.saturating_sub(self.heartbeat);
        if std::mem::replace(&mut self.idle, idle) > idle {
            self.heartbeat_at = now;
        }
    }

    /// A heartbeat of the hub has arrived, with its time stamp and the round trip that it has measured.
    pub fn heard_heartbeat(&mut self, sent_us: u64, rtt_us: u32, now: Instant) {
        self.stamp = (sent_us != 0).then_some((sent_us, now));
        self.rtt = rtt::from_wire(rtt_us).map(|rtt| rtt.min(RTT_MAX));
        self.heard(now);
    }

    /// The echo for the next status: the hub's time stamp, plus the time that it has waited here. 0 if there is no new one.
    pub fn take_echo(&mut self, now: Instant) -> u64 {
        let held_us =
            |arrived_at| u64::try_from(now.duration_since(arrived_at).as_micros()).unwrap_or(u64::MAX);
        self.stamp.take().map_or(0, |(sent_us, arrived_at)| sent_us.saturating_add(held_us(arrived_at)))
    }

    /// The durable cursor moved.
    pub fn cursor_moved(&mut self, now: Instant) {
        let earliest = (self.status_sent + STATUS_EVERY).max(now);
        self.status_at.get_or_insert(earliest);
    }

    /// Whether a status is due anyway, so that a moving cursor need not be watched.
    pub fn status_pending(&self) -> bool {
        self.status_at.is_some()
    }

    /// Puts something off, longer with each attempt from the first on.
    pub fn put_off(&mut self, what: Later, attempt: u32, now: Instant) {
        let pause = match what {
            Later::Retry(_) => RETRY.after(attempt),
            Later::Resend(_) => RESEND.after(attempt),
        };
        self.later.insert((now + pause, what), ());
    }

    /// When to look again.
    pub fn next(&self) -> Instant {
        let later = self.later.first_key_value().map(|((at, _), ())| *at);
        let fixed = self.heartbeat_at.min(self.silence_at).min(self.tick_at);
        [self.status_at, later].into_iter().flatten().fold(fixed, Instant::min)
    }

    /// The next thing that is due, if any.
    pub fn due(&mut self, now: Instant) -> Option<Due> {
        if self.silence_at <= now {
            return Some(Due::Silence);
        }
        if self.heartbeat_at <= now {
            self.heartbeat_at = now + self.heartbeat + self.idle;
            self.status_at = None;
            self.status_sent = now;
            return Some(Due::Heartbeat);
        }
        if self.status_at.is_some_and(|at| at <= now) {
            self.status_at = None;
            self.status_sent = now;
            return Some(Due::Status);
        }
        if self.tick_at <= now {
            self.tick_at = now + TICK_EVERY;
            return Some(Due::Tick);
        }
        let ((at, what), ()) = self.later.first_key_value()?;
        let (at, what) = (*at, *what);
        if at > now {
            return None;
        }
        self.later.remove(&(at, what));
        Some(Due::Later(what))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn forum(id: u32) -> ForumId {
        ForumId::new(id).unwrap()
    }

    #[test]
    fn silence_timeout_follows_the_measured_round_trip() {
        let now = Instant::now();
        let mut timers = Timers::new(Duration::from_millis(250), now);
        for (rtt_us, silence_ms) in [(0, 1000), (1000, 753), (600_000, 2550), (u32::MAX, 3750)] {
            timers.heard_heartbeat(1, rtt_us, now);
            assert_eq!(timers.silence_at, now + Duration::from_millis(silence_ms));
        }
    }

    #[test]
    fn echo_excludes_the_time_held_and_is_sent_once() {
        let now = Instant::now();
        let mut timers = Timers::new(Duration::from_millis(250), now);
        timers.heard_heartbeat(7, 0, now);
        let later = now + Duration::from_millis(200);
        assert_eq!([timers.take_echo(later), timers.take_echo(later)], [200_007, 0]);
    }

    #[test]
    fn four_silent_heartbeats_are_a_broken_connection() {
        let now = Instant::now();
        let mut timers = Timers::new(Duration::from_millis(100), now);
        assert_eq!(timers.due(now), Some(Due::Heartbeat));
        timers.heard(now + Duration::from_millis(50));
        assert_ne!(timers.due(now + Duration::from_millis(449)), Some(Due::Silence));
        assert_eq!(timers.due(now + Duration::from_millis(450)), Some(Due::Silence));
    }

    #[test]
    fn an_idle_peer_speaks_seldom_and_at_once_when_it_is_woken() {
        let now = Instant::now();
        let at = |ms| now + Duration::from_millis(ms);
        let mut timers = Timers::new(Duration::from_millis(250), now);
        timers.set_idle(2500, now);
        timers.heard_heartbeat(1, 0, now);
        assert_eq!(timers.due(now), Some(Due::Heartbeat));
        assert_eq!((timers.heartbeat_at, timers.silence_at), (at(2500), at(3250)));
        timers.set_idle(0, at(100));
        timers.heard_heartbeat(2, 0, at(100));
        assert_eq!(timers.due(at(100)), Some(Due::Heartbeat));
        assert_eq!((timers.heartbeat_at, timers.silence_at), (at(350), at(1100)));
    }

    #[test]
    fn a_long_message_on_a_slow_line_is_no_silence_and_one_that_trickles_is_given_up() {
        let now = Instant::now();
        let at = |ms| now + Duration::from_millis(ms);
        let mut timers = Timers::new(Duration::from_millis(100), now);
        timers.heard_part(at(390));
        assert_eq!(timers.due(at(400)), Some(Due::Heartbeat));
        assert_ne!(timers.due(at(789)), Some(Due::Silence));
        assert_eq!(timers.due(at(790)), Some(Due::Silence));
        let end = now + MESSAGE_WITHIN;
        timers.heard_part(end);
        assert_eq!(timers.due(end), Some(Due::Silence));
    }

    #[test]
    fn a_moving_cursor_is_told_at_most_every_twenty_milliseconds() {
        let now = Instant::now();
        let mut timers = Timers::new(Duration::from_secs(1), now);
        assert_eq!(timers.due(now), Some(Due::Heartbeat));
        timers.cursor_moved(now + Duration::from_millis(1));
        timers.cursor_moved(now + Duration::from_millis(5));
        assert_eq!(timers.due(now + Duration::from_millis(19)), None);
        assert_eq!(timers.due(now + Duration::from_millis(20)), Some(Due::Status));
        assert_eq!(timers.due(now + Duration::from_millis(21)), None);
    }

    #[test]
    fn what_is_put_off_comes_back_later_each_time() {
        let now = Instant::now();
        let mut timers = Timers::new(Duration::from_secs(60), now);
        assert_eq!(timers.due(now), Some(Due::Heartbeat));
        timers.put_off(Later::Resend(forum(1)), 1, now);
        timers.put_off(Later::Resend(forum(2)), 40, now);
        let soon = now + RESEND.first;
        assert_eq!(timers.due(soon), Some(Due::Later(Later::Resend(forum(1)))));
        assert_eq!(timers.due(soon), None);
        assert_eq!(timers.next(), now + RESEND.longest);
    }

    #[test]
    fn what_is_under_way_is_looked_at_soon_each_time_and_a_full_disk_is_left_alone() {
        let now = Instant::now();
        let mut timers = Timers::new(Duration::from_secs(60), now);
        assert_eq!(timers.due(now), Some(Due::Heartbeat));
        timers.put_off(Later::Retry(forum(1)), 0, now);
        assert_eq!(timers.next(), now + RETRY.first);
        assert_eq!(timers.due(now + RETRY.first), Some(Due::Later(Later::Retry(forum(1)))));
        timers.put_off(Later::Retry(forum(1)), 5, now);
        assert_eq!(timers.next(), now + RETRY.first * 16);
    }
}
