//! Getting a file for browsers: from the fastest holder, from a second one if that is slow, and checked as a whole.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use loop_hub_gateway::CallError;
use loop_net::race::Race;
use loop_proto::{
    ids::PeerId,
    uploads::untold,
    v1::{self, rows_request},
};
use loop_raft_store::machine::ContentFile;
use metrics::counter;
use tokio::time::{Instant, sleep};

use super::{
    parts::{AskError, Content, PIECE_WITHIN, hash_of},
    piece_size,
};
use crate::mesh::presence::PeerLocation;

/// Where fewer of a file's holders are connected, other peers are asked too.
const ATTEMPTS_MIN: usize = 2;
/// Peers that send the same file at once.
const AT_ONCE: usize = 2;
/// The next holder is asked when one has taken twice as long as usual, within these bounds.
const HEDGE_AFTER: Duration = Duration::from_millis(250);
const HEDGE_AFTER_MAX: Duration = Duration::from_secs(2);
/// Peers whose paces differ by less share the work.
const EQUAL_WITHIN: Duration = Duration::from_millis(50);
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

/// Records a peer's pace when it is dropped, so also that of one which was overtaken.
struct Timing<'a> {
    content: &'a Content,
    peer: PeerId,
    began_at: Instant,
    bytes: u64,
    is_whole: bool,
}

impl Drop for Timing<'_> {
    fn drop(&mut self) {
        let took = self.began_at.elapsed() / pieces_of(self.bytes);
        let mut paces = self.content.paces.lock();
        let pace = paces.entry(self.peer).or_insert(took);
        // An unfinished fetch shows only that the peer is no faster.
        *pace = if self.is_whole { (*pace + took) / 2 } else { took.max(*pace) };
    }
}

fn pieces_of(bytes: u64) -> u32 {
    u32::try_from(bytes.div_ceil(piece_size::FIRST as u64)).unwrap_or(u32::MAX).max(1)
}

/// How long a peer of this pace has before the next one is asked too.
fn hedge_delay(pace: Duration, bytes: u64) -> Duration {
    (pace * pieces_of(bytes) * 2).clamp(HEDGE_AFTER, HEDGE_AFTER_MAX)
}

/// Puts this hub's anchor first, and then the fastest.
fn sort_holders(holders: &mut [(PeerId, PeerLocation)], pace: impl Fn(PeerId, &PeerLocation) -> Duration) {
    holders.sort_by_cached_key(|(peer, at)| {
        (!at.is_own_anchor(), pace(*peer, at).as_micros() / EQUAL_WITHIN.as_micros())
    });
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
        let (began_at, mut has_answer) = (Instant::now(), false);
        let mut race = Race::new(AT_ONCE);
        for (peer, at) in self.holders(file) {
            race.add(hedge_delay(self.pace(peer, &at), file.size), self.get_in_turn(peer, at, path, file));
        }
        while let Some((peer, fetched)) = race.next().await {
            has_answer |= fetched != Err(Failure::Away);
            match fetched {
                Ok(bytes) => return Ok(Some(bytes)),
                Err(Failure::Lie) => self.note_lie(peer).await,
                Err(Failure::Missing) if file.holders.contains(&peer) => self.suspect(full_path),
                Err(Failure::Away | Failure::Missing) => {
                    tracing::debug!(%peer, path, "a peer does not give a published file")
                }
            }
        }
        if has_answer || began_at.elapsed() >= PIECE_WITHIN { Err(CallError::NoPeer) } else { Ok(None) }
    }

    /// Has the copies of a file checked soon.
    pub(super) fn suspect(&self, path: &str) {
        let mut suspects = self.suspects.lock();
        if suspects.len() < SUSPECTS_MAX {
            suspects.insert(path.to_owned());
        }
    }

    /// Whom to ask: the holders, this hub's anchor and the fastest first, then any, which may have it in a folder of
    /// their own.
    fn holders(&self, file: &ContentFile) -> Vec<(PeerId, PeerLocation)> {
        let mut asked = self.mesh.presence.find_all(file.holders.iter().copied());
        self.shuffle(&mut asked);
        sort_holders(&mut asked, |peer, at| self.pace(peer, at));
        if asked.len() < ATTEMPTS_MIN {
            let mut others = self.mesh.presence.everyone();
            others.retain(|(peer, _)| !file.holders.contains(peer));
            self.shuffle(&mut others);
            asked.extend(others);
            asked.truncate(ATTEMPTS_MIN);
        }
        asked
    }

    fn pace(&self, peer: PeerId, at: &PeerLocation) -> Duration {
        let measured = self.paces.lock().get(&peer).copied();
        measured.unwrap_or_else(|| self.mesh.rtt_to(at))
    }

    async fn get_in_turn(
        &self,
        peer: PeerId,
        at: PeerLocation,
        path: &str,
        file: &ContentFile,
    ) -> (PeerId, Result<Bytes, Failure>) {
        let places = if at.is_own_anchor() { &self.own_fetches } else { &self.fetches };
        let _place = places.acquire().await;
        counter!("loop_content_asked_total").increment(1);
        (peer, self.get_from(peer, &at, path, file).await)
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
        let mut timing = Timing { content: self, peer, began_at: Instant::now(), bytes: 0, is_whole: false };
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
            // Whoever has the file has all of it: less would never end, more is of another one.
            if content.len() != length.min(size - body.len()) {
                return Err(Failure::Lie);
            }
            body.extend_from_slice(&content);
            (timing.bytes, timing.is_whole) = (body.len() as u64, body.len() == size);
            if timing.is_whole {
                break;
            }
            length =
                piece_size::after(content.len(), asked_at.elapsed().saturating_sub(self.mesh.rtt_to(at)));
        }
        if hash_of(&body) == file.hash { Ok(body.freeze()) } else { Err(Failure::Lie) }
    }
}

#[cfg(test)]
mod tests {
    use std::{cell::Cell, sync::atomic::Ordering};

    use super::*;
    use crate::mesh::test_util::{connect, lone_mesh};

    #[tokio::test]
    async fn the_anchor_is_asked_first_and_then_the_fastest() {
        let mesh = lone_mesh();
        let [slow, fast, anchor] = [1, 2, 3].map(|id| connect(&mesh, id, |_| None));
        mesh.presence.here(anchor).unwrap().is_anchor.store(true, Ordering::Relaxed);
        let mut holders = mesh.presence.everyone();
        sort_holders(&mut holders, |peer, _| Duration::from_millis(if peer == fast { 10 } else { 900 }));
        assert_eq!(holders.iter().map(|(peer, _)| *peer).collect::<Vec<_>>(), [anchor, fast, slow]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_second_holder_is_asked_only_if_the_first_is_slow_or_fails() {
        // Each holder's milliseconds, and whether it has the file; then who delivers, when, and how many were asked.
        for (holders, expected) in [
            ([(200, true), (10, true), (10, true)], (0, 200, 1)),
            ([(9000, true), (10, true), (10, true)], (1, 260, 2)),
            ([(300, true), (100, true), (10, true)], (0, 300, 2)),
            ([(20, false), (10, true), (10, true)], (1, 30, 2)),
            ([(9000, true), (9000, true), (10, true)], (0, 9000, 2)),
            ([(9000, true), (20, false), (10, true)], (2, 280, 3)),
        ] {
            let (asked, began_at) = (&Cell::new(0), Instant::now());
            let mut race = Race::new(AT_ONCE);
            for (at, (takes_ms, has_it)) in holders.into_iter().enumerate() {
                race.add(hedge_delay(Duration::ZERO, 1), async move {
                    asked.set(asked.get() + 1);
                    sleep(Duration::from_millis(takes_ms)).await;
                    has_it.then_some(at)
                });
            }
            let winner = loop {
                if let Some(winner) = race.next().await.unwrap() {
                    break winner;
                }
            };
            assert_eq!((winner, began_at.elapsed().as_millis(), asked.get()), expected, "{holders:?}");
        }
    }
}
