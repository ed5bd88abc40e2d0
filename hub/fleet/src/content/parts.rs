//! What fetching and handing out share: the bounds, and how one peer is asked.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use loop_atomjump::Rule;
use loop_hub_consensus::log::AgreedLog;
use loop_net::io::Io;
use loop_proto::{
    content::ContentHash,
    ids::PeerId,
    v1::{self, rows_request},
};
use parking_lot::Mutex;
use sha2::{Digest, Sha256};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::timeout,
};

use super::report_quota::ReportQuota;
use crate::{
    breaches::{Case, note_breach},
    mesh::{Mesh, presence::PeerLocation},
};

/// Files being fetched at once, each at most 8 MiB.
const FETCHES_MAX: usize = 8;
/// The same from this hub's anchor, which reads no more at once.
const OWN_FETCHES_MAX: usize = 4;
/// Files being uploaded at once, each at most 8 MiB.
const UPLOADS_MAX: usize = 4;
/// How long a peer may take for one piece of a file.
pub(super) const PIECE_WITHIN: Duration = Duration::from_secs(5);

/// The way to the bytes of published files.
pub struct Content {
    pub(super) mesh: Mesh,
    pub(super) io: Io,
    pub(super) log: AgreedLog,
    pub(super) fetches: Semaphore,
    /// Apart from the others, so that what the anchor has never waits for slow volunteers.
    pub(super) own_fetches: Semaphore,
    /// How long each peer has lately taken for a first piece's worth of a file.
    pub(super) paces: Mutex<BTreeMap<PeerId, Duration>>,
    uploads: Arc<Semaphore>,
    /// Paths of files that a holder has failed to deliver.
    pub(super) suspects: Mutex<BTreeSet<String>>,
    pub(super) report_quotas: Mutex<BTreeMap<PeerId, ReportQuota>>,
}

impl Content {
    /// Nothing is under way yet.
    pub fn new(mesh: Mesh, io: Io, log: AgreedLog) -> Arc<Self> {
        Arc::new(Self {
            mesh,
            io,
            log,
            fetches: Semaphore::new(FETCHES_MAX),
            uploads: Arc::new(Semaphore::new(UPLOADS_MAX)),
            suspects: Mutex::default(),
            report_quotas: Mutex::default(),
            own_fetches: Semaphore::new(OWN_FETCHES_MAX),
            paces: Mutex::default(),
        })
    }

    /// A place among the uploads, if there is one.
    pub fn enter_upload(&self) -> Option<OwnedSemaphorePermit> {
        self.uploads.clone().try_acquire_owned().ok()
    }

    /// What is in memory, and what may be.
    pub fn held(&self) -> [(&'static str, (usize, usize)); 2] {
        let most = FETCHES_MAX + OWN_FETCHES_MAX;
        let free = self.fetches.available_permits() + self.own_fetches.available_permits();
        [
            ("content_fetches", (most - free, most)),
            ("content_uploads", (UPLOADS_MAX - self.uploads.available_permits(), UPLOADS_MAX)),
        ]
    }

    /// A peer has sent bytes that cannot be the file's.
    pub(super) async fn note_lie(&self, peer: PeerId) {
        tracing::warn!(%peer, "a peer has sent {}", Rule::Content);
        note_breach(&self.log, &self.mesh.evidence, Case::of(peer, Rule::Content)).await;
    }

    /// In an order that no two hubs share.
    pub(super) fn shuffle<T>(&self, items: &mut [T]) {
        for at in (1..items.len()).rev() {
            items.swap(at, self.io.random_below(at + 1));
        }
    }

    /// A peer's reply, unless it refuses or does not answer in time.
    pub(super) async fn ask(
        &self,
        peer: PeerId,
        at: &PeerLocation,
        kind: rows_request::Kind,
        within: Duration,
    ) -> Result<v1::RowsReply, AskError> {
        let request = v1::RowsRequest { kind: Some(kind), ..v1::RowsRequest::default() };
        let asked = self.mesh.ask_rows(peer, at, request);
        match timeout(within, asked).await {
            Ok(Some(reply)) if reply.refused => Err(AskError::Refused),
            Ok(Some(reply)) => Ok(reply),
            Ok(None) => Err(AskError::Disconnected),
            Err(_) => Err(AskError::TimedOut),
        }
    }
}

/// Why a peer has not done what it was asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AskError {
    Refused,
    Disconnected,
    TimedOut,
}

/// SHA-256.
pub fn hash_of(bytes: &[u8]) -> ContentHash {
    ContentHash(Sha256::digest(bytes).into())
}
