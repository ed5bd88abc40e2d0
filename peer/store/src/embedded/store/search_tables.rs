//! Creates and removes the tables of the search index, which has only the *long* forums.

use rusqlite::Connection;

/// A forum is long from so many messages on. Hubs search shorter ones themselves, and a scan of them is quick.
pub const LONG_FORUM_MESSAGES: u32 = 4096;

/// The prefix of today's tables and triggers.
pub const CURRENT: &str = "word_";

/// The index stores neither texts nor positions. A release that changes `normalize::for_search` must build it anew.
const EMPTY_INDEX: &str = "
CREATE VIRTUAL TABLE word_index USING fts5(tokens, content = '', contentless_delete = 1, detail = none, tokenize = 'ascii');
CREATE TABLE word_queue (id INTEGER PRIMARY KEY) STRICT;
";

/// The triggers count each forum's messages, and queue those that change in an indexed forum.
const COUNTS: &str = "
CREATE TABLE word_forums (forum INTEGER PRIMARY KEY, messages INTEGER NOT NULL, is_indexed INTEGER NOT NULL) STRICT;
INSERT INTO word_forums SELECT int_layer_id, count(*), 0 FROM tbl_ssshout GROUP BY int_layer_id;
CREATE TRIGGER word_insert AFTER INSERT ON tbl_ssshout BEGIN
    INSERT INTO word_forums VALUES (new.int_layer_id, 1, 0) ON CONFLICT DO UPDATE SET messages = messages + 1;
    INSERT INTO word_queue SELECT new.int_ssshout_id FROM word_forums WHERE forum = new.int_layer_id AND is_indexed
        ON CONFLICT DO NOTHING;
END;
CREATE TRIGGER word_update AFTER UPDATE OF var_shouted, var_username ON tbl_ssshout BEGIN
    INSERT INTO word_queue SELECT new.int_ssshout_id FROM word_forums WHERE forum = new.int_layer_id AND is_indexed
        ON CONFLICT DO NOTHING;
END;
CREATE TRIGGER word_delete AFTER DELETE ON tbl_ssshout BEGIN
    INSERT INTO word_queue SELECT old.int_ssshout_id FROM word_forums WHERE forum = old.int_layer_id AND is_indexed
        ON CONFLICT DO NOTHING;
    UPDATE word_forums SET messages = messages - 1 WHERE forum = old.int_layer_id;
    DELETE FROM word_forums WHERE forum = old.int_layer_id AND messages <= 0;
END;
";

/// Whether the database has an index whose names begin with `prefix`.
pub fn exist(connection: &Connection, prefix: &str) -> rusqlite::Result<bool> {
    connection.prepare_cached("SELECT 1 FROM sqlite_schema WHERE name = ?1 || 'index'")?.exists([prefix])
}

/// Creates an index that has no forum yet.
pub fn create(connection: &Connection) -> rusqlite::Result<()> {
    connection.execute_batch(EMPTY_INDEX)?;
    watch_messages(connection)
}

/// Counts the messages, and adds the triggers that keep the counts and the queue current.
pub fn watch_messages(connection: &Connection) -> rusqlite::Result<()> {
    connection.execute_batch(COUNTS)?;
    connection.execute_batch(&format!(
        "CREATE INDEX word_forums_due ON word_forums (forum) WHERE messages >= {LONG_FORUM_MESSAGES} AND NOT is_indexed"
    ))
}

/// Returns a forum that has become long, and is not indexed yet.
pub fn due_forum(connection: &Connection) -> rusqlite::Result<Option<u32>> {
    let sql =
        format!("SELECT forum FROM word_forums WHERE messages >= {LONG_FORUM_MESSAGES} AND NOT is_indexed");
    connection.prepare_cached(&sql)?.query_map([], |row| row.get(0))?.next().transpose()
}

/// Queues all messages of a forum. It then stays indexed for as long as it has any.
pub fn add_forum(connection: &Connection, forum: u32) -> rusqlite::Result<()> {
    let queue = "INSERT OR IGNORE INTO word_queue SELECT int_ssshout_id FROM tbl_ssshout WHERE int_layer_id = ?1 \
                 ORDER BY int_ssshout_id";
    connection.execute(queue, [forum])?;
    connection.execute("UPDATE word_forums SET is_indexed = 1 WHERE forum = ?1", [forum]).map(drop)
}

/// Whether each message of a forum is in the index or in its queue.
pub fn has_forum(connection: &Connection, forum: u32) -> rusqlite::Result<bool> {
    let sql = "SELECT 1 FROM word_forums WHERE forum = ?1 AND is_indexed";
    Ok(exist(connection, CURRENT)? && connection.prepare_cached(sql)?.exists([forum])?)
}

/// Removes the tables and triggers of one index, as far as they exist.
pub fn remove(connection: &Connection, prefix: &str) -> rusqlite::Result<()> {
    remove_triggers(connection, prefix)?;
    let drop_table = |name| connection.execute_batch(&format!("DROP TABLE IF EXISTS {prefix}{name}"));
    ["index", "queue", "forums"].into_iter().try_for_each(drop_table)
}

/// Removes only the triggers of one index, which reads none of its pages.
pub fn remove_triggers(connection: &Connection, prefix: &str) -> rusqlite::Result<()> {
    let drop_trigger = |name| connection.execute_batch(&format!("DROP TRIGGER IF EXISTS {prefix}{name}"));
    // Only an index of release 1.0.0 has the last one, until the first write.
    ["insert", "update", "delete", "after_downgrade"].into_iter().try_for_each(drop_trigger)
}
