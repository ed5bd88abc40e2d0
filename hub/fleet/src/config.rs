//! The settings that the fleet wing uses. The hub validates them.

use std::time::Duration;

use loop_hub_placement::balance::Policy;
use loop_proto::ids::PeerId;

/// The default of [`FleetConfig::takeover`]. Only this value grows with the round trip: any other is the operator's decision.
pub const TAKEOVER: Duration = Duration::from_secs(1);

/// How one hub treats peers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FleetConfig {
    /// How forums are spread over peers.
    pub policy: Policy,
    /// Whether the leader moves forums without an operator.
    pub balance: bool,
    /// A peer without a history counts as lost after this absence.
    pub peer_grace: Duration,
    /// How long a new copy is live before it is compared, and a replaced one is kept after that.
    pub copy_grace: Duration,
    /// The silence that ends an unanswered invitation.
    pub invitation_timeout: Duration,
    /// An unanswered task older than this goes to another replica.
    pub takeover: Duration,
    /// The interval of heartbeats on peers' streams.
    pub peer_heartbeat: Duration,
    /// Messages that may wait for a peer that reads slowly.
    pub peer_queue: usize,
    /// How long a peer keeps one secret.
    pub secret_age: Duration,
    /// Peers whose AtomJump plugins the operator trusts.
    pub plugin_peers: Vec<PeerId>,
}
