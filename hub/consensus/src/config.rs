//! The settings that the consensus wing uses. The hub validates them.

use std::{collections::BTreeMap, path::PathBuf, time::Duration};

use loop_net::secret::Secret;
use loop_proto::{ids::HubId, v1};
use loop_raft_store::{log_store::Engine, machine::Bounds};

/// The default bounds of the election timeout. Only these grow with the round trip: other values are the operator's decision.
pub const ELECTION: (Duration, Duration) = (Duration::from_millis(200), Duration::from_millis(400));

/// How one hub takes part in its group.
#[derive(Clone, Debug)]
pub struct ConsensusConfig {
    /// This hub.
    pub hub_id: HubId,
    /// The folder of its log and snapshots.
    pub data_dir: PathBuf,
    /// The first members of the group, including this hub.
    pub cluster: BTreeMap<u64, HubAddrs>,
    /// Form the group if there is no data yet.
    pub bootstrap: bool,
    /// A member to ask for admission.
    pub join: Option<String>,
    /// Follow the group without a vote.
    pub observer: bool,
    /// Authorises changes of membership.
    pub admin_token: Secret,
    /// Authenticates hubs to one another.
    pub group_secret: Option<Secret>,
    /// Its previous value, during a rotation.
    pub group_secret_old: Option<Secret>,
    /// These are its earlier values, which admit no hub.
    pub group_secrets_revoked: Vec<Secret>,
    /// The Raft log's engine.
    pub log_engine: Engine,
    /// The interval of Raft's heartbeats.
    pub heartbeat: Duration,
    /// Bounds of the random election timeout.
    pub election: (Duration, Duration),
    /// Raft entries between snapshots, at least.
    pub snapshot_entries: u64,
    /// The newest feature level that this hub supports.
    pub known_level: u32,
    /// Disk space to keep free.
    pub min_free_bytes: u64,
    /// The limits of a group that this hub founds.
    pub founding_bounds: Bounds,
    /// Serve no visitor until the group has had a restore.
    pub await_restore: bool,
}

impl ConsensusConfig {
    /// Where this hub is reached.
    pub fn own_node(&self) -> v1::HubNode {
        self.cluster[&self.hub_id.get()].node(self.hub_id.get())
    }
}

/// Where one hub is reached.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HubAddrs {
    /// `host:port` where peers connect.
    pub grpc: String,
    /// `host:port` where browsers connect.
    pub http: String,
    /// `host:port` where other hubs connect.
    pub hubs: String,
}

impl HubAddrs {
    /// The hub with this number, as long as no more is known of it.
    pub fn node(&self, id: u64) -> v1::HubNode {
        v1::HubNode {
            node_id: id,
            grpc_addr: self.grpc.clone(),
            http_addr: self.http.clone(),
            hub_addr: self.hubs.clone(),
            ..Default::default()
        }
    }
}

/// Whether a hub says where it is reached.
pub fn has_addrs(hub: &v1::HubNode) -> bool {
    [&hub.grpc_addr, &hub.http_addr, &hub.hub_addr].into_iter().all(|at| is_authority(at))
}

/// Whether `text` is `host:port`.
pub fn is_authority(text: &str) -> bool {
    text.rsplit_once(':').is_some_and(|(host, port)| {
        !host.is_empty() && !host.contains(['/', '@', ' ']) && port.parse::<u16>().is_ok_and(|port| port > 0)
    })
}
