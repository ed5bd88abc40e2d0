//! Returns the pages of deleted rows to the file system. SQLite would otherwise keep them in its file for ever.
//!
//! New databases use incremental auto-vacuum, which works in short transactions. Those of earlier releases need one
//! full `VACUUM` to be converted.

use std::{fs, time::Duration};

use rusqlite::Connection;

/// Free bytes that are kept, because new rows will soon fill them.
const KEPT_BYTES: u64 = 1 << 20;
/// Pages that one transaction returns, so that writes never wait long.
const SLICE_PAGES: u32 = 1024;
/// Data that a running peer copies for a conversion, while writes wait. More is converted at the next start.
const CONVERTED_BYTES_MAX: u64 = 64 << 20;
/// The default of rusqlite.
const BUSY_TIMEOUT: Duration = Duration::from_secs(5);

/// The pages of a database.
pub struct Pages {
    size: u64,
    all: u64,
    free: u64,
}

impl Pages {
    /// Reads them from the database's header.
    pub fn of(connection: &Connection) -> rusqlite::Result<Self> {
        Ok(Self {
            size: pragma(connection, "PRAGMA page_size")?,
            all: pragma(connection, "PRAGMA page_count")?,
            free: pragma(connection, "PRAGMA freelist_count")?,
        })
    }

    /// Bytes of the pages that hold data.
    pub fn used_bytes(&self) -> u64 {
        self.all.saturating_sub(self.free) * self.size
    }

    fn has_surplus(&self, slack_bytes: u64) -> bool {
        self.free * self.size > KEPT_BYTES.min(slack_bytes)
    }

    /// A conversion copies all data, so it must free a good part of the file.
    pub fn is_worth_converting(&self) -> bool {
        self.has_surplus(KEPT_BYTES) && self.free * 4 >= self.all
    }
}

/// Returns free pages, a slice at a time, between the writer's transactions.
#[derive(Default)]
pub struct Reclaimer {
    has_tried_conversion: bool,
    /// The file shrinks only at a checkpoint, which a reader can delay.
    owes_checkpoint: bool,
}

impl Reclaimer {
    /// Does one step, and truncates a log of more than `slack_bytes`. True: there is more to do at once.
    pub fn step(&mut self, connection: &Connection, slack_bytes: u64) -> bool {
        // A failure changes no rows. The writer's next transaction reports a full or damaged disk.
        self.try_step(connection, slack_bytes).unwrap_or_else(|error| {
            tracing::debug!(%error, "free pages of the database were not returned");
            false
        })
    }

    fn try_step(&mut self, connection: &Connection, slack_bytes: u64) -> rusqlite::Result<bool> {
        let pages = Pages::of(connection)?;
        if pages.has_surplus(slack_bytes) && is_incremental(connection)? {
            self.owes_checkpoint = true;
            // Each row of the result is one page.
            connection.pragma(None, "incremental_vacuum", SLICE_PAGES, |_| Ok(()))?;
            return Ok(Pages::of(connection)?.free < pages.free);
        }
        let is_quick = pages.used_bytes() <= CONVERTED_BYTES_MAX;
        if pages.is_worth_converting() && is_quick && !self.has_tried_conversion {
            (self.has_tried_conversion, self.owes_checkpoint) = (true, true);
            convert(connection);
        }
        if self.owes_checkpoint || slack_bytes < u64::MAX && log_bytes(connection) > slack_bytes {
            self.owes_checkpoint = !truncate(connection)?;
        }
        Ok(false)
    }
}

/// Switches a database to incremental auto-vacuum, which copies all of its data.
pub fn convert(connection: &Connection) {
    tracing::info!("compacting the database once, to return the space of deleted forums");
    // It takes twice the size of the database in free space, and a failure changes nothing.
    if let Err(error) = connection.execute_batch("PRAGMA auto_vacuum = INCREMENTAL; VACUUM") {
        tracing::warn!(%error, "the database was not compacted; new rows will use its free space");
    }
}

fn log_bytes(connection: &Connection) -> u64 {
    connection.path().and_then(|path| fs::metadata(format!("{path}-wal")).ok()).map_or(0, |meta| meta.len())
}

/// Returns whether the database uses incremental auto-vacuum.
pub fn is_incremental(connection: &Connection) -> rusqlite::Result<bool> {
    Ok(pragma(connection, "PRAGMA auto_vacuum")? == 2)
}

/// Moves the log into the database, and shrinks both files. False: a reader is in the way, and is not waited for.
pub fn truncate(connection: &Connection) -> rusqlite::Result<bool> {
    connection.busy_timeout(Duration::ZERO)?;
    let is_busy = connection.query_row("PRAGMA wal_checkpoint(TRUNCATE)", [], |row| row.get::<_, bool>(0));
    connection.busy_timeout(BUSY_TIMEOUT)?;
    Ok(!is_busy?)
}

fn pragma(connection: &Connection, sql: &str) -> rusqlite::Result<u64> {
    connection.prepare_cached(sql)?.query_row([], |row| row.get::<_, u32>(0)).map(u64::from)
}
