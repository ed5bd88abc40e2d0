//! The duty that makes a hub's daily backups. `hub/backup/src/daily/` has the folder and its rules.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures::future::BoxFuture;
use loop_backup::{Daily, DailyFolder, NotMade, OwnHub, is_due};
use loop_hub_consensus::{
    duties::{Duty, Failure, RunsOn, Work},
    log::AgreedLog,
};
use loop_hub_ops::health::Health;
use loop_proto::{
    problems::{Action, Urgency},
    time::millis,
};
use loop_raft_store::machine::HubState;
use tokio::{
    sync::oneshot,
    task::spawn_blocking,
    time::{Instant, sleep},
};

use super::thread::on_own_thread;

pub(super) const BACKUPS: Duty = Duty {
    name: "backups",
    about: "makes the daily backups",
    runs_on: RunsOn::EveryHub,
    every: Duration::from_secs(60),
    patience: Duration::from_secs(24 * 3600),
    remedy: Action::BackUp,
};

/// A new server's first backup waits so long, so that it has what the operator has set up.
const FIRST_AFTER: Duration = Duration::from_secs(600);
/// Peers connect again within this time after a hub's start.
const START_AFTER: Duration = Duration::from_secs(60);
/// What only volunteers have may be out of reach at night. This pause tries every time of the day in turn.
const RETRY_AFTER: Duration = Duration::from_secs(5 * 3600);
/// The operator has been told of a full or unwritable disk, and should not wait long after they have mended it.
const RETRY_DISK_AFTER: Duration = Duration::from_secs(3600);

/// What the duty and the dashboard share.
pub(super) struct Shared {
    pub folder: DailyFolder,
    pub keep: usize,
    pub hub_id: u64,
    pub hub: OwnHub,
    pub log: AgreedLog,
    pub health: Arc<Health>,
    /// An operator has asked for a backup, so the next pass makes one even if none is due.
    pub is_asked: AtomicBool,
}

impl Shared {
    pub async fn list(self: &Arc<Self>) -> Vec<Daily> {
        let shared = self.clone();
        spawn_blocking(move || shared.folder.list()).await.unwrap_or_default()
    }
}

/// The duty's code, and what it remembers between passes.
pub(super) struct DailyWork {
    shared: Arc<Shared>,
    not_before: Instant,
    /// This is the pause after a pass that has failed to make a backup.
    retry_after: Option<Duration>,
}

impl Work for DailyWork {
    fn pass(&mut self) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(async {
            self.retry_after = None;
            let is_asked = self.shared.is_asked.swap(false, Ordering::Relaxed);
            // A new group gets its id within seconds of its start.
            while is_asked && self.shared.log.group_id() == 0 && Instant::now() < self.not_before {
                sleep(Duration::from_millis(100)).await;
            }
            let group = self.shared.log.group_id();
            // A backup of a server without its data would take the place of real ones.
            if group == 0 || self.shared.health.awaits_restore() {
                let refusal = Failure::retry("this server has no data yet: see `hubctl status`");
                return if is_asked { Err(refusal) } else { Ok(()) };
            }

            let (foreign, own): (Vec<Daily>, Vec<Daily>) =
                self.shared.list().await.into_iter().partition(|daily| daily.is_foreign(group));
            if is_asked || self.is_due(&own) {
                self.back_up(group).await?;
            }
            foreign.first().map_or(Ok(()), |daily| Err(self.foreign_backup(daily, is_asked)))
        })
    }

    fn pause(&self) -> Option<Duration> {
        self.retry_after
    }
}

impl DailyWork {
    pub fn new(shared: Arc<Shared>) -> Self {
        Self { shared, not_before: Instant::now() + START_AFTER, retry_after: None }
    }

    fn is_due(&self, own: &[Daily]) -> bool {
        let log = &self.shared.log;
        let now_ms = log.now().0;
        Instant::now() >= self.not_before
            && is_due(own, self.shared.hub_id, now_ms)
            && (!own.is_empty() || log.read(|state| wants_first_backup(state, now_ms)))
    }

    async fn back_up(&mut self, group: u64) -> Result<(), Failure> {
        let shared = self.shared.clone();
        let (mut tell, told) = oneshot::channel();
        self.retry_after = Some(RETRY_AFTER);
        on_own_thread(async move || {
            let made = tokio::select! {
                made = shared.folder.add(&shared.hub, group, shared.keep, shared.log.now().0) => made,
                // The hub stops, and its next backup removes what this one leaves.
                () = tell.closed() => return,
            };
            let _ = tell.send(made);
        })
        .map_err(Failure::retry)?;

        let dir = self.shared.folder.path().display();
        let why = match told.await.map_err(|_| Failure::retry("the backup has ended without a result"))? {
            Ok(name) => {
                tracing::info!(%dir, name, "a daily backup is made");
                self.retry_after = None;
                return Ok(());
            }
            Err(NotMade::Failed(error)) => return Err(Failure::retry(error)),
            Err(NotMade::Unwritable(error)) => error.to_string(),
            Err(NotMade::NoRoom { reserve_bytes }) => {
                format!("it would leave less than {} MiB free in {dir}", reserve_bytes >> 20)
            }
        };
        self.retry_after = Some(RETRY_DISK_AFTER);
        let sentence = format!(
            "no daily backup was made: {why}. Mend that, or name a folder on another disk with --backup-dir. If you back up from \
             another machine, give --backup-keep 0"
        );
        Err(Failure::alarm(Urgency::NotUrgent, sentence))
    }

    fn foreign_backup(&self, daily: &Daily, has_made_one: bool) -> Failure {
        let success = if has_made_one { "a new backup is made, but " } else { "" };
        let path = self.shared.folder.path().join(&daily.name);
        let sentence = format!(
            "{success}the backup {} is of another server, and is never deleted. If this server should have that data, restore it. Then move \
             that server's backups elsewhere",
            path.display()
        );
        Failure::alarm(Urgency::NotUrgent, sentence)
    }
}

/// Returns whether a server that has no backup yet has something to lose, and is no mere trial.
fn wants_first_backup(state: &HubState, now_ms: u64) -> bool {
    let founded_ms = state.peers().map(|peer| peer.registered_at.0).min();
    let has_data =
        state.forums().next().is_some() || !state.accounts().is_empty() || state.sites().all().len() > 0;
    has_data
        && !state.sites().backups().is_drill
        && founded_ms.is_some_and(|at_ms| now_ms.abs_diff(at_ms) >= millis(FIRST_AFTER))
}
