//! The machine as openraft sees it: entries in, replies out, snapshots both ways.
//!
//! Owns the one copy of the agreed state and who may look at it when. Never holds a business rule: what a command
//! means is the machine's matter.

mod backlog;
mod log_bytes;
mod snapshot_data;
mod snapshot_file;
mod snapshot_inbox;

use std::{
    io,
    path::Path,
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
    vec,
};

use bytes::Bytes;
use futures::{FutureExt, Stream, StreamExt};
use loop_proto::v1;
use openraft::{
    EntryPayload, OptionalSend, RaftSnapshotBuilder,
    storage::{ApplyResponder, EntryResponder, RaftStateMachine},
};
use parking_lot::{Mutex, RwLock};
use tokio::{
    sync::{Notify, watch},
    time::Instant,
};

pub use self::{
    snapshot_data::{Snapshot, SnapshotData},
    snapshot_inbox::{Incoming, SnapshotInbox},
};

use self::{
    backlog::{Backlog, Effect},
    log_bytes::LogBytes,
    snapshot_file::SnapshotFile,
};
use crate::{
    log_store::{
        Sink,
        disk::{Dir, RealDir},
    },
    machine::{
        self, Event, HubState, UnknownCommand, level,
        snapshot::{self, BadSnapshot},
    },
    raft_types::{Entry, HubRaft, LogId, Reply, SnapshotMeta, StoredMembership},
};

/// Most entries applied under one lock: readers wait no longer than these take.
pub const BATCH_MAX: usize = 256;
/// After so long no more are applied under it. They usually take less, but after a snapshot each copies the parts of a large state that
/// it changes.
pub const LOCKED_MAX: Duration = Duration::from_millis(1);

/// Told what was applied, in order, without the state's lock being held. Must not block: it is in the way of every
/// commit.
pub trait ApplySink: Send + Sync {
    /// These events happened; the state now includes everything up to `applied_index`. Before whoever proposed it
    /// is answered. Also called without events, for entries that are no commands or changed nothing.
    fn applied(&self, events: &[Event], applied_index: u64);
    /// The state's digest after an entry at which hubs compare their states.
    fn digested(&self, _index: u64, _digest: u32) {}
    /// This encoded command is about to be applied to the state, whose lock is held. Only a simulation listens.
    fn applying(&self, _state: &HubState, _command: &[u8]) {}
    /// What the state is after each entry, before anybody else sees it; nobody listens but a simulation. The state's
    /// lock is held.
    fn stepped(&self, _state: &HubState, _applied_index: u64) {}
    /// The state was replaced by a snapshot up to `applied_index`: what was derived from it must be read again.
    fn replaced(&self, applied_index: u64);
}

/// What openraft drives. One for each node.
pub struct StateMachine {
    shared: Arc<RwLock<Held>>,
    applied: watch::Sender<u64>,
    sink: Arc<dyn ApplySink>,
    snapshots: Arc<SnapshotFile>,
    inbox: SnapshotInbox,
    log_bytes: LogBytes,
    is_snapshot_wanted: Arc<AtomicBool>,
    work: Sink,
    known: u32,
    /// Empty between batches. Room for hundreds of answers is new memory each time, which costs more than they do.
    room: (Vec<Event>, Vec<Answer>),
}

/// The state with the position it is at.
#[derive(Clone)]
struct Held {
    hub: HubState,
    last_applied: Option<LogId>,
    membership: StoredMembership,
    /// Shared, so that the copy for a snapshot costs nothing.
    backlog: Arc<Mutex<Backlog>>,
}

impl Held {
    /// As of a snapshot.
    fn read(snapshot: &Snapshot, known: u32) -> Result<Self, BadSnapshot> {
        let Snapshot { meta, snapshot: data } = snapshot.clone();
        let hub = snapshot::read(&mut data.reader(), data.size(), known)?;
        let backlog =
            Arc::new(Backlog::after(meta.last_log_id.map_or(0, |id| id.index()), hub.now().0).into());
        Ok(Self { hub, last_applied: meta.last_log_id, membership: meta.last_membership, backlog })
    }

    fn meta(&self) -> SnapshotMeta {
        SnapshotMeta { last_log_id: self.last_applied, last_membership: self.membership.clone() }
    }

    fn index(&self) -> u64 {
        self.last_applied.map_or(0, |id| id.index())
    }
}

/// Looks at the state. Clones look at the same one.
#[derive(Clone)]
pub struct StateReader {
    shared: Arc<RwLock<Held>>,
    applied: watch::Receiver<u64>,
}

/// The state machine is gone: the node has stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("this hub's state machine has stopped")]
pub struct Stopped;

impl StateReader {
    /// Runs `look` on the state. Applying waits meanwhile, so it should be short; it must not call this again.
    pub fn read<R>(&self, look: impl FnOnce(&HubState) -> R) -> R {
        look(&self.shared.read().hub)
    }

    /// A copy of the state, which shares with the original what can be shared, and the newest Raft entry it includes.
    pub fn copy(&self) -> (HubState, u64) {
        let held = self.shared.read();
        (held.hub.clone(), held.index())
    }

    /// The same with all that the archive notes of that entry.
    pub fn copy_with_position(&self) -> (HubState, v1::LogPosition) {
        let held = self.shared.read();
        (held.hub.clone(), held.backlog.lock().end)
    }

    /// That position alone.
    pub fn position(&self) -> v1::LogPosition {
        self.shared.read().backlog.lock().end
    }

    /// The last entry that may have changed which forums and files belong in the archive.
    pub fn placed_index(&self) -> u64 {
        self.shared.read().backlog.lock().placed_index
    }

    /// The commands of the entries between these two, with empty ones for entries that have none. `None`: they are no longer kept, or
    /// `after` is of another history. They are kept only while the archive is on.
    pub fn commands_between(&self, after: &v1::LogPosition, through: u64) -> Option<Vec<Bytes>> {
        self.shared.read().backlog.lock().between(after, through)
    }

    /// The newest Raft entry the state includes; 0 if none, or only the first.
    pub fn applied_index(&self) -> u64 {
        *self.applied.borrow()
    }

    /// Returns when the state includes entry `index`.
    pub async fn wait_applied(&self, index: u64) -> Result<(), Stopped> {
        // Mostly it does, and whoever only looks need not be counted among those who wait.
        if self.applied_index() >= index {
            return Ok(());
        }
        let mut applied = self.applied.clone();
        applied.wait_for(|applied| *applied >= index).await.map(drop).map_err(|_| Stopped)
    }

    /// Returns when everybody who is told what is applied has heard all that the state includes now: the state shows it a moment
    /// before.
    pub async fn wait_told(&self) -> Result<(), Stopped> {
        let index = self.shared.read().index();
        self.wait_applied(index).await
    }

    /// The newest applied membership of the hub group.
    pub fn membership(&self) -> StoredMembership {
        self.shared.read().membership.clone()
    }
}

/// Opens the state as of the newest snapshot in `snapshot_dir`, or `initial` if there is none. The log after it is
/// applied again by Raft.
pub fn open(
    snapshot_dir: &Path,
    sink: Arc<dyn ApplySink>,
    initial: HubState,
) -> io::Result<(StateMachine, StateReader)> {
    let dir = RealDir::open(snapshot_dir).map_err(|error| {
        io::Error::new(
            error.kind(),
            format!("cannot open the snapshots in {}: {error}", snapshot_dir.display()),
        )
    })?;
    open_on(Arc::new(dir), Sink::Thread, sink, initial, level::KNOWN)
}

/// As [`open`], on the given disk. With [`Sink::Thread`], encoding and writing snapshots happens on a thread for such
/// work; else on the calling task, as a simulation needs it. What came with feature levels above `known` is not known here.
pub fn open_on(
    dir: Arc<dyn Dir>,
    work: Sink,
    sink: Arc<dyn ApplySink>,
    initial: HubState,
    known: u32,
) -> io::Result<(StateMachine, StateReader)> {
    let restored = Restored::open(dir, work, initial, known)?;
    let reader = restored.reader.clone();
    Ok((restored.into_machine(sink), reader))
}

/// Writes the first snapshot of an empty folder, for the recovery of a stopped hub.
pub fn write_snapshot(snapshot_dir: &Path, meta: SnapshotMeta, state: &HubState) -> io::Result<()> {
    let file = SnapshotFile::open(Arc::new(RealDir::open(snapshot_dir)?))?;
    file.build(meta, |out| snapshot::write(state, out)).map(drop)
}

/// The state as of the newest snapshot, before anything is applied. It lets a sink that reads the state be built before the
/// machine that calls it.
pub struct Restored {
    /// Reads this state, and later the machine's.
    pub reader: StateReader,
    /// Once it is set, the next snapshot that is triggered is built, however little has changed.
    pub is_snapshot_wanted: Arc<AtomicBool>,
    applied: watch::Sender<u64>,
    snapshots: Arc<SnapshotFile>,
    inbox: SnapshotInbox,
    work: Sink,
    known: u32,
}

impl Restored {
    /// The first half of [`open_on`].
    pub fn open(dir: Arc<dyn Dir>, work: Sink, initial: HubState, known: u32) -> io::Result<Self> {
        let inbox = SnapshotInbox::new(dir.clone(), work);
        let snapshots = Arc::new(SnapshotFile::open(dir)?);
        let held = match snapshots.current() {
            None => Held {
                hub: initial,
                last_applied: None,
                membership: StoredMembership::default(),
                backlog: Arc::default(),
            },
            Some(current) => {
                Held::read(&current, known).map_err(|error| match error.is_for_another_version() {
                    // Replaced, it would come back as the same version and be no better off.
                    true => io::Error::new(io::ErrorKind::Unsupported, error),
                    false => snapshots.unusable(error),
                })?
            }
        };
        let (applied, watching) = watch::channel(held.index());
        let reader = StateReader { shared: Arc::new(RwLock::new(held)), applied: watching };
        Ok(Self { reader, is_snapshot_wanted: Arc::default(), applied, snapshots, inbox, work, known })
    }

    /// Where snapshots from a leader will come in.
    pub fn inbox(&self) -> SnapshotInbox {
        self.inbox.clone()
    }

    /// Returns the means to check the snapshot's file while the hub runs.
    pub fn snapshot_check(&self) -> SnapshotCheck {
        SnapshotCheck { file: Arc::downgrade(&self.snapshots), work: self.work }
    }

    /// The machine that continues from this state, and reports to `sink`.
    pub fn into_machine(self, sink: Arc<dyn ApplySink>) -> StateMachine {
        let Self { reader, is_snapshot_wanted, applied, snapshots, inbox, work, known } = self;
        let (log_bytes, room) = Default::default();
        StateMachine {
            shared: reader.shared,
            applied,
            sink,
            snapshots,
            inbox,
            log_bytes,
            is_snapshot_wanted,
            work,
            known,
            room,
        }
    }
}

/// Checks the file of the newest snapshot. It keeps nothing open.
#[derive(Clone)]
pub struct SnapshotCheck {
    file: Weak<SnapshotFile>,
    work: Sink,
}

impl SnapshotCheck {
    /// Fails if the hub could not start from the file.
    pub async fn verify(&self) -> io::Result<()> {
        let Some(file) = self.file.upgrade() else { return Ok(()) };
        self.work.run(move || file.verify()).await?
    }

    /// Returns whether the folder and the file still have their names. This does not read the file.
    pub async fn is_in_place(&self) -> io::Result<bool> {
        let Some(file) = self.file.upgrade() else { return Ok(true) };
        self.work.run(move || file.is_in_place()).await
    }

    /// Makes the folder and its lock again if they are gone, and returns whether that was so.
    pub async fn mend_folder(&self) -> io::Result<bool> {
        let Some(file) = self.file.upgrade() else { return Ok(false) };
        self.work.run(move || file.mend_folder()).await?
    }

    /// Fails if a new snapshot could not be written. Raft would stop the hub for that.
    pub async fn try_writing(&self) -> io::Result<()> {
        let Some(file) = self.file.upgrade() else { return Ok(()) };
        self.work.run(move || file.try_writing()).await?
    }
}

type Answer = (ApplyResponder<HubRaft>, Reply);

impl StateMachine {
    /// Notified when so much was applied since the last snapshot that another one is due, however few entries it was.
    pub fn snapshot_due(&self) -> Arc<Notify> {
        self.log_bytes.many()
    }

    /// Where snapshots from a leader come in.
    pub fn inbox(&self) -> SnapshotInbox {
        self.inbox.clone()
    }

    /// Applies entries. Stops before a command that is not known.
    fn apply_batch(&mut self, batch: Vec<EntryResponder<HubRaft>>) -> io::Result<()> {
        let mut batch = batch.into_iter();
        while !batch.as_slice().is_empty() {
            self.apply_some(&mut batch)?;
        }
        Ok(())
    }

    /// Applies as many of them as one lock may take, then tells everyone.
    fn apply_some(&mut self, batch: &mut vec::IntoIter<EntryResponder<HubRaft>>) -> io::Result<()> {
        let mut stopped = Ok(());
        let (mut events, mut answers) = std::mem::take(&mut self.room);
        let mut bytes = 0;
        let mut held = self.shared.write();
        let locked_at = Instant::now();
        for (entry, responder) in batch {
            if let EntryPayload::Normal(proposal) = &entry.payload {
                bytes += log_bytes::of_entry(proposal.0.len());
                self.sink.applying(&held.hub, &proposal.0);
            }
            let reply = match apply_entry(&mut held, entry, self.known, &mut events) {
                Ok(reply) => reply,
                Err(unknown) => {
                    stopped = Err(io::Error::new(io::ErrorKind::Unsupported, unknown));
                    break;
                }
            };
            self.sink.stepped(&held.hub, held.index());
            answers.extend(responder.map(|responder| (responder, reply)));
            if locked_at.elapsed() >= LOCKED_MAX {
                break;
            }
        }
        let applied = held.index();
        drop(held);
        self.log_bytes.add(bytes, self.snapshots.size());
        // In this order, so that whoever is answered finds it in the feed and in every read.
        self.sink.applied(&events, applied);
        self.applied.send_replace(applied);
        answers.drain(..).for_each(|(responder, reply)| responder.send(reply));
        events.clear();
        self.room = (events, answers);
        if stopped.is_ok() && is_compared(applied) {
            // Nobody else changes the state, and whoever looks at it need not wait.
            let digest = snapshot::digest(&self.shared.read().hub, applied);
            self.sink.digested(applied, digest);
        }
        stopped
    }
}

/// Whether hubs compare their states after this entry.
const fn is_compared(index: u64) -> bool {
    index.is_multiple_of(snapshot::COMPARED_EVERY)
}

fn apply_entry(
    held: &mut Held,
    entry: Entry,
    known: u32,
    events: &mut Vec<Event>,
) -> Result<Reply, UnknownCommand> {
    let (mut encoded, mut effect) = (Bytes::new(), Effect::Idle);
    let reply = match entry.payload {
        EntryPayload::Blank => Reply::default(),
        EntryPayload::Membership(membership) => {
            held.membership = StoredMembership::new(Some(entry.log_id), membership);
            Reply::default()
        }
        EntryPayload::Normal(proposal) => {
            let command = machine::read_command(proposal.0.clone(), known)?;
            (encoded, effect) = (proposal.0, Effect::of(&command));
            let applied = machine::apply_command(&mut held.hub, command);
            events.extend(applied.events);
            Reply(applied.outcome)
        }
    };
    held.last_applied = Some(entry.log_id);
    held.backlog.lock().follow(&held.hub, held.index(), encoded, effect);
    Ok(reply)
}

impl RaftStateMachine<HubRaft> for StateMachine {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        let held = self.shared.read();
        Ok((held.last_applied, held.membership.clone()))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<HubRaft>, io::Error>> + Unpin + OptionalSend,
    {
        while let Some(first) = entries.next().await {
            let mut batch = vec![first?];
            let mut failed = None;
            while batch.len() < BATCH_MAX
                && batch.last().is_some_and(|(entry, _)| !is_compared(entry.log_id.index()))
                && let Some(Some(item)) = entries.next().now_or_never()
            {
                match item {
                    Ok(item) => batch.push(item),
                    Err(error) => {
                        failed = Some(error);
                        break;
                    }
                }
            }
            let is_full = batch.len() == BATCH_MAX;
            self.apply_batch(batch)?;
            if let Some(error) = failed {
                return Err(error);
            }
            // openraft has read all entries beforehand, so a long backlog would never let other tasks run.
            if is_full {
                tokio::task::yield_now().await;
            }
        }
        Ok(())
    }

    async fn try_create_snapshot_builder(&mut self, force: bool) -> Option<SnapshotBuilder> {
        let is_wanted = self.is_snapshot_wanted.swap(false, Ordering::Relaxed);
        let is_due = force || is_wanted || self.log_bytes.are_worth_another(self.snapshots.size());
        if is_due { Some(self.get_snapshot_builder().await) } else { None }
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        let held = self.shared.read().clone();
        self.log_bytes.begin_anew();
        SnapshotBuilder { held: Some(held), snapshots: self.snapshots.clone(), work: self.work }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, data: SnapshotData) -> Result<(), io::Error> {
        let (snapshots, known) = (self.snapshots.clone(), self.known);
        let snapshot = Snapshot { meta: meta.clone(), snapshot: data };
        let job = move || {
            // Read before it is the current one: a bad one must not replace a good one.
            let held = Held::read(&snapshot, known).map_err(|error| {
                io::Error::new(
                    io::ErrorKind::InvalidData,
                    format!("cannot use the leader's snapshot: {error}"),
                )
            })?;
            snapshots.adopt(snapshot)?;
            io::Result::Ok(held)
        };
        let held = self.work.run(job).await??;
        self.log_bytes.begin_anew();
        let applied = held.index();
        let old = std::mem::replace(&mut *self.shared.write(), held);
        self.sink.replaced(applied);
        self.applied.send_replace(applied);
        // A large state takes long to take apart; nobody waits for it.
        self.work.run(move || drop(old)).await
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot>, io::Error> {
        Ok(self.snapshots.current())
    }
}

/// Makes a snapshot of the state as it was when this was made.
pub struct SnapshotBuilder {
    held: Option<Held>,
    snapshots: Arc<SnapshotFile>,
    work: Sink,
}

impl RaftSnapshotBuilder<HubRaft> for SnapshotBuilder {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(&mut self) -> Result<Snapshot, io::Error> {
        let held = self.held.take().ok_or_else(|| io::Error::other("a builder builds one snapshot"))?;
        let snapshots = self.snapshots.clone();
        let job = move || snapshots.build(held.meta(), |out| snapshot::write(&held.hub, out));
        self.work.run(job).await?
    }
}
