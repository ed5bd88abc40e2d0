//! Defers the indexes of the messages' table while it is filled.
//!
//! Each forum has its own place in an index. With more forums than SQLite caches pages, every message of a dump would read and write
//! a page of each index. Building them afterwards sorts once.

use rusqlite::Connection;

/// The statements that build the dropped indexes again.
#[must_use = "the table is without its indexes"]
pub struct DeferredIndexes(Vec<String>);

impl DeferredIndexes {
    /// Drops the indexes if the table is empty. Otherwise they stay, because a small import must not pay for all that is there.
    pub fn defer(connection: &Connection) -> rusqlite::Result<Self> {
        assert!(!connection.is_autocommit(), "a failure must bring the indexes back");
        let sql = "SELECT name, sql FROM sqlite_schema WHERE type = 'index' AND tbl_name = 'tbl_ssshout' \
                   AND NOT EXISTS (SELECT 1 FROM tbl_ssshout)";
        let indexes: Vec<(String, String)> = connection
            .prepare(sql)?
            .query_map([], |row| Ok((row.get(0)?, row.get(1)?)))?
            .collect::<rusqlite::Result<_>>()?;
        for (name, _) in &indexes {
            connection.execute_batch(&format!("DROP INDEX \"{name}\""))?;
        }
        Ok(Self(indexes.into_iter().map(|(_, sql)| sql).collect()))
    }

    /// Builds them, in the same transaction.
    pub fn build(self, connection: &Connection) -> rusqlite::Result<()> {
        // The sorter takes as much memory as the page cache may, so the two share what the cache had.
        let cache_size: i64 = connection.pragma_query_value(None, "cache_size", |row| row.get(0))?;
        connection.pragma_update(None, "cache_size", cache_size / 2)?;
        let built = self.0.iter().try_for_each(|sql| connection.execute_batch(sql));
        built.and(connection.pragma_update(None, "cache_size", cache_size))
    }
}

#[cfg(test)]
mod tests {
    use loop_proto::v1;

    use super::{
        super::{change::Change, rows, schema},
        *,
    };

    fn indexes(connection: &Connection) -> Vec<String> {
        let sql =
            "SELECT sql FROM sqlite_schema WHERE type = 'index' AND tbl_name = 'tbl_ssshout' ORDER BY name";
        connection
            .prepare(sql)
            .unwrap()
            .query_map([], |row| row.get(0))
            .unwrap()
            .map(Result::unwrap)
            .collect()
    }

    #[test]
    fn only_an_empty_table_loses_its_indexes_and_gets_the_same_ones_back() {
        let mut connection = Connection::open_in_memory().unwrap();
        schema::prepare(&mut connection).unwrap();
        let before = indexes(&connection);
        assert_eq!(before.len(), 2);
        connection.execute_batch("BEGIN").unwrap();

        let deferred = DeferredIndexes::defer(&connection).unwrap();
        assert!(indexes(&connection).is_empty());
        let message = v1::MessageStored { id: 1, forum_id: 178, ..Default::default() };
        rows::add(&connection, &Change::Message(message)).unwrap();
        deferred.build(&connection).unwrap();
        assert_eq!(indexes(&connection), before);

        let _ = DeferredIndexes::defer(&connection).unwrap();
        assert_eq!(indexes(&connection), before);
    }
}
