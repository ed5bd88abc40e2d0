//! Has files put on other peers that too few have left, or too few anchors have: published ones, and pictures that people have shared. Takes
//! restricted pictures from untrusted peers, or else replaces them there by their ciphertext.
//!
//! A portion of them is looked at at a time. Whoever is away for a while counts, as for forums: volunteers come and go.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures::{FutureExt, StreamExt, future::ready, stream};
use loop_proto::{
    content::HOLDERS_MAX,
    ids::PeerId,
    uploads::{UploadName, Variant, untold},
    v1::{self, command},
};
use loop_raft_store::machine::{ContentFile, HubState, Peer};
use tokio::{
    sync::Mutex,
    task::JoinHandle,
    time::{Instant, sleep, timeout},
};

use super::{
    context::{LeaderContext, TRIED_FOR},
    evicting::{Evicting, ROUND, crowded},
    sizing::reserved_spaces,
    watch::{Present, Watch},
};
use crate::{
    content::COPIES_MIN,
    mesh::traffic::FileDemand,
    placement::{
        file_loss::urgent_mark,
        space::{ANCHORS_WANTED, Space, Watermark},
    },
};

/// How often some of the files are looked at.
const LOOK_EVERY: Duration = Duration::from_secs(5);
/// The same while a peer is short of space.
const LOOK_SOON: Duration = Duration::from_millis(500);
/// As many published ones, and as many pictures.
const LOOKED_AT_MAX: usize = 10_000;
/// Files copied for one look; the next one goes on behind them.
const COPIED_MAX: usize = 256;
/// Files on their way at once.
const AT_ONCE: usize = 3;
/// How long one of them may take.
const COPY_TIMEOUT: Duration = Duration::from_secs(60);

/// A file that too few peers have, or that the wrong ones can read.
#[derive(Debug, PartialEq, Eq)]
struct Due {
    path: String,
    file: ContentFile,
    /// Who is lost and makes room in the list of those who have it.
    instead_of: Option<PeerId>,
    /// It has enough copies, but too few on anchors.
    to_anchor: bool,
    /// A trusted peer that has it, where `instead_of` is only to lose it.
    kept_by: Option<PeerId>,
    /// Peers that have no room for it.
    full: Vec<PeerId>,
    /// Its ciphertext is to replace it on all peers.
    needs_encryption: bool,
}

/// The peers, as they matter to files.
#[derive(Default)]
struct Holders {
    /// Lost, removed or being emptied.
    leaving: BTreeSet<PeerId>,
    connected: BTreeSet<PeerId>,
    /// Those that may get more files.
    takers: BTreeSet<PeerId>,
    anchors: BTreeSet<PeerId>,
    /// Those that may not have these files.
    forbidden: BTreeSet<PeerId>,
    /// How many copies a forum gets.
    replicas: usize,
    /// The peers' disks. Those of anchors include what this look has found for them.
    spaces: RefCell<BTreeMap<PeerId, Space>>,
    demand: FileDemand,
    /// These files can go nowhere else, so they may use the room that is kept free.
    uses_reserve: bool,
}

/// Where the next look goes on.
#[derive(Default)]
pub(super) struct Spreading {
    looked_at: Option<Instant>,
    published: Option<String>,
    picture: Option<UploadName>,
    copying: Option<JoinHandle<bool>>,
    /// Takes turns with the copying, so that both never decide about a file at once.
    evicting: Arc<Mutex<Evicting>>,
    checked_at: Option<Instant>,
    /// When an image was last on its way from an untrusted peer.
    pub withdrawn_at: Option<Instant>,
}

impl Spreading {
    /// Looks if it is time to, and begins to copy what is due.
    pub(super) fn step(&mut self, cx: &LeaderContext, watch: &Watch, present: &Present) {
        let now = present.at;
        if self.copying.as_ref().is_some_and(|job| !job.is_finished()) {
            return;
        }
        // A new anchor may have to get a million files, so there is no pause while copies succeed.
        let has_copied = matches!(self.copying.take().and_then(FutureExt::now_or_never), Some(Ok(true)));
        let is_recent =
            |at: Option<Instant>, every| !has_copied && at.is_some_and(|at| now.duration_since(at) < every);
        if is_recent(self.checked_at, LOOK_SOON) {
            return;
        }
        self.checked_at = Some(now);
        let due = if is_recent(self.looked_at, LOOK_EVERY) {
            Vec::new()
        } else {
            self.find_due(cx, watch, present)
        };
        if due.is_empty() && !is_crowded(cx) {
            return;
        }
        let (cx, evicting) = (cx.clone(), Arc::clone(&self.evicting));
        self.copying = Some(tokio::spawn(async move {
            cx.shutdown.run_until_cancelled(work(&cx, due, &evicting)).await.unwrap_or(false)
        }));
    }

    fn find_due(&mut self, cx: &LeaderContext, watch: &Watch, present: &Present) -> Vec<Due> {
        let now = present.at;
        self.looked_at = Some(now);
        let demand = cx.mesh.traffic.file_demand();
        cx.log.read(|state| {
            let absent = watch.absent(now).map(|(peer, _)| peer);
            let lost = absent.filter(|peer| watch.is_lost(state, *peer, &cx.config.policy, now));
            let those = |are: &dyn Fn(&Peer) -> bool| {
                state.peers().filter(|peer| are(peer)).map(|peer| peer.id).collect()
            };
            let mut holders = Holders {
                leaving: those(&|peer| !peer.stays()),
                connected: present.peers.keys().copied().collect(),
                takers: those(&|peer| cx.content.takes_files(state, peer, 0)),
                spaces: RefCell::new(reserved_spaces(cx, state)),
                demand,
                uses_reserve: false,
                anchors: those(&Peer::is_anchor),
                forbidden: BTreeSet::new(),
                replicas: cx.config.policy.replicas_in(state),
            };
            holders.leaving.extend(lost);
            let forbidden = those(&|peer| !peer.is_trusted());
            let of_restricted = Holders {
                leaving: &holders.leaving | &forbidden,
                connected: holders.connected.clone(),
                takers: &holders.takers - &forbidden,
                anchors: holders.anchors.clone(),
                replicas: holders.replicas,
                spaces: holders.spaces.clone(),
                demand: FileDemand::default(),
                uses_reserve: true,
                forbidden,
            };
            let due = self.look(state, &holders, &of_restricted);
            if due.iter().any(|due| due.is_withdrawal(state)) {
                self.withdrawn_at = Some(now);
            }
            due
        })
    }

    fn look(&mut self, state: &HubState, holders: &Holders, of_restricted: &Holders) -> Vec<Due> {
        let mut found = Vec::new();
        let published = state.manifest().after(self.published.as_deref().unwrap_or_default());
        let published =
            published.map(|(path, file)| (path, holders.due(|| path.clone(), file).into_iter().collect()));
        self.published = look_at(published, &mut found).cloned();
        let pictures = state.uploads().after(self.picture).map(|(name, picture)| {
            let holders = if state.needs_trusted_peer(Some(picture)) { of_restricted } else { holders };
            let sizes = [(Variant::Small, &picture.small), (Variant::Large, &picture.large)];
            let needs_encryption = state.needs_image_encryption(Some(picture));
            let due = |(size, file): (Variant, &ContentFile)| {
                if needs_encryption && !file.is_encrypted() {
                    holders.due_for_encryption(name.path(size), file)
                } else {
                    holders.due(|| name.path(size), file)
                }
            };
            (name, sizes.into_iter().filter_map(due).collect())
        });
        self.picture = look_at(pictures, &mut found);
        found
    }
}

fn is_crowded(cx: &LeaderContext) -> bool {
    !cx.log.read(|state| crowded(cx, state)).is_empty()
}

/// Makes the copies, and then evicts. Returns whether anything was done.
async fn work(cx: &LeaderContext, due: Vec<Due>, evicting: &Mutex<Evicting>) -> bool {
    let (began_at, bytes) = (Instant::now(), due.iter().map(|due| due.file.size).sum::<u64>());
    let in_time = stream::iter(due).take_while(move |_| ready(began_at.elapsed() < ROUND || !is_crowded(cx)));
    let copies = in_time.map(|due| copy(cx, due)).buffer_unordered(AT_ONCE);
    let has_copied = copies.fold(false, async |any, is_copied| any || is_copied).await;
    let has_evicted = evicting.lock().await.round(cx).await;

    let is_near =
        |space: &Space| space.room(Watermark::Recall) > 0 && !space.fits(2 * bytes, Watermark::Fill);
    if has_evicted || has_copied && cx.log.read(|state| reserved_spaces(cx, state)).values().any(is_near) {
        // The next decision needs reports that include these files.
        sleep(cx.config.peer_heartbeat * 5 / 4 + cx.mesh.group.rtt()).await;
    }
    has_copied || has_evicted
}

/// Takes what is due of the next files. Behind which of them the next look goes on; `None`: it begins anew.
fn look_at<K>(files: impl Iterator<Item = (K, Vec<Due>)>, found: &mut Vec<Due>) -> Option<K> {
    for (looked_at, (key, due)) in (1..).zip(files) {
        found.extend(due);
        if looked_at == LOOKED_AT_MAX || found.len() >= COPIED_MAX {
            return Some(key);
        }
    }
    None
}

impl Holders {
    fn due_for_encryption(&self, path: String, file: &ContentFile) -> Option<Due> {
        let is_reachable = file.holders.iter().any(|peer| self.connected.contains(peer));
        (is_reachable && !self.takers.is_empty())
            .then(|| Due { needs_encryption: true, ..Due::new(path, file) })
    }

    fn due(&self, path: impl FnOnce() -> String, file: &ContentFile) -> Option<Due> {
        let holders = || file.holders.iter().copied();
        let staying = || holders().filter(|peer| !self.leaving.contains(peer));
        // A peer that is being drained waits for copies that can be reached now, so sleeping holders do not count then.
        let is_here = |peer: &PeerId| self.connected.contains(peer);
        let is_awaited = holders().filter(is_here).any(|peer| self.leaving.contains(&peer));
        let is_urgent = staying().filter(|peer| !is_awaited || is_here(peer)).count() < COPIES_MIN;
        let mark = match self.demand.of(file.hash).is_wanted(self.demand.now_ms) {
            _ if self.uses_reserve || is_urgent => urgent_mark(self.uses_reserve),
            true => Watermark::Recall,
            false => Watermark::Fill,
        };
        let fits =
            |peer: &PeerId| self.spaces.borrow().get(peer).is_none_or(|space| space.fits(file.size, mark));
        let can_take =
            |peer: &PeerId| self.takers.contains(peer) && !file.holders.contains(peer) && fits(peer);
        let is_short = (is_urgent || staying().count() < self.replicas.min(HOLDERS_MAX))
            && self.takers.iter().any(can_take);
        let is_anchor = |peer: &PeerId| self.anchors.contains(peer);
        let lacks_anchor =
            staying().filter(is_anchor).count() < ANCHORS_WANTED && self.anchors.iter().any(can_take);
        if !(is_short || lacks_anchor) {
            let instead_of = Some(holders().find(|peer| self.forbidden.contains(peer))?);
            let kept_by = Some(staying().find(|peer| self.connected.contains(peer))?);
            return Some(Due { instead_of, kept_by, ..Due::new(path(), file) });
        }
        if !holders().any(|peer| self.connected.contains(&peer)) {
            return None;
        }
        let weakest =
            holders().min_by_key(|peer| (!self.leaving.contains(peer), is_anchor(peer), is_here(peer)));
        let instead_of = weakest.filter(|_| file.holders.len() == HOLDERS_MAX);
        let full = self.takers.iter().copied().filter(|peer| !fits(peer)).collect();
        for anchor in self.anchors.iter().filter(|anchor| can_take(anchor)) {
            self.spaces.borrow_mut().entry(*anchor).and_modify(|space| space.used += file.size);
        }
        Some(Due { instead_of, to_anchor: !is_short, full, ..Due::new(path(), file) })
    }
}

impl Due {
    /// Asks for one more copy of a file, on any peer.
    fn new(path: String, file: &ContentFile) -> Self {
        Self {
            path,
            file: file.clone(),
            instead_of: None,
            to_anchor: false,
            kept_by: None,
            full: Vec::new(),
            needs_encryption: false,
        }
    }

    /// Whether an untrusted peer loses an image by it that it should not have.
    fn is_withdrawal(&self, state: &HubState) -> bool {
        let is_restricted =
            || UploadName::of_path(&self.path).is_some_and(|(name, _)| state.is_restricted_name(name));
        self.needs_encryption
            || self.instead_of.is_some_and(|peer| !state.is_trusted(peer)) && is_restricted()
    }
}

/// Returns whether peers are now counted on for the file's ciphertext.
async fn encrypt(cx: &LeaderContext, path: String, file: &ContentFile) -> bool {
    let Ok(Some(encrypted)) = timeout(COPY_TIMEOUT, cx.content.hand_out_encrypted(&path, file)).await else {
        tracing::debug!("no peer takes the ciphertext of a private image");
        return false;
    };
    let hold = v1::HoldContent {
        path,
        sha256: file.hash.to_bytes(),
        peer_id: encrypted.holders[0],
        instead_of: 0,
        encrypted: Some(encrypted),
    };
    cx.log.propose(command::Body::HoldContent(hold), TRIED_FOR).await.is_ok()
}

/// Whether another peer is counted on now. Not tried again here: the next round finds it once more.
async fn copy(cx: &LeaderContext, due: Due) -> bool {
    let Due { path, file, instead_of, to_anchor, kept_by, full, needs_encryption } = due;
    if needs_encryption {
        return encrypt(cx, path, &file).await;
    }
    let copying = async {
        match kept_by {
            Some(peer) => cx.content.bring(&path, &file, peer).await?.then_some(peer),
            None => cx.content.copy_except(&path, &file, to_anchor, &full).await,
        }
    };
    let copied = timeout(COPY_TIMEOUT, copying).await;
    let Some(peer) = copied.ok().flatten() else {
        tracing::debug!(path = untold(&path), "no other peer takes a file that too few have");
        return false;
    };
    let hold = command::Body::HoldContent(v1::HoldContent {
        path: path.clone(),
        sha256: file.hash.to_bytes(),
        peer_id: peer.get(),
        instead_of: instead_of.map_or(0, PeerId::get),
        encrypted: None,
    });
    let held = cx.log.propose(hold, TRIED_FOR).await;
    match &held {
        Ok(()) => tracing::debug!(path = untold(&path), %peer, "another peer has a file that too few had"),
        Err(error) => {
            tracing::debug!(path = untold(&path), %peer, %error, "nobody was told who has a file now")
        }
    }
    held.is_ok()
}

#[cfg(test)]
mod tests {
    use loop_proto::content::ContentHash;

    use super::*;

    fn peer(id: u32) -> PeerId {
        PeerId::new(id).unwrap()
    }

    fn on(holders: &[u32]) -> ContentFile {
        let holders = holders.iter().copied().map(peer).collect();
        ContentFile {
            hash: ContentHash([1; 32]),
            size: 1,
            kind: v1::ContentType::Jpeg,
            holders,
            plain_hash: None,
        }
    }

    #[test]
    fn a_file_is_copied_while_one_of_its_peers_is_there_and_no_other_will_come_back() {
        let here: BTreeSet<PeerId> = (3..9).map(peer).collect();
        let peers = Holders {
            leaving: [peer(1), peer(2)].into(),
            connected: here.clone(),
            takers: here,
            ..Holders::default()
        };
        let is_due = |holders: &[u32]| {
            let found = peers.due(|| "/a".into(), &on(holders));
            found.map(|due| due.instead_of.map_or(0, PeerId::get))
        };
        assert_eq!(is_due(&[1, 2, 3]), Some(1), "there is room for three");
        assert_eq!((is_due(&[1, 3]), is_due(&[3])), (Some(0), Some(0)));
        assert_eq!((is_due(&[1, 3, 4]), is_due(&[3, 9])), (None, None), "two are left");
        assert_eq!((is_due(&[1, 2]), is_due(&[1, 2, 9])), (None, None), "nobody is there who could give it");
    }

    #[test]
    fn a_draining_peer_does_not_wait_for_a_sleeping_holder() {
        let peers = Holders {
            leaving: [peer(1)].into(),
            connected: [1, 2, 4].map(peer).into(),
            takers: [peer(4)].into(),
            ..Holders::default()
        };
        assert_eq!(peers.due(String::new, &on(&[1, 2, 3])).unwrap().instead_of, Some(peer(1)));
    }

    #[test]
    fn file_without_anchor_is_due_while_an_anchor_takes_it() {
        let here: BTreeSet<PeerId> = [1, 2, 7].map(peer).into();
        let mut peers = Holders {
            connected: here.clone(),
            takers: here,
            anchors: [peer(7)].into(),
            ..Holders::default()
        };
        let due = peers.due(String::new, &on(&[1, 2, 3])).unwrap();
        assert_eq!(
            (due.to_anchor, due.instead_of),
            (true, Some(peer(3))),
            "the holder that is away makes room"
        );
        assert_eq!(peers.due(String::new, &on(&[1, 7])), None);
        peers.takers.remove(&peer(7));
        assert_eq!(peers.due(String::new, &on(&[1, 2])), None);
    }

    #[test]
    fn a_file_goes_to_a_second_anchor_in_the_place_of_a_volunteer_and_to_no_third() {
        let here: BTreeSet<PeerId> = [1, 2, 8, 9].map(peer).into();
        let peers = Holders {
            connected: here.clone(),
            takers: here,
            anchors: [7, 8, 9].map(peer).into(),
            ..Holders::default()
        };
        for anchor in [7, 8] {
            let due = peers.due(String::new, &on(&[anchor, 1, 2])).unwrap();
            assert_eq!((due.to_anchor, due.instead_of), (true, Some(peer(1))));
        }
        assert_eq!(peers.due(String::new, &on(&[7, 8, 1])), None);
    }

    #[test]
    fn a_look_ends_where_enough_is_due_and_the_next_one_goes_on_there() {
        let files = |from: usize| {
            let due = |at: usize| Due::new(at.to_string(), &on(&[1]));
            (from..25_000).map(move |at| (at, if at >= 20_000 { vec![due(at)] } else { Vec::new() }))
        };
        let mut found = Vec::new();
        assert_eq!(look_at(files(0), &mut found), Some(LOOKED_AT_MAX - 1));
        assert_eq!(look_at(files(LOOKED_AT_MAX), &mut found), Some(2 * LOOKED_AT_MAX - 1));
        assert!(found.is_empty());
        assert_eq!(look_at(files(20_000), &mut found), Some(20_000 + COPIED_MAX - 1));
        assert_eq!(look_at(files(24_990), &mut Vec::new()), None);
    }
}
