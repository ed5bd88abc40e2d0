//! The leader's measurement of progress: whether its entries are committed, and whose disks they reach.
//!
//! An answered heartbeat proves neither. So an idle leader appends a blank entry every second, and each hub is judged by the age of
//! the oldest entry that it lacks. The links carry the verdicts to the other hubs.

use std::{collections::BTreeSet, time::Duration};

use loop_hub_consensus::{log::IndexHistory, raft::is_majority};
use loop_proto::v1;
use loop_raft_store::{machine::HubState, raft_types::HubRaft};
use openraft::{Instant as _, RaftMetrics, ServerState, async_runtime::watch::WatchReceiver};
use tokio::time::Instant;

use super::seen::Health;

const SAMPLE_INTERVAL: Duration = Duration::from_millis(200);
/// How long the log may stand still before a blank entry tests the way to all disks.
const PROBE_AFTER: Duration = Duration::from_secs(1);
/// How long a message may wait for its primary before that is reported. A takeover has had its time by then.
pub(super) const TASK_OVERDUE: Duration = Duration::from_secs(5);

/// What the leader knows of one hub.
#[derive(Clone, Copy)]
struct FollowerSample {
    hub: u64,
    matched: Option<u64>,
    /// The time since the last message that it acknowledged was sent. `None` if there is none, or no link.
    ack_age: Option<Duration>,
}

/// Judges the hubs. `due` is the newest entry that has had its time, and `limit` is that time.
fn judge(
    hubs: &[FollowerSample],
    voters: &[BTreeSet<u64>],
    applied: Option<u64>,
    due: Option<u64>,
    limit: Duration,
) -> v1::Replication {
    let progress = |sample: &FollowerSample| v1::HubProgress {
        hub_id: sample.hub,
        matched_index: sample.matched,
        replicating: sample.matched >= due && sample.ack_age.is_some_and(|age| age <= limit),
    };
    let hubs: Vec<v1::HubProgress> = hubs.iter().map(progress).collect();
    let replicating = hubs.iter().filter(|hub| hub.replicating).map(|hub| hub.hub_id).collect();
    v1::Replication { committing: applied >= due && is_majority(&replicating, voters), hubs }
}

impl Health {
    /// Samples the log for as long as the hub runs, and publishes the verdicts while it leads.
    pub(super) async fn measure_progress(&self) {
        let group = &self.mesh.group;
        // The term that this hub leads in, the last entry that it had applied when that began, and its log since.
        let mut led: Option<(u64, Option<u64>, IndexHistory)> = None;
        loop {
            self.log.next_tick(SAMPLE_INTERVAL).await;
            self.records.lock().record(Instant::now(), self.log.read(HubState::newest), TASK_OVERDUE);
            let metrics = self.raft.metrics().borrow_watched().clone();
            led = led.filter(|(term, ..)| *term == metrics.current_term);
            let report = (metrics.state == ServerState::Leader).then(|| {
                let applied = metrics.last_applied.map(|id| id.index());
                let (_, inherited, history) =
                    led.get_or_insert((metrics.current_term, applied, IndexHistory::default()));
                self.sample(&metrics, *inherited, history)
            });
            group.topology.publish_replication(group.own_id(), report);
        }
    }

    fn sample(
        &self,
        metrics: &RaftMetrics<HubRaft>,
        inherited: Option<u64>,
        history: &mut IndexHistory,
    ) -> v1::Replication {
        let (now, own) = (Instant::now(), self.mesh.group.own_id());
        // An operator who allows long elections expects long pauses.
        let probe_after = PROBE_AFTER.max(self.config.election.1);
        let limit = (probe_after + self.mesh.group.rtt()) * 2;
        let applied = metrics.last_applied.map(|id| id.index());
        history.record(now, metrics.last_log_index.unwrap_or(0), limit);
        if history.older_than(probe_after, now) == metrics.last_log_index && applied == metrics.last_log_index
        {
            let raft = self.raft.clone();
            // Its outcome shows in the next samples.
            tokio::spawn(async move { drop(raft.write_blank().await) });
        }
        let members = metrics.membership_config.membership();
        let sample = |hub: u64| {
            let matched = metrics.replication.as_ref().and_then(|all| *all.get(&hub)?).map(|id| id.index());
            let acked_at = metrics.heartbeat.as_ref().and_then(|all| *all.get(&hub)?);
            let ack_age = if hub == own { Some(Duration::ZERO) } else { acked_at.map(|at| at.elapsed()) };
            FollowerSample { hub, matched, ack_age: ack_age.filter(|_| self.mesh.group.reaches(hub)) }
        };
        let hubs: Vec<FollowerSample> = members.nodes().map(|(hub, _)| sample(*hub)).collect();
        judge(&hubs, members.get_joint_config(), applied, history.older_than(limit, now).or(inherited), limit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: Duration = Duration::from_secs(2);

    /// Whether the group commits and who replicates, given each hub's matched index and ack age in seconds. Entry 50 is due.
    fn verdicts(applied: u64, hubs: [(u64, Option<u64>); 3]) -> (bool, Vec<bool>) {
        let sample = |(hub, (matched, age)): (u64, (u64, Option<u64>))| FollowerSample {
            hub,
            matched: Some(matched),
            ack_age: age.map(Duration::from_secs),
        };
        let hubs: Vec<FollowerSample> = (1..).zip(hubs).map(sample).collect();
        let report = judge(&hubs, &[[1, 2, 3].into()], Some(applied), Some(50), LIMIT);
        (report.committing, report.hubs.iter().map(|hub| hub.replicating).collect())
    }

    #[test]
    fn a_hub_that_answers_heartbeats_but_lacks_due_entries_does_not_replicate() {
        assert_eq!(
            verdicts(55, [(60, Some(0)), (50, Some(1)), (49, Some(0))]),
            (true, vec![true, true, false])
        );
    }

    #[test]
    fn a_hub_with_the_whole_log_that_stopped_answering_does_not_replicate() {
        assert_eq!(
            verdicts(50, [(50, Some(0)), (50, Some(3)), (50, None)]),
            (false, vec![true, false, false])
        );
    }

    #[test]
    fn entries_on_all_disks_that_the_leader_does_not_apply_are_no_progress() {
        assert_eq!(verdicts(49, [(60, Some(0)); 3]), (false, vec![true; 3]));
    }
}
