//! Facts of forums whose peers are all away, stored separately so that the log can be trimmed.
//!
//! For each of these forums, all facts from some record on are here, including the newest. So a copy that had
//! everything before that record is complete once it has applied them, even if it already had some: facts are
//! whole rows, and the last version counts. Does not know who is connected.

use std::{collections::BTreeMap, ops::Bound, sync::Arc};

use bytes::Bytes;
use loop_proto::ids::{ForumId, TaskId};

use super::record::Record;

/// Most records kept of one forum. While there are as many, nothing more is taken for this forum, and for no other.
pub const FORUM_RECORDS_MAX: usize = 4096;
/// The same in bytes. They go back to the log as one record.
pub const FORUM_BYTES_MAX: u64 = 4 << 20;
/// Most bytes of that record. The hubs' own facts are kept beyond the bound, and encryption makes rows longer.
pub(super) const SAID_AGAIN_BYTES_MAX: u64 = 2 * FORUM_BYTES_MAX;
/// Most records of all forums together.
pub const RECORDS_MAX: usize = 262_144;
/// The same in bytes.
pub const BYTES_MAX: u64 = 256 << 20;
/// Most forums that one command begins with.
pub const BEGUN_MAX: usize = 16;
/// Most forums that one command ends it for.
pub const ENDED_MAX: usize = 256;
/// Most records that are looked at to begin with one forum.
pub(super) const LOOKED_AT_MAX: u64 = 65_536;

/// The facts of one forum.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Kept {
    /// All facts of the forum above this record are here.
    pub after: u64,
    records: Vec<Arc<Record>>,
    bytes: u64,
}

impl Kept {
    /// Facts of one forum, ascending. As many of the oldest are left out as are too many.
    pub(super) fn newest_of(after: u64, records: Vec<Arc<Record>>) -> Self {
        let mut kept = Self { after, records, bytes: 0 };
        let fits = |(at, bytes): (usize, u64)| at < FORUM_RECORDS_MAX && bytes <= FORUM_BYTES_MAX;
        let sizes = kept.records.iter().rev().scan(0_u64, |sum, record| {
            *sum += record.bytes();
            Some(*sum)
        });
        let (count, bytes) = match sizes.enumerate().take_while(|size| fits(*size)).last() {
            Some((at, bytes)) => (at + 1, bytes),
            None => (0, 0),
        };
        let left_out = kept.records.len() - count;
        kept.after = kept.records.drain(..left_out).next_back().map_or(after, |record| record.id.get());
        kept.bytes = bytes;
        kept
    }

    /// The records, in the order of the log.
    pub fn records(&self) -> &[Arc<Record>] {
        &self.records
    }

    /// The one with this id.
    pub(super) fn record(&self, id: TaskId) -> Option<&Arc<Record>> {
        self.records.get(self.position(id)?)
    }

    fn position(&self, id: TaskId) -> Option<usize> {
        self.records.binary_search_by_key(&id, |record| record.id).ok()
    }

    /// What they cost, bytes.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns all their facts as one list, in the form that peers get. Lists of protobuf are joined by concatenation.
    pub(super) fn facts(&self) -> Bytes {
        let lists: Vec<Bytes> = self.records.iter().filter_map(|record| record.facts_for_peers()).collect();
        lists.concat().into()
    }

    fn push(&mut self, record: Arc<Record>) {
        self.bytes += record.bytes();
        self.records.push(record);
    }
}

/// All forums of which something is kept.
#[derive(Clone, Default, PartialEq)]
pub struct Aside {
    // Behind Arc so that a copy of the state shares them.
    forums: BTreeMap<ForumId, Arc<Kept>>,
    records: usize,
    bytes: u64,
}

impl Aside {
    /// What is kept of a forum.
    pub fn get(&self, forum: ForumId) -> Option<&Kept> {
        self.forums.get(&forum).map(Arc::as_ref)
    }

    /// Forums with an id above `after` (0: all), by id.
    pub fn after(&self, after: u32) -> impl Iterator<Item = (ForumId, &Kept)> {
        let first = ForumId::new(after).map_or(Bound::Unbounded, Bound::Excluded);
        self.forums.range((first, Bound::Unbounded)).map(|(forum, kept)| (*forum, kept.as_ref()))
    }

    /// How many forums there are.
    pub fn len(&self) -> usize {
        self.forums.len()
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.forums.is_empty()
    }

    /// What all that is kept costs, bytes.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Whether there is room for so much more.
    pub(super) fn has_room(&self, records: usize, bytes: u64) -> bool {
        self.records.saturating_add(records) <= RECORDS_MAX && self.bytes.saturating_add(bytes) <= BYTES_MAX
    }

    /// Whether no more facts of this forum fit. Of one that is not in here they need no room.
    pub(super) fn is_full_for(&self, forum: ForumId) -> bool {
        self.get(forum).is_some_and(|kept| {
            kept.records.len() >= FORUM_RECORDS_MAX || kept.bytes >= FORUM_BYTES_MAX || !self.has_room(1, 0)
        })
    }

    /// Keeps these of a forum, and all that follow; `None`: nothing any more.
    pub(super) fn set(&mut self, forum: ForumId, kept: Option<Kept>) {
        if let Some(before) = self.forums.remove(&forum) {
            self.records -= before.records.len();
            self.bytes -= before.bytes;
        }
        if let Some(kept) = kept {
            self.records += kept.records.len();
            self.bytes += kept.bytes;
            self.forums.insert(forum, Arc::new(kept));
        }
    }

    /// A record joins the log.
    pub(super) fn follow(&mut self, record: &Arc<Record>) {
        let Some(forum) = record.forum.filter(|_| record.facts().is_some()) else { return };
        let Some(kept) = self.forums.get_mut(&forum) else { return };
        Arc::make_mut(kept).push(record.clone());
        self.records += 1;
        self.bytes += record.bytes();
    }

    /// Puts a record in the place of the one with its id, if that is kept.
    pub(super) fn replace(&mut self, record: &Arc<Record>) {
        let Some(kept) = record.forum.and_then(|forum| self.forums.get_mut(&forum)) else { return };
        let Some(at) = kept.position(record.id) else { return };
        let kept = Arc::make_mut(kept);
        let before = std::mem::replace(&mut kept.records[at], record.clone()).bytes();
        kept.bytes = kept.bytes - before + record.bytes();
        self.bytes = self.bytes - before + record.bytes();
    }

    /// `record`, which has joined the log, says all that was kept of its forum: it is kept in their place.
    pub(super) fn said_again(&mut self, record: Arc<Record>) {
        let Some(forum) = record.forum else { return };
        let Some(after) = self.get(forum).map(|kept| kept.after) else { return };
        let mut kept = Kept { after, ..Kept::default() };
        kept.push(record);
        self.set(forum, Some(kept));
    }

    /// `logged`: the record of that id, if the log still has it.
    pub(super) fn check<'a>(
        &self,
        logged: impl Fn(&Record) -> Option<&'a Arc<Record>>,
    ) -> Result<(), &'static str> {
        let (mut records, mut bytes) = (0, 0);
        for (forum, kept) in &self.forums {
            records += kept.records.len();
            bytes += kept.bytes;
            if kept.records.iter().map(|record| record.bytes()).sum::<u64>() != kept.bytes {
                return Err("the bytes of what is kept aside are miscounted");
            }
            let is_of_forum = |record: &Arc<Record>| record.forum == Some(*forum) && record.facts().is_some();
            let ids = std::iter::once(kept.after).chain(kept.records.iter().map(|record| record.id.get()));
            if !kept.records.iter().all(is_of_forum) || !ids.is_sorted_by(|one, next| one < next) {
                return Err("what is kept aside is not facts of its forum, in order");
            }
            if !kept.records.iter().all(|record| logged(record).is_none_or(|logged| logged == record)) {
                return Err("what is kept aside differs from its record");
            }
        }
        if (records, bytes) != (self.records, self.bytes) {
            return Err("what is kept aside is miscounted");
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use loop_proto::ids::{ForumEpoch, HubTime, TaskId};

    use super::*;
    use crate::machine::record::{FactsBody, RecordBody};

    fn facts(id: u64, bytes: usize) -> Arc<Record> {
        let facts = Bytes::from(vec![0; bytes]);
        let body = FactsBody { task: None, peer: None, epoch: ForumEpoch(1), facts, receipt: None };
        Record::new(TaskId::new(id).unwrap(), HubTime(0), ForumId::new(1), RecordBody::Facts(body))
    }

    #[test]
    fn of_too_many_facts_the_newest_are_kept_and_it_is_known_from_where_on() {
        let of = |ids: std::ops::Range<u64>, bytes| {
            let kept = Kept::newest_of(5, ids.map(|id| facts(id, bytes)).collect());
            (kept.after, kept.records.len())
        };
        assert_eq!(of(10..12, 1), (5, 2));
        assert_eq!(of(10..10 + FORUM_RECORDS_MAX as u64 + 3, 1), (12, FORUM_RECORDS_MAX));
        assert_eq!(of(10..20, 1 << 20), (16, 3));
        assert_eq!(of(10..11, 5 << 20), (10, 0));
    }

    #[test]
    fn what_comes_is_kept_of_forums_that_are_in_here_until_it_ends() {
        let forum = ForumId::new(1).unwrap();
        let mut aside = Aside::default();
        aside.follow(&facts(1, 10));
        assert!(aside.is_empty() && !aside.is_full_for(forum));
        aside.set(forum, Some(Kept::newest_of(0, vec![facts(1, 10)])));
        for id in 2..=FORUM_RECORDS_MAX as u64 {
            assert!(!aside.is_full_for(forum));
            aside.follow(&facts(id, 10));
        }
        assert!(aside.is_full_for(forum));
        aside.check(|_| None).unwrap();
        aside.said_again(facts(9999, 10));
        assert_eq!((aside.records, aside.is_full_for(forum)), (1, false));
        aside.set(forum, None);
        assert!(aside == Aside::default());
    }
}
