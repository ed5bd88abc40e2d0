//! Finds damage in the search index, and discards a damaged one. The writer then builds it anew from the rows, which stay as they are.
//!
//! FTS5 has no checksums, and cannot compare an index with texts that it does not store.

use std::hash::{DefaultHasher, Hash, Hasher};

use rusqlite::{Connection, TransactionBehavior, params};

use super::{
    error::failed,
    search_index,
    search_tables::{self, CURRENT},
    upgrade::EARLIER,
};
use crate::BackendError;

/// A search finds a token's page by a directory that a scan does not use. So one in so many entries is also searched for, which
/// makes several for each page.
const SEARCHED_ONE_IN: u64 = 128;

/// Whether the index has exactly the tokens of a forum's messages, apart from queued ones. Needs a transaction.
pub fn agrees(connection: &Connection, forum: u32) -> rusqlite::Result<bool> {
    Ok(!search_tables::has_forum(connection, forum)?
        || sum_of_index(connection, forum)? == Some(sum_of_rows(connection, forum)?))
}

/// Sums of these do not depend on the order, which is by token in the index and by message in the rows.
fn hash(token: &str, id: u32) -> u64 {
    let mut hasher = DefaultHasher::new();
    (token, id).hash(&mut hasher);
    hasher.finish()
}

fn sum_of_rows(connection: &Connection, forum: u32) -> rusqlite::Result<u64> {
    let mut statement = connection.prepare(
        "SELECT int_ssshout_id, var_shouted FROM tbl_ssshout \
         WHERE int_layer_id = ?1 AND int_ssshout_id NOT IN word_queue",
    )?;
    let mut rows = statement.query([forum])?;
    let mut sum = 0_u64;
    while let Some(row) = rows.next()? {
        let id = row.get(0)?;
        let tokens = search_index::tokens_of(forum, row.get_ref(1)?.as_str()?);
        // As FTS5 stores them: in lower case, and each once.
        let mut hashes =
            Vec::from_iter(tokens.to_ascii_lowercase().split(' ').skip(1).map(|token| hash(token, id)));
        hashes.sort_unstable();
        hashes.dedup();
        sum = hashes.into_iter().fold(sum, u64::wrapping_add);
    }
    Ok(sum)
}

/// `None`: a search misses an entry.
fn sum_of_index(connection: &Connection, forum: u32) -> rusqlite::Result<Option<u64>> {
    connection.execute_batch(
        "CREATE VIRTUAL TABLE IF NOT EXISTS temp.entries USING fts5vocab(main, word_index, instance)",
    )?;
    let mut search = connection.prepare("SELECT 1 FROM word_index(?1) WHERE rowid = ?2")?;
    let mut scan = connection.prepare(
        "SELECT term, doc FROM temp.entries WHERE term BETWEEN ?1 AND ?2 AND doc NOT IN word_queue",
    )?;
    // A token of a text begins with its forum and an `x`. Earlier releases have left others, for the names of authors.
    let mut entries = scan.query([format!("{forum}x"), format!("{forum}y")])?;
    let mut sum = 0_u64;
    while let Some(entry) = entries.next()? {
        let (token, id) = (entry.get_ref(0)?.as_str()?, entry.get(1)?);
        let hash = hash(token, id);
        if hash.is_multiple_of(SEARCHED_ONE_IN) && !search.exists(params![format!("\"{token}\""), id])? {
            return Ok(None);
        }
        sum = sum.wrapping_add(hash);
    }
    Ok(Some(sum))
}

/// Whether an error of work that uses the index may be the index's. A second attempt without the index shows whether it was.
pub const fn may_explain(error: &BackendError) -> bool {
    !matches!(error, BackendError::Unavailable(_))
}

/// Removes the index, and also one that an earlier release has left.
pub fn discard(connection: &mut Connection) -> Result<(), BackendError> {
    for prefix in [EARLIER, CURRENT] {
        if !search_tables::exist(connection, prefix).map_err(failed)? {
            continue;
        }
        tracing::warn!("the search index is damaged, and is built anew: searches are slower meanwhile");
        match drop_tables(connection, prefix).map_err(failed) {
            Err(error) if !may_explain(&error) => return Err(error),
            Ok(true) => {}
            _ => unlink_tables(connection, prefix).map_err(failed)?,
        }
    }
    Ok(())
}

/// Returns false if their pages are damaged: dropping them could then free pages of other tables.
fn drop_tables(connection: &mut Connection, prefix: &str) -> rusqlite::Result<bool> {
    let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
    let damage = "SELECT 1 FROM sqlite_schema, pragma_quick_check(name) \
                  WHERE name GLOB ?1 || '*' AND type = 'table' AND rootpage > 0 AND quick_check <> 'ok'";
    if transaction.prepare(damage)?.exists([prefix])? {
        return Ok(false);
    }
    search_tables::remove(&transaction, prefix)?;
    transaction.commit().map(|()| true)
}

/// Reads none of their pages, but rewrites the whole database to be rid of them.
fn unlink_tables(connection: &mut Connection, prefix: &str) -> rusqlite::Result<()> {
    let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
    search_tables::remove_triggers(&transaction, prefix)?;
    transaction.execute_batch(&format!(
        "PRAGMA writable_schema = ON; DELETE FROM sqlite_schema WHERE name GLOB '{prefix}*'; PRAGMA writable_schema = RESET"
    ))?;
    transaction.commit()?;
    connection.execute_batch("VACUUM")
}

#[cfg(test)]
mod tests {
    use std::{fs, os::unix::fs::FileExt, path::Path};

    use loop_proto::v1;

    use super::{
        super::{Change, Salvage, Store, WriteMode, files::DATABASE},
        *,
    };

    const FORUM: u32 = 178;
    const MESSAGES: u32 = 4096;

    fn word(id: u32) -> String {
        format!("{:08x}", hash("", id) >> 32)
    }

    fn write(store: &Store, count: u32) {
        let row = |id| v1::MessageStored {
            id,
            forum_id: FORUM,
            text: word(id),
            active: true,
            ..Default::default()
        };
        store.write((1..=count).map(row).map(Change::Message).collect(), 1).unwrap();
        store.flush().unwrap();
    }

    fn finds_all(store: &Store) -> bool {
        (1..=MESSAGES).step_by(41).all(|id| {
            let mut found = Vec::new();
            let visit = &mut |row: v1::MessageStored| {
                found.push(row.id);
                true
            };
            store.candidates((FORUM, (1, 0)), &word(id), usize::MAX, visit).unwrap();
            found.contains(&id)
        })
    }

    enum Harm {
        Sql(&'static str),
        /// The first sector of a table's root page is zeroed.
        Root(&'static str),
    }

    fn harmed_copy(of: &Path, harm: &Harm) -> (tempfile::TempDir, Store) {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(DATABASE);
        fs::copy(of.join(DATABASE), &path).unwrap();
        let connection = Connection::open(&path).unwrap();
        match harm {
            Harm::Sql(sql) => assert!(connection.execute(sql, []).unwrap() > 0),
            Harm::Root(table) => {
                let root =
                    "SELECT (rootpage - 1) * page_size FROM sqlite_schema, pragma_page_size WHERE name = ?1";
                let at: u32 = connection.query_row(root, [table], |row| row.get(0)).unwrap();
                fs::File::options()
                    .write(true)
                    .open(&path)
                    .unwrap()
                    .write_all_at(&[0; 512], at.into())
                    .unwrap();
            }
        }
        drop(connection);
        let store = Store::open(dir.path(), WriteMode::WhenTold).unwrap();
        (dir, store)
    }

    #[test]
    fn whoever_meets_a_damaged_index_has_it_alone_rebuilt() {
        let intact = tempfile::tempdir().unwrap();
        let store = Store::open(intact.path(), WriteMode::WhenTold).unwrap();
        write(&store, MESSAGES);
        assert!(!store.repair_index(FORUM).unwrap());
        store.close();
        drop(store);

        let check: fn(&Store) = |store| assert!(store.repair_index(FORUM).unwrap());
        let zeroed = "UPDATE word_index_data SET block = unhex(hex(substr(block, 1, 600)) || hex(zeroblob(512)) || hex(substr(block, 1113))) \
                      WHERE id = (SELECT max(id) FROM word_index_data WHERE length(block) > 3000)";
        let cases = [
            (Harm::Sql(zeroed), check),
            (Harm::Sql("DELETE FROM word_index WHERE rowid = 42"), check),
            (Harm::Sql("DELETE FROM word_index_idx WHERE length(term) > 0"), check),
            (Harm::Sql("DELETE FROM word_index_config"), check),
            (Harm::Root("word_index_data"), check),
            (Harm::Root("word_queue"), check),
            (Harm::Root("word_forums"), check),
            (Harm::Root("word_index_idx"), |store| assert!(finds_all(store))),
            (Harm::Root("word_index_docsize"), |store| write(store, 256)),
            (Harm::Root("word_index_docsize"), |store| store.scrub(1).unwrap()),
        ];
        for (case, (harm, meet)) in cases.iter().enumerate() {
            let (dir, store) = harmed_copy(intact.path(), harm);
            meet(&store);
            assert!(
                store.read(|connection| search_tables::has_forum(connection, FORUM)).unwrap()
                    && !store.repair_index(FORUM).unwrap(),
                "{case}"
            );
            assert!(finds_all(&store), "{case}");
            assert_eq!(Salvage::of_folder(dir.path()).damage, None, "{case}");
        }

        let (_dir, store) = harmed_copy(intact.path(), &Harm::Root("tbl_ssshout"));
        assert!(
            matches!(store.repair_index(FORUM), Err(BackendError::Damaged(_))),
            "damaged rows still count"
        );
    }
}
