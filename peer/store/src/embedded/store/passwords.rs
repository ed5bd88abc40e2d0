//! Remembers when the password of each forum last changed. Only hubs have the passwords, so if their state is lost, this tells which
//! forums a backup knows the current password of, and which never had one.
//!
//! The notes are rows of `meta`, which no digest covers. A forum without a note may have any password.

use std::collections::BTreeMap;

use loop_proto::v1::{self, fact::Kind};
use rusqlite::{Connection, params};

use super::{change::Change, rows};

/// The note that a fact of this record calls for. It must be written before the fact's row.
pub fn note_for(record: u64, fact: &v1::Fact) -> Option<Change> {
    match &fact.kind {
        Some(Kind::ForumStored(row)) => Some(Change::ForumMayBeNew(row.id)),
        // Hubs set this flag whenever they set, change or remove a password.
        Some(Kind::ForumChanged(row)) if row.password_removed => {
            Some(Change::PasswordChanged { forum: row.id, record })
        }
        _ => None,
    }
}

/// The password has not changed after this record; 0: there never was one.
pub fn note(connection: &Connection, forum: u32, record: u64) -> rusqlite::Result<()> {
    let sql = "INSERT OR REPLACE INTO meta VALUES ('password:' || ?1, ?2)";
    connection.prepare_cached(sql)?.execute(params![forum, rows::signed(record)]).map(drop)
}

/// A forum that has no row yet is being opened, and has no password.
pub fn note_if_new(connection: &Connection, forum: u32) -> rusqlite::Result<()> {
    if rows::forum(connection, forum)?.is_some() { Ok(()) } else { note(connection, forum, 0) }
}

/// Forgets the note of one forum, or of all, because records are skipped.
pub fn forget(connection: &Connection, forum: Option<u32>) -> rusqlite::Result<()> {
    match forum {
        Some(forum) => connection.execute("DELETE FROM meta WHERE name = 'password:' || ?1", [forum]),
        None => connection.execute("DELETE FROM meta WHERE name LIKE 'password:%'", []),
    }
    .map(drop)
}

/// Begins notes for forums that came as a copy, or under an older version: their passwords may have changed up to now.
pub fn note_unknown(connection: &Connection) -> rusqlite::Result<()> {
    let sql = "INSERT OR IGNORE INTO meta SELECT 'password:' || int_layer_id, value FROM tbl_layer, meta \
               WHERE name = 'cursor' AND value > 0 AND int_layer_id NOT IN (SELECT forum FROM joining)";
    connection.execute(sql, []).map(drop)
}

/// All notes, by forum.
pub fn list(connection: &Connection) -> rusqlite::Result<BTreeMap<u32, u64>> {
    let sql = "SELECT CAST(substr(name, 10) AS INTEGER), value FROM meta WHERE name LIKE 'password:%'";
    connection.prepare(sql)?.query_map([], |row| Ok((row.get(0)?, rows::unsigned(row, 1)?)))?.collect()
}
