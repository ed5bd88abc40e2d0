//! Takes a peer off the holders of the files that it has reported missing, and then sends them to it again.
//!
//! The holders are corrected in the log, so that every hub and every command counts the same copies. A lying peer can take off only
//! itself, and this module adds it again only within a quota. Whatever is not sent again here is short of a copy, which the leader makes
//! as for any other file.

use std::time::Duration;

use futures::{StreamExt, stream};
use loop_hub_consensus::log::{PROPOSE_WITHIN, ProposeError};
use loop_proto::{
    content::HOLDERS_MAX,
    ids::PeerId,
    uploads::Variant,
    v1::{self, command},
};
use loop_raft_store::machine::ContentFile;
use tokio::{
    sync::{Notify, mpsc},
    task::yield_now,
    time::{Instant, sleep, timeout},
};

use super::{copies::file_at, give::needs_trusted_peer, parts::Content, report_quota::Change};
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
    pub async fn replace_missing(&self) {
        let (resends, mut queued) = mpsc::channel(QUEUED_MAX);
        let has_returned = Notify::new();
        let correct = async {
            loop {
                sleep(LOOK_EVERY).await;
                for connection in self.mesh.presence.all_here() {
                    self.take_report(&connection, &resends).await;
                    if !connection.missing_files.lock().returned.is_empty() {
                        has_returned.notify_one();
                    }
                }
            }
        };
        let resend = async {
            while let Some((peer, path)) = queued.recv().await {
                let _ = timeout(SENT_WITHIN, self.resend(peer, &path)).await;
            }
        };
        let adopt = async {
            loop {
                has_returned.notified().await;
                for connection in self.mesh.presence.all_here() {
                    self.take_returned(&connection).await;
                }
            }
        };
        futures::future::join3(correct, resend, adopt).await;
    }

    async fn take_report(&self, connection: &PeerConnection, resends: &Resends) {
        let reported = std::mem::take(&mut connection.missing_files.lock().reported);
        if reported.is_empty() {
            return;
        }
        let is_meant =
            |file: &ContentFile| file.holders.contains(&connection.peer) && reported.contains(&file.hash);
        let (paths, pause) = self.paths_of(is_meant).await;
        if !paths.is_empty() {
            tracing::warn!(peer = %connection.peer, files = paths.len(), "files are missing from a peer's disk");
        }
        stream::iter(paths)
            .for_each_concurrent(PROPOSED_AT_ONCE, |path| self.stop_counting(connection, path, resends))
            .await;
        sleep(pause).await;
    }

    /// Returns the paths of the files that are meant, and the pause that must follow this walk.
    pub(super) async fn paths_of(&self, is_meant: impl Fn(&ContentFile) -> bool) -> (Vec<String>, Duration) {
        let began_at = Instant::now();
        let (published, images) = self.log.read(|state| (state.manifest().clone(), state.uploads().clone()));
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
        (paths, began_at.elapsed() * PAUSE_FACTOR)
    }

    async fn stop_counting(&self, connection: &PeerConnection, path: String, resends: &Resends) {
        let peer = connection.peer;
        let Some(file) = self.log.read(|state| file_at(state, &path).cloned()) else { return };
        if self
            .log
            .read(|state| file.holders.iter().all(|holder| *holder == peer || state.is_removed(*holder)))
        {
            connection.missing_files.lock().lost.insert(file.hash);
            // The check names the file in the status.
            return self.suspect(&path);
        }

        if !self.correct_holders(&path, &file, peer, Some(peer)).await {
            connection.missing_files.lock().reported.insert(file.hash);
            return;
        }
        // If the queue is full, the leader copies the file later, as it does with every file that has too few holders.
        let _ = resends.try_send((peer, path));
    }

    async fn resend(&self, peer: PeerId, path: &str) {
        let wanted = self.log.read(|state| {
            let file = file_at(state, path)?;
            let has_place = file.holders.len() < HOLDERS_MAX || file.holders.contains(&peer);
            let is_allowed = state.is_trusted(peer) || !needs_trusted_peer(state, path);
            (has_place && is_allowed && self.takes_files(state, state.peer(peer)?, 0)).then(|| file.clone())
        });
        if let Some(file) = wanted
            && self.bring(path, &file, peer).await == Some(true)
            && self.log.fresh(Instant::now() + PROPOSE_WITHIN).await.is_ok()
            && self.log.read(|state| file_at(state, path).is_some_and(|now| !now.holders.contains(&peer)))
        {
            self.correct_holders(path, &file, peer, None).await;
        }
    }

    /// Changes a file's holders. Returns `false` if that should be tried again.
    pub(super) async fn correct_holders(
        &self,
        path: &str,
        file: &ContentFile,
        peer: PeerId,
        instead_of: Option<PeerId>,
    ) -> bool {
        let held = self.log.read(|state| state.uploads().count_held_by(peer) + state.manifest().len() as u64);
        let change = if instead_of == Some(peer) { Change::Removal } else { Change::Addition };
        {
            let mut quotas = self.report_quotas.lock();
            let quota = quotas.entry(peer).or_default();
            let is_allowed = quota.take(change, held, Instant::now());
            if quota.is_used_up(Instant::now()) && quota.should_warn() {
                tracing::warn!(%peer, "a peer has reported missing files too often within a day: check its disk, or remove it");
            }
            if !is_allowed {
                return true;
            }
        }

        let hold = v1::HoldContent {
            path: path.to_owned(),
            sha256: file.hash.to_bytes(),
            peer_id: peer.get(),
            instead_of: instead_of.map_or(0, PeerId::get),
            encrypted: None,
        };
        let outcome = self.log.propose(command::Body::HoldContent(hold), PROPOSE_WITHIN).await;
        if !matches!(outcome, Ok(_) | Err(ProposeError::Rejected(_))) {
            self.report_quotas.lock().entry(peer).or_default().give_back();
        }
        outcome.is_ok()
    }
}
