//! Where a hub keeps its daily backups, and how many.

use std::path::{Path, PathBuf};

use super::options::Options;

const FOLDER: &str = "backups";
const KEEP: usize = 7;

/// The settings of the daily backups.
#[derive(Clone, Debug)]
pub struct BackupsConfig {
    /// The backups are in this folder.
    pub dir: PathBuf,
    /// The backups of so many days are kept. With 0, the hub makes none.
    pub keep: usize,
}

impl BackupsConfig {
    pub(super) fn read(options: &Options, data_dir: &Path) -> Self {
        // An observer comes and goes, so nothing would delete its old backups.
        let usual = if options.observer == Some(true) { 0 } else { KEEP };
        Self {
            dir: options.backup_dir.clone().unwrap_or_else(|| data_dir.join(FOLDER)),
            keep: options.backup_keep.unwrap_or(usual),
        }
    }
}
