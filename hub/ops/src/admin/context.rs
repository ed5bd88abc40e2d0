//! What answering operators uses.

use std::sync::Arc;

use loop_assist::Hall;
use loop_hub_consensus::{config::ConsensusConfig, log::AgreedLog, membership::Changes, raft::HubRaftNode};
use loop_hub_fleet::{
    config::FleetConfig, content::Content, leader::PlanBoard, mesh::Mesh, peers::Allowance,
    placement::Placement, transfer::Transfer,
};
use loop_hub_gateway::{chat_admin::ChatAdmin, configurable::Configurable};
use loop_hub_projection::Projection;
use loop_net::{io::Io, live::Live, tls::GroupKey};
use tokio_util::sync::CancellationToken;

use super::guard::Guard;
use crate::{archive::ArchiveContext, health::Health};

/// One hub's means to answer operators. Cheap to clone.
#[derive(Clone)]
pub struct AdminContext {
    /// How this hub takes part in its group.
    pub config: Arc<ConsensusConfig>,
    /// How it treats peers.
    pub fleet: Live<FleetConfig>,
    /// The options that have one value for all hubs.
    pub configuration: Arc<dyn Configurable>,
    /// Who is an operator.
    pub guard: Guard,
    /// By what peers know the hubs; `None`: these speak no TLS.
    pub group_key: Option<GroupKey>,
    /// The outside.
    pub io: Io,
    /// Who leads, and how far the others are.
    pub raft: HubRaftNode,
    /// The way to change the set of hubs.
    pub changes: Changes,
    /// What is agreed, and the way to change it.
    pub log: AgreedLog,
    /// Who is connected where.
    pub mesh: Mesh,
    /// How well this hub serves.
    pub health: Arc<Health>,
    /// Passwords, titles, and the clients that this hub holds back.
    pub chat: Arc<dyn ChatAdmin>,
    /// The peers that it holds back.
    pub allowance: Arc<Allowance>,
    /// Published files on their way.
    pub content: Arc<Content>,
    /// Whether the hub itself answers a path, so that no file can be published there.
    pub is_reserved_path: fn(&str) -> bool,
    /// Where new forums go.
    pub placement: Arc<Placement>,
    /// Copies of forums on their way.
    pub transfer: Transfer,
    /// Where browsers are introduced to one another, if they are.
    pub hall: Option<Arc<Hall>>,
    /// The newest plan, while this hub leads.
    pub plan: Arc<PlanBoard>,
    /// This hub's rows for questions in SQL; `None`: it has none.
    pub projection: Option<Arc<Projection>>,
    /// Ends what waits.
    pub shutdown: CancellationToken,
}

impl AdminContext {
    pub(super) fn archive(&self) -> ArchiveContext {
        let Self { config, io, raft, log, mesh, health, content, transfer, .. } = self.clone();
        ArchiveContext { config, io, raft, log, mesh, health, content, transfer }
    }
}
