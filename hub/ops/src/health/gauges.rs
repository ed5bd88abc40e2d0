//! The report as gauges, for Prometheus.

use std::collections::BTreeSet;

use loop_proto::{
    problems::{Request, Urgency},
    v1,
};
use metrics::gauge;

use super::{
    census::LIVE_MAX,
    problems::{self, Facts},
    seen::Walked,
};

/// Labels of forums by number of live copies.
const LIVE: [&str; LIVE_MAX + 1] = ["0", "1", "2", "3", "4+"];

/// Sets them all.
pub(super) fn set(walked: Option<&Walked>, facts: &Facts) {
    let flag = |is: bool| f64::from(u8::from(is));
    // One that leads nobody any more does not know it yet; without a majority nobody leads.
    gauge!("loop_leader").set(flag(facts.quorum && facts.leader == Some(facts.own)));
    gauge!("loop_quorum").set(flag(facts.quorum));
    gauge!("loop_ready").set(flag(problems::is_ready(facts)));
    gauge!("loop_hubs").set(facts.voters.len() as f64);
    gauge!("loop_hubs_reachable").set(facts.voters.iter().filter(|(_, reached)| *reached).count() as f64);
    gauge!("loop_committing").set(flag(facts.is_committing()));
    gauge!("loop_hubs_replicating").set(if facts.quorum {
        facts.group().replicating().len() as f64
    } else {
        0.0
    });
    gauge!("loop_hubs_may_fail").set(facts.may_fail() as f64);
    gauge!("loop_peers").set(facts.peers as f64);
    gauge!("loop_peers_connected").set(facts.peers_connected as f64);
    if let Some(free) = facts.disks.own.free {
        gauge!("loop_disk_free_bytes").set(free as f64);
    }
    gauge!("loop_disk_short").set(flag(facts.disks.shortage.is_some()));
    let own_clock = facts.clocks_off.iter().find(|(hub, _)| *hub == facts.own);
    gauge!("loop_clock_ahead_seconds").set(own_clock.map_or(0.0, |(_, ahead_ms)| *ahead_ms as f64 / 1000.0));
    if let Some(walked) = walked {
        set_forums(walked);
    }
}

/// Sets each hub's round trip and lag. A gauge cannot be removed, so those of a hub in `gauged` that has gone become NaN.
pub(super) fn set_hubs(facts: &Facts, gauged: &mut BTreeSet<u64>) {
    let own_links = facts.links.0.get(&facts.own);
    gauged.extend(
        facts
            .voters
            .iter()
            .map(|(hub, _)| *hub)
            .chain(own_links.into_iter().flat_map(|row| row.keys().copied())),
    );
    for &hub in gauged.iter() {
        let rtt = own_links.and_then(|row| *row.get(&hub)?).map(|rtt| rtt.as_secs_f64());
        let rtt = if hub == facts.own { Some(0.0) } else { rtt };
        let lag = facts.replication.as_ref().and_then(|report| report.lag_of(hub));
        gauge!("loop_hub_rtt_seconds", "hub" => format!("h{hub}")).set(rtt.unwrap_or(f64::NAN));
        gauge!("loop_hub_lag_entries", "hub" => format!("h{hub}"))
            .set(lag.map_or(f64::NAN, |lag| lag as f64));
    }
}

/// Counts the problems of the finished report. A kind gets its gauge when it first occurs, and keeps it in `gauged`.
pub(super) fn set_problems(diagnosis: &v1::Diagnosis, gauged: &mut BTreeSet<(String, Urgency)>) {
    let count = |is_counted: &dyn Fn(&v1::Problem) -> bool| {
        diagnosis.problems.iter().filter(|one| is_counted(one)).count() as f64
    };
    for urgency in [Urgency::Urgent, Urgency::NotUrgent] {
        gauge!("loop_problems", "urgency" => urgency.label())
            .set(count(&|problem| problem.urgency() == urgency));
    }

    gauged.extend(diagnosis.problems.iter().map(|problem| (problem.kind.clone(), problem.urgency())));
    for (kind, urgency) in gauged.iter() {
        let problems = count(&|problem| problem.kind == *kind && problem.urgency() == *urgency);
        gauge!("loop_problems_by_kind", "kind" => kind.clone(), "urgency" => urgency.label()).set(problems);
    }

    for request in Request::ALL {
        let is_refused = diagnosis.refused.iter().any(|refusal| refusal.request == request.label());
        gauge!("loop_requests_failing", "request" => request.label()).set(f64::from(is_refused));
    }
}

fn set_forums(walked: &Walked) {
    for (live, forums) in LIVE.into_iter().zip(walked.census.by_live) {
        gauge!("loop_forums", "live" => live).set(forums as f64);
    }
    gauge!("loop_forums_with_gap").set(walked.census.gaps.count as f64);
    gauge!("loop_forums_under_replicated").set(walked.below as f64);
    gauge!("loop_forums_under_replicated_overdue").set(walked.overdue as f64);
    gauge!("loop_forums_under_replicated_longest_seconds")
        .set(walked.longest.unwrap_or_default().as_secs_f64());
}
