//! Reads the database of a peer of format 1, from a copy.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result, ensure};
use data_encoding::HEXLOWER_PERMISSIVE;
use loop_proto::v1::{self, ForumAccess, MessageStatus};
use rusqlite::{Connection, OptionalExtension, Row};
use sha2::{Digest, Sha256};

use crate::history::{ForumRows, History};

/// Files in a peer's folder.
pub const IDENTITY: &str = "identity.json";
pub const LOCK: &str = "lock";
const DATABASE: &str = "loop.sqlite3";
/// Exists while the peer's cursor is ahead of its forums.
const STARTED_OVER: &str = "started-over";

/// One peer's copies of forums, and its users.
pub struct PeerData {
    database: Connection,
    /// The last record that its copies contain; 0 if they may have gaps.
    pub cursor: u64,
}

/// The database that an upgraded peer has renamed, if there is one.
pub fn renamed_database(dir: &Path) -> io::Result<Option<PathBuf>> {
    for entry in fs::read_dir(dir)? {
        let name = entry?.file_name();
        if name.to_str().is_some_and(|name| name.starts_with("format-1-") && name.ends_with(".sqlite3")) {
            return Ok(Some(dir.join(name)));
        }
    }
    Ok(None)
}

impl PeerData {
    /// Opens the database of `dir` by way of the file `copy`. Fails unless the peer is one of those in `history`.
    pub fn open(dir: &Path, copy: &Path, history: &History) -> Result<Self> {
        let renamed = renamed_database(dir)?;
        let hash = secret_hash(&dir.join(IDENTITY)).context("its identity is damaged")?;
        let is_known = history.peers.iter().any(|peer| peer.secret_hash == hash[..]);
        ensure!(is_known, "this peer has never joined the group of these hubs; leave its folder out");
        let source = renamed.unwrap_or_else(|| dir.join(DATABASE));
        io::copy(&mut File::open(&source)?, &mut File::create(copy)?)?;
        // After a crash, the newest transactions are only in SQLite's write-ahead log.
        match File::open(write_ahead_log(&source)) {
            Ok(mut log) => drop(io::copy(&mut log, &mut File::create(write_ahead_log(copy))?)?),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error.into()),
        }
        let database = Connection::open(copy)?;
        let check: String = database.query_row("PRAGMA quick_check(1)", [], |row| row.get(0))?;
        ensure!(check == "ok", "its database is damaged ({check}); leave its folder out");
        let cursor = database
            .query_row("SELECT value FROM meta WHERE name = 'cursor'", [], |row| unsigned(row, "value"))?;
        Ok(Self { database, cursor: if dir.join(STARTED_OVER).exists() { 0 } else { cursor } })
    }

    /// The forums of which it has a complete copy: none that is still arriving, or being deleted.
    pub fn forums(&self) -> Result<Vec<u32>> {
        let sql = "SELECT int_layer_id FROM tbl_layer EXCEPT SELECT forum FROM joining EXCEPT SELECT forum FROM discard";
        Ok(self.database.prepare(sql)?.query_map([], |row| row.get(0))?.collect::<Result<_, _>>()?)
    }

    /// All rows of one forum.
    pub fn rows(&self, forum: u32) -> Result<ForumRows> {
        let select =
            |table| self.database.prepare_cached(&format!("SELECT * FROM {table} WHERE int_layer_id = ?1"));
        let row = select("tbl_layer")?.query_row([forum], read_forum).optional()?;
        let subscriptions = select("tbl_layer_subscription")?
            .query_map([forum], |row| read_subscription(row).map(|row| (row.user_id, row)))?
            .collect::<Result<_, _>>()?;
        let messages = select("tbl_ssshout")?
            .query_map([forum], |row| read_message(row).map(|row| (row.id, row)))?
            .collect::<Result<_, _>>()?;
        Ok(ForumRows { row, subscriptions, messages })
    }

    /// All users.
    pub fn users(&self) -> Result<Vec<v1::UserStored>> {
        Ok(self
            .database
            .prepare("SELECT * FROM tbl_user")?
            .query_map([], read_user)?
            .collect::<Result<_, _>>()?)
    }
}

fn write_ahead_log(database: &Path) -> PathBuf {
    let mut name = database.as_os_str().to_owned();
    name.push("-wal");
    name.into()
}

fn secret_hash(identity: &Path) -> Result<[u8; 32]> {
    let identity: serde_json::Value = serde_json::from_slice(&fs::read(identity)?)?;
    let secret = identity["secret"].as_str().context("it has no secret")?;
    Ok(Sha256::digest(HEXLOWER_PERMISSIVE.decode(secret.as_bytes())?).into())
}

fn unsigned(row: &Row<'_>, column: &str) -> rusqlite::Result<u64> {
    row.get(column).map(i64::cast_unsigned)
}

fn equals(row: &Row<'_>, column: &str, word: &str) -> rusqlite::Result<bool> {
    Ok(row.get_ref(column)?.as_str()? == word)
}

fn read_message(row: &Row<'_>) -> rusqlite::Result<v1::MessageStored> {
    let is_typing = equals(row, "enm_status", "typing")?;
    Ok(v1::MessageStored {
        id: row.get("int_ssshout_id")?,
        forum_id: row.get("int_layer_id")?,
        text: row.get("var_shouted")?,
        html: row.get("var_shouted_processed")?,
        shouted_at_s: unsigned(row, "date_when_shouted")?,
        active: equals(row, "enm_active", "true")?,
        status: if is_typing { MessageStatus::Typing } else { MessageStatus::Final }.into(),
        author_address: row.get("var_ip")?,
        author_id: row.get("int_author_id")?,
        author_name: row.get("var_username")?,
        whisper_to_address: row.get("var_whisper_to")?,
        whisper_to_id: row.get("int_whisper_to_id")?,
        latitude: row.get("dec_latitude")?,
        longitude: row.get("dec_longitude")?,
        peano1: row.get("int_peano1")?,
        peano2: row.get("int_peano2")?,
        peano1inv: row.get("int_peano1inv")?,
        peano2inv: row.get("int_peano2inv")?,
        sentiment: row.get("flt_sentiment")?,
    })
}

fn read_subscription(row: &Row<'_>) -> rusqlite::Result<v1::SubscriptionStored> {
    Ok(v1::SubscriptionStored {
        forum_id: row.get("int_layer_id")?,
        user_id: row.get("int_user_id")?,
        active: equals(row, "enm_active", "active")?,
        sms: equals(row, "enm_sms", "send")?,
    })
}

fn read_forum(row: &Row<'_>) -> rusqlite::Result<v1::ForumStored> {
    let access = match row.get_ref("enm_access")?.as_str()? {
        "public-admin-write-only" => ForumAccess::PublicAdminWriteOnly,
        "private" => ForumAccess::Private,
        _ => ForumAccess::Public,
    };
    Ok(v1::ForumStored {
        id: row.get("int_layer_id")?,
        access: access.into(),
        passcode: row.get("passcode")?,
        group_user_id: row.get("int_group_id")?,
        password_hash: row.get("var_public_code")?,
        owner_since_s: unsigned(row, "date_owner_start")?,
        subscribers_limit: row.get("var_subscribers_limit")?,
        title: row.get("var_title")?,
        decays_at_s: row.get::<_, Option<i64>>("date_to_decay")?.map(i64::cast_unsigned),
    })
}

/// Format 1 has no accounts, so there is nothing else to know of a user.
fn read_user(row: &Row<'_>) -> rusqlite::Result<v1::UserStored> {
    Ok(v1::UserStored {
        id: row.get("int_user_id")?,
        last_ip: row.get("var_last_ip")?,
        alerts: equals(row, "enm_alerts", "on")?,
        created_at_s: unsigned(row, "date_created")?,
        updated_at_s: unsigned(row, "date_updated")?,
        ..Default::default()
    })
}
