//! The consumer of the writer's queue: groups batches into transactions, commits them, and reports progress.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering},
        mpsc::{Receiver, TryRecvError},
    },
    time::Duration,
};

use parking_lot::{Condvar, Mutex};
use rusqlite::{Connection, TransactionBehavior};
use tokio::sync::watch;

use super::{
    change::Change,
    changes,
    error::failed,
    free_pages::{self, Pages, Reclaimer},
    gathering::Gathering,
    index_damage, joining, name_index, rows, search_index, upgrade,
};
use crate::{BackendError, DISK_FULL, ROOM_EVERY};

/// Batches that wait for the disk at most; then whoever applies waits as well.
pub const QUEUE_BATCHES: usize = 256;
/// Shortest pause between two transactions. Nobody waits for a peer's disk before a browser is answered: what is acknowledged is on
/// the hubs' disks.
const PAUSE: Duration = Duration::from_millis(20);
/// So many pauses follow one another while little waits. Each transaction writes the last page of every busy forum's index again, and
/// syncs: ten a second cost a volunteer's disk and processor much less than fifty.
const PAUSES_MAX: u32 = 5;
/// What is not little. Hubs judge a copy by its cursor on disk: copies within 256 records of each other are equally good heirs.
const LITTLE_RECORDS: u64 = 256;
/// Rows of one transaction, about: enough to make the fsync's share small.
const TRANSACTION_CHANGES: usize = 4096;
/// A busy writer indexes up to so many batches after a transaction, because that may have queued several.
const BUSY_INDEX_STEPS: usize = 3;
/// The writer is *busy* while its transactions have at least so many changes. That takes several hundred posts a second.
const BUSY_CHANGES: usize = 128;
/// The page cache of a busy writer. A post can change a page of its own in each of three indexes. If these pages do not fit, SQLite
/// writes them out in the middle of the transaction, and reads them again.
const BUSY_CACHE_KIB: i32 = 8192;
/// The page cache at other times, which is SQLite's default.
const CACHE_KIB: i32 = 2000;
/// Records with more rows than these, on average, are those of an import or a restore.
const BULK_ROWS: u64 = 16;
/// Somebody waits for such rows, and nobody for their search index. So it rests for this many pauses after each such transaction.
const BULK_PAUSES: u32 = 25;
/// An index of names for which the disk had no room is tried again after so many transactions. Each try can take seconds.
const NAME_INDEX_ROUNDS: u64 = 512;

/// Something else to do with the connection, between two transactions, with everything queued before it on disk.
pub type Job = Box<dyn FnOnce(&mut Connection) -> Result<(), BackendError> + Send>;

pub enum Message {
    Batch { changes: Vec<Change>, through: u64 },
    Job(Job),
    Close,
}

/// What the thread tells.
pub struct Shared {
    pub progress: Mutex<Progress>,
    pub moved: Condvar,
    /// Told when the pause between two transactions must end.
    pub hurried: Condvar,
    /// Set by a drop without close: queued batches are not written any more.
    pub is_abandoned: AtomicBool,
    /// Set for an anchor. Volunteers do not gather, because hubs compare their cursors more closely.
    pub may_gather: AtomicBool,
    /// What is in the queue.
    pub queued: AtomicUsize,
    /// The newest record that was queued.
    pub queued_through: AtomicU64,
    /// Bytes of the pages that hold data, as of the last transaction.
    pub used_bytes: AtomicU64,
    /// How large the log and the free pages may each stay.
    pub slack_bytes: AtomicU64,
}

#[derive(Default)]
pub struct Progress {
    pub durable: u64,
    pub failure: Option<BackendError>,
    pub is_stopped: bool,
    /// The disk had no room for the last batch, which waits with all that came after it.
    pub is_full: bool,
    /// What there is no room for is not waited for any more.
    pub is_closing: bool,
    /// Somebody waits for the disk, or the store is closing.
    pub is_hurried: bool,
}

impl Progress {
    /// Whether nothing more comes to the disk soon.
    pub fn has_halted(&self) -> bool {
        self.failure.is_some() || self.is_stopped || self.is_full
    }

    /// Notes why no more may be written. After damage nothing else counts: that can be mended.
    pub fn fail(&mut self, failure: BackendError) {
        if !matches!(self.failure, Some(BackendError::Damaged(_))) {
            self.failure = Some(failure);
        }
    }
}

/// The queue's far end.
pub struct Disk {
    pub connection: Connection,
    pub batches: Receiver<Message>,
    /// The batch for which there was no room: the first to be written.
    pub unwritten: Option<Message>,
    /// Taken from the queue, but not for the transaction that was being filled.
    pub held: Option<Message>,
    /// Whether rows are left to be deleted; they go a few at a time, between transactions.
    pub has_discards: bool,
    /// The same, but there was no room for that: it is tried again once something was written.
    pub owes_discards: bool,
    /// Indexing has failed, and begun anew. If it fails again before it is done, the index was not the cause.
    pub rebuilds_index: bool,
    /// Pauses until indexing goes on.
    pub index_rests: u32,
    /// Whether the writer is in a series of large transactions.
    pub is_busy: bool,
    /// Whether the next transaction may wait for more rows.
    pub gathers: bool,
    pub reclaimer: Reclaimer,
    pub shared: Arc<Shared>,
    pub moved: watch::Sender<u64>,
}

impl Disk {
    /// The thread's life.
    pub fn run(mut self) {
        let mut has_chores = self.index_some() | self.reclaim_some();
        for round in 1_u64.. {
            if round.is_multiple_of(NAME_INDEX_ROUNDS) && self.unwritten.is_none() && self.may_write() {
                let _ = name_index::build(&mut self.connection);
            }
            // A busy writer must notice an empty queue, to shrink its cache and to index the rest.
            let waits = !self.has_discards && !has_chores && !self.is_busy;
            let goes_on = match self.next(waits) {
                Ok(message) => self.write_from(message) && self.discard_some(),
                Err(TryRecvError::Empty) => {
                    self.set_busy(false);
                    self.discard_some()
                }
                Err(TryRecvError::Disconnected) => false,
            };
            self.index_rests = self.index_rests.saturating_sub(1);
            has_chores =
                goes_on && ((self.index_rests > 0 || self.index_between_writes()) | self.reclaim_some());
            if !goes_on || !self.pause(has_chores) {
                break;
            }
        }
        self.shared.progress.lock().is_stopped = true;
        self.shared.moved.notify_all();
    }

    /// What is to be written next. Waits for it if `waits`.
    fn next(&mut self, waits: bool) -> Result<Message, TryRecvError> {
        match self.unwritten.take().or_else(|| self.held.take()) {
            Some(message) => Ok(message),
            None => self.receive(waits),
        }
    }

    fn receive(&self, waits: bool) -> Result<Message, TryRecvError> {
        let message = match waits {
            true => self.batches.recv().map_err(|_| TryRecvError::Disconnected)?,
            false => self.batches.try_recv()?,
        };
        self.shared.queued.fetch_sub(1, Ordering::Relaxed);
        Ok(message)
    }

    /// Until the next transaction; none is put off while the store is closing. False: there is no room for what is left then.
    fn pause(&mut self, has_chores: bool) -> bool {
        let mut progress = self.shared.progress.lock();
        let is_awaited = progress.is_hurried || progress.is_full || has_chores || self.has_discards;
        self.gathers = self.is_busy && !is_awaited && self.shared.may_gather.load(Ordering::Relaxed);
        if progress.is_closing {
            return !progress.is_full;
        }
        if std::mem::take(&mut progress.is_hurried) {
            return true;
        }
        let (pause, pauses) = if progress.is_full { (ROOM_EVERY, 1) } else { (PAUSE, PAUSES_MAX) };
        for _ in 0..pauses {
            self.shared.hurried.wait_for(&mut progress, pause);
            if progress.is_hurried || has_chores || self.has_discards || !self.has_little(progress.durable) {
                break;
            }
        }
        true
    }

    fn has_little(&self, durable: u64) -> bool {
        let Shared { queued, queued_through, .. } = &*self.shared;
        self.held.is_none()
            && queued.load(Ordering::Relaxed) < QUEUE_BATCHES / 2
            && queued_through.load(Ordering::Relaxed) < durable.saturating_add(LITTLE_RECORDS)
    }

    /// Writes what there is, as far as there is room, without waiting for more.
    pub fn write_queued(&mut self) {
        while let Ok(first) = self.next(false) {
            if !self.write_from(first) || self.unwritten.is_some() {
                return;
            }
        }
        self.set_busy(false);
        while self.has_discards && self.discard_some() {}
        while self.index_some() {}
        while self.reclaim_some() {}
    }

    /// Notes whether the writer is busy, and gives it the page cache for that.
    fn set_busy(&mut self, is_busy: bool) {
        if self.is_busy == is_busy {
            return;
        }
        self.is_busy = is_busy;
        let cache_kib = if is_busy { BUSY_CACHE_KIB } else { CACHE_KIB };
        // Either size works. If the database is damaged, the next transaction reports it.
        let _ = self.connection.pragma_update(None, "cache_size", -cache_kib);
    }

    /// Indexes what one transaction may have queued, unless somebody waits for the disk. True: there may be more.
    fn index_between_writes(&mut self) -> bool {
        let steps = if self.is_busy { BUSY_INDEX_STEPS } else { 1 };
        for _ in 0..steps {
            if !self.index_some() {
                return false;
            }
            if self.shared.progress.lock().is_hurried {
                break;
            }
        }
        true
    }

    /// Adds a batch to the search index, unless rows wait for room or the store is closing. True: there may be more.
    fn index_some(&mut self) -> bool {
        if self.unwritten.is_some() || !self.may_write() || self.shared.progress.lock().is_closing {
            return false;
        }
        match search_index::step(&mut self.connection, self.is_busy).map_err(failed) {
            Ok(false) => {
                self.rebuilds_index = false;
                false
            }
            Err(error) if index_damage::may_explain(&error) && !self.rebuilds_index => {
                let discarded = index_damage::discard(&mut self.connection);
                self.rebuilds_index = discarded.is_ok();
                self.tell(discarded, 0) && self.rebuilds_index
            }
            // Without room it is tried again after the next write.
            stepped => stepped.is_ok() & self.tell(stepped.map(drop), 0),
        }
    }

    /// Returns some free pages to the file system, unless rows wait to be written or deleted. True: there are more.
    fn reclaim_some(&mut self) -> bool {
        let is_idle = !self.has_discards && self.unwritten.is_none();
        is_idle
            && self.may_write()
            && self.reclaimer.step(&self.connection, self.shared.slack_bytes.load(Ordering::Relaxed))
    }

    /// Whether nobody has given the database up: its owner by a drop, or a reader because it is damaged.
    fn may_write(&self) -> bool {
        !self.shared.is_abandoned.load(Ordering::Relaxed) && self.shared.progress.lock().failure.is_none()
    }

    /// Writes `first` and what else is there in one transaction, or does a job. False: no more may be written.
    fn write_from(&mut self, first: Message) -> bool {
        if !self.may_write() {
            return false;
        }
        match first {
            Message::Close => false,
            Message::Job(job) => {
                // Sorting and rewriting take several times the size of the cache.
                self.set_busy(false);
                let done = job(&mut self.connection);
                self.tell(done, 0)
            }
            Message::Batch { changes, through } => {
                let (changes, through) = self.group(changes, through);
                self.set_busy(changes.len() >= BUSY_CHANGES);
                let records = through.saturating_sub(self.shared.progress.lock().durable).max(1);
                if changes.len() as u64 / records > BULK_ROWS {
                    self.index_rests = BULK_PAUSES;
                }
                self.has_discards |= changes.iter().any(Change::leaves_rows);
                let written = write_group(&mut self.connection, &changes, through).map_err(failed);
                match &written {
                    Ok(()) => self.has_discards |= std::mem::take(&mut self.owes_discards),
                    Err(BackendError::Unavailable(_)) => {
                        self.unwritten = Some(Message::Batch { changes, through });
                        self.note_full();
                        // The log itself may have filled the disk, and SQLite empties it only after a commit.
                        let _ = free_pages::truncate(&self.connection);
                    }
                    Err(_) => {}
                }
                self.tell(written, through)
            }
        }
    }

    /// Takes what else there is for one transaction. A writer that gathers also waits for more.
    fn group(&mut self, mut changes: Vec<Change>, mut through: u64) -> (Vec<Change>, u64) {
        let mut gathering = Gathering::new(self.gathers && self.is_busy);
        gathering.note(&changes);
        while self.held.is_none() && changes.len() < TRANSACTION_CHANGES {
            match self.receive(false) {
                Ok(Message::Batch { changes: more, through: later }) => {
                    gathering.note(&more);
                    changes.extend(more);
                    through = through.max(later);
                }
                Ok(other) => self.held = Some(other),
                Err(TryRecvError::Empty) if self.wait_for_more(&mut gathering, through) => {}
                Err(_) => break,
            }
        }
        (changes, through)
    }

    /// Waits for one pause. Returns false instead if the records up to `through` should be committed now.
    fn wait_for_more(&self, gathering: &mut Gathering, through: u64) -> bool {
        let mut progress = self.shared.progress.lock();
        let is_awaited = progress.is_hurried || progress.is_closing;
        let waits = !is_awaited && gathering.take_pause(through.saturating_sub(progress.durable));
        if waits {
            self.shared.hurried.wait_for(&mut progress, PAUSE);
        }
        waits
    }

    /// Deletes some of the rows that are to go. False: no more may be written.
    fn discard_some(&mut self) -> bool {
        if !self.may_write() {
            return false;
        }
        if !self.has_discards || self.unwritten.is_some() {
            return true;
        }
        let deleted = discard_some(&mut self.connection).map_err(failed);
        // Deleting takes room, too.
        self.owes_discards = matches!(deleted, Err(BackendError::Unavailable(_)));
        self.has_discards = *deleted.as_ref().unwrap_or(&false);
        self.tell(deleted.map(drop), 0)
    }

    /// Says once that there is no room.
    fn note_full(&self) {
        if !std::mem::replace(&mut self.shared.progress.lock().is_full, true) {
            tracing::warn!("{DISK_FULL}: what comes from the hubs waits in memory until there is room");
        }
    }

    /// Tells what came of a transaction. False: no more may be written.
    fn tell(&self, written: Result<(), BackendError>, through: u64) -> bool {
        if let Ok(pages) = Pages::of(&self.connection) {
            self.shared.used_bytes.store(pages.used_bytes(), Ordering::Relaxed);
        }
        let mut progress = self.shared.progress.lock();
        if written.is_ok() && std::mem::take(&mut progress.is_full) {
            tracing::info!("the disk has room again: what has waited is written");
        }
        match written {
            Ok(()) => progress.durable = progress.durable.max(through),
            // Nothing was changed, and it can be done later.
            Err(BackendError::Unavailable(_)) => {}
            Err(failure) => progress.fail(failure),
        }
        // Both tell the same before anybody who waited can look.
        self.moved.send_if_modified(|durable| {
            let has_moved = *durable != progress.durable;
            *durable = progress.durable;
            has_moved
        });
        self.shared.moved.notify_all();
        progress.failure.is_none()
    }
}

fn discard_some(connection: &mut Connection) -> rusqlite::Result<bool> {
    let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
    let more = joining::discard_some(&transaction)?;
    transaction.commit()?;
    Ok(more)
}

pub fn write_group(connection: &mut Connection, changes: &[Change], through: u64) -> rusqlite::Result<()> {
    // Because of the triggers, each row has a statement journal. Once one has outgrown 64 KiB, all later ones of the transaction would be
    // written to a temporary file. The setting is not permanent, because sorting and rewriting need such files.
    connection.pragma_update(None, "temp_store", "MEMORY")?;
    let written = write_changes(connection, changes, through);
    written.and(connection.pragma_update(None, "temp_store", "DEFAULT"))
}

fn write_changes(connection: &mut Connection, changes: &[Change], through: u64) -> rusqlite::Result<()> {
    let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
    for change in changes {
        changes::write(&transaction, change)?;
    }
    name_index::fill(&transaction)?;
    // The cursor never falls, so that a repeated record cannot move it back.
    let cursor = rows::cursor(&transaction)?.max(through);
    upgrade::drop_downgrade_triggers(&transaction)?;
    rows::set_cursor(&transaction, cursor)?;
    transaction.commit()
}
