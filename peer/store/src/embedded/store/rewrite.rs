//! Replaces the database by a copy that has only its current rows.
//!
//! `VACUUM` alone would write everything three times, the last two faster than a disk can follow, and then free a log
//! as large as the database. Both stall other syncs on that disk. `VACUUM INTO` writes once.

use std::{
    fmt::Display,
    fs::{self, File},
    io,
    os::unix::ffi::OsStrExt,
    path::Path,
};

use rusqlite::{Connection, ErrorCode};

use super::{
    error::{NO_ROOM, failed},
    files,
    readers::Readers,
    snapshot::SCRATCH,
    writeback,
    writer::{self, WriteMode},
};
use crate::BackendError;

const IN_USE: BackendError =
    BackendError::Unavailable("a copy is being read from the database, or another program has it open");

/// Rewrites the database of `dir`, and points the writer's `connection` at the new file. No snapshot may begin meanwhile.
///
/// It takes the database's size in free space. A crash leaves the old file or the new one, with the same rows.
pub fn rewrite(
    connection: &mut Connection,
    dir: &Path,
    readers: &Readers,
    mode: WriteMode,
) -> Result<(), BackendError> {
    // A trial of the last step, so that no copy is made in vain.
    {
        let _paused = readers.pause().ok_or(IN_USE)?;
        leave_wal(connection)?;
        connection.pragma_update(None, "journal_mode", "WAL").map_err(cannot_go_on)?;
    }
    // If the name is a link, the bytes are at its target.
    let path = fs::canonicalize(dir.join(files::DATABASE)).map_err(|error| not_rewritten(&error))?;
    let copy = path.with_added_extension(SCRATCH.trim_start_matches('.'));
    let result = write_copy(connection, &path, &copy).and_then(|()| {
        let _paused = readers.pause().ok_or(IN_USE)?;
        leave_wal(connection)?;
        let replaced = replace(&path, &copy);
        // Also after a failure, to turn the log on again.
        *connection = writer::connect(&path, mode).map_err(cannot_go_on)?;
        replaced
    });
    if result.is_err() {
        let _ = fs::remove_file(&copy);
    }
    result
}

fn write_copy(connection: &Connection, path: &Path, copy: &Path) -> Result<(), BackendError> {
    let create = || {
        let file = files::open_private(copy)?;
        file.set_len(0)?;
        file.set_permissions(fs::metadata(path)?.permissions())?;
        Ok(file)
    };
    let file = create().map_err(|error| not_rewritten(&error))?;
    let vacuum = || {
        connection.pragma_update(None, "auto_vacuum", "INCREMENTAL")?;
        // A path need not be UTF-8.
        connection.execute("VACUUM INTO CAST(?1 AS TEXT)", [copy.as_os_str().as_bytes()])
    };
    let copied = writeback::sync_during(&file, vacuum).map_err(|error| not_rewritten(&error))?;
    // Turning the log on after the rename would take a rollback journal.
    let with_log = copied.and_then(|_| Connection::open(copy)?.pragma_update(None, "journal_mode", "WAL"));
    with_log.map_err(|error| match failed(error) {
        // The database itself is unchanged, so the peer goes on.
        BackendError::Fatal(why) => not_rewritten(&io::Error::other(why)),
        other => other,
    })
}

/// Moves the log into the database and deletes it. SQLite refuses while any other connection is open, in any process.
///
/// Only the header changes, and without a rollback journal: the read-only check at the start could not replay one.
fn leave_wal(connection: &Connection) -> Result<(), BackendError> {
    match connection.pragma_update_and_check(None, "journal_mode", "OFF", |row| row.get::<_, String>(0)) {
        Ok(mode) if mode == "off" => Ok(()),
        Err(error) if error.sqlite_error_code() != Some(ErrorCode::DatabaseBusy) => Err(failed(error)),
        _ => Err(IN_USE),
    }
}

fn replace(path: &Path, copy: &Path) -> Result<(), BackendError> {
    let dir = path.parent().expect("a canonical path of a file has a folder");
    // Not before the log is gone: closing any handle of the file releases the locks that SQLite has on it.
    let old = files::open_private(path).map_err(|error| not_rewritten(&error))?;
    fs::rename(copy, path).map_err(|error| not_rewritten(&error))?;
    // If the old file could come back, no write may go to the new one.
    File::open(dir)
        .and_then(|dir| dir.sync_all())
        .map_err(|error| BackendError::Fatal(format!("cannot sync {}: {error}", dir.display())))?;
    loop_proto::unlinked::free_in_background(&old, dir);
    Ok(())
}

/// No write may follow without the log, even if the cause is a full disk.
fn cannot_go_on(error: impl Display) -> BackendError {
    BackendError::Fatal(format!("cannot reopen the database after a scrub: {error}"))
}

fn not_rewritten(error: &io::Error) -> BackendError {
    if error.kind() == io::ErrorKind::StorageFull {
        return NO_ROOM;
    }
    tracing::warn!(%error, "the database cannot be rewritten");
    BackendError::Unavailable("the database cannot be rewritten")
}

#[cfg(test)]
mod tests {
    use std::{
        ffi::OsStr,
        os::unix::fs::{PermissionsExt, symlink},
        sync::atomic::{AtomicBool, Ordering},
    };

    use loop_proto::v1;

    use super::{
        super::{Change, Store},
        *,
    };

    fn message(id: u32, text: &str) -> Change {
        Change::Message(v1::MessageStored { id, forum_id: 178, text: text.into(), ..Default::default() })
    }

    /// A store whose record 2 has deleted a message.
    fn store_with_deletion(dir: &Path) -> Store {
        let store = Store::open(dir, WriteMode::Thread).unwrap();
        store.write(vec![message(1, "kept words"), message(2, "deleted words")], 1).unwrap();
        store.flush().unwrap();
        store.write(vec![Change::MessageRemoved(2, 178)], 2).unwrap();
        store.flush().unwrap();
        let database = fs::canonicalize(dir.join(files::DATABASE)).unwrap();
        assert!(has(database.parent().unwrap(), "deleted words"));
        store
    }

    /// Searches in another process, because closing a file here would release SQLite's locks on it.
    fn has(dir: &Path, words: &str) -> bool {
        std::process::Command::new("grep").args(["-Rqa", words]).arg(dir).status().unwrap().success()
    }

    fn text(store: &Store, id: u32) -> Option<String> {
        store.message(178, id).unwrap().map(|message| message.text)
    }

    #[test]
    fn scrub_removes_deleted_bytes_and_keeps_earlier_and_later_rows() {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path().join(OsStr::from_bytes(b"Ren\xe9's data"));
        let store = store_with_deletion(&dir);
        assert_eq!(text(&store, 2), None);
        store.scrub(2).unwrap();
        assert!(has(&dir, "kept words") && !has(&dir, "deleted words"));
        assert_eq!(fs::metadata(dir.join(files::DATABASE)).unwrap().permissions().mode() & 0o777, 0o600);

        store.write(vec![message(3, "later words")], 3).unwrap();
        store.flush().unwrap();
        assert_eq!(text(&store, 3).as_deref(), Some("later words"));
        // Without `close`, as in a crash.
        drop(store);
        let store = Store::open(&dir, WriteMode::Thread).unwrap();
        assert_eq!((store.durable(), text(&store, 1).is_some(), text(&store, 3).is_some()), (3, true, true));
    }

    #[test]
    fn scrub_is_refused_while_another_connection_is_open() {
        let dir = tempfile::tempdir().unwrap();
        let store = store_with_deletion(dir.path());
        let snapshot = store.snapshot().unwrap();
        assert!(matches!(store.scrub(2), Err(BackendError::Unavailable(_))));
        assert_eq!(snapshot.message_ids(178).unwrap(), [1]);
        drop(snapshot);

        let idle = Connection::open(dir.path().join(files::DATABASE)).unwrap();
        super::super::rows::cursor(&idle).unwrap();
        assert!(matches!(store.scrub(2), Err(BackendError::Unavailable(_))));
        assert!(!dir.path().join("loop.sqlite3.scratch").exists());
        store.write(vec![message(3, "later words")], 3).unwrap();
        drop(idle);
        store.scrub(2).unwrap();
        assert!(has(dir.path(), "later words") && !has(dir.path(), "deleted words"));
    }

    #[test]
    fn scrub_follows_a_link_to_the_database() {
        let (dir, elsewhere) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        symlink(elsewhere.path().join("moved"), dir.path().join(files::DATABASE)).unwrap();
        store_with_deletion(dir.path()).scrub(2).unwrap();
        assert!(has(elsewhere.path(), "kept words") && !has(elsewhere.path(), "deleted words"));
    }

    #[test]
    fn queries_and_snapshots_succeed_during_scrubs() {
        let dir = tempfile::tempdir().unwrap();
        let (store, is_done) = (store_with_deletion(dir.path()), AtomicBool::new(false));
        let scrubs = std::thread::scope(|scope| {
            scope.spawn(|| {
                while !is_done.load(Ordering::Relaxed) {
                    assert_eq!(text(&store, 1).as_deref(), Some("kept words"));
                    assert!(store.snapshot().unwrap().message_ids(178).unwrap().contains(&1));
                }
            });
            let scrub = |record| {
                store.write(vec![message(record, "more")], record.into())?;
                store.scrub(record.into())
            };
            let scrubs = (3..5000).filter(|record| scrub(*record).is_ok()).take(10).count();
            is_done.store(true, Ordering::Relaxed);
            scrubs
        });
        assert_eq!(scrubs, 10);
        store.check().unwrap();
    }
}
