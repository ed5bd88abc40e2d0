//! Reads the database of a running peer as its next start would, and saves what it can of a damaged one.

use std::{path::Path, time::Duration};

use rusqlite::{Connection, config::DbConfig};

use super::{
    error::failed, files::DATABASE, free_pages, joining, readers, rows, schema, vanished,
    wholeness::look_over,
};
use crate::BackendError;

/// Opens a new connection. Once it has read something, no scrub can replace the file under it.
pub fn open(dir: &Path) -> Result<Connection, BackendError> {
    let connection = readers::open(&dir.join(DATABASE)).map_err(|error| unreadable(dir, error))?;
    let version = connection.pragma_query_value(None, "user_version", |row| row.get::<_, i32>(0));
    // The start has brought the tables up to date, so any other version is damage.
    match version.map_err(|error| unreadable(dir, error))? {
        schema::VERSION => Ok(connection),
        other => Err(BackendError::Damaged(format!("the database has the wrong version {other}"))),
    }
}

/// Checks all pages and indexes, runs the queries of a start, and returns the cursor.
pub fn read_all(connection: Connection, dir: &Path, within: Duration) -> Result<u64, BackendError> {
    look_over(dir, within)?;
    let query = || {
        joining::list(&connection)?;
        joining::forums(&connection)?;
        rows::load_forum(&connection, 0, 1)?;
        rows::user(&connection, 0)?;
        rows::cursor(&connection)
    };
    query().map_err(|error| unreadable(dir, error))
}

/// These queries work on an intact database, so a row, table or column that they miss is damage too.
fn unreadable(dir: &Path, error: rusqlite::Error) -> BackendError {
    let lacks_row = matches!(error, rusqlite::Error::QueryReturnedNoRows);
    match vanished::read_failed(dir, error) {
        BackendError::Fatal(why) if lacks_row || why.contains("no such") => BackendError::Damaged(why),
        other => other,
    }
}

/// Moves the write-ahead log into the database, unless a reader is in the way.
///
/// Only a start verifies the log's checksums, and it would silently drop everything from a damaged frame on.
pub fn empty_log(connection: &mut Connection) -> Result<(), BackendError> {
    free_pages::truncate(connection).map(drop).map_err(failed)
}

/// Saves what the writer's cache still has intact, and returns the error that ends all use of the database.
///
/// Without room for that, it returns `Unavailable`, and the database stays open.
pub fn give_up(connection: &Connection, dir: &Path, damage: String) -> BackendError {
    // Otherwise closing it would copy a damaged log over intact pages.
    let _ = connection.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true);
    match vanished::rescue(connection, dir) {
        Err(no_room @ BackendError::Unavailable(_)) => return no_room,
        Err(error) => tracing::warn!(%error, "the damaged database cannot be copied"),
        Ok(()) => {}
    }
    BackendError::Damaged(damage)
}

#[cfg(test)]
mod tests {
    use std::{fs, process::Command};

    use loop_proto::v1;

    use super::{
        super::{
            Change, Salvage, Store, WriteMode,
            files::{LOCK, WAL},
        },
        *,
    };

    fn store_with_messages(dir: &Path, count: u32) -> Store {
        let store = Store::open(dir, WriteMode::WhenTold).unwrap();
        let row = |id| v1::MessageStored {
            id,
            forum_id: 178,
            active: true,
            text: format!("word{id}"),
            ..Default::default()
        };
        store.write((1..=count).map(row).map(Change::Message).collect(), 7).unwrap();
        store.flush().unwrap();
        store
    }

    fn check(store: &Store) -> Result<bool, BackendError> {
        store.check_disk()?;
        store.verify(Duration::MAX)
    }

    #[test]
    fn an_intact_database_passes_and_no_longer_needs_its_log() {
        let dir = tempfile::tempdir().unwrap();
        let store = store_with_messages(dir.path(), 20);
        fs::remove_file(dir.path().join(LOCK)).unwrap();
        assert!(!check(&store).unwrap());
        assert_eq!(fs::metadata(dir.path().join(WAL)).unwrap().len(), 0);
        assert!(Store::open(dir.path(), WriteMode::WhenTold).is_err(), "the folder is locked again");

        store.scrub(7).unwrap();
        assert!(!check(&store).unwrap());
    }

    #[test]
    fn what_would_stop_or_mislead_the_next_start_is_damage() {
        for change in [
            "UPDATE meta SET value = 6 WHERE name = 'cursor'",
            "UPDATE meta SET value = 71 WHERE name = 'cursor'",
            "PRAGMA user_version = 99",
            "ALTER TABLE tbl_user RENAME TO tbl_uses",
        ] {
            let dir = tempfile::tempdir().unwrap();
            let store = store_with_messages(dir.path(), 20);
            Connection::open(dir.path().join(DATABASE)).unwrap().execute_batch(change).unwrap();
            assert!(matches!(check(&store), Err(BackendError::Damaged(_))), "{change}");
            assert!(store.check().is_err(), "{change}");
        }
    }

    #[test]
    fn the_rows_of_a_deleted_or_shortened_log_are_saved() {
        // Another process does the damage, because closing a file here would release SQLite's locks on it.
        for (program, flag) in [("rm", "-f"), ("truncate", "-s100")] {
            let dir = tempfile::tempdir().unwrap();
            let store = store_with_messages(dir.path(), 20);
            assert!(Command::new(program).arg(flag).arg(dir.path().join(WAL)).status().unwrap().success());
            assert!(matches!(check(&store), Err(BackendError::Damaged(_))), "{program}");
            let saved = Salvage::of_set_aside(dir.path());
            assert!(saved[0].damage.is_none() && saved[0].cursor == Some(7), "{program}: {saved:?}");
        }
    }

    #[test]
    fn a_damaged_search_index_costs_no_rows() {
        let dir = tempfile::tempdir().unwrap();
        // A small forum is not indexed.
        let store = store_with_messages(dir.path(), 4096);
        let other = Connection::open(dir.path().join(DATABASE)).unwrap();
        assert!(
            other.execute("UPDATE word_index_data SET block = x'ffffffffffff' WHERE id > 10", []).unwrap()
                > 0
        );
        assert!(check(&store).unwrap());
        assert!(store.message(178, 20).unwrap().is_some());
        assert!(!check(&store).unwrap());
    }
}
