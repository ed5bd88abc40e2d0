//! The duty that knows whether this hub could start again. It reads what a start would read, writes again from memory what is missing or
//! damaged, and reports the rest in the status.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures::future::{BoxFuture, join};
use loop_hub_consensus::{
    duties::{self, Failure, Work},
    log::AgreedLog,
    membership::Folder,
    raft::{OWN_FILES, RaftFiles},
};
use loop_hub_ops::health::{Health, WRITTEN_AGAIN};
use loop_hub_recovery::log_check::LogCheck;
use loop_proto::problems::Urgency;
use loop_raft_store::log_store::{Sink, check::CopyReader};
use tokio::time::{Instant, sleep, timeout};

use super::{device_papers::DevicePapers, parts::Parts, small_files::SmallFiles};

/// Deleted files and the small ones are looked at this often, which costs a few system calls.
const GLANCE_EVERY: Duration = Duration::from_secs(10);

/// The pause after a pass is at least this many times as long as the pass, so that an idle hub with a large log stays idle.
const PAUSE_FACTOR: u32 = 5000;
const PAUSE_MAX: Duration = Duration::from_secs(24 * 3600);
/// Damage that could not be repaired is tried again much sooner, because a crash meanwhile would cost the state.
const RETRY_FACTOR: u32 = 20;
const RETRY_MIN: Duration = Duration::from_secs(10);
const RETRY_MAX: Duration = Duration::from_secs(300);

/// These two and the other waits of a stop must fit into the 90 seconds that the package's unit allows.
const CHECKED_WITHIN: Duration = Duration::from_secs(15);
/// A stop in the middle of a repair would lose data for certain, so it waits this much longer.
const REPAIRED_WITHIN: Duration = Duration::from_secs(60);

/// All files that the hub itself writes into its data folder. Its anchor checks its own.
pub struct OwnFiles {
    raft_files: RaftFiles,
    identity: Arc<Folder>,
    small_files: Arc<SmallFiles>,
    papers: Arc<DevicePapers>,
    log: AgreedLog,
    health: Arc<Health>,
    sink: Sink,
    is_repairing: AtomicBool,
}

/// What one pass has come across.
#[derive(Default)]
struct Findings {
    repaired: Vec<String>,
    /// This is the first failure. The steps are ordered so that it is the worst, or the cause of the others.
    failure: Option<Failure>,
}

impl Findings {
    /// Notes the outcome for something that a start needs. `Ok(true)` means that it was damaged, and is repaired.
    fn note(&mut self, name: &str, mended: io::Result<bool>) {
        match mended {
            Ok(false) => {}
            Ok(true) => {
                tracing::error!(
                    file = name,
                    "a file of this hub was damaged, and has been written again from memory: check the disk"
                );
                self.repaired.push(format!("the {name} {WRITTEN_AGAIN}"));
            }
            Err(error) => self.fail(unrepaired(name, &error.to_string())),
        }
    }

    /// Does the same for a file that the hub can start without.
    fn note_optional(&mut self, name: &str, mended: io::Result<bool>) {
        match mended {
            Err(error) => self.fail(Failure::alarm(
                Urgency::NotUrgent,
                format!("the hub's {name} is damaged, and cannot be written again ({error}): check its disk"),
            )),
            mended => self.note(name, mended),
        }
    }

    fn fail(&mut self, failure: Failure) {
        self.failure.get_or_insert(failure);
    }
}

fn unrepaired(name: &str, why: &str) -> Failure {
    let sentence = format!(
        "the hub's {name} is damaged or cannot be read, so the hub could not start from it: {why}. Do not stop the hub: run \
         `hubctl backup DIR`, and check its disk"
    );
    Failure::alarm(Urgency::Urgent, sentence)
}

impl OwnFiles {
    /// Gathers the files of a hub that has opened its data.
    pub fn new(hub: &Parts, small_files: SmallFiles) -> Arc<Self> {
        let new_check = |program| {
            Arc::new(LogCheck::new(program, &hub.config.data_dir, hub.config.min_free_bytes))
                as Arc<dyn CopyReader>
        };
        Arc::new(Self {
            raft_files: RaftFiles {
                scrubber: hub.scrubber.clone(),
                raft: hub.raft.clone(),
                log: hub.log.clone(),
                copies: hub.env.helper().map(new_check),
            },
            identity: hub.folder.clone(),
            small_files: Arc::new(small_files),
            papers: hub.device_papers.clone(),
            log: hub.log.clone(),
            health: hub.health.clone(),
            sink: hub.env.sink(),
            is_repairing: AtomicBool::new(false),
        })
    }

    /// Runs the duty for as long as the hub does.
    pub async fn run(self: Arc<Self>) {
        let files = &*self;
        let new_work = || Box::new(Passes { files, pause: OWN_FILES.every }) as Box<dyn Work + '_>;
        join(duties::run(&OWN_FILES, &self.log, &self.raft_files.raft, &new_work), self.watch()).await;
    }

    /// Repairs the files from the state in memory, which is gone after the stop.
    pub async fn check_before_stop(&self) {
        let mut pass = std::pin::pin!(self.log.duties().run_now(OWN_FILES.name));
        let mut ended = timeout(CHECKED_WITHIN, &mut pass).await;
        if ended.is_err() && self.is_repairing.load(Ordering::Relaxed) {
            tracing::warn!("the hub stops once it has written its damaged files again");
            ended = timeout(REPAIRED_WITHIN, pass).await;
        }
        match ended {
            Ok(Some(outcome)) if outcome.is_failing => tracing::error!("{}", outcome.error),
            Ok(_) => {}
            Err(_) => tracing::warn!("the hub stops before it has finished checking its files"),
        }
    }

    /// Asks for a pass as soon as a glance shows damage. Writes into a deleted log would be lost by a crash, and `hubctl` cannot ask for
    /// a pass while its token or address is damaged.
    async fn watch(&self) {
        // Nobody deletes the files of a simulated hub while it runs.
        if self.sink != Sink::Thread {
            return;
        }
        let mut was_damaged = false;
        loop {
            self.report_undone_edits().await;
            sleep(GLANCE_EVERY).await;
            let mut is_damaged = self.shows_damage().await;
            // The duty itself repeats a repair that has failed.
            if is_damaged && !was_damaged {
                is_damaged =
                    self.log.duties().run_now(OWN_FILES.name).await.is_some_and(|pass| pass.is_failing);
            }
            was_damaged = is_damaged;
        }
    }

    async fn report_undone_edits(&self) {
        let small_files = self.small_files.clone();
        if let Ok(note) = self.sink.run(move || small_files.note_on_undone()).await {
            self.health.set_note_on_undone_edits(note);
        }
    }

    async fn shows_damage(&self) -> bool {
        let identity = self.identity.clone();
        let small_files = self.small_files.clone();
        let are_intact = self.sink.run(move || identity.is_intact() && small_files.are_intact()).await;
        matches!(are_intact, Ok(false)) || matches!(self.raft_files.is_any_missing().await, Ok(true))
    }

    async fn check_and_repair(&self) -> Result<(), Failure> {
        let mut findings = Findings::default();
        self.mend_folders(&mut findings).await;
        self.mend_small_files(&mut findings).await;
        self.mend_snapshot_and_log(&mut findings).await;
        if self.sink == Sink::Thread {
            self.report_undone_edits().await;
            findings.note_optional("list of devices' papers", self.papers.mend().await);
        }

        self.is_repairing.store(false, Ordering::Relaxed);
        if !findings.repaired.is_empty() {
            self.log.duties().note_finding(&OWN_FILES, findings.repaired.join("; "));
        }
        findings.failure.map_or(Ok(()), Err)
    }

    async fn mend_folders(&self, findings: &mut Findings) {
        let log_folder = self.raft_files.mend_log_folder().await;
        // Without the mark, an identity would make the folder look like that of a hub that has never written anything.
        let has_mark = log_folder.is_ok();
        findings.note("folder of the Raft log", log_folder);
        if has_mark {
            let identity = self.identity.clone();
            let mend =
                move || if identity.is_intact() { Ok(false) } else { identity.rewrite().map(|()| true) };
            findings.note("file `identity`", self.sink.run(mend).await.flatten());
        }
        findings.note("folder of the snapshot", self.raft_files.mend_snapshot_folder().await);
    }

    async fn mend_small_files(&self, findings: &mut Findings) {
        let small_files = self.small_files.clone();
        match self.sink.run(move || small_files.mend()).await {
            Ok(outcomes) => {
                for (name, outcome) in outcomes {
                    findings.note(&format!("file `{name}`"), outcome.map(|()| true));
                }
            }
            Err(error) => findings.fail(Failure::retry(error)),
        }
    }

    async fn mend_snapshot_and_log(&self, findings: &mut Findings) {
        let files = &self.raft_files;
        if !files.is_snapshot_intact().await {
            let rewritten = self.repair("snapshot", files.rewrite_snapshot()).await;
            let has_failed = rewritten.is_err();
            findings.note("snapshot", rewritten);
            // A new log would rest on the snapshot.
            if has_failed {
                return;
            }
        }
        match files.is_log_intact().await {
            Ok(true) => {}
            Ok(false) => findings.note("Raft log", self.repair("Raft log", files.rewrite_log()).await),
            Err(error) => findings.fail(Failure::retry(format!("the Raft log cannot be checked: {error}"))),
        }
    }

    /// Has the status show the damage meanwhile, because `rewrite` can take long, or wait for a leader.
    async fn repair(&self, name: &str, rewrite: impl Future<Output = io::Result<()>>) -> io::Result<bool> {
        self.is_repairing.store(true, Ordering::Relaxed);
        self.log.duties().report(&OWN_FILES, Err(unrepaired(name, "it is being written again")));
        rewrite.await.map(|()| true)
    }
}

/// The work of the duty [`OWN_FILES`].
struct Passes<'a> {
    files: &'a OwnFiles,
    pause: Duration,
}

impl Work for Passes<'_> {
    fn pass(&mut self) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(async {
            let began_at = Instant::now();
            let outcome = self.files.check_and_repair().await;
            let took = began_at.elapsed();
            self.pause = match outcome {
                Ok(()) => (took * PAUSE_FACTOR).clamp(OWN_FILES.every, PAUSE_MAX),
                Err(_) => (took * RETRY_FACTOR).clamp(RETRY_MIN, RETRY_MAX),
            };
            outcome
        })
    }

    fn pause(&self) -> Option<Duration> {
        // A tick of the wall clock would have all hubs read their disks at once.
        Some(self.pause)
    }
}
