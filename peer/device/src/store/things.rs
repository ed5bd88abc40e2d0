//! Things with a name, as JSON: papers, people, settings. On the disk a thing has a mark in the place of its name, and is sealed together
//! with that.

use rusqlite::{Connection, OptionalExtension, params};
use serde::{
    Serialize,
    de::{DeserializeOwned, IgnoredAny},
};

use super::error::StoreError;
use crate::{
    environment::now_ms,
    vault::{Mark, Vault},
};

/// What there is.
#[derive(Clone, Copy, Debug)]
pub enum Kind {
    /// Of this device: its secret, its owner.
    Own,
    /// Papers on this device.
    Paper,
    /// Papers that were seen on others.
    Seen,
    /// Papers that are to be fetched.
    Wanted,
    /// People who were seen.
    Person,
    /// Where colleagues have answered directly.
    Address,
    /// Conversations.
    Room,
}

impl Kind {
    const fn name(self) -> &'static str {
        match self {
            Self::Own => "own",
            Self::Paper => "paper",
            Self::Seen => "seen",
            Self::Wanted => "wanted",
            Self::Person => "person",
            Self::Address => "address",
            Self::Room => "room",
        }
    }

    /// Most of those that others fill; the ones not met for the longest time go first.
    const fn most(self) -> Option<usize> {
        match self {
            Self::Seen => Some(5000),
            Self::Person | Self::Address => Some(2000),
            _ => None,
        }
    }
}

/// What a thing is called on the disk.
pub(super) fn mark(vault: &Vault, kind: Kind, id: &str) -> Mark {
    vault.mark(kind.name(), id)
}

/// What somebody is called on the disk who has said something.
pub(super) fn author(vault: &Vault, id: &str) -> Mark {
    vault.mark("author", id)
}

/// Something for its place in the database.
pub(super) fn seal<T: Serialize>(vault: &Vault, place: &Mark, thing: &T) -> Result<Vec<u8>, StoreError> {
    Ok(vault.seal(place, &serde_json::to_vec(thing)?))
}

/// What is in a place of the database, as JSON.
pub(super) fn unseal(vault: &Vault, place: &Mark, sealed: &[u8]) -> Result<Vec<u8>, StoreError> {
    vault.unseal(place, sealed).ok_or(StoreError::Sealed)
}

/// A thing with its name.
fn find<T: DeserializeOwned>(
    connection: &Connection,
    vault: &Vault,
    kind: Kind,
    mark: &Mark,
) -> Result<Option<(String, T)>, StoreError> {
    let sql = "SELECT sealed FROM things WHERE kind = ? AND mark = ?";
    let read = |row: &rusqlite::Row<'_>| row.get::<_, Vec<u8>>(0);
    match connection.query_row(sql, params![kind.name(), mark], read).optional()? {
        Some(sealed) => Ok(Some(serde_json::from_slice(&unseal(vault, mark, &sealed)?)?)),
        None => Ok(None),
    }
}

pub(super) fn get<T: DeserializeOwned>(
    connection: &Connection,
    vault: &Vault,
    kind: Kind,
    id: &str,
) -> Result<Option<T>, StoreError> {
    let found = find(connection, vault, kind, &mark(vault, kind, id))?;
    Ok(found.map(|(_, thing)| thing))
}

/// All of a kind, in the order of their names.
pub(super) fn all<T: DeserializeOwned>(
    connection: &Connection,
    vault: &Vault,
    kind: Kind,
) -> Result<Vec<(String, T)>, StoreError> {
    let mut query = connection.prepare_cached("SELECT mark, sealed FROM things WHERE kind = ?")?;
    let mut rows = query.query([kind.name()])?;
    let mut things: Vec<(String, T)> = Vec::new();
    while let Some(row) = rows.next()? {
        let (mark, sealed): (Mark, Vec<u8>) = (row.get(0)?, row.get(1)?);
        things.push(serde_json::from_slice(&unseal(vault, &mark, &sealed)?)?);
    }
    things.sort_by(|(one, _), (other, _)| one.cmp(other));
    Ok(things)
}

pub(super) fn put<T: Serialize>(
    connection: &Connection,
    vault: &Vault,
    kind: Kind,
    id: &str,
    thing: &T,
) -> Result<(), StoreError> {
    let sql = "INSERT INTO things (kind, mark, sealed, at_ms) VALUES (?, ?, ?, ?)
        ON CONFLICT DO UPDATE SET sealed = excluded.sealed, at_ms = excluded.at_ms";
    let at_ms = i64::try_from(now_ms()).unwrap_or(i64::MAX);
    let mark = mark(vault, kind, id);
    let sealed = seal(vault, &mark, &(id, thing))?;
    connection.prepare_cached(sql)?.execute(params![kind.name(), mark, sealed, at_ms])?;
    Ok(())
}

/// The marks of a kind, those of things that were not changed for longest first.
pub(super) fn oldest(connection: &Connection, kind: Kind) -> Result<Vec<Mark>, StoreError> {
    let mut query = connection.prepare_cached("SELECT mark FROM things WHERE kind = ? ORDER BY at_ms")?;
    let marks = query.query_map([kind.name()], |row| row.get(0))?;
    Ok(marks.collect::<Result<_, _>>()?)
}

/// Forgets the oldest of a kind of which there are too many. Answers which.
pub(super) fn trim(connection: &Connection, vault: &Vault, kind: Kind) -> Result<Vec<String>, StoreError> {
    let Some(most) = kind.most() else { return Ok(Vec::new()) };
    let mut over = oldest(connection, kind)?;
    over.truncate(over.len().saturating_sub(most));
    let mut forgotten = Vec::new();
    for mark in &over {
        let known: Option<(String, IgnoredAny)> = find(connection, vault, kind, mark)?;
        forgotten.extend(known.map(|(name, _)| name));
        remove(connection, kind, mark)?;
    }
    Ok(forgotten)
}

pub(super) fn remove(connection: &Connection, kind: Kind, mark: &Mark) -> Result<bool, StoreError> {
    let sql = "DELETE FROM things WHERE kind = ? AND mark = ?";
    Ok(connection.prepare_cached(sql)?.execute(params![kind.name(), mark])? > 0)
}
