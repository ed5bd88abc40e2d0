//! Tells the operator of the files that hubs have written again. Nothing fails after such a repair, but a disk that damages files will do so again.

use std::time::Duration;

use loop_hub_consensus::raft::OWN_FILES;
use loop_proto::{time::spelt, v1};

use super::{findings::Report, seen::Health};

/// These words end the finding of a pass that has repaired a file. Hubs share their duties' findings, so any hub can report it.
pub const WRITTEN_AGAIN: &str = "was damaged, and has been written again";

impl Health {
    /// Has the status show this sentence about the changes of its files that this hub has undone.
    pub fn set_note_on_undone_edits(&self, note: Option<String>) {
        *self.undone_edits.lock() = note;
    }

    /// The report must have the duties of all hubs already.
    pub(super) fn add_repaired_files(&self, report: &mut Report) {
        let repairs = Vec::from_iter(report.diagnosis.duties.iter().filter_map(last_repair));
        report.note(repairs);
        report.note(self.undone_edits.lock().clone());
    }
}

fn last_repair(duty: &v1::DutyStatus) -> Option<String> {
    let age = Duration::from_millis(duty.error_age_ms?);
    (duty.name == OWN_FILES.name && duty.last_error.ends_with(WRITTEN_AGAIN)).then(|| {
        format!(
            "h{} repaired its files {} ago: {}. Unless somebody changed them by hand, check that hub's disk",
            duty.hub,
            spelt(age),
            duty.last_error
        )
    })
}
