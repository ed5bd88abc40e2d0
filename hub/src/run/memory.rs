//! Keeps the hub within `--memory-mib`: measures the process, sets the pressure by which writes are admitted, and shrinks the message cache.

use std::{sync::Arc, time::Duration};

use loop_hub_chat::windows::WindowCache;
use loop_hub_consensus::{environment::ResidentBytes, group::Pressure, log::AgreedLog};
use loop_hub_fleet::mesh::Mesh;
use loop_proto::v1;
use tokio::task::JoinHandle;

use super::parts::Parts;

/// Under full load, a hub grows by a few megabytes at most in this time.
const MEASURE_EVERY: Duration = Duration::from_millis(200);

/// Starts the task, unless the hub shares its process with others.
pub(super) fn start(parts: &Parts) -> Option<JoinHandle<()>> {
    let measure = parts.env.resident_bytes()?;
    let budget_bytes = parts.config.memory.bytes();
    let cache = parts.windows.cache.clone();
    Some(tokio::spawn(keep_budget(budget_bytes, measure, parts.log.clone(), parts.mesh.clone(), cache)))
}

async fn keep_budget(
    budget_bytes: u64,
    measure: Arc<ResidentBytes>,
    log: AgreedLog,
    mesh: Mesh,
    cache: Arc<WindowCache>,
) {
    let mut own = Pressure::None;
    loop {
        // A measurement fails while the process is out of files.
        if let Some(resident_bytes) = measure() {
            own = own.next(resident_bytes, budget_bytes);
        }
        let others = mesh.presence.hub_problems.current().iter().map(reported).max();
        mesh.group.memory.update(own, others.unwrap_or_default());

        if own == Pressure::None {
            cache.restore_limit();
        } else {
            cache.shrink().await;
        }
        log.next_tick(MEASURE_EVERY).await;
    }
}

const fn reported(report: &v1::ShareProblemsRequest) -> Pressure {
    if report.slows_writes {
        Pressure::SlowWrites
    } else if report.shrinks_caches {
        Pressure::ShrinkCaches
    } else {
        Pressure::None
    }
}
