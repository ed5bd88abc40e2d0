//! Narrows a search for words down to the messages that may match, with SQLite's FTS5.
//!
//! Triggers queue each message that changes, and the writer indexes the queue between its transactions. Queued messages count as
//! candidates, so an index that lags or is being built is slow, but misses no word. The triggers also fire under an earlier release.

use std::collections::BTreeSet;

use loop_atomjump::{look_of_name, normalize};
use loop_proto::v1;
use rusqlite::{Connection, TransactionBehavior, params};
use sha2::{Digest, Sha256};

use super::rows::{self, MESSAGE_COLUMNS};

/// A smaller database gets no index: hubs search so many messages themselves.
const MESSAGES_MIN: u32 = 4096;
/// Fewer messages stay in the queue, because each transaction makes a segment that has to be merged later.
const BATCH_MIN: u32 = 256;
/// Writes wait for a batch.
const BATCH_MAX: u32 = 1024;
const BATCH_BYTES_MAX: usize = 2 << 20;
/// So many candidates are fetched by id and sorted. With more, it is cheaper to walk the forum in its order.
const SORTED_MAX: u32 = 5000;
/// Characters of a token. Shorter words are looked up as prefixes.
const GRAM: usize = 3;
/// Each prefix merges many lists of the index. Further short words are only checked in the candidates.
const PREFIXES_MAX: usize = 2;

/// The index stores neither texts nor positions. A release that changes [`normalize::for_search`] must build it anew.
const TABLES: &str = "
CREATE VIRTUAL TABLE search_index USING fts5(tokens, content = '', contentless_delete = 1, detail = none, tokenize = 'ascii');
CREATE TABLE search_queue (id INTEGER PRIMARY KEY) STRICT;
CREATE TRIGGER search_insert AFTER INSERT ON tbl_ssshout BEGIN
    INSERT INTO search_queue VALUES (new.int_ssshout_id) ON CONFLICT DO NOTHING;
END;
CREATE TRIGGER search_update AFTER UPDATE OF var_shouted, var_username, int_layer_id ON tbl_ssshout BEGIN
    INSERT INTO search_queue VALUES (new.int_ssshout_id) ON CONFLICT DO NOTHING;
END;
CREATE TRIGGER search_delete AFTER DELETE ON tbl_ssshout BEGIN
    INSERT INTO search_queue VALUES (old.int_ssshout_id) ON CONFLICT DO NOTHING;
END;
INSERT INTO search_queue SELECT int_ssshout_id FROM tbl_ssshout ORDER BY int_ssshout_id;
";

/// Merging segments is much of the cost of indexing. FTS5 would by default begin a new segment after 1 MiB, which is in the middle of an
/// ordinary batch, and would merge four at a time. The index stores these settings, and earlier releases accept them.
const SETTINGS: &str = "
INSERT INTO search_index (search_index, rank) VALUES ('hashsize', 2 * 1024 * 1024);
INSERT INTO search_index (search_index, rank) VALUES ('automerge', 8);
";

// Conditions on messages. The parameters are the query, the forum, a time and an id. A plus keeps SQLite from going by that column.
const BY_ID: &str = "+int_layer_id = ?2 AND int_ssshout_id IN (SELECT id FROM search_queue UNION ALL SELECT rowid FROM search_index(?1))";
const IN_ORDER: &str = "int_layer_id = ?2 AND (+int_ssshout_id IN search_queue OR +int_ssshout_id IN (SELECT rowid FROM search_index(?1)))";
const BELOW: &str = "enm_active = 'true' AND (date_when_shouted, int_ssshout_id) < (?3, ?4)";

pub fn exists(connection: &Connection) -> rusqlite::Result<bool> {
    connection.prepare_cached("SELECT 1 FROM sqlite_schema WHERE name = 'search_index'")?.exists([])
}

fn has_rows(connection: &Connection, table: &str, count: u32) -> rusqlite::Result<bool> {
    connection.prepare_cached(&format!("SELECT 1 FROM {table} LIMIT 1 OFFSET ?1"))?.exists([count - 1])
}

/// Makes the index or adds one batch to it, in a transaction. Whether there was anything to do.
///
/// A busy writer waits for a full batch, which costs about half as much for each message as the smallest one.
pub fn step(connection: &mut Connection, is_busy: bool) -> rusqlite::Result<bool> {
    let exists = exists(connection)?;
    let batch_min = if is_busy { BATCH_MAX } else { BATCH_MIN };
    let (table, count) = if exists { ("search_queue", batch_min) } else { ("tbl_ssshout", MESSAGES_MIN) };
    if !has_rows(connection, table, count)? {
        return Ok(false);
    }
    let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
    if exists { index_batch(&transaction) } else { transaction.execute_batch(TABLES) }?;
    transaction.commit().map(|()| true)
}

/// Gives [`SETTINGS`] to an index that lacks them, because it is new or an earlier release has made it.
fn configure(connection: &Connection) -> rusqlite::Result<()> {
    let sql = "SELECT 1 FROM search_index_config WHERE k = 'hashsize'";
    let is_configured = connection.prepare_cached(sql)?.exists([])?;
    if is_configured { Ok(()) } else { connection.execute_batch(SETTINGS) }
}

fn index_batch(connection: &Connection) -> rusqlite::Result<()> {
    configure(connection)?;

    let mut statement = connection.prepare_cached(
        "SELECT id, int_layer_id, var_shouted, var_username FROM search_queue LEFT JOIN tbl_ssshout ON int_ssshout_id = id \
         ORDER BY id LIMIT ?1",
    )?;
    let (mut queued, mut batch, mut bytes) = (statement.query([BATCH_MAX])?, Vec::new(), 0);
    while bytes < BATCH_BYTES_MAX
        && let Some(row) = queued.next()?
    {
        let tokens = match row.get(1)? {
            Some(forum) => Some(entry(forum, row.get_ref(3)?.as_str()?, row.get_ref(2)?.as_str()?)),
            None => None,
        };
        bytes += tokens.as_ref().map_or(0, String::len);
        batch.push((row.get::<_, u32>(0)?, tokens));
    }
    drop(queued);
    // All deletions come first, because FTS5 ends its segment when it is given an id a second time.
    let mut delete = connection.prepare_cached("DELETE FROM search_index WHERE rowid = ?1")?;
    batch.iter().try_for_each(|(id, _)| delete.execute([id]).map(drop))?;
    let mut insert = connection.prepare_cached("INSERT INTO search_index (rowid, tokens) VALUES (?1, ?2)")?;
    for (id, tokens) in batch.iter().filter(|(_, tokens)| tokens.is_some()) {
        insert.execute(params![id, tokens])?;
    }
    connection.execute("DELETE FROM search_queue WHERE id <= ?1", [batch.last().map(|(id, _)| id)]).map(drop)
}

/// Takes the tokens of changed and deleted messages out of the index. FTS5 only marks them until it merges their segments.
pub fn purge(connection: &Connection) -> rusqlite::Result<()> {
    if !exists(connection)? {
        return Ok(());
    }
    // The first run may only finish a merge that had begun before the deletion.
    let optimize = "INSERT INTO search_index (search_index) VALUES ('optimize')";
    connection.execute_batch(&format!(
        "DELETE FROM search_index WHERE rowid IN search_queue; {optimize}; {optimize}"
    ))
}

/// As [`rows::older`], without messages that cannot have all words of `normalized`.
pub fn candidates(
    connection: &Connection,
    (forum, before): (u32, (u64, u32)),
    normalized: &str,
    limit: usize,
    visit: &mut dyn FnMut(v1::MessageStored) -> bool,
) -> rusqlite::Result<()> {
    if !exists(connection)? {
        return rows::older(connection, (forum, before), limit, visit);
    }
    let query = query_of(forum, normalized);
    let mut statement = connection.prepare_cached(&format!(
        "SELECT {MESSAGE_COLUMNS} FROM tbl_ssshout WHERE {} ORDER BY date_when_shouted DESC, int_ssshout_id DESC LIMIT ?5",
        filter(connection, &query)?
    ))?;
    let limit = i64::try_from(limit).unwrap_or(i64::MAX);
    rows::show(statement.query(params![query, forum, rows::signed(before.0), before.1, limit])?, visit)
}

/// The condition that suits the number of candidates.
fn filter(connection: &Connection, query: &str) -> rusqlite::Result<String> {
    let nth = format!(
        "SELECT id FROM search_queue UNION ALL SELECT rowid FROM search_index(?1) LIMIT 1 OFFSET {SORTED_MAX}"
    );
    let are_many = connection.prepare_cached(&nth)?.exists([query])?;
    Ok(format!("{} AND {BELOW}", if are_many { IN_ORDER } else { BY_ID }))
}

/// The tokens of a message, separated by blanks. Only release 0.2.0 reads the one for the author's name, and a peer may go back to it.
pub fn entry(forum: u32, name: &str, text: &str) -> String {
    let [a, b, c, d, ..]: [u8; 32] = Sha256::digest(look_of_name(name)).into();
    format!("{forum}n{:x}", u32::from_be_bytes([a, b, c, d])) + &tokens_of(forum, text)
}

/// The characters of a word as the tokenizer keeps them together. Punctuation moves to a private range, where a clash only adds candidates.
fn letters(word: &str) -> Vec<char> {
    let is_separator = |c: &char| c.is_ascii() && !c.is_ascii_alphanumeric();
    let moved = |c: char| char::from_u32(0xe000 + u32::from(c)).filter(|_| is_separator(&c)).unwrap_or(c);
    word.chars().map(moved).collect()
}

/// One token for each place in a word, each behind a blank. They begin with the forum, so that a search reads nothing of other forums.
fn tokens_of(forum: u32, text: &str) -> String {
    let (mut tokens, prefix) = (String::new(), format!(" {forum}x"));
    for word in normalize::for_search(text).split_whitespace().map(letters) {
        for start in 0..word.len() {
            tokens.push_str(&prefix);
            tokens.extend(word[start..].iter().take(GRAM));
        }
    }
    tokens
}

fn query_of(forum: u32, normalized: &str) -> String {
    let token = |gram: &[char]| format!("\"{forum}x{}\"", String::from_iter(gram));
    let (short, long): (BTreeSet<_>, _) =
        normalized.split_whitespace().map(letters).partition(|word| word.len() < GRAM);
    let grams: BTreeSet<_> = long.iter().flat_map(|word| word.windows(GRAM)).map(token).collect();
    // Letters beyond ASCII sort last, and tend to be rarer.
    let prefixes = short.iter().rev().take(PREFIXES_MAX).map(|word| token(word) + "*");
    grams.into_iter().chain(prefixes).collect::<Vec<_>>().join(" AND ")
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use loop_atomjump::find::Sought;
    use proptest::{prelude::*, test_runner::TestRunner};

    use super::{
        super::{Change, Store, WriteMode, files::DATABASE, index_damage, writer},
        *,
    };

    /// A message's id, and its new text; `None` deletes it.
    type Edit = (u32, Option<String>);

    const FORUM: u32 = 178;
    const END: (u64, u32) = (u32::MAX as u64, 0);

    /// Times do not follow ids, as with imported messages.
    fn message(id: u32, forum_id: u32, text: &str) -> Change {
        let (text, shouted_at_s) = (text.to_owned(), u64::from(id % 7));
        Change::Message(v1::MessageStored {
            id,
            forum_id,
            text,
            shouted_at_s,
            active: true,
            ..Default::default()
        })
    }

    fn filler(count: u32) -> Vec<Change> {
        (1000..1000 + count).map(|id| message(id, FORUM, "tea")).collect()
    }

    fn write(connection: &mut Connection, changes: &[Change]) {
        super::super::disk::write_group(connection, changes, 1).unwrap();
    }

    /// The ids that a search finds, and how many messages it has looked at.
    fn found(connection: &Connection, typed: &str, by_index: bool) -> (Vec<u32>, usize) {
        let Some(sought) = Sought::read(typed) else { return Default::default() };
        let (mut ids, mut seen) = (Vec::new(), 0);
        let visit = &mut |row: v1::MessageStored| {
            seen += 1;
            ids.extend(sought.is_in(&row).then_some(row.id));
            true
        };
        match by_index {
            true => candidates(connection, (FORUM, END), &sought.text(), usize::MAX, visit).unwrap(),
            false => rows::older(connection, (FORUM, END), usize::MAX, visit).unwrap(),
        }
        (ids, seen)
    }

    fn connect(dir: &Path) -> Connection {
        writer::connect(&dir.join(DATABASE), WriteMode::WhenTold).unwrap()
    }

    #[test]
    fn the_index_finds_what_the_scan_finds() {
        let text =
            || prop_oneof!["[abÄéßİ\u{301}茶水ｔﬁ😀\"*:\\-’\u{0}\u{e022} \u{a0}\n]{0,12}", "\\PC{0,12}"];
        let rows = || prop::collection::vec((1..40_u32, prop::option::weighted(0.8, text())), 0..40);
        let searches = prop::collection::vec((any::<prop::sample::Index>(), 0..6_usize, 1..6_usize), 20);
        let agree = |(rounds, searches): (Vec<Vec<Edit>>, Vec<(prop::sample::Index, _, _)>)| {
            let mut connection = Connection::open_in_memory().unwrap();
            super::super::schema::prepare(&mut connection).unwrap();
            connection.execute_batch(TABLES).unwrap();
            let mut texts = vec!["ab".to_owned()];
            for round in rounds {
                index_batch(&connection).unwrap();
                let change = |(id, text): &Edit| {
                    let forum = if id % 5 == 0 { 17 } else { FORUM };
                    text.as_ref().map_or(Change::MessageRemoved(*id, forum), |text| message(*id, forum, text))
                };
                write(&mut connection, &round.iter().map(change).collect::<Vec<_>>());
                texts.extend(round.into_iter().filter_map(|(_, text)| text));
            }
            prop_assert!(
                [17, FORUM].map(|forum| index_damage::agrees(&connection, forum)) == [Ok(true), Ok(true)]
            );
            for (which, from, length) in searches {
                let typed: String = which.get(&texts).chars().skip(from).take(length).collect();
                prop_assert_eq!(
                    found(&connection, &typed, true).0,
                    found(&connection, &typed, false).0,
                    "{:?}",
                    typed
                );
            }
            Ok(())
        };
        TestRunner::default().run(&(prop::collection::vec(rows(), 1..4), searches), agree).unwrap();
    }

    #[test]
    fn a_search_is_complete_at_each_step_of_the_build_and_across_restarts() {
        let dir = tempfile::tempdir().unwrap();
        let rare =
            [message(1, FORUM, "Rhubarb"), message(2, 17, "rhubarb"), message(9000, FORUM, "rhubarbs")];
        write(&mut connect(dir.path()), &[filler(SORTED_MAX + BATCH_MAX), rare.to_vec()].concat());
        let mut steps = 0;
        while step(&mut connect(dir.path()), false).unwrap() {
            steps += 1;
            // What a kill in the next batch leaves.
            let killed = connect(dir.path());
            killed.execute_batch("BEGIN").and_then(|()| index_batch(&killed)).unwrap();
            drop(killed);
            assert_eq!(found(&connect(dir.path()), "rhubarb", true).0, [9000, 1]);
        }
        let connection = connect(dir.path());
        assert_eq!((steps, found(&connection, "hub", true)), (7, (vec![9000, 1], 2)));
        assert_eq!(found(&connection, "ea", true), (found(&connection, "ea", false).0, 6024));
    }

    #[test]
    fn a_batch_of_ordinary_messages_in_many_forums_makes_one_segment() {
        let dir = tempfile::tempdir().unwrap();
        let mut connection = connect(dir.path());
        connection.execute_batch(TABLES).unwrap();
        let text = "an ordinary line of chat, neither long nor short, about tea and rhubarb";
        let messages: Vec<_> = (1..=BATCH_MAX).map(|id| message(id, id % 500, text)).collect();
        write(&mut connection, &messages);

        assert!(step(&mut connection, false).unwrap());
        let sql = "SELECT count(DISTINCT segid) FROM search_index_idx";
        assert_eq!(connection.query_row(sql, [], |row| row.get(0)), Ok(1));
    }

    #[test]
    fn only_a_busy_writer_waits_for_a_full_batch() {
        for (queued, is_busy, is_indexed) in
            [(BATCH_MIN, false, true), (BATCH_MAX - 1, true, false), (BATCH_MAX, true, true)]
        {
            let dir = tempfile::tempdir().unwrap();
            let mut connection = connect(dir.path());
            connection.execute_batch(TABLES).unwrap();
            write(&mut connection, &filler(queued));
            assert_eq!(step(&mut connection, is_busy), Ok(is_indexed), "{queued} messages");
        }
    }

    #[test]
    fn a_scrub_leaves_no_token_of_a_deleted_message() {
        let dir = tempfile::tempdir().unwrap();
        let has = |words| {
            std::process::Command::new("grep")
                .args(["-Rqa", words])
                .arg(dir.path())
                .status()
                .unwrap()
                .success()
        };
        let store = Store::open(dir.path(), WriteMode::WhenTold).unwrap();
        // Normalised, these letters are in the index alone.
        store
            .write(
                [filler(MESSAGES_MIN), vec![message(1, FORUM, "ЖЮЯ"), message(2, FORUM, "ΨΩΦ")]].concat(),
                1,
            )
            .unwrap();
        store.write(vec![], 2).and_then(|()| store.flush()).unwrap();
        assert!(has("юя") && has("ωφ"));
        store.write(vec![Change::MessageRemoved(1, FORUM)], 3).unwrap();
        store.scrub(3).unwrap();
        assert!(!has("юя") && has("ωφ"));
    }
}
