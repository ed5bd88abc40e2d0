//! The one that writes: a thread; what was queued while it was on the disk goes into its next transaction together.
//!
//! Or nobody by itself, for a simulation: the same queue and the same transactions, made when the owner says so.

use std::{
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering},
        mpsc::{RecvTimeoutError, SyncSender, TrySendError, sync_channel},
    },
    thread::JoinHandle,
    time::Duration,
};

use loop_proto::breakage::Bug;
use parking_lot::{Condvar, Mutex};
use rusqlite::{Connection, TransactionBehavior};
use tokio::sync::watch;

use super::{
    change::Change,
    disk::{Disk, Job, Message, Progress, QUEUE_BATCHES, Shared, write_group},
    error::{NO_ROOM, failed},
    free_pages::{Pages, Reclaimer},
    joining, schema, upgrade,
};
use crate::BackendError;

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

/// Somebody who waits for a long job is told so often that it goes on.
const TICK_EVERY: Duration = Duration::from_millis(100);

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
            may_gather: AtomicBool::new(false),
            queued: AtomicUsize::new(0),
            queued_through: AtomicU64::new(cursor),
            slack_bytes: AtomicU64::new(u64::MAX),
            used_bytes: AtomicU64::new(Pages::of(&connection).map_err(failed)?.used_bytes()),
        });
        let has_discards = joining::has_discards(&connection).map_err(failed)?;
        let disk = Disk {
            connection,
            batches,
            unwritten: None,
            held: None,
            has_discards,
            owes_discards: false,
            rebuilds_index: false,
            index_rests: 0,
            is_busy: false,
            gathers: false,
            reclaimer: Reclaimer::default(),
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
        if Bug::CursorBeforeData.is_on() {
            self.write_beside(&[], through)?;
        }
        if Bug::FactsWithoutCursor.is_on() {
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
        self.run_alone(|connection| in_transaction(connection, work), tick)
    }

    /// The same without a transaction.
    pub fn run_alone<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Connection) -> Result<T, BackendError> + Send + 'static,
        tick: &dyn Fn(),
    ) -> Result<T, BackendError> {
        let (done, result) = sync_channel(1);
        self.queue_job(Box::new(move |connection| match work(connection) {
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

    /// How large the log and the free pages may each stay.
    pub fn slack(&self) -> u64 {
        self.shared.slack_bytes.load(Ordering::Relaxed)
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

    /// Lets the thread gather larger transactions while it is busy.
    pub fn allow_gathering(&self) {
        self.shared.may_gather.store(true, Ordering::Relaxed);
    }

    /// Sets how large the log and the free pages may each stay.
    pub fn set_slack(&self, bytes: u64) {
        self.shared.slack_bytes.store(bytes, Ordering::Relaxed);
    }

    /// Bytes of the database's pages that hold data.
    pub fn used_bytes(&self) -> u64 {
        self.shared.used_bytes.load(Ordering::Relaxed)
    }

    /// The newest record that was queued.
    pub fn queued_through(&self) -> u64 {
        self.shared.queued_through.load(Ordering::Relaxed)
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

/// Opens the one connection that writes, and brings the tables up to date.
pub fn connect(path: &Path, mode: WriteMode) -> Result<Connection, BackendError> {
    let mut connection = Connection::open(path).map_err(failed)?;
    upgrade::note_format_1(&connection).map_err(failed)?;
    schema::prepare(&mut connection)?;
    if mode == WriteMode::WhenTold {
        connection.pragma_update(None, "synchronous", "OFF").map_err(failed)?;
    }
    Ok(connection)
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

#[cfg(test)]
mod tests {
    use loop_proto::v1;

    use super::*;

    fn message(id: u32) -> Change {
        let text = "x".repeat(10_000);
        Change::Message(v1::MessageStored { id, forum_id: 178, text, ..Default::default() })
    }

    #[test]
    fn a_job_after_a_large_transaction_has_the_small_page_cache() {
        let dir = tempfile::tempdir().unwrap();
        let connection = connect(&dir.path().join("x.sqlite3"), WriteMode::WhenTold).unwrap();
        let cache_size = |connection: &Connection| {
            connection.pragma_query_value(None, "cache_size", |row| row.get::<_, i32>(0)).map_err(failed)
        };
        let small = cache_size(&connection).unwrap();

        let writer = Writer::start(connection, 0, WriteMode::WhenTold).unwrap();
        writer.write((1..=200).map(message).collect(), 1).unwrap();
        assert_eq!(writer.run(cache_size).unwrap(), small);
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
