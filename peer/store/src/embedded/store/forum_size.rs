//! Estimates how much of the database a forum takes. SQLite knows that only of whole tables.

use rusqlite::Connection;

use super::search_tables;

/// About so many rows are read, spread over the forum.
const SAMPLE: u32 = 1000;
/// What a row takes beside its texts, with its entries in the ordinary indexes.
const ROW_BYTES: u64 = 150;

pub fn estimate(connection: &Connection, forum: u32) -> rusqlite::Result<u64> {
    let rows: u32 = connection
        .prepare_cached("SELECT count(*) FROM tbl_ssshout WHERE int_layer_id = ?1")?
        .query_row([forum], |row| row.get(0))?;
    // The ids are scrambled, because those of forums that are written in turn have a common remainder.
    let text_bytes: u32 = connection
        .prepare_cached(
            "SELECT CAST(ifnull(avg(octet_length(var_shouted) + octet_length(var_shouted_processed)), 0) AS INTEGER) \
             FROM tbl_ssshout WHERE int_layer_id = ?1 AND int_ssshout_id * 40503 % 65521 % ?2 = 0",
        )?
        .query_row([forum, rows / SAMPLE + 1], |row| row.get(0))?;
    // The search index is about as large as the texts.
    let times = if search_tables::has_forum(connection, forum)? { 2 } else { 1 };
    Ok(u64::from(rows) * (ROW_BYTES + u64::from(text_bytes) * times))
}
