//! Rows for who goes through many of them: a snapshot of the database, and a scratch database beside it.
//!
//! Holds some rows at a time, and at most the ids of a forum's messages (4 bytes each).

use std::{
    collections::BTreeMap,
    fs, io,
    ops::Deref,
    path::{Path, PathBuf},
};

use loop_proto::v1;
use rusqlite::{Connection, OpenFlags};

use super::{
    bulk_load::DeferredIndexes,
    change::Change,
    error::{NO_ROOM, failed},
    files, passwords, rows, schema,
};
use crate::BackendError;

/// Ending of scratch databases' names; whatever has it was left by a process that is gone.
pub(super) const SCRATCH: &str = ".scratch";

/// Rows asked for at once.
const ROWS: usize = 64;

/// One state of the database, for as long as it lives.
pub struct Snapshot {
    connection: Connection,
}

impl Snapshot {
    /// Pins the newest state.
    pub(super) fn begin(connection: Connection) -> rusqlite::Result<Self> {
        connection.execute_batch("BEGIN")?;
        // The first read decides which state it is.
        rows::cursor(&connection)?;
        Ok(Self { connection })
    }

    /// The last record in it.
    pub fn cursor(&self) -> Result<u64, BackendError> {
        rows::cursor(&self.connection).map_err(failed)
    }

    /// For each forum of which it is known, the record after which its password has not changed; 0: it never had one.
    pub fn passwords_changed(&self) -> Result<BTreeMap<u32, u64>, BackendError> {
        passwords::list(&self.connection).map_err(failed)
    }

    /// A forum's row.
    pub fn forum(&self, forum: u32) -> Result<Option<v1::ForumStored>, BackendError> {
        rows::forum(&self.connection, forum).map_err(failed)
    }

    /// The forum of this key, the MD5 of its name.
    pub fn forum_of_key(&self, passcode: &str) -> Result<Option<u32>, BackendError> {
        let sql = "SELECT MIN(int_layer_id) FROM tbl_layer WHERE passcode = ?1";
        self.connection.query_row(sql, [passcode], |row| row.get(0)).map_err(failed)
    }

    /// A forum's subscriptions, by user.
    pub fn subscriptions(&self, forum: u32) -> Result<Vec<v1::SubscriptionStored>, BackendError> {
        rows::subscriptions(&self.connection, forum).map_err(failed)
    }

    /// The ids of a forum's messages, ascending.
    pub fn message_ids(&self, forum: u32) -> Result<Vec<u32>, BackendError> {
        self.ids("SELECT int_ssshout_id FROM tbl_ssshout WHERE int_layer_id = ?1", [forum])
    }

    /// A forum's messages, by id.
    pub fn each_message<E: From<BackendError>>(
        &self,
        forum: u32,
        mut visit: impl FnMut(v1::MessageStored) -> Result<(), E>,
    ) -> Result<(), E> {
        for ids in self.message_ids(forum)?.chunks(ROWS) {
            rows::messages(&self.connection, forum, ids)
                .map_err(failed)?
                .into_iter()
                .try_for_each(&mut visit)?;
        }
        Ok(())
    }

    /// The messages of all `forums`, which ascend, by id. It reads the whole table once.
    pub fn each_message_of_all<E: From<BackendError>>(
        &self,
        forums: &[u32],
        mut visit: impl FnMut(v1::MessageStored) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut statement = rows::all_messages(&self.connection).map_err(failed)?;
        for message in statement.query_map([], rows::read_message).map_err(failed)? {
            let message = message.map_err(failed)?;
            if forums.binary_search(&message.forum_id).is_ok() {
                visit(message)?;
            }
        }
        Ok(())
    }

    /// Those of these users that are known; `ids` ascend, and so do they.
    pub fn each_user<E: From<BackendError>>(
        &self,
        ids: &[u32],
        mut visit: impl FnMut(v1::UserStored) -> Result<(), E>,
    ) -> Result<(), E> {
        for ids in ids.chunks(ROWS) {
            rows::users(&self.connection, ids).map_err(failed)?.into_iter().try_for_each(&mut visit)?;
        }
        Ok(())
    }

    /// The users a forum concerns: authors, whom is whispered to, subscribers, the group. Ascending.
    pub fn users_of(&self, forum: u32) -> Result<Vec<u32>, BackendError> {
        // Materialised, so that the forum's messages are read once.
        let sql = "WITH pairs (author, recipient) AS MATERIALIZED \
             (SELECT DISTINCT int_author_id, int_whisper_to_id FROM tbl_ssshout WHERE int_layer_id = ?1) \
             SELECT author FROM pairs WHERE author IS NOT NULL \
             UNION SELECT recipient FROM pairs WHERE recipient IS NOT NULL \
             UNION SELECT int_user_id FROM tbl_layer_subscription WHERE int_layer_id = ?1 \
             UNION SELECT int_group_id FROM tbl_layer WHERE int_layer_id = ?1 AND int_group_id IS NOT NULL";
        self.ids(sql, [forum])
    }

    /// The forums that have a row of their own, ascending.
    pub fn forum_ids(&self) -> Result<Vec<u32>, BackendError> {
        self.ids("SELECT int_layer_id FROM tbl_layer", [])
    }

    /// How many messages are in forums that have none.
    pub fn stray_messages(&self) -> Result<u64, BackendError> {
        let sql = "SELECT COUNT(*) FROM tbl_ssshout \
                   WHERE int_layer_id NOT IN (SELECT int_layer_id FROM tbl_layer)";
        self.connection.query_row(sql, [], |row| rows::unsigned(row, 0)).map_err(failed)
    }

    /// Returns the forums that have messages but no row of their own, ascending.
    pub fn forums_of_stray_messages(&self) -> Result<Vec<u32>, BackendError> {
        let sql = "SELECT DISTINCT int_layer_id FROM tbl_ssshout \
                   WHERE int_layer_id NOT IN (SELECT int_layer_id FROM tbl_layer)";
        self.ids(sql, [])
    }

    /// All users' ids, ascending.
    pub fn user_ids(&self) -> Result<Vec<u32>, BackendError> {
        self.ids("SELECT int_user_id FROM tbl_user", [])
    }

    fn ids<P: rusqlite::Params>(&self, sql: &str, values: P) -> Result<Vec<u32>, BackendError> {
        let read = || -> rusqlite::Result<Vec<u32>> {
            self.connection.prepare(sql)?.query_map(values, |row| row.get(0))?.collect()
        };
        let mut ids = read().map_err(failed)?;
        ids.sort_unstable();
        Ok(ids)
    }
}

/// A database nobody else sees, gone when it is dropped.
pub struct Scratch {
    rows: Option<Snapshot>,
    path: PathBuf,
}

impl Scratch {
    /// Makes an empty one in `dir`.
    pub(super) fn create(dir: &Path, name: &str) -> Result<Self, BackendError> {
        let path = dir.join(format!("{name}{SCRATCH}"));
        // One of the same name was left by an attempt that is over.
        let _ = fs::remove_file(&path);
        files::open_private(&path).map_err(|error| match error.kind() {
            io::ErrorKind::StorageFull => NO_ROOM,
            _ => BackendError::Fatal(format!("cannot make {}: {error}", path.display())),
        })?;
        Self::prepare(path).map_err(failed)
    }

    fn prepare(path: PathBuf) -> rusqlite::Result<Self> {
        let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
        let connection = Connection::open_with_flags(&path, flags)?;
        let scratch = Self { rows: Some(Snapshot { connection }), path };
        schema::prepare_scratch(&scratch.connection)?;
        // One transaction for all: it is never committed, and read by its own connection only.
        scratch.connection.execute_batch("BEGIN")?;
        Ok(scratch)
    }

    /// Until [`Self::build_indexes`], rows of many forums are added faster, and looking for a forum's messages is slow.
    pub fn defer_indexes(&self) -> Result<DeferredIndexes, BackendError> {
        DeferredIndexes::defer(&self.connection).map_err(failed)
    }

    /// Ends [`Self::defer_indexes`].
    pub fn build_indexes(&self, indexes: DeferredIndexes) -> Result<(), BackendError> {
        indexes.build(&self.connection).map_err(failed)
    }

    /// Adds a row. False: there is one of its key.
    pub fn add(&self, row: &Change) -> Result<bool, BackendError> {
        rows::add(&self.connection, row).map_err(failed)
    }
}

impl Deref for Scratch {
    type Target = Snapshot;

    fn deref(&self) -> &Snapshot {
        self.rows.as_ref().expect("only drop takes it")
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        self.rows = None;
        let _ = fs::remove_file(&self.path);
    }
}

/// Removes what earlier processes left.
pub(super) fn sweep(dir: &Path) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        if path.to_str().is_some_and(|path| path.ends_with(SCRATCH)) {
            if path.is_dir() { fs::remove_dir_all(path)? } else { fs::remove_file(path)? }
        }
    }
    Ok(())
}
