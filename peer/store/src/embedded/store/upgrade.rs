//! Converts what earlier releases have left in a database. The versions of the tables themselves are in `schema.rs`.
//!
//! A peer must start on a full disk, so each conversion is either optional, or is part of a write that is tried again.

use rusqlite::Connection;

use super::{
    free_pages::{self, Pages},
    name_index, passwords,
    search_tables::{self, CURRENT, LONG_FORUM_MESSAGES},
};

/// Releases up to 0.4.0 index every forum, in tables whose names begin with this prefix.
pub const EARLIER: &str = "search_";

const RENAME_EARLIER_INDEX: &str = "
ALTER TABLE search_index RENAME TO word_index;
ALTER TABLE search_queue RENAME TO word_queue;
";

/// Releases 0.4.0 and 1.0.0 store these triggers. Each empties its table when the cursor moves and its own row of `meta` does not.
/// Release 1.0.0 works without them, so a hub can still go back to it.
const DROP_DOWNGRADE_TRIGGERS: &str = "
DROP TRIGGER IF EXISTS word_after_downgrade;
DROP TRIGGER IF EXISTS undo_after_downgrade;
DELETE FROM meta WHERE name IN ('word-cursor', 'undo-cursor');
";

/// This is the version of the tables in release e4db57e.
const FORMAT_1_VERSION: i32 = 2;

/// Does the conversions that a peer can work without, and ignores their failures.
pub fn on_open(connection: &mut Connection) {
    compact(connection);
    // A forum without a note only counts as protected.
    let _ = passwords::note_unknown(connection);
    // If this fails, the writer tries again.
    let _ = name_index::build(connection);
}

/// Switches a database of any size to incremental auto-vacuum, if much of it is free.
fn compact(connection: &Connection) {
    let is_worth_it = Pages::of(connection).is_ok_and(|pages| pages.is_worth_converting());
    if is_worth_it && free_pages::is_incremental(connection) == Ok(false) {
        free_pages::convert(connection);
        // The next checkpoint shrinks the files if this one cannot.
        let _ = free_pages::truncate(connection);
    }
}

/// Call this in each transaction that moves the cursor, before it does. On opening, a full disk could make it fail unnoticed.
pub fn drop_downgrade_triggers(connection: &Connection) -> rusqlite::Result<()> {
    let sql = "SELECT 1 FROM meta WHERE name IN ('word-cursor', 'undo-cursor')";
    let has_triggers = connection.prepare_cached(sql)?.exists([])?;
    if has_triggers { connection.execute_batch(DROP_DOWNGRADE_TRIGGERS) } else { Ok(()) }
}

/// Makes an earlier release's index the current one, so that long forums can be searched right after an upgrade.
pub fn take_over_search_index(connection: &Connection) -> rusqlite::Result<()> {
    search_tables::remove(connection, CURRENT)?;
    search_tables::remove_triggers(connection, EARLIER)?;
    connection.execute_batch(RENAME_EARLIER_INDEX)?;
    search_tables::watch_messages(connection)?;
    connection
        .execute("UPDATE word_forums SET is_indexed = 1 WHERE messages >= ?1", [LONG_FORUM_MESSAGES])?;

    // The queue takes the messages of short forums out of the index.
    connection.execute_batch(
        "INSERT OR IGNORE INTO word_queue SELECT int_ssshout_id FROM tbl_ssshout \
         WHERE int_layer_id IN (SELECT forum FROM word_forums WHERE NOT is_indexed) ORDER BY int_ssshout_id",
    )
}

/// Marks a database of release e4db57e before its tables are brought up to date, because its cursor stays that of the old log.
pub fn note_format_1(connection: &Connection) -> rusqlite::Result<()> {
    let version: i32 = connection.pragma_query_value(None, "user_version", |row| row.get(0))?;
    if version == FORMAT_1_VERSION && is_format_1(connection)? {
        connection.execute_batch("INSERT OR IGNORE INTO meta VALUES ('format', 1)")?;
    }
    Ok(())
}

/// Whether release e4db57e wrote the database.
pub fn is_format_1(connection: &Connection) -> rusqlite::Result<bool> {
    // A first start of today's program passes through that version too, with a cursor of 0.
    let sql = "SELECT (user_version = ?1 OR EXISTS (SELECT 1 FROM meta WHERE name = 'format' AND value = 1)) \
               AND (SELECT value FROM meta WHERE name = 'cursor') > 0 FROM pragma_user_version";
    connection.query_row(sql, [FORMAT_1_VERSION], |row| row.get(0))
}
