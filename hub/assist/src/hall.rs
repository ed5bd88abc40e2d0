//! Everybody who is connected, and how each is told what follows from what others say.
//!
//! What follows is queued under one lock, in the order in which it was heard. Readers of one forum meet at one hub. Where that is another one,
//! this one passes on what its browsers say and are told.

use std::{
    collections::{BTreeMap, BTreeSet, btree_map::Entry},
    net::IpAddr,
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use futures::future::BoxFuture;
use loop_proto::{ids::ForumKey, time::millis, v1};
use parking_lot::Mutex;
use serde_json::json;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, mpsc},
    time::{Instant, sleep},
};
use tokio_util::sync::CancellationToken;

use crate::{
    core::{
        allowance::Allowance,
        introductions::{ConnectionId, Follows, Introductions},
        meeting,
        message::{Said, Told},
        moved::Moved,
        savings::Savings,
        whereabouts::Whereabouts,
    },
    measure,
    settings::{IceServer, Settings},
};

/// How often it is looked whether somebody has kept another one waiting for too long.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Who wants to be introduced to readers of a forum.
#[derive(Clone, PartialEq, Eq)]
pub struct Reader {
    /// Whose browser it is. A secret; may be empty.
    pub session_id: String,
    /// The forum.
    pub forum: ForumKey,
}

/// Knows who may read what, and where readers are to meet.
pub trait Gate: Send + Sync + 'static {
    /// Whether somebody may meet readers of their forum now.
    fn admits<'a>(&'a self, reader: &'a Reader) -> BoxFuture<'a, bool>;
}

/// Says whether one reader is banned now. Banned people may still read, but must not learn other readers' IP addresses.
pub(crate) type BanCheck = Arc<dyn Fn() -> bool + Send + Sync>;

/// The ways to other hubs.
pub trait Ways: Send + Sync + 'static {
    /// Hands what a browser says to the way to a hub; `false`: there is none, or too much waits for it.
    fn say(&self, hub: u64, said: v1::MeetingSaid) -> bool;
}

/// All browsers that this hub introduces to one another, and those that it passes on.
pub struct Hall {
    /// Its bounds.
    pub(crate) settings: Settings,
    /// Who may read what.
    pub(crate) gate: Arc<dyn Gate>,
    ways: Arc<dyn Ways>,
    /// Places for browsers of other hubs.
    visitors: Arc<Semaphore>,
    began: Instant,
    welcome: String,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    introductions: Introductions,
    seats: BTreeMap<ConnectionId, Seat>,
    /// The check for each browser that is connected to this hub itself.
    ban_checks: BTreeMap<ConnectionId, BanCheck>,
    /// The other hubs that introduce browsers and can be reached.
    hubs: BTreeSet<u64>,
    /// Who has left, and the hub at which they met others, where there was no room to tell it.
    untold: BTreeSet<(u64, ConnectionId)>,
    /// As browsers say.
    moved: Moved,
    savings: Savings,
    places: usize,
    by_address: BTreeMap<IpAddr, usize>,
    last_connection: ConnectionId,
}

/// Where somebody sits who has entered. Without it their inbox ends, and with that their session.
struct Seat {
    forum: ForumKey,
    /// The hub at which they meet others; `None`: this one.
    elsewhere: Option<u64>,
    /// They have come through another hub, which knows where they belong.
    is_visitor: bool,
    outbox: mpsc::Sender<String>,
}

/// A place for one browser, free again when it is dropped.
pub(crate) struct Place {
    hall: Arc<Hall>,
    address: Option<IpAddr>,
}

/// A browser that has entered; gone when it is dropped.
pub(crate) struct Guest {
    hall: Arc<Hall>,
    connection: ConnectionId,
    forum: ForumKey,
    whereabouts: Whereabouts,
    elsewhere: Option<u64>,
    /// The hub there has heard of it.
    is_known: bool,
    allowance: Allowance,
    /// When it has said last how much it has had from where.
    reported_ms: u64,
    /// What it is to be told. Ends if it has not read for too long.
    pub inbox: mpsc::Receiver<String>,
}

impl Hall {
    /// Nobody is there yet.
    pub fn new(settings: Settings, gate: Arc<dyn Gate>, ways: Arc<dyn Ways>) -> Arc<Self> {
        // Only a browser knows the name by which it reaches this hub, so it is told the ports.
        let servers = settings.ice_servers.iter();
        let stun_ports: BTreeSet<u16> =
            servers.clone().filter_map(IceServer::own).map(|at| at.port()).collect();
        let welcome = json!({
            "action": "welcome",
            "ice_servers": servers.filter(|server| server.own().is_none()).collect::<Vec<_>>(),
            "stun_ports": stun_ports,
            "addresses": settings.addresses,
            "report_every_ms": millis(settings.report_every),
        });
        let welcome = welcome.to_string();
        let visitors = Arc::new(Semaphore::new(settings.connections_max.min(Semaphore::MAX_PERMITS)));
        let (began, state) = (Instant::now(), Mutex::default());
        Arc::new(Self { settings, gate, ways, visitors, began, welcome, state })
    }

    /// Looks after all of them, until shutdown.
    pub async fn take_care(self: Arc<Self>, shutdown: CancellationToken) {
        loop {
            tokio::select! {
                biased;
                () = shutdown.cancelled() => return,
                () = sleep(CHECK_INTERVAL) => {}
            }
            self.look_after();
        }
    }

    /// Ends introductions that take too long, and tells other hubs who has left, where there was no room for it.
    pub(crate) fn look_after(&self) {
        self.disconnect_banned();
        let now = self.now_ms();
        let mut state = self.state.lock();
        let follows = state.introductions.expire(now);
        state.tell(follows);
        state.untold.retain(|(hub, browser)| !self.ways.say(*hub, gone(*browser)));
        measure::connections(state.places);
    }

    /// Returns whether a reader may meet others now. The gate comes first, because it waits for what other hubs have agreed on.
    pub(crate) async fn admits(&self, reader: &Reader, is_banned: &BanCheck) -> bool {
        self.gate.admits(reader).await && !is_banned()
    }

    fn disconnect_banned(&self) {
        // The checks lock the replicated state, so they must run outside this hall's lock.
        let checks = self.state.lock().ban_checks.clone();
        for (connection, is_banned) in checks {
            if is_banned() {
                self.state.lock().seats.remove(&connection);
            }
        }
    }

    /// Another hub introduces browsers, too, and can be reached. Readers of some forums meet there from now on.
    pub fn hub_came(&self, hub: u64) {
        let mut state = self.state.lock();
        if state.hubs.insert(hub) {
            state.move_on(self.settings.own_hub);
        }
    }

    /// It cannot be reached any more.
    pub fn hub_left(&self, hub: u64) {
        let mut state = self.state.lock();
        if state.hubs.remove(&hub) {
            state.untold.retain(|(of, _)| *of != hub);
            state.move_on(self.settings.own_hub);
        }
    }

    /// Another hub tells something to a browser of this one, or that it is to come again.
    pub fn told(&self, hub: u64, told: v1::MeetingTold) {
        let mut state = self.state.lock();
        if let Entry::Occupied(seat) = state.seats.entry(told.browser)
            && seat.get().elsewhere == Some(hub)
            && (told.json.is_empty() || seat.get().outbox.try_send(told.json).is_err())
        {
            seat.remove();
        }
    }

    /// How much of what others decide the size of is held, and the most there may be.
    pub fn held(&self) -> (&'static str, (usize, usize)) {
        ("assist_connections", (self.state.lock().places, self.settings.connections_max))
    }

    /// How much browsers of this hub have had from where since it was started, as they say.
    pub fn moved(&self) -> Moved {
        self.state.lock().moved
    }

    /// The same for one forum, with the age of the first report in it. `None`: none is known.
    pub fn moved_in(&self, forum: &ForumKey) -> Option<(Moved, Duration)> {
        let count = self.state.lock().savings.of(forum)?;
        Some((count.moved, Duration::from_millis(self.now_ms().saturating_sub(count.first_ms))))
    }

    /// A place for a browser from this address, if it can be counted; none if too many are taken.
    pub(crate) fn take_place(self: &Arc<Self>, address: Option<IpAddr>) -> Option<Place> {
        let mut state = self.state.lock();
        if state.places >= self.settings.connections_max {
            return None;
        }
        if let Some(address) = address {
            let of_address = state.by_address.entry(address).or_default();
            if *of_address >= self.settings.of_one_address_max {
                return None;
            }
            *of_address += 1;
        }
        state.places += 1;
        Some(Place { hall: self.clone(), address })
    }

    /// A place for a browser of another hub; none if too many are taken.
    pub(crate) fn take_visitors_place(&self) -> Option<OwnedSemaphorePermit> {
        self.visitors.clone().try_acquire_owned().ok()
    }

    /// A browser comes, and is told how it reaches others.
    pub(crate) fn enter(self: &Arc<Self>, forum: ForumKey, whereabouts: Whereabouts) -> Guest {
        self.seat(forum, whereabouts, false)
    }

    /// One comes that is connected to another hub, and was told there.
    pub(crate) fn visit(self: &Arc<Self>, forum: ForumKey, whereabouts: Whereabouts) -> Guest {
        self.seat(forum, whereabouts, true)
    }

    fn seat(self: &Arc<Self>, forum: ForumKey, whereabouts: Whereabouts, is_visitor: bool) -> Guest {
        let (outbox, inbox) = mpsc::channel(self.settings.unread_max);
        if !is_visitor {
            // The first message of an empty queue has room.
            let _ = outbox.try_send(self.welcome.clone());
        }
        let mut state = self.state.lock();
        let elsewhere = if is_visitor { None } else { elsewhere(self.settings.own_hub, &state.hubs, &forum) };
        state.last_connection += 1;
        let connection = state.last_connection;
        if elsewhere.is_none() {
            state.introductions.enter(connection, forum, whereabouts);
        }
        state.seats.insert(connection, Seat { forum, elsewhere, is_visitor, outbox });
        let (hall, allowance, reported_ms) = (self.clone(), Allowance::default(), self.now_ms());
        Guest {
            hall,
            connection,
            forum,
            whereabouts,
            elsewhere,
            is_known: false,
            allowance,
            reported_ms,
            inbox,
        }
    }

    fn now_ms(&self) -> u64 {
        millis(self.began.elapsed())
    }
}

/// A browser has left, in the words for the hub at which it met others.
fn gone(browser: ConnectionId) -> v1::MeetingSaid {
    v1::MeetingSaid { browser, ..Default::default() }
}

/// The hub at which readers of a forum meet, where these others can be reached; `None`: the own one.
fn elsewhere(own: u64, others: &BTreeSet<u64>, forum: &ForumKey) -> Option<u64> {
    meeting::place(forum, others.iter().copied().chain([own])).filter(|hub| *hub != own)
}

impl State {
    /// Whoever meets others at another hub from now on comes again: their session ends.
    fn move_on(&mut self, own: u64) {
        let hubs = &self.hubs;
        self.seats.retain(|_, seat| seat.is_visitor || seat.elsewhere == elsewhere(own, hubs, &seat.forum));
    }

    fn tell(&mut self, follows: Follows) {
        for (to, told) in follows {
            if matches!(told, Told::ForwardingAnswer { .. }) {
                measure::introduced();
            }
            let json = serde_json::to_string(&told).expect("words and raw JSON have a JSON form");
            if let Entry::Occupied(seat) = self.seats.entry(to)
                && seat.get().outbox.try_send(json).is_err()
            {
                seat.remove();
            }
        }
    }
}

impl Guest {
    /// Has its session ended soon after a ban.
    pub fn disconnect_if(&self, is_banned: BanCheck) {
        self.hall.state.lock().ban_checks.insert(self.connection, is_banned);
    }

    /// Whether it may say one more thing now.
    pub fn may_speak(&mut self) -> bool {
        self.allowance.take(self.hall.now_ms())
    }

    /// It says something, in these words.
    pub fn says(&mut self, said: Said, words: &str) {
        if let Said::Reporting(moved) = said {
            return self.has_had(moved);
        }
        let Some(hub) = self.elsewhere else { return self.is_heard(said) };
        let forum_key = Bytes::copy_from_slice(&self.forum.0);
        let Whereabouts { network, latitude, longitude } = self.whereabouts;
        let (browser, json) = (self.connection, words.to_owned());
        let said = v1::MeetingSaid { browser, forum_key, json, network, latitude, longitude };
        if self.hall.ways.say(hub, said) {
            self.is_known = true;
        } else {
            self.hall.state.lock().seats.remove(&self.connection);
        }
    }

    fn has_had(&mut self, moved: Moved) {
        let now = self.hall.now_ms();
        let moved = moved.within(now.saturating_sub(self.reported_ms));
        self.reported_ms = now;
        measure::moved(moved);
        let mut state = self.hall.state.lock();
        state.moved += moved;
        state.savings.add(self.forum, moved, now);
    }

    /// What follows here from what it says.
    pub fn is_heard(&self, said: Said) {
        let now = self.hall.now_ms();
        let mut state = self.hall.state.lock();
        let follows = state.introductions.heard(self.connection, said, now);
        state.tell(follows);
    }
}

impl Drop for Guest {
    fn drop(&mut self) {
        let now = self.hall.now_ms();
        let mut state = self.hall.state.lock();
        state.seats.remove(&self.connection);
        state.ban_checks.remove(&self.connection);
        let Some(hub) = self.elsewhere else {
            let follows = state.introductions.left(self.connection, now);
            return state.tell(follows);
        };
        // A way that is broken tells as much.
        if self.is_known && !self.hall.ways.say(hub, gone(self.connection)) && state.hubs.contains(&hub) {
            state.untold.insert((hub, self.connection));
        }
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut state = self.hall.state.lock();
        state.places -= 1;
        let Some(address) = self.address else { return };
        if let Entry::Occupied(mut of_address) = state.by_address.entry(address) {
            *of_address.get_mut() -= 1;
            if *of_address.get() == 0 {
                of_address.remove();
            }
        }
    }
}
