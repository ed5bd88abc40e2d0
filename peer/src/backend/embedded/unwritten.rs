//! The forums' records that are applied and still on their way to the disk. A read lays them over the disk's rows, so it neither waits
//! for a transaction nor causes one.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Arc, OnceLock},
};

use bytes::Bytes;
use loop_proto::v1;
use parking_lot::Mutex;

use super::{
    record::staged_changes,
    store::{Change, Store},
};
use crate::backend::BackendError;

/// In the order of the log. The writer's queue bounds them.
#[derive(Default)]
pub struct Unwritten(Mutex<VecDeque<Queued>>);

#[derive(Clone)]
struct Queued {
    record: u64,
    forum: u32,
    /// `None`: the forum's rows change in a way that only the disk can show.
    facts: Option<Arc<Facts>>,
}

/// A message's id and its new row. The row is `None` if the message is hidden or removed.
type MessageChange = (u32, Option<Arc<v1::MessageStored>>);

/// The facts of one record. Only the first read decodes them, because a busy forum is read many times between two transactions.
struct Facts {
    encoded: Bytes,
    decoded: OnceLock<Result<Option<Vec<MessageChange>>, BackendError>>,
}

impl Facts {
    /// Returns `None` if the record changes more than messages.
    fn messages(&self, record: u64, forum: u32) -> Result<Option<&[MessageChange]>, BackendError> {
        let decoded = self.decoded.get_or_init(|| {
            let changes = staged_changes(record, forum, &self.encoded)?;
            Ok(changes.into_iter().map(message_change).collect())
        });
        match decoded {
            Ok(messages) => Ok(messages.as_deref()),
            Err(error) => Err(error.clone()),
        }
    }
}

fn message_change(change: Change) -> Option<MessageChange> {
    match change {
        Change::Message(row) => Some((row.id, row.active.then(|| Arc::new(row)))),
        Change::MessageRemoved(id, _) => Some((id, None)),
        Change::MessageHidden(hidden) => Some((hidden.id, None)),
        _ => None,
    }
}

/// The messages of one forum whose rows on disk may be outdated. `None`: the message is hidden or removed.
#[derive(Default)]
pub struct Overlay(BTreeMap<u32, Option<Arc<v1::MessageStored>>>);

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
        self.0.values().filter_map(Option::as_deref)
    }
}

impl Unwritten {
    /// Notes a record that the writer has been given.
    pub fn push(&self, record: u64, forum: u32, facts: Option<Bytes>) {
        let facts = facts.map(|encoded| Arc::new(Facts { encoded, decoded: OnceLock::new() }));
        self.0.lock().push_back(Queued { record, forum, facts });
    }

    /// Drops the records that the disk has.
    pub fn forget_through(&self, durable: u64) {
        let mut queue = self.0.lock();
        while queue.pop_front_if(|oldest| oldest.record <= durable).is_some() {}
    }

    /// The record that the disk must have, to have all of this forum.
    pub fn last_of(&self, forum: u32) -> u64 {
        self.0
            .lock()
            .iter()
            .filter(|queued| queued.forum == forum)
            .map(|queued| queued.record)
            .max()
            .unwrap_or(0)
    }

    /// What a read of the disk that begins after this call must take from memory. It waits only for the rare records that change
    /// more than messages.
    pub fn overlay(&self, store: &Store, forum: u32) -> Result<Overlay, BackendError> {
        let durable = store.durable();
        let is_due = |queued: &&Queued| queued.forum == forum && queued.record > durable;
        let queued: Vec<Queued> = self.0.lock().iter().filter(is_due).cloned().collect();

        let mut messages = BTreeMap::new();
        for Queued { record, facts, .. } in queued {
            let changes = match &facts {
                Some(facts) => facts.messages(record, forum)?,
                None => None,
            };
            if let Some(changes) = changes {
                messages.extend(changes.iter().cloned());
            } else {
                store.wait_durable(record)?;
                messages.clear();
            }
        }
        Ok(Overlay(messages))
    }
}
