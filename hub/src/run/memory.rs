//! Keeps the hub within `--memory-mib`: measures the process, sets the pressure by which writes are admitted, and shrinks the message cache.

use std::{sync::Arc, time::Duration};

use loop_hub_chat::windows::WindowCache;
use loop_hub_consensus::{
    environment::MemoryMeter,
    group::{MemoryPressure, Pressure},
    log::AgreedLog,
};
use loop_hub_fleet::mesh::Mesh;
use tokio::{task::JoinHandle, time::Instant};

use super::parts::Parts;
use crate::config::MemoryBudget;

/// Near a threshold, the pressure changes several times a second. So the hub logs a fall only when it has lasted this long.
const FALL_LOGGED_AFTER: Duration = Duration::from_secs(60);

/// Starts the task, unless the hub shares its process with others.
pub(super) fn start(parts: &Parts) -> Option<JoinHandle<()>> {
    let measure = parts.env.memory_meter()?;
    let cache = parts.windows.cache.clone();
    Some(tokio::spawn(keep_budget(
        parts.config.memory,
        measure,
        parts.log.clone(),
        parts.mesh.clone(),
        cache,
    )))
}

async fn keep_budget(
    budget: MemoryBudget,
    measure: Arc<MemoryMeter>,
    log: AgreedLog,
    mesh: Mesh,
    cache: Arc<WindowCache>,
) {
    let mut budget_bytes = budget.bytes();
    let mut own = Pressure::None;
    let mut logged = LoggedPressure { level: own, last_seen: Instant::now() };
    loop {
        let before = own;
        // A measurement fails while the process is out of files.
        if let Some(used) = measure() {
            budget_bytes = budget.bytes_under(used.limit_bytes);
            own = own.next(used, budget_bytes);
        }
        let has_fallen = own < logged.level;
        if logged.update(own, Instant::now()) {
            log_pressure(own, has_fallen, budget_bytes >> 20);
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

/// The pressure that the hub has logged last. `hubctl status` and the metrics can miss a short peak, but the log does not.
struct LoggedPressure {
    level: Pressure,
    last_seen: Instant,
}

impl LoggedPressure {
    /// Notes a measurement, and returns whether to log it.
    fn update(&mut self, level: Pressure, now: Instant) -> bool {
        if level < self.level && now < self.last_seen + FALL_LOGGED_AFTER {
            return false;
        }
        let has_changed = level != self.level;
        *self = Self { level, last_seen: now };
        has_changed
    }
}

fn log_pressure(level: Pressure, has_fallen: bool, budget_mib: u64) {
    match level {
        Pressure::None => tracing::info!(budget_mib, "this hub has enough memory again"),
        Pressure::ShrinkCaches if has_fallen => tracing::info!(
            budget_mib,
            "this hub is no longer short of memory, but still keeps a smaller message cache"
        ),
        Pressure::ShrinkCaches => {
            tracing::info!(
                budget_mib,
                "this hub is near its memory budget, so it keeps a smaller message cache"
            );
        }
        Pressure::SlowWrites => tracing::warn!(
            budget_mib,
            "this hub is short of memory, so all hubs slow their writers and shorten the log for offline peers: give it more \
             memory and a higher --memory-mib"
        ),
        Pressure::TrickleWrites => tracing::warn!(
            budget_mib,
            "the machine or container is almost out of memory, so this hub takes hardly any writes, and all hubs shorten the log \
             for offline peers: give it more memory"
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rise_is_logged_at_once_and_a_fall_when_it_has_lasted() {
        let start = Instant::now();
        let mut logged = LoggedPressure { level: Pressure::None, last_seen: start };
        for (second, level, is_logged) in [
            (0, Pressure::None, false),
            (1, Pressure::ShrinkCaches, true),
            (2, Pressure::SlowWrites, true),
            (3, Pressure::ShrinkCaches, false),
            (30, Pressure::SlowWrites, false),
            (89, Pressure::ShrinkCaches, false),
            (90, Pressure::ShrinkCaches, true),
            (91, Pressure::SlowWrites, true),
        ] {
            let now = start + Duration::from_secs(second);
            assert_eq!(logged.update(level, now), is_logged, "at second {second}");
        }
    }
}
