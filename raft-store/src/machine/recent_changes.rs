//! The newest changes of all forums' rows, against which the premises of drafts are checked.
//!
//! Holds ids and hashes, never a text. It is independent of the log's trim point.

use std::collections::VecDeque;

use loop_atomjump::hash_of_ascii_name;
use loop_proto::{
    ids::ForumId,
    v1::{self, fact::Kind},
};

/// Changes that are kept. A draft is on its way for a round of Raft, so this covers 20,000 writes a second between continents.
const CHANGES_MAX: usize = 8192;

/// What one record did to its forum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RowChange {
    /// A message was stored. `name` is the hash of its author's name; 0: unknown.
    Stored { message: u32, author: Option<u32>, name: u64 },
    /// A message was hidden or removed.
    Gone { message: u32 },
    /// The forum's row or its subscribers changed, or several rows did.
    Other,
}

impl RowChange {
    /// Returns the hash of the author's name in a message that no hub has drafted, or 0 if that cannot be told here.
    pub fn name_in(facts: &[v1::Fact]) -> u64 {
        match facts {
            [v1::Fact { kind: Some(Kind::MessageStored(row)) }] => {
                hash_of_ascii_name(&row.author_name).unwrap_or(0)
            }
            _ => 0,
        }
    }

    /// The change that these facts make, if any.
    pub fn of(facts: &[v1::Fact], name: u64) -> Option<Self> {
        let [only] = facts else { return (!facts.is_empty()).then_some(Self::Other) };
        Some(match &only.kind {
            Some(Kind::MessageStored(row)) if row.active => {
                Self::Stored { message: row.id, author: row.author_id, name }
            }
            Some(Kind::MessageHidden(row)) => Self::Gone { message: row.id },
            Some(Kind::MessageRemoved(row)) => Self::Gone { message: row.id },
            _ => Self::Other,
        })
    }
}

/// The newest changes, in the order of the log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct RecentChanges {
    changes: VecDeque<(u64, ForumId, RowChange)>,
    /// Changes up to this record may be missing.
    forgotten_through: u64,
}

impl RecentChanges {
    /// Begins with what follows the record `newest`.
    pub const fn after(newest: u64) -> Self {
        Self { changes: VecDeque::new(), forgotten_through: newest }
    }

    pub const fn forgotten_through(&self) -> u64 {
        self.forgotten_through
    }

    pub fn push(&mut self, record: u64, forum: ForumId, change: RowChange) {
        if self.changes.len() == CHANGES_MAX
            && let Some((oldest, ..)) = self.changes.pop_front()
        {
            self.forgotten_through = oldest;
        }
        self.changes.push_back((record, forum, change));
    }

    /// A forum's changes after the record `as_of`, the oldest first; `None` if some may be forgotten.
    pub fn since(&self, forum: ForumId, as_of: u64) -> Option<impl Iterator<Item = RowChange>> {
        let later = self.changes.range(self.changes.partition_point(|(record, ..)| *record <= as_of)..);
        let own = later.filter(move |(_, of, _)| *of == forum).map(|(.., change)| *change);
        (as_of >= self.forgotten_through).then_some(own)
    }

    /// As a snapshot stores them.
    pub fn to_words(&self) -> Vec<u64> {
        let pair = |high: u32, low: u32| u64::from(high) << 32 | u64::from(low);
        let words = |&(record, forum, change): &(u64, ForumId, RowChange)| {
            let (kind, message, author, name) = match change {
                RowChange::Stored { message, author, name } => (1, message, author.unwrap_or(0), name),
                RowChange::Gone { message } => (2, message, 0, 0),
                RowChange::Other => (3, 0, 0, 0),
            };
            [record, pair(forum.get(), message), pair(author, kind), name]
        };
        self.changes.iter().flat_map(words).collect()
    }

    /// The reverse of [`Self::to_words`]; `None` for words that it cannot have written.
    pub fn from_words(words: &[u64], forgotten_through: u64) -> Option<Self> {
        let unpair = |word: u64| ((word >> 32) as u32, word as u32);
        let change = |&[record, place, what, name]: &[u64; 4]| {
            let ((forum, message), (author, kind)) = (unpair(place), unpair(what));
            let change = match kind {
                1 => RowChange::Stored { message, author: (author != 0).then_some(author), name },
                2 => RowChange::Gone { message },
                3 => RowChange::Other,
                _ => return None,
            };
            Some((record, ForumId::new(forum)?, change))
        };
        let (entries, []) = words.as_chunks() else { return None };
        let changes: VecDeque<_> = entries.iter().map(change).collect::<Option<_>>()?;
        let is_valid = changes.len() <= CHANGES_MAX && changes.iter().is_sorted_by_key(|(record, ..)| record);
        is_valid.then_some(Self { changes, forgotten_through })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_are_bounded_and_forgotten_ones_are_not_taken_for_none() {
        let [quiet, busy] = [1, 2].map(|id| ForumId::new(id).unwrap());
        let mut recent = RecentChanges::after(10);
        recent.push(11, quiet, RowChange::Other);
        assert!(recent.since(quiet, 9).is_none());
        assert_eq!(recent.since(quiet, 10).unwrap().collect::<Vec<_>>(), [RowChange::Other]);

        for record in 12..12 + CHANGES_MAX as u64 {
            recent.push(record, busy, RowChange::Stored { message: 7, author: Some(414), name: record });
        }
        assert!(recent.since(quiet, 10).is_none());
        assert_eq!(recent.since(quiet, 11).unwrap().count(), 0);
        assert_eq!(recent.since(busy, 11).unwrap().count(), CHANGES_MAX);
        assert_eq!(RecentChanges::from_words(&recent.to_words(), 11), Some(recent));
    }
}
