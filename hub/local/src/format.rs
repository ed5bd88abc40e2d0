//! The format of a data folder, as the folders of its hubs tell it. Changes nothing.

use std::{
    fs,
    path::{Path, PathBuf},
};

use loop_proto::hub_folder::{FORMAT, format_of};

use super::LocalError;

/// Whether the folder is of release `e4db57e`, and so is migrated when it is launched.
pub fn needs_migration(data_dir: &Path) -> bool {
    folders(data_dir, "hub-").iter().any(|hub| format_of(hub) < FORMAT)
}

/// Fails unless the hubs of this release can open the folder.
pub(super) fn check_format(data_dir: &Path) -> Result<(), LocalError> {
    match folders(data_dir, "hub-").iter().map(|hub| format_of(hub)).find(|format| *format != FORMAT) {
        Some(found) => Err(LocalError::OtherFormat { folder: data_dir.to_owned(), found }),
        None => Ok(()),
    }
}

/// The folders in `data_dir` whose names begin with `prefix`, sorted.
pub(super) fn folders(data_dir: &Path, prefix: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(data_dir).into_iter().flatten().flatten();
    let matching = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(prefix));
    let mut folders: Vec<PathBuf> = matching.map(|entry| entry.path()).filter(|path| path.is_dir()).collect();
    folders.sort();
    folders
}
