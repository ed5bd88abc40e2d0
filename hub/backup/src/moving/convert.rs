//! Converts the dump of an AtomJump server into the file that an import hands to the hubs, as two commands of `loop-peer` would.

use std::{
    fs,
    path::Path,
    sync::atomic::{AtomicU64, Ordering},
};

use loop_admin::AdminError;
use loop_peer_store::{
    Backend,
    embedded::{EmbeddedBackend, EmbeddedConfig, ImportFailure, ImportOptions, LeftOut, People, WatchImport},
};
use loop_proto::ids::ForumId;
use serde::{Deserialize, Serialize};

use super::losses::Loss;
use crate::{
    make::unwritable,
    progress::{Counter, Progress},
};

/// What a conversion has found.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Findings {
    /// Each says what is not in the file, and why.
    pub left_out: Vec<String>,
    /// Each says what may have been read wrongly. Another dump or other options would then give a better result.
    pub warnings: Vec<String>,
    /// These name the people and forums that the entries of `left_out` and `warnings` are about.
    #[serde(default)]
    pub losses: Vec<Loss>,
}

/// Writes `file`. The rows pass through a database in `scratch`, which is deleted afterwards.
pub fn convert(
    dump: &Path,
    options: &ImportOptions,
    scratch: &Path,
    file: &Path,
    progress: Progress,
) -> Result<Findings, AdminError> {
    // An interrupted conversion has left one.
    let _ = fs::remove_dir_all(scratch);
    let rows = EmbeddedBackend::open(EmbeddedConfig::new(scratch))
        .map_err(|error| AdminError::Usage(error.to_string()))?;
    let findings = write_through(&rows, dump, options, file, progress);
    rows.close();
    fs::remove_dir_all(scratch).map_err(|error| unwritable(scratch, &error))?;
    findings
}

fn write_through(
    rows: &EmbeddedBackend,
    dump: &Path,
    options: &ImportOptions,
    file: &Path,
    progress: Progress,
) -> Result<Findings, AdminError> {
    let reading = Percent { counter: progress("reading the dump", 100), shown: AtomicU64::new(0) };
    let read = rows.import_with(dump, options, &reading).map_err(|failure| {
        // The forums that were done are only in the scratch database.
        AdminError::Impossible(ImportFailure { forums_done: 0, ..failure }.describe())
    })?;
    drop(reading);

    let (unreadable, left_out): (Vec<_>, Vec<_>) =
        read.left_out.into_iter().map(|(_, left)| left).partition(LeftOut::is_unreadable);
    let mut findings = Findings {
        left_out: left_out.iter().map(LeftOut::describe).collect(),
        warnings: read.warnings.into_iter().map(|(_, warning)| warning).collect(),
        losses: left_out.iter().chain(&unreadable).filter_map(Loss::of).collect(),
    };
    findings.warnings.extend(unreadable.iter().map(LeftOut::describe));
    if read.forums.is_empty() {
        let reasons: String =
            findings.warnings.iter().chain(&findings.left_out).map(|why| format!("\n{why}")).collect();
        return Err(AdminError::Impossible(format!(
            "there is no forum of AtomJump in {}{reasons}",
            dump.display()
        )));
    }

    let written = rows.export_for_hubs(People::of_move(), file, &|_| {});
    let written = written.map_err(|error| AdminError::Impossible(error.to_string()))?;
    let lapses = rows.lapses().map_err(|error| AdminError::Impossible(error.to_string()))?;
    for left in written.left_out.iter().chain(&lapses) {
        findings.left_out.push(left.describe());
        findings.losses.extend(Loss::of(left));
    }
    Ok(findings)
}

/// Counts the bytes that have been read, in percent.
struct Percent {
    counter: Counter,
    shown: AtomicU64,
}

impl WatchImport for Percent {
    fn progress(&self, progress: loop_peer_store::Progress) {
        let percent = progress.bytes_done * 100 / progress.bytes_total.max(1);
        self.counter.add(percent.saturating_sub(self.shown.fetch_max(percent, Ordering::Relaxed)));
    }

    fn forum(&self, _: ForumId, _: usize, _: usize) {}
}
