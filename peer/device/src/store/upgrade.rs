//! Databases of earlier formats. They are upgraded when they are opened; each step is one transaction.

use std::collections::BTreeMap;

use loop_device_proto::core::DeviceId;
use rusqlite::{Connection, params};
use serde::Deserialize;
use serde_json::value::RawValue;

use super::{
    error::StoreError,
    history,
    things::{self, Kind},
};
use crate::{
    room::{Conversation, Entry, Room},
    vault::Vault,
};

/// The format in which nothing was sealed.
pub const OPEN: i64 = 1;

/// The format after it, in which an author had one entry for each number.
const SEALED: &str = "
CREATE TABLE things (
    kind TEXT NOT NULL, mark BLOB NOT NULL, sealed BLOB NOT NULL, at_ms INTEGER NOT NULL, PRIMARY KEY (kind, mark)
) STRICT, WITHOUT ROWID;
CREATE TABLE entries (
    arrived INTEGER PRIMARY KEY AUTOINCREMENT,
    room BLOB NOT NULL, author BLOB NOT NULL, seq INTEGER NOT NULL, sealed BLOB NOT NULL,
    UNIQUE (room, author, seq)
) STRICT;
PRAGMA user_version = 2;";

/// The first format in which entries have prints and an order. Later ones only leave out fields.
pub const ORDERED: i64 = 3;

/// A conversation in the formats before [`ORDERED`].
#[derive(Deserialize)]
struct UnorderedRoom {
    #[serde(flatten)]
    room: Room,
    /// This is the newest number of each author's entries.
    have: BTreeMap<DeviceId, u64>,
    #[serde(default)]
    sent: u64,
    #[serde(default)]
    wanted: bool,
}

impl UnorderedRoom {
    fn into_conversation(self) -> Conversation {
        let me = self.room.me();
        let has_left = self.room.has_left(&me);
        // Whoever leaves says so, and that is all that some have ever said.
        let has_written = self.have.get(&me).is_some_and(|said| *said > u64::from(has_left));
        Conversation::of(self.room, self.sent, has_written || (self.wanted && !has_left))
    }
}

/// Gives the entries of a sealed database their prints and their order. `schema` makes the tables of the present format.
pub fn order(connection: &mut Connection, vault: &Vault, schema: &str) -> Result<(), StoreError> {
    let transaction = connection.transaction()?;
    transaction.execute_batch(schema)?;
    for (id, room) in things::all::<UnorderedRoom>(&transaction, vault, Kind::Room)? {
        let mark = things::mark(vault, Kind::Room, &id);
        let mut conversation = room.into_conversation();
        let mut query = transaction.prepare("SELECT arrived, sealed FROM entries WHERE room = ?")?;
        let mut rows = query.query([mark])?;
        while let Some(row) = rows.next()? {
            let entry: Entry =
                serde_json::from_slice(&things::unseal(vault, &mark, &row.get::<_, Vec<u8>>(1)?)?)?;
            conversation.adopt(&entry);
            history::insert(&transaction, vault, &mark, &entry, Some(row.get(0)?))?;
        }
        // Its age stays, by which unanswered conversations are forgotten.
        let sealed = things::seal(vault, &mark, &(id, conversation))?;
        transaction.execute("UPDATE things SET sealed = ? WHERE mark = ?", params![sealed, mark])?;
    }
    transaction.execute_batch("DROP TABLE entries;")?;
    Ok(transaction.commit()?)
}

/// Seals what is in a database of the open format.
pub fn seal(connection: &mut Connection, vault: &Vault) -> Result<(), StoreError> {
    // What is dropped is overwritten.
    connection.execute_batch("PRAGMA secure_delete = ON;")?;
    let transaction = connection.transaction()?;
    transaction.execute_batch(
        "DROP INDEX IF EXISTS entries_of_room;
        ALTER TABLE things RENAME TO open_things;
        ALTER TABLE entries RENAME TO open_entries;",
    )?;
    transaction.execute_batch(SEALED)?;
    seal_things(&transaction, vault)?;
    seal_entries(&transaction, vault)?;
    transaction.execute_batch("DROP TABLE open_things; DROP TABLE open_entries;")?;
    transaction.commit()?;
    connection.execute_batch("PRAGMA wal_checkpoint(TRUNCATE);")?;
    Ok(())
}

fn seal_things(connection: &Connection, vault: &Vault) -> Result<(), StoreError> {
    let mut open = connection.prepare("SELECT kind, id, json, at_ms FROM open_things")?;
    let mut sealed =
        connection.prepare("INSERT INTO things (kind, mark, sealed, at_ms) VALUES (?, ?, ?, ?)")?;
    let mut rows = open.query([])?;
    while let Some(row) = rows.next()? {
        let (kind, id, json): (String, String, String) = (row.get(0)?, row.get(1)?, row.get(2)?);
        let mark = vault.mark(&kind, &id);
        let thing = things::seal(vault, &mark, &(id, RawValue::from_string(json)?))?;
        sealed.execute(params![kind, mark, thing, row.get::<_, i64>(3)?])?;
    }
    Ok(())
}

fn seal_entries(connection: &Connection, vault: &Vault) -> Result<(), StoreError> {
    let mut open = connection.prepare("SELECT arrived, seq, room, author, json FROM open_entries")?;
    let mut sealed = connection
        .prepare("INSERT INTO entries (arrived, seq, room, author, sealed) VALUES (?, ?, ?, ?, ?)")?;
    let mut rows = open.query([])?;
    while let Some(row) = rows.next()? {
        let (arrived, seq): (i64, i64) = (row.get(0)?, row.get(1)?);
        let (room, author, json): (String, String, String) = (row.get(2)?, row.get(3)?, row.get(4)?);
        let room = things::mark(vault, Kind::Room, &room);
        let entry = things::seal(vault, &room, &RawValue::from_string(json)?)?;
        sealed.execute(params![arrived, seq, room, things::author(vault, &author), entry])?;
    }
    Ok(())
}
