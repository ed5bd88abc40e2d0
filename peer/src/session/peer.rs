//! What of a peer outlives its connections.

use std::sync::Arc;

use loop_net::signed::Signer;
use loop_proto::{ids::ForumId, v1};
use tokio::sync::{mpsc, watch};

use super::{
    audits::Reported,
    disk_check::DiskCheck,
    download::CheckpointTransfer,
    driver::Driver,
    giving::CheckpointExport,
    link::Reached,
    mark::Mark,
    renewal::Renewal,
    rows::Reader,
    scrubbing::Scrubbing,
    seeding::{self, Seeding},
};
use crate::{backend::Backend, standing::Teller};

/// What outlives a connection.
pub struct Peer {
    /// Where rows are.
    pub backend: Arc<dyn Backend>,
    /// What carries out the log.
    pub driver: Driver,
    /// What answers questions for rows.
    pub reader: Arc<Reader>,
    /// What moves copies.
    pub transfer: Arc<CheckpointTransfer>,
    /// Copies on their way here.
    pub seeding: Arc<Seeding>,
    /// What came of the copies that were ordered.
    pub reports: mpsc::Receiver<seeding::Report>,
    /// Forums that have been read into memory for their next task.
    pub warmed: mpsc::Receiver<ForumId>,
    /// Copies on their way to others.
    pub giving: Arc<CheckpointExport>,
    /// What rids its files of what was deleted.
    pub scrubbing: Arc<Scrubbing>,
    /// Another secret than the one it has had for long.
    pub renewal: Renewal,
    /// By what it signs what it says of forums.
    pub signer: Arc<Signer>,
    /// Digests, in the making and made.
    pub audits: (mpsc::Sender<v1::AuditReport>, mpsc::Receiver<v1::AuditReport>),
    /// Digests said lately, on whichever connection.
    pub reported: Reported,
    /// The hub there is a stream to.
    pub hub: watch::Sender<Option<Reached>>,
    /// What `loop-peer status` learns of it.
    pub teller: Arc<Teller>,
    /// That it has started over and hubs have not heard of it.
    pub mark: Mark,
    /// Whether this process has sent an answer; see `Hello.restarted`.
    pub has_answered: bool,
    /// Whether this process has found that a copy the hubs count on is not here.
    pub has_lost: bool,
    /// While this misses the database, the peer stays away from the hubs, so that they count no copy here.
    pub disk_check: Arc<DiskCheck>,
}
