//! Getting a file for browsers: from at most two peers, and checked as a whole.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use loop_hub_gateway::CallError;
use loop_proto::{content::PIECE_BYTES_MAX, ids::PeerId, uploads::untold, v1, v1::rows_request};
use loop_raft_store::machine::ContentFile;
use metrics::counter;
use tokio::time::{Instant, sleep};

use super::{
    parts::{AskError, Content, PIECE_WITHIN, hash_of},
    piece_size,
};
use crate::mesh::presence::PeerLocation;

/// How many peers are asked for a file before browsers are told to come again.
const ATTEMPTS_MAX: usize = 2;
/// Peers move to a new leader all at once, and are unreachable for a moment. They are looked for again after these pauses.
const PAUSES: [Duration; 2] = [Duration::from_millis(100), Duration::from_millis(300)];
/// Files that wait for a check. Others are noticed again by their next reader, or by the weekly check.
const SUSPECTS_MAX: usize = 256;

/// Why a peer's bytes are not shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Failure {
    /// It does not answer.
    Away,
    /// It does not have them, or has found them damaged.
    Missing,
    /// They cannot be the file's.
    Lie,
}

impl Content {
    /// The bytes of a published file. Whoever asks says how long it may take, the wait for a place included.
    pub async fn fetch(&self, path: &str, file: &ContentFile) -> Result<Bytes, CallError> {
        for pause in PAUSES {
            if let Some(bytes) = self.try_fetch(path, file).await? {
                return Ok(bytes);
            }
            sleep(pause).await;
        }
        self.try_fetch(path, file).await?.ok_or(CallError::NoPeer)
    }

    /// `None`: nobody was connected, or whoever was asked has gone at once.
    async fn try_fetch(&self, path: &str, file: &ContentFile) -> Result<Option<Bytes>, CallError> {
        let (full_path, path) = (path, untold(path));
        let Ok(_place) = self.fetches.acquire().await else { return Err(CallError::Overloaded) };
        let (began_at, mut has_answer) = (Instant::now(), false);
        for (peer, at) in self.holders(file) {
            counter!("loop_content_asked_total").increment(1);
            let fetched = self.get_from(peer, &at, path, file).await;
            has_answer |= fetched != Err(Failure::Away);
            match fetched {
                Ok(bytes) => return Ok(Some(bytes)),
                Err(Failure::Lie) => self.note_lie(peer).await,
                Err(Failure::Missing) if file.holders.contains(&peer) => {
                    let mut suspects = self.suspects.lock();
                    if suspects.len() < SUSPECTS_MAX {
                        suspects.insert(full_path.to_owned());
                    }
                }
                Err(Failure::Away | Failure::Missing) => {
                    tracing::debug!(%peer, path, "a peer does not give a published file")
                }
            }
        }
        if has_answer || began_at.elapsed() >= PIECE_WITHIN { Err(CallError::NoPeer) } else { Ok(None) }
    }

    /// Whom to ask, at most two: those that took it when it was published, then any, which may have it in a folder of
    /// their own.
    fn holders(&self, file: &ContentFile) -> Vec<(PeerId, PeerLocation)> {
        let mut asked = self.mesh.presence.find_all(file.holders.iter().copied());
        self.shuffle(&mut asked);
        if asked.len() < ATTEMPTS_MAX {
            let mut others = self.mesh.presence.everyone();
            others.retain(|(peer, _)| !file.holders.contains(peer));
            self.shuffle(&mut others);
            asked.extend(others);
        }
        asked.truncate(ATTEMPTS_MAX);
        asked
    }

    pub(super) async fn get_from(
        &self,
        peer: PeerId,
        at: &PeerLocation,
        path: &str,
        file: &ContentFile,
    ) -> Result<Bytes, Failure> {
        let size = usize::try_from(file.size).map_err(|_| Failure::Away)?;
        let mut body = BytesMut::with_capacity(size);
        let mut length = piece_size::FIRST;
        loop {
            let part = v1::ContentPart {
                sha256: file.hash.to_bytes(),
                size: file.size,
                offset: body.len() as u64,
                path: path.to_owned(),
                length: u32::try_from(length).unwrap_or(u32::MAX),
            };
            let asked_at = Instant::now();
            let reply = self.ask(peer, at, rows_request::Kind::Content(part), PIECE_WITHIN).await;
            let content = reply
                .map_err(|error| if error == AskError::Refused { Failure::Missing } else { Failure::Away })?
                .content;
            // Whoever has the file has all of it: less would never end, more is of another one. Earlier versions know no length.
            let left = size - body.len();
            if ![length, PIECE_BYTES_MAX].map(|most| left.min(most)).contains(&content.len()) {
                return Err(Failure::Lie);
            }
            body.extend_from_slice(&content);
            if body.len() == size {
                break;
            }
            length =
                piece_size::after(content.len(), asked_at.elapsed().saturating_sub(self.mesh.rtt_to(at)));
        }
        if hash_of(&body) == file.hash { Ok(body.freeze()) } else { Err(Failure::Lie) }
    }
}
