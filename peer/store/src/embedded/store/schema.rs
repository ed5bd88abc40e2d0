//! The tables, with AtomJump's names and columns. Dates are whole seconds of Unix time; enums are AtomJump's words.

use rusqlite::{Connection, config::DbConfig};

use super::error::failed;
use crate::BackendError;

/// This is the version of the tables below. A newer one is refused. It must not rise while a hub can go back to the previous release,
/// because that release must open the database of its anchor.
pub const VERSION: i32 = 4;

/// What brings a database from each version to the next.
const STEPS: [&str; VERSION as usize] = [TABLES, JOINING, KEPT, NO_SESSIONS];

const TABLES: &str = "
CREATE TABLE tbl_ssshout (
    int_ssshout_id INTEGER PRIMARY KEY,
    var_shouted TEXT NOT NULL,
    dec_latitude TEXT NOT NULL,
    dec_longitude TEXT NOT NULL,
    date_when_shouted INTEGER NOT NULL,
    int_peano1 INTEGER NOT NULL,
    int_peano2 INTEGER NOT NULL,
    int_peano1inv INTEGER NOT NULL,
    int_peano2inv INTEGER NOT NULL,
    int_layer_id INTEGER NOT NULL,
    enm_active TEXT NOT NULL,
    var_whisper_to TEXT NOT NULL,
    var_ip TEXT NOT NULL,
    int_whisper_to_id INTEGER,
    int_author_id INTEGER,
    enm_status TEXT NOT NULL,
    var_shouted_processed TEXT NOT NULL,
    flt_sentiment REAL,
    var_username TEXT NOT NULL
) STRICT;
CREATE INDEX ssshout_of_forum ON tbl_ssshout (int_layer_id, date_when_shouted, int_ssshout_id);
CREATE TABLE tbl_layer (
    int_layer_id INTEGER PRIMARY KEY,
    enm_access TEXT NOT NULL,
    passcode TEXT NOT NULL,
    int_group_id INTEGER,
    var_public_code TEXT,
    date_owner_start INTEGER NOT NULL,
    var_subscribers_limit TEXT,
    var_title TEXT NOT NULL,
    date_to_decay INTEGER
) STRICT;
CREATE TABLE tbl_user (
    int_user_id INTEGER PRIMARY KEY,
    var_last_ip TEXT NOT NULL,
    var_email TEXT,
    enm_alerts TEXT NOT NULL,
    var_phone TEXT NOT NULL,
    dec_balance TEXT NOT NULL,
    var_confirmcode TEXT NOT NULL,
    date_created INTEGER NOT NULL,
    date_updated INTEGER NOT NULL,
    enm_confirmed TEXT NOT NULL,
    var_pass TEXT
) STRICT;
CREATE INDEX user_by_email ON tbl_user (var_email) WHERE var_email IS NOT NULL;
CREATE TABLE tbl_layer_subscription (
    int_layer_id INTEGER NOT NULL,
    int_user_id INTEGER NOT NULL,
    enm_active TEXT NOT NULL,
    enm_sms TEXT NOT NULL,
    PRIMARY KEY (int_layer_id, int_user_id)
) STRICT, WITHOUT ROWID;
CREATE TABLE meta (
    name TEXT PRIMARY KEY,
    value INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
INSERT INTO meta VALUES ('cursor', 0);
";

/// Forums on their way here: open invitations, facts kept aside for them, and what is still to be deleted.
const JOINING: &str = "
CREATE TABLE joining (
    forum INTEGER PRIMARY KEY,
    invitation INTEGER NOT NULL,
    installed INTEGER
) STRICT;
CREATE TABLE staged (
    forum INTEGER NOT NULL,
    invitation INTEGER NOT NULL,
    record INTEGER NOT NULL,
    facts BLOB NOT NULL,
    PRIMARY KEY (forum, invitation, record)
) STRICT, WITHOUT ROWID;
CREATE TABLE discard (
    forum INTEGER NOT NULL,
    invitation INTEGER NOT NULL,
    PRIMARY KEY (forum, invitation)
) STRICT, WITHOUT ROWID;
";

/// Forums the hubs have taken away although the log shows that the copy here may be the last: their rows stay.
const KEPT: &str = "
CREATE TABLE kept (
    forum INTEGER PRIMARY KEY
) STRICT;
";

/// Sessions are kept by the hubs alone. Whoever has a session's id has its user's rights, so what was here is overwritten,
/// not only forgotten.
const NO_SESSIONS: &str = "
PRAGMA secure_delete = ON;
DROP TABLE IF EXISTS php_session;
PRAGMA secure_delete = OFF;
";

/// Indexes messages by id, which SQLite keeps at the end of each entry. It is no step, because a release that lacks it keeps it current.
const BY_ID: &str = "CREATE INDEX IF NOT EXISTS ssshout_by_id ON tbl_ssshout (int_layer_id)";

/// How long the log may be between two transactions, bytes. It keeps the length of the longest one otherwise.
const LOG_BYTES_MAX: i64 = 16 << 20;

/// Sets the connection up and makes the tables.
pub fn prepare(connection: &mut Connection) -> Result<(), BackendError> {
    // Takes effect only before the first page is written. `upgrade` converts older databases.
    if connection.pragma_query_value(None, "page_count", |row| row.get::<_, u32>(0)).map_err(failed)? == 0 {
        connection.pragma_update(None, "auto_vacuum", "INCREMENTAL").map_err(failed)?;
    }
    connection.pragma_update(None, "journal_mode", "WAL").map_err(failed)?;
    // FULL: a commit returns only when the log is on the disk. With NORMAL a power cut takes the newest ones.
    connection.pragma_update(None, "synchronous", "FULL").map_err(failed)?;
    connection.pragma_update(None, "journal_size_limit", LOG_BYTES_MAX).map_err(failed)?;
    cache_statements(connection).map_err(failed)?;
    let version = version(connection)?;
    // The version and its tables come together: each step is one transaction.
    for (from, step) in (0..).zip(STEPS).skip(usize::try_from(version).unwrap_or(usize::MAX)) {
        let transaction = connection.transaction().map_err(failed)?;
        transaction.execute_batch(step).map_err(failed)?;
        transaction.pragma_update(None, "user_version", from + 1).map_err(failed)?;
        transaction.commit().map_err(failed)?;
    }
    connection.execute_batch(BY_ID).map_err(failed)
}

/// Has each statement compiled once. By default SQLite compiles one again whenever a value is bound that might change its plan, such as
/// that of a `LIMIT`.
pub fn cache_statements(connection: &Connection) -> rusqlite::Result<()> {
    connection.set_prepared_statement_cache_capacity(40);
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_QPSG, true).map(drop)
}

/// The version of a database's tables. Refuses one that a newer program has made.
pub fn version(connection: &Connection) -> Result<i32, BackendError> {
    let version: i32 =
        connection.pragma_query_value(None, "user_version", |row| row.get(0)).map_err(failed)?;
    if (0..=VERSION).contains(&version) {
        return Ok(version);
    }
    Err(BackendError::Fatal(format!(
        "the database has version {version} of a newer release, this program knows {VERSION}: start the newer program again"
    )))
}

/// Makes AtomJump's tables in an empty database that nobody else uses and that need not survive anything.
pub fn prepare_scratch(connection: &Connection) -> rusqlite::Result<()> {
    connection.pragma_update(None, "journal_mode", "OFF")?;
    connection.pragma_update(None, "synchronous", "OFF")?;
    connection.set_prepared_statement_cache_capacity(32);
    connection.execute_batch(TABLES)
}
