//! Reads all that is left of a database that may be damaged, and writes a new one. Callers decide which rows go from one to the other.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File},
    ops::ControlFlow,
    path::{Path, PathBuf},
};

use bytes::Bytes;
use loop_proto::v1::{self, fact::Kind};
use rusqlite::{Connection, Row, params_from_iter};

use super::{
    aside,
    error::failed,
    facts::{changes_of, read_facts},
    files::{self, DATABASE},
    joining,
    pages::Pages,
    passwords, readers,
    rows::{self, FORUM_COLUMNS, MESSAGE_COLUMNS, USER_COLUMNS},
    schema,
};
use crate::BackendError;

type ReadRow = fn(&Row<'_>) -> rusqlite::Result<Kind>;

/// The tables with their columns, in the order in which they are read.
const TABLES: [(&str, &str, ReadRow); 4] = [
    ("tbl_layer", FORUM_COLUMNS, |row| rows::read_forum(row).map(Kind::ForumStored)),
    (SUBSCRIPTIONS, "*", |row| rows::read_subscription(row).map(Kind::SubscriptionStored)),
    ("tbl_user", USER_COLUMNS, |row| rows::read_user(row).map(Kind::UserStored)),
    ("tbl_ssshout", MESSAGE_COLUMNS, |row| rows::read_message(row).map(Kind::MessageStored)),
];
const SUBSCRIPTIONS: &str = "tbl_layer_subscription";

/// A database that is only read, and what could be learnt about it.
#[derive(Debug)]
pub struct Salvage {
    /// Its file, which may be missing.
    pub path: PathBuf,
    /// The last record in it; `None`: that cannot be read.
    pub cursor: Option<u64>,
    /// What is wrong with it.
    pub damage: Option<String>,
    /// Whether the table of subscriptions can be read to its end.
    pub has_all_subscriptions: bool,
    /// The forums that the peer held. Rows of others are incomplete, or were about to be deleted.
    pub forums: BTreeSet<u32>,
    /// For each forum of which it is known, the record after which its password has not changed; 0: it never had one.
    pub passwords_changed: BTreeMap<u32, u64>,
}

impl Salvage {
    /// Checks all of the database in a peer's folder.
    pub fn of_folder(dir: &Path) -> Self {
        Self::of(dir.join(DATABASE))
    }

    /// Checks the databases that were set aside there as damaged, the newest first.
    pub fn of_set_aside(dir: &Path) -> Vec<Self> {
        let mut paths = aside::list(dir, "damaged-").unwrap_or_default();
        paths.sort_unstable();
        paths.into_iter().rev().map(Self::of).collect()
    }

    /// Reads only the cursor of the database in a folder. It is 0 if there is no database or an empty one; `None`: it cannot be read.
    pub fn cursor_in(dir: &Path) -> Option<u64> {
        let path = dir.join(DATABASE);
        if !path.exists() {
            return Some(0);
        }
        let connection = readers::open(&path).ok()?;
        // A young database has even its tables only in the write-ahead log, which may be lost.
        if schema::version(&connection).ok()? == 0 { Some(0) } else { rows::cursor(&connection).ok() }
    }

    fn of(path: PathBuf) -> Self {
        let connection = readers::open(&path);
        let readable = connection.as_ref().ok();
        let check = |connection: &Connection| {
            rows::cursor(connection)?;
            connection.query_row("PRAGMA integrity_check(1)", [], |row| row.get::<_, String>(0))
        };
        let damage = match connection.as_ref().map(check) {
            _ if !path.exists() => Some("it is missing".to_owned()),
            Ok(Ok(said)) => (said != "ok").then(|| said.lines().last().unwrap_or_default().to_owned()),
            Ok(Err(error)) => Some(error.to_string()),
            Err(error) => Some(error.to_string()),
        };
        let held = |connection| -> rusqlite::Result<BTreeSet<u32>> {
            let on_their_way = joining::list(connection)?.into_iter().filter(|one| one.installed.is_none());
            let others: BTreeSet<_> =
                on_their_way.map(|one| one.forum).chain(joining::kept(connection)?).collect();
            Ok(joining::forums(connection)?
                .into_iter()
                .filter(|one| !others.contains(one))
                .map(|one| one.get())
                .collect())
        };
        Self {
            cursor: readable.and_then(|connection| rows::cursor(connection).ok()),
            damage,
            has_all_subscriptions: readable.is_some_and(|connection| {
                query(connection, TABLES[1], &mut |_| ControlFlow::Continue(())).is_ok()
            }),
            forums: readable.and_then(|connection| held(connection).ok()).unwrap_or_default(),
            passwords_changed: readable
                .and_then(|connection| passwords::list(connection).ok())
                .unwrap_or_default(),
            path,
        }
    }

    /// Passes on forums, subscriptions, users and messages, in this order, and stops at the first error of `visit`. Of a damaged
    /// database, all that its pages have follows: so rows may come again, also in versions that were changed or deleted since.
    pub fn each_row<E>(&self, visit: impl FnMut(Kind) -> Result<(), E>) -> Result<(), E> {
        self.read(self.damage.is_none(), visit)
    }

    /// The same, but always with all that the pages have. SQLite silently ignores its write-ahead log from a damaged frame on.
    pub fn each_row_of_any_page<E>(&self, visit: impl FnMut(Kind) -> Result<(), E>) -> Result<(), E> {
        self.read(false, visit)
    }

    fn read<E>(&self, mut is_whole: bool, mut visit: impl FnMut(Kind) -> Result<(), E>) -> Result<(), E> {
        let mut result = Ok(());
        let connection = readers::open(&self.path);
        for table in TABLES {
            let mut pass_on = |row| {
                result = visit(row);
                if result.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
            };
            is_whole &=
                connection.as_ref().is_ok_and(|connection| query(connection, table, &mut pass_on).is_ok());
            std::mem::replace(&mut result, Ok(()))?;
        }
        if is_whole {
            return Ok(());
        }
        let Ok(shapes) = Shapes::new() else { return Ok(()) };
        Pages::open(&self.path).rows().filter_map(|values| shapes.row(&values)).try_for_each(visit)
    }
}

/// Reads a table as far as SQLite can. Fails afterwards if a row was no row of it.
fn query(
    connection: &Connection,
    (table, columns, read): (&str, &str, ReadRow),
    visit: &mut dyn FnMut(Kind) -> ControlFlow<()>,
) -> rusqlite::Result<()> {
    let mut statement = connection.prepare(&format!("SELECT {columns} FROM {table} NOT INDEXED"))?;
    let (mut found, mut result) = (statement.query([])?, Ok(()));
    while let Some(row) = found.next()? {
        match read(row).map(&mut *visit) {
            Ok(ControlFlow::Break(())) => break,
            Ok(ControlFlow::Continue(())) => {}
            Err(error) => result = Err(error),
        }
    }
    result
}

/// Turns the values of a page into rows. No two tables have the same number of columns.
struct Shapes {
    connection: Connection,
    by_columns: BTreeMap<usize, (String, ReadRow)>,
}

impl Shapes {
    fn new() -> rusqlite::Result<Self> {
        let (connection, mut by_columns) = (Connection::open_in_memory()?, BTreeMap::new());
        schema::prepare_scratch(&connection)?;
        for (table, columns, read) in TABLES.into_iter().filter(|(table, ..)| *table != SUBSCRIPTIONS) {
            let all = connection.prepare(&format!("SELECT * FROM {table}"))?;
            let named: Vec<String> = all.column_names().map(|name| format!("? AS {name}")).collect();
            by_columns
                .insert(named.len(), (format!("SELECT {columns} FROM (SELECT {})", named.join(", ")), read));
        }
        Ok(Self { connection, by_columns })
    }

    fn row(&self, values: &[rusqlite::types::Value]) -> Option<Kind> {
        let (sql, read) = self.by_columns.get(&values.len())?;
        self.connection.prepare_cached(sql).ok()?.query_row(params_from_iter(values), read).ok()
    }
}

/// A database that is being written for a peer that does not run. It takes its place only when it is finished.
pub struct Rebuild {
    connection: Connection,
    dir: PathBuf,
}

impl Rebuild {
    /// The peer deletes what has this ending when it starts.
    const FOLDER: &str = "rebuild.scratch";

    /// Begins an empty database for the folder `dir`.
    pub fn begin(dir: &Path) -> Result<Self, BackendError> {
        let (folder, refused) = (dir.join(Self::FOLDER), |error| files::refused(dir, &error));
        if folder.exists() {
            fs::remove_dir_all(&folder).map_err(refused)?;
        }
        files::make_folder(&folder)
            .and_then(|()| files::open_private(&folder.join(DATABASE)))
            .map_err(refused)?;
        let mut connection = Connection::open(folder.join(DATABASE)).map_err(failed)?;
        schema::prepare(&mut connection)?;
        // Without a journal the rows are written once, and an unfinished database is never used.
        connection.execute_batch("PRAGMA journal_mode = OFF; BEGIN").map_err(failed)?;
        Ok(Self { connection, dir: dir.to_owned() })
    }

    /// Adds a row, unless there is one with its key.
    pub fn add(&self, row: Kind) -> Result<(), BackendError> {
        let changes = changes_of(&[v1::Fact { kind: Some(row) }]);
        changes.iter().try_for_each(|change| rows::add(&self.connection, change).map(drop)).map_err(failed)
    }

    /// Applies the encoded facts of a record, which is on the stream of `forum` or of the directory.
    pub fn apply(&self, record: u64, forum: Option<u32>, facts: &Bytes) -> Result<(), BackendError> {
        let facts = read_facts(record, forum, facts).map_err(|error| {
            BackendError::Fatal(format!("the facts of record t{record} cannot be read: {error}"))
        })?;
        changes_of(&facts).iter().try_for_each(|change| rows::write(&self.connection, change)).map_err(failed)
    }

    /// Notes that the forum's password has not changed after this record; 0: it never had one.
    pub fn note_password(&self, forum: u32, record: u64) -> Result<(), BackendError> {
        passwords::note(&self.connection, forum, record).map_err(failed)
    }

    /// Makes it the folder's database, with all records up to `cursor`. The former one must have been set aside.
    pub fn finish(self, cursor: u64) -> Result<(), BackendError> {
        let Self { connection, dir } = self;
        rows::set_cursor(&connection, cursor)
            .and_then(|()| connection.execute_batch("COMMIT"))
            .map_err(failed)?;
        connection.close().map_err(|(_, error)| failed(error))?;
        let (folder, database) = (dir.join(Self::FOLDER), dir.join(DATABASE));
        if database.exists() || aside::beside(&database, "-wal").exists() {
            return Err(BackendError::Fatal(format!(
                "{} is in the way of a new database",
                database.display()
            )));
        }
        let install = || {
            File::open(folder.join(DATABASE))?.sync_all()?;
            fs::rename(folder.join(DATABASE), &database)?;
            fs::remove_dir_all(&folder)?;
            File::open(&dir)?.sync_all()
        };
        install().map_err(|error| files::refused(&dir, &error))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Some are longer than a page.
    fn message(id: u32) -> v1::MessageStored {
        let text = format!("<{id}>") + &"ü".repeat(if id.is_multiple_of(50) { 6000 } else { 100 });
        let status = v1::MessageStatus::Final.into();
        v1::MessageStored {
            id,
            forum_id: 7,
            text,
            status,
            active: true,
            peano1: 1 << 30,
            ..Default::default()
        }
    }

    #[test]
    fn a_zeroed_page_costs_only_its_own_rows() {
        let dir = tempfile::tempdir().unwrap();
        let new = Rebuild::begin(dir.path()).unwrap();
        (1..=200).for_each(|id| new.add(Kind::MessageStored(message(id))).unwrap());
        new.finish(9).unwrap();
        let intact = Salvage::of_folder(dir.path());
        assert_eq!((intact.cursor, &intact.damage), (Some(9), &None));

        let whole = fs::read(&intact.path).unwrap();
        for at in (0..whole.len()).step_by(4096) {
            let mut damaged = whole.clone();
            damaged[at..at + 4096].fill(0);
            fs::write(&intact.path, &damaged).unwrap();
            let mut saved = BTreeSet::new();
            let visit = |row| {
                saved.extend(match row {
                    Kind::MessageStored(row) if row == message(row.id) => Some(row.id),
                    _ => None,
                });
                Ok::<_, ()>(())
            };
            Salvage::of_folder(dir.path()).each_row(visit).unwrap();
            let page = String::from_utf8_lossy(&whole[at..at + 4096]);
            let lost: Vec<u32> = (1..=200).filter(|id| !saved.contains(id)).collect();
            let is_its_own = |id: &u32| page.contains(&format!("<{id}>"));
            // An overflow page has a part of one row.
            assert!(
                lost.iter().all(is_its_own) || lost.len() == 1 && lost[0].is_multiple_of(50),
                "{at}: {lost:?}"
            );
        }
    }
}
