//! Rids this hub's files of what was deleted, once the leader has had the state's records redacted.
//!
//! The Raft log begins new files. A new snapshot takes the place of the old one and of all entries in the old files, which are then
//! deleted. The hub confirms that in the log, so after a crash it knows whether to begin again. Between scrubs, the log is
//! compacted.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures::future::BoxFuture;
use loop_proto::{
    problems::Action,
    v1::{self, erasure_step::Step},
};
use loop_raft_store::{
    adapter::{SnapshotCheck, SnapshotInbox},
    log_store::WeakLogStore,
    raft_types::HubRaft,
};
use openraft::RaftMetrics;
use tokio::time::timeout;

use super::HubRaftNode;
use crate::{
    duties::{self, Duty, Failure, RunsOn, Work},
    log::{AgreedLog, PROPOSE_WITHIN},
};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long a leader waits for followers that would otherwise need the snapshot.
const FOLLOWERS_WITHIN: Duration = Duration::from_secs(3);
/// An attempt that takes longer begins again.
const ATTEMPT_WITHIN: Duration = Duration::from_secs(600);

const PURGE: Duty = Duty {
    name: "purge",
    about: "removes deleted data from the hub's own files",
    runs_on: RunsOn::EveryHub,
    every: CHECK_INTERVAL,
    patience: Duration::from_secs(3600),
    remedy: Action::CheckErasures,
};

/// What a scrub needs of a hub's storage.
#[derive(Clone)]
pub struct Scrubber {
    pub(super) log_store: WeakLogStore,
    pub(super) inbox: SnapshotInbox,
    pub(super) snapshot: SnapshotCheck,
    pub(super) is_snapshot_wanted: Arc<AtomicBool>,
}

/// The work of the duty [`PURGE`].
struct Purge<'a> {
    scrubber: &'a Scrubber,
    hub_id: u64,
    raft: &'a HubRaftNode,
    log: &'a AgreedLog,
}

impl Work for Purge<'_> {
    fn pass(&mut self) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(self.scrubber.purge(self.hub_id, self.raft, self.log))
    }
}

impl Scrubber {
    /// Runs for as long as the hub does.
    pub async fn run(self, hub_id: u64, raft: HubRaftNode, log: AgreedLog) {
        duties::run(&PURGE, &log, &raft, &|| {
            Box::new(Purge { scrubber: &self, hub_id, raft: &raft, log: &log })
        })
        .await;
    }

    async fn purge(&self, hub_id: u64, raft: &HubRaftNode, log: &AgreedLog) -> Result<(), Failure> {
        self.compact(log).await;
        let due = log.read(|state| {
            let scrub = state.scrub().filter(|scrub| scrub.redacted)?;
            let is_done = scrub.hubs.iter().any(|hub| hub.hub_id == hub_id && hub.as_of_ms >= scrub.as_of_ms);
            (!is_done).then_some(scrub.as_of_ms)
        });
        // A hub that is replaying its log may have confirmed it further on.
        let Some(as_of_ms) = due.filter(|_| log.freshness().is_current()) else { return Ok(()) };
        self.renew_files(raft, log).await.map_err(Failure::retry)?;
        tracing::info!("the log and the snapshot have been scrubbed of what was deleted");

        let confirm = Step::Confirm(v1::ConfirmScrub { hub_id, as_of_ms });
        log.propose(confirm, PROPOSE_WITHIN).await.map_err(Failure::retry)?;
        let _ = log.fresh(log.deadline(PROPOSE_WITHIN)).await;
        Ok(())
    }

    /// Replaces the snapshot and all files of the log with new ones, which are written from the state in memory.
    pub(super) async fn renew_files(&self, raft: &HubRaftNode, log: &AgreedLog) -> Result<(), &'static str> {
        // A log that finds no room for a new file fails.
        if !log.has_disk_space() {
            return Err("the hub's disk has no room for a new snapshot");
        }
        let scrubbed = timeout(ATTEMPT_WITHIN, self.scrub(raft, log)).await;
        scrubbed.ok().flatten().ok_or("the hub has not written a new snapshot and log in time")
    }

    /// Asks Raft for a snapshot, however little has changed since the last one. Returns `None` if Raft has stopped.
    pub(super) async fn ask_for_snapshot(&self, raft: &HubRaftNode) -> Option<()> {
        self.is_snapshot_wanted.store(true, Ordering::Relaxed);
        raft.trigger().snapshot().await.ok()
    }

    /// One that has begun is finished whatever the disk has left, because that frees space.
    async fn compact(&self, log: &AgreedLog) {
        // Until the level rises, a hub may go back to a release that would not find the log's new files.
        let may_begin = log.has_served_level() && log.has_disk_space();
        while let Some(log_store) = self.log_store.upgrade()
            && log_store.compact(may_begin).await
        {}
    }

    /// `None`: Raft or its log has stopped.
    async fn scrub(&self, raft: &HubRaftNode, log: &AgreedLog) -> Option<()> {
        let last_old = self.log_store.upgrade()?.rotate().await.ok()?.saturating_sub(1);
        log.state().wait_applied(last_old).await.ok()?;
        let index = log.state().applied_index();
        let has_snapshot =
            move |metrics: &RaftMetrics<HubRaft>| metrics.snapshot.is_some_and(|id| id.index() >= index);
        // Raft ignores the trigger while it builds an earlier snapshot.
        loop {
            self.ask_for_snapshot(raft).await?;
            if raft.wait(Some(CHECK_INTERVAL)).metrics(has_snapshot, "a snapshot").await.is_ok() {
                break;
            }
        }
        self.is_snapshot_wanted.store(false, Ordering::Relaxed);
        self.inbox.discard_before(index);

        let is_replicated = move |metrics: &RaftMetrics<HubRaft>| {
            let mut matched = metrics.replication.iter().flat_map(|all| all.values());
            matched.all(|id| id.is_some_and(|id| id.index() >= index))
        };
        let _ = raft.wait(Some(FOLLOWERS_WITHIN)).metrics(is_replicated, "the followers").await;
        raft.trigger().purge_log(index).await.ok()?;
        let is_purged =
            move |metrics: &RaftMetrics<HubRaft>| metrics.purged.is_some_and(|id| id.index() >= index);
        raft.wait(Some(ATTEMPT_WITHIN)).metrics(is_purged, "the purge").await.ok()?;
        self.log_store.upgrade()?.release().await.ok()
    }
}
