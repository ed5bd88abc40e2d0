//! What serving peers uses.

use std::sync::Arc;

use loop_hub_consensus::log::{AgreedLog, TaskIndex};
use loop_net::{io::Io, live::Live, traces::Traces};
use loop_raft_store::log_store::Sink;
use tokio_util::sync::CancellationToken;

use super::allowance::Allowance;
use crate::{
    config::FleetConfig,
    hooks::{CommitListener, ForumRows},
    mesh::Mesh,
    transfer::Transfer,
};

/// One hub's means to serve peers. Cheap to clone.
#[derive(Clone)]
pub struct PeersContext {
    /// What its operator has chosen.
    pub config: Live<FleetConfig>,
    /// The outside.
    pub io: Io,
    /// What is agreed, and the way to change it.
    pub log: AgreedLog,
    /// Finds what peers have missed that were away for long.
    pub index: Arc<dyn TaskIndex>,
    /// Who is connected where.
    pub mesh: Mesh,
    /// Browsers that wait for a write.
    pub waiters: Arc<dyn CommitListener>,
    /// The newest rows of forums that are looked at.
    pub windows: Arc<dyn ForumRows>,
    /// How much each of them may say.
    pub allowance: Arc<Allowance>,
    /// Where it is told how long answers take.
    pub traces: Traces,
    /// Copies on their way between peers.
    pub transfer: Transfer,
    /// Runs walks over all forums of a peer.
    pub work: Sink,
    /// Ends all streams.
    pub shutdown: CancellationToken,
}
