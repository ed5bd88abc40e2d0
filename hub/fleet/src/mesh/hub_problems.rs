//! The problems that other hubs have reported of themselves, such as overload. Each report replaces that hub's previous one.

use std::{collections::BTreeMap, time::Duration};

use loop_proto::v1;
use parking_lot::Mutex;
use tokio::time::Instant;

/// A hub repeats its report much more often than this. So an older one is from before a restart, or its all-clear was lost.
pub const VALID_FOR: Duration = Duration::from_secs(10);

/// The newest report of each other hub.
#[derive(Default)]
pub struct HubProblems(Mutex<BTreeMap<u64, (Instant, v1::ShareProblemsRequest)>>);

impl HubProblems {
    pub(crate) fn replace(&self, report: v1::ShareProblemsRequest) {
        self.0.lock().insert(report.hub_id, (Instant::now(), report));
    }

    /// Returns the reports that are still valid.
    pub fn current(&self) -> Vec<v1::ShareProblemsRequest> {
        let mut reports = self.0.lock();
        reports.retain(|_, (at, _)| at.elapsed() < VALID_FOR);
        reports.values().map(|(_, report)| report.clone()).collect()
    }
}
