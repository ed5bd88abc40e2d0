//! Keeps the rows that searches have fetched from below a short forum's window, each with its normalised text.
//!
//! A kept row counts only while the replicated state has its fingerprint. So a row that was edited or deleted is never found, whenever
//! it was stored, and a message that is not kept is never passed over.

use std::{collections::BTreeMap, sync::Arc};

use loop_atomjump::{Row, find::Sought};
use loop_proto::v1;
use loop_raft_store::machine::{Fingerprint, KnownMessages};

use super::view::Position;

/// This holds the longest short forum, if its messages are of the usual size. Further rows are fetched for each search.
const BYTES_MAX: usize = 4 << 20;

/// The kept rows of one forum, by their ids.
#[derive(Default)]
pub(super) struct SearchedRows {
    entries: BTreeMap<u32, Entry>,
    bytes: usize,
}

struct Entry {
    fingerprint: Fingerprint,
    row: Arc<Row>,
}

impl Entry {
    fn bytes(&self) -> usize {
        self.row.bytes() + self.row.searched_bytes()
    }
}

/// What a search has found in a run of kept rows that has no gap.
pub(super) struct Run {
    /// These have all the words, and the newest comes first.
    pub matches: Vec<Arc<Row>>,
    /// This is the place of the run's oldest row.
    pub end: Position,
    /// The forum has no older message.
    pub is_last: bool,
}

impl SearchedRows {
    /// Searches the rows below a place, down to the first one that is not kept. Returns `None` if that is the very next one.
    pub fn search(&self, known: &KnownMessages, before: Position, sought: &Sought) -> Option<Run> {
        let mut run = Run { matches: Vec::new(), end: before, is_last: known.is_complete() };
        for fingerprint in known.before(before) {
            let Some(row) = self.row_of(fingerprint) else {
                run.is_last = false;
                break;
            };
            if sought.has_words(row.searched_text(|_| ())) {
                run.matches.push(row.clone());
            }
            run.end = fingerprint.place();
        }
        (run.end != before).then_some(run)
    }

    /// Returns how many messages in a row are not kept, from a place downwards.
    pub fn missing_below(&self, known: &KnownMessages, before: Position) -> usize {
        known.before(before).take_while(|fingerprint| self.row_of(fingerprint).is_none()).count()
    }

    fn row_of(&self, fingerprint: &Fingerprint) -> Option<&Arc<Row>> {
        let entry = self.entries.get(&fingerprint.id)?;
        (entry.fingerprint == *fingerprint).then_some(&entry.row)
    }

    /// Keeps a row, if there is room.
    pub fn keep(&mut self, known: &KnownMessages, message: &v1::MessageStored) {
        self.forget(message.id);
        if self.bytes >= BYTES_MAX {
            return;
        }
        let row = Row::new(message.clone());
        // The text is normalised now, so that its bytes are counted.
        row.searched_text(|_| ());
        let entry = Entry { fingerprint: known.fingerprint(message), row };
        self.bytes += entry.bytes();
        self.entries.insert(message.id, entry);
    }

    /// Drops a message that has changed or is gone, so that an erased text does not stay in memory.
    pub fn forget(&mut self, id: u32) {
        self.bytes -= self.entries.remove(&id).map_or(0, |entry| entry.bytes());
    }

    /// Drops each row whose fingerprint the hubs do not have.
    pub fn forget_outdated(&mut self, known: Option<&KnownMessages>) {
        let is_current = |kept: &Fingerprint| known.is_some_and(|known| known.at(kept.place()) == Some(kept));
        let outdated = self.entries.extract_if(.., |_, entry| !is_current(&entry.fingerprint));
        self.bytes -= outdated.map(|(_, entry)| entry.bytes()).sum::<usize>();
    }

    /// Returns what all rows cost in memory.
    pub const fn bytes(&self) -> usize {
        self.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::{
        super::liars::{known, message},
        *,
    };

    fn place_of(nth: u32) -> Position {
        (message(nth).shouted_at_s, message(nth).id)
    }

    /// Searches below the `nth` message. Returns the texts that match, where the run ends, and whether it is the last one.
    fn search(rows: &SearchedRows, nth: u32, words: &str) -> Option<(Vec<String>, Position, bool)> {
        let run = rows.search(&known(30), place_of(nth), &Sought::read(words).unwrap())?;
        Some((run.matches.iter().map(|row| row.message.text.clone()).collect(), run.end, run.is_last))
    }

    #[test]
    fn a_run_ends_above_a_row_that_is_missing_or_outdated() {
        let known = known(30);
        let mut rows = SearchedRows::default();
        // The last two are not in the forum any more.
        (0..32).for_each(|nth| rows.keep(&known, &message(nth)));
        let found = ["says 23", "says 13", "says 3"].map(String::from);
        assert_eq!(search(&rows, 32, "SÄYS 3"), Some((found.to_vec(), place_of(0), true)));

        rows.keep(&known, &v1::MessageStored { text: "said 3 before an edit".into(), ..message(20) });
        rows.forget(message(10).id);
        assert_eq!(search(&rows, 30, "3"), Some((found[..1].to_vec(), place_of(21), false)));
        assert_eq!(search(&rows, 21, "3"), None);
        assert_eq!(rows.missing_below(&known, place_of(21)), 1);
        assert_eq!(search(&rows, 20, "3"), Some((found[1..2].to_vec(), place_of(11), false)));

        rows.forget_outdated(Some(&known));
        assert_eq!(rows.entries.len(), 28);
        rows.forget_outdated(None);
        assert_eq!(rows.bytes(), 0);
    }

    #[test]
    fn long_rows_are_kept_only_up_to_the_limit() {
        let known = known(1);
        let mut rows = SearchedRows::default();
        for nth in 0..100 {
            rows.keep(&known, &v1::MessageStored { html: "x".repeat(BYTES_MAX / 10), ..message(nth) });
        }
        assert!((BYTES_MAX..BYTES_MAX + BYTES_MAX / 5).contains(&rows.bytes()));
    }
}
