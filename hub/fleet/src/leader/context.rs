//! What the duties of a leader use.

use std::{sync::Arc, time::Duration};

use loop_hub_consensus::{log::AgreedLog, raft::HubRaftNode};
use loop_net::live::Live;
use loop_raft_store::log_store::Sink;
use tokio_util::sync::CancellationToken;

use super::board::PlanBoard;
use crate::{config::FleetConfig, content::Content, hooks::ForumRows, mesh::Mesh};

/// How long one of a leader's proposals is tried. Not longer: the next look decides anew on what is there then.
pub(super) const TRIED_FOR: Duration = Duration::from_secs(2);

/// One hub's means to lead. Cheap to clone.
#[derive(Clone)]
pub struct LeaderContext {
    /// What its operator has chosen.
    pub config: Live<FleetConfig>,
    /// Whether it leads.
    pub raft: HubRaftNode,
    /// What is agreed, and the way to change it.
    pub log: AgreedLog,
    /// Who is there and what they say.
    pub mesh: Mesh,
    /// The way of files from peer to peer.
    pub content: Arc<Content>,
    /// The way to peers' rows.
    pub windows: Arc<dyn ForumRows>,
    /// Where the newest plan is shown.
    pub plan: Arc<PlanBoard>,
    /// Who computes what takes long.
    pub work: Sink,
    /// Ends the duties.
    pub shutdown: CancellationToken,
}
