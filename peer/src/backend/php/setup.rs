//! Installs the peer's tables and triggers beside AtomJump's, and removes them with all data that came
//! through them. In an empty database, it creates AtomJump's tables first.
//!
//! Connections of the peer identify themselves, so every other write to AtomJump's messages comes from the
//! PHP. A trigger gives a new message the id and time of the current task for its forum and author. Without
//! such a task the message is rejected, because everything must be written through the hubs.
//!
//! If the PHP hides or deletes a message, this counts as hidden only after the PHP has written it. Before
//! that, AtomJump considers it a repetition, which the hubs have already decided themselves, or the task is
//! to delete it.

use mysql_async::{Conn, prelude::Queryable};

use super::{
    database::{Database, Trouble},
    tables::Tables,
};

/// AtomJump's own tables, as it makes them for a new server.
const ATOMJUMP: &str = include_str!("atomjump.sql");

/// For which tasks the PHP's mails may go and, under numbers that no task has, for which they have gone: what runs before the PHP's
/// scripts notes that (`configure.rs`). Earlier versions did not make it.
const AGREED: &str = "CREATE TABLE IF NOT EXISTS loop_peer_agreed (
        int_task_id BIGINT UNSIGNED NOT NULL PRIMARY KEY,
        date_agreed DATETIME NOT NULL,
        KEY (date_agreed)
    ) ENGINE=InnoDB COMMENT='loop-peer: what the PHP has done and the hubs have taken; its mails may go'";

/// Each may be there already.
const INSTALL: [&str; 10] = [
    "CREATE TABLE IF NOT EXISTS loop_peer (
        int_row TINYINT UNSIGNED NOT NULL PRIMARY KEY,
        int_cursor BIGINT UNSIGNED NOT NULL
    ) ENGINE=InnoDB COMMENT='loop-peer: how far the forums here are those of the hubs'",
    "INSERT IGNORE INTO loop_peer VALUES (1, 0)",
    "CREATE TABLE IF NOT EXISTS loop_peer_task (
        int_layer_id INT UNSIGNED NOT NULL PRIMARY KEY,
        int_task_id BIGINT UNSIGNED NOT NULL,
        int_ssshout_id INT UNSIGNED NOT NULL,
        int_author_id INT UNSIGNED NOT NULL,
        date_given DATETIME NOT NULL,
        enm_outcome ENUM('asked', 'done', 'hidden') NOT NULL
    ) ENGINE=InnoDB COMMENT='loop-peer: what the PHP is asked in each forum'",
    AGREED,
    "DROP TRIGGER IF EXISTS loop_peer_insert",
    "CREATE TRIGGER loop_peer_insert BEFORE INSERT ON tbl_ssshout FOR EACH ROW
    BEGIN
        DECLARE given_id INT UNSIGNED DEFAULT NULL;
        IF @loop_peer IS NULL THEN
            SET given_id = (SELECT t.int_ssshout_id FROM loop_peer_task t WHERE t.int_layer_id = NEW.int_layer_id
                AND t.int_author_id = NEW.int_author_id AND t.enm_outcome = 'asked');
            IF given_id IS NULL THEN
                SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'loop-peer: this forum is written into through its hubs';
            END IF;
            SET NEW.int_ssshout_id = given_id;
            SET NEW.date_when_shouted =
                (SELECT t.date_given FROM loop_peer_task t WHERE t.int_layer_id = NEW.int_layer_id);
            UPDATE loop_peer_task t SET t.enm_outcome = 'done' WHERE t.int_layer_id = NEW.int_layer_id;
        END IF;
    END",
    "DROP TRIGGER IF EXISTS loop_peer_update",
    "CREATE TRIGGER loop_peer_update BEFORE UPDATE ON tbl_ssshout FOR EACH ROW
    BEGIN
        IF @loop_peer IS NULL THEN
            IF NEW.date_when_shouted <> OLD.date_when_shouted THEN
                SET NEW.date_when_shouted = COALESCE((SELECT t.date_given FROM loop_peer_task t
                    WHERE t.int_layer_id = OLD.int_layer_id AND t.int_ssshout_id = OLD.int_ssshout_id),
                    NEW.date_when_shouted);
            END IF;
            UPDATE loop_peer_task t
                SET t.enm_outcome = IF(NEW.enm_active = 'true' OR t.enm_outcome = 'asked', 'done', 'hidden')
                WHERE t.int_layer_id = OLD.int_layer_id AND t.int_ssshout_id = OLD.int_ssshout_id;
        END IF;
    END",
    "DROP TRIGGER IF EXISTS loop_peer_delete",
    "CREATE TRIGGER loop_peer_delete AFTER DELETE ON tbl_ssshout FOR EACH ROW
    BEGIN
        IF @loop_peer IS NULL THEN
            UPDATE loop_peer_task t SET t.enm_outcome = IF(t.enm_outcome = 'asked', 'done', 'hidden')
                WHERE t.int_layer_id = OLD.int_layer_id AND t.int_ssshout_id = OLD.int_ssshout_id;
        END IF;
    END",
];

/// Rids the tables' files of deleted rows.
pub(super) const REBUILD: &str =
    "OPTIMIZE TABLE tbl_ssshout, tbl_user, tbl_layer, tbl_layer_subscription, php_session";

/// Numbers begin again where those of a new AtomJump do; so do the hubs'. Users below are the volunteer's own.
const UNINSTALL: [&str; 14] = [
    "DROP TRIGGER IF EXISTS loop_peer_insert",
    "DROP TRIGGER IF EXISTS loop_peer_update",
    "DROP TRIGGER IF EXISTS loop_peer_delete",
    "DELETE FROM tbl_ssshout",
    "DELETE FROM tbl_layer_subscription",
    "DELETE FROM tbl_layer",
    "DELETE FROM php_session WHERE user_id + 0 >= 414",
    "DELETE FROM tbl_user WHERE int_user_id >= 414",
    REBUILD,
    "ALTER TABLE tbl_ssshout AUTO_INCREMENT = 2867",
    "ALTER TABLE tbl_layer_subscription AUTO_INCREMENT = 1",
    "ALTER TABLE tbl_layer AUTO_INCREMENT = 178",
    "ALTER TABLE tbl_user AUTO_INCREMENT = 414",
    // The last one: while it is there, this can be done again.
    "DROP TABLE IF EXISTS loop_peer_agreed, loop_peer_task, loop_peer",
];

/// Makes what the peer needs, or says why it cannot. Once more is as good.
pub async fn install(database: &Database) -> Result<(), Trouble> {
    let mut conn = database.take().await?;
    let mut tables = Tables::look(&mut conn).await?;
    if tables.is_empty() {
        for statement in ATOMJUMP.split_terminator(";\n") {
            conn.query_drop(statement).await?;
        }
        tables = Tables::look(&mut conn).await?;
    }
    if let Some(wrong) = tables.wrong() {
        return Err(Trouble(wrong));
    }
    if tables.own_rows > 0 {
        return Err(Trouble(format!(
            "{} has {} forums, messages and users of its own, and the hubs' have the same numbers: give the peer an AtomJump server \
             with an empty database. `loop-peer import` takes a dump of this one",
            database.url.place, tables.own_rows
        )));
    }
    for statement in INSTALL {
        conn.query_drop(statement).await?;
    }
    Ok(())
}

/// Makes what a database lacks that an earlier version has set up, so that its peer goes on after an update.
pub async fn complete(conn: &mut Conn) -> Result<(), Trouble> {
    let found: Option<String> = conn.query_first("SHOW TABLES LIKE 'loop_peer_agreed'").await?;
    if found.is_none() {
        conn.query_drop(AGREED).await?;
    }
    Ok(())
}

/// Takes all of it away. What the hubs have given goes, too.
pub async fn uninstall(database: &Database) -> Result<(), Trouble> {
    let mut conn = database.take().await?;
    if !Tables::look(&mut conn).await?.has_cursor {
        return Err(Trouble(format!("there is nothing of loop-peer in {}", database.url.place)));
    }
    for statement in UNINSTALL {
        conn.query_drop(statement).await?;
    }
    Ok(())
}
