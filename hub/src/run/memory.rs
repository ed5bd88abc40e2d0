//! Keeps the hub within `--memory-mib`: measures the process, sets the pressure by which writes are admitted, and shrinks the message cache.

use std::sync::Arc;

use loop_hub_chat::windows::WindowCache;
use loop_hub_consensus::{
    environment::MemoryMeter,
    group::{MemoryPressure, Pressure},
    log::AgreedLog,
};
use loop_hub_fleet::mesh::Mesh;
use tokio::task::JoinHandle;

use super::parts::Parts;

/// Starts the task, unless the hub shares its process with others.
pub(super) fn start(parts: &Parts) -> Option<JoinHandle<()>> {
    let measure = parts.env.memory_meter()?;
    let budget_bytes = parts.config.memory.bytes();
    let cache = parts.windows.cache.clone();
    Some(tokio::spawn(keep_budget(budget_bytes, measure, parts.log.clone(), parts.mesh.clone(), cache)))
}

async fn keep_budget(
    budget_bytes: u64,
    measure: Arc<MemoryMeter>,
    log: AgreedLog,
    mesh: Mesh,
    cache: Arc<WindowCache>,
) {
    let mut own = Pressure::None;
    loop {
        let before = own;
        // A measurement fails while the process is out of files.
        if let Some(used) = measure() {
            own = own.next(used, budget_bytes);
        }
        let is_other_short = mesh.presence.hub_problems.current().iter().any(|report| report.slows_writes);
        mesh.group.memory.update(own, is_other_short);

        if own != Pressure::None {
            cache.shrink().await;
        } else if before != Pressure::None {
            cache.restore_limit();
        }
        log.next_tick(MemoryPressure::MEASURE_EVERY).await;
    }
}
