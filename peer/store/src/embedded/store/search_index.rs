//! Narrows a search for words down to the messages that may match, with SQLite's FTS5.
//!
//! Only long forums are indexed, and the others are scanned. Triggers queue each message that changes, and the writer indexes the queue
//! between its transactions. Queued messages count as candidates, so an index that lags or is being built is slow, but misses no word.

use std::{cmp::Reverse, collections::BTreeSet};

use loop_atomjump::normalize;
use loop_proto::v1;
use rusqlite::{Connection, TransactionBehavior, params};

use super::{
    rows::{self, MESSAGE_COLUMNS},
    search_tables::{self, CURRENT, LONG_FORUM_MESSAGES},
    upgrade::{self, EARLIER},
};

/// Fewer messages stay in the queue, because each transaction makes a segment that has to be merged later.
const BATCH_MIN: u32 = 256;
/// Writes wait for a batch.
const BATCH_MAX: u32 = 1024;
const BATCH_BYTES_MAX: usize = 2 << 20;
/// So many candidates are fetched by id and sorted. With more, it is cheaper to walk the forum in its order.
const SORTED_MAX: u32 = 5000;
/// A search first tries only so many of its trigrams, the rarest ones. Intersecting a common one takes as long as reading all its ids.
const RAREST_GRAMS: usize = 3;
/// They may leave so many candidates. With more, it is cheaper to intersect all trigrams than to read the rows. A peer looks at more
/// rows than these for one answer, so false candidates never shorten a search.
const RAREST_CANDIDATES_MAX: u32 = 1500;
/// The first so many ids of a trigram tell how rare it is.
const SAMPLED_IDS: u32 = 128;
/// Characters of a token. Shorter words are looked up as prefixes.
const GRAM: usize = 3;
/// Each prefix merges many lists of the index. Further short words are only checked in the candidates.
const PREFIXES_MAX: usize = 2;

/// Merging segments is much of the cost of indexing. FTS5 would by default begin a new segment after 1 MiB, which is in the middle of an
/// ordinary batch, and would merge four at a time. The index stores these settings.
const SETTINGS: &str = "
INSERT INTO word_index (word_index, rank) VALUES ('hashsize', 2 * 1024 * 1024);
INSERT INTO word_index (word_index, rank) VALUES ('automerge', 8);
";

// Conditions on messages. The parameters are the candidates' ids or the query, the forum, a time and an id. A plus keeps SQLite from going
// by that column.
const BY_ID: &str = "+int_layer_id = ?2 AND int_ssshout_id IN (SELECT value FROM json_each(?1))";
const IN_ORDER: &str = "int_layer_id = ?2 AND (+int_ssshout_id IN word_queue OR +int_ssshout_id IN (SELECT rowid FROM word_index(?1)))";
const BELOW: &str = "enm_active = 'true' AND (date_when_shouted, int_ssshout_id) < (?3, ?4)";

fn has_rows(connection: &Connection, table: &str, count: u32) -> rusqlite::Result<bool> {
    connection.prepare_cached(&format!("SELECT 1 FROM {table} LIMIT 1 OFFSET ?1"))?.exists([count - 1])
}

/// One transaction's work on the index.
enum Step {
    TakeOver,
    Create,
    AddForum(u32),
    IndexBatch,
}

/// Does the next piece of work on the index, in a transaction. Returns whether there was any.
pub fn step(connection: &mut Connection, is_busy: bool) -> rusqlite::Result<bool> {
    let Some(step) = next_step(connection, is_busy)? else { return Ok(false) };
    carry_out(connection, &step).map(|()| true)
}

fn next_step(connection: &Connection, is_busy: bool) -> rusqlite::Result<Option<Step>> {
    if search_tables::exist(connection, EARLIER)? {
        return Ok(Some(Step::TakeOver));
    }
    if !search_tables::exist(connection, CURRENT)? {
        return Ok(has_rows(connection, "tbl_ssshout", LONG_FORUM_MESSAGES)?.then_some(Step::Create));
    }
    if let Some(forum) = search_tables::due_forum(connection)? {
        return Ok(Some(Step::AddForum(forum)));
    }
    // A busy writer waits for a full batch, which costs about half as much for each message as the smallest one.
    let batch_min = if is_busy { BATCH_MAX } else { BATCH_MIN };
    Ok(has_rows(connection, "word_queue", batch_min)?.then_some(Step::IndexBatch))
}

fn carry_out(connection: &mut Connection, step: &Step) -> rusqlite::Result<()> {
    let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
    match step {
        Step::TakeOver => upgrade::take_over_search_index(&transaction)?,
        Step::Create => search_tables::create(&transaction)?,
        Step::AddForum(forum) => search_tables::add_forum(&transaction, *forum)?,
        Step::IndexBatch => index_batch(&transaction)?,
    }
    transaction.commit()
}

/// Gives [`SETTINGS`] to an index that lacks them, because it is new or an earlier release has made it.
fn configure(connection: &Connection) -> rusqlite::Result<()> {
    let sql = "SELECT 1 FROM word_index_config WHERE k = 'hashsize'";
    let is_configured = connection.prepare_cached(sql)?.exists([])?;
    if is_configured { Ok(()) } else { connection.execute_batch(SETTINGS) }
}

fn index_batch(connection: &Connection) -> rusqlite::Result<()> {
    configure(connection)?;

    let mut statement = connection.prepare_cached(
        "SELECT id, forum, var_shouted FROM word_queue LEFT JOIN tbl_ssshout ON int_ssshout_id = id \
         LEFT JOIN word_forums ON forum = int_layer_id AND is_indexed ORDER BY id LIMIT ?1",
    )?;
    let (mut queued, mut batch, mut bytes) = (statement.query([BATCH_MAX])?, Vec::new(), 0);
    while bytes < BATCH_BYTES_MAX
        && let Some(row) = queued.next()?
    {
        let tokens = match row.get(1)? {
            Some(forum) => Some(tokens_of(forum, row.get_ref(2)?.as_str()?)),
            None => None,
        };
        bytes += tokens.as_ref().map_or(0, String::len);
        batch.push((row.get::<_, u32>(0)?, tokens));
    }
    drop(queued);
    // All deletions come first, because FTS5 ends its segment when it is given an id a second time.
    let mut delete = connection.prepare_cached("DELETE FROM word_index WHERE rowid = ?1")?;
    batch.iter().try_for_each(|(id, _)| delete.execute([id]).map(drop))?;
    let mut insert = connection.prepare_cached("INSERT INTO word_index (rowid, tokens) VALUES (?1, ?2)")?;
    for (id, tokens) in batch.iter().filter(|(_, tokens)| tokens.is_some()) {
        insert.execute(params![id, tokens])?;
    }
    connection.execute("DELETE FROM word_queue WHERE id <= ?1", [batch.last().map(|(id, _)| id)]).map(drop)
}

/// Takes the tokens of changed and deleted messages out of the index. FTS5 only marks them until it merges their segments.
pub fn purge(connection: &mut Connection) -> rusqlite::Result<()> {
    if search_tables::exist(connection, EARLIER)? {
        carry_out(connection, &Step::TakeOver)?;
    }
    if !search_tables::exist(connection, CURRENT)? {
        return Ok(());
    }
    // The first run may only finish a merge that had begun before the deletion.
    let optimize = "INSERT INTO word_index (word_index) VALUES ('optimize')";
    connection
        .execute_batch(&format!("DELETE FROM word_index WHERE rowid IN word_queue; {optimize}; {optimize}"))
}

/// As [`rows::older`], without messages that cannot have all words of `normalized`.
pub fn candidates(
    connection: &Connection,
    (forum, before): (u32, (u64, u32)),
    normalized: &str,
    limit: usize,
    visit: &mut dyn FnMut(v1::MessageStored) -> bool,
) -> rusqlite::Result<()> {
    if !search_tables::has_forum(connection, forum)? {
        return rows::older(connection, (forum, before), limit, visit);
    }
    let (condition, wanted) = narrow(connection, forum, normalized)?;
    let mut statement = connection.prepare_cached(&format!(
        "SELECT {MESSAGE_COLUMNS} FROM tbl_ssshout WHERE {condition} AND {BELOW} \
         ORDER BY date_when_shouted DESC, int_ssshout_id DESC LIMIT ?5"
    ))?;
    let limit = i64::try_from(limit).unwrap_or(i64::MAX);
    rows::show(statement.query(params![wanted, forum, rows::signed(before.0), before.1, limit])?, visit)
}

/// Returns the cheapest condition that all messages with these words meet, and its first parameter.
fn narrow(connection: &Connection, forum: u32, normalized: &str) -> rusqlite::Result<(&'static str, String)> {
    let Terms { grams, prefixes } = Terms::of(forum, normalized);
    if grams.len() > RAREST_GRAMS {
        let query = [rarest(connection, &grams)?, prefixes.clone()].concat().join(" AND ");
        if let Some(ids) = few_candidates(connection, &query, RAREST_CANDIDATES_MAX)? {
            return Ok((BY_ID, ids));
        }
    }
    let query = [grams, prefixes].concat().join(" AND ");
    Ok(match few_candidates(connection, &query, SORTED_MAX)? {
        Some(ids) => (BY_ID, ids),
        None => (IN_ORDER, query),
    })
}

/// Returns the [`RAREST_GRAMS`] trigrams that have the fewest ids, or whose first ids lie farthest apart.
fn rarest(connection: &Connection, grams: &[String]) -> rusqlite::Result<Vec<String>> {
    let sql = "SELECT count(*), coalesce(max(rowid) - min(rowid), 0) FROM (SELECT rowid FROM word_index(?1) LIMIT ?2)";
    let mut statement = connection.prepare_cached(sql)?;
    let mut ranked = Vec::new();
    for gram in grams {
        let (count, span): (u32, u32) =
            statement.query_row(params![gram, SAMPLED_IDS], |row| row.try_into())?;
        ranked.push((count, Reverse(span), gram));
    }
    ranked.sort_unstable();
    Ok(ranked.into_iter().take(RAREST_GRAMS).map(|(.., gram)| gram.clone()).collect())
}

/// Returns the ids of a query's candidates as a JSON array, unless they are more than `most`.
fn few_candidates(connection: &Connection, query: &str, most: u32) -> rusqlite::Result<Option<String>> {
    let sql = "SELECT count(*), json_group_array(id) FROM (SELECT id FROM word_queue UNION ALL SELECT rowid FROM word_index(?1) LIMIT ?2)";
    let mut statement = connection.prepare_cached(sql)?;
    let (count, ids): (u32, String) = statement.query_row(params![query, most + 1], |row| row.try_into())?;
    Ok((count <= most).then_some(ids))
}

/// The characters of a word as the tokenizer keeps them together. Punctuation moves to a private range, where a clash only adds candidates.
fn letters(word: &str) -> Vec<char> {
    let is_separator = |c: &char| c.is_ascii() && !c.is_ascii_alphanumeric();
    let moved = |c: char| char::from_u32(0xe000 + u32::from(c)).filter(|_| is_separator(&c)).unwrap_or(c);
    word.chars().map(moved).collect()
}

/// One token for each place in a word, each behind a blank. They begin with the forum, so that a search reads nothing of other forums.
pub fn tokens_of(forum: u32, text: &str) -> String {
    let (mut tokens, prefix) = (String::new(), format!(" {forum}x"));
    for word in normalize::for_search(text).split_whitespace().map(letters) {
        for start in 0..word.len() {
            tokens.push_str(&prefix);
            tokens.extend(word[start..].iter().take(GRAM));
        }
    }
    tokens
}

/// The terms of a search, in the syntax of FTS5.
struct Terms {
    grams: Vec<String>,
    /// These stand for the words that are shorter than a token.
    prefixes: Vec<String>,
}

impl Terms {
    fn of(forum: u32, normalized: &str) -> Self {
        let token = |gram: &[char]| format!("\"{forum}x{}\"", String::from_iter(gram));
        let (short, long): (BTreeSet<_>, _) =
            normalized.split_whitespace().map(letters).partition(|word| word.len() < GRAM);
        let grams: BTreeSet<_> = long.iter().flat_map(|word| word.windows(GRAM)).map(token).collect();
        // Letters beyond ASCII sort last, and tend to be rarer.
        let prefixes = short.iter().rev().take(PREFIXES_MAX).map(|word| token(word) + "*");
        Self { grams: grams.into_iter().collect(), prefixes: prefixes.collect() }
    }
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
            search_tables::create(&connection).unwrap();
            let mut texts = vec!["ab".to_owned()];
            for round in rounds {
                search_tables::add_forum(&connection, FORUM).unwrap();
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
        assert_eq!((steps, found(&connection, "hub", true)), (8, (vec![9000, 1], 2)));
        assert_eq!(found(&connection, "ea", true), (found(&connection, "ea", false).0, 6024));
    }

    #[test]
    fn a_batch_of_ordinary_messages_in_many_forums_makes_one_segment() {
        let dir = tempfile::tempdir().unwrap();
        let mut connection = connect(dir.path());
        search_tables::create(&connection).unwrap();
        let text = "an ordinary line of chat, neither long nor short, about tea and rhubarb";
        let messages: Vec<_> = (1..=BATCH_MAX).map(|id| message(id, id % 500, text)).collect();
        write(&mut connection, &messages);
        (0..500).try_for_each(|forum| search_tables::add_forum(&connection, forum)).unwrap();

        assert!(step(&mut connection, false).unwrap());
        let sql = "SELECT count(DISTINCT segid) FROM word_index_idx";
        assert_eq!(connection.query_row(sql, [], |row| row.get(0)), Ok(1));
    }

    #[test]
    fn only_a_busy_writer_waits_for_a_full_batch() {
        for (queued, is_busy, is_indexed) in
            [(BATCH_MIN, false, true), (BATCH_MAX - 1, true, false), (BATCH_MAX, true, true)]
        {
            let dir = tempfile::tempdir().unwrap();
            let mut connection = connect(dir.path());
            search_tables::create(&connection).unwrap();
            write(&mut connection, &filler(queued));
            search_tables::add_forum(&connection, FORUM).unwrap();
            assert_eq!(step(&mut connection, is_busy), Ok(is_indexed), "{queued} messages");
        }
    }

    /// Does all work on the index, and returns how many messages of each forum it then has.
    fn indexed(connection: &mut Connection) -> Vec<(u32, u32)> {
        while step(connection, false).unwrap() {}
        index_batch(connection).unwrap();
        let sql = "SELECT int_layer_id, count(*) FROM tbl_ssshout WHERE int_ssshout_id IN (SELECT rowid FROM word_index) \
                   GROUP BY int_layer_id";
        let mut statement = connection.prepare(sql).unwrap();
        statement.query_map([], |row| Ok((row.get(0)?, row.get(1)?))).unwrap().map(Result::unwrap).collect()
    }

    #[test]
    fn a_forum_is_indexed_from_the_message_that_makes_it_long_until_it_is_empty() {
        let dir = tempfile::tempdir().unwrap();
        let mut connection = connect(dir.path());
        let rare = vec![message(1, FORUM, "Rhubarb"), message(2, 17, "rhubarb")];
        write(&mut connection, &[filler(LONG_FORUM_MESSAGES - 2), rare].concat());
        assert_eq!(indexed(&mut connection), []);
        assert_eq!(found(&connection, "hub", true), (vec![1], 4095));

        write(&mut connection, &[message(1, FORUM, "Rhubarbs")]);
        assert_eq!(indexed(&mut connection), [], "an edit is no new message");
        write(&mut connection, &[message(3, FORUM, "a hub")]);
        assert_eq!(indexed(&mut connection), [(FORUM, LONG_FORUM_MESSAGES)]);
        assert_eq!(found(&connection, "hub", true), (vec![3, 1], 2));

        write(&mut connection, &[Change::MessageRemoved(3, FORUM), message(1, FORUM, "tea")]);
        assert_eq!(indexed(&mut connection), [(FORUM, LONG_FORUM_MESSAGES - 1)]);
        assert_eq!(found(&connection, "hub", true), (vec![], 0));

        connection.execute("DELETE FROM tbl_ssshout WHERE int_layer_id = ?1", [FORUM]).unwrap();
        write(&mut connection, &[message(1, FORUM, "hub")]);
        assert_eq!(indexed(&mut connection), []);
        assert_eq!(found(&connection, "hub", true), (vec![1], 1));
    }

    #[test]
    fn the_rarest_trigrams_narrow_a_search_unless_they_leave_many_candidates() {
        let dir = tempfile::tempdir().unwrap();
        let mut connection = connect(dir.path());
        let text = |id: u32| match id {
            7 => "teapot cake order1042",
            8 => "1042",
            11 => "042",
            9 => "her104 9042",
            _ if id.is_multiple_of(2) => "teapot order",
            _ => "cake order",
        };
        let all: Vec<_> = (1..=LONG_FORUM_MESSAGES).map(|id| message(id, FORUM, text(id))).collect();
        write(&mut connection, &all);
        assert_eq!(indexed(&mut connection), [(FORUM, LONG_FORUM_MESSAGES)]);

        let grams = Terms::of(FORUM, "order1042").grams;
        let rare = rarest(&connection, &grams).unwrap();
        assert_eq!(rare, [r#""178xer1""#, r#""178xr10""#, r#""178x104""#]);
        assert_eq!(found(&connection, "order1042", true), (vec![7], 2), "message 9 has these three too");
        // The rarest three are all in the first word, which half of the messages have.
        assert_eq!(found(&connection, "teapot order", true).0.len(), LONG_FORUM_MESSAGES as usize / 2);
    }

    /// Indexes all forums as release 0.4.0 does, which also stores a token for the author's name.
    fn index_as_earlier_release(connection: &Connection) {
        let tables = "
            CREATE VIRTUAL TABLE search_index USING fts5(tokens, content = '', contentless_delete = 1, detail = none, tokenize = 'ascii');
            CREATE TABLE search_queue (id INTEGER PRIMARY KEY) STRICT;
            CREATE TRIGGER search_insert AFTER INSERT ON tbl_ssshout BEGIN
                INSERT INTO search_queue VALUES (new.int_ssshout_id) ON CONFLICT DO NOTHING;
            END;
            BEGIN";
        connection.execute_batch(tables).unwrap();
        for row in rows::all_messages(connection).unwrap().query_map([], rows::read_message).unwrap() {
            let row = row.unwrap();
            let tokens = format!("{}nabc{}", row.forum_id, tokens_of(row.forum_id, &row.text));
            connection
                .execute("INSERT INTO search_index (rowid, tokens) VALUES (?1, ?2)", params![row.id, tokens])
                .unwrap();
        }
        connection.execute_batch("COMMIT").unwrap();
    }

    #[test]
    fn an_upgrade_keeps_the_long_forums_of_an_earlier_index() {
        let dir = tempfile::tempdir().unwrap();
        let mut connection = connect(dir.path());
        let rare = vec![message(1, FORUM, "Rhubarb"), message(2, 17, "rhubarb")];
        write(&mut connection, &[filler(LONG_FORUM_MESSAGES - 1), rare].concat());
        index_as_earlier_release(&connection);
        rows::write(&connection, &message(3, FORUM, "a hub")).unwrap();

        assert!(step(&mut connection, false).unwrap());
        assert_eq!(found(&connection, "hub", true), (vec![3, 1], 2), "one step is enough");
        assert_eq!(search_tables::exist(&connection, EARLIER), Ok(false));
        assert_eq!(indexed(&mut connection), [(FORUM, LONG_FORUM_MESSAGES + 1)]);
        assert_eq!(index_damage::agrees(&connection, FORUM), Ok(true));
    }

    /// Release 1.0.0 adds this to each search index that it creates or takes over.
    const TRIGGER_OF_1_0_0: &str = "
        INSERT OR REPLACE INTO meta VALUES ('word-cursor', 0);
        CREATE TRIGGER word_after_downgrade AFTER UPDATE ON meta
        WHEN new.name = 'cursor' AND new.value > old.value AND new.value > (SELECT value FROM meta WHERE name = 'word-cursor')
        BEGIN
            INSERT INTO word_index (word_index) VALUES ('delete-all');
            DELETE FROM word_queue;
            UPDATE word_forums SET is_indexed = 0;
            UPDATE meta SET value = 0x7fffffffffffffff WHERE name = 'word-cursor';
        END";

    /// Puts the database of a release's first peer into `dir`.
    fn unpack_database(archive: &Path, dir: &Path) {
        let unpacked = tempfile::tempdir().unwrap();
        let xz = lzma_rust2::XzReader::new(std::fs::File::open(archive).unwrap(), true);
        tar::Archive::new(xz).unpack(unpacked.path()).unwrap();
        std::fs::copy(unpacked.path().join("peer-1").join(DATABASE), dir.join(DATABASE)).unwrap();
    }

    /// The recorded forums are too short for an index, so the test adds a long forum and indexes it as the release would.
    #[test]
    fn a_database_of_each_release_keeps_its_search_index_and_its_undo_table_after_the_next_write() {
        const LONG_FORUM: u32 = 900_000;
        let releases = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../sim-tests/e2e/releases");
        let listed = std::fs::read_to_string(releases.join("releases.txt")).unwrap();
        let names =
            listed.lines().filter(|line| !line.starts_with('#')).filter_map(|line| line.split(' ').next());
        let mut with_undo_rows = 0;
        for release in names {
            let dir = tempfile::tempdir().unwrap();
            unpack_database(&releases.join(release).join("sled.tar.xz"), dir.path());
            let mut connection = connect(dir.path());
            connection.execute_batch("BEGIN").unwrap();
            for id in (1_000_000..).take(LONG_FORUM_MESSAGES as usize) {
                rows::write(&connection, &message(id, LONG_FORUM, "tea")).unwrap();
            }
            connection.execute_batch("COMMIT").unwrap();
            if release == "380f5b27" {
                while step(&mut connection, false).unwrap() {}
                connection.execute_batch(TRIGGER_OF_1_0_0).unwrap();
            } else {
                index_as_earlier_release(&connection);
            }
            let count = |sql| connection.query_row(sql, [], |row| row.get::<_, u32>(0)).ok();
            let undo_rows = count("SELECT count(*) FROM undo");
            with_undo_rows += u32::from(undo_rows > Some(0));

            let store = Store::open(dir.path(), WriteMode::WhenTold).unwrap();
            for _ in 0..2 {
                store.write(vec![], store.durable() + 1).and_then(|()| store.flush()).unwrap();
                // The trigger would empty the index, and the writer would then build it again.
                assert_eq!(
                    count("SELECT count(*) FROM meta WHERE name LIKE '%-cursor'"),
                    Some(0),
                    "{release}"
                );
            }
            assert_eq!(count("SELECT count(*) FROM undo"), undo_rows, "{release}");
            assert_eq!(
                count("SELECT count(*) FROM sqlite_schema WHERE name LIKE '%downgrade'"),
                Some(0),
                "{release}"
            );
            let in_index = count("SELECT count(*) FROM word_index WHERE rowid >= 1000000");
            assert_eq!(in_index, Some(LONG_FORUM_MESSAGES), "{release}");
            assert_eq!(search_tables::has_forum(&connection, LONG_FORUM), Ok(true), "{release}");
        }
        assert!(with_undo_rows >= 2);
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
                [filler(LONG_FORUM_MESSAGES), vec![message(1, FORUM, "ЖЮЯ"), message(2, FORUM, "ΨΩΦ")]]
                    .concat(),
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
