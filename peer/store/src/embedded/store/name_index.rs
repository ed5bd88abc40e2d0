//! Finds the authors who use a name in a forum, at a cost that does not grow with its messages or its other names.
//!
//! An ordinary index lists the messages by their exact name, its *spelling*. A table lists each forum's spellings with their look,
//! which SQL cannot compute: triggers add them without one, and the writer fills it in. A spelling
//! without a look is a candidate for every name, so no answer depends on how far the writer is.
//!
//! Only the first ten authors of a name matter, but the index is not in that order. So a scan from the forum's first message takes turns
//! with it, and whichever ends first gives the answer. The more common a name is, the sooner the scan ends.

use loop_atomjump::{NAME_HOLDERS_MAX, look_of_name};
use loop_proto::v1;
use rusqlite::{Connection, TransactionBehavior, params};

use super::rows;

/// Looks that one transaction fills in. Writes wait for them.
const FILLED_MAX: usize = 4096;
/// After so many authors of one spelling, the scan reads so many messages. Both take a similar time.
const AUTHORS_IN_A_TURN: usize = 32;
const MESSAGES_IN_A_TURN: usize = 64;

/// A release that changes [`look_of_name`] must clear the looks.
const TABLES: &str = "
CREATE INDEX ssshout_by_name ON tbl_ssshout (int_layer_id, var_username, ifnull(int_author_id, 0), int_ssshout_id, date_when_shouted)
    WHERE enm_active = 'true';
CREATE TABLE name_spellings (forum INTEGER, name TEXT, look TEXT, PRIMARY KEY (forum, name)) STRICT, WITHOUT ROWID;
INSERT INTO name_spellings SELECT DISTINCT int_layer_id, var_username, NULL FROM tbl_ssshout WHERE enm_active = 'true';
CREATE INDEX spellings_by_look ON name_spellings (look, forum);
CREATE TRIGGER name_insert AFTER INSERT ON tbl_ssshout BEGIN
    INSERT INTO name_spellings VALUES (new.int_layer_id, new.var_username, NULL) ON CONFLICT DO NOTHING;
END;
CREATE TRIGGER name_delete AFTER DELETE ON tbl_ssshout WHEN NOT EXISTS (
    SELECT 1 FROM tbl_ssshout WHERE int_layer_id = old.int_layer_id AND var_username = old.var_username AND enm_active = 'true'
) BEGIN
    DELETE FROM name_spellings WHERE forum = old.int_layer_id AND name = old.var_username;
END;
";

const ALL_SPELLINGS: &str = "SELECT name FROM name_spellings WHERE forum = ?1 AND ?2 IS NULL";
const SPELLINGS_OF_LOOK: &str = "
SELECT name FROM name_spellings INDEXED BY spellings_by_look WHERE look = ?2 AND forum = ?1 UNION ALL
SELECT name FROM name_spellings INDEXED BY spellings_by_look WHERE look IS NULL AND forum = ?1";
const MESSAGES_FROM_AUTHOR: &str = "
SELECT ifnull(int_author_id, 0), int_ssshout_id FROM tbl_ssshout INDEXED BY ssshout_by_name
WHERE int_layer_id = ?1 AND var_username = ?2 AND ifnull(int_author_id, 0) >= ?3 AND enm_active = 'true'
    AND (date_when_shouted, int_ssshout_id) < (?4, ?5)
ORDER BY ifnull(int_author_id, 0), int_ssshout_id";
const MESSAGES_AFTER: &str = "
SELECT int_ssshout_id, ifnull(int_author_id, 0),
    ifnull(var_username = ?2 AND enm_active = 'true' AND (date_when_shouted, int_ssshout_id) < (?4, ?5), 0)
FROM tbl_ssshout WHERE int_layer_id = ?1 AND int_ssshout_id > ?3 ORDER BY int_ssshout_id";

/// Which holders are looked for.
pub struct HolderQuery<'a> {
    pub forum: u32,
    /// Only messages before this time and id count.
    pub before: (u64, u32),
    /// `None`: all names.
    pub look: Option<&'a str>,
    /// Whether a message's row does not count.
    pub is_outdated: &'a dyn Fn(u32) -> bool,
    /// The search is given up at more than these.
    pub holders_max: usize,
}

impl HolderQuery<'_> {
    pub fn wants(&self, name: &str) -> bool {
        self.look.is_none_or(|look| look_of_name(name) == look)
    }
}

pub fn exists(connection: &Connection) -> rusqlite::Result<bool> {
    connection.prepare_cached("SELECT 1 FROM sqlite_schema WHERE name = 'name_spellings'")?.exists([])
}

/// Builds the index if the database lacks it.
pub fn build(connection: &mut Connection) -> rusqlite::Result<()> {
    if exists(connection)? {
        return Ok(());
    }
    let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
    transaction.execute_batch(TABLES)?;
    while fill(&transaction)? == FILLED_MAX {}
    transaction.commit()
}

/// Gives some new spellings their looks, and returns how many.
pub fn fill(connection: &Connection) -> rusqlite::Result<usize> {
    if !exists(connection)? {
        return Ok(0);
    }
    let spellings: Vec<(u32, String)> = connection
        .prepare_cached(
            "SELECT forum, name FROM name_spellings INDEXED BY spellings_by_look WHERE look IS NULL",
        )?
        .query_map([], |row| Ok((row.get(0)?, row.get(1)?)))?
        .take(FILLED_MAX)
        .collect::<rusqlite::Result<_>>()?;
    let mut update =
        connection.prepare_cached("UPDATE name_spellings SET look = ?3 WHERE forum = ?1 AND name = ?2")?;
    for (forum, name) in &spellings {
        update.execute(params![forum, name, look_of_name(name)])?;
    }
    Ok(spellings.len())
}

/// Reads a forum's messages by id, to find the first authors of one spelling.
#[derive(Default)]
struct Scan {
    after: u32,
    holders: Vec<v1::NameHolder>,
}

impl Scan {
    /// Reads some more messages, and returns whether it has all authors that matter.
    fn advance(
        &mut self,
        connection: &Connection,
        query: &HolderQuery<'_>,
        name: &str,
    ) -> rusqlite::Result<bool> {
        let (before_s, before_id) = query.before;
        let mut statement = connection.prepare_cached(MESSAGES_AFTER)?;
        let mut messages =
            statement.query(params![query.forum, name, self.after, rows::signed(before_s), before_id])?;
        for _ in 0..MESSAGES_IN_A_TURN {
            let Some(row) = messages.next()? else { return Ok(true) };
            self.after = row.get(0)?;
            let author_id: u32 = row.get(1)?;
            let counts = row.get::<_, bool>(2)? && !(query.is_outdated)(self.after);
            if counts && self.holders.iter().all(|holder| holder.author_id != author_id) {
                self.holders.push(v1::NameHolder {
                    first_message: self.after,
                    author_id,
                    name: name.to_owned(),
                });
            }
            if self.holders.len() == NAME_HOLDERS_MAX {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Returns at least the first ten authors of each wanted spelling, with their first messages. `None`: they are too many.
pub fn holders(
    connection: &Connection,
    query: &HolderQuery<'_>,
) -> rusqlite::Result<Option<Vec<v1::NameHolder>>> {
    let mut spellings =
        connection.prepare_cached(if query.look.is_some() { SPELLINGS_OF_LOOK } else { ALL_SPELLINGS })?;
    let mut messages = connection.prepare_cached(MESSAGES_FROM_AUTHOR)?;
    let (forum, (before_s, before_id)) = (query.forum, query.before);

    let mut holders: Vec<v1::NameHolder> = Vec::new();
    let mut authors_seen = 0;
    for name in spellings.query_map(params![forum, query.look], |row| row.get::<_, String>(0))? {
        let (name, mut next_author) = (name?, 0_i64);
        if !query.wants(&name) {
            continue;
        }
        let earlier = holders.len();
        let mut scan = Scan::default();
        // One seek for each author, past all of their later messages.
        loop {
            let found = messages
                .query_map(params![forum, name, next_author, rows::signed(before_s), before_id], |row| {
                    Ok((row.get::<_, u32>(0)?, row.get::<_, u32>(1)?))
                })?
                .find(|found| !found.as_ref().is_ok_and(|(_, id)| (query.is_outdated)(*id)));
            let Some((author_id, first_message)) = found.transpose()? else { break };
            if authors_seen == query.holders_max {
                return Ok(None);
            }
            authors_seen += 1;
            holders.push(v1::NameHolder { first_message, author_id, name: name.clone() });
            next_author = i64::from(author_id) + 1;

            if (holders.len() - earlier).is_multiple_of(AUTHORS_IN_A_TURN)
                && scan.advance(connection, query, &name)?
            {
                holders.truncate(earlier);
                holders.append(&mut scan.holders);
                break;
            }
        }
    }
    Ok(Some(holders))
}

#[cfg(test)]
mod tests {
    use rusqlite::StatementStatus;

    use super::{
        super::{Change, disk::write_group, schema},
        *,
    };

    const FORUM: u32 = 178;

    fn by(id: u32, forum_id: u32, name: &str, author: u32) -> Change {
        let (author_name, author_id) = (name.to_owned(), Some(author).filter(|author| *author != 0));
        let row = v1::MessageStored { id, forum_id, author_name, author_id, ..Default::default() };
        Change::Message(v1::MessageStored { active: true, ..row })
    }

    /// As an earlier release writes.
    fn write_without_looks(connection: &Connection, changes: &[Change]) {
        changes.iter().for_each(|change| rows::write(connection, change).unwrap());
    }

    fn database() -> Connection {
        let mut connection = Connection::open_in_memory().unwrap();
        schema::prepare(&mut connection).unwrap();
        build(&mut connection).unwrap();
        connection
    }

    /// First messages and their authors.
    fn found(connection: &Connection, name: &str, before_id: u32) -> Vec<(u32, u32)> {
        let look = look_of_name(name);
        let query = HolderQuery {
            forum: FORUM,
            before: (0, before_id),
            look: Some(&look),
            is_outdated: &|_| false,
            holders_max: usize::MAX,
        };
        let holders = holders(connection, &query).unwrap().unwrap();
        let mut found = Vec::from_iter(holders.iter().map(|holder| (holder.first_message, holder.author_id)));
        found.sort_unstable();
        found
    }

    #[test]
    fn holders_are_the_same_after_an_upgrade_and_before_and_after_their_looks_are_filled_in() {
        let mut connection = Connection::open_in_memory().unwrap();
        schema::prepare(&mut connection).unwrap();
        write_without_looks(
            &connection,
            &[by(1, 17, "Ann", 1), by(2, FORUM, "Ann", 2), by(3, FORUM, "Anne", 3)],
        );
        build(&mut connection).unwrap();
        assert_eq!(found(&connection, "ann", 100), [(2, 2)]);

        let hidden = Change::MessageHidden(v1::MessageHidden { id: 2, forum_id: FORUM, finished: false });
        let later =
            [by(4, FORUM, "Аnn", 4), by(5, FORUM, "ANN", 0), by(6, FORUM, "Ann", 2), by(7, FORUM, "Ann", 2)];
        write_without_looks(&connection, &[&later[..], &[hidden, by(8, FORUM, "Bob", 8)]].concat());
        for unfilled in [3, 0] {
            assert_eq!(found(&connection, "Ann", 100), [(4, 4), (5, 0), (6, 2)]);
            assert_eq!(found(&connection, "Ann", 5), [(4, 4)]);
            assert_eq!(fill(&connection).unwrap(), unfilled);
        }
    }

    #[test]
    fn a_spelling_goes_with_its_last_message() {
        let mut connection = database();
        write_group(&mut connection, &[by(1, FORUM, "Ann", 1), by(2, FORUM, "Ann", 2)], 1).unwrap();
        for (id, left) in [(1, 1), (2, 0)] {
            write_group(&mut connection, &[Change::MessageRemoved(id, FORUM)], 2).unwrap();
            let count = connection.query_row("SELECT count(*) FROM name_spellings", [], |row| row.get(0));
            assert_eq!(count, Ok(left));
        }
    }

    #[test]
    fn a_name_takes_as_many_steps_in_an_old_and_crowded_forum_as_in_a_new_one() {
        let steps = |others: u32| {
            let mut connection = database();
            let message =
                |id| if id % 2 == 0 { by(id, FORUM, "Ann", 1) } else { by(id, FORUM, &format!("V{id}"), id) };
            write_group(&mut connection, &Vec::from_iter((2..6 + others).map(message)), 1).unwrap();
            assert_eq!(found(&connection, "Ann", u32::MAX), [(2, 1)]);
            let steps = |sql| connection.prepare_cached(sql).unwrap().get_status(StatementStatus::VmStep);
            [SPELLINGS_OF_LOOK, MESSAGES_FROM_AUTHOR].map(steps)
        };
        assert_eq!(steps(0), steps(5000));
        assert!(steps(0).iter().all(|steps| *steps > 0));
    }

    #[test]
    fn a_name_with_ten_times_the_authors_takes_as_many_steps() {
        let steps = |authors: u32| {
            let mut connection = database();
            // The first authors have the highest ids, and each writes twice.
            let message = |id| by(id, FORUM, if id < 100 { "Bob" } else { "Ann" }, 9000 - id / 2);
            let mut changes: Vec<_> = (1..100 + 2 * authors).map(message).collect();
            changes.push(Change::MessageHidden(v1::MessageHidden {
                id: 100,
                forum_id: FORUM,
                finished: false,
            }));
            write_group(&mut connection, &changes, 1).unwrap();

            let first = [101, 102, 104, 106, 108, 110, 112, 114, 116, 118].map(|id| (id, 9000 - id / 2));
            assert_eq!(found(&connection, "Ann", u32::MAX), first);
            let steps = |sql| connection.prepare_cached(sql).unwrap().get_status(StatementStatus::VmStep);
            [MESSAGES_FROM_AUTHOR, MESSAGES_AFTER].map(steps)
        };
        assert_eq!(steps(100), steps(1000));
    }
}
