//! What takes a hub's memory, what the hub does for lack of it, and when the replicated state is about to outgrow a hub's budget.
//!
//! The state is the same on every hub, so no budget can limit it. Its size is estimated from the number of entries in each table.

use std::sync::Arc;

use loop_hub_consensus::{environment::MemoryMeter, group::Pressure};
use loop_proto::{
    problems::{Kind, Urgency},
    v1,
};
use loop_raft_store::machine::HubState;
use metrics::gauge;

use super::seen::{Health, Memory};

const MIB: u64 = 1 << 20;

/// The bytes of each table.
fn tables(state: &HubState) -> [(&'static str, u64); 14] {
    let counts = state.counts();
    let each = |count: usize, bytes: u64| count as u64 * bytes;
    [
        ("records", counts.records_bytes),
        ("open tasks", counts.open_tasks_bytes),
        ("records aside", counts.aside_bytes),
        ("receipts", each(counts.receipts, 85) + each(counts.proposals, 50)),
        ("sessions", counts.sessions_memory_bytes),
        ("fingerprints", each(counts.known_messages, 12)),
        ("tombstones", each(state.tombstones().len(), 13)),
        ("authors", each(state.authors().len(), 22)),
        ("forums", each(counts.forums, 1000)),
        ("accounts", each(counts.accounts, 500)),
        ("images", each(counts.uploads + counts.content_files, 765)),
        ("sites", state.sites().bytes()),
        ("unfinished messages", each(counts.open_messages, 300)),
        ("peers", each(counts.peers, 1000)),
    ]
}

impl Health {
    /// Reports the hub's memory from now on. The two functions give the bytes of its windows and of its process.
    pub fn watch_memory(
        &self,
        budget_bytes: u64,
        windows: impl Fn() -> u64 + Send + Sync + 'static,
        resident: impl Fn() -> Option<u64> + Send + Sync + 'static,
    ) {
        self.memory.get_or_init(|| Memory {
            budget_bytes,
            windows: Box::new(windows),
            resident: Box::new(resident),
        });
    }

    /// Reports from now on how much of the hub's memory counts against its budget.
    pub fn watch_memory_meter(&self, measure: Arc<MemoryMeter>) {
        self.memory_meter.get_or_init(|| measure);
    }

    /// Returns the figure by which the hub keeps to its budget. It leaves out pages of the program that the kernel can take back.
    pub(crate) fn counted_memory_bytes(&self) -> Option<u64> {
        Some(self.memory_meter.get()?()?.counted_bytes(self.memory_budget_bytes()?))
    }

    pub(crate) fn memory(&self) -> Option<v1::MemoryStatus> {
        let Memory { budget_bytes, windows, resident } = self.memory.get()?;
        let tables = self.log.read(tables);
        let parts = tables.into_iter().chain([("windows", windows())]);
        let mut parts: Vec<_> =
            parts.map(|(name, bytes)| v1::MemoryPart { name: name.to_owned(), bytes }).collect();
        parts.sort_by_key(|part| std::cmp::Reverse(part.bytes));
        let state_bytes = tables.iter().map(|(_, bytes)| bytes).sum();
        Some(v1::MemoryStatus { budget_bytes: *budget_bytes, resident_bytes: resident(), state_bytes, parts })
    }

    /// Says what this hub does to stay within its budget, and how the operator can end that.
    pub(super) fn memory_problem(&self) -> Option<v1::Problem> {
        let pressure = self.mesh.group.memory.pressure();
        let effect = match pressure {
            Pressure::None | Pressure::ShrinkCaches => return None,
            Pressure::SlowWrites => {
                "each hub takes only 100 writes a second, and peers that were away may have to copy their forums again"
            }
            Pressure::TrickleWrites => "it takes only 5 writes a second, and the system may soon end it",
        };
        let memory = self.memory()?;
        let text = format!(
            "h{} is short of memory, so {effect}. Its budget is {} MiB ({}): give it more memory and a higher --memory-mib, or \
             lower --connections-max and --window-mib",
            self.mesh.group.own_id(),
            memory.budget_bytes / MIB,
            largest_tables(&memory)
        );
        let urgency = if pressure == Pressure::TrickleWrites { Urgency::Urgent } else { Urgency::NotUrgent };
        Some(Kind::MemoryShort.problem(text).about(self.config.hub_id).with_urgency(urgency))
    }

    /// Sets the gauges too.
    pub(super) fn memory_warning(&self) -> Option<v1::Problem> {
        let memory = self.memory()?;
        gauge!("loop_memory_budget_bytes").set(memory.budget_bytes as f64);
        gauge!("loop_memory_pressure").set(f64::from(self.mesh.group.memory.pressure() as u8));
        gauge!("loop_memory_state_bytes").set(memory.state_bytes as f64);
        gauge!("loop_memory_resident_bytes")
            .set(memory.resident_bytes.map_or(f64::NAN, |bytes| bytes as f64));
        let text = warning(self.mesh.group.own_id(), &memory, &self.mesh.group.others.memory_budgets())?;
        Some(Kind::MemoryShort.problem(text))
    }
}

/// The other half of a budget is for the program, its caches and buffers, and the copies that a snapshot holds on to.
fn warning(own: u64, memory: &v1::MemoryStatus, others: &[(u64, u64)]) -> Option<String> {
    let budgets = others.iter().copied().chain([(own, memory.budget_bytes)]);
    let (hub, smallest) = budgets.min_by_key(|(_, budget)| *budget)?;
    (memory.state_bytes > smallest / 2).then(|| {
        format!(
            "the replicated state takes about {} MiB ({}), more than half of the {} MiB of h{hub}: give that hub more memory and a \
             higher --memory-mib before it has to slow writers down",
            memory.state_bytes / MIB,
            largest_tables(memory),
            smallest / MIB
        )
    })
}

fn largest_tables(memory: &v1::MemoryStatus) -> String {
    let tables = memory.parts.iter().filter(|part| part.name != "windows").take(2);
    let largest: Vec<_> = tables.map(|part| format!("{} {} MiB", part.name, part.bytes / MIB)).collect();
    largest.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hub_with_the_smallest_budget_is_named_before_the_state_fills_it() {
        let warned = |state_mib, other_mib| {
            let parts = [("windows", 90), ("sessions", 70), ("receipts", 9), ("sites", 1)];
            let memory = v1::MemoryStatus {
                budget_bytes: 512 * MIB,
                resident_bytes: None,
                state_bytes: state_mib * MIB,
                parts: parts
                    .map(|(name, mib)| v1::MemoryPart { name: name.into(), bytes: mib * MIB })
                    .to_vec(),
            };
            warning(1, &memory, &[(2, other_mib * MIB)]).unwrap_or_default()
        };
        assert_eq!([warned(128, 256), warned(256, 1024)], ["", ""]);
        assert!(
            warned(129, 256)
                .contains("129 MiB (sessions 70 MiB, receipts 9 MiB), more than half of the 256 MiB of h2")
        );
        assert!(warned(257, 1024).contains("512 MiB of h1"));
    }
}
