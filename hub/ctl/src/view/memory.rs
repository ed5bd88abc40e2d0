//! What takes a hub's memory.

use std::collections::BTreeMap;

use loop_proto::v1;
use serde::Serialize;

use super::size;

/// Tables that the text names.
const NAMED_MAX: usize = 3;
/// The one part that is no table of the replicated state.
const WINDOWS: &str = "windows";

view! {
    #[derive(Debug, Serialize)]
    pub struct MemoryView from memory: v1::MemoryStatus {
        budget_bytes: u64,
        resident_bytes: Option<u64>,
        /// The part of that which counts against the budget. The rest is program code, which the system can drop.
        pub(super) counted_bytes: Option<u64> = None,
        state_bytes: u64,
        #[serde(skip)]
        largest: Vec<String> = largest_tables(&memory.parts),
        parts: BTreeMap<String, u64> = memory.parts.into_iter().map(|part| (part.name, part.bytes)).collect(),
    }
}

fn largest_tables(parts: &[v1::MemoryPart]) -> Vec<String> {
    let tables = parts.iter().filter(|part| part.name != WINDOWS).take(NAMED_MAX);
    tables.map(|part| format!("{} {}", part.name, size(part.bytes))).collect()
}

impl MemoryView {
    /// For `status`.
    pub fn line(&self) -> String {
        format!(
            "memory    {} of {}; windows {}; replicated state {} ({})",
            self.counted_bytes.or(self.resident_bytes).map_or_else(|| "?".to_owned(), size),
            size(self.budget_bytes),
            size(self.parts.get(WINDOWS).copied().unwrap_or(0)),
            size(self.state_bytes),
            self.largest.join(", ")
        )
    }
}
