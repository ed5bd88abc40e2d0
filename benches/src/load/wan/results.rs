//! The results for one distance, as text and as JSON. It measures nothing.

use std::time::Duration;

use serde_json::{Value, json};

use super::{
    failover::{Failover, Fault},
    latency::Latencies,
    ledger::Audit,
};
use crate::load::{Summary, figures::millis, report::Spread};

/// Everything that was measured at one distance.
pub struct Measurement {
    pub(super) rtt: Duration,
    pub(super) hubs: usize,
    pub(super) leader: Latencies,
    pub(super) follower: Latencies,
    pub(super) writers: usize,
    pub(super) rate: Summary,
    pub(super) failovers: Vec<Failover>,
    pub(super) audit: Audit,
}

impl Measurement {
    /// Posts a second if load did not slow a post down. Writers are spread evenly over the hubs.
    fn ideal_rate(&self) -> f64 {
        let per_hub = self.writers as f64 / self.hubs as f64;
        let rate_at = |hub: &Latencies| per_hub / hub.post.p50.as_secs_f64();
        rate_at(&self.leader) + rate_at(&self.follower) * (self.hubs - 1) as f64
    }

    fn round_trips(&self, ms: f64) -> Option<f64> {
        (!self.rtt.is_zero()).then(|| ms / millis(self.rtt))
    }

    fn time_text(&self, ms: f64) -> String {
        let round_trips = self.round_trips(ms).map(|count| format!(" = {count:4.1} RTT"));
        format!("{ms:7.1} ms{}", round_trips.unwrap_or_default())
    }

    fn latencies(&self) -> [(&'static str, &Summary, &Summary); 3] {
        let Self { leader, follower, .. } = self;
        [
            ("post", &leader.post, &follower.post),
            ("read", &leader.read, &follower.read),
            ("push", &leader.push, &follower.push),
        ]
    }

    /// Why the run counts as failed, if it does. Missing a target of speed is no failure.
    pub(super) fn fault(&self) -> Option<String> {
        let (Audit { lost, doubled, .. }, failed) = (self.audit, self.rate.failures);
        let reason = self.rate.first_failure.as_ref().map(|reason| format!(" (first: {reason})"));
        (lost > 0 || doubled > 0 || failed > 0).then(|| {
            let (rtt, reason) = (self.rtt, reason.unwrap_or_default());
            format!("hubs {rtt:?} apart: {lost} posts lost, {doubled} doubled, {failed} failed{reason}")
        })
    }

    /// A block of lines. Times are medians.
    pub fn text(&self) -> String {
        let mut lines = vec![format!("round trip between hubs (RTT): {} ms", self.rtt.as_millis())];
        for (name, leader, follower) in self.latencies() {
            let [leader, follower] = [leader, follower].map(|summary| self.time_text(millis(summary.p50)));
            lines.push(format!("  {name:<14}{leader} at the leader, {follower} at a follower"));
        }
        let (rate, ideal) = (self.rate.rate, self.ideal_rate());
        lines.push(format!(
            "  {:<14}{rate:7.0} posts/s = {:.0} % of the {ideal:.0} that the latency of one post allows",
            format!("{} writers", self.writers),
            100.0 * rate / ideal
        ));
        lines.extend(Fault::ALL.into_iter().filter_map(|fault| self.failover_text(fault)));
        let Audit { acknowledged, lost, doubled } = self.audit;
        lines.push(format!("  {acknowledged} posts acknowledged, {lost} lost, {doubled} doubled"));
        lines.join("\n")
    }

    fn failover_text(&self, fault: Fault) -> Option<String> {
        let rounds = || self.failovers.iter().filter(|failover| failover.fault == fault);
        let median = Spread::of(rounds().map(|failover| millis(failover.gap)).collect())?.median;
        let each = rounds().map(|failover| {
            format!("{}{}", failover.gap.as_millis(), if failover.primary_at_leader { "*" } else { "" })
        });
        Some(format!(
            "  leader {:<7}{} (target: {} ms); rounds: {}",
            fault.name(),
            self.time_text(median),
            fault.target(self.rtt).as_millis(),
            each.collect::<Vec<_>>().join(", ")
        ))
    }

    /// One JSON object.
    pub fn json(&self) -> Value {
        let failovers = self.failovers.iter().map(|failover| {
            json!({
                "leader": failover.fault.name(),
                "gap_ms": millis(failover.gap),
                "round_trips": self.round_trips(millis(failover.gap)),
                "target_ms": millis(failover.fault.target(self.rtt)),
                "primary_at_leader": failover.primary_at_leader,
            })
        });
        let mut object = json!({
            "hub_rtt_ms": millis(self.rtt),
            "writers": self.writers,
            "rate": self.rate.json(),
            "ideal_rate": self.ideal_rate(),
            "failovers": failovers.collect::<Vec<_>>(),
            "acknowledged": self.audit.acknowledged,
            "lost": self.audit.lost,
            "doubled": self.audit.doubled,
        });
        for (name, leader, follower) in self.latencies() {
            for (role, summary) in [("leader", leader), ("follower", follower)] {
                object[name][role] = summary.json();
                object[name][role]["round_trips"] = json!(self.round_trips(millis(summary.p50)));
            }
        }
        object
    }
}
