//! Checks every copy of a file against its hash, and replaces the bad ones from a good one.

use loop_proto::{uploads::untold, v1};
use loop_raft_store::machine::ContentFile;

use super::{
    fetch::Failure,
    give::{Upload, needs_trusted_peer},
    parts::{Content, PIECE_WITHIN},
};

impl Content {
    /// Adds the result to `totals`. The bytes are fetched, because a peer's word that it has them proves nothing.
    pub async fn check(&self, path: &str, file: &ContentFile, totals: &mut v1::FilesCheck) {
        let Ok(_place) = self.fetches.acquire().await else { return };
        let (mut good, mut bad) = (None, Vec::new());
        for peer in
            file.holders.iter().copied().filter(|peer| !self.log.read(|state| state.is_removed(*peer)))
        {
            let fetched = match self.mesh.presence.find(peer) {
                Some(at) => self.get_from(peer, &at, untold(path), file).await,
                None => Err(Failure::Away),
            };
            match fetched {
                Ok(body) => good = Some(body),
                Err(Failure::Away) => totals.unfinished += 1,
                Err(Failure::Missing | Failure::Lie) => bad.push(peer),
            }
        }
        totals.files += 1;
        let Some(body) = good else {
            let is_deserted = self.log.read(|state| file.holders.iter().all(|peer| state.is_removed(*peer)));
            return totals.lost.extend((is_deserted || !bad.is_empty()).then(|| path.to_owned()));
        };
        let upload = Upload { path: untold(path).to_owned(), hash: file.hash, body };
        bad.retain(|peer| self.log.read(|state| state.is_trusted(*peer) || !needs_trusted_peer(state, path)));
        for peer in bad {
            let is_repaired = self.give(&upload, peer, PIECE_WITHIN).await.is_ok()
                && match self.mesh.presence.find(peer) {
                    Some(at) => self.get_from(peer, &at, &upload.path, file).await.is_ok(),
                    None => false,
                };
            tracing::warn!(%peer, path = upload.path, is_repaired, "a copy of a file was damaged or missing");
            *if is_repaired { &mut totals.repaired } else { &mut totals.unfinished } += 1;
        }
    }

    /// Takes the paths of the files that one of their holders has failed to deliver.
    pub fn take_suspects(&self) -> Vec<String> {
        std::mem::take(&mut *self.suspects.lock()).into_iter().collect()
    }
}
