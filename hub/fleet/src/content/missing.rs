//! Takes a peer off the holders of the files that it has reported missing, and then sends them to it again.
//!
//! The holders are corrected in the log, so that every hub and every command counts the same copies. A lying peer can take off only
//! itself. Whatever is not sent again here is short of a copy, which the leader makes as for any other file.

use std::{collections::BTreeSet, time::Duration};

use futures::{StreamExt, stream};
use loop_hub_consensus::log::PROPOSE_WITHIN;
use loop_proto::{
    content::{ContentHash, HOLDERS_MAX},
    ids::PeerId,
    uploads::{UploadName, Variant},
    v1::{self, command},
};
use loop_raft_store::machine::{ContentFile, HubState, level};
use tokio::{
    sync::mpsc,
    task::yield_now,
    time::{Instant, sleep, timeout},
};

use super::{give::needs_trusted_peer, parts::Content};
use crate::mesh::connection::PeerConnection;

const LOOK_EVERY: Duration = Duration::from_millis(500);
/// Each report costs a walk over all files. A pause of so many times its length follows, however often peers report.
const PAUSE_FACTOR: u32 = 10;
/// Other tasks run after so many images of a walk.
const WALKED_AT_ONCE: usize = 4096;
/// So many corrections share a sync of the log, and visitors' writes still get in between.
const PROPOSED_AT_ONCE: usize = 32;
/// Files that wait to be sent again. Any more are left to the leader.
const QUEUED_MAX: usize = 4096;
const SENT_WITHIN: Duration = Duration::from_secs(60);

type Resends = mpsc::Sender<(PeerId, String)>;

impl Content {
    /// Acts on the reports of this hub's peers. Never ends.
    #[doc(hidden)]
    pub async fn replace_missing(&self) {
        let (resends, mut queued) = mpsc::channel(QUEUED_MAX);
        let correct = async {
            loop {
                sleep(LOOK_EVERY).await;
                for connection in self.mesh.presence.all_here() {
                    self.take_report(&connection, &resends).await;
                }
            }
        };
        let resend = async {
            while let Some((peer, path)) = queued.recv().await {
                let _ = timeout(SENT_WITHIN, self.resend(peer, &path)).await;
            }
        };
        futures::future::join(correct, resend).await;
    }

    async fn take_report(&self, connection: &PeerConnection, resends: &Resends) {
        let reported = std::mem::take(&mut connection.missing_files.lock().reported);
        if reported.is_empty() {
            return;
        }
        let began_at = Instant::now();
        let paths = self.paths_of(connection.peer, &reported).await;
        let pause = began_at.elapsed() * PAUSE_FACTOR;
        if !paths.is_empty() {
            tracing::warn!(peer = %connection.peer, files = paths.len(), "files are missing from a peer's disk");
        }
        stream::iter(paths)
            .for_each_concurrent(PROPOSED_AT_ONCE, |path| self.stop_counting(connection, path, resends))
            .await;
        sleep(pause).await;
    }

    /// The paths of the files with these hashes for which the peer is counted on.
    async fn paths_of(&self, peer: PeerId, hashes: &BTreeSet<ContentHash>) -> Vec<String> {
        let (published, images) = self.log.read(|state| (state.manifest().clone(), state.uploads().clone()));
        let is_meant = |file: &ContentFile| file.holders.contains(&peer) && hashes.contains(&file.hash);
        let mut paths: Vec<String> =
            published.after("").filter(|(_, file)| is_meant(file)).map(|(path, _)| path.clone()).collect();
        for (count, (name, image)) in (1_usize..).zip(images.after(None)) {
            for (size, file) in [(Variant::Small, &image.small), (Variant::Large, &image.large)] {
                paths.extend(is_meant(file).then(|| name.path(size)));
            }
            if count.is_multiple_of(WALKED_AT_ONCE) {
                yield_now().await;
            }
        }
        paths
    }

    async fn stop_counting(&self, connection: &PeerConnection, path: String, resends: &Resends) {
        let peer = connection.peer;
        let Some(file) = self.log.read(|state| file_at(state, &path)) else { return };
        if self
            .log
            .read(|state| file.holders.iter().all(|holder| *holder == peer || state.is_removed(*holder)))
        {
            connection.missing_files.lock().lost.insert(file.hash);
            // The check names the file in the status.
            return self.suspect(&path);
        }

        let is_known = self.log.read(HubState::level) >= level::MISSING_FILES;
        if is_known && !self.propose_holder(&path, &file, peer, Some(peer)).await {
            connection.missing_files.lock().reported.insert(file.hash);
            return;
        }
        let _ = resends.try_send((peer, path));
    }

    async fn resend(&self, peer: PeerId, path: &str) {
        let wanted = self.log.read(|state| {
            let file = file_at(state, path)?;
            let has_place = file.holders.len() < HOLDERS_MAX || file.holders.contains(&peer);
            let is_allowed = state.is_trusted(peer) || !needs_trusted_peer(state, path);
            (has_place && is_allowed && self.takes_files(state, state.peer(peer)?, 0)).then_some(file)
        });
        if let Some(file) = wanted
            && self.bring(path, &file, peer).await == Some(true)
        {
            self.propose_holder(path, &file, peer, None).await;
        }
    }

    /// Returns whether the log has taken the change.
    async fn propose_holder(
        &self,
        path: &str,
        file: &ContentFile,
        peer: PeerId,
        instead_of: Option<PeerId>,
    ) -> bool {
        let hold = v1::HoldContent {
            path: path.to_owned(),
            sha256: file.hash.to_bytes(),
            peer_id: peer.get(),
            instead_of: instead_of.map_or(0, PeerId::get),
        };
        self.log.propose(command::Body::HoldContent(hold), PROPOSE_WITHIN).await.is_ok()
    }
}

fn file_at(state: &HubState, path: &str) -> Option<ContentFile> {
    let image = UploadName::of_path(path).and_then(|(name, size)| state.uploads().get(name, size));
    image.or_else(|| state.manifest().get(path)).cloned()
}
