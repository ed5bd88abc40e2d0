//! Tells whether the database that is open is still the one in the folder. SQLite goes on writing to a deleted file without an error.

use std::{
    fs, io,
    os::unix::{ffi::OsStrExt, fs::MetadataExt},
    path::Path,
};

use rusqlite::Connection;

use super::{
    aside::{RESCUED, beside, written_at},
    error::{NO_ROOM, failed},
    files::{DATABASE, make_folder, open_private, refused},
    free_pages::Pages,
};
use crate::BackendError;

const UNSAVED: BackendError = BackendError::Unavailable("the rows of the missing database are not saved yet");

/// Tells the files that the writer has open from others of the same names.
#[derive(Clone, Copy)]
pub struct Inodes {
    database: Option<u64>,
    log: Option<u64>,
}

impl Inodes {
    pub fn of(dir: &Path) -> io::Result<Self> {
        let database = inode(dir)?;
        if database.is_none() {
            return Ok(Self { database, log: None });
        }
        // If the database's name is a link, its log lies beside the target.
        let log = match fs::metadata(beside(&fs::canonicalize(dir.join(DATABASE))?, "-wal")) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            meta => Some(meta?.ino()),
        };
        Ok(Self { database, log })
    }

    /// Returns whether these are still the files that were `open`. SQLite makes the log only when it first needs it.
    pub fn are_still(self, open: Self) -> bool {
        self.database == open.database && (open.log.is_none() || self.log == open.log)
    }

    pub const fn has_database(self) -> bool {
        self.database.is_some()
    }
}

/// The inode of the folder's database; `None`: the file is missing or empty.
fn inode(dir: &Path) -> io::Result<Option<u64>> {
    match fs::metadata(dir.join(DATABASE)) {
        Ok(meta) => Ok((meta.len() > 0).then(|| meta.ino())),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// The error for a failed read. No new reader can open a missing database, and that must not end the peer before the rescue.
pub fn read_failed(dir: &Path, error: rusqlite::Error) -> BackendError {
    if matches!(dir.join(DATABASE).try_exists(), Ok(false)) { UNSAVED } else { failed(error) }
}

/// Saves what the connection can still read among the damaged databases, because it may be the only copy.
///
/// Returns `Damaged`, which ends all use of the store. While readable rows cannot be saved it returns `Unavailable`, because closing
/// the database would destroy them.
pub fn give_up(connection: &Connection, dir: &Path) -> BackendError {
    match rescue(connection, dir) {
        Ok(()) => {}
        Err(BackendError::Damaged(error)) => {
            tracing::warn!(%error, "the rows of the missing database cannot be read");
        }
        Err(error) => {
            tracing::error!(
                %error,
                "{DATABASE} is missing, and its rows are lost if this peer stops before it has saved them: \
                 make sure that the data folder is writable and has room"
            );
            return UNSAVED;
        }
    }
    BackendError::Damaged(format!("{DATABASE} or its log is missing, or was replaced while this peer ran"))
}

/// Copies what the connection can read, also from its cache, into a file among the damaged databases.
pub fn rescue(connection: &Connection, dir: &Path) -> Result<(), BackendError> {
    make_folder(dir).map_err(|error| refused(dir, &error))?;
    // Otherwise each attempt would fill the disk.
    let needed = Pages::of(connection).map_err(failed)?.used_bytes();
    if rustix::fs::statvfs(dir).is_ok_and(|disk| disk.f_bavail.saturating_mul(disk.f_frsize) < needed) {
        return Err(NO_ROOM);
    }

    let date = written_at(dir).unwrap_or_default();
    let mut names = (1..=u32::MAX).map(|number| dir.join(format!("damaged-{date}-{number}{RESCUED}")));
    let path = names.find(|name| !name.exists()).ok_or(NO_ROOM)?;
    let file = open_private(&path).map_err(|error| refused(dir, &error))?;
    let copied = connection.execute("VACUUM INTO CAST(?1 AS TEXT)", [path.as_os_str().as_bytes()]);
    let saved = copied.map_err(failed).and_then(|_| file.sync_all().map_err(|error| refused(dir, &error)));
    if saved.is_err() {
        let _ = fs::remove_file(&path);
    }
    saved
}

#[cfg(test)]
mod tests {
    use loop_proto::v1;

    use super::{
        super::{Change, Store, WriteMode, aside, rows},
        *,
    };

    fn store_with_message(dir: &Path) -> Store {
        let store = Store::open(dir, WriteMode::WhenTold).unwrap();
        let row = v1::MessageStored { id: 1, forum_id: 178, ..Default::default() };
        store.write(vec![Change::Message(row)], 1).unwrap();
        store.flush().unwrap();
        store
    }

    #[test]
    fn a_deleted_database_stays_open_until_its_rows_are_saved() {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path().join("peer");
        let store = store_with_message(&dir);
        fs::remove_dir_all(&dir).unwrap();
        // Not even root can write through a link that leads nowhere.
        std::os::unix::fs::symlink("nowhere", &dir).unwrap();
        assert!(matches!(store.check_disk(), Err(BackendError::Unavailable(_))));
        assert!(matches!(store.message(178, 1), Err(BackendError::Unavailable(_))));

        fs::remove_file(&dir).unwrap();
        assert!(matches!(store.check_disk(), Err(BackendError::Damaged(_))));
        let rescued = Connection::open(&aside::list(&dir, "damaged-").unwrap()[0]).unwrap();
        assert!(rows::message(&rescued, 178, 1).unwrap().is_some());
    }

    #[test]
    fn an_emptied_database_is_given_up_at_once() {
        let dir = tempfile::tempdir().unwrap();
        store_with_message(dir.path()).close();
        let store = Store::open(dir.path(), WriteMode::WhenTold).unwrap();
        fs::write(dir.path().join(DATABASE), "").unwrap();
        assert!(matches!(store.check_disk(), Err(BackendError::Damaged(_))));
    }
}
