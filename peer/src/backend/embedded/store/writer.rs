//! The one that writes: a thread; what was queued while it was on the disk goes into its next transaction together.
//!
//! Or nobody by itself, for a simulation: the same queue and the same transactions, made when the owner says so.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering},
        mpsc::{Receiver, RecvTimeoutError, SyncSender, TryRecvError, TrySendError, sync_channel},
    },
    thread::JoinHandle,
    time::Duration,
};

use loop_proto::breakage::{self, Breakage};
use parking_lot::{Condvar, Mutex};
use rusqlite::{Connection, TransactionBehavior};
use tokio::sync::watch;

use super::{
    change::Change,
    changes,
    error::{NO_ROOM, failed},
    joining, rows,
};
use crate::{
    backend::{BackendError, ROOM_EVERY},
    said::DISK_FULL,
};

/// Who writes to the database, and when.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum WriteMode {
    /// A thread, soon; a commit is on the disk. For everything that ships.
    #[default]
    Thread,
    /// The caller of `Store::commit_queued`, or of what cannot wait for it. A commit survives the end of the peer,
    /// not of the machine. For a simulation, where nothing may run beside it and the process outlives its peers.
    WhenTold,
}

/// Batches that wait for the disk at most; then whoever applies waits as well.
const QUEUE_BATCHES: usize = 256;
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

/// Something else to do with the connection, between two transactions, with everything queued before it on disk.
pub type Job = Box<dyn FnOnce(&mut Connection) -> Result<(), BackendError> + Send>;

/// Somebody who waits for a long job is told so often that it goes on.
const TICK_EVERY: Duration = Duration::from_millis(100);

enum Message {
    Batch { changes: Vec<Change>, through: u64 },
    Job(Job),
    Close,
}

/// The queue's near end.
pub struct Writer {
    queue: Mutex<Option<SyncSender<Message>>>,
    committer: Committer,
    shared: Arc<Shared>,
    durable: watch::Receiver<u64>,
}

/// Who commits what is queued.
enum Committer {
    Thread(Mutex<Option<JoinHandle<()>>>),
    /// Whoever calls [`Writer::commit_queued`] or has to wait.
    Caller(Box<Mutex<Disk>>),
}

/// What the thread tells.
struct Shared {
    progress: Mutex<Progress>,
    moved: Condvar,
    /// Told when the pause between two transactions must end.
    hurried: Condvar,
    /// Set by a drop without close: queued batches are not written any more.
    is_abandoned: AtomicBool,
    /// What is in the queue.
    queued: AtomicUsize,
    /// The newest record that was queued.
    queued_through: AtomicU64,
}

#[derive(Default)]
struct Progress {
    durable: u64,
    failure: Option<BackendError>,
    is_stopped: bool,
    /// The disk had no room for the last batch, which waits with all that came after it.
    is_full: bool,
    /// What there is no room for is not waited for any more.
    is_closing: bool,
    /// Somebody waits for the disk, or the store is closing.
    is_hurried: bool,
}

/// Told by whoever reads what is damaged: from then on nothing is written or read any more.
#[derive(Clone)]
pub struct Alarm(Arc<Shared>);

impl Alarm {
    /// Looks whether this is damage.
    pub fn hear(&self, error: &BackendError) {
        if let BackendError::Damaged(_) = error {
            self.0.progress.lock().fail(error.clone());
            self.0.moved.notify_all();
        }
    }
}

impl Writer {
    /// Starts. `cursor` is what the database holds.
    pub fn start(connection: Connection, cursor: u64, mode: WriteMode) -> Result<Self, BackendError> {
        let (queue, batches) = sync_channel(QUEUE_BATCHES);
        let (moved, durable) = watch::channel(cursor);
        let shared = Arc::new(Shared {
            progress: Mutex::new(Progress { durable: cursor, ..Progress::default() }),
            moved: Condvar::new(),
            hurried: Condvar::new(),
            is_abandoned: AtomicBool::new(false),
            queued: AtomicUsize::new(0),
            queued_through: AtomicU64::new(cursor),
        });
        let has_discards = joining::has_discards(&connection).map_err(failed)?;
        let disk = Disk {
            connection,
            batches,
            unwritten: None,
            held: None,
            has_discards,
            owes_discards: false,
            shared: Arc::clone(&shared),
            moved,
        };
        let committer = match mode {
            WriteMode::WhenTold => Committer::Caller(Box::new(Mutex::new(disk))),
            WriteMode::Thread => {
                let thread = std::thread::Builder::new()
                    .name("store-writer".to_owned())
                    .spawn(move || disk.run())
                    .map_err(|error| {
                        BackendError::Fatal(format!("cannot start the store's writer: {error}"))
                    })?;
                Committer::Thread(Mutex::new(Some(thread)))
            }
        };
        Ok(Self { queue: Mutex::new(Some(queue)), committer, shared, durable })
    }

    /// Queues a batch.
    pub fn write(&self, mut changes: Vec<Change>, through: u64) -> Result<(), BackendError> {
        self.check()?;
        if breakage::is_on(Breakage::CursorBeforeData) {
            self.write_beside(&[], through)?;
        }
        if breakage::is_on(Breakage::FactsWithoutCursor) {
            self.write_beside(&std::mem::take(&mut changes), 0)?;
        }
        self.shared.queued_through.fetch_max(through, Ordering::Relaxed);
        self.send(Message::Batch { changes, through })
    }

    /// Writes a part of a batch at once and by itself: for breakages, which take apart what belongs together.
    fn write_beside(&self, changes: &[Change], through: u64) -> Result<(), BackendError> {
        match &self.committer {
            Committer::Caller(disk) => {
                write_group(&mut disk.lock().connection, changes, through).map_err(failed)
            }
            Committer::Thread(_) => Ok(()),
        }
    }

    /// Queues a job. It is not waited for.
    pub fn queue_job(&self, job: Job) -> Result<(), BackendError> {
        self.check()?;
        self.send(Message::Job(job))
    }

    /// Does `work` in a transaction of its own, after what is queued, and waits for it.
    pub fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Connection) -> Result<T, BackendError> + Send + 'static,
    ) -> Result<T, BackendError> {
        self.run_watched(work, &|| {})
    }

    /// The same; `tick` is called now and then meanwhile.
    pub fn run_watched<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Connection) -> Result<T, BackendError> + Send + 'static,
        tick: &dyn Fn(),
    ) -> Result<T, BackendError> {
        let (done, result) = sync_channel(1);
        self.queue_job(Box::new(move |connection| match in_transaction(connection, work) {
            Err(error @ (BackendError::Fatal(_) | BackendError::Damaged(_))) => Err(error),
            // A job that failed has changed nothing. The caller may have stopped waiting.
            worked => {
                let _ = done.send(worked);
                Ok(())
            }
        }))?;
        self.hurry();
        self.commit_queued()?;
        loop {
            match result.recv_timeout(TICK_EVERY) {
                Ok(worked) => return worked,
                Err(RecvTimeoutError::Timeout) => tick(),
                Err(RecvTimeoutError::Disconnected) => {
                    self.check()?;
                    return Err(BackendError::Unavailable("the store is closed"));
                }
            }
        }
    }

    /// Ends the pause between two transactions, or leaves out the next one.
    fn hurry(&self) {
        self.shared.progress.lock().is_hurried = true;
        self.shared.hurried.notify_one();
    }

    fn send(&self, message: Message) -> Result<(), BackendError> {
        let Some(queue) = self.queue.lock().clone() else {
            return Err(BackendError::Unavailable("the store is closed"));
        };
        self.shared.queued.fetch_add(1, Ordering::Relaxed);
        let sent = match (&self.committer, queue.try_send(message)) {
            (_, Ok(())) => return Ok(()),
            (Committer::Thread(_), Err(TrySendError::Full(message))) => queue.send(message).is_ok(),
            (Committer::Caller(disk), Err(TrySendError::Full(message))) => {
                disk.lock().write_queued();
                queue.try_send(message).is_ok()
            }
            (_, Err(TrySendError::Disconnected(_))) => false,
        };
        self.check()?;
        if sent { Ok(()) } else { Err(BackendError::Unavailable("the store is closed")) }
    }

    /// Writes what is queued, if nobody does so by itself.
    pub fn commit_queued(&self) -> Result<(), BackendError> {
        if let Committer::Caller(disk) = &self.committer {
            disk.lock().write_queued();
        }
        self.check()
    }

    /// Follows the cursor on disk.
    pub fn durable(&self) -> watch::Receiver<u64> {
        self.durable.clone()
    }

    /// Waits until `record` is on disk, but not until a disk that is full has room.
    pub fn wait(&self, record: u64) -> Result<(), BackendError> {
        self.commit_queued()?;
        let writes_itself = matches!(self.committer, Committer::Thread(_));
        let mut progress = self.shared.progress.lock();
        while writes_itself && progress.durable < record && !progress.has_halted() {
            progress.is_hurried = true;
            self.shared.hurried.notify_one();
            self.shared.moved.wait(&mut progress);
        }
        match &progress.failure {
            Some(failure) => Err(failure.clone()),
            None if progress.durable >= record => Ok(()),
            None if progress.is_full => Err(NO_ROOM),
            None if writes_itself => Err(BackendError::Unavailable("the store is closed")),
            None => Err(BackendError::Unavailable("the record was never queued")),
        }
    }

    /// Whether the disk is full, and so much waits for it that the next batches might have to. Each may have a megabyte.
    pub fn is_saturated(&self) -> bool {
        self.shared.queued.load(Ordering::Relaxed) > QUEUE_BATCHES / 4 && self.shared.progress.lock().is_full
    }

    /// Fails once the thread has, or somebody has found damage.
    pub fn check(&self) -> Result<(), BackendError> {
        match &self.shared.progress.lock().failure {
            Some(failure) => Err(failure.clone()),
            None => Ok(()),
        }
    }

    /// For whoever reads beside the thread.
    pub fn alarm(&self) -> Alarm {
        Alarm(Arc::clone(&self.shared))
    }

    /// Writes what is queued, then stops.
    pub fn close(&self) {
        self.shared.progress.lock().is_closing = true;
        self.hurry();
        let queue = self.queue.lock().take();
        match &self.committer {
            Committer::Thread(thread) => {
                self.shared.queued.fetch_add(1, Ordering::Relaxed);
                // A thread that is gone has said why already.
                let _ = queue.map(|queue| queue.send(Message::Close));
                if let Some(thread) = thread.lock().take() {
                    let _ = thread.join();
                }
            }
            Committer::Caller(disk) => disk.lock().write_queued(),
        }
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.shared.is_abandoned.store(true, Ordering::Relaxed);
        self.close();
    }
}

impl Progress {
    /// Whether nothing more comes to the disk soon.
    fn has_halted(&self) -> bool {
        self.failure.is_some() || self.is_stopped || self.is_full
    }

    /// Notes why no more may be written. After damage nothing else counts: that can be mended.
    fn fail(&mut self, failure: BackendError) {
        if !matches!(self.failure, Some(BackendError::Damaged(_))) {
            self.failure = Some(failure);
        }
    }
}

/// Does `work` as one transaction, or nothing of it.
fn in_transaction<T>(
    connection: &mut Connection,
    work: impl FnOnce(&Connection) -> Result<T, BackendError>,
) -> Result<T, BackendError> {
    let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate).map_err(failed)?;
    let value = work(&transaction)?;
    transaction.commit().map_err(failed)?;
    Ok(value)
}

/// The queue's far end.
struct Disk {
    connection: Connection,
    batches: Receiver<Message>,
    /// The batch for which there was no room: the first to be written.
    unwritten: Option<Message>,
    /// Taken from the queue, but not for the transaction that was being filled.
    held: Option<Message>,
    /// Whether rows are left to be deleted; they go a few at a time, between transactions.
    has_discards: bool,
    /// The same, but there was no room for that: it is tried again once something was written.
    owes_discards: bool,
    shared: Arc<Shared>,
    moved: watch::Sender<u64>,
}

impl Disk {
    /// The thread's life.
    fn run(mut self) {
        loop {
            let goes_on = match self.next(!self.has_discards) {
                Ok(message) => self.write_from(message) && self.discard_some(),
                Err(TryRecvError::Empty) => self.discard_some(),
                Err(TryRecvError::Disconnected) => false,
            };
            if !goes_on || !self.pause() {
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
    fn pause(&self) -> bool {
        let mut progress = self.shared.progress.lock();
        if progress.is_closing {
            return !progress.is_full;
        }
        if std::mem::take(&mut progress.is_hurried) {
            return true;
        }
        let (pause, pauses) = if progress.is_full { (ROOM_EVERY, 1) } else { (PAUSE, PAUSES_MAX) };
        for _ in 0..pauses {
            self.shared.hurried.wait_for(&mut progress, pause);
            if progress.is_hurried || self.has_discards || !self.has_little(progress.durable) {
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
    fn write_queued(&mut self) {
        while let Ok(first) = self.next(false) {
            if !self.write_from(first) || self.unwritten.is_some() {
                return;
            }
        }
        while self.has_discards && self.discard_some() {}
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
                let done = job(&mut self.connection);
                self.tell(done, 0)
            }
            Message::Batch { changes, through } => {
                let (changes, through) = self.group(changes, through);
                self.has_discards |= changes.iter().any(Change::leaves_rows);
                let written = write_group(&mut self.connection, &changes, through).map_err(failed);
                match &written {
                    Ok(()) => self.has_discards |= std::mem::take(&mut self.owes_discards),
                    Err(BackendError::Unavailable(_)) => {
                        self.unwritten = Some(Message::Batch { changes, through });
                        self.note_full();
                    }
                    Err(_) => {}
                }
                self.tell(written, through)
            }
        }
    }

    /// Takes what else there is for one transaction.
    fn group(&mut self, mut changes: Vec<Change>, mut through: u64) -> (Vec<Change>, u64) {
        while self.held.is_none() && changes.len() < TRANSACTION_CHANGES {
            match self.receive(false) {
                Ok(Message::Batch { changes: more, through: later }) => {
                    changes.extend(more);
                    through = through.max(later);
                }
                Ok(other) => self.held = Some(other),
                Err(_) => break,
            }
        }
        (changes, through)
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

fn write_group(connection: &mut Connection, changes: &[Change], through: u64) -> rusqlite::Result<()> {
    let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
    for change in changes {
        changes::write(&transaction, change)?;
    }
    // The cursor never falls, so that a repeated record cannot move it back.
    let held = rows::cursor(&transaction)?;
    rows::set_cursor(&transaction, held.max(through))?;
    transaction.commit()
}

#[cfg(test)]
mod tests {
    use loop_proto::v1;

    use super::{super::schema, *};

    fn message(id: u32) -> Change {
        let text = "x".repeat(10_000);
        Change::Message(v1::MessageStored { id, forum_id: 178, text, ..Default::default() })
    }

    #[test]
    fn what_a_full_disk_has_no_room_for_waits_and_is_written_once_in_its_order() {
        let dir = tempfile::tempdir().unwrap();
        let mut connection = Connection::open(dir.path().join("x.sqlite3")).unwrap();
        schema::prepare(&mut connection).unwrap();
        let writer = Writer::start(connection, 0, WriteMode::WhenTold).unwrap();
        let Committer::Caller(disk) = &writer.committer else { unreachable!("nobody writes unless told to") };
        let may_have = |pages: u32| {
            disk.lock().connection.pragma_update(None, "max_page_count", pages).unwrap();
        };
        // As many as it has.
        may_have(1);
        writer.write(vec![message(1)], 1).unwrap();
        writer.commit_queued().unwrap();
        assert!(matches!(writer.wait(1), Err(BackendError::Unavailable("the disk is full"))));
        assert!(!writer.is_saturated());
        for record in 2..=200 {
            writer.write(vec![message(record)], u64::from(record)).unwrap();
        }
        assert!(writer.is_saturated(), "somebody should stop feeding it");
        may_have(1 << 30);
        writer.wait(200).unwrap();
        assert!(!writer.is_saturated());
        let count = "SELECT count(*) FROM tbl_ssshout WHERE length(var_shouted) = 10000";
        let count: u32 = disk.lock().connection.query_row(count, [], |row| row.get(0)).unwrap();
        assert_eq!((count, *writer.durable().borrow()), (200, 200));
    }
}
