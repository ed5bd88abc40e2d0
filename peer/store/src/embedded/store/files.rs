//! The files in a peer's folder: what they are called, whose the folder is, and who may read what is on disk: its owner. Users' emails and
//! password hashes are in it.

use std::{
    fs::{DirBuilder, File, OpenOptions, TryLockError},
    io,
    os::unix::fs::{DirBuilderExt, OpenOptionsExt},
    path::Path,
};

use loop_proto::folder_lock;

use super::error::NO_ROOM;
use crate::BackendError;

/// The database; SQLite puts its own files beside it.
pub const DATABASE: &str = "loop.sqlite3";
/// SQLite's write-ahead log.
pub const WAL: &str = "loop.sqlite3-wal";
/// SQLite's index of that log.
pub const WAL_INDEX: &str = "loop.sqlite3-shm";
/// Locked by whoever uses the folder.
pub const LOCK: &str = "lock";

/// Makes the folder, with those above it that are missing. One that is there keeps its rights.
pub fn make_folder(dir: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(dir)
}

/// Opens a file for writing, as it is; made if missing.
pub fn open_private(path: &Path) -> io::Result<File> {
    OpenOptions::new().write(true).create(true).truncate(false).mode(0o600).open(path)
}

/// The folder is this process's own until the file is closed. Refuses one that another process uses.
pub fn lock(dir: &Path) -> Result<File, BackendError> {
    let lock = open_private(&dir.join(LOCK)).map_err(|error| refused(dir, &error))?;
    match folder_lock::take(&lock) {
        Ok(()) => Ok(lock),
        Err(TryLockError::Error(error)) => Err(refused(dir, &error)),
        Err(TryLockError::WouldBlock) => Err(BackendError::Fatal(format!(
            "data folder {} is used by another process: stop the peer, then run this again, or name another folder with \
             --data-dir",
            dir.display()
        ))),
    }
}

/// The folder, or something in it, cannot be used.
pub fn refused(dir: &Path, error: &io::Error) -> BackendError {
    match error.kind() {
        io::ErrorKind::StorageFull => NO_ROOM,
        _ => BackendError::Fatal(format!("data folder {}: {error}", dir.display())),
    }
}
