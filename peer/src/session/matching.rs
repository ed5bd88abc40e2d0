//! Says which of many forums have a message with certain words, for a search across a desk's conversations.
//!
//! The search index is by forum, so it would take one query for each of thousands of short forums. A short forum is read once instead,
//! and a Bloom filter of its trigrams rules it out from then on, until it changes.

use std::collections::BTreeMap;

use loop_atomjump::{find::Sought, normalize};
use loop_proto::ids::ForumId;
use parking_lot::Mutex;

use crate::backend::{BackendError, ForumPage};

/// A longer forum always counts as a match: the hub searches it by the index.
const SHORT_MESSAGES: usize = 200;
/// These take about 10 MB.
const FILTERS_MAX: usize = 32_768;
/// A conversation of 300 characters sets an eighth of them, so one in 4,000 passes for a word of six letters that it lacks.
const FILTER_BITS: usize = 2048;

/// Of bytes, so that one character of Chinese is a trigram too.
struct Trigrams([u64; FILTER_BITS / 64]);

impl Trigrams {
    fn of(normalized: &str) -> Self {
        let mut bits = [0; FILTER_BITS / 64];
        for gram in normalized.split_whitespace().flat_map(|word| word.as_bytes().windows(3)) {
            // Fibonacci hashing: the high bits of the product depend on all three bytes.
            let hash = u32::from_le_bytes([gram[0], gram[1], gram[2], 0]).wrapping_mul(0x9e37_79b9);
            let bit = (hash >> (u32::BITS - FILTER_BITS.ilog2())) as usize;
            bits[bit / 64] |= 1 << (bit % 64);
        }
        Self(bits)
    }

    fn includes(&self, other: &Self) -> bool {
        self.0.iter().zip(other.0).all(|(own, wanted)| own & wanted == wanted)
    }
}

/// The filters of forums, each with the forum's newest record when it was made.
#[derive(Default)]
pub struct Filters(Mutex<BTreeMap<ForumId, (u64, Box<Trigrams>)>>);

impl Filters {
    /// How many there are, and the most that there may be.
    pub fn held(&self) -> (usize, usize) {
        (self.0.lock().len(), FILTERS_MAX)
    }

    /// Those of these forums that may have a match. Each comes with its newest record, which `newest_rows` must have applied.
    pub fn matching(
        &self,
        forums: &[(ForumId, u64)],
        sought: &Sought,
        newest_rows: impl Fn(ForumId, usize) -> Result<ForumPage, BackendError>,
    ) -> Result<Vec<u32>, BackendError> {
        let (wanted, mut matching) = (Trigrams::of(&sought.text()), Vec::new());
        for &(forum, record) in forums {
            let is_ruled_out = |(at, has): &(u64, Box<Trigrams>)| *at == record && !has.includes(&wanted);
            if self.0.lock().get(&forum).is_some_and(is_ruled_out) {
                continue;
            }

            let page = newest_rows(forum, SHORT_MESSAGES)?;
            if page.complete {
                let texts: Vec<_> =
                    page.messages.iter().map(|row| normalize::for_search(&row.text)).collect();
                self.keep(forum, record, Trigrams::of(&texts.join(" ")));
            }
            if !page.complete || page.messages.iter().any(|row| sought.is_in(row)) {
                matching.push(forum.get());
            }
        }
        Ok(matching)
    }

    fn keep(&self, forum: ForumId, record: u64, trigrams: Trigrams) {
        let mut filters = self.0.lock();
        filters.insert(forum, (record, Box::new(trigrams)));
        if filters.len() > FILTERS_MAX {
            // The lowest id is the oldest forum.
            filters.pop_first();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::{Cell, RefCell};

    use loop_proto::v1;

    use super::*;

    #[test]
    fn a_short_forum_is_read_again_only_if_it_may_match_or_has_changed() {
        let texts =
            RefCell::new(["Ann: order KX1042", "Ben: 绿茶 at the Café", "Cleo: the start of a long one"]);
        let (filters, reads) = (Filters::default(), Cell::new(0));
        let search = |typed: &str, records: [u64; 3]| {
            let forums: Vec<_> = (1..=3).map(|id| ForumId::new(id).unwrap()).zip(records).collect();
            let rows = |forum: ForumId, _| {
                reads.set(reads.get() + 1);
                let text = texts.borrow()[forum.get() as usize - 1].to_owned();
                let messages = vec![v1::MessageStored { text, ..Default::default() }];
                Ok(ForumPage { messages, complete: forum.get() < 3, ..ForumPage::default() })
            };
            (filters.matching(&forums, &Sought::read(typed).unwrap(), rows).unwrap(), reads.take())
        };

        assert_eq!(search("x104", [1, 1, 1]), (vec![1, 3], 3));
        assert_eq!(search("茶 cafe", [1, 1, 1]), (vec![2, 3], 2));
        assert_eq!(search("rhubarb", [1, 1, 1]), (vec![3], 1));
        texts.borrow_mut()[0] = "Ann: rhubarb";
        assert_eq!(search("rhubarb", [2, 1, 1]), (vec![1, 3], 2));
    }
}
