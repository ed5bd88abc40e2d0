//! The pool of read-only connections, for short queries beside the writer.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use parking_lot::{Mutex, RwLock, RwLockWriteGuard};
use rusqlite::{Connection, OpenFlags};

use super::schema;

/// Connections kept open; more are opened when needed and closed after. Opening one costs more than a short query.
const IDLE_MAX: usize = 8;
/// The page cache of each. Every commit empties it, so it only has to serve one query.
const CACHE_KIB: i32 = 256;
/// How long [`Readers::pause`] waits for running queries. New ones wait meanwhile.
const PAUSE_TIMEOUT: Duration = Duration::from_secs(1);

pub struct Readers {
    path: PathBuf,
    idle: Mutex<Vec<Connection>>,
    /// Shared by running queries.
    gate: RwLock<()>,
}

impl Readers {
    pub fn new(path: PathBuf) -> Self {
        Self { path, idle: Mutex::default(), gate: RwLock::default() }
    }

    /// Runs `query` on a connection of the pool.
    pub fn read<T>(&self, query: impl FnOnce(&Connection) -> rusqlite::Result<T>) -> rusqlite::Result<T> {
        let _running = self.gate.read();
        let idle = self.idle.lock().pop();
        let connection = idle.map_or_else(|| self.connect(), Ok)?;
        let result = query(&connection);
        let mut idle = self.idle.lock();
        if idle.len() < IDLE_MAX {
            idle.push(connection);
        }
        result
    }

    fn connect(&self) -> rusqlite::Result<Connection> {
        let connection = open(&self.path)?;
        connection.pragma_update(None, "cache_size", -CACHE_KIB)?;
        Ok(connection)
    }

    /// Closes all connections, and lets queries wait until the guard is dropped. `None`: one has not ended in time.
    pub fn pause(&self) -> Option<RwLockWriteGuard<'_, ()>> {
        self.gate.try_write_for(PAUSE_TIMEOUT).inspect(|_| self.close_idle())
    }

    pub fn close_idle(&self) {
        self.idle.lock().clear();
    }
}

/// A read-only connection outside the pool.
pub fn open(path: &Path) -> rusqlite::Result<Connection> {
    let flags = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let connection = Connection::open_with_flags(path, flags)?;
    connection.busy_timeout(Duration::from_secs(5))?;
    schema::cache_statements(&connection)?;
    Ok(connection)
}

#[cfg(test)]
mod tests {
    use rusqlite::StatementStatus;

    use super::*;

    #[test]
    fn a_query_is_not_compiled_again_for_its_limit() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("x.sqlite3");
        let mut writer = Connection::open(&path).unwrap();
        schema::prepare(&mut writer).unwrap();
        for connection in [open(&path).unwrap(), writer] {
            let mut query = connection.prepare("SELECT * FROM tbl_ssshout LIMIT ?1").unwrap();
            assert!((1..4).all(|limit| !query.exists([limit]).unwrap()));
            assert_eq!(query.get_status(StatementStatus::RePrepare), 0);
        }
    }
}
