//! Keeps the earlier forms of recently changed and deleted messages, and puts them back after a recovery.
//!
//! A recovered server lacks the end of its log, so it knows only the fingerprint that a message had before. A peer that undoes the
//! lost changes has that row again, and the hubs need not believe anybody.

use loop_proto::v1;
use prost::Message;
use rusqlite::{Connection, params};

use super::{
    change::{Change, Touched},
    rows,
};

/// So many bytes are kept even on a tight disk. The longest message fits.
pub const BYTES_MIN: u64 = 64 << 10;
/// This holds about 15,000 ordinary messages, and a recovery usually loses a few seconds.
pub const BYTES_MAX: u64 = 4 << 20;

/// `position` adds up the sizes of the rows, so the oldest ones are found without a scan.
const SCHEMA: &str = "
CREATE TABLE undo (
    position INTEGER PRIMARY KEY,
    record INTEGER NOT NULL,
    forum INTEGER NOT NULL,
    message BLOB NOT NULL
) STRICT;
";

/// The table is made when it is first needed, because a peer must start on a full disk.
fn exists(connection: &Connection) -> rusqlite::Result<bool> {
    connection.prepare_cached("SELECT 1 FROM sqlite_schema WHERE name = 'undo'")?.exists([])
}

/// Keeps the present forms of messages. Call it before the record is written.
pub fn keep(connection: &Connection, touched: &Touched) -> rusqlite::Result<()> {
    for id in &touched.ids {
        let message = match rows::message(connection, touched.forum, *id) {
            Ok(Some(message)) if message.active => message.encode_to_vec(),
            Err(error) if error.sqlite_error().is_some() => return Err(error),
            // A row with a damaged value must not stop the record that repairs it.
            _ => continue,
        };
        if !exists(connection)? {
            connection.execute_batch(SCHEMA)?;
        }

        let add =
            "INSERT INTO undo VALUES (IFNULL((SELECT MAX(position) FROM undo), 0) + LENGTH(?3), ?1, ?2, ?3)";
        connection.prepare_cached(add)?.execute(params![
            rows::signed(touched.record),
            touched.forum,
            message
        ])?;
        let too_old = connection.last_insert_rowid() - rows::signed(touched.room);
        connection.prepare_cached("DELETE FROM undo WHERE position <= ?1")?.execute([too_old])?;
    }
    Ok(())
}

/// Gives the messages that the recovered server knows the forms that they had at its last record.
pub fn roll_back(connection: &Connection, recovery: &v1::Recovery) -> rusqlite::Result<()> {
    if !exists(connection)? {
        return Ok(());
    }
    let last_record = rows::signed(recovery.last_record);
    let mut select =
        connection.prepare("SELECT message FROM undo WHERE record > ?1 ORDER BY position DESC")?;
    let forms = select.query_map([last_record], |row| row.get::<_, Vec<u8>>(0))?;
    for form in forms.collect::<Result<Vec<_>, _>>()? {
        if let Ok(message) = v1::MessageStored::decode(&form[..])
            && message.id <= recovery.last_message
        {
            rows::write(connection, &Change::Message(message))?;
        }
    }
    connection.execute("DELETE FROM undo WHERE record > ?1", [last_record]).map(drop)
}

/// Deletes the earlier forms of one forum's messages.
pub fn forget_forum(connection: &Connection, forum: u32) -> rusqlite::Result<()> {
    if exists(connection)? {
        connection.execute("DELETE FROM undo WHERE forum = ?1", [forum])?;
    }
    Ok(())
}

/// Deletes the forms that records up to `through` have replaced. Returns the record up to which none is left.
pub fn forget_through(connection: &Connection, through: u64) -> rusqlite::Result<u64> {
    let cursor = rows::cursor(connection)?;
    if !exists(connection)? {
        return Ok(cursor);
    }
    connection.execute("DELETE FROM undo WHERE record <= ?1", [rows::signed(through)])?;
    let sql = "SELECT IFNULL(MIN(record) - 1, ?1) FROM undo";
    connection.query_row(sql, [rows::signed(cursor)], |row| rows::unsigned(row, 0))
}

#[cfg(test)]
mod tests {
    use super::{
        super::{Store, WriteMode},
        *,
    };

    const FORUM: u32 = 178;

    /// Records 1 to 3 write and edit message 1, and record 4 deletes it.
    fn history(room: u64) -> (tempfile::TempDir, Store) {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(dir.path(), WriteMode::WhenTold).unwrap();
        let row = v1::MessageStored { id: 1, forum_id: FORUM, active: true, ..Default::default() };
        let edits = ["first", "second", "third"]
            .map(|text| Change::Message(v1::MessageStored { text: text.into(), ..row.clone() }));
        for (record, change) in (1..).zip(edits.into_iter().chain([Change::MessageRemoved(1, FORUM)])) {
            let touched = Touched { record, forum: FORUM, ids: vec![1], room };
            store.write(vec![Change::KeepEarlier(touched), change], record).unwrap();
        }
        store.flush().unwrap();
        (dir, store)
    }

    fn recovered(store: &Store, last_record: u64, last_message: u32) -> Option<String> {
        let recovery = v1::Recovery { last_record, last_message, ..Default::default() };
        store.write(vec![Change::RollBack(recovery)], 1000).unwrap();
        store.flush().unwrap();
        store.message(FORUM, 1).unwrap().map(|message| message.text)
    }

    #[test]
    fn a_message_gets_the_form_that_it_had_at_the_last_recovered_record() {
        for (case, room, last_record, last_message, expected) in [
            ("all changes are lost", BYTES_MIN, 1, 1, Some("first")),
            ("one edit is kept", BYTES_MIN, 2, 1, Some("second")),
            ("the deletion is kept", BYTES_MIN, 4, 1, None),
            ("the message itself is lost", BYTES_MIN, 0, 0, None),
            ("only the newest form has room", 1, 1, 1, Some("third")),
        ] {
            let (_dir, store) = history(room);
            assert_eq!(recovered(&store, last_record, last_message).as_deref(), expected, "{case}");
        }
    }

    #[test]
    fn a_scrub_spares_the_forms_that_later_records_have_replaced() {
        let (_dir, store) = history(BYTES_MIN);
        store.scrub(2).unwrap();
        assert_eq!(recovered(&store, 1, 1).as_deref(), Some("second"));
    }

    #[test]
    fn earlier_forms_go_with_a_scrub_and_with_their_forum() {
        let (_dir, store) = history(BYTES_MIN);
        store.scrub(2).unwrap();
        store.scrub(4).unwrap();
        assert_eq!(recovered(&store, 1, 1), None);

        let (_dir, store) = history(BYTES_MIN);
        store.write(vec![Change::DropForum(FORUM)], 5).unwrap();
        store.flush().unwrap();
        assert_eq!(recovered(&store, 1, 1), None);
    }
}
