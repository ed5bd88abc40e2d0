//! Moves images and published files off peers that are short of space, the least recently used first.
//!
//! Those who keep a file have to send all of it back before the log stops counting on the peer that it leaves. Only then is it deleted there.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures::{StreamExt, future::ready, stream};
use loop_hub_consensus::log::PROPOSE_WITHIN;
use loop_proto::{
    backoff::Backoff,
    breakage::Bug,
    content::{ContentHash, HOLDERS_MAX},
    ids::PeerId,
    uploads::Variant,
    v1::{self, command},
};
use loop_raft_store::machine::{ContentFile, HubState, Peer};
use metrics::counter;
use tokio::{task::coop::consume_budget, time::Instant};

use super::{
    context::{LeaderContext, TRIED_FOR},
    sizing::reserved_spaces,
};
use crate::{
    content::COPIES_MIN,
    peers::kept_in,
    placement::{
        file_moves::{FileMove, Firm, Targets},
        space::{Space, Watermark},
    },
};

/// Files that leave one peer in a round.
const MOVED_MAX: usize = 256;
/// Files on their way at once.
const AT_ONCE: usize = 3;
/// No more moves are begun after this time, because uploads may be waiting for the room of the finished ones.
pub(super) const ROUND: Duration = Duration::from_secs(2);
/// For how long a peer is not counted on that has failed to show a file.
const SHUNNED_FOR: Duration = Duration::from_secs(30);
/// A file that could not move is passed over for so long, and twice as long each further time. Else lost files, which are the coldest,
/// would fill every round.
const RETRY: Backoff = Backoff::new(Duration::from_secs(5), Duration::from_secs(3600));
/// A walk over all files is paid for by a pause of so many times its length.
const PAUSE_FACTOR: u32 = 10;

/// What a leader remembers between two rounds.
#[derive(Default)]
pub(super) struct Evicting {
    /// Files that have moved, and are still on these peers' disks. If the leader changes, the hourly list of kept files removes them.
    unreleased: BTreeMap<PeerId, BTreeSet<ContentHash>>,
    failed_at: BTreeMap<PeerId, Instant>,
    /// When files last failed to move, and for how long they are passed over.
    stuck: BTreeMap<ContentHash, (Instant, Duration)>,
    walk_at: Option<Instant>,
}

/// What has come of a move.
enum Outcome {
    Moved,
    /// The log may or may not have taken it.
    Uncertain,
    /// These peers have failed to show the file. If there are none, the fault is the file's.
    Failed(Vec<PeerId>),
}

struct Due {
    path: String,
    file: ContentFile,
    planned: FileMove,
}

/// Returns the connected peers that have files to give up.
pub(super) fn crowded(cx: &LeaderContext, state: &HubState) -> BTreeMap<PeerId, Space> {
    let mut spaces = reserved_spaces(cx, state);
    spaces.retain(|peer, space| {
        space.excess_of(space.files, false) > 0 && cx.mesh.presence.find(*peer).is_some()
    });
    spaces
}

impl Evicting {
    /// One round for each peer that needs it. Returns whether any file has left.
    pub async fn round(&mut self, cx: &LeaderContext) -> bool {
        if self.walk_at.is_some_and(|at| Instant::now() < at) {
            return false;
        }
        self.failed_at.retain(|_, at| at.elapsed() < SHUNNED_FOR);
        self.stuck.retain(|_, (at, _)| at.elapsed() < 2 * RETRY.longest);
        let (mut has_moved, mut busy, began_at) = (false, Duration::ZERO, Instant::now());
        for (peer, space) in cx.log.read(|state| crowded(cx, state)) {
            let mut moved = self.unreleased.remove(&peer).unwrap_or_default();
            if moved.is_empty() {
                let walked_at = Instant::now();
                let due = self.choose(cx, peer, space).await;
                busy += walked_at.elapsed();
                moved = self.move_all(cx, due).await;
            }
            if moved.is_empty() {
                continue;
            }
            match release(cx, peer, &moved).await {
                Some(()) => has_moved = true,
                None => drop(self.unreleased.insert(peer, moved)),
            }
        }
        self.walk_at = Some(began_at + busy * PAUSE_FACTOR);
        has_moved
    }

    fn targets<'a>(&self, cx: &LeaderContext, state: &'a HubState) -> Targets<'a> {
        let patience = cx.config.policy.patience(state);
        let is_firm = |peer: &&Peer| {
            let is_proven = patience.is_proven(peer) && !patience.is_doubted(peer);
            is_proven && peer.stays() && !patience.is_lost(peer) && !self.failed_at.contains_key(&peer.id)
        };
        let firm = |peer: &Peer| {
            let Some(at) = cx.mesh.presence.find(peer.id) else { return Firm::Away };
            let room = at.space(peer.is_anchor()).map_or(u64::MAX, |space| space.room(Watermark::Fill));
            let for_images = at.status().and_then(|status| status.image_room).unwrap_or(u64::MAX);
            Firm::Here(if cx.log.read(|state| cx.content.takes_files(state, peer, 0)) {
                room.min(for_images)
            } else {
                0
            })
        };
        let wanted = cx.config.policy.replicas_in(state).clamp(COPIES_MIN, HOLDERS_MAX);
        Targets {
            state,
            firm: state.peers().filter(is_firm).map(|peer| (peer.id, firm(peer))).collect(),
            wanted,
        }
    }

    /// The least recently used files that can leave, until the peer has room. There may be millions, so it holds no lock.
    async fn choose(&self, cx: &LeaderContext, from: PeerId, mut space: Space) -> Vec<Due> {
        let (state, published, images) =
            cx.log.read(|state| (state.holders_only(), state.manifest().clone(), state.uploads().clone()));
        let (mut targets, demand) = (self.targets(cx, &state), cx.mesh.traffic.file_demand());

        let mut coldest = BTreeMap::new();
        let mut consider = |file: &ContentFile, stored_at: u64, path: &dyn Fn() -> String| {
            let age = (demand.of(file.hash), stored_at);
            let is_colder = coldest.len() < MOVED_MAX
                || coldest.last_key_value().is_some_and(|((last, _), _)| age < *last);
            if is_colder
                && file.holders.contains(&from)
                && self.stuck.get(&file.hash).is_none_or(|(at, pause)| at.elapsed() >= *pause)
                && targets.plan(file, from, space.is_critical()).is_some()
            {
                coldest.insert((age, path()), file.clone());
                if coldest.len() > MOVED_MAX {
                    coldest.pop_last();
                }
            }
        };
        published.after("").for_each(|(path, file)| consider(file, u64::MAX, &|| path.clone()));
        for (name, image) in images.after(None) {
            if !state.needs_trusted_peer(Some(image)) {
                consider(&image.small, image.stored_at.0, &|| name.path(Variant::Small));
                consider(&image.large, image.stored_at.0, &|| name.path(Variant::Large));
            }
            consume_budget().await;
        }

        let (mut due, before) = (Vec::new(), space);
        for (((uses, _), path), file) in coldest {
            // Forums take minutes to move, and uploads cannot wait for that.
            let part = if space.has_reached(Watermark::High) { before.used } else { before.files };
            if before.used - space.used >= before.excess_of(part, uses.is_in_use(demand.now_ms)) {
                break;
            }
            if let Some(planned) = targets.plan(&file, from, space.is_critical()) {
                targets.reserve(&file, &planned);
                space.used = space.used.saturating_sub(file.size);
                due.push(Due { path, file, planned });
            }
        }
        due
    }

    /// Returns the files that may have moved.
    async fn move_all(&mut self, cx: &LeaderContext, due: Vec<Due>) -> BTreeSet<ContentHash> {
        let (mut moved, began_at) = (BTreeSet::new(), Instant::now());
        let in_time = stream::iter(due).take_while(move |_| ready(began_at.elapsed() < ROUND));
        let mut moves = in_time
            .map(|due| async move { (due.file.hash, move_one(cx, due).await) })
            .buffer_unordered(AT_ONCE);
        while let Some((hash, outcome)) = moves.next().await {
            match outcome {
                Outcome::Moved => {
                    self.stuck.remove(&hash);
                    moved.insert(hash);
                }
                Outcome::Uncertain => {
                    self.back_off(hash);
                    moved.insert(hash);
                }
                Outcome::Failed(peers) if peers.is_empty() => self.back_off(hash),
                Outcome::Failed(peers) => {
                    self.failed_at.extend(peers.into_iter().map(|peer| (peer, Instant::now())))
                }
            }
        }
        moved
    }

    fn back_off(&mut self, hash: ContentHash) {
        let pause = self.stuck.get(&hash).map_or(RETRY.first, |(_, pause)| RETRY.next(*pause));
        self.stuck.insert(hash, (Instant::now(), pause));
    }
}

async fn move_one(cx: &LeaderContext, Due { path, file, planned }: Due) -> Outcome {
    if let Err(peers) = cx.content.secure(&path, &file, &planned.keepers).await {
        return Outcome::Failed(peers);
    }
    for (peer, instead_of) in planned.holds {
        let hold = v1::HoldContent {
            path: path.clone(),
            sha256: file.hash.to_bytes(),
            peer_id: peer.get(),
            instead_of: instead_of.map_or(0, PeerId::get),
            encrypted: None,
        };
        // It may have been taken all the same. The release goes by what the log says.
        if cx.log.propose(command::Body::HoldContent(hold), TRIED_FOR).await.is_err() {
            return Outcome::Uncertain;
        }
    }
    Outcome::Moved
}

/// Deletes files from a peer's disk, unless the log counts on it for them: another image may have the same bytes. An upload of them
/// that is committed after this look at the log clears the mark, or sends them again.
async fn release(cx: &LeaderContext, peer: PeerId, moved: &BTreeSet<ContentHash>) -> Option<()> {
    let mut hashes: Vec<ContentHash> = moved.iter().copied().collect();
    let mark = cx.content.release(peer, &hashes, None).await?;
    cx.log.fresh(Instant::now() + PROPOSE_WITHIN).await.ok()?;
    let kept = kept_in(&cx.log, peer).await;
    hashes.retain(|hash| kept.binary_search(hash).is_err() || Bug::SharedFileReleased.is_on());
    cx.content.release(peer, &hashes, Some(mark)).await?;
    counter!("loop_files_evicted_total").increment(hashes.len() as u64);
    tracing::info!(%peer, files = hashes.len(), "files have moved off a peer that is short of space");
    Some(())
}
