//! Warns before the Raft log and the snapshots fill the disk. The anchor's limit does not cover them, so its own warning may never come.

use loop_hub_consensus::group::Disk;
use loop_proto::{problems::Kind, v1};

use super::seen::Health;

/// The log's files grow in steps of several MiB, however small the state is.
const MARGIN_BYTES: u64 = 32 << 20;

impl Health {
    pub(super) fn log_room_warning(&self) -> Option<v1::Problem> {
        let records_bytes = self.log.read(|state| state.counts().records_bytes);
        let room = scarce_room(self.mesh.group.disk(), self.config.min_free_bytes, records_bytes)?;
        let text = format!(
            "disk space is running out: h{} has {} MiB left for its log and snapshots, and then takes no new messages. \
             --anchor-disk-mib does not limit them: free some space, or lower --snapshot-entries and the bound records-bytes",
            self.mesh.group.own_id(),
            room >> 20
        );
        Some(Kind::DiskLow.problem(text).about(self.config.hub_id))
    }
}

/// The bytes that are left, if they may not hold the next snapshot, which is written beside the old one. A disk that is short already
/// is reported as an urgent problem instead.
fn scarce_room(disk: Disk, kept_free: u64, records_bytes: u64) -> Option<u64> {
    let room = disk.free?.saturating_sub(kept_free);
    (!disk.is_short && room < MARGIN_BYTES + records_bytes).then_some(room)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_warning_comes_earlier_for_a_larger_state() {
        for (free_mib, is_short, records_mib, warns) in
            [(600, false, 1, false), (530, false, 1, true), (600, false, 80, true), (500, true, 1, false)]
        {
            let disk = Disk { free: Some(free_mib << 20), is_short };
            assert_eq!(scarce_room(disk, 512 << 20, records_mib << 20).is_some(), warns, "{free_mib} MiB");
        }
    }
}
