//! `loop-peer php check`: says of a volunteer's own AtomJump server what keeps it from executing, and what to do. Leaves nothing there.

use std::{fs, path::Path};

use loop_net::doctor::Line;
use mysql_async::{Conn, prelude::Queryable};

use super::{
    configure::outdated,
    database::{Database, Trouble},
    request,
    tables::Tables,
};
use crate::php_place::PhpPlace;

/// A session that is there for as long as the check takes.
const SESSION: &str = "loop-peer-check";

/// What all of it belongs to.
const WHAT: &str = "own AtomJump server";

/// The script of AtomJump that deletes messages, and its statement that overwrites all texts with one of them.
const DELETING_SCRIPT: &str = "classes/cls.ssshout.php";
const OVERWRITES_TEXTS: &str = "$msg = str_replace(\"MSG_ID\"";

/// Looks at the database, and at the PHP and the `folder` of its scripts if it is said where those are.
pub async fn check(database: &Database, php: Option<&PhpPlace>, folder: Option<&Path>) -> Vec<Line> {
    let mut found = Vec::new();
    let mut conn = match database.take().await {
        Ok(conn) => conn,
        Err(trouble) => return vec![wrong(trouble.0)],
    };
    found.push(fine(format!("database: {}", database.url.place)));
    found.push(tables(&mut conn).await.unwrap_or_else(|trouble| wrong(trouble.0)));
    found.push(mode(&mut conn).await.unwrap_or_else(|trouble| wrong(trouble.0)));
    found.push(match php {
        Some(php) => answers(&mut conn, php).await.unwrap_or_else(|trouble| wrong(trouble.0)),
        None => fine("PHP: not looked at, because neither --php-url nor --php-fpm says where it is"),
    });
    found.extend(folder.and_then(outdated).map(|said| Line::note(WHAT, said, "")));
    found.extend(folder.and_then(fails_to_report_deletions));
    found
}

/// A note only, because the row is gone before the script fails. Nothing if this process may not read the script.
fn fails_to_report_deletions(folder: &Path) -> Option<Line> {
    let script = fs::read(folder.join(DELETING_SCRIPT)).ok()?;
    String::from_utf8_lossy(&script).contains(OVERWRITES_TEXTS).then(|| {
        Line::note(
            WHAT,
            format!(
                "on PHP 8, {DELETING_SCRIPT} ends with a TypeError after it has deleted a message. The message is gone, but the \
                 administrator gets no mail about it"
            ),
            "in `deactivate_shout`, rename each `$msg` that has no `[` behind it to `$text`, from the line with MSG_ID on",
        )
    })
}

fn fine(said: impl Into<String>) -> Line {
    Line::fine(WHAT, said)
}

/// With what to do, if that is known.
fn wrong(said: impl Into<String>) -> Line {
    Line::wrong(WHAT, said, "")
}

async fn tables(conn: &mut Conn) -> Result<Line, Trouble> {
    let tables = Tables::look(conn).await?;
    Ok(match tables.wrong() {
        Some(_) if tables.is_empty() => wrong("the database is empty: run `loop-peer php install`"),
        Some(line) => wrong(line),
        None if !tables.is_installed => {
            wrong("the peer's own tables and triggers are not there: run `loop-peer php install`")
        }
        None => fine("tables: AtomJump's, and the peer's beside them"),
    })
}

/// With a strict server AtomJump's statements fail where they should cut.
async fn mode(conn: &mut Conn) -> Result<Line, Trouble> {
    let mode: Option<String> = conn.query_first("SELECT @@GLOBAL.sql_mode").await?;
    let mode = mode.unwrap_or_default();
    Ok(match mode.contains("STRICT_") {
        true => wrong(format!(
            "sql_mode is {mode}, and AtomJump loses long messages and emoji by it: write `sql_mode =` below [mysqld] in the server's \
             configuration, and start it again"
        )),
        false => fine("sql_mode: not strict"),
    })
}

/// Asks AtomJump's own script for that, and looks whether its session was written into this very database.
async fn answers(conn: &mut Conn, php: &PhpPlace) -> Result<Line, Trouble> {
    conn.query_drop(format!(
        "REPLACE INTO php_session (session_id, user_id, date_created, last_updated, session_data) \
         VALUES ('{SESSION}', '', NOW(), NOW() - INTERVAL 1 HOUR, '')"
    ))
    .await?;
    let answer = request::post(php, "check-status.php", format!("ses={SESSION}")).await;
    let was_written: Option<u64> = conn
        .query_first(format!(
            "SELECT COUNT(*) FROM php_session WHERE session_id = '{SESSION}' AND last_updated > NOW() - INTERVAL 30 MINUTE"
        ))
        .await?;
    conn.query_drop(format!("DELETE FROM php_session WHERE session_id = '{SESSION}'")).await?;
    let answer = answer?;
    let is_empty = answer.body.trim_ascii().is_empty();
    Ok(match (answer.status, was_written) {
        (200, Some(1)) if is_empty => fine(format!("PHP: AtomJump answers at {php}, on this database")),
        (200, _) if is_empty => wrong(format!(
            "the PHP at {php} uses another database than this one: compare --mysql-url with `db` in its config/config.json"
        )),
        (503, _) => {
            wrong(format!("the PHP at {php} does not reach its database: see `db` in its config/config.json"))
        }
        (500, _) => wrong(format!(
            "AtomJump's scripts fail at {php}. They need PHP's extension mbstring, on Debian `apt install php-mbstring`. And they were \
             written for PHP 7: `loop-peer php install` gives them what PHP 8 lacks, if --server-dir says where they are. If it has just \
             done so, restart the PHP, which looks for such settings every five minutes only. Its own log says more"
        )),
        (status, _) => wrong(format!(
            "what answers at {php} is no AtomJump that works (status {status}, {} bytes of text): --php-url, or with --php-fpm \
             --server-dir, is the folder with its index.php; the PHP's own log says more",
            answer.body.len()
        )),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_script_that_fails_on_deletions_is_named_until_it_is_mended() {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("classes")).unwrap();
        for (variable, is_named) in [("$msg", true), ("$text", false)] {
            let script = format!("<?php {variable} = str_replace(\"MSG_ID\", $id, $msg['check']);");
            fs::write(folder.path().join(DELETING_SCRIPT), script).unwrap();
            assert_eq!(fails_to_report_deletions(folder.path()).is_some(), is_named, "{variable}");
        }
    }
}
