//! What only one hub can see: its overload, its memory, its duties, its certificate and its database.
//!
//! An operator asks any one hub for the status. So each hub sends this to the others every few seconds.

use std::time::Duration;

use loop_hub_consensus::group::Pressure;
use loop_hub_fleet::mesh::hub_problems::VALID_FOR;
use loop_proto::{
    ids::PeerId,
    overload::Resource,
    problems::Kind,
    v1::{self, hub_service_client::HubServiceClient},
};
use metrics::counter;
use tokio::time::{Instant, timeout};

use super::{findings::Report, seen::Health};
use crate::archive_progress::ARCHIVE;

/// Several reports in a row may be lost before the others forget this hub's problems.
const SHARE_EVERY: Duration = Duration::from_secs(2);

/// What this hub has last sent to the others.
#[derive(Default)]
pub(super) struct Sharing {
    sent_at: Option<Instant>,
    pressure: Pressure,
}

impl Health {
    /// Sets the advice for when this hub has no room for more visitors, which depends on how it was started.
    pub fn set_connections_remedy(&self, remedy: String) {
        self.overload.lock().connections_remedy = remedy;
    }

    /// Has the status include the problems of services that the hub uses, such as its certificate.
    pub fn watch_services(&self, problems: impl Fn() -> Vec<v1::Problem> + Send + Sync + 'static) {
        self.services.get_or_init(|| Box::new(problems));
    }

    /// Returns what this hub has refused lately for lack of resources.
    pub(crate) fn overloads(&self) -> Vec<v1::Problem> {
        self.overload.lock().problems(self.log.refusals(), Instant::now())
    }

    pub(super) fn log_overload(&self) {
        let lines = self.overload.lock().log_lines(self.log.refusals(), Instant::now());
        for line in lines {
            tracing::warn!("{line}");
        }
    }

    /// Sets the metric of refusals too.
    pub(super) fn add_problems_of_each_hub(&self, report: &mut Report) {
        for &resource in Resource::ALL {
            let total = self.log.refusals().total(resource);
            counter!("loop_overload_refusals_total", "resource" => resource.label()).absolute(total);
        }

        let own = self.own_problems();
        let mut all = own.clone();
        report.diagnosis.duties = self.log.duties().statuses(self.mesh.group.own_id());
        for other in self.mesh.presence.hub_problems.current() {
            // Hubs that use the same service can have the very same problem.
            let is_new = |problem: &v1::Problem| {
                !problem.is_urgent() || !own.iter().any(|known| known.text == problem.text)
            };
            let quoted = |problem: v1::Problem| v1::Problem {
                text: format!("h{} reports: {}", other.hub_id, problem.text),
                reported_by: other.hub_id,
                ..problem
            };
            all.extend(other.problems.into_iter().filter(is_new).map(quoted));
            report.diagnosis.duties.extend(other.duties);
        }

        // Every hub finds out by itself that the archive is behind, and says more about it than the leader's duty does.
        if report.has(Kind::ArchiveBehind) {
            all.retain(|problem| !(problem.is(Kind::DutyFailed) && problem.subject == ARCHIVE.name));
        }
        report.add(all);
    }

    /// Sends this hub's problems and duties to the others when that is due.
    pub(super) fn share_own_problems(&self, sharing: &mut Sharing) {
        // The other hubs must slow their writers before this one runs out of memory.
        let pressure = self.mesh.group.memory.pressure();
        let is_same = std::mem::replace(&mut sharing.pressure, pressure) == pressure;
        if is_same && sharing.sent_at.is_some_and(|at| at.elapsed() < SHARE_EVERY) {
            return;
        }
        sharing.sent_at = Some(Instant::now());
        let others = self.mesh.group.others();
        if others.is_empty() {
            return;
        }

        let own = self.to_share(pressure);
        for channel in others.iter().filter_map(|hub| self.mesh.group.channel(hub.node_id)) {
            let own = own.clone();
            tokio::spawn(async move {
                // The next report replaces one that is lost.
                let _ = timeout(VALID_FOR, HubServiceClient::new(channel).share_problems(own)).await;
            });
        }
    }

    fn to_share(&self, pressure: Pressure) -> v1::ShareProblemsRequest {
        let hub_id = self.mesh.group.own_id();
        let presence = &self.mesh.presence;
        let mut problems = self.own_problems();
        problems.extend(self.anchor_problem());
        let beside_hubs =
            presence.seen_beside_hubs().into_iter().filter(|peer| presence.here(*peer).is_some());
        v1::ShareProblemsRequest {
            hub_id,
            slows_writes: pressure >= Pressure::SlowWrites,
            problems,
            duties: self.log.duties().statuses(hub_id),
            machine: presence.machines.own().unwrap_or(0),
            peers_beside_hubs: beside_hubs.map(PeerId::get).collect(),
            ..Default::default()
        }
    }

    fn own_problems(&self) -> Vec<v1::Problem> {
        let mut problems = self.overloads();
        problems.extend(self.memory_problem());
        problems.extend(self.services.get().into_iter().flat_map(|find| find()));
        problems.extend(self.log.duties().problems());
        problems
    }
}
