//! The parts of a hub that the archive's writer uses.

use std::sync::Arc;

use loop_hub_consensus::{config::ConsensusConfig, log::AgreedLog, raft::HubRaftNode};
use loop_hub_fleet::{content::Content, mesh::Mesh, transfer::Transfer};
use loop_net::io::Io;
use loop_proto::ids::ForumId;
use tonic::Status;

use crate::{forum_copy::OpenCopy, health::Health};

#[derive(Clone)]
pub struct ArchiveContext {
    pub config: Arc<ConsensusConfig>,
    pub io: Io,
    pub raft: HubRaftNode,
    pub log: AgreedLog,
    pub mesh: Mesh,
    pub health: Arc<Health>,
    pub content: Arc<Content>,
    pub transfer: Transfer,
}

impl ArchiveContext {
    pub(super) async fn open_copy(&self, forum: ForumId) -> Result<OpenCopy, Status> {
        OpenCopy::of(&self.log, &self.mesh, &self.transfer, forum, false).await
    }
}
