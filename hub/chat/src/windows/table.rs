//! Which windows are in memory, and which of them was used longest ago. Owns the order of use and the sum of bytes; never
//! looks into a window.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use loop_proto::ids::{ForumId, PeerId};
use lru::LruCache;
use tokio::time::Instant;

use super::slot::Slot;

/// Whoever was used within this time keeps its place in the order: readers of a busy forum come thousands of times a second.
const ORDER_HOLDS: Duration = Duration::from_secs(1);

/// Slots by forum, in the order of their last use.
pub(super) struct Table {
    slots: LruCache<ForumId, Entry>,
    bytes: usize,
}

impl Default for Table {
    fn default() -> Self {
        Self { slots: LruCache::unbounded(), bytes: 0 }
    }
}

struct Entry {
    slot: Arc<Slot>,
    used_at: Instant,
    bytes: usize,
}

impl Table {
    /// The forum's slot, used now; a new one if it has none.
    pub fn enter(&mut self, forum: ForumId, now: Instant) -> Arc<Slot> {
        let is_recent = |entry: &&Entry| now.duration_since(entry.used_at) < ORDER_HOLDS;
        if let Some(recent) = self.slots.peek(&forum).filter(is_recent) {
            return recent.slot.clone();
        }
        let entry =
            self.slots.get_or_insert_mut(forum, || Entry { slot: Arc::default(), used_at: now, bytes: 0 });
        entry.used_at = now;
        entry.slot.clone()
    }

    /// The forum's slot, if it has one; that is no use of it.
    pub fn get(&self, forum: ForumId) -> Option<Arc<Slot>> {
        self.slots.peek(&forum).map(|entry| entry.slot.clone())
    }

    /// The slot of this forum costs so much now, if it is still this one.
    pub fn resize(&mut self, forum: ForumId, slot: &Arc<Slot>, bytes: usize) {
        let Some(entry) = self.slots.peek_mut(&forum).filter(|entry| Arc::ptr_eq(&entry.slot, slot)) else {
            return;
        };
        self.bytes = self.bytes - entry.bytes + bytes;
        entry.bytes = bytes;
    }

    /// Drops what was used longest ago until at most `bytes` bytes and `slots` windows are left.
    #[must_use = "what was dropped is to be discarded"]
    pub fn shrink(&mut self, bytes: usize, slots: usize) -> Vec<Arc<Slot>> {
        self.drop_while(|table, _| table.bytes > bytes || table.slots.len() > slots)
    }

    /// The forums whose slots were not used since `since`.
    pub fn idle(&self, since: Instant) -> Vec<ForumId> {
        let idle = self.slots.iter().rev().take_while(|(_, entry)| entry.used_at < since);
        idle.map(|(forum, _)| *forum).collect()
    }

    /// The forums of which rows were left out.
    pub fn lacking_rows(&self) -> Vec<(ForumId, Arc<Slot>)> {
        let lacking = self.slots.iter().filter(|(_, entry)| entry.slot.lacks_rows.load(Ordering::Relaxed));
        lacking.map(|(forum, entry)| (*forum, entry.slot.clone())).collect()
    }

    /// Drops what was not used since `since`.
    #[must_use = "what was dropped is to be discarded"]
    pub fn drop_idle(&mut self, since: Instant) -> Vec<Arc<Slot>> {
        self.drop_while(|_, oldest| oldest.used_at < since)
    }

    /// Drops all.
    #[must_use = "what was dropped is to be discarded"]
    pub fn clear(&mut self) -> Vec<Arc<Slot>> {
        self.drop_while(|_, _| true)
    }

    /// How many there are, and what they cost.
    pub fn held(&self) -> (usize, usize) {
        (self.slots.len(), self.bytes)
    }

    /// Drops the forum's.
    #[must_use = "what was dropped is to be discarded"]
    pub fn remove(&mut self, forum: ForumId) -> Option<Arc<Slot>> {
        let entry = self.slots.pop(&forum)?;
        self.bytes -= entry.bytes;
        Some(entry.slot)
    }

    /// Drops those that this peer's rows are in. That goes through all of them, and peers are suspended once in a minute at most.
    #[must_use = "what was dropped is to be discarded"]
    pub fn drop_sent_by(&mut self, peer: PeerId) -> Vec<Arc<Slot>> {
        let is_theirs = |entry: &Entry| *entry.slot.sent_by.lock() == Some(peer);
        let theirs = self.slots.iter().filter(|(_, entry)| is_theirs(entry)).map(|(forum, _)| *forum);
        theirs.collect::<Vec<_>>().into_iter().filter_map(|forum| self.remove(forum)).collect()
    }

    fn drop_while(&mut self, is_due: impl Fn(&Self, &Entry) -> bool) -> Vec<Arc<Slot>> {
        let mut dropped = Vec::new();
        while let Some((&forum, _)) = self.slots.peek_lru().filter(|(_, oldest)| is_due(self, oldest)) {
            dropped.extend(self.remove(forum));
        }
        dropped
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn forum(id: u32) -> ForumId {
        ForumId::new(id).unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn what_was_used_longest_ago_goes_first() {
        let mut table = Table::default();
        let now = Instant::now();
        for id in 1..=3 {
            let slot = table.enter(forum(id), now);
            table.resize(forum(id), &slot, 100);
        }
        table.enter(forum(1), now + Duration::from_secs(5));
        assert_eq!(table.shrink(250, 10).len(), 1);
        assert!(table.get(forum(2)).is_none() && table.get(forum(1)).is_some());
        assert_eq!(table.held(), (2, 200));
        assert_eq!(table.shrink(1000, 1).len(), 1);
        assert!(table.get(forum(3)).is_none());
        assert!(table.drop_idle(now + Duration::from_secs(5)).is_empty());
        assert_eq!(table.held().0, 1);
        assert_eq!(table.drop_idle(now + Duration::from_secs(6)).len(), 1);
        assert_eq!(table.held(), (0, 0));
    }

    #[tokio::test(start_paused = true)]
    async fn what_a_peer_has_sent_goes_with_it_and_nothing_else() {
        let (mut table, liar) = (Table::default(), PeerId::new(3));
        for (id, sent_by) in [(1, liar), (2, PeerId::new(4)), (3, None), (4, liar)] {
            *table.enter(forum(id), Instant::now()).sent_by.lock() = sent_by;
        }
        assert_eq!(table.drop_sent_by(liar.unwrap()).len(), 2);
        assert_eq!([1, 2, 3, 4].map(|id| table.get(forum(id)).is_some()), [false, true, true, false]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_slot_that_was_dropped_meanwhile_counts_no_more() {
        let mut table = Table::default();
        let old = table.enter(forum(1), Instant::now());
        assert_eq!(table.clear().len(), 1);
        table.enter(forum(1), Instant::now());
        table.resize(forum(1), &old, 100);
        assert_eq!(table.held(), (1, 0));
    }
}
