//! Which peers are connected to which hub, how far they are and how busy.
//!
//! Soft state: each hub knows its own connections at first hand and the others' by their word. Never replicated;
//! only decisions taken from it are proposed.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use loop_hub_placement::space::Space;
use loop_proto::{ids::PeerId, v1};
use loop_raft_store::machine::{HubState, Peer};
use parking_lot::Mutex;
use tokio::{sync::watch, time::Instant};

use super::{
    aside,
    connection::{OUTGOING_KILOBYTES_MAX, PeerConnection, UNANSWERED_MAX},
    news::{Batch, NOTED_MAX},
    process::Process,
};

/// For how long it is remembered that a copy of a peer was refused: it comes again, and to another hub each time.
const COPY_KEPT: Duration = Duration::from_secs(600);

/// Where a peer can be reached.
#[derive(Clone)]
pub enum PeerLocation {
    /// On this hub.
    Local(Arc<PeerConnection>),
    /// On another hub, as that hub said.
    Remote {
        /// The other hub.
        hub: u64,
        /// What it said.
        peer: Arc<v1::PresentPeer>,
    },
}

impl PeerLocation {
    /// Returns whether the peer reports that writes to its folder fail.
    pub fn has_failing_disk(&self) -> bool {
        self.status().is_some_and(|status| status.write_errno != 0)
    }

    /// Unanswered reads, weighted by how long one takes: the smaller, the sooner it will answer.
    pub fn load(&self) -> u64 {
        let (executing, latency_us, distance) = match self {
            Self::Local(connection) => (connection.executing(), connection.latency_us(), 0),
            // A hop through another hub costs about as much as a quick read.
            Self::Remote { peer, .. } => (peer.executing, peer.latency_us, 300),
        };
        (u64::from(executing) + 1) * (u64::from(latency_us).max(100) + distance)
    }

    /// The peer's cursor, as last heard.
    pub fn cursor(&self) -> u64 {
        match self {
            Self::Local(connection) => connection.cursor(),
            Self::Remote { peer, .. } => peer.cursor,
        }
    }

    /// What it has not answered yet, as last heard.
    pub fn executing(&self) -> u32 {
        match self {
            Self::Local(connection) => connection.executing(),
            Self::Remote { peer, .. } => peer.executing,
        }
    }

    /// The round trip between the peer and its hub; zero if it is not measured.
    pub fn rtt(&self) -> Duration {
        match self {
            Self::Local(connection) => connection.rtt().unwrap_or_default(),
            Self::Remote { peer, .. } => Duration::from_micros(peer.rtt_us.into()),
        }
    }

    /// What its volunteer gives; zeros: no limit.
    pub fn limits(&self) -> v1::PeerLimits {
        match self {
            Self::Local(connection) => connection.limits,
            Self::Remote { peer, .. } => peer.limits.unwrap_or_default(),
        }
    }

    /// Where it is connected from, as its hub sees it: an address, or the first one of a household's; `None`: that says nothing.
    pub fn place(&self) -> Option<IpAddr> {
        match self {
            Self::Local(connection) => connection.place,
            Self::Remote { peer, .. } => peer.place.parse().ok(),
        }
    }

    /// Whether it has stated this capability.
    pub fn can(&self, capability: v1::Capability) -> bool {
        match self {
            Self::Local(connection) => connection.capabilities.contains(&capability),
            Self::Remote { peer, .. } => peer.capabilities().any(|stated| stated == capability),
        }
    }

    /// Its disk; `None`: it has not reported a limit yet, or has none.
    pub fn space(&self, is_anchor: bool) -> Option<Space> {
        let status = self.status()?;
        let limit = status.disk_limit.or(Some(self.limits().disk_bytes).filter(|bytes| *bytes > 0))?;
        Some(Space::new(status.disk_bytes, status.file_bytes, limit, is_anchor))
    }

    /// Whether it runs in this hub.
    pub(crate) fn is_own_anchor(&self) -> bool {
        matches!(self, Self::Local(connection) if connection.is_anchor.load(Ordering::Relaxed))
    }

    /// Its last heartbeat; `None` before the first.
    pub fn status(&self) -> Option<v1::PeerStatus> {
        match self {
            Self::Local(connection) => connection.status(),
            Self::Remote { peer, .. } => peer.status.clone(),
        }
    }

    /// The hub it is connected to, given this hub's id.
    pub fn hub(&self, own: u64) -> u64 {
        match self {
            Self::Local(_) => own,
            Self::Remote { hub, .. } => *hub,
        }
    }
}

/// All peers connected anywhere.
#[derive(Default)]
pub struct Presence {
    inner: Mutex<Inner>,
    /// Records up to this one were noted for whom they concern.
    noted_through: AtomicU64,
    /// Counts changes of the local set; links pass it on.
    changed: watch::Sender<u64>,
    /// Counts changes of who is connected anywhere.
    changed_anywhere: watch::Sender<u64>,
    /// This hub's anchor, and when its connection ended last.
    pub(super) anchor_left: Mutex<Option<(PeerId, Instant)>>,
    /// The shortcut to this hub's anchor.
    pub direct_reads: loop_net::direct_reads::DirectReads,
    /// The peers that this hub has turned away lately.
    pub refused: super::refused::RefusedPeers,
    /// The problems that other hubs have reported of themselves.
    pub hub_problems: super::hub_problems::HubProblems,
    /// The machines that this hub and its peers run on.
    pub machines: super::machines::Machines,
    /// This says whether each peer has set an archive aside that a former recovery key may open, as far as this hub has looked.
    pub former_archives: Mutex<BTreeMap<PeerId, bool>>,
    /// The copies that show what a recovery has lost.
    pub(crate) witnesses: super::witnesses::Witnesses,
}

#[derive(Default)]
struct Inner {
    here: BTreeMap<PeerId, Arc<PeerConnection>>,
    there: BTreeMap<u64, BTreeMap<PeerId, Arc<v1::PresentPeer>>>,
    /// When each other hub last said so.
    told_at: BTreeMap<u64, Instant>,
    /// Peers of which a copy was refused here, and when last.
    copied: BTreeMap<PeerId, Instant>,
    /// Whether each peer hid nothing when it was last seen. Only registered peers connect, so their limit bounds this.
    hides_nothing: BTreeMap<PeerId, bool>,
    /// Until when each peer was going to pause at its limit of traffic, when it was last seen; 0: it was not near it. Bounded likewise.
    pauses_until_ms: BTreeMap<PeerId, u64>,
    next_serial: u64,
}

impl Presence {
    /// A number for a new connection.
    pub fn next_serial(&self) -> u64 {
        let mut inner = self.inner.lock();
        inner.next_serial += 1;
        inner.next_serial
    }

    /// A peer has connected here. An older connection of the same peer is told to go.
    pub fn register(&self, connection: Arc<PeerConnection>) {
        let mut inner = self.inner.lock();
        inner.hides_nothing.insert(connection.peer, connection.hides_nothing);
        if let Some(old) = inner.here.insert(connection.peer, connection) {
            old.news.end();
            old.gone.send_replace(true);
        }
        drop(inner);
        self.has_changed_here();
    }

    /// A connection has ended; what it was asked and has not answered fails.
    pub fn unregister(&self, connection: &PeerConnection) {
        if connection.is_anchor.load(Ordering::Relaxed) {
            *self.anchor_left.lock() = Some((connection.peer, Instant::now()));
        }
        let mut inner = self.inner.lock();
        if inner.here.get(&connection.peer).is_some_and(|current| current.serial == connection.serial) {
            inner.here.remove(&connection.peer);
            inner
                .pauses_until_ms
                .extend(connection.status().map(|status| (connection.peer, status.pauses_until_ms)));
        }
        connection.news.end();
        drop(inner);
        connection.fail_unanswered();
        self.has_changed_here();
    }

    fn has_changed_here(&self) {
        self.changed.send_modify(|n| *n += 1);
        self.changed_anywhere.send_modify(|n| *n += 1);
    }

    /// What another hub says of its peers, whole.
    pub fn merge_remote(&self, hub: u64, presence: v1::PeerPresence) {
        let known = |peer: v1::PresentPeer| Some((PeerId::new(peer.peer_id)?, Arc::new(peer)));
        let peers: BTreeMap<_, _> = presence.peers.into_iter().filter_map(known).collect();
        let mut inner = self.inner.lock();
        inner.told_at.insert(hub, Instant::now());
        inner.hides_nothing.extend(peers.iter().map(|(id, peer)| (*id, peer.hides_nothing)));
        inner
            .pauses_until_ms
            .extend(peers.iter().filter_map(|(id, peer)| Some((*id, peer.status.as_ref()?.pauses_until_ms))));
        let before = inner.there.entry(hub).or_default();
        let same = before.keys().eq(peers.keys());
        *before = peers;
        drop(inner);
        if !same {
            self.changed_anywhere.send_modify(|n| *n += 1);
        }
    }

    /// The link to another hub is broken: what is connected to it cannot be reached.
    pub fn lost(&self, hub: u64) {
        let lost = {
            let mut inner = self.inner.lock();
            inner.told_at.remove(&hub);
            inner.there.remove(&hub)
        };
        if lost.is_some_and(|peers| !peers.is_empty()) {
            self.changed_anywhere.send_modify(|n| *n += 1);
        }
    }

    /// Another process than the one of this number that is connected as this peer, to whichever hub: the one that spoke last.
    pub fn other_process(&self, peer: PeerId, run_id: u64) -> Option<Process> {
        let inner = self.inner.lock();
        let here = inner.here.get(&peer).map(|connection| connection.process());
        let there = inner.there.keys().filter_map(|hub| inner.process_on(*hub, peer));
        here.into_iter().chain(there).filter(|process| process.is_another(run_id)).min_by_key(|p| p.silent)
    }

    /// Peers that are connected here and live elsewhere as well, on a hub that has just told of its own: they go from here if they came
    /// later. That happens when neither hub knew of the other when they came.
    pub fn part_from_copies(&self, hub: u64, heartbeat: Duration) {
        let inner = self.inner.lock();
        for peer in inner.there.get(&hub).into_iter().flat_map(BTreeMap::keys) {
            let Some(connection) = inner.here.get(peer) else { continue };
            let (own, Some(other)) = (connection.process(), inner.process_on(hub, *peer)) else { continue };
            let lives_twice = other.is_another(own.run_id) && other.lives_beside(own.connected, heartbeat);
            if lives_twice && own.yields_to(&other, heartbeat) {
                tracing::warn!(%peer, hub, "this peer lives on two machines; the one that came later has to go");
                connection.gone.send_replace(true);
            }
        }
    }

    /// A copy of this peer was refused here.
    pub fn refused_copy(&self, peer: PeerId) {
        let mut inner = self.inner.lock();
        inner.copied.retain(|_, at| at.elapsed() < COPY_KEPT);
        inner.copied.insert(peer, Instant::now());
    }

    /// Whether that was so lately.
    pub fn is_copied(&self, peer: PeerId) -> bool {
        self.inner.lock().copied.get(&peer).is_some_and(|at| at.elapsed() < COPY_KEPT)
    }

    /// This hub's own peers, for the other hubs.
    pub fn own(&self) -> v1::PeerPresence {
        let peers = self.inner.lock().here.values().map(|c| c.present()).collect();
        v1::PeerPresence { peers, ..Default::default() }
    }

    /// Follows changes of this hub's own set.
    pub fn follow(&self) -> watch::Receiver<u64> {
        self.changed.subscribe()
    }

    /// Follows changes of who is connected, to whichever hub.
    pub fn follow_all(&self) -> watch::Receiver<u64> {
        self.changed_anywhere.subscribe()
    }

    /// Where a peer is, this hub preferred.
    pub fn find(&self, peer: PeerId) -> Option<PeerLocation> {
        self.inner.lock().find(peer)
    }

    /// Whether a peer had no plugins when this hub last saw it, here or on another hub. It may be away now.
    pub fn is_without_plugins(&self, peer: PeerId) -> bool {
        self.inner.lock().hides_nothing.get(&peer) == Some(&true)
    }

    /// The peers that have used all or nearly all of this month's traffic, also those that have gone since they said so.
    pub(crate) fn near_traffic_limit(&self, state: &HubState, now_ms: u64) -> Vec<PeerId> {
        let staying = state.peers().filter(|peer| !state.is_removed(peer.id));
        let mut until_ms: BTreeMap<PeerId, u64> =
            staying.map(|peer| (peer.id, peer.facts.pauses_until_ms)).collect();
        let inner = self.inner.lock();
        until_ms.extend(&inner.pauses_until_ms);
        until_ms.extend(
            inner.here.iter().filter_map(|(peer, here)| Some((*peer, here.status()?.pauses_until_ms))),
        );
        until_ms.into_iter().filter(|(_, until_ms)| *until_ms > now_ms).map(|(peer, _)| peer).collect()
    }

    /// The connection of a peer on this hub.
    pub fn here(&self, peer: PeerId) -> Option<Arc<PeerConnection>> {
        self.inner.lock().here.get(&peer).cloned()
    }

    /// All connections on this hub.
    pub fn all_here(&self) -> Vec<Arc<PeerConnection>> {
        self.inner.lock().here.values().cloned().collect()
    }

    /// Where each of `peers` is, those that are connected.
    pub fn find_all(&self, peers: impl IntoIterator<Item = PeerId>) -> Vec<(PeerId, PeerLocation)> {
        let inner = self.inner.lock();
        peers.into_iter().filter_map(|peer| Some((peer, inner.find(peer)?))).collect()
    }

    /// Takes note of what was applied for the peers here that it concerns, and wakes them.
    pub fn note(&self, batch: &Batch) {
        self.note_and(batch, |connection| connection.wake.notify_one());
    }

    /// The same for a batch that [can wait](super::news::can_wait).
    pub fn note_without_hurry(&self, batch: &Batch) {
        self.note_and(batch, PeerConnection::wake_soon);
    }

    fn note_and(&self, batch: &Batch, wake: impl Fn(&PeerConnection)) {
        let Some(newest) = batch.newest else { return };
        let concerned = match batch.for_all.is_empty() {
            true => batch.by_peer.keys().filter_map(|peer| self.here(*peer)).collect(),
            false => self.all_here(),
        };
        for connection in &concerned {
            connection.news.note(batch.of_peer(connection.peer));
        }
        // Whoever reads it finds everything up to there; and whoever is woken reads it at once, and would else sleep until its next
        // heartbeat.
        self.noted_through.store(newest, Ordering::Release);
        for connection in concerned {
            wake(&connection);
        }
    }

    /// Records up to this one are among the news of whom they concern.
    pub fn noted_through(&self) -> u64 {
        self.noted_through.load(Ordering::Acquire)
    }

    /// Records were applied that nobody took note of.
    pub fn note_gap(&self) {
        for connection in self.all_here() {
            connection.news.forget();
            connection.wake.notify_one();
        }
    }

    /// What waits for the slowest peer here, and what may; `messages` is how many of them.
    pub fn held(&self, messages: usize) -> [(&'static str, (usize, usize)); 5] {
        let inner = self.inner.lock();
        let most =
            |held: fn(&PeerConnection) -> usize| inner.here.values().map(|c| held(c)).max().unwrap_or(0);
        [
            ("peer_messages", (most(|c| c.outgoing.waiting()), messages)),
            ("peer_kilobytes", (most(|c| c.outgoing.kilobytes_waiting()), OUTGOING_KILOBYTES_MAX as usize)),
            ("peer_reads", (most(|c| c.executing() as usize), UNANSWERED_MAX)),
            ("peer_news", (most(|c| c.news.waiting()), NOTED_MAX)),
            ("peer_aside_kilobytes", (most(|c| c.aside.kilobytes()), aside::KILOBYTES_MAX)),
        ]
    }

    /// How many peers are connected.
    pub fn count(&self) -> usize {
        let inner = self.inner.lock();
        let elsewhere: BTreeSet<&PeerId> = inner.there.values().flat_map(BTreeMap::keys).collect();
        inner.here.len() + elsewhere.into_iter().filter(|peer| !inner.here.contains_key(peer)).count()
    }

    /// The cursors of all connected peers.
    pub fn cursors(&self) -> BTreeMap<PeerId, u64> {
        let inner = self.inner.lock();
        let there = inner.there.values().flatten().map(|(peer, at)| (*peer, at.cursor));
        let mut cursors: BTreeMap<PeerId, u64> = there.collect();
        // What is known at first hand counts more.
        cursors.extend(inner.here.iter().map(|(peer, connection)| (*peer, connection.cursor())));
        cursors
    }

    /// All connected peers.
    pub fn everyone(&self) -> Vec<(PeerId, PeerLocation)> {
        let inner = self.inner.lock();
        let mut ids: Vec<PeerId> =
            inner.here.keys().chain(inner.there.values().flat_map(BTreeMap::keys)).copied().collect();
        ids.sort_unstable();
        ids.dedup();
        ids.into_iter().filter_map(|peer| Some((peer, inner.find(peer)?))).collect()
    }

    /// Returns the peers that have set an archive aside that a former recovery key may open, also those that are away.
    pub fn with_former_archive(&self, state: &HubState) -> BTreeSet<PeerId> {
        let seen = self.former_archives.lock();
        let has_one = |peer: &&Peer| peer.facts.has_former_archive || seen.get(&peer.id) == Some(&true);
        state.peers().filter(has_one).map(|peer| peer.id).collect()
    }

    /// Returns the absent peers that have told any hub that their database is gone.
    pub fn without_database(&self, state: &HubState) -> BTreeSet<PeerId> {
        let is_connected = |peer| self.find(peer).is_some();
        let recorded = state.peers().filter(|peer| peer.facts.lacks_database && !is_connected(peer.id));
        recorded.map(|peer| peer.id).chain(self.refused.without_database(is_connected)).collect()
    }

    /// Returns the peers that run on the machine of any hub, or did so when they were last seen.
    pub fn peers_beside_hubs(&self, state: &HubState) -> BTreeSet<PeerId> {
        let recorded = state.peers().filter(|peer| peer.facts.is_beside_hub);
        recorded.map(|peer| peer.id).chain(self.seen_beside_hubs()).collect()
    }

    /// Returns those of them that this hub has seen since its start, or that another hub reports now.
    pub fn seen_beside_hubs(&self) -> BTreeSet<PeerId> {
        let is_at_other_hub = |peer| matches!(self.find(peer), Some(PeerLocation::Remote { .. }));
        self.machines.beside_hubs(&self.hub_problems.current(), is_at_other_hub)
    }
}

impl Inner {
    /// What speaks as a peer on another hub.
    fn process_on(&self, hub: u64, peer: PeerId) -> Option<Process> {
        let told_ago = self.told_at.get(&hub)?.elapsed();
        Some(Process::told(self.there.get(&hub)?.get(&peer)?, told_ago))
    }

    fn find(&self, peer: PeerId) -> Option<PeerLocation> {
        if let Some(connection) = self.here.get(&peer) {
            return Some(PeerLocation::Local(connection.clone()));
        }
        let (hub, peer) =
            self.there.iter().find_map(|(hub, peers)| Some((*hub, peers.get(&peer)?.clone())))?;
        Some(PeerLocation::Remote { hub, peer })
    }
}

#[cfg(test)]
mod tests {
    use std::{
        pin::pin,
        task::{Context, Poll, Wake, Waker},
    };

    use loop_net::queue::Queue;

    use super::{super::connection::SEEDING_MAX, *};

    fn connection(presence: &Presence, peer: u32) -> Arc<PeerConnection> {
        let (tx, _) = Queue::new(1, 1);
        let (peer, hello) = (PeerId::new(peer).unwrap(), v1::Hello { run_id: 1, ..Default::default() });
        let place = Some([192, 0, 2, 1].into());
        let connection = PeerConnection::new(peer, presence.next_serial(), &hello, 0, place, tx);
        presence.register(connection.clone());
        connection
    }

    #[test]
    fn a_second_connection_replaces_the_first_and_the_firsts_end_does_not_remove_it() {
        let presence = Presence::default();
        let old = connection(&presence, 1);
        let new = connection(&presence, 1);
        assert!(*old.gone.borrow());
        presence.unregister(&old);
        assert_eq!(presence.here(new.peer).map(|c| c.serial), Some(new.serial));
    }

    #[test]
    fn a_connection_for_which_nothing_is_noted_any_more_is_not_told_that_nothing_has_happened() {
        let presence = Presence::default();
        let news_of = |connection: &PeerConnection| {
            connection.news.begin();
            connection.news.reached_end();
            connection.news.between(0, 5, 9)
        };
        let old = connection(&presence, 1);
        assert_eq!(news_of(&old), Some(vec![]));
        let new = connection(&presence, 1);
        assert_eq!(news_of(&new), Some(vec![]));
        presence.note(&Batch { newest: Some(5), for_all: vec![5], ..Batch::default() });
        assert_eq!((news_of(&new), news_of(&old)), (Some(vec![5]), None));
        presence.unregister(&new);
        assert_eq!(news_of(&new), None);
    }

    /// Looks in the moment in which a feed is woken, as another thread of the runtime may.
    struct Looks {
        presence: Arc<Presence>,
        found: AtomicU64,
    }

    impl Wake for Looks {
        fn wake(self: Arc<Self>) {
            self.found.store(self.presence.noted_through(), Ordering::Relaxed);
        }
    }

    #[test]
    fn a_feed_that_is_woken_finds_at_once_what_it_was_woken_for() {
        let presence = Arc::new(Presence::default());
        let connection = connection(&presence, 1);
        let looks = Arc::new(Looks { presence: presence.clone(), found: AtomicU64::new(0) });
        let waker = Waker::from(looks.clone());
        let mut woken = pin!(connection.wake.notified());
        assert_eq!(woken.as_mut().poll(&mut Context::from_waker(&waker)), Poll::Pending);
        presence.note(&Batch { newest: Some(5), for_all: vec![5], ..Batch::default() });
        assert_eq!(looks.found.load(Ordering::Relaxed), 5);
    }

    #[test]
    fn a_peer_is_found_here_first_then_by_the_other_hubs_word_until_that_hub_is_lost() {
        let presence = Presence::default();
        let word = v1::PresentPeer { peer_id: 1, cursor: 9, ..Default::default() };
        presence.merge_remote(2, v1::PeerPresence { peers: vec![word], ..Default::default() });
        let peer = PeerId::new(1).unwrap();
        assert!(matches!(presence.find(peer), Some(PeerLocation::Remote { hub: 2, .. })));
        let here = connection(&presence, 1);
        assert!(matches!(presence.find(peer), Some(PeerLocation::Local(_))));
        presence.unregister(&here);
        presence.lost(2);
        assert!(presence.find(peer).is_none() && presence.everyone().is_empty());
    }

    #[test]
    fn who_follows_all_peers_hears_when_one_comes_or_goes_anywhere_and_not_of_every_heartbeat() {
        let presence = Presence::default();
        let word = |cursor, peers: &[u32]| {
            let peers = peers.iter().map(|id| v1::PresentPeer { peer_id: *id, cursor, ..Default::default() });
            v1::PeerPresence { peers: peers.collect(), ..Default::default() }
        };
        let mut all = presence.follow_all();
        let mut heard = |presence: &Presence| {
            let changed = all.has_changed().unwrap();
            all.mark_unchanged();
            (changed, presence.count())
        };
        presence.merge_remote(2, word(5, &[1, 7]));
        assert_eq!(heard(&presence), (true, 2));
        presence.merge_remote(2, word(9, &[1, 7]));
        assert_eq!(heard(&presence), (false, 2), "the same peers, further on");
        let here = connection(&presence, 1);
        assert_eq!(heard(&presence), (true, 2), "on its way from one hub to another, a peer is one");
        here.sends(12);
        here.advance_cursor(12);
        let cursors: Vec<(u32, u64)> =
            presence.cursors().into_iter().map(|(peer, cursor)| (peer.get(), cursor)).collect();
        assert_eq!(cursors, [(1, 12), (7, 9)]);
        presence.lost(2);
        assert_eq!(heard(&presence), (true, 1));
        presence.lost(2);
        assert_eq!(heard(&presence), (false, 1));
        presence.unregister(&here);
        assert_eq!(heard(&presence), (true, 0));
    }

    #[test]
    fn the_other_hubs_hear_limits_and_the_last_heartbeat_and_no_list_grows_without_bound() {
        let presence = Presence::default();
        let here = connection(&presence, 1);
        here.sends(9);
        here.on_status(v1::PeerStatus {
            cursor: 9,
            disk_bytes: 5,
            seeding: vec![v1::SeedProgress::default(); 1000],
            ..Default::default()
        });
        let told = presence.own().peers.remove(0);
        assert_eq!((told.cursor, told.limits), (9, Some(v1::PeerLimits::default())));
        let elsewhere = PeerLocation::Remote { hub: 2, peer: Arc::new(told.clone()) };
        assert_eq!(elsewhere.place(), Some([192, 0, 2, 1].into()));
        let status = told.status.unwrap();
        assert_eq!((status.disk_bytes, status.seeding.len()), (5, SEEDING_MAX));
    }

    #[test]
    fn a_peer_that_lives_on_two_hubs_goes_from_the_one_to_which_it_came_later() {
        let presence = Presence::default();
        let here = connection(&presence, 1);
        let told = |run_id, silent_ms| {
            let peer =
                v1::PresentPeer { peer_id: 1, run_id, connected_ms: 60_000, silent_ms, ..Default::default() };
            presence.merge_remote(2, v1::PeerPresence { peers: vec![peer], ..Default::default() });
            presence.part_from_copies(2, Duration::ZERO);
            (presence.other_process(here.peer, 1).map(|other| other.run_id), *here.gone.borrow())
        };
        std::thread::sleep(Duration::from_millis(2));
        assert_eq!(told(1, 0), (None, false), "it is on its way from one to the other");
        assert_eq!(told(7, 60_000), (Some(7), false), "it was started anew");
        assert_eq!(told(7, 0), (Some(7), true));
        presence.lost(2);
        assert_eq!(presence.other_process(here.peer, 1), None);
        assert!(!presence.is_copied(here.peer));
        presence.refused_copy(here.peer);
        assert!(presence.is_copied(here.peer));
    }
}
