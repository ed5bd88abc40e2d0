//! Handing a file to peers, so that it is there when this hub is not.

use std::{ops::Range, time::Duration};

use bytes::Bytes;
use futures::future::join_all;
use loop_atomjump::encryption::is_encrypted_file;
use loop_proto::{
    content::{ContentHash, HOLDERS_MAX},
    ids::PeerId,
    uploads::{UNNAMED_PATH, UploadName, is_picture, untold},
    v1::{self, rows_request},
};
use loop_raft_store::machine::{ContentFile, HubState, Peer, PeerState};
use tokio::time::{Instant, sleep};

use super::{
    copies::file_at,
    parts::{AskError, Content, PIECE_WITHIN},
    piece_size,
};
use crate::{
    mesh::presence::PeerLocation,
    placement::space::{ANCHORS_WANTED, Watermark, are_enough},
};

/// How many peers are asked to keep a file before it is given up.
const CANDIDATES_MAX: usize = 9;
/// How often peers are asked again when none has kept a file. The only one with room may be between two connections,
/// or have a slow disk, so each attempt waits twice as long for an answer.
const RETRIES: usize = 2;
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// How long a new file waits for others to be evicted, and how often it is offered meanwhile.
const ROOM_WITHIN: Duration = Duration::from_secs(20);
const ROOM_EVERY: Duration = Duration::from_millis(100);

/// A file that somebody has sent, its hash checked.
pub struct Upload {
    /// Where it is to be served.
    pub path: String,
    /// Its hash.
    pub hash: ContentHash,
    /// Its bytes.
    pub body: Bytes,
}

impl Upload {
    fn piece(&self, range: Range<usize>) -> v1::ContentPiece {
        v1::ContentPiece {
            sha256: self.hash.to_bytes(),
            size: self.body.len() as u64,
            offset: range.start as u64,
            data: self.body.slice(range),
            path: self.path.clone(),
            lease: false,
        }
    }
}

/// A peer that may be asked to keep files.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Candidate {
    /// Who it is.
    peer: PeerId,
    /// Whose machine it is; empty: nobody said.
    owner: String,
    /// Only it says so.
    by_token: bool,
    /// It runs in a hub.
    is_anchor: bool,
    /// It would soon evict the file.
    is_crowded: bool,
}

impl Content {
    /// Has up to three peers keep the file: two anchors first, and of different owners where there are some. Who has it on disk now.
    pub async fn hand_out(&self, upload: &Upload) -> Vec<PeerId> {
        self.hand_out_when_room(upload, true).await
    }

    /// The same for a caller that commits the file at once, and then [confirms](Self::confirm) it.
    pub async fn hand_out_unleased(&self, upload: &Upload) -> Vec<PeerId> {
        self.hand_out_when_room(upload, false).await
    }

    async fn hand_out_when_room(&self, upload: &Upload, lease: bool) -> Vec<PeerId> {
        let began_at = Instant::now();
        loop {
            let holders = self.hand_out_now(upload, lease).await;
            if !holders.is_empty()
                || began_at.elapsed() >= ROOM_WITHIN
                || !self.log.read(|state| self.may_get_room(state, upload.body.len() as u64))
            {
                return holders;
            }
            sleep(ROOM_EVERY).await;
        }
    }

    /// Whether there is a trusted peer to make room on, and volunteers who could take its files.
    fn may_get_room(&self, state: &HubState, bytes: u64) -> bool {
        let takers = state.peers().filter(|peer| !peer.is_trusted() && self.takes_files(state, peer, bytes));
        state.trusted_peers().any(|peer| self.takes_files(state, peer, 0)) && are_enough(takers)
    }

    /// Returns whether a new image of this size would find a peer in this state, at once or after an eviction. It asks no peer.
    pub fn would_take_image(&self, state: &HubState, bytes: u64) -> bool {
        !self.candidates_in(state, UNNAMED_PATH, bytes).is_empty() || self.may_get_room(state, bytes)
    }

    async fn hand_out_now(&self, upload: &Upload, lease: bool) -> Vec<PeerId> {
        for attempt in 0..RETRIES {
            if let Some(holders) = self.try_hand_out(upload, lease, PIECE_WITHIN * (1 << attempt)).await {
                return holders;
            }
            sleep(RETRY_DELAY).await;
        }
        self.try_hand_out(upload, lease, PIECE_WITHIN * (1 << RETRIES)).await.unwrap_or_default()
    }

    /// `None`: nobody has kept it, but somebody who was slow or not connected may.
    async fn try_hand_out(&self, upload: &Upload, lease: bool, within: Duration) -> Option<Vec<PeerId>> {
        let mut missed_a_peer = !self.has_peers();
        let mut candidates = self.log.read(|state| self.candidates_for(state, upload));
        self.spare_crowded(&mut candidates, upload.body.len() as u64);
        self.shuffle(&mut candidates);
        let mut kept: Vec<Candidate> = Vec::new();
        let mut asked = 0;
        while kept.len() < HOLDERS_MAX && asked < CANDIDATES_MAX {
            let next = choose(&mut candidates, &kept);
            if next.is_empty() {
                break;
            }
            asked += next.len();
            let answers =
                join_all(next.iter().map(|candidate| self.offer(upload, candidate.peer, lease, within)))
                    .await;
            missed_a_peer |= answers
                .iter()
                .any(|answer| matches!(answer, Err(AskError::Disconnected | AskError::TimedOut)));
            kept.extend(next.into_iter().zip(answers).filter(|(_, kept)| kept.is_ok()).map(|(next, _)| next));
        }
        let holders: Vec<PeerId> = kept.into_iter().map(|candidate| candidate.peer).collect();
        (!holders.is_empty() || !missed_a_peer).then_some(holders)
    }

    /// Leaves out volunteers who would soon evict the file, if enough others have room. One anchor takes it while it can, because only an
    /// eviction checks that the other copies are good.
    fn spare_crowded(&self, candidates: &mut Vec<Candidate>, bytes: u64) {
        for candidate in candidates.iter_mut() {
            let space = self.mesh.presence.find(candidate.peer).and_then(|at| at.space(candidate.is_anchor));
            candidate.is_crowded = space.is_some_and(|space| !space.fits(bytes, Watermark::Fill));
        }
        let has_room = |candidate: &Candidate| candidate.is_anchor || !candidate.is_crowded;
        if candidates.iter().filter(|candidate| has_room(candidate)).count() >= HOLDERS_MAX {
            candidates.retain(has_room);
        }
    }

    /// Has one more peer keep a file that others have, an anchor if `to_anchor`. Who that is.
    pub async fn copy(&self, path: &str, file: &ContentFile, to_anchor: bool) -> Option<PeerId> {
        self.copy_except(path, file, to_anchor, &[]).await
    }

    /// The same without the peers that are `full`.
    pub(crate) async fn copy_except(
        &self,
        path: &str,
        file: &ContentFile,
        to_anchor: bool,
        full: &[PeerId],
    ) -> Option<PeerId> {
        let has_it = |candidate: &Candidate| file.holders.contains(&candidate.peer);
        let (kept, mut others): (Vec<_>, Vec<_>) =
            self.candidates(path, file.size).into_iter().partition(has_it);
        others.retain(|other| !full.contains(&other.peer));
        self.shuffle(&mut others);
        let chosen = match to_anchor {
            true => others.into_iter().filter(|other| other.is_anchor).collect(),
            false => choose(&mut others, &kept),
        };
        for Candidate { peer, .. } in chosen {
            if let Some(has_it) = self.bring(path, file, peer).await {
                return has_it.then_some(peer);
            }
        }
        None
    }

    /// Whether a peer has a whole file, which it is given if it lacks it; `None`: it does not answer, or has no room.
    pub async fn bring(&self, path: &str, file: &ContentFile, peer: PeerId) -> Option<bool> {
        let at = self.mesh.presence.find(peer)?;
        let (sha256, path) = (file.hash.to_bytes(), untold(path).to_owned());
        // Asked before it is fetched: nobody's line shall carry what nobody has room for.
        let question = v1::ContentPiece { sha256, size: file.size, path: path.clone(), ..Default::default() };
        if self.say(question, peer, &at, PIECE_WITHIN).await.ok()? {
            return Some(true);
        }
        let Ok(body) = self.fetch(&path, file).await else { return Some(false) };
        Some(self.give(&Upload { path, hash: file.hash, body }, peer, PIECE_WITHIN).await.is_ok())
    }

    /// Whether any peer is connected.
    pub fn has_peers(&self) -> bool {
        self.mesh.presence.count() > 0
    }

    /// The same, but it waits for this hub's anchor if that is connecting again.
    pub async fn has_peers_by(&self, deadline: Instant) -> bool {
        self.mesh.presence.look_by(deadline, || self.has_peers()).await
    }

    /// Returns whether each connected peer that may get a new image is paused or cannot write, so that more room would not help.
    pub fn is_storage_of_images_stopped(&self) -> bool {
        let connected = self.mesh.presence.everyone();
        self.log.read(|state| {
            let is_restricted = needs_trusted_peer(state, UNNAMED_PATH);
            let writing = connected.iter().filter(|(_, at)| !at.has_failing_disk());
            let mut peers = writing.filter_map(|(peer, _)| state.peer(*peer));
            !peers.any(|peer| peer.state != PeerState::Paused && (peer.is_trusted() || !is_restricted))
        })
    }

    /// Peers that may be asked to keep the file of this path and size.
    fn candidates(&self, path: &str, size: u64) -> Vec<Candidate> {
        self.log.read(|state| self.candidates_in(state, path, size))
    }

    /// Returns the peers that may be asked to keep a new file.
    fn candidates_for(&self, state: &HubState, upload: &Upload) -> Vec<Candidate> {
        // The last trusted peer may have left since the file was prepared for it.
        let is_too_plain = upload.path == UNNAMED_PATH
            && !is_encrypted_file(&upload.body)
            && state.needs_image_encryption(None);
        if is_too_plain {
            Vec::new()
        } else {
            self.candidates_in(state, &upload.path, upload.body.len() as u64)
        }
    }

    fn candidates_in(&self, state: &HubState, path: &str, size: u64) -> Vec<Candidate> {
        let image_bytes = if is_picture(path) { size } else { 0 };
        let candidate = |peer: &Peer| {
            let owner = peer.owner.clone();
            let by_token = peer.by_token.is_some();
            Candidate { peer: peer.id, owner, by_token, is_anchor: peer.is_anchor(), is_crowded: false }
        };
        let is_restricted = needs_trusted_peer(state, path);
        // A trusted peer is asked even if it loses files, because new images may have no other place.
        let allowed =
            state.peers().filter(|peer| peer.is_trusted() || !(is_restricted || self.loses_files(peer.id)));
        let with_room: Vec<&Peer> = allowed.filter(|peer| self.has_room(state, peer, image_bytes)).collect();
        // A new image can begin nowhere else, and leaves a draining peer once it is public.
        let is_last_resort = path == UNNAMED_PATH
            && is_restricted
            && with_room.iter().all(|peer| peer.state != PeerState::Active);
        let taking = if is_last_resort { PeerState::Draining } else { PeerState::Active };
        with_room.into_iter().filter(|peer| peer.state == taking).map(candidate).collect()
    }

    /// Whether a peer is connected, is to hold something, and has room for a file and for so many bytes of images.
    pub(crate) fn takes_files(&self, state: &HubState, peer: &Peer, image_bytes: u64) -> bool {
        peer.state == PeerState::Active
            && !self.loses_files(peer.id)
            && self.has_room(state, peer, image_bytes)
    }

    /// Whether a peer has used up its quota of reports of missing files.
    fn loses_files(&self, peer: PeerId) -> bool {
        self.report_quotas.lock().get(&peer).is_some_and(|quota| quota.is_used_up(Instant::now()))
    }

    fn has_room(&self, state: &HubState, peer: &Peer, image_bytes: u64) -> bool {
        let Some(at) = self.mesh.presence.find(peer.id) else { return false };
        image_room(state, peer.id, &at).is_some_and(|room| room >= image_bytes)
    }

    /// Succeeds when the peer has the whole file on disk. It is asked first: it may have it, or have no room.
    pub(super) async fn give(&self, upload: &Upload, peer: PeerId, within: Duration) -> Result<(), AskError> {
        self.offer(upload, peer, false, within).await
    }

    async fn offer(
        &self,
        upload: &Upload,
        peer: PeerId,
        lease: bool,
        within: Duration,
    ) -> Result<(), AskError> {
        let at = self.mesh.presence.find(peer).ok_or(AskError::Disconnected)?;
        if self.say(v1::ContentPiece { lease, ..upload.piece(0..0) }, peer, &at, within).await? {
            return Ok(());
        }
        let (mut through, mut length) = (0, piece_size::FIRST);
        while through < upload.body.len() {
            let from = through;
            through = (from + length).min(upload.body.len());
            let said_at = Instant::now();
            if self.say(upload.piece(from..through), peer, &at, within).await? {
                return Ok(());
            }
            length =
                piece_size::after(through - from, said_at.elapsed().saturating_sub(self.mesh.rtt_to(&at)));
        }
        Err(AskError::Refused)
    }

    /// Sends a piece; whether the file is whole there now.
    async fn say(
        &self,
        piece: v1::ContentPiece,
        peer: PeerId,
        at: &PeerLocation,
        within: Duration,
    ) -> Result<bool, AskError> {
        let path = piece.path.clone();
        let reply = self.ask(peer, at, rows_request::Kind::Keep(piece), within).await;
        if let Err(why) = reply {
            tracing::info!(%peer, path, ?why, "a peer does not keep a published file");
        }
        reply.map(|reply| reply.kept)
    }
}

/// The bytes of images that a connected peer would still accept; `None`: it is given no files at all.
pub(crate) fn image_room(state: &HubState, peer: PeerId, at: &PeerLocation) -> Option<u64> {
    let status = at.status().unwrap_or_default();
    if status.disk_short || state.suspended_ms(peer) != 0 {
        return None;
    }
    Some(status.image_room.unwrap_or(u64::MAX))
}

/// Whether only trusted peers may get the file at this path. That is also so while it waits for its encryption.
pub(super) fn needs_trusted_peer(state: &HubState, path: &str) -> bool {
    let image = UploadName::of_path(path).and_then(|(name, _)| state.uploads().upload(name));
    let is_plain = image.is_some() && file_at(state, path).is_some_and(|file| !file.is_encrypted());
    (image.is_some() || path == UNNAMED_PATH) && state.needs_trusted_peer(image)
        || is_plain && state.needs_image_encryption(image)
}

/// Takes as many of the candidates as are missing, those first whose owners have none yet. All who came by the hubs' token alone are taken
/// for one owner's while there are others.
fn choose(candidates: &mut Vec<Candidate>, kept: &[Candidate]) -> Vec<Candidate> {
    let mut chosen: Vec<Candidate> = Vec::new();
    while kept.len() + chosen.len() < HOLDERS_MAX && !candidates.is_empty() {
        let others = || kept.iter().chain(&chosen);
        let has_token_too =
            |candidate: &Candidate| candidate.by_token && others().any(|other| other.by_token);
        let is_new = |candidate: &Candidate| !others().any(|other| other.owner == candidate.owner);
        let is_another = |candidate: &Candidate| is_new(candidate) && !has_token_too(candidate);
        let anchors = others().filter(|other| other.is_anchor).count();
        let anchor_with_room =
            candidates.iter().position(|candidate| candidate.is_anchor && !candidate.is_crowded);
        let any_anchor = candidates.iter().position(|candidate| candidate.is_anchor);
        let at = anchor_with_room
            .filter(|_| anchors < ANCHORS_WANTED)
            .or(any_anchor.filter(|_| anchors == 0))
            .or_else(|| candidates.iter().position(is_another))
            .or_else(|| candidates.iter().position(is_new));
        chosen.push(candidates.remove(at.unwrap_or(0)));
    }
    chosen
}

#[cfg(test)]
mod tests {
    use super::*;

    fn candidate(peer: u32, owner: &str) -> Candidate {
        Candidate {
            peer: PeerId::new(peer).unwrap(),
            owner: owner.to_owned(),
            by_token: false,
            is_anchor: false,
            is_crowded: false,
        }
    }

    #[test]
    fn owners_that_have_none_come_first_and_no_more_are_asked_than_are_missing() {
        let all = || vec![candidate(1, "ann"), candidate(2, "ann"), candidate(3, "bob"), candidate(4, "ann")];
        let ids = |chosen: Vec<Candidate>| chosen.iter().map(|c| c.peer.get()).collect::<Vec<_>>();
        let mut left = all();
        assert_eq!(ids(choose(&mut left, &[])), [1, 3, 2]);
        assert_eq!(ids(left), [4]);
        let mut left = all();
        assert_eq!(ids(choose(&mut left, &[candidate(9, "ann"), candidate(8, "eve")])), [3]);
        assert_eq!(choose(&mut Vec::new(), &[]), []);
        let by_token = |peer, owner| Candidate { by_token: true, ..candidate(peer, owner) };
        let mut left = vec![by_token(1, "a"), by_token(2, "b"), by_token(3, "b"), candidate(4, "cy")];
        assert_eq!(ids(choose(&mut left, &[])), [1, 4, 2], "who has the token can call them anything");
    }

    #[test]
    fn two_anchors_are_chosen_first_but_a_crowded_one_only_as_the_first() {
        for (crowded, expected) in
            [(&[][..], [4, 5, 1]), (&[4], [5, 6, 1]), (&[4, 5], [6, 1, 2]), (&[4, 5, 6], [4, 1, 2])]
        {
            let anchor = |peer| Candidate {
                is_anchor: true,
                is_crowded: crowded.contains(&peer),
                ..candidate(peer, "hubs")
            };
            let mut all = vec![candidate(1, "ann"), candidate(2, "bob"), anchor(4), anchor(5), anchor(6)];
            let chosen = Vec::from_iter(choose(&mut all, &[]).iter().map(|chosen| chosen.peer.get()));
            assert_eq!(chosen, expected, "{crowded:?}");
        }
    }
}
