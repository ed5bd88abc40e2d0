//! Raft's timeouts, as functions of the round-trip time (RTT) between hubs.
//!
//! openraft fixes its timeouts at the start, and uses them as deadlines of calls too: a heartbeat must be answered within the
//! heartbeat interval. Short ones fail across a continent, and long ones make every failover slow. So openraft gets seconds, as
//! upper bounds, and its timers are off. The hub times heartbeats and elections itself (`timers.rs`), by the values here.

use std::time::Duration;

use loop_proto::{breakage::Bug, time::millis};
use openraft::Config;

use crate::config::{ConsensusConfig, ELECTION};

/// The deadline of a heartbeat. Opening a stream may take three quarters of it.
const HEARTBEAT_DEADLINE: Duration = Duration::from_secs(2);
/// The deadline of a vote or a leadership transfer. openraft wants it above that of a heartbeat.
const VOTE_DEADLINE: Duration = Duration::from_millis(2100);
/// How long a leader goes on without hearing from a majority.
const QUORUM_LEASE: Duration = Duration::from_millis(2500);

/// The configured intervals, and how they grow with the RTT.
#[derive(Clone, Copy, Debug)]
pub struct RaftTiming {
    /// The time between two heartbeats.
    pub heartbeat: Duration,
    election: (Duration, Duration),
}

impl RaftTiming {
    /// The timing of a hub with this configuration.
    pub const fn of(config: &ConsensusConfig) -> Self {
        Self { heartbeat: config.heartbeat, election: config.election }
    }

    /// For how long a hub that has heard from its leader votes for nobody else.
    ///
    /// A lost packet holds up the heartbeats behind it for an RTT, and so does its replacement if that is lost too.
    pub fn lease(&self, rtt: Duration) -> Duration {
        self.election.1 + self.allowance(rtt) * 2
    }

    /// How long a hub waits before it stands for election. `random` returns a number below its argument.
    ///
    /// One that `has_leader` lets the lease end first. One that has only given its vote hears from the winner one RTT later.
    pub fn election_timeout(
        &self,
        rtt: Duration,
        has_leader: bool,
        random: impl FnOnce(usize) -> usize,
    ) -> Duration {
        let (min, max) = self.election;
        let spread_ms = usize::try_from(millis(max - min)).unwrap_or(usize::MAX);
        let first = if has_leader { self.lease(rtt) } else { self.allowance(rtt) * 2 };
        first + min + Duration::from_millis(random(spread_ms) as u64)
    }

    fn allowance(&self, rtt: Duration) -> Duration {
        if self.election == ELECTION { rtt } else { Duration::ZERO }
    }

    /// The part of openraft's configuration that is about time.
    pub fn raft_config(&self) -> Config {
        let heartbeat_deadline = match Bug::RackDeadline.is_on() {
            true => self.heartbeat,
            false => self.heartbeat.max(HEARTBEAT_DEADLINE),
        };
        Config {
            enable_heartbeat: false,
            enable_elect: false,
            heartbeat_interval: millis(heartbeat_deadline),
            election_timeout_min: millis(self.election.0.max(VOTE_DEADLINE)),
            election_timeout_max: millis(self.election.1.max(QUORUM_LEASE)),
            ..Config::default()
        }
    }
}

/// Whether a leader that no majority has answered for `silence` holds its heartbeats back.
///
/// It does so when its lease ends, so that the followers that it still reaches can vote for a hub that reaches more. Then it takes turns:
/// it is quiet for two leases, and sends for two.
pub(super) fn is_quiet(silence: Duration, lease: Duration) -> bool {
    let Some(overdue) = silence.checked_sub(lease) else { return false };
    let turn = overdue.as_millis() / (lease.as_millis() * 2);
    turn.is_multiple_of(2)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn timing(heartbeat_ms: u64, min_ms: u64, max_ms: u64) -> RaftTiming {
        let [heartbeat, min, max] = [heartbeat_ms, min_ms, max_ms].map(Duration::from_millis);
        RaftTiming { heartbeat, election: (min, max) }
    }

    #[test]
    fn default_timeouts_follow_the_rtt_and_configured_ones_do_not() {
        let longest_silence_ms = |timing: RaftTiming, rtt_ms| {
            let rtt = Duration::from_millis(rtt_ms);
            millis(timing.election_timeout(rtt, true, |bound| bound - 1))
        };
        assert_eq!([0, 300].map(|rtt| longest_silence_ms(timing(50, 200, 400), rtt)), [799, 1399]);
        assert_eq!([0, 300].map(|rtt| longest_silence_ms(timing(50, 500, 1000), rtt)), [1999, 1999]);
    }

    #[test]
    fn a_leader_without_a_majority_is_quiet_in_turns() {
        for (silence_ms, expected) in
            [(0, false), (2499, false), (2500, true), (7499, true), (7500, false), (12_500, true)]
        {
            assert_eq!(is_quiet(Duration::from_millis(silence_ms), QUORUM_LEASE), expected, "{silence_ms}");
        }
    }

    #[test]
    fn openraft_accepts_every_timing_that_the_options_allow() {
        for (heartbeat, min, max) in
            [(1, 2, 3), (50, 200, 400), (500, 2000, 2001), (1100, 2499, 2500), (2500, 5000, 5001)]
        {
            assert!(timing(heartbeat, min, max).raft_config().validate().is_ok(), "{heartbeat} {min} {max}");
        }
    }
}
