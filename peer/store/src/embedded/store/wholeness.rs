//! Looks whether a folder's database is whole, and whether somebody uses it. Changes nothing, and may be done beside a running peer.

use std::{
    os::unix::fs::MetadataExt,
    path::Path,
    sync::mpsc::{self, RecvTimeoutError},
    thread,
    time::Duration,
};

use loop_net::doctor::is_locked;
use rusqlite::{Connection, ErrorCode, OpenFlags};

use super::{
    error::failed,
    files::{DATABASE, LOCK, refused},
    schema, upgrade,
};
use crate::BackendError;

/// What was seen of a database that has no damage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wholeness {
    /// There is none yet.
    Absent,
    /// All of it was looked at.
    Whole,
    /// So much of it as there was time for.
    PartlySeen,
}

/// Looks for damage, for no longer than `within`.
pub fn look_over(dir: &Path, within: Duration) -> Result<Wholeness, BackendError> {
    let path = dir.join(DATABASE);
    if !path.try_exists().map_err(|error| refused(dir, &error))? {
        return Ok(Wholeness::Absent);
    }
    let inode = || path.metadata().map(|meta| meta.ino()).ok();
    let before = inode();
    // A scrub can replace the file before SQLite has locked it. The old file does not fit the new log.
    check(&path, within).or_else(|error| if inode() == before { Err(error) } else { check(&path, within) })
}

fn check(path: &Path, within: Duration) -> Result<Wholeness, BackendError> {
    let connection = Connection::open_with_flags(path, OpenFlags::SQLITE_OPEN_READ_ONLY).map_err(failed)?;
    connection.busy_timeout(Duration::from_secs(1)).map_err(failed)?;
    schema::version(&connection)?;
    match first_damage(&connection, within) {
        Ok(said) if said == "ok" => Ok(Wholeness::Whole),
        Ok(damage) => Err(BackendError::Damaged(format!("database: {damage}"))),
        Err(error) if error.sqlite_error_code() == Some(ErrorCode::OperationInterrupted) => {
            Ok(Wholeness::PartlySeen)
        }
        Err(error) => Err(failed(error)),
    }
}

/// What SQLite finds first; `ok`: nothing.
fn first_damage(connection: &Connection, within: Duration) -> rusqlite::Result<String> {
    let (query, (looked, has_looked)) = (connection.get_interrupt_handle(), mpsc::channel::<()>());
    thread::scope(|scope| {
        scope.spawn(move || {
            if has_looked.recv_timeout(within) == Err(RecvTimeoutError::Timeout) {
                query.interrupt();
            }
        });
        let found = connection.query_row("PRAGMA integrity_check(1)", [], |row| row.get(0));
        drop(looked);
        found
    })
}

/// Whether the database follows a log of format 1. Its cursor means nothing to today's hubs.
pub fn is_format_1(dir: &Path) -> bool {
    let connection = Connection::open_with_flags(dir.join(DATABASE), OpenFlags::SQLITE_OPEN_READ_ONLY);
    // Opening the database for use reports one that is missing or damaged.
    connection.and_then(|connection| upgrade::is_format_1(&connection)).unwrap_or(false)
}

/// Whether a process uses the folder.
pub fn is_in_use(dir: &Path) -> Result<bool, BackendError> {
    is_locked(&dir.join(LOCK)).map_err(|error| refused(dir, &error))
}

#[cfg(test)]
mod tests {
    use super::{
        super::{Store, WriteMode},
        *,
    };

    const LONG: Duration = Duration::from_secs(60);

    #[test]
    fn a_database_is_looked_over_beside_the_peer_that_uses_it() {
        let dir = tempfile::tempdir().unwrap();
        let seen = || (look_over(dir.path(), LONG).unwrap(), is_in_use(dir.path()).unwrap());
        assert_eq!(seen(), (Wholeness::Absent, false));
        let store = Store::open(dir.path(), WriteMode::Thread).unwrap();
        assert_eq!(seen(), (Wholeness::Whole, true));
        store.close();
        assert_eq!(seen(), (Wholeness::Whole, false));
        std::fs::write(dir.path().join(DATABASE), [b'x'; 8192]).unwrap();
        assert!(matches!(look_over(dir.path(), LONG), Err(BackendError::Damaged(_))));
    }
}
