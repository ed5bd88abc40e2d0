//! What takes a hub's memory.

use std::collections::BTreeMap;

use loop_proto::v1;
use serde::Serialize;

use super::size;

/// Parts that the text names.
const NAMED_MAX: usize = 4;

view! {
    #[derive(Debug, Serialize)]
    pub struct MemoryView from memory: v1::MemoryStatus {
        budget_bytes: u64,
        resident_bytes: Option<u64>,
        state_bytes: u64,
        #[serde(skip)]
        largest: Vec<String> =
            memory.parts.iter().take(NAMED_MAX).map(|part| format!("{} {}", part.name, size(part.bytes))).collect(),
        parts: BTreeMap<String, u64> = memory.parts.into_iter().map(|part| (part.name, part.bytes)).collect(),
    }
}

impl MemoryView {
    /// For `status`.
    pub fn line(&self) -> String {
        format!(
            "memory    {} of {}; replicated state {}; largest: {}",
            self.resident_bytes.map_or_else(|| "?".to_owned(), size),
            size(self.budget_bytes),
            size(self.state_bytes),
            self.largest.join(", ")
        )
    }
}
