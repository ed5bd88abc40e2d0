//! Tells whether the database that is open is still the one in the folder. SQLite goes on writing to a deleted file without an error.

use std::{
    fs, io,
    os::unix::{ffi::OsStrExt, fs::MetadataExt},
    path::Path,
};

use rusqlite::Connection;

use super::{
    aside::{RESCUED, written_at},
    files::{DATABASE, open_private},
};
use crate::backend::BackendError;

/// The inode of the folder's database; `None`: the file is missing or empty.
pub fn inode(dir: &Path) -> io::Result<Option<u64>> {
    match fs::metadata(dir.join(DATABASE)) {
        Ok(meta) => Ok((meta.len() > 0).then(|| meta.ino())),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// Saves what the connection can still read among the damaged databases, because it may be the only copy. Returns the error that ends
/// all use of the store.
pub fn give_up(connection: &Connection, dir: &Path) -> BackendError {
    let path = dir.join(format!("damaged-{}{RESCUED}", written_at(dir).unwrap_or_default()));
    if !path.exists() && open_private(&path).is_ok() {
        let saved = connection.execute("VACUUM INTO CAST(?1 AS TEXT)", [path.as_os_str().as_bytes()]);
        if let Err(error) = saved {
            tracing::warn!(%error, "the rows of the missing database cannot be saved");
            let _ = fs::remove_file(&path);
        }
    }
    BackendError::Damaged(format!("{DATABASE} is missing, or was replaced while this peer ran"))
}
