//! Reads what this peer's next start would read, and writes again what it can. Sends nothing.
//!
//! A *quick* check runs every few seconds. It compares the small files, and notices what has vanished from the folder or returned to it.
//! A *full* check also reads the whole database, and an anchor's notes. The hubs check the rows, the images and the archive's pieces,
//! because only they know which should be there.

use std::{
    collections::BTreeSet,
    fmt::Display,
    io,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use loop_net::private_file::KeptFile;
use loop_proto::v1::{self, FolderPart};
use parking_lot::Mutex;
use tokio::{
    sync::mpsc,
    time::{Instant, sleep},
};

use super::{content::Content, download::CheckpointTransfer, outbox::Outbox};
use crate::{backend::BackendError, config::NotesCheck};

/// A peer reads these only when it starts. Their bytes are compared, because a key with a flipped bit still parses.
const SMALL_FILES: [&str; 5] = ["identity.json", "signing-key", "hubs-key", "joined-by", "scrubbed"];
/// A pause of so many times its length follows each quick check, within bounds that let hubs learn of a loss in a minute.
const PAUSE_FACTOR: u32 = 200;
const PAUSE_MIN: Duration = Duration::from_secs(5);
const PAUSE_MAX: Duration = Duration::from_secs(30);
/// The same for full checks. With this factor they stay far below a tenth of what an idle hub does anyway.
const FULL_PAUSE_FACTOR: u32 = 50_000;
const FULL_PAUSE_MIN: Duration = Duration::from_secs(3600);
const FULL_PAUSE_MAX: Duration = Duration::from_secs(7 * 86_400);
/// A hub gives its anchor only a few seconds to stop.
const BEFORE_STOP_WITHIN: Duration = Duration::from_secs(1);

/// The checks of one peer's folder.
pub struct DiskCheck {
    transfer: Arc<CheckpointTransfer>,
    small_files: [KeptFile; SMALL_FILES.len()],
    content: Content,
    notes: Option<NotesCheck>,
    /// A lost or damaged database is reported here, which makes the peer start over.
    broken: mpsc::Sender<String>,
    lacks_database: AtomicBool,
    findings: Mutex<Findings>,
    /// Only one full check runs at a time.
    turn: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct Findings {
    /// No hub has been told of these yet.
    repaired: BTreeSet<FolderPart>,
    unrepaired: BTreeSet<FolderPart>,
}

impl DiskCheck {
    /// Checks until `transfer` ends. The start must have read or made the small files.
    pub fn start(
        data_dir: &Path,
        transfer: &Arc<CheckpointTransfer>,
        content: Content,
        notes: Option<NotesCheck>,
        broken: mpsc::Sender<String>,
    ) -> Arc<Self> {
        let check = Arc::new(Self {
            transfer: Arc::clone(transfer),
            small_files: SMALL_FILES.map(|name| KeptFile::new(data_dir.join(name))),
            content,
            notes,
            broken,
            lacks_database: AtomicBool::default(),
            findings: Mutex::default(),
            turn: tokio::sync::Mutex::default(),
        });
        check.spawn(Arc::clone(&check).repeat_quick_checks());
        check.spawn(Arc::clone(&check).repeat_full_checks());
        check
    }

    /// Returns whether the database is gone, and its rows cannot be saved. The peer must not start over then.
    pub fn lacks_database(&self) -> bool {
        self.lacks_database.load(Ordering::Relaxed)
    }

    /// Returns whether there is damage that could not be repaired.
    pub fn has_unrepaired(&self) -> bool {
        !self.findings.lock().unrepaired.is_empty()
    }

    /// Runs a full check beside the connection, and answers the hub's request with this `id`.
    pub fn answer(self: &Arc<Self>, id: u64, outbox: Outbox) {
        let check = Arc::clone(self);
        self.spawn(async move {
            let damage = check.run_full().await;
            let folder = Some(check.take_report().into());
            // A closed outbox means that whoever asked is gone.
            let _ = outbox
                .send(v1::peer_to_hub::Kind::Rows(v1::RowsReply { id, folder, ..Default::default() }))
                .await;
            drop(outbox);
            check.start_over_after(damage);
        });
    }

    /// Writes again what only the memory still has. A volunteer's database is not read, because other peers have its rows.
    pub async fn before_stop(self: &Arc<Self>) {
        let check = Arc::clone(self);
        let is_anchor = self.notes.is_some();
        let run = move || if is_anchor { check.full(BEFORE_STOP_WITHIN) } else { check.quick() };
        // The backend remembers its damage, and the caller sets it aside.
        self.transfer.io.blocking.run(run).await;
    }

    fn spawn(&self, job: impl Future<Output = ()> + Send + 'static) {
        self.transfer.jobs.spawn(self.transfer.ending.clone().run_until_cancelled_owned(job));
    }

    async fn repeat_quick_checks(self: Arc<Self>) {
        let mut pause = PAUSE_MIN;
        loop {
            sleep(pause).await;
            let began_at = Instant::now();
            let check = Arc::clone(&self);
            let damage = self.transfer.io.blocking.run(move || check.quick()).await;
            self.start_over_after(damage.flatten());
            pause = (began_at.elapsed() * PAUSE_FACTOR).clamp(PAUSE_MIN, PAUSE_MAX);
        }
    }

    async fn repeat_full_checks(self: Arc<Self>) {
        let mut pause = FULL_PAUSE_MIN;
        loop {
            sleep(pause).await;
            let began_at = Instant::now();
            self.start_over_after(self.run_full().await);
            pause = (began_at.elapsed() * FULL_PAUSE_FACTOR).clamp(FULL_PAUSE_MIN, FULL_PAUSE_MAX);
        }
    }

    async fn run_full(self: &Arc<Self>) -> Option<String> {
        let _turn = self.turn.lock().await;
        let check = Arc::clone(self);
        self.transfer.io.blocking.run(move || check.full(Duration::MAX)).await.flatten()
    }

    /// Returns what is wrong with the database, if the peer cannot go on with it.
    fn quick(&self) -> Option<String> {
        self.note(FolderPart::Keys, self.repair_small_files());
        self.content.store.check_folder();
        self.note(FolderPart::Archive, self.content.archive.check_disk());

        let checked = self.transfer.backend.check_disk();
        self.lacks_database.store(matches!(checked, Err(BackendError::Unavailable(_))), Ordering::Relaxed);
        match checked {
            Err(error @ (BackendError::Fatal(_) | BackendError::Damaged(_))) => Some(error.to_string()),
            _ => None,
        }
    }

    /// Returns whether any was damaged or missing. A failure does not hold up the other files.
    fn repair_small_files(&self) -> io::Result<bool> {
        let mut outcome = Ok(false);
        for file in self.small_files.iter().filter(|file| !file.is_intact()) {
            let path = file.path().display();
            match file.rewrite() {
                Ok(()) => {
                    tracing::warn!(%path, "a file was damaged or missing, and is written again");
                    outcome = outcome.and(Ok(true));
                }
                Err(error) => outcome = Err(io::Error::other(format!("{path}: {error}"))),
            }
        }
        outcome
    }

    /// Does the same as [`Self::quick`], and more. It reads the database for no longer than `within`.
    fn full(&self, within: Duration) -> Option<String> {
        if let Some(notes) = &self.notes {
            self.note(FolderPart::Notes, notes.run());
        }
        self.content.store.save_reported();
        let damage = self.quick().or_else(|| self.read_database(within));
        if damage.is_some() {
            self.note(FolderPart::Database, Ok::<_, BackendError>(true));
        }
        damage
    }

    fn read_database(&self, within: Duration) -> Option<String> {
        match self.transfer.backend.verify(within) {
            Err(error @ BackendError::Damaged(_)) => return Some(error.to_string()),
            // A full disk and a missing database have reports of their own.
            Err(BackendError::Unavailable(_)) => {}
            verified => {
                self.note(FolderPart::SearchIndex, Ok::<_, BackendError>(matches!(verified, Ok(true))));
                self.note(FolderPart::Database, verified.map(|_| false));
            }
        }
        None
    }

    /// Notes whether a part needed a repair, or why that has failed.
    fn note(&self, part: FolderPart, outcome: Result<bool, impl Display>) {
        let mut findings = self.findings.lock();
        match outcome {
            Ok(was_damaged) => {
                findings.unrepaired.remove(&part);
                findings.repaired.extend(was_damaged.then_some(part));
            }
            Err(error) if findings.unrepaired.insert(part) => {
                tracing::error!(%error, ?part, "this peer cannot repair its folder: keep it running, and check the disk");
            }
            Err(_) => {}
        }
    }

    fn take_report(&self) -> v1::FolderReport {
        let mut findings = self.findings.lock();
        v1::FolderReport {
            repaired: std::mem::take(&mut findings.repaired).into_iter().map(i32::from).collect(),
            unrepaired: findings.unrepaired.iter().copied().map(i32::from).collect(),
        }
    }

    fn start_over_after(&self, damage: Option<String>) {
        if let Some(damage) = damage {
            // If the channel is full, the session is ending already.
            let _ = self.broken.try_send(damage);
        }
    }
}
