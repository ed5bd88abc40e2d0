//! Which forums are in memory, and the view of one that an execution gets. Reads use none of them: hubs have their own cache.
//!
//! Owns loading and forgetting. A forum is read from disk only when the disk has everything that was applied to it
//! while it was not in memory.

use std::{cell::OnceCell, collections::BTreeMap, sync::Arc};

use loop_atomjump::{ForumWindow, Row, WriteView};
use loop_proto::v1;
use parking_lot::{Mutex, RwLock};

use super::{record::Decoded, store::Store, unwritten::Unwritten};
use crate::BackendError;

/// Messages that a window begins with, among them the unfinished ones. It grows with what is written.
const LOADED_MESSAGES: usize = 256;

/// A forum's place in memory; `None` until it is loaded.
type Resident = Arc<RwLock<Option<ForumWindow>>>;

/// Forums in memory.
pub struct Forums {
    table: Mutex<Table>,
    /// The records of all forums that the disk lacks.
    pub unwritten: Unwritten,
    window_messages: usize,
    resident_max: usize,
}

#[derive(Default)]
struct Table {
    slots: BTreeMap<u32, Slot>,
    /// Counts uses; the slot with the smallest is the longest unused.
    clock: u64,
    /// The last record that reached memory, and so the queue to the disk.
    applied_through: u64,
}

struct Slot {
    resident: Resident,
    used: u64,
}

impl Forums {
    /// None in memory yet.
    pub fn new(window_messages: usize, resident_max: usize) -> Self {
        Self { table: Mutex::default(), unwritten: Unwritten::default(), window_messages, resident_max }
    }

    /// Calls `use_window` with the forum, loaded if it was not, and nobody else looking.
    pub fn write<T>(
        &self,
        store: &Store,
        forum: u32,
        use_window: impl FnOnce(&mut ForumWindow) -> Result<T, BackendError>,
    ) -> Result<T, BackendError> {
        let resident = self.resident(forum);
        let mut window = resident.write();
        use_window(self.loaded(store, forum, &mut window)?)
    }

    /// Whether an execution finds the forum in memory, and nobody is just loading it.
    pub fn is_at_hand(&self, forum: u32) -> bool {
        let resident = self.table.lock().slots.get(&forum).map(|slot| Arc::clone(&slot.resident));
        resident.is_some_and(|resident| resident.try_read().is_some_and(|window| window.is_some()))
    }

    /// Applies a record that has been queued for the disk.
    pub fn apply(&self, forum: u32, record: &Decoded) {
        // First, so that a window which is loaded from here on waits for it.
        self.unwritten.push(record.id, forum, Some(record.encoded.clone()));
        let resident = {
            let mut table = self.table.lock();
            table.applied_through = table.applied_through.max(record.id);
            table.slots.get(&forum).map(|slot| Arc::clone(&slot.resident))
        };
        if let Some(resident) = resident
            && let Some(window) = &mut *resident.write()
        {
            for fact in &record.facts {
                window.apply(fact, record.id);
            }
            if let Some(task) = record.closes {
                window.close_pending(task);
            }
        }
    }

    /// Drops the forum's pending executions.
    pub fn forget_pending(&self, forum: u32) {
        let resident = self.table.lock().slots.get(&forum).map(|slot| Arc::clone(&slot.resident));
        if let Some(resident) = resident
            && let Some(window) = &mut *resident.write()
        {
            window.forget_pending();
        }
    }

    /// Forgets what is in memory of a forum: the disk has something else by now, or is about to.
    pub fn forget(&self, forum: u32) {
        let mut table = self.table.lock();
        table.slots.remove(&forum);
        self.unwritten.push(table.applied_through, forum, None);
    }

    /// The last record that was applied.
    pub fn applied_through(&self) -> u64 {
        self.table.lock().applied_through
    }

    /// Notes that everything up to `record` was applied.
    pub fn set_applied_through(&self, record: u64) {
        let mut table = self.table.lock();
        table.applied_through = table.applied_through.max(record);
    }

    fn resident(&self, forum: u32) -> Resident {
        let mut table = self.table.lock();
        table.clock += 1;
        let used = table.clock;
        if let Some(slot) = table.slots.get_mut(&forum) {
            slot.used = used;
            return Arc::clone(&slot.resident);
        }
        if table.slots.len() >= self.resident_max {
            table.evict_one();
        }
        let resident = Resident::default();
        table.slots.insert(forum, Slot { resident: Arc::clone(&resident), used });
        resident
    }

    fn loaded<'a>(
        &self,
        store: &Store,
        forum: u32,
        window: &'a mut Option<ForumWindow>,
    ) -> Result<&'a mut ForumWindow, BackendError> {
        if window.is_none() {
            store.wait_durable(self.unwritten.last_of(forum))?;
            let loaded = store.load_forum(forum, self.window_messages.min(LOADED_MESSAGES))?;
            *window = Some(ForumWindow::new(loaded, self.window_messages));
        }
        Ok(window.as_mut().expect("it was loaded just above if it was not before"))
    }
}

impl Table {
    /// Forgets the longest unused forum that nobody is using and that has no execution under way.
    fn evict_one(&mut self) {
        let is_idle = |slot: &Slot| {
            Arc::strong_count(&slot.resident) == 1
                && slot
                    .resident
                    .try_read()
                    .is_some_and(|window| !window.as_ref().is_some_and(ForumWindow::has_pending))
        };
        let idle = self.slots.iter().filter(|(_, slot)| is_idle(slot));
        if let Some(forum) = idle.min_by_key(|(_, slot)| slot.used).map(|(forum, _)| *forum) {
            self.slots.remove(&forum);
        }
    }
}

/// One forum as an execution sees it: what is committed, and what was executed on top of it.
pub struct ForumView<'a> {
    /// What is in memory.
    pub window: &'a ForumWindow,
    /// Which forum.
    pub forum: u32,
    /// Where the rest is.
    pub store: &'a Store,
    /// The name whose older holders the window lacks, if the execution has failed for that.
    pub unknown_name: OnceCell<String>,
}

impl<'a> ForumView<'a> {
    /// For one execution.
    pub const fn new(window: &'a ForumWindow, forum: u32, store: &'a Store) -> Self {
        Self { window, forum, store, unknown_name: OnceCell::new() }
    }
}

impl WriteView for ForumView<'_> {
    type Error = BackendError;

    fn forum(&self) -> Option<&v1::ForumStored> {
        self.window.forum()
    }

    fn is_subscriber(&self, user: u32) -> bool {
        self.window.is_subscriber(user)
    }

    fn message(&self, id: u32) -> Result<Option<Arc<Row>>, BackendError> {
        if let Some(known) = self.window.message(id, true) {
            return Ok(known);
        }
        if let Some((_, through)) = self.window.below() {
            self.store.wait_durable(through)?;
        }
        Ok(self.store.message(self.forum, id)?.map(Row::new))
    }

    fn authors_named(&self, name: &str) -> Result<Vec<Option<u32>>, BackendError> {
        if !self.window.knows_name(name) {
            self.unknown_name.get_or_init(|| name.to_owned());
            return Err(BackendError::Unavailable("the older holders of a name are not loaded"));
        }
        self.window.authors_named(name, |_, _| Ok(Vec::new()))
    }

    fn was_said(&self, ip: &str, text: &str, since_s: u64, except: u32) -> bool {
        self.window.was_said(ip, text, since_s, except)
    }
}
