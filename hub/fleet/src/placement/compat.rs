//! Keeps the released functions that give problems as bare sentences.

use loop_hub_consensus::log::AgreedLog;
use loop_proto::v1;

use super::{balance::Policy, dependents::traffic_limits, drains::stuck_drain_problem};
use crate::mesh::{Mesh, presence::Presence};

/// Tells the operator of peers at or near their monthly limit of traffic. It is a problem if their pause would take something away.
pub fn add_traffic_limits(report: &mut v1::HealthReport, log: &AgreedLog, presence: &Presence) {
    let mut problems = v1::Diagnosis::of_sentences(report).problems;
    problems.extend(traffic_limits(&mut report.notes, log, presence));
    report.set_problems(&problems);
}

/// Says which drains are stuck, and what to do.
pub fn stuck_drains(policy: &Policy, log: &AgreedLog, mesh: &Mesh) -> Option<String> {
    stuck_drain_problem(policy, log, mesh).map(|problem| problem.text)
}
