//! Carries out the hubs' orders to rid this peer's files of what was deleted, beside all else, and remembers the newest one.

use std::{
    collections::BTreeSet,
    fs,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use loop_net::private_file;
use loop_proto::backoff::Backoff;
use loop_proto::v1;
use parking_lot::Mutex;
use tokio::{sync::watch, time::sleep};
use tokio_util::task::TaskTracker;

use super::{download::CheckpointTransfer, giving::CheckpointExport, leftovers};
use crate::{
    backend::{BackendError, embedded::remove_set_aside},
    config::Config,
    php_place::DatabaseUrl,
};

/// Has the time of the newest scrub, so that a restart does not rewrite the database again.
const FILE: &str = "scrubbed";
const RETRY: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(600));

/// The scrubs of one peer.
pub struct Scrubbing {
    data_dir: PathBuf,
    order: watch::Sender<Option<v1::ScrubOrder>>,
    /// The jobs that delete published files.
    pub deletions: TaskTracker,
    as_of_ms: AtomicU64,
    /// The MySQL database that follows the log.
    following: Option<DatabaseUrl>,
    leftovers: Mutex<BTreeSet<v1::Leftover>>,
}

impl Scrubbing {
    /// Waits for orders until `transfer` ends.
    pub fn start(
        config: &Config,
        transfer: &Arc<CheckpointTransfer>,
        giving: Arc<CheckpointExport>,
    ) -> Arc<Self> {
        let data_dir = config.data_dir.clone();
        let as_of_ms = fs::read_to_string(data_dir.join(FILE)).ok().and_then(|text| text.trim().parse().ok());
        let scrubbing = Arc::new(Self {
            data_dir,
            order: watch::Sender::default(),
            deletions: TaskTracker::new(),
            as_of_ms: AtomicU64::new(as_of_ms.unwrap_or(0)),
            following: config.php().map(|(_, database)| database.clone()),
            leftovers: Mutex::default(),
        });
        scrubbing.look_for_leftovers(transfer);
        let run = scrubbing.clone().run(transfer.clone(), giving);
        transfer.jobs.spawn(transfer.ending.clone().run_until_cancelled_owned(run));
        scrubbing
    }

    /// Takes an order in the place of any that waits.
    pub fn order(&self, order: v1::ScrubOrder) {
        self.order.send_replace(Some(order));
    }

    /// The time of the newest scrub.
    pub fn as_of_ms(&self) -> u64 {
        self.as_of_ms.load(Ordering::Relaxed)
    }

    /// The kinds of its stores that no deletion reaches.
    pub fn leftovers(&self) -> BTreeSet<v1::Leftover> {
        self.leftovers.lock().clone()
    }

    async fn run(self: Arc<Self>, transfer: Arc<CheckpointTransfer>, giving: Arc<CheckpointExport>) {
        let mut orders = self.order.subscribe();
        orders.mark_changed();
        let mut pause = RETRY.first;
        while orders.changed().await.is_ok() {
            let Some(order) = *orders.borrow_and_update() else { continue };
            let _ =
                transfer.backend.durable_changed().wait_for(|cursor| *cursor >= order.through_record).await;
            match self.scrub(order, &transfer, &giving).await {
                Ok(()) => pause = RETRY.first,
                Err(why) => {
                    tracing::info!(%why, "what was deleted is still in this peer's files; trying again");
                    sleep(pause).await;
                    pause = RETRY.next(pause);
                    orders.mark_changed();
                }
            }
        }
    }

    async fn scrub(
        self: &Arc<Self>,
        order: v1::ScrubOrder,
        transfer: &Arc<CheckpointTransfer>,
        giving: &CheckpointExport,
    ) -> Result<(), BackendError> {
        if !giving.drop_idle() {
            return Err(BackendError::Unavailable("a copy is on its way to another peer"));
        }
        if !self.deletions.is_empty() {
            return Err(BackendError::Unavailable("files are being deleted"));
        }
        let (this, transfer) = (self.clone(), transfer.clone());
        let blocking = transfer.io.blocking;
        let scrub = move || {
            transfer.backend.scrub(order.through_record)?;
            if order.as_of_ms > this.as_of_ms() {
                this.finish(order.as_of_ms).map_err(|error| BackendError::Fatal(error.to_string()))?;
                this.look_for_leftovers(&transfer);
                this.as_of_ms.store(order.as_of_ms, Ordering::Relaxed);
            }
            Ok(())
        };
        blocking.run(scrub).await.unwrap_or(Err(BackendError::Unavailable("the process is ending")))
    }

    /// The hubs have said that every copy here is up to date, so a damaged database has nothing that is still needed.
    fn finish(&self, as_of_ms: u64) -> std::io::Result<()> {
        let damaged = remove_set_aside(&self.data_dir, "damaged")?;
        tracing::info!(damaged, "this peer's files have been scrubbed of what was deleted");
        private_file::replace(&self.data_dir.join(FILE), format!("{as_of_ms}\n").as_bytes())
    }

    fn look_for_leftovers(&self, transfer: &CheckpointTransfer) {
        *self.leftovers.lock() = leftovers::find(&self.data_dir, &*transfer.backend, self.following.as_ref());
    }
}
