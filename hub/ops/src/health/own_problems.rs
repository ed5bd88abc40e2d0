//! The problems that only one hub can see: its overload, its memory, its certificate, its database, and the mail that it sends.
//!
//! An operator asks any one hub for the status. So each hub sends these problems to the others, for as long as it has some.

use std::time::Duration;

use loop_hub_consensus::group::Pressure;
use loop_hub_fleet::mesh::hub_problems::VALID_FOR;
use loop_proto::{
    overload::Resource,
    v1::{self, hub_service_client::HubServiceClient},
};
use metrics::counter;
use tokio::time::{Instant, timeout};

use super::{overload::Problem, seen::Health, urgent};

const SHARE_EVERY: Duration = Duration::from_secs(2);

/// What this hub has last sent to the others.
#[derive(Default)]
pub(super) struct Sharing {
    checked_at: Option<Instant>,
    had_problems: bool,
    pressure: Pressure,
}

impl Health {
    /// Sets the advice for when this hub has no room for more visitors, which depends on how it was started.
    #[doc(hidden)]
    pub fn set_connections_remedy(&self, remedy: String) {
        self.overload.lock().connections_remedy = remedy;
    }

    /// Returns what this hub has refused lately for lack of resources.
    pub(crate) fn overloads(&self) -> Vec<Problem> {
        self.overload.lock().problems(self.log.refusals(), Instant::now())
    }

    pub(super) fn log_overload(&self) {
        let lines = self.overload.lock().log_lines(self.log.refusals(), Instant::now());
        for line in lines {
            tracing::warn!("{line}");
        }
    }

    /// Sets the metric of refusals too.
    pub(super) fn add_problems_of_each_hub(&self, report: &mut v1::HealthReport) {
        for &resource in Resource::ALL {
            let total = self.log.refusals().total(resource);
            counter!("loop_overload_refusals_total", "resource" => resource.label()).absolute(total);
        }

        let mut all = self.own_problems();
        for mut other in self.mesh.presence.hub_problems.current() {
            // Hubs that use the same service can have the very same problem.
            other.urgent.retain(|problem| !all.urgent.contains(problem));
            // `hubctl doctor` recognises these problems by their first words.
            let quoted = |problem: &String| format!("h{} reports: {problem}", other.hub_id);
            all.urgent.extend(other.urgent.iter().map(quoted));
            all.not_urgent.extend(other.not_urgent.iter().map(quoted));
        }

        urgent::add(report, all.urgent);
        report.not_urgent += all.not_urgent.len() as u64;
        report.problems.extend(all.not_urgent);
    }

    /// Sends this hub's problems to the others when that is due, and one empty report when they have ended.
    pub(super) fn share_own_problems(&self, sharing: &mut Sharing) {
        // The other hubs must slow their writers before this one runs out of memory.
        let pressure = self.mesh.group.memory.pressure();
        let is_same = std::mem::replace(&mut sharing.pressure, pressure) == pressure;
        if is_same && sharing.checked_at.is_some_and(|at| at.elapsed() < SHARE_EVERY) {
            return;
        }
        sharing.checked_at = Some(Instant::now());
        let others = self.mesh.group.others();
        if others.is_empty() {
            return;
        }

        let own = self.own_problems();
        let has_problems = !own.urgent.is_empty() || !own.not_urgent.is_empty();
        let had_problems = std::mem::replace(&mut sharing.had_problems, has_problems);
        if !has_problems && !had_problems {
            return;
        }
        for channel in others.iter().filter_map(|hub| self.mesh.group.channel(hub.node_id)) {
            let own = own.clone();
            tokio::spawn(async move {
                // The next report replaces one that is lost. Hubs before 0.4.0 do not know this call.
                let _ = timeout(VALID_FOR, HubServiceClient::new(channel).share_problems(own)).await;
            });
        }
    }

    fn own_problems(&self) -> v1::ShareProblemsRequest {
        let mut urgent = Vec::new();
        let mut not_urgent = Vec::new();
        for Problem { text, is_urgent } in self.overloads().into_iter().chain(self.memory_problem()) {
            let list = if is_urgent { &mut urgent } else { &mut not_urgent };
            list.push(text);
        }
        urgent.extend((self.beside)());
        let pressure = self.mesh.group.memory.pressure();
        v1::ShareProblemsRequest {
            hub_id: self.mesh.group.own_id(),
            urgent,
            not_urgent,
            slows_writes: pressure >= Pressure::SlowWrites,
        }
    }
}
