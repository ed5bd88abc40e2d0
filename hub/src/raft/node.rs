//! This hub's Raft node: its configuration, and the log and snapshots it opens.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use loop_proto::{
    breakage::{self, Breakage},
    hub_folder::{LOG_FOLDER, SNAPSHOT_FOLDER},
    v1::StateDigest,
};
use loop_raft_store::{
    adapter::{self, ApplySink, SnapshotInbox, StateReader},
    log_store::{self, Engine, LogEnd, LogStoreConfig, disk::Dir},
    machine::{Event, HubState, bounds::Bounds},
    raft_node::{self, HubRaftNode},
};
use openraft::{Config, SnapshotPolicy};
use tokio::sync::Notify;

use super::{client::HubTransport, timing::RaftTiming, voter_logs::VoterLogs};
use crate::{
    config::{HubConfig, LogEngineKind},
    environment::Environment,
    group::Group,
};

/// Opens the folder of the log, for this process alone.
pub fn open_log_dir(config: &HubConfig, env: &Environment) -> io::Result<Arc<dyn Dir>> {
    open_dir(env, &log_path(config), "the log")
}

fn log_path(config: &HubConfig) -> PathBuf {
    config.data_dir.join(LOG_FOLDER)
}

/// Opens the log and the newest snapshot and starts Raft on them. Also says where snapshots from a leader come in, what this hub has
/// on its disk, and what its voters have on theirs.
pub(crate) async fn start(
    config: &HubConfig,
    env: &Environment,
    log_dir: Arc<dyn Dir>,
    group: Arc<Group>,
    sink: Arc<dyn ApplySink>,
) -> io::Result<(HubRaftNode, StateReader, SnapshotInbox, LogEnd, Arc<VoterLogs>)> {
    let sink = Arc::new(Told { witness: env.witness(), sink, group: group.clone() });
    let dir = open_dir(env, &config.data_dir.join(SNAPSHOT_FOLDER), "the snapshots")?;
    let initial = HubState::new(Bounds::STANDARD);
    let (machine, reader) = adapter::open_on(dir, env.sink(), sink, initial, config.known_level)?;
    let engine = match config.log_engine {
        LogEngineKind::Sled => Engine::Sled,
        LogEngineKind::Segment => Engine::Segment,
    };
    let log = log_store::open_on(LogStoreConfig::new(log_path(config), engine), log_dir, env.sink())
        .map_err(io::Error::other)?;
    let (own_log, end, applied) = (log.end(), log.end(), reader.clone());
    let began = end.synced().max(applied.applied_index());
    let through = move || end.synced().min(applied.applied_index());
    group.greetings().opened_log(env.io.now_ms(), began, through);
    let raft_config = Config {
        cluster_name: "loop-hubs".into(),
        // A leader replicates entries before they are on its own disk, and two others make a majority. If it then loses
        // power it must not lead on in its old term: it would give the places of committed entries to others.
        enable_leader_restore: Some(breakage::is_on(Breakage::LeadRestored)),
        snapshot_policy: SnapshotPolicy::LogsSinceLast(config.snapshot_entries),
        // Entries kept behind a snapshot let a follower that was away for a moment catch up without one.
        max_in_snapshot_log_to_keep: config.snapshot_entries / 5,
        replication_lag_threshold: config.snapshot_entries * 2,
        ..RaftTiming::of(config).raft_config()
    };
    let voter_logs = Arc::<VoterLogs>::default();
    let transport = Arc::new(HubTransport { group, voter_logs: voter_logs.clone() });
    let (inbox, due) = (machine.inbox(), machine.snapshot_due());
    let raft = raft_node::start(config.hub_id.get(), raft_config, transport, log, machine).await?;
    tokio::spawn(snapshot_when(due, raft.clone()));
    Ok((raft, reader, inbox, own_log, voter_logs))
}

/// Has a snapshot made whenever one is due by the log's length, until the node ends.
async fn snapshot_when(due: Arc<Notify>, raft: HubRaftNode) {
    loop {
        due.notified().await;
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
