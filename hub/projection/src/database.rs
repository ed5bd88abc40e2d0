//! One connection to the projection's database: making the tables, being the only writer, writing and reading rows.
//!
//! Owns the mark, the one row that says of which entry of Raft's log the tables are. It is announced before anything of a
//! batch is written and moved after all of it is: MEMORY has no transactions, so a batch that broke off shows as two different
//! numbers. Never decides what to write.

use std::{collections::BTreeMap, future::Future, time::Duration};

use data_encoding::HEXLOWER;
use md5::{Digest, Md5};
use mysql_async::{Conn, Opts, OptsBuilder, Params, Row, Value, prelude::Queryable};
use tokio::time::timeout;

use super::{
    live::FIRST_ID,
    rows::{Cell, Key, TABLES, Table},
    schema::{self, MARK},
    statements,
    trouble::Trouble,
    window::Net,
};
use crate::config::{ProjectionConfig, ProjectionEngine};

/// Longest wait for any statement. A table with a million rows is emptied in less.
const STATEMENT_TIMEOUT: Duration = Duration::from_secs(15);
/// The database ends a connection, and with it the lock, that has said nothing for so long, seconds.
const SILENCE_S: u32 = 60;
/// Another hub that has written within this many seconds is at work.
const FRESH_S: u32 = 30;
/// So many rows of a table are written by themselves, if the database has a quicker way for many.
const MANY: usize = 32;
/// Rows that the database is told in one go: much less than it takes, whatever is in them.
const ROWS_AT_ONCE: usize = 1024;
/// Longer text is not held back. Databases take several megabytes at once.
const TEXT_MAX: usize = 256 * 1024;

/// Where the log was when the tables were written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Mark {
    /// The newest entry of Raft's log that is in the tables.
    pub applied: u64,
    /// The newest record then.
    pub newest: u64,
    /// Answered requests have rows if their ids are above this.
    pub after: u64,
}

/// What the tables are when a connection is made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Found {
    /// This process wrote them, the last time through this entry; a batch may have broken off after it.
    Own(u64),
    /// Nothing of this process.
    Nothing,
}

/// The only writer of a database.
pub struct Database {
    conn: Conn,
    writer: [u8; 16],
    hub: u64,
    engine: ProjectionEngine,
    /// It is MariaDB, which takes many rows in one go. Others would be told each by itself.
    takes_many: bool,
    /// The server has a binary log, and does not let this user keep the rows out of it.
    pub fills_binary_log: bool,
}

async fn within<T>(query: impl Future<Output = mysql_async::Result<T>>) -> Result<T, Trouble> {
    match timeout(STATEMENT_TIMEOUT, query).await {
        Ok(answer) => Ok(answer?),
        Err(_) => Err(Trouble::silent(STATEMENT_TIMEOUT)),
    }
}

/// A connection to the database, by which nothing is set or written yet.
pub async fn connect(config: &ProjectionConfig) -> mysql_async::Result<Conn> {
    let opts = Opts::from_url(config.url.expose())?;
    // A server on this machine would else be asked to go on over a socket, with another way to tell who asks.
    Conn::new(OptsBuilder::from_opts(opts).prefer_socket(false).stmt_cache_size(TABLES.len())).await
}

/// Whether the database lets this hub in. Nothing is changed there.
pub async fn try_out(config: &ProjectionConfig) -> Result<(), Trouble> {
    // It ends in any case, with a word or without.
    let _ = within(connect(config)).await?.disconnect().await;
    Ok(())
}

/// A writer's name as a statement has it.
pub fn hex(bytes: &[u8; 16]) -> String {
    let mut text = String::new();
    Cell::Bytes(*bytes).put(&mut text);
    text
}

impl Database {
    /// Connects as hub `hub` under the name `writer`, becomes the only writer, and makes what is missing.
    pub async fn open(
        config: &ProjectionConfig,
        hub: u64,
        writer: [u8; 16],
    ) -> Result<(Self, Found), Trouble> {
        let conn = within(connect(config)).await?;
        let mut database =
            Self { conn, writer, hub, engine: config.engine, takes_many: false, fills_binary_log: false };
        // MySQL 8 would tell sizes of yesterday; MariaDB does not know that setting, and passes over it.
        let fresh_sizes = "/*!80000 , SESSION information_schema_stats_expiry = 0 */";
        database
            .run(&format!(
                "SET SESSION wait_timeout = {SILENCE_S}, SESSION time_zone = '+00:00' {fresh_sizes}"
            ))
            .await?;
        database
            .run("SET SESSION sql_mode = 'STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION', SESSION autocommit = 1")
            .await?;
        database.fills_binary_log = !database.leave_binary_log().await?;
        database.be_the_only_writer().await?;
        database.check_tables().await?;
        database.takes_many = database.is_mariadb().await?;
        let found = database.own_mark().await?;
        Ok((database, found))
    }

    async fn run(&mut self, statement: &str) -> Result<u64, Trouble> {
        within(self.conn.query_drop(statement)).await?;
        Ok(self.conn.affected_rows())
    }

    async fn rows(&mut self, query: &str) -> Result<Vec<Row>, Trouble> {
        within(self.conn.query(query)).await
    }

    /// Returns whether the rows stay out of the binary log. They can be made anew at any time, and erased ones would last there.
    async fn leave_binary_log(&mut self) -> Result<bool, Trouble> {
        let has_log: Option<bool> = within(self.conn.query_first("SELECT @@GLOBAL.log_bin")).await?;
        Ok(has_log != Some(true) || self.run("SET SESSION sql_log_bin = 0").await.is_ok())
    }

    async fn is_mariadb(&mut self) -> Result<bool, Trouble> {
        let version: Option<String> = within(self.conn.query_first("SELECT VERSION()")).await?;
        Ok(version.is_some_and(|version| version.contains("MariaDB")))
    }

    /// The lock belongs to this connection: while it lives nobody else writes, whoever has the password. It is the server's own,
    /// so where a cluster has several, the mark's age tells.
    async fn be_the_only_writer(&mut self) -> Result<(), Trouble> {
        // A lock's name has at most 64 characters, hence the hash. MySQL 9.6 has no MD5() of its own.
        let name: Option<Option<Vec<u8>>> = within(self.conn.query_first("SELECT DATABASE()")).await?;
        let hash = HEXLOWER.encode(&Md5::digest(name.flatten().unwrap_or_default()));
        let got: Option<Option<u8>> =
            within(self.conn.query_first(format!("SELECT GET_LOCK('loop-projection/{hash}', 0)"))).await?;
        let other = self.other_writer(got.flatten() == Some(1)).await?;
        if got.flatten() == Some(1) && other.is_none() {
            return Ok(());
        }
        Err(Trouble(match other {
            Some(hub) => format!(
                "hub h{hub} writes into this database: give each hub one of its own in --projection-url"
            ),
            None => "another connection writes into this database: if no other hub is given the same \
                     --projection-url, it is this hub's own from before, which ends within a minute"
                .to_owned(),
        }))
    }

    /// Another hub that has written lately, or whichever has if the lock is taken.
    async fn other_writer(&mut self, have_lock: bool) -> Result<Option<u64>, Trouble> {
        if !self.tables().await?.contains_key(MARK) {
            return Ok(None);
        }
        let lately = match have_lock {
            true => format!("date_written > UTC_TIMESTAMP(3) - INTERVAL {FRESH_S} SECOND"),
            false => "TRUE".to_owned(),
        };
        let nobody = hex(&[0; 16]);
        let query = format!(
            "SELECT int_hub_id FROM {MARK} WHERE int_hub_id <> {} AND bin_writer <> {nobody} AND {lately}",
            self.hub
        );
        within(self.conn.query_first(query)).await
    }

    /// How many rows there are and how many bytes they take, as the database counts them: some engines only estimate.
    pub async fn size(&mut self) -> Result<(u64, u64), Trouble> {
        let query = format!(
            "SELECT CAST(COALESCE(SUM(TABLE_ROWS), 0) AS UNSIGNED), \
             CAST(COALESCE(SUM(DATA_LENGTH + INDEX_LENGTH), 0) AS UNSIGNED) {}",
            of_our_tables()
        );
        let size: Option<(u64, u64)> = within(self.conn.query_first(query)).await?;
        Ok(size.unwrap_or_default())
    }

    /// Tables with our names, each with its engine and comment.
    async fn tables(&mut self) -> Result<BTreeMap<String, (String, String)>, Trouble> {
        let query = format!(
            "SELECT TABLE_NAME, COALESCE(ENGINE, ''), COALESCE(TABLE_COMMENT, '') {}",
            of_our_tables()
        );
        let found: Vec<(String, String, String)> = within(self.conn.query(query)).await?;
        Ok(found.into_iter().map(|(name, engine, comment)| (name, (engine, comment))).collect())
    }

    /// Makes what is missing, and makes anew what is of another engine or version. What is not ours is left alone.
    async fn check_tables(&mut self) -> Result<(), Trouble> {
        let found = self.tables().await?;
        if let Some((name, _)) = found.iter().find(|(_, (_, comment))| !comment.starts_with(schema::COMMENT))
        {
            return Err(Trouble(format!(
                "the database has a table {name} that is not the projection's: give the projection a database of its own"
            )));
        }
        let wanted = schema::engine(self.engine);
        let is_as_wanted = |(engine, comment): &(String, String)| {
            engine.eq_ignore_ascii_case(wanted) && *comment == schema::comment()
        };
        if !found.values().all(is_as_wanted) {
            for name in found.keys() {
                self.run(&format!("DROP TABLE {name}")).await?;
            }
        }
        for statement in schema::tables(self.engine).iter().chain(&schema::views()) {
            self.run(statement).await?;
        }
        Ok(())
    }

    /// What this process has written last. Where a batch broke off, writing it again makes it whole.
    async fn own_mark(&mut self) -> Result<Found, Trouble> {
        let query =
            format!("SELECT int_applied_through FROM {MARK} WHERE bin_writer = {}", hex(&self.writer));
        let found: Option<u64> = within(self.conn.query_first(query)).await?;
        Ok(found.map_or(Found::Nothing, Found::Own))
    }

    /// Empties all tables. A full one takes up a larger limit by this.
    pub async fn clear(&mut self) -> Result<(), Trouble> {
        self.run(&format!("TRUNCATE TABLE {MARK}")).await?;
        for table in TABLES {
            self.run(&format!("TRUNCATE TABLE {}", table.name())).await?;
        }
        Ok(())
    }

    /// Says that all tables are of that moment, after [`Self::clear`] and all rows.
    pub async fn set_mark(&mut self, mark: Mark) -> Result<(), Trouble> {
        let Mark { applied, newest, after } = mark;
        let statement = format!(
            "REPLACE INTO {MARK} VALUES (1, {}, {}, {applied}, {applied}, {newest}, {after}, UTC_TIMESTAMP(3))",
            self.hub,
            hex(&self.writer),
        );
        self.run(&statement).await.map(drop)
    }

    /// Writes rows that change, and then that the tables are of that moment.
    pub async fn write(&mut self, net: &Net, mark: Mark) -> Result<(), Trouble> {
        let Mark { applied, newest, after } = mark;
        // MEMORY has no transactions.
        let is_whole = self.engine != ProjectionEngine::Memory;
        let begin = if is_whole { "START TRANSACTION;" } else { "" };
        self.touch_mark(begin, &format!("int_writing_through = {applied}")).await?;
        let mut few = String::new();
        for table in TABLES {
            self.put(table, net, &mut few).await?;
        }
        statements::remove_passed(&mut few, net.passed());
        let moved = format!(
            "int_writing_through = {applied}, int_applied_through = {applied}, int_newest_record_id = {newest}, \
             int_requests_after = {after}"
        );
        self.touch_mark(&few, &moved).await?;
        if is_whole {
            self.run("COMMIT").await?;
        }
        Ok(())
    }

    /// Writes requests that are not of the log, and so change nothing of what moment the tables are.
    pub async fn write_live(&mut self, net: &Net) -> Result<(), Trouble> {
        let mut few = String::new();
        self.put(Table::Request, net, &mut few).await?;
        if !few.is_empty() {
            self.run(&few).await?;
        }
        Ok(())
    }

    /// Writes the rows of one table that change, if they are many. What is left to do is added to `few`: each time the database is told
    /// something costs as much as some rows.
    async fn put(&mut self, table: Table, net: &Net, few: &mut String) -> Result<(), Trouble> {
        let gone: Vec<Key> = net.of(table).filter(|(_, cells)| cells.is_none()).map(|(key, _)| key).collect();
        statements::remove(few, table, &gone);
        let there: Vec<(Key, &[Cell])> =
            net.of(table).filter_map(|(key, cells)| Some((key, cells?))).collect();
        for rows in there.chunks(ROWS_AT_ONCE) {
            self.replace(table, rows, few).await?;
        }
        Ok(())
    }

    /// Writes rows, whether they are there or not. Few of them are only added to `few`, unless that is long by now.
    async fn replace<C: AsRef<[Cell]>>(
        &mut self,
        table: Table,
        rows: &[(Key, C)],
        few: &mut String,
    ) -> Result<(), Trouble> {
        if self.takes_many && rows.len() >= MANY {
            return self.replace_many(table, rows).await;
        }
        statements::replace(few, table, rows);
        if few.len() >= TEXT_MAX {
            self.run(few).await?;
            few.clear();
        }
        Ok(())
    }

    /// Takes out the requests that are not of the log.
    pub async fn remove_live(&mut self) -> Result<(), Trouble> {
        let requests = Table::Request.name();
        self.run(&format!("DELETE FROM {requests} WHERE int_request_id >= {FIRST_ID}")).await.map(drop)
    }

    /// Says that this writer is alive, and learns whether the tables are still there.
    pub async fn beat(&mut self) -> Result<(), Trouble> {
        self.touch_mark("", "int_row = 1").await
    }

    /// Executes the statements `before`, and says in the mark what there is to say.
    async fn touch_mark(&mut self, before: &str, set: &str) -> Result<(), Trouble> {
        // Ever another date, so that the row always counts as changed.
        let statements = format!(
            "{before}UPDATE {MARK} SET {set}, \
             date_written = GREATEST(UTC_TIMESTAMP(3), date_written + INTERVAL 1000 MICROSECOND) \
             WHERE bin_writer = {}",
            hex(&self.writer)
        );
        // Of the last one.
        match self.run(&statements).await? {
            1 => Ok(()),
            _ => Err(Trouble(
                "the tables were emptied, or somebody else writes them: they are made anew".to_owned(),
            )),
        }
    }

    /// Writes all rows of a table; how many.
    pub async fn fill<C: AsRef<[Cell]>>(
        &mut self,
        table: Table,
        mut rows: impl Iterator<Item = (Key, C)>,
    ) -> Result<usize, Trouble> {
        let (mut all, mut few) = (0, String::new());
        loop {
            let some: Vec<(Key, C)> = rows.by_ref().take(ROWS_AT_ONCE).collect();
            if some.is_empty() {
                break;
            }
            all += some.len();
            self.replace(table, &some, &mut few).await?;
        }
        if !few.is_empty() {
            self.run(&few).await?;
        }
        Ok(all)
    }

    /// By MariaDB's protocol for this: it reads no text then, and needs a third of the time.
    async fn replace_many<C: AsRef<[Cell]>>(
        &mut self,
        table: Table,
        rows: &[(Key, C)],
    ) -> Result<(), Trouble> {
        let row =
            |(key, cells): &(Key, C)| Params::Positional(statements::parameters(table, *key, cells.as_ref()));
        let rows: Vec<Params> = rows.iter().map(row).collect();
        within(self.conn.exec_batch(statements::prepared(table), rows)).await
    }

    /// Up to `limit` rows of the log with keys above `after`, by key, each column as the database tells it.
    pub async fn page(
        &mut self,
        table: Table,
        after: Option<Key>,
        limit: usize,
    ) -> Result<Vec<Told>, Trouble> {
        let (key, rest) = table.columns();
        let all: Vec<&str> = key.iter().chain(rest).map(|(name, ..)| *name).collect();
        let keys: Vec<&str> = all[..key.len()].to_vec();
        let above = match (after, &keys[..]) {
            (None, _) => "TRUE".to_owned(),
            (Some([a, b]), [first, second]) => format!("{first} > {a} OR ({first} = {a} AND {second} > {b})"),
            (Some([a, _]), _) => format!("{} > {a}", keys[0]),
        };
        let query = format!(
            "SELECT {} FROM {} WHERE ({above}) AND {} < {FIRST_ID} ORDER BY {} LIMIT {limit}",
            all.join(", "),
            table.name(),
            keys[0],
            keys.join(", ")
        );
        let rows = self.rows(&query).await?;
        rows.into_iter().map(|row| told(row, keys.len())).collect()
    }

    /// Gives the database up, so that another hub may have it at once.
    pub async fn close(mut self) {
        let nobody = hex(&[0; 16]);
        // Whether that works or not, the connection ends and the lock with it.
        let _ = self
            .run(&format!("UPDATE {MARK} SET bin_writer = {nobody} WHERE bin_writer = {}", hex(&self.writer)))
            .await;
        let _ = timeout(STATEMENT_TIMEOUT, self.conn.disconnect()).await;
    }
}

/// What the database knows of tables with our names.
fn of_our_tables() -> String {
    let names: Vec<String> = schema::names().map(|name| format!("'{name}'")).collect();
    format!(
        "FROM information_schema.TABLES WHERE TABLE_SCHEMA = DATABASE() AND TABLE_NAME IN ({})",
        names.join(", ")
    )
}

/// A row as it was read: its key, and its other columns' texts.
pub type Told = (Key, Vec<Option<Vec<u8>>>);

fn told(row: Row, keys: usize) -> Result<Told, Trouble> {
    let strange = || Trouble("the database answers a key that is no number".to_owned());
    let texts: Vec<Option<Vec<u8>>> = row
        .unwrap()
        .into_iter()
        .map(|value| match value {
            Value::Bytes(bytes) => Some(bytes),
            _ => None,
        })
        .collect();
    let mut key = [0; 2];
    for (number, text) in key.iter_mut().zip(&texts[..keys.min(texts.len())]) {
        let text = text.as_deref().and_then(|text| std::str::from_utf8(text).ok());
        *number = text.and_then(|text| text.parse().ok()).ok_or_else(strange)?;
    }
    Ok((key, texts.into_iter().skip(keys).collect()))
}
