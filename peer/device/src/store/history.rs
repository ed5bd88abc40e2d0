//! The entries of one conversation. Their texts are sealed; their numbers and times are not, because they are the keys.

use std::ops::RangeInclusive;

use loop_device_proto::core::DeviceId;
use rusqlite::{Connection, Params, Row, params};

use super::{error::StoreError, things};
use crate::{
    environment::now_ms,
    room::{Entry, Position, Print, Shelf},
    vault::{Mark, Vault},
};

/// An entry, and when it came among all others of this device.
#[derive(Clone, Debug)]
pub struct Arrived {
    /// Increases.
    pub number: i64,
    /// By this device's clock.
    pub came_ms: i64,
    /// The entry.
    pub entry: Entry,
}

/// Reads them.
pub struct History<'a> {
    pub(super) connection: &'a Connection,
    pub(super) vault: &'a Vault,
    pub(super) room: Mark,
}

/// As SQLite has numbers.
fn signed(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

/// Adds an entry. It gets the next number, unless it has `arrived` in an earlier format.
pub(super) fn insert(
    connection: &Connection,
    vault: &Vault,
    room: &Mark,
    entry: &Entry,
    arrived: Option<i64>,
) -> Result<(), StoreError> {
    let sql = "INSERT INTO history (arrived, room, author, at_ms, seq, print, came_ms, sealed) VALUES (?, ?, ?, ?, ?, ?, ?, ?)";
    let (author, sealed) =
        (things::author(vault, &entry.author.to_string()), things::seal(vault, room, entry)?);
    let [at_ms, seq, print] = <[u64; 3]>::from(entry.place()).map(signed);
    connection.prepare_cached(sql)?.execute(params![
        arrived,
        room,
        author,
        at_ms,
        seq,
        print,
        signed(now_ms()),
        sealed
    ])?;
    Ok(())
}

impl History<'_> {
    /// The last `most` entries in the history's order, or those before the one with the number `before`.
    pub(super) fn newest(&self, before: Option<i64>, most: usize) -> Result<Vec<Arrived>, StoreError> {
        let sql =
            "SELECT at_ms, seq, print FROM history WHERE room = ? AND arrived >= ? ORDER BY arrived LIMIT 1";
        let mut query = self.connection.prepare_cached(sql)?;
        let mut places =
            query.query_map(params![self.room, before], |row| <(i64, i64, i64)>::try_from(row))?;
        let (at_ms, seq, print) = places.next().transpose()?.unwrap_or((i64::MAX, i64::MAX, i64::MAX));

        let rest = "AND (at_ms, seq, print) < (?, ?, ?) ORDER BY at_ms DESC, seq DESC, print DESC LIMIT ?";
        let mut newest = self.select(rest, params![self.room, at_ms, seq, print, signed(most as u64)])?;
        newest.reverse();
        Ok(newest)
    }

    /// The entry that has arrived last.
    pub(super) fn last_arrived(&self) -> Result<Option<Arrived>, StoreError> {
        Ok(self.select("ORDER BY arrived DESC LIMIT 1", [self.room])?.pop())
    }

    fn select(&self, rest: &str, values: impl Params) -> Result<Vec<Arrived>, StoreError> {
        let sql = format!("SELECT sealed, arrived, came_ms FROM history WHERE room = ? {rest}");
        let arrived = |row: &Row<'_>| {
            let entry = serde_json::from_slice(&self.json(row)?)?;
            Ok(Arrived { number: row.get(1)?, came_ms: row.get(2)?, entry })
        };
        self.connection.prepare_cached(&sql)?.query_and_then(values, arrived)?.collect()
    }

    /// The entry in a row's first column.
    fn json(&self, row: &Row<'_>) -> Result<Vec<u8>, StoreError> {
        things::unseal(self.vault, &self.room, &row.get::<_, Vec<u8>>(0)?)
    }
}

impl Shelf for History<'_> {
    type Error = StoreError;

    fn prints(&self, author: &DeviceId, seqs: RangeInclusive<u64>) -> Result<Vec<Print>, StoreError> {
        let sql = "SELECT print FROM history WHERE room = ? AND author = ? AND seq BETWEEN ? AND ?";
        let author = things::author(self.vault, &author.to_string());
        let values = params![self.room, author, signed(*seqs.start()), signed(*seqs.end())];
        let mut query = self.connection.prepare_cached(sql)?;
        let prints = query.query_map(values, |row| row.get(0).map(i64::unsigned_abs))?;
        Ok(prints.collect::<Result<_, _>>()?)
    }

    fn after(
        &self,
        author: &DeviceId,
        (seq, print): Position,
        bytes: &mut usize,
    ) -> Result<Vec<Entry>, StoreError> {
        let sql = "SELECT sealed FROM history WHERE room = ? AND author = ? AND (seq, print) > (?, ?) ORDER BY seq, print";
        let author = things::author(self.vault, &author.to_string());
        let mut query = self.connection.prepare_cached(sql)?;
        let mut rows = query.query(params![self.room, author, signed(seq), signed(print)])?;
        let mut entries = Vec::new();
        while let Some(row) = rows.next()? {
            let json = self.json(row)?;
            *bytes = bytes.saturating_sub(json.len());
            if *bytes == 0 {
                break;
            }
            entries.push(serde_json::from_slice(&json)?);
        }
        Ok(entries)
    }
}
