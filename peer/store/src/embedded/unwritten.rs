//! The forums' records that are applied and still on their way to the disk. A read lays them over the disk's rows, so it neither waits
//! for a transaction nor causes one.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use bytes::Bytes;
use loop_proto::v1;
use parking_lot::Mutex;

use super::{
    record::staged_changes,
    store::{Change, Store},
};
use crate::BackendError;

/// The writer's queue and the size of its transactions bound them.
#[derive(Default)]
pub struct Unwritten(Mutex<Forums>);

#[derive(Default)]
struct Forums {
    by_id: BTreeMap<u32, OfForum>,
    /// The records up to this one have been dropped.
    durable: u64,
}

/// One forum's records. A read adds the new ones to the overlay, because a busy forum is read many times between two transactions.
#[derive(Default)]
struct OfForum {
    /// The records that no read has seen, in the order of the log.
    unread: VecDeque<Queued>,
    /// What the other records after `awaited` have made of messages.
    overlay: Overlay,
    /// The last of those records that changes more than messages. Only the disk can show what it does.
    awaited: u64,
    last: u64,
}

struct Queued {
    record: u64,
    /// `None`: the forum's rows change in a way that only the disk can show.
    facts: Option<Bytes>,
}

/// The last change of one message.
#[derive(Clone)]
struct Changed {
    record: u64,
    /// `None`: the message is hidden or removed.
    row: Option<Arc<v1::MessageStored>>,
}

impl Queued {
    /// Returns the messages that the record changes, by id, or `None` if it changes more than messages.
    fn messages(&self, forum: u32) -> Result<Option<Vec<(u32, Changed)>>, BackendError> {
        let Some(facts) = &self.facts else { return Ok(None) };
        let of_message = |change| {
            let (id, row) = match change {
                Change::Message(row) => (row.id, row.active.then(|| Arc::new(row))),
                Change::MessageRemoved(id, _) => (id, None),
                Change::MessageHidden(hidden) => (hidden.id, None),
                _ => return None,
            };
            Some((id, Changed { record: self.record, row }))
        };
        Ok(staged_changes(self.record, forum, facts)?.into_iter().map(of_message).collect())
    }
}

impl OfForum {
    fn read_new_records(&mut self, forum: u32) -> Result<(), BackendError> {
        while let Some(queued) = self.unread.front() {
            match queued.messages(forum)? {
                Some(messages) => Arc::make_mut(&mut self.overlay.0).extend(messages),
                None => {
                    self.overlay = Overlay::default();
                    self.awaited = queued.record;
                }
            }
            self.unread.pop_front();
        }
        Ok(())
    }
}

impl Forums {
    fn forget_through(&mut self, durable: u64) {
        if durable <= self.durable {
            return;
        }
        self.durable = durable;
        self.by_id.retain(|_, forum| forum.last > durable);
        for forum in self.by_id.values_mut() {
            forum.unread.retain(|queued| queued.record > durable);
            Arc::make_mut(&mut forum.overlay.0).retain(|_, changed| changed.record > durable);
        }
    }
}

/// The messages of one forum whose rows on disk may be outdated, by id. A clone shares them.
#[derive(Clone, Default)]
pub struct Overlay(Arc<BTreeMap<u32, Changed>>);

impl Overlay {
    /// Whether the disk's row of this message does not count.
    pub fn hides(&self, id: u32) -> bool {
        self.0.contains_key(&id)
    }

    /// How many rows of the disk it can hide.
    pub fn hidden_max(&self) -> usize {
        self.0.len()
    }

    /// Its active messages, by id.
    pub fn active(&self) -> impl Iterator<Item = &v1::MessageStored> {
        self.0.values().filter_map(|changed| changed.row.as_deref())
    }
}

impl Unwritten {
    /// Notes a record that the writer has been given.
    pub fn push(&self, record: u64, forum: u32, facts: Option<Bytes>) {
        let mut forums = self.0.lock();
        if record > forums.durable {
            let of_forum = forums.by_id.entry(forum).or_default();
            of_forum.unread.push_back(Queued { record, facts });
            of_forum.last = of_forum.last.max(record);
        }
    }

    /// Drops the records that the disk has.
    pub fn forget_through(&self, durable: u64) {
        self.0.lock().forget_through(durable);
    }

    /// The record that the disk must have, to have all of this forum.
    pub fn last_of(&self, forum: u32) -> u64 {
        self.0.lock().by_id.get(&forum).map_or(0, |forum| forum.last)
    }

    /// What a read of the disk that begins after this call must take from memory. It waits only for the rare records that change
    /// more than messages.
    pub fn overlay(&self, store: &Store, forum: u32) -> Result<Overlay, BackendError> {
        let durable = store.durable();
        let mut forums = self.0.lock();
        forums.forget_through(durable);
        let Some(of_forum) = forums.by_id.get_mut(&forum) else { return Ok(Overlay::default()) };
        of_forum.read_new_records(forum)?;
        let overlay = of_forum.overlay.clone();
        let awaited = of_forum.awaited;
        drop(forums);

        if awaited > durable {
            store.wait_durable(awaited)?;
        }
        Ok(overlay)
    }
}

#[cfg(test)]
mod tests {
    use prost::Message;

    use super::{super::store::WriteMode, *};

    const FORUM: u32 = 178;

    fn stored(id: u32, text: &str) -> Option<Bytes> {
        let row =
            v1::MessageStored { id, forum_id: FORUM, text: text.into(), active: true, ..Default::default() };
        let fact = v1::Fact { kind: Some(v1::fact::Kind::MessageStored(row)) };
        Some(v1::Facts { facts: vec![fact] }.encode_to_vec().into())
    }

    fn texts(overlay: &Overlay) -> Vec<&str> {
        overlay.active().map(|row| row.text.as_str()).collect()
    }

    #[test]
    fn an_overlay_has_the_newest_form_of_what_the_disk_lacks() {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(dir.path(), WriteMode::WhenTold).unwrap();
        let unwritten = Unwritten::default();
        let overlay = || unwritten.overlay(&store, FORUM).unwrap();
        unwritten.push(1, FORUM, stored(1, "tea"));
        unwritten.push(2, FORUM, stored(2, "cake"));
        let earlier = overlay();
        unwritten.push(3, FORUM, stored(1, "coffee"));
        assert_eq!(texts(&overlay()), ["coffee", "cake"]);
        assert_eq!(texts(&earlier), ["tea", "cake"], "a read that is under way keeps its overlay");

        store.write(Vec::new(), 2).and_then(|()| store.commit_queued()).unwrap();
        assert_eq!(texts(&overlay()), ["coffee"]);

        // Only the disk can show record 4, so the read waits for it.
        store.write(Vec::new(), 4).unwrap();
        unwritten.push(4, FORUM, None);
        unwritten.push(5, FORUM, stored(3, "milk"));
        assert_eq!(texts(&overlay()), ["milk"]);
        assert_eq!(store.durable(), 4);
        assert_eq!(unwritten.last_of(FORUM), 5);
        unwritten.forget_through(5);
        assert_eq!(unwritten.last_of(FORUM), 0);
    }
}
