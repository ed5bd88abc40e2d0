//! The gateway as a whole: what clients and other hubs say goes through the pure core, and what follows from it is sent.
//!
//! What clients are told follows under one lock, in the order in which it was heard, so that no message overtakes another. JSON is
//! made outside of it.

mod delivery;
mod flow;
mod gaps;
mod lists;
mod receipts;
mod servers;
mod sites;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::{Arc, OnceLock, Weak},
    time::Duration,
};

use engineioxide::Str;
use loop_net::callers::FromThisMachine;
use loop_proto::{
    overload::{Refusals, Resource},
    sites::Scope,
    time::millis,
    v1,
};
use parking_lot::{Mutex, MutexGuard};
use tokio::{
    sync::{Notify, watch},
    time::{Instant, sleep},
};
use tokio_util::sync::CancellationToken;

use crate::{
    admission::{Admission, OpenTo, SiteRules},
    core::{
        classic::place,
        ledger::{Ledger, MESSAGES_MAX},
        missed::Missed,
        name::{NAME_BYTES_MAX, UserName, in_order},
        pace::MANY_USERS,
        receipt::{Asker, Refusal},
        rejection::Rejection,
        site::Person,
        unread::{ALL_BYTES_MAX, Unread, WITH_RESERVE_BYTES_MAX},
        users::{Change, ConnectionId, LEASE, Users},
    },
    forward::Forward,
    lines,
    measure::{self, Dropped},
    reply_to::ReplyTo,
    sessions::{self, Client, Sessions},
    settings::Settings,
    storms::{Packets, Storms},
    ways::Ways,
};

/// How often it is looked whether a lease is over or a client has never entered, while there is something to look at.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// How often sessions are counted, and the members of sites are checked.
const COUNT: Duration = Duration::from_secs(1);

/// A list of connected users, which hubs share with one another. No user of one roster can see or name a user of the other.
#[derive(Clone, Copy)]
pub enum Roster {
    /// The users outside sites, who choose their own names.
    Open,
    /// The users of all sites, who sign on with a token.
    Sites,
}

/// Wakes the tasks that pass on the changes of one roster.
#[derive(Default)]
struct Signals {
    /// The version of this gateway's own users. The links to other hubs follow it.
    version: watch::Sender<u64>,
    /// Wakes the task that sends lists to clients.
    list_due: Notify,
}

/// One hub's gateway.
pub struct Realtime {
    settings: Settings,
    admission: OnceLock<Arc<dyn Admission>>,
    /// Weak, because what decides about sites holds the whole hub, and so this gateway.
    site_rules: OnceLock<Weak<dyn SiteRules>>,
    refusals: OnceLock<Refusals>,
    began: Instant,
    forward: Arc<dyn Forward>,
    classic: Ways,
    /// Asked and told while `state` is locked, never the other way round.
    storms: Option<Storms>,
    state: Mutex<State>,
    signals: [Signals; 2],
    /// Wakes the caretaker.
    care: Notify,
}

/// A member's connection has shown a valid token.
#[derive(Clone, Copy)]
struct SignOn {
    /// This is what [`SiteRules::key_stamp`] said before.
    key_stamp: u64,
    ends_at: Duration,
}

#[derive(Default)]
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
    /// The people of all sites, by their keys.
    members: Users,
    /// Sites with a client that has no list yet.
    stale_sites: BTreeSet<Scope>,
    /// These members are checked once more, because a ban may have come while they were signing on.
    new_members: Vec<ConnectionId>,
    /// This says when and under which keys each member has signed on.
    sign_ons: BTreeMap<ConnectionId, SignOn>,
    ledger: Ledger<ReplyTo>,
    /// Each roster has one of these.
    missed: [Missed; 2],
    /// Clients that are not heard now, each with the token that ends its pause.
    paused: BTreeMap<ConnectionId, CancellationToken>,
}

impl State {
    fn roster(&mut self, roster: Roster) -> &mut Users {
        match roster {
            Roster::Open => &mut self.users,
            Roster::Sites => &mut self.members,
        }
    }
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
            site_rules: OnceLock::new(),
            refusals: OnceLock::new(),
            began: Instant::now(),
            forward,
            classic: Ways::default(),
            storms,
            state: Mutex::default(),
            signals: Default::default(),
            care: Notify::new(),
        })
    }

    /// Puts clients under these rules; until then there are none. Only the first call counts.
    pub fn admit_by(&self, admission: Arc<dyn Admission>) {
        let _ = self.admission.set(admission);
    }

    /// Counts what this gateway refuses for lack of resources there. Only the first call has an effect.
    pub fn count_refusals_in(&self, refusals: Refusals) {
        let _ = self.refusals.set(refusals);
    }

    fn count_refusal(&self, resource: Resource) {
        if let Some(refusals) = self.refusals.get() {
            refusals.count(resource);
        }
    }

    /// Returns which clients outside sites are served now.
    pub fn open_to(&self) -> OpenTo {
        self.admission.get().map_or(OpenTo::Anybody, |admission| admission.open_to())
    }

    /// Returns whether the open mode serves the client of a request with these extensions.
    pub(crate) fn is_open_for(&self, extensions: &http::Extensions) -> bool {
        match self.open_to() {
            OpenTo::Nobody => false,
            OpenTo::ThisMachine => extensions.get::<FromThisMachine>().is_some(),
            OpenTo::Anybody => true,
        }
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
        if oldest.is_none() {
            self.count_refusal(Resource::RealtimeSessions);
        }
        oldest.as_ref().map(sessions::close).is_some()
    }

    /// Forgets a session. Its client, if it was there.
    fn part(&self, state: &mut State, id: ConnectionId) -> Option<Client> {
        let client = state.sessions.remove(id);
        state.unread.remove(id);
        state.ledger.client_left(id);
        state.resume(id);
        if let Some(storms) = &self.storms {
            storms.leave(id);
        }
        self.leave(state, id);
        self.remove_member(state, id);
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
        self.changed(state, Roster::Open, change);
    }

    /// A session has begun.
    pub(crate) fn began(&self, client: Client) -> ConnectionId {
        let id = self.state.lock().sessions.add(client, self.now());
        self.care.notify_one();
        id
    }

    /// A session has ended.
    pub(crate) fn ended(&self, id: ConnectionId) {
        let mut state = self.state.lock();
        self.part(&mut state, id);
        self.settle(state, Vec::new());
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
    pub(crate) fn identify(&self, asker: Asker, name: UserName) {
        let (mut state, id) = (self.state.lock(), asker.id);
        // A session that ended meanwhile must not come to be a user.
        if state.sessions.get(id).is_none() {
            return;
        }
        if state.users.is_crowded(id, &name) {
            drop(state);
            return self.reject(asker, Rejection::TooManyConnections);
        }
        state.sessions.set_named(id, true);
        let change = state.users.identify(id, name.clone());
        lines::counted(&state.users, &name, false);
        state.unlisted.insert(id);
        self.changed(&mut state, Roster::Open, change.max(Change::Counts));
        drop(state);
        self.answer(asker, "{}");
    }

    /// Counts a client's message towards the rate limit of its address.
    fn check_rate(&self, from: Option<IpAddr>) -> Result<(), Refusal> {
        if self.admission.get().zip(from).is_some_and(|(admission, from)| !admission.takes_message(from)) {
            measure::dropped(Dropped::TooFast);
            return Err(Refusal::new("too_fast", "too many messages from this address: try again later"));
        }
        Ok(())
    }

    /// Tells a client why its packet was not delivered.
    pub(crate) fn reject(&self, asker: Asker, rejection: Rejection) {
        measure::dropped(rejection.into());
        self.refuse(asker, rejection.into());
    }

    /// Tells one client something that is for it alone.
    pub(crate) fn tell(&self, id: ConnectionId, packet: &str) {
        self.tell_all(self.state.lock(), &[id], packet);
    }

    /// Sends each of these a packet that it must not miss. A client that has no room for it is disconnected.
    fn tell_all(&self, mut state: MutexGuard<'_, State>, to: &[ConnectionId], packet: &str) {
        let misses =
            |id: &ConnectionId| self.send_to(&mut state, *id, packet, WITH_RESERVE_BYTES_MAX).is_none();
        let missed = to.iter().copied().filter(misses).collect();
        self.settle(state, missed);
    }

    /// Ends a change of the state: acts on the ledger's notices, and disconnects these clients. If too much waits for all clients
    /// together, it disconnects the slowest as well.
    fn settle(&self, mut state: MutexGuard<'_, State>, mut to_close: Vec<ConnectionId>) {
        for id in state.unread.slowest() {
            self.count_refusal(Resource::RealtimeMessages);
            to_close.push(id);
        }

        // A client that leaves causes notices, and a notice can find its client's queue full.
        let mut closed = Vec::new();
        loop {
            if let Some(id) = to_close.pop() {
                closed.extend(self.part(&mut state, id));
            } else if let Some(notice) = state.ledger.next_notice() {
                to_close.extend(self.act_on(&mut state, notice));
            } else {
                break;
            }
        }
        drop(state);
        closed.iter().for_each(sessions::close);
    }

    /// Queues a packet, unless more than `limit` bytes would then wait for its client. Returns its number among that client's packets.
    fn send_to(&self, state: &mut State, id: ConnectionId, packet: &str, limit: usize) -> Option<u64> {
        let session = state.sessions.get_mut(id)?;
        // A copy of its own, by which it is known when it has been read.
        let packet = Str::copy_from_slice(packet);
        if !state.unread.add(id, packet.clone().into(), self.now(), limit) {
            measure::dropped(Dropped::SlowClient);
            return None;
        }
        session.packets += 1;
        session.client.emit(packet).is_ok().then_some(session.packets)
    }

    fn signals(&self, roster: Roster) -> &Signals {
        &self.signals[roster as usize]
    }

    /// Passes a change of a roster on to clients and to other hubs.
    fn changed(&self, state: &mut State, roster: Roster, change: Change) {
        let signals = self.signals(roster);
        match (roster, change) {
            (_, Change::Nothing) => return,
            (Roster::Sites, Change::Counts) => {}
            (Roster::Sites, Change::List) => signals.list_due.notify_one(),
            (Roster::Open, _) => {
                state.list_for_all |= change == Change::List || state.users.count() <= MANY_USERS;
                signals.list_due.notify_one();
            }
        }
        let newest = state.roster(roster).version();
        signals.version.send_if_modified(|version| std::mem::replace(version, newest) != newest);
    }

    // What other hubs say, and are told.

    /// Notes who is connected to another hub. Returns `false` if an update was missed, so that hub must send its whole list.
    pub fn roster_from_hub(&self, roster: Roster, hub: u64, news: v1::RealtimeUsers) -> bool {
        let mut state = self.state.lock();
        // The keys of a site's users contain its id, which must not be logged.
        if matches!(roster, Roster::Open) {
            lines::heard(&self.called(hub), hub, &news, &state.users);
        }
        let is_complete = !news.more;
        let Some(change) = state.roster(roster).heard(hub, news) else { return false };
        if is_complete {
            state.missed[roster as usize].heard(hub);
        }
        self.changed(&mut state, roster, change);
        true
    }

    /// The link to a hub is broken.
    pub fn lost(&self, hub: u64) {
        let (mut state, now) = (self.state.lock(), self.now());
        if state.users.lost(hub, now) | state.members.lost(hub, now) {
            self.care.notify_one();
        }
        drop(state);
        self.link_broke(hub);
        self.warn_of_broken_link(hub);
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
    pub fn follow_roster(&self, roster: Roster) -> watch::Receiver<u64> {
        self.signals(roster).version.subscribe()
    }

    /// Returns the updates for a hub that knows version `since`, or the whole list, and the version that they lead to.
    pub fn roster_news(&self, roster: Roster, since: Option<u64>) -> (Vec<v1::RealtimeUsers>, u64) {
        let mut state = self.state.lock();
        let users = state.roster(roster);
        (users.news(self.settings.boot, since), users.version())
    }

    // What operators ask.

    /// Up to `limit` users whose names come after `after`; and whether there are more. A user of a site is named `SITE/NAME#ID`.
    pub fn users(&self, after: &str, limit: usize) -> (Vec<v1::RealtimeUserInfo>, bool) {
        let state = self.state.lock();
        let own = self.settings.own_hub;
        // With its site and id, a name can be one byte longer than any other.
        let open_after = UserName::new(after.get(..NAME_BYTES_MAX).unwrap_or(after));
        let open = state.users.page(own, open_after.as_ref()).take(limit.saturating_add(1));
        let mut all: Vec<_> = open.map(|(name, hubs)| (name.as_str().to_owned(), hubs)).collect();
        let members: Vec<_> = state.members.page(own, None).collect();
        drop(state);

        all.extend(members.into_iter().filter_map(|(key, hubs)| {
            let person = Person::of_key(key)?;
            Some((format!("{}/{}#{}", person.site.site_id(), person.name(), person.id), hubs))
        }));
        all.retain(|(name, _)| in_order(name, after).is_gt());
        all.sort_by(|(one, _), (other, _)| in_order(one, other));

        let mut page = all.into_iter();
        let on = |(hub_id, connections)| match place(hub_id) {
            Some(_) => v1::RealtimeUserOn { hub_id: 0, connections, server: self.called(hub_id) },
            None => v1::RealtimeUserOn { hub_id, connections, server: String::new() },
        };
        let info = |(name, hubs): (String, Vec<(u64, u32)>)| v1::RealtimeUserInfo {
            name,
            on: hubs.into_iter().map(on).collect(),
        };
        let users = page.by_ref().take(limit).map(info).collect();
        (users, page.next().is_some())
    }

    /// Up to `limit` sessions of this gateway, oldest first; and whether there are more.
    pub fn connections(&self, after: u64, limit: usize) -> (Vec<v1::RealtimeConnectionInfo>, bool) {
        let (state, now) = (self.state.lock(), self.now());
        let mut later = state.sessions.iter().filter(|(id, _)| id.0 > after);
        let in_site = |id| {
            let person = Person::of_key(state.members.name(id)?.clone())?;
            Some(format!("{}/{}", person.site.site_id(), person.name()))
        };
        let info = |(id, session): (ConnectionId, &sessions::Session)| v1::RealtimeConnectionInfo {
            connection_id: id.0,
            name: state.users.name(id).map(|name| name.as_str().to_owned()).or_else(|| in_site(id)),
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
        let callbacks = ("realtime_callbacks", (state.ledger.count(), MESSAGES_MAX));
        [("realtime_connections", connections), ("realtime_unread_bytes", unread), callbacks]
            .into_iter()
            .chain(storms)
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
        let mut changes = None;
        while !shutdown.is_cancelled() {
            let is_due = counted.is_none_or(|at| self.now() >= at + COUNT);
            if is_due {
                self.check_members(&mut changes);
            }
            let something = {
                let mut state = self.state.lock();
                let something = state.sessions.count() > 0
                    || changes.is_some()
                    || state.ledger.count() > 0
                    || state.users.any_lost()
                    || state.members.any_lost();
                if !something || is_due {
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
        let (now, is_open) = (self.now(), self.open_to() != OpenTo::Nobody);
        let mut state = self.state.lock();
        let change = state.users.expire(now);
        if change != Change::Nothing {
            tracing::info!(lease = ?LEASE, "the users of a hub that cannot be reached are gone");
        }
        self.changed(&mut state, Roster::Open, change);
        let change = state.members.expire(now);
        self.changed(&mut state, Roster::Sites, change);
        state.unread.forget_read();
        let mut overdue = state.sessions.overdue(now, self.settings.connect_within);
        // Who polls no more is there until it misses a ping. While places are short that is too long.
        if state.sessions.count() > self.settings.sessions_max / 4 * 3 {
            let stale = state.unread.stale(now);
            overdue.extend(stale.into_iter().filter_map(|id| self.part(&mut state, id)));
        }
        if !is_open {
            overdue.extend(state.sessions.outsiders(now, self.settings.connect_within));
        }
        state.ledger.check(now);
        self.settle(state, Vec::new());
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
