//! What peers are asked when a file moves: to show their copies, and to delete the one that is left behind.

use std::time::Duration;

use futures::future::join_all;
use loop_proto::{
    content::ContentHash,
    ids::PeerId,
    uploads::untold,
    v1::{self, rows_request::Kind},
};
use loop_raft_store::machine::ContentFile;
use tokio::time::timeout;

use super::{
    fetch::Failure,
    give::{Upload, needs_trusted_peer},
    parts::{Content, PIECE_WITHIN},
};

/// How long a peer may take to get a file and to send it back.
const SHOWN_WITHIN: Duration = Duration::from_secs(120);

impl Content {
    /// Gives a file to those of these peers that lack it, and reads it back from all. The error names those that have failed.
    pub(crate) async fn secure(
        &self,
        path: &str,
        file: &ContentFile,
        peers: &[PeerId],
    ) -> Result<(), Vec<PeerId>> {
        let body = self.fetch(path, file).await.map_err(|_| Vec::new())?;
        // Its forum may have been confined since the move was planned.
        if self.log.read(|state| needs_trusted_peer(state, path)) {
            return Err(Vec::new());
        }
        let upload = Upload { path: untold(path).to_owned(), hash: file.hash, body };
        let shown =
            join_all(peers.iter().map(|peer| timeout(SHOWN_WITHIN, self.show(&upload, file, *peer)))).await;
        let failed: Vec<PeerId> = peers
            .iter()
            .zip(shown)
            .filter(|(_, shown)| *shown != Ok(Some(())))
            .map(|(peer, _)| *peer)
            .collect();
        if failed.is_empty() { Ok(()) } else { Err(failed) }
    }

    async fn show(&self, upload: &Upload, file: &ContentFile, peer: PeerId) -> Option<()> {
        self.give(upload, peer, PIECE_WITHIN).await.ok()?;
        let shown = self.get_from(peer, &self.mesh.presence.find(peer)?, &upload.path, file).await;
        if shown == Err(Failure::Lie) {
            self.note_lie(peer).await;
        }
        shown.ok().map(drop)
    }

    /// Marks files on a peer, or deletes those that still have this mark. Returns the mark.
    pub(crate) async fn release(
        &self,
        peer: PeerId,
        hashes: &[ContentHash],
        marked: Option<u64>,
    ) -> Option<u64> {
        let mark = marked.unwrap_or_else(|| self.io.random_below(usize::MAX) as u64);
        let sha256 = hashes.iter().map(|hash| hash.to_bytes()).collect();
        let release = Kind::Release(v1::ReleaseFiles { sha256, mark, delete: marked.is_some() });
        self.ask(peer, &self.mesh.presence.find(peer)?, release, PIECE_WITHIN).await.ok().map(|_| mark)
    }

    /// Whether one of its holders has a file that was just committed. An older image with the same bytes may have been evicted
    /// meanwhile; then they are sent again.
    pub async fn confirm(&self, upload: &Upload, holders: &[PeerId]) -> bool {
        join_all(holders.iter().map(|peer| self.give(upload, *peer, PIECE_WITHIN)))
            .await
            .iter()
            .any(Result::is_ok)
    }

    /// A browser has asked for this file.
    pub fn note_read(&self, hash: ContentHash) {
        self.mesh.traffic.file_read(hash);
    }
}
