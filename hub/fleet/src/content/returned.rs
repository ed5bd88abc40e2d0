//! Counts on a peer again for files that it had reported missing, and that are back on its disk.
//!
//! The peer keeps such a file until a hub tells it to delete it, and offers it again with each list of files to keep that lacks it. So
//! nothing is lost if a step fails here.

use std::{collections::BTreeSet, time::Duration};

use loop_hub_consensus::log::PROPOSE_WITHIN;
use loop_proto::{
    archive::PAGE_HASHES,
    content::{ContentHash, HOLDERS_MAX},
    ids::PeerId,
    uploads::untold,
    v1::{self, hub_to_peer::Kind},
};
use loop_raft_store::machine::{ContentFile, Peer};
use tokio::time::{Instant, sleep, timeout};

use super::{
    copies::file_at,
    fetch::Failure,
    give::needs_trusted_peer,
    parts::{Content, PIECE_WITHIN},
};
use crate::mesh::connection::PeerConnection;

/// After so long, other peers get their turn.
const TURN: Duration = Duration::from_secs(30);
const READ_WITHIN: Duration = Duration::from_secs(120);
/// A file that a hub has asked for so recently stays, because the peer may be about to become its holder.
const SPARED_MS: u64 = 3_600_000;

/// What becomes of a copy that has returned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    /// The peer is still among the holders.
    Counted,
    Adopt {
        instead_of: Option<PeerId>,
    },
    /// The peer cannot become a holder. Its copy goes once a holder has shown another one.
    Surplus,
}

/// Only a `removed` holder gives up its place, because anybody can offer a public file.
fn verdict(peer: PeerId, holders: &[PeerId], may_hold: bool, removed: Option<PeerId>) -> Verdict {
    if holders.contains(&peer) {
        Verdict::Counted
    } else if may_hold && holders.len() < HOLDERS_MAX {
        Verdict::Adopt { instead_of: None }
    } else if may_hold && removed.is_some() {
        Verdict::Adopt { instead_of: removed }
    } else {
        Verdict::Surplus
    }
}

impl Content {
    /// Decides about the files that a peer has offered, for one turn.
    pub(super) async fn take_returned(&self, connection: &PeerConnection) {
        let is_idle = connection.missing_files.lock().returned.is_empty();
        // A hub that lags would take a file that it does not know yet for a deleted one.
        if is_idle || self.log.fresh(Instant::now() + PROPOSE_WITHIN).await.is_err() {
            return;
        }
        let peer = connection.peer;
        let mut surplus = std::mem::take(&mut connection.missing_files.lock().returned);
        let (paths, pause) = self.paths_of(|file| surplus.contains(&file.hash)).await;

        let ends_at = Instant::now() + TURN;
        for path in paths {
            tokio::task::consume_budget().await;
            let Some((file, verdict)) = self.judge(peer, &path) else { continue };
            match verdict {
                // The check ends the alarm about a last copy.
                Verdict::Counted => self.suspect(&path),
                _ if Instant::now() >= ends_at => {
                    connection.missing_files.lock().returned.insert(file.hash);
                }
                Verdict::Surplus => {
                    if self.is_shown_by(&file.holders, &path, &file).await {
                        continue;
                    }
                }
                Verdict::Adopt { instead_of } => {
                    if self.is_shown_by(&[peer], &path, &file).await
                        && !self.correct_holders(&path, &file, peer, instead_of).await
                    {
                        connection.missing_files.lock().returned.insert(file.hash);
                    }
                }
            }
            surplus.remove(&file.hash);
        }
        let _ = timeout(PIECE_WITHIN, order_deletion(connection, surplus)).await;
        sleep(pause).await;
    }

    fn judge(&self, peer: PeerId, path: &str) -> Option<(ContentFile, Verdict)> {
        self.log.read(|state| {
            let file = file_at(state, path)?;
            let is_allowed = state.is_trusted(peer) || !needs_trusted_peer(state, path);
            let is_reachable =
                file.holders.iter().filter_map(|holder| state.peer(*holder)).any(Peer::is_present);
            let is_wanted = !is_reachable || state.peer(peer).is_some_and(Peer::stays);
            let removed = file.holders.iter().copied().find(|holder| state.is_removed(*holder));
            Some((file.clone(), verdict(peer, &file.holders, is_allowed && is_wanted, removed)))
        })
    }

    /// Returns whether one of these peers sends the right bytes. Only one file is read at a time, so it takes no place from visitors.
    async fn is_shown_by(&self, peers: &[PeerId], path: &str, file: &ContentFile) -> bool {
        for &peer in peers {
            let Some(at) = self.mesh.presence.find(peer) else { continue };
            match timeout(READ_WITHIN, self.get_from(peer, &at, untold(path), file)).await {
                Ok(Ok(_)) => return true,
                Ok(Err(Failure::Lie)) => self.note_lie(peer).await,
                Ok(Err(Failure::Missing | Failure::Away)) | Err(_) => {}
            }
        }
        false
    }
}

async fn order_deletion(connection: &PeerConnection, hashes: BTreeSet<ContentHash>) {
    let deleted = |hash: ContentHash| v1::FileDeleted { sha256: hash.to_bytes(), ago_ms: SPARED_MS };
    let files: Vec<_> = hashes.into_iter().map(deleted).collect();
    for page in files.chunks(PAGE_HASHES) {
        let _ = connection.send(Kind::FilesDeleted(v1::FilesDeleted { files: page.to_vec() })).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_returned_copy_takes_only_a_free_place_or_that_of_a_removed_peer() {
        let [own, ann, ben, cem] = [1, 2, 3, 4].map(|id| PeerId::new(id).unwrap());
        for (holders, may_hold, removed, expected) in [
            (vec![own], true, None, Verdict::Counted),
            (vec![ann, ben], true, None, Verdict::Adopt { instead_of: None }),
            (vec![ann, ben, cem], true, Some(ben), Verdict::Adopt { instead_of: Some(ben) }),
            (vec![ann, ben, cem], true, None, Verdict::Surplus),
            (vec![ann], false, Some(ann), Verdict::Surplus),
        ] {
            assert_eq!(verdict(own, &holders, may_hold, removed), expected, "{holders:?}");
        }
    }
}
