//! What the readers of each forum have reported to this hub, for the forum's owner. It is soft state, and says since when it counts.

use std::collections::BTreeMap;

use loop_proto::ids::ForumKey;

use super::moved::Moved;

/// Forums that are counted. One more replaces the one that has been silent longest, whose count then begins anew.
pub const FORUMS_MAX: usize = 4096;

/// One forum's count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Count {
    /// The sum of its readers' reports.
    pub moved: Moved,
    /// The time of the first report in that sum.
    pub first_ms: u64,
    last_ms: u64,
}

/// The counts of all forums.
#[derive(Default)]
pub struct Savings(BTreeMap<ForumKey, Count>);

impl Savings {
    /// Adds a reader's report.
    pub fn add(&mut self, forum: ForumKey, moved: Moved, now_ms: u64) {
        if self.0.len() >= FORUMS_MAX && !self.0.contains_key(&forum) {
            let silent = self.0.iter().min_by_key(|(_, count)| count.last_ms).map(|(forum, _)| *forum);
            self.0.remove(&silent.expect("it is full"));
        }
        let count =
            self.0.entry(forum).or_insert(Count { moved: Moved::default(), first_ms: now_ms, last_ms: 0 });
        count.moved += moved;
        count.last_ms = now_ms;
    }

    /// `None`: nothing is known of this forum.
    pub fn of(&self, forum: &ForumKey) -> Option<Count> {
        self.0.get(forum).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_forum_that_was_displaced_counts_from_its_next_report() {
        let key = |number: u64| ForumKey(u128::from(number).to_be_bytes());
        let (mut savings, report) = (Savings::default(), Moved { readers: 5, ..Moved::default() });
        let most = FORUMS_MAX as u64;
        (0..most).for_each(|number| savings.add(key(number), report, number));
        savings.add(key(0), report, most);
        savings.add(key(most), report, most);
        assert_eq!(savings.of(&key(1)), None);
        savings.add(key(1), report, 9000);
        let told = |number| savings.of(&key(number)).map(|count| (count.moved.readers, count.first_ms));
        assert_eq!([told(0), told(1), told(2)], [Some((10, 0)), Some((5, 9000)), None]);
    }
}
