//! The gateway as a whole: what clients and other hubs say goes through the pure core, and what follows from it is sent.
//!
//! What clients are told follows under one lock, in the order in which it was heard, so that no message overtakes another. JSON is
//! made outside of it.

mod lists;
mod servers;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::{Arc, OnceLock},
    time::Duration,
};

use engineioxide::Str;
use loop_proto::{time::millis, v1};
use parking_lot::{Mutex, MutexGuard};
use tokio::{
    sync::{Notify, watch},
    time::{Instant, sleep},
};
use tokio_util::sync::CancellationToken;

use crate::{
    admission::Admission,
    core::{
        classic::place,
        error_event::{error_event, too_fast_event},
        message::Message,
        name::UserName,
        pace::MANY_USERS,
        packet::{DEFAULT, event_for_client},
        rejection::Rejection,
        unread::{ALL_BYTES_MAX, Unread},
        users::{Change, ConnectionId, LEASE, Users},
    },
    forward::Forward,
    lines,
    measure::{self, Dropped, Way},
    sessions::{self, Client, Sessions},
    settings::Settings,
    storms::{Packets, Storms},
    ways::Ways,
};

/// How often it is looked whether a lease is over or a client has never entered, while there is something to look at.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// How often sessions are counted.
const COUNT: Duration = Duration::from_secs(1);

/// One hub's gateway.
pub struct Realtime {
    settings: Settings,
    admission: OnceLock<Arc<dyn Admission>>,
    began: Instant,
    forward: Arc<dyn Forward>,
    classic: Ways,
    /// Asked and told while `state` is locked, never the other way round.
    storms: Option<Storms>,
    state: Mutex<State>,
    /// The version of this gateway's own users, for whoever tells other hubs.
    version: watch::Sender<u64>,
    /// Wakes the list's teller.
    list_due: Notify,
    /// Wakes the caretaker.
    care: Notify,
}

#[derive(Debug, Default)]
struct State {
    users: Users,
    sessions: Sessions,
    unread: Unread,
    /// Named since the last list: they get it, whether or not it has changed.
    unlisted: BTreeSet<ConnectionId>,
    /// Whether the next list goes to everybody.
    list_for_all: bool,
    /// Connections of servers of the original that have spoken: which one it is, and how often it has.
    servers: BTreeMap<ConnectionId, (u64, u64)>,
}

impl Realtime {
    /// A gateway without clients.
    pub fn new(settings: Settings, forward: Arc<dyn Forward>) -> Arc<Self> {
        let storms = settings
            .storm
            .clone()
            .map(|clock| Storms::new(settings.own_hub, settings.boot, clock, forward.clone()));
        Arc::new(Self {
            settings,
            admission: OnceLock::new(),
            began: Instant::now(),
            forward,
            classic: Ways::default(),
            storms,
            state: Mutex::default(),
            version: watch::Sender::new(0),
            list_due: Notify::new(),
            care: Notify::new(),
        })
    }

    /// Puts clients under these rules; until then there are none. Only the first call counts.
    pub fn admit_by(&self, admission: Arc<dyn Admission>) {
        let _ = self.admission.set(admission);
    }

    /// Whether clients are served now.
    pub fn is_open(&self) -> bool {
        self.admission.get().is_none_or(|admission| admission.is_open())
    }

    /// How it is set.
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// The ways to other hubs.
    pub(crate) fn others(&self) -> &dyn Forward {
        &*self.forward
    }

    /// The ways to servers of the original.
    pub(crate) fn classic(&self) -> &Ways {
        &self.classic
    }

    /// What servers of the original call a hub, or one of them.
    pub(crate) fn called(&self, hub: u64) -> String {
        let server = place(hub).and_then(|at| self.settings.classic.get(at));
        server.map_or_else(|| format!("server-{hub}"), |server| server.id.clone())
    }

    /// Storms, if there are any here.
    pub fn storms(&self) -> Option<&Storms> {
        self.storms.as_ref()
    }

    fn now(&self) -> Duration {
        self.began.elapsed()
    }

    // What clients do.

    /// Whether one more session may begin. If all places are taken, the oldest session in which nobody has said a name gives way:
    /// they cost whoever begins them nothing.
    pub(crate) fn make_room(&self) -> bool {
        let mut state = self.state.lock();
        if state.sessions.count() < self.settings.sessions_max {
            return true;
        }
        let oldest = state.sessions.oldest_unnamed().and_then(|id| self.part(&mut state, id));
        drop(state);
        oldest.as_ref().map(sessions::close).is_some()
    }

    /// Forgets a session. Its client, if it was there.
    fn part(&self, state: &mut State, id: ConnectionId) -> Option<Client> {
        let client = state.sessions.remove(id);
        state.unread.remove(id);
        if let Some(storms) = &self.storms {
            storms.leave(id);
        }
        self.leave(state, id);
        self.server_left(state, id);
        client
    }

    /// A connection is nobody's any more.
    fn leave(&self, state: &mut State, id: ConnectionId) {
        let name = state.users.name(id).cloned();
        let change = state.users.leave(id);
        if let Some(name) = name {
            lines::counted(&state.users, &name, true);
        }
        self.changed(state, change);
    }

    /// A session has begun.
    pub(crate) fn began(&self, client: Client) -> ConnectionId {
        let id = self.state.lock().sessions.add(client, self.now());
        self.care.notify_one();
        id
    }

    /// A session has ended.
    pub(crate) fn ended(&self, id: ConnectionId) {
        self.part(&mut self.state.lock(), id);
    }

    /// A client enters the default namespace. Whether it was not in there yet.
    pub(crate) fn enters(&self, id: ConnectionId) -> bool {
        !self.state.lock().sessions.set_entered(id, true)
    }

    /// A client leaves the default namespace.
    pub(crate) fn leaves(&self, id: ConnectionId) {
        let mut state = self.state.lock();
        if state.sessions.set_entered(id, false) {
            state.sessions.set_named(id, false);
            self.leave(&mut state, id);
        }
    }

    /// A client enters the storms. What it is told; nothing if it is there already.
    pub(crate) fn enters_storms(&self, id: ConnectionId) -> Option<String> {
        let mut state = self.state.lock();
        // A session that ended meanwhile must not be poked.
        if !state.sessions.set_elsewhere(id) {
            return None;
        }
        self.storms.as_ref()?.enter(id)
    }

    /// Whether a client has entered the default namespace.
    pub(crate) fn has_entered(&self, id: ConnectionId) -> bool {
        self.state.lock().sessions.get(id).is_some_and(|session| session.entered)
    }

    /// A client says who it is.
    pub(crate) fn identify(&self, id: ConnectionId, name: UserName) {
        let mut state = self.state.lock();
        // A session that ended meanwhile must not come to be a user.
        if state.sessions.get(id).is_none() {
            return;
        }
        if state.users.is_crowded(id, &name) {
            drop(state);
            return self.reject(id, DEFAULT, Rejection::TooManyConnections);
        }
        state.sessions.set_named(id, true);
        let change = state.users.identify(id, name.clone());
        lines::counted(&state.users, &name, false);
        state.unlisted.insert(id);
        self.changed(&mut state, change.max(Change::Counts));
    }

    /// A client sends a message.
    pub(crate) fn send(&self, id: ConnectionId, from: Option<IpAddr>, json: &str) {
        if self.admission.get().zip(from).is_some_and(|(admission, from)| !admission.takes_message(from)) {
            measure::dropped(Dropped::TooFast);
            return self.tell(id, &too_fast_event(DEFAULT));
        }
        match Message::parse(json) {
            Ok(message) => {
                measure::message(Way::FromClient, 1);
                self.deliver(&message);
            }
            Err(rejection) => self.reject(id, DEFAULT, rejection),
        }
    }

    /// Tells a client why its packet was not delivered.
    pub(crate) fn reject(&self, id: ConnectionId, namespace: &str, rejection: Rejection) {
        measure::dropped(rejection.into());
        self.tell(id, &error_event(rejection, namespace));
    }

    /// Tells one client something that is for it alone.
    pub(crate) fn tell(&self, id: ConnectionId, packet: &str) {
        self.send_all(self.state.lock(), &[id], packet);
    }

    /// Sends a packet to each of these. How many will get it.
    fn send_all(&self, mut state: MutexGuard<'_, State>, to: &[ConnectionId], packet: &str) -> usize {
        let sent = to.iter().filter(|id| self.send_to(&mut state, **id, packet)).count();
        self.close_all(state, Vec::new());
        sent
    }

    /// Closes these, and the slowest if too much waits for all clients together.
    fn close_all(&self, mut state: MutexGuard<'_, State>, mut clients: Vec<ConnectionId>) {
        clients.extend(state.unread.slowest());
        let clients: Vec<Client> = clients.into_iter().filter_map(|id| self.part(&mut state, id)).collect();
        drop(state);
        clients.iter().for_each(sessions::close);
    }

    /// Whether it will get it.
    fn send_to(&self, state: &mut State, id: ConnectionId, packet: &str) -> bool {
        let Some(session) = state.sessions.get(id) else { return false };
        // A copy of its own, by which it is known when it has been read.
        let packet = Str::copy_from_slice(packet);
        let is_sent =
            state.unread.add(id, packet.clone().into(), self.now()) && session.client.emit(packet).is_ok();
        if !is_sent {
            measure::dropped(Dropped::SlowClient);
        }
        is_sent
    }

    fn deliver(&self, message: &Message) {
        let event = message.event();
        let state = self.state.lock();
        let route = state.users.route(message);
        lines::message(message, &state.users);
        let sent = self.send_all(state, &route.here, &event);
        measure::message(Way::ToClient, sent as u64);
        if route.hubs.is_empty() {
            return;
        }
        // A client is heard one packet at a time: this needs no lock to keep its order.
        let json = message.forwarded_json();
        for hub in route.hubs {
            tracing::trace!(target: "classic", "Forwarding to peer: {}...", self.called(hub));
            let is_sent = match place(hub) {
                Some(_) => self.classic.send(hub, event_for_client("im", &json)),
                None => self.forward.forward(hub, v1::RealtimeMessage { json: json.clone() }),
            };
            match is_sent {
                true => measure::message(Way::ToHub, 1),
                false => measure::dropped(Dropped::SlowHub),
            }
        }
    }

    /// Something clients or other hubs are told has changed.
    fn changed(&self, state: &mut State, change: Change) {
        if change == Change::Nothing {
            return;
        }
        state.list_for_all |= change == Change::List || state.users.count() <= MANY_USERS;
        self.list_due.notify_one();
        self.version.send_if_modified(|version| {
            let before = std::mem::replace(version, state.users.version());
            before != *version
        });
    }

    // What other hubs say, and are told.

    /// A hub passes on a message of one of its clients.
    pub fn heard_message(&self, message: v1::RealtimeMessage) {
        match Message::parse_forwarded(&message.json) {
            Ok(mut message) => {
                measure::message(Way::FromHub, 1);
                // Whatever it says of itself: it is never passed on again.
                message.forwarded = true;
                self.deliver(&message);
            }
            Err(refused) => measure::dropped(refused.into()),
        }
    }

    /// A hub says who is connected to it. `false`: something was missed, and it is to say it all.
    pub fn heard_users(&self, hub: u64, news: v1::RealtimeUsers) -> bool {
        let mut state = self.state.lock();
        lines::heard(&self.called(hub), hub, &news, &state.users);
        let change = state.users.heard(hub, news);
        self.changed(&mut state, change.unwrap_or(Change::Nothing));
        change.is_some()
    }

    /// The link to a hub is broken.
    pub fn lost(&self, hub: u64) {
        if self.state.lock().users.lost(hub, self.now()) {
            self.care.notify_one();
        }
        if let Some(storms) = &self.storms {
            storms.lost(hub);
        }
    }

    /// Another hub wants clients of this one poked, or its own have answered.
    pub fn heard_storm(&self, news: v1::StormNews) {
        if let Some(storms) = &self.storms {
            self.tell_each(storms.heard(news));
        }
    }

    /// Follows the version of this gateway's own users.
    pub fn follow(&self) -> watch::Receiver<u64> {
        self.version.subscribe()
    }

    /// What a hub is told that knows version `since`, if any; and the version it knows then.
    pub fn news(&self, since: Option<u64>) -> (Vec<v1::RealtimeUsers>, u64) {
        let state = self.state.lock();
        (state.users.news(self.settings.boot, since), state.users.version())
    }

    // What operators ask.

    /// Up to `limit` users whose names come after `after`; and whether there are more.
    pub fn users(&self, after: &str, limit: usize) -> (Vec<v1::RealtimeUserInfo>, bool) {
        let state = self.state.lock();
        let after = UserName::new(after);
        let mut page = state.users.page(self.settings.own_hub, after.as_ref());
        let on = |(hub_id, connections)| match place(hub_id) {
            Some(_) => v1::RealtimeUserOn { hub_id: 0, connections, server: self.called(hub_id) },
            None => v1::RealtimeUserOn { hub_id, connections, server: String::new() },
        };
        let info = |(name, hubs): (UserName, Vec<(u64, u32)>)| v1::RealtimeUserInfo {
            name: name.as_str().to_owned(),
            on: hubs.into_iter().map(on).collect(),
        };
        let users = page.by_ref().take(limit).map(info).collect();
        (users, page.next().is_some())
    }

    /// Up to `limit` sessions of this gateway, oldest first; and whether there are more.
    pub fn connections(&self, after: u64, limit: usize) -> (Vec<v1::RealtimeConnectionInfo>, bool) {
        let (state, now) = (self.state.lock(), self.now());
        let mut later = state.sessions.iter().filter(|(id, _)| id.0 > after);
        let info = |(id, session): (ConnectionId, &sessions::Session)| v1::RealtimeConnectionInfo {
            connection_id: id.0,
            name: state.users.name(id).map(|name| name.as_str().to_owned()),
            engine_io: if sessions::engine3(&session.client) { 3 } else { 4 },
            websocket: sessions::is_websocket(&session.client),
            age_ms: millis(now - session.began),
        };
        let sessions = later.by_ref().take(limit).map(info).collect();
        (sessions, later.next().is_some())
    }

    /// How much of what others decide the size of is held, and the most there may be.
    pub fn held(&self) -> impl Iterator<Item = (&'static str, (usize, usize))> {
        let state = self.state.lock();
        let connections = (state.sessions.count(), self.settings.sessions_max);
        let unread = (state.unread.bytes(), ALL_BYTES_MAX);
        let storms = self.storms.as_ref().map(|storms| ("storm_clients", storms.held()));
        [("realtime_connections", connections), ("realtime_unread_bytes", unread)].into_iter().chain(storms)
    }

    // What runs for as long as the hub does.

    /// Pokes clients and tells monitors of storms how it went, until shutdown.
    pub async fn storm(self: Arc<Self>, shutdown: CancellationToken) {
        let Some(storms) = &self.storms else { return };
        let poke = async {
            loop {
                let (packets, next) = storms.step();
                self.tell_each(packets);
                storms.wait(next).await;
            }
        };
        shutdown.run_until_cancelled(poke).await;
    }

    fn tell_each(&self, packets: Packets) {
        packets.iter().for_each(|(client, packet)| self.tell(*client, packet));
    }

    /// Ends leases and sessions that only take places, and counts, until shutdown. Then ends all sessions.
    pub async fn take_care(self: Arc<Self>, shutdown: CancellationToken) {
        let mut counted = None;
        while !shutdown.is_cancelled() {
            let something = {
                let state = self.state.lock();
                let something = state.sessions.count() > 0 || state.users.any_lost();
                if !something || counted.is_none_or(|at| self.now() >= at + COUNT) {
                    measure::sessions(state.sessions.counts());
                    counted = Some(self.now());
                }
                something
            };
            tokio::select! {
                biased;
                () = shutdown.cancelled() => break,
                () = sleep(CHECK_INTERVAL), if something => self.look(),
                () = self.care.notified(), if !something => {}
            }
        }
        let clients: Vec<Client> =
            self.state.lock().sessions.iter().map(|(_, session)| session.client.clone()).collect();
        clients.iter().for_each(sessions::close);
    }

    fn look(&self) {
        let (now, is_open) = (self.now(), self.is_open());
        let mut state = self.state.lock();
        let change = state.users.expire(now);
        if change != Change::Nothing {
            tracing::info!(lease = ?LEASE, "the users of a hub that cannot be reached are gone");
        }
        self.changed(&mut state, change);
        state.unread.forget_read();
        let mut overdue = state.sessions.overdue(now, self.settings.connect_within);
        // Who polls no more is there until it misses a ping. While places are short that is too long.
        if state.sessions.count() > self.settings.sessions_max / 4 * 3 {
            let stale = state.unread.stale(now);
            overdue.extend(stale.into_iter().filter_map(|id| self.part(&mut state, id)));
        }
        if !is_open {
            let all = state.sessions.iter().map(|(_, session)| &session.client);
            overdue.extend(all.filter(|client| sessions::address(client).is_some()).cloned());
        }
        drop(state);
        overdue.iter().for_each(sessions::close);
    }
}

impl From<Rejection> for Dropped {
    fn from(rejection: Rejection) -> Self {
        match rejection {
            Rejection::MessageTooLong => Self::TooLong,
            Rejection::TooManyConnections => Self::Crowded,
            _ => Self::Malformed,
        }
    }
}
