//! Puts a database out of the way that this peer cannot go on from, and keeps it. Owns the name it gets; never opens it.

use std::{
    ffi::OsString,
    fs::{self, File},
    io::{self, ErrorKind},
    path::{Path, PathBuf},
    time::UNIX_EPOCH,
};

use loop_atomjump::dates;

use super::{
    files::{DATABASE, WAL, lock, open_private, refused},
    snapshot::SCRATCH,
};
use crate::BackendError;

/// Databases that may lie aside for the same reason: a disk that damages one after the other must not be filled with them.
const KEPT_MAX: usize = 3;
/// Ends the name of what was saved of a deleted database. That is no sign of a bad disk, so it does not count.
pub(super) const RESCUED: &str = "-rescued.sqlite3";

/// Gives the database of a folder that nobody uses another name: `reason`, and when it was last written. `None`: there is none.
pub fn set_aside(dir: &Path, reason: &str) -> Result<Option<PathBuf>, BackendError> {
    let failed = |error: io::Error| refused(dir, &error);
    let database = dir.join(DATABASE);
    if !database.try_exists().map_err(failed)? && !beside(&database, "-wal").exists() {
        return Ok(None);
    }
    let _lock = lock(dir)?;
    // The log of a database that is missing has rows too.
    open_private(&database).map_err(failed)?;
    let kept = list(dir, &format!("{reason}-")).map_err(failed)?;
    let kept = kept.iter().filter(|path| !path.to_string_lossy().ends_with(RESCUED)).count();
    if kept >= KEPT_MAX {
        return Err(BackendError::Fatal(format!(
            "{kept} databases lie in {} that were put aside ({reason}-….sqlite3): delete them, and replace the disk if it is \
             what damages them",
            dir.display()
        )));
    }
    rename(dir, &database, reason).map(Some).map_err(failed)
}

/// Deletes the databases that were put aside for this reason, and returns their number.
pub fn remove_set_aside(dir: &Path, reason: &str) -> io::Result<usize> {
    let databases = list(dir, &format!("{reason}-"))?;
    for database in &databases {
        ["-wal", "-shm", ""]
            .into_iter()
            .try_for_each(|ending| if_there(fs::remove_file(beside(database, ending))))?;
    }
    Ok(databases.len())
}

/// Whether a database lies aside, for whichever reason.
pub fn was_any_set_aside(dir: &Path) -> bool {
    ["damaged-", "format-1-", "was-"]
        .iter()
        .any(|prefix| list(dir, prefix).is_ok_and(|found| !found.is_empty()))
}

/// Whether a file of the data folder has rows of another database than the one in use, whoever has put it there.
pub fn is_other_database(name: &str) -> bool {
    let is_own = name == DATABASE || name == WAL || name.contains(SCRATCH);
    name.contains(".sqlite3") && !is_own && !name.ends_with("-shm")
}

/// When a file or a folder was last changed, as a part of a file's name.
pub(super) fn written_at(path: &Path) -> io::Result<String> {
    let written = fs::metadata(path)?.modified()?.duration_since(UNIX_EPOCH).unwrap_or_default();
    Ok(dates::sql(written.as_secs()).replace(' ', "T").replace(':', "-"))
}

fn rename(dir: &Path, database: &Path, reason: &str) -> io::Result<PathBuf> {
    let date = written_at(database)?;
    let names = ["", "-2", "-3"].map(|more| dir.join(format!("{reason}-{date}{more}.sqlite3")));
    let aside = names.into_iter().find(|name| !name.exists()).ok_or(ErrorKind::AlreadyExists)?;
    // The database first: without it SQLite takes nothing out of the log that is left beside it.
    fs::rename(database, &aside)?;
    if_there(fs::rename(beside(database, "-wal"), beside(&aside, "-wal")))?;
    if_there(fs::remove_file(beside(database, "-shm")))?;
    File::open(dir)?.sync_all()?;
    Ok(aside)
}

pub(super) fn beside(database: &Path, ending: &str) -> PathBuf {
    let mut name = OsString::from(database);
    name.push(ending);
    name.into()
}

fn if_there(done: io::Result<()>) -> io::Result<()> {
    match done {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

pub(super) fn list(dir: &Path, prefix: &str) -> io::Result<Vec<PathBuf>> {
    let mut databases = Vec::new();
    for entry in fs::read_dir(dir)? {
        let name = entry?.file_name();
        if name.to_str().is_some_and(|name| name.starts_with(prefix) && name.ends_with(".sqlite3")) {
            databases.push(dir.join(name));
        }
    }
    Ok(databases)
}
