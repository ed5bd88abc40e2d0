//! The file itself: opened by one process at a time, in one format. Whoever has it learns how much there is, and when it was changed.

use std::{collections::BTreeMap, path::Path, time::Duration};

use parking_lot::Mutex;
use rusqlite::Connection;
use serde::{
    Serialize,
    de::{DeserializeOwned, IgnoredAny},
};

use super::{
    error::StoreError,
    things::{self, Kind},
    upgrade,
};
use crate::{
    private,
    room::{Conversation, RoomId},
    vault::Vault,
};

/// Of the file; 0 is that of a new one.
const FORMAT: i64 = 4;

const SCHEMA: &str = "
CREATE TABLE IF NOT EXISTS things (
    kind TEXT NOT NULL, mark BLOB NOT NULL, sealed BLOB NOT NULL, at_ms INTEGER NOT NULL, PRIMARY KEY (kind, mark)
) STRICT, WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS history (
    arrived INTEGER PRIMARY KEY AUTOINCREMENT,
    room BLOB NOT NULL, author BLOB NOT NULL, seq INTEGER NOT NULL, print INTEGER NOT NULL,
    at_ms INTEGER NOT NULL, came_ms INTEGER NOT NULL, sealed BLOB NOT NULL,
    UNIQUE (room, author, seq, print)
) STRICT;
CREATE INDEX IF NOT EXISTS history_by_arrival ON history (room, arrived);
CREATE INDEX IF NOT EXISTS history_in_order ON history (room, at_ms, seq, print);
PRAGMA user_version = 4;";

/// The database.
pub struct Store {
    pub(super) vault: Vault,
    pub(super) connection: Mutex<Connection>,
    /// All parts in conversations, as they are on the disk. Locked before the connection.
    pub(super) rooms: Mutex<BTreeMap<RoomId, Conversation>>,
}

impl Store {
    /// Opens or makes it, and the key of all that is in its folder.
    pub fn open(folder: &Path, passphrase: Option<&str>) -> Result<Self, StoreError> {
        let file = folder.join("device.sqlite3");
        // SQLite gives the files that it makes beside this one the same rights.
        private::file(&file)?;
        let mut connection = Connection::open(file)?;
        connection.busy_timeout(Duration::from_millis(500))?;
        let set_up = || -> rusqlite::Result<i64> {
            // One process at a time; the lock ends with the process, however that ends.
            connection.execute_batch(
                "PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL;",
            )?;
            connection.execute_batch("BEGIN EXCLUSIVE; COMMIT;")?;
            connection.query_row("PRAGMA user_version", [], |row| row.get(0))
        };
        let format = set_up().map_err(|error| match error.sqlite_error_code() {
            Some(rusqlite::ErrorCode::DatabaseBusy) => StoreError::InUse,
            _ => StoreError::Database(error),
        })?;
        if format > FORMAT {
            return Err(StoreError::Newer);
        }
        // Nobody else has the folder now, and nothing is sealed before its key is on the disk.
        let vault = Vault::open(folder, format <= upgrade::OPEN, passphrase)?;
        if format == upgrade::OPEN {
            upgrade::seal(&mut connection, &vault)?;
        }
        if (upgrade::OPEN..upgrade::ORDERED).contains(&format) {
            upgrade::order(&mut connection, &vault, SCHEMA)?;
        }
        connection.execute_batch(SCHEMA)?;
        // With another key nothing would be found, and the device would be somebody else from now on.
        things::all::<IgnoredAny>(&connection, &vault, Kind::Own)?;
        let rooms = things::all::<Conversation>(&connection, &vault, Kind::Room)?;
        let rooms = rooms.into_iter().map(|(_, room)| (room.charter().id(), room)).collect();
        Ok(Self { vault, connection: Mutex::new(connection), rooms: Mutex::new(rooms) })
    }

    /// What seals all that is in the folder.
    pub fn vault(&self) -> &Vault {
        &self.vault
    }

    /// One thing.
    pub fn get<T: DeserializeOwned>(&self, kind: Kind, id: &str) -> Result<Option<T>, StoreError> {
        things::get(&self.connection.lock(), &self.vault, kind, id)
    }

    /// All of a kind.
    pub fn all<T: DeserializeOwned>(&self, kind: Kind) -> Result<Vec<(String, T)>, StoreError> {
        things::all(&self.connection.lock(), &self.vault, kind)
    }

    /// Keeps one, in the place of what had its name.
    pub fn put<T: Serialize>(&self, kind: Kind, id: &str, thing: &T) -> Result<(), StoreError> {
        things::put(&self.connection.lock(), &self.vault, kind, id, thing)
    }

    /// Keeps many at once. Answers which others were forgotten for them.
    pub fn put_all<'a, T: Serialize + 'a>(
        &self,
        kind: Kind,
        things: impl IntoIterator<Item = (String, &'a T)>,
    ) -> Result<Vec<String>, StoreError> {
        let mut connection = self.connection.lock();
        let transaction = connection.transaction()?;
        for (id, thing) in things {
            things::put(&transaction, &self.vault, kind, &id, thing)?;
        }
        let forgotten = things::trim(&transaction, &self.vault, kind)?;
        transaction.commit()?;
        Ok(forgotten)
    }

    /// Forgets one; answers whether there was one.
    pub fn remove(&self, kind: Kind, id: &str) -> Result<bool, StoreError> {
        things::remove(&self.connection.lock(), kind, &things::mark(&self.vault, kind, id))
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use loop_device_proto::core::DeviceId;
    use serde_json::json;

    use super::*;
    use crate::room::{Body, Charter, Entry};

    #[test]
    fn nobody_else_reads_what_the_database_writes() {
        let folder = tempfile::tempdir().unwrap();
        let store = Store::open(folder.path(), None).unwrap();
        store.put(Kind::Own, "secret", &7).unwrap();
        let files = std::fs::read_dir(folder.path()).unwrap().map(|file| file.unwrap());
        let modes: Vec<u32> =
            files.map(|file| file.metadata().unwrap().permissions().mode() & 0o777).collect();
        assert!(modes.len() > 1 && modes.iter().all(|mode| *mode == 0o600), "{modes:?}");
    }

    // Shows p2p-academics 36.
    #[test]
    fn things_are_found_by_their_names_and_the_disk_shows_neither() {
        let folder = tempfile::tempdir().unwrap();
        let store = Store::open(folder.path(), None).unwrap();
        store.put(Kind::Own, "secret", &7).unwrap();
        for name in ["sand", "mud"] {
            store.put(Kind::Person, name, &format!("on {name}")).unwrap();
        }
        let all = vec![("mud".to_owned(), "on mud".to_owned()), ("sand".to_owned(), "on sand".to_owned())];
        assert_eq!(store.all::<String>(Kind::Person).unwrap(), all);
        assert!(store.remove(Kind::Person, "mud").unwrap() && !store.remove(Kind::Paper, "sand").unwrap());
        drop(store);
        let disk = std::fs::read(folder.path().join("device.sqlite3")).unwrap();
        assert!(!disk.windows(4).any(|part| part == b"sand"));
        let store = Store::open(folder.path(), None).unwrap();
        assert_eq!(store.get::<String>(Kind::Person, "sand").unwrap().unwrap(), "on sand");
        drop(store);
        std::fs::write(folder.path().join("key"), [7_u8; 32]).unwrap();
        assert!(matches!(Store::open(folder.path(), None), Err(StoreError::Sealed)));
    }

    #[test]
    fn what_an_earlier_version_has_kept_is_there_and_sealed() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("device.sqlite3");
        let me = DeviceId([1; 32]);
        let charter = Charter::of_two(me, DeviceId([2; 32]));
        let id = charter.id();
        let term = json!({ "epoch": 1, "host": charter.creator });
        let room = json!({
            "me": me, "charter": charter, "term": term, "voted": term,
            "have": { me.to_string(): 1 }, "theirs": {}, "left": [], "deleted": false,
        });
        let body = Body::Text("where sand goes".into());
        let entry = Entry { author: me, seq: 1, at_ms: 0, body, signature: String::new() };
        let [room, said] = [serde_json::to_string(&room), serde_json::to_string(&entry)].map(Result::unwrap);
        let connection = Connection::open(&file).unwrap();
        connection.execute_batch(EARLIER).unwrap();
        let thing = "INSERT INTO things VALUES (?, ?, ?, 5)";
        connection.execute(thing, ["own", "secret", "\"sand\""]).unwrap();
        connection.execute(thing, ["room", &id.to_string(), &room]).unwrap();
        let said = [id.to_string(), me.to_string(), said];
        connection.execute("INSERT INTO entries VALUES (3, ?, ?, 1, ?)", said).unwrap();
        drop(connection);
        for _ in 0..2 {
            let store = Store::open(folder.path(), None).unwrap();
            assert_eq!(store.get::<String>(Kind::Own, "secret").unwrap().unwrap(), "sand");
            assert!(store.room(&id).is_some_and(|room| room.is_owners()));
            let said = store.newest(&id, None, 9).unwrap();
            assert!(said.iter().map(|said| (said.number, &said.entry)).eq([(3, &entry)]));
        }
        assert!(!std::fs::read(&file).unwrap().windows(4).any(|part| part == b"sand"));
    }

    /// The first format.
    const EARLIER: &str = "
CREATE TABLE things (
    kind TEXT NOT NULL, id TEXT NOT NULL, json TEXT NOT NULL, at_ms INTEGER NOT NULL, PRIMARY KEY (kind, id)
) STRICT, WITHOUT ROWID;
CREATE TABLE entries (
    arrived INTEGER PRIMARY KEY AUTOINCREMENT,
    room TEXT NOT NULL, author TEXT NOT NULL, seq INTEGER NOT NULL, json TEXT NOT NULL,
    UNIQUE (room, author, seq)
) STRICT;
CREATE INDEX entries_of_room ON entries (room, arrived);
PRAGMA user_version = 1;";
}
