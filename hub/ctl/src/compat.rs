//! Adapters that keep the released interface for imports working. The crate `loop-backup` does the work.

use std::path::{Path, PathBuf};

use loop_admin::{Admin, AdminError};
use loop_backup::ImportReport;
use loop_proto::v1;
use serde::Serialize;

use crate::view::progress;

/// Hands over what the hubs do not have yet. If `watched` is set, a bar shows the progress.
pub async fn import(admin: &Admin, file: &Path, watched: bool) -> Result<ImportedView, AdminError> {
    loop_backup::import(admin, file, progress::in_percent(watched))
        .await
        .map(|report| ImportedView { report })
}

/// What `hubctl import` shows.
#[derive(Debug, Default, Serialize)]
#[serde(transparent)]
pub struct ImportedView {
    report: ImportReport,
}

impl ImportedView {
    /// Returns how many forums the group had already.
    pub fn forums_left_out(&self) -> u64 {
        self.report.imported.as_ref().map_or(0, |totals| totals.forums_left_out)
    }

    /// Says that nothing was handed over, because the file `progress` shows that the hubs have everything.
    pub fn was_taken(progress: PathBuf) -> Self {
        Self { report: ImportReport::was_taken(progress) }
    }

    /// Notes that a piece was taken. At most `remarks` texts about what was left out are kept.
    pub fn add(&mut self, totals: v1::ImportTotals, left_out: String, remarks: usize) {
        self.report.add(totals, left_out, remarks);
    }

    /// Notes that a forum was taken. At most `forums` are kept.
    pub fn add_forum(&mut self, forum: Option<v1::ImportedForum>, forums: usize) {
        self.report.add_forum(forum, forums);
    }

    /// Drops the list of forums, and keeps the totals.
    pub fn without_forums(self) -> Self {
        Self { report: ImportReport { forums: Vec::new(), ..self.report } }
    }
}
