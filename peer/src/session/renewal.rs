//! Another secret in place of one that this peer has had for long: a copy of its folder that somebody has taken lets nobody in from then
//! on. Owns the one that is to follow until it is on the disk.
//!
//! The hubs know it before that, and take either until they hear which one is there. So a peer that loses power at any moment has one that
//! they know.

use std::path::PathBuf;

use bytes::Bytes;
use loop_proto::v1;

use super::download::CheckpointTransfer;
use crate::identity::{Identity, PeerSecret};

/// The secret that is to follow the one of [`CheckpointTransfer`].
pub struct Renewal {
    dir: PathBuf,
    joined_at_ms: u64,
    next: Option<PeerSecret>,
}

impl Renewal {
    /// Of the identity that the data folder `dir` keeps.
    pub fn new(dir: PathBuf, joined_at_ms: u64) -> Self {
        Self { dir, joined_at_ms, next: None }
    }

    /// The answer to a hub that wants this peer to have another secret: the one of hash `told`, if the hubs know one already. `None`: the
    /// disk does not take it, and the one before stays good.
    pub async fn answer(&mut self, transfer: &CheckpointTransfer, told: Bytes) -> Option<v1::Renewal> {
        // Written again if it is there: the process before this one may have ended before the disk had it for good.
        let is_told = |secret: &&PeerSecret| secret.sha256()[..] == told[..];
        let now = transfer.secret.lock().clone();
        let follows = self.next.as_ref().filter(is_told).or(Some(&now).filter(is_told));
        if let Some(secret) = follows.cloned() {
            self.keep(transfer, secret).await?;
            return Some(v1::Renewal { told, next: Bytes::new() });
        }
        let next = self.next.get_or_insert_with(|| PeerSecret::random(&transfer.io.net));
        Some(v1::Renewal { told, next: Bytes::copy_from_slice(&next.sha256()) })
    }

    async fn keep(&mut self, transfer: &CheckpointTransfer, secret: PeerSecret) -> Option<()> {
        let (peer_id, joined_at_ms) = (Some(transfer.me), self.joined_at_ms);
        let identity = Identity { secret: secret.clone(), peer_id, joined_at_ms };
        let dir = self.dir.clone();
        if let Err(error) = transfer.io.blocking.run(move || identity.store(&dir)).await? {
            tracing::warn!(%error, "this peer cannot keep a new secret, and goes on with the one it has");
            return None;
        }
        let before = std::mem::replace(&mut *transfer.secret.lock(), secret.clone());
        if before != secret {
            tracing::info!("this peer has a new secret, and copies of its folder from before are worthless");
        }
        self.next = None;
        Some(())
    }
}
