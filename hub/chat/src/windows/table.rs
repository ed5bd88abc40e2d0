//! Which windows are in memory, and which of them gives way next. Owns the order of use and the sum of bytes; never looks into a window.
//!
//! It is a segmented LRU cache: a window is on *probation* until somebody comes back to it, and *protected* from then on. So a
//! crawler, which visits each forum once, competes only for the room of the first segment.

use std::{sync::Arc, time::Duration};

use loop_proto::ids::ForumId;
use lru::LruCache;
use tokio::time::Instant;

use super::slot::Slot;

/// The requests of one visit to a page come within this time.
const VISIT: Duration = Duration::from_secs(3);
/// Windows on probation give way first while they take more than one part in so many of the memory.
const PROBATION_PARTS: usize = 4;
/// What a slot costs without its window.
pub(super) const SLOT_BYTES: usize = 512;

/// Slots by forum.
#[derive(Default)]
pub(super) struct Table {
    probation: Segment,
    protected: Segment,
}

struct Segment {
    entries: LruCache<ForumId, Entry>,
    bytes: usize,
}

impl Default for Segment {
    fn default() -> Self {
        Self { entries: LruCache::unbounded(), bytes: 0 }
    }
}

struct Entry {
    slot: Arc<Slot>,
    /// On probation, its first use.
    used_at: Instant,
    bytes: usize,
}

impl Segment {
    fn put(&mut self, forum: ForumId, entry: Entry) {
        self.bytes += entry.bytes;
        self.entries.put(forum, entry);
    }

    fn take(&mut self, forum: ForumId) -> Option<Entry> {
        self.entries.pop(&forum).inspect(|entry| self.bytes -= entry.bytes)
    }

    /// The least recently used of the slots that `may_go`. It moves to the front, so that it shrinks only once in a round.
    fn victim(&mut self, may_go: impl Fn(&Entry) -> bool) -> Option<(ForumId, Arc<Slot>)> {
        let (&forum, _) = self.entries.iter().rev().find(|(_, entry)| may_go(entry))?;
        self.entries.get(&forum).map(|entry| (forum, entry.slot.clone()))
    }
}

impl Table {
    /// The forum's slot, used now; `None`: it has none.
    pub fn touch(&mut self, forum: ForumId, now: Instant) -> Option<Arc<Slot>> {
        if let Some(entry) = self.protected.entries.get_mut(&forum) {
            entry.used_at = now;
            return Some(entry.slot.clone());
        }
        let Entry { slot, used_at, .. } = self.probation.entries.get(&forum)?;
        let slot = slot.clone();
        if now.duration_since(*used_at) >= VISIT {
            let entry = self.probation.take(forum)?;
            self.protected.put(forum, Entry { used_at: now, ..entry });
        }
        Some(slot)
    }

    /// The same, or else a new one.
    pub fn enter(&mut self, forum: ForumId, now: Instant) -> Arc<Slot> {
        self.touch(forum, now).unwrap_or_else(|| {
            let slot = Arc::<Slot>::default();
            self.probation.put(forum, Entry { slot: slot.clone(), used_at: now, bytes: SLOT_BYTES });
            slot
        })
    }

    /// The forum's slot, if it has one; that is no use of it.
    pub fn get(&self, forum: ForumId) -> Option<Arc<Slot>> {
        let entry = self.protected.entries.peek(&forum).or_else(|| self.probation.entries.peek(&forum));
        entry.map(|entry| entry.slot.clone())
    }

    /// The window of this forum costs so much now, if it is still this one.
    pub fn resize(&mut self, forum: ForumId, slot: &Arc<Slot>, window_bytes: usize) {
        for segment in [&mut self.protected, &mut self.probation] {
            if let Some(entry) =
                segment.entries.peek_mut(&forum).filter(|entry| Arc::ptr_eq(&entry.slot, slot))
            {
                segment.bytes = segment.bytes - entry.bytes + SLOT_BYTES + window_bytes;
                entry.bytes = SLOT_BYTES + window_bytes;
            }
        }
    }

    /// The slot that is to shrink or go while all take more than `bytes`. Those in use are spared up to `bytes_in_use`.
    pub fn victim(&mut self, bytes: usize, bytes_in_use: usize) -> Option<(ForumId, Arc<Slot>)> {
        let (_, held) = self.held();
        if held <= bytes {
            return None;
        }
        let [first, second] = match self.probation.bytes > bytes / PROBATION_PARTS {
            true => [&mut self.probation, &mut self.protected],
            false => [&mut self.protected, &mut self.probation],
        };
        let is_idle = |entry: &Entry| Arc::strong_count(&entry.slot) == 1;
        let idle = first.victim(is_idle).or_else(|| second.victim(is_idle));
        if idle.is_some() || held <= bytes_in_use {
            return idle;
        }
        first.victim(|_| true).or_else(|| second.victim(|_| true))
    }

    /// The forums for which this holds of their slot and its last use. It goes through all of them.
    pub fn find(&self, is_wanted: impl Fn(&Slot, Instant) -> bool) -> Vec<ForumId> {
        let all = self.probation.entries.iter().chain(&self.protected.entries);
        all.filter(|(_, entry)| is_wanted(&entry.slot, entry.used_at)).map(|(forum, _)| *forum).collect()
    }

    /// How many there are, and what they cost.
    pub fn held(&self) -> (usize, usize) {
        (
            self.probation.entries.len() + self.protected.entries.len(),
            self.probation.bytes + self.protected.bytes,
        )
    }

    /// Drops the forum's.
    #[must_use = "what was dropped is to be discarded"]
    pub fn remove(&mut self, forum: ForumId) -> Option<Arc<Slot>> {
        self.probation.take(forum).or_else(|| self.protected.take(forum)).map(|entry| entry.slot)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BYTES: usize = 1000;

    fn forum(id: u32) -> ForumId {
        ForumId::new(id).unwrap()
    }

    /// Looks at a forum, and makes room for so many windows.
    fn visit(table: &mut Table, id: u32, now: Instant, room: usize) {
        let slot = table.enter(forum(id), now);
        table.resize(forum(id), &slot, BYTES - SLOT_BYTES);
        while let Some((victim, _)) = table.victim(room * BYTES, room * BYTES) {
            assert!(table.remove(victim).is_some());
        }
    }

    fn kept(table: &Table) -> Vec<u32> {
        let mut kept = Vec::from_iter(table.find(|_, _| true).into_iter().map(ForumId::get));
        kept.sort_unstable();
        kept
    }

    #[tokio::test(start_paused = true)]
    async fn a_crawler_leaves_the_windows_to_which_people_come_back() {
        let (mut table, now) = (Table::default(), Instant::now());
        for at in [now, now + VISIT] {
            (1..=6).for_each(|id| visit(&mut table, id, at, 8));
        }
        for id in 100..200 {
            (0..3).for_each(|_| visit(&mut table, id, now + VISIT, 8));
        }
        assert_eq!((kept(&table), table.held()), (vec![1, 2, 3, 4, 5, 6, 198, 199], (8, 8 * BYTES)));
    }

    #[tokio::test(start_paused = true)]
    async fn of_the_protected_ones_the_least_recently_used_makes_room_for_a_newcomer() {
        let (mut table, now) = (Table::default(), Instant::now());
        for (ids, at) in [(&[1, 2, 3, 4][..], now), (&[1, 2, 3, 4, 1, 5], now + VISIT)] {
            ids.iter().for_each(|id| visit(&mut table, *id, at, 4));
        }
        assert_eq!(kept(&table), [1, 3, 4, 5]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_slot_in_use_gives_way_last_and_only_above_its_own_limit() {
        let (mut table, now) = (Table::default(), Instant::now());
        let _in_use = table.enter(forum(1), now);
        table.enter(forum(2), now);
        let next = |table: &mut Table, in_use| table.victim(0, in_use).map(|(victim, _)| victim.get());
        assert_eq!(next(&mut table, 0), Some(2));
        assert!(table.remove(forum(2)).is_some());
        assert_eq!([SLOT_BYTES, 0].map(|in_use| next(&mut table, in_use)), [None, Some(1)]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_slot_that_was_dropped_meanwhile_counts_no_more() {
        let mut table = Table::default();
        let old = table.enter(forum(1), Instant::now());
        assert!(table.remove(forum(1)).is_some());
        table.enter(forum(1), Instant::now());
        table.resize(forum(1), &old, 100);
        assert_eq!(table.held(), (1, SLOT_BYTES));
    }
}
