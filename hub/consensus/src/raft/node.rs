//! This hub's Raft node: its configuration, and the log and snapshots it opens.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use loop_proto::{
    hub_folder::{LOG_FOLDER, SNAPSHOT_FOLDER},
    v1::{KeptLog, StateDigest},
};
use loop_raft_store::{
    adapter::{ApplySink, Restored, SnapshotInbox, StateReader},
    log_store::{self, LogEnd, LogStore, LogStoreConfig, REPLACE, disk::Dir},
    machine::{Event, HubState, bounds::Bounds},
    raft_node::{self, HubRaftNode},
};
use openraft::{Config, SnapshotPolicy, async_runtime::watch::WatchReceiver};
use tokio::sync::Notify;

use super::{client::HubTransport, timing::RaftTiming, voter_logs::VoterLogs};
use crate::{
    config::ConsensusConfig,
    environment::Environment,
    group::{Group, OwnLog},
};

/// Opens the folder of the log, for this process alone.
pub fn open_log_dir(config: &ConsensusConfig, env: &Environment) -> io::Result<Arc<dyn Dir>> {
    open_dir(env, &log_path(config), "the log")
}

fn log_path(config: &ConsensusConfig) -> PathBuf {
    config.data_dir.join(LOG_FOLDER)
}

/// The log and the newest snapshot, opened before Raft starts on them.
pub struct Storage {
    restored: Restored,
    log: LogStore,
}

impl Storage {
    /// Opens both, and caches at most `cache_bytes` of the newest entries.
    pub fn open(
        config: &ConsensusConfig,
        env: &Environment,
        log_dir: Arc<dyn Dir>,
        cache_bytes: usize,
    ) -> io::Result<Self> {
        let dir = open_dir(env, &config.data_dir.join(SNAPSHOT_FOLDER), "the snapshots")?;
        let restored = Restored::open(dir, env.sink(), HubState::new(Bounds::STANDARD), config.known_level)?;
        let mut log_config = LogStoreConfig::new(log_path(config), config.log_engine);
        log_config.cache_bytes = log_config.cache_bytes.min(cache_bytes);
        let log = log_store::open_on(log_config, log_dir, env.sink()).map_err(io::Error::other)?;
        Ok(Self { restored, log })
    }

    /// The state, now and after Raft has started.
    pub fn state(&self) -> StateReader {
        self.restored.reader.clone()
    }

    /// What scrubs both.
    pub fn scrubber(&self) -> super::Scrubber {
        let (log_store, inbox) = (self.log.downgrade(), self.restored.inbox());
        let snapshot = self.restored.snapshot_check();
        super::Scrubber {
            log_store,
            inbox,
            snapshot,
            is_snapshot_wanted: self.restored.is_snapshot_wanted.clone(),
        }
    }

    /// How far the log reaches, for the other hubs to remember. `life` differs after each start.
    pub fn own_log(&self, folder_id: u64, life: u64) -> OwnLog {
        let (end, applied) = (self.log.end(), self.state());
        OwnLog {
            began: KeptLog { folder_id, life, through: end.synced().max(applied.applied_index()) },
            through: Box::new(move || end.synced().min(applied.applied_index())),
        }
    }
}

/// Starts Raft. Also says where snapshots from a leader come in, what this hub has on its disk, and what its voters have on theirs.
pub async fn start(
    config: &ConsensusConfig,
    env: &Environment,
    Storage { restored, log }: Storage,
    group: Arc<Group>,
    sink: Arc<dyn ApplySink>,
) -> io::Result<(HubRaftNode, SnapshotInbox, LogEnd, Arc<VoterLogs>)> {
    let missing_snapshot = (log.first_index() > restored.reader.applied_index() + 1).then(|| {
        let (dir, first) = (config.data_dir.join(SNAPSHOT_FOLDER), log.first_index());
        let what = format!(
            "the snapshot in {} is missing or too old: the log begins at entry {first}",
            dir.display()
        );
        io::Error::new(io::ErrorKind::InvalidData, format!("{what}. Replace this hub: {REPLACE}"))
    });
    let machine =
        restored.into_machine(Arc::new(Told { witness: env.witness(), sink, group: group.clone() }));
    let own_log = log.end();
    let raft_config = Config {
        cluster_name: "loop-hubs".into(),
        // A restarted leader would stand at once, without a pre-vote, and could unseat its successor.
        enable_leader_restore: Some(false),
        snapshot_policy: SnapshotPolicy::LogsSinceLast(config.snapshot_entries),
        // Entries kept behind a snapshot let a follower that was away for a moment catch up without one.
        max_in_snapshot_log_to_keep: config.snapshot_entries / 5,
        replication_lag_threshold: config.snapshot_entries * 2,
        ..RaftTiming::of(config).raft_config()
    };
    let voter_logs = Arc::<VoterLogs>::default();
    let transport = Arc::new(HubTransport { group, voter_logs: voter_logs.clone() });
    let (inbox, due) = (machine.inbox(), machine.snapshot_due());
    let started = raft_node::start(config.hub_id.get(), raft_config, transport, log, machine).await;
    let raft = started.map_err(|error| missing_snapshot.unwrap_or(error))?;
    tokio::spawn(snapshot_when(due, raft.clone()));
    Ok((raft, inbox, own_log, voter_logs))
}

/// Has a snapshot made whenever one is due by the log's length, until the node ends.
async fn snapshot_when(due: Arc<Notify>, raft: HubRaftNode) {
    loop {
        due.notified().await;
        // Raft keeps entries behind a snapshot by their number, however large they are, and each start would read them all.
        let previous = raft.metrics().borrow_watched().snapshot;
        if let Some(previous) = previous {
            // A node that has ended fails the next call too.
            let _ = raft.trigger().purge_log(previous.index()).await;
        }
        if raft.trigger().snapshot().await.is_err() {
            return;
        }
    }
}

/// Tells the hub what is applied, and before it a simulation that listens; and the other hubs the digests of the state.
struct Told {
    witness: Option<Arc<dyn ApplySink>>,
    sink: Arc<dyn ApplySink>,
    group: Arc<Group>,
}

impl ApplySink for Told {
    fn applied(&self, events: &[Event], applied_index: u64) {
        if let Some(witness) = &self.witness {
            witness.applied(events, applied_index);
        }
        self.sink.applied(events, applied_index);
    }

    fn digested(&self, index: u64, digest: u32) {
        let (own, hubs) = (self.group.own_id(), self.group.voters());
        self.group.digests.own(own, hubs, StateDigest { index, digest });
    }

    fn applying(&self, state: &HubState, command: &[u8]) {
        if let Some(witness) = &self.witness {
            witness.applying(state, command);
        }
    }

    fn stepped(&self, state: &HubState, applied_index: u64) {
        if let Some(witness) = &self.witness {
            witness.stepped(state, applied_index);
        }
    }

    fn replaced(&self, applied_index: u64) {
        if let Some(witness) = &self.witness {
            witness.replaced(applied_index);
        }
        self.sink.replaced(applied_index);
    }
}

fn open_dir(env: &Environment, dir: &Path, what: &str) -> io::Result<Arc<dyn Dir>> {
    env.open_dir(dir).map_err(|error| {
        let why = match error.kind() {
            io::ErrorKind::ResourceBusy => "another process uses it".to_owned(),
            _ => error.to_string(),
        };
        io::Error::new(error.kind(), format!("cannot open {what} in {}: {why}", dir.display()))
    })
}
