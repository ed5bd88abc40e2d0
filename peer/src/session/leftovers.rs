//! Finds the stores of this peer that deletions do not reach. Deletes none: only the volunteer can tell whether they are still needed.

use std::{collections::BTreeSet, fs, path::Path};

use loop_proto::v1::Leftover;

use crate::{
    backend::{Backend, embedded::is_other_database, php::is_of_other_tables},
    php_place::DatabaseUrl,
};

/// Their kinds, for the hubs; the log names each. `following` is the MySQL database that follows the log. What cannot be read counts.
pub fn find(dir: &Path, backend: &dyn Backend, following: Option<&DatabaseUrl>) -> BTreeSet<Leftover> {
    let mut kinds = BTreeSet::new();
    if !backend.forums_kept().is_ok_and(|kept| kept.is_empty()) {
        kinds.insert(Leftover::Forum);
    }
    let Ok(entries) = fs::read_dir(dir) else { return [Leftover::Database].into() };
    for entry in entries.flatten() {
        if let Some(kind) = kind_of(&entry.file_name().to_string_lossy(), following) {
            tracing::warn!(?kind, file = %entry.path().display(), "erasures do not reach this store");
            kinds.insert(kind);
        }
    }
    kinds
}

fn kind_of(file: &str, following: Option<&DatabaseUrl>) -> Option<Leftover> {
    if is_of_other_tables(file, following) {
        return Some(Leftover::AtomjumpTables);
    }
    is_other_database(file).then_some(Leftover::Database)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_store_that_follows_no_log_is_a_leftover() {
        let url = DatabaseUrl::parse("mysql://u@127.0.0.1:3306/new").unwrap();
        for (file, following, expected) in [
            ("loop.sqlite3", None, None),
            ("loop.sqlite3-wal", None, None),
            ("loop.sqlite3-shm", None, None),
            ("loop.sqlite3.scratch", None, None),
            ("identity.json", None, None),
            ("loop.sqlite3.bak", None, Some(Leftover::Database)),
            ("format-1-2026-01-01T00-00-00.sqlite3", None, Some(Leftover::Database)),
            ("was-p2-2026-01-01T00-00-00.sqlite3-wal", None, Some(Leftover::Database)),
            ("mysql-tables-new-at-127.0.0.1-3306", Some(&url), None),
            ("mysql-tables-new-at-127.0.0.1-3306", None, Some(Leftover::AtomjumpTables)),
            ("mysql-tables-old-at-127.0.0.1-3306", Some(&url), Some(Leftover::AtomjumpTables)),
            ("answered", Some(&url), None),
            ("answered", None, Some(Leftover::AtomjumpTables)),
        ] {
            assert_eq!(kind_of(file, following), expected, "{file}, {following:?}");
        }
    }
}
