//! Storms over all hubs: load tests in which clients answer when they are poked. Each hub keeps to the rules for the monitors that are
//! connected to it, and knows the clients of all. Whoever has a client pokes it, and measures how long its answer takes.
//!
//! Never writes to a client: what clients are to be sent is handed out, so that nobody waits while this is locked.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use loop_proto::v1;
use parking_lot::Mutex;
use tokio::{
    sync::{Notify, watch},
    task::yield_now,
    time::{Instant, sleep, timeout},
};

use crate::{
    core::{
        changes::Changes,
        packet::{event_in, head, refusal},
        storm::{
            NAMESPACE,
            clients::{Chance, ClientId},
            hubs::{client_of, first_id, hub_of},
            messages::{Branch, OperationId, Poke, PokeBack, PokeId, Said},
            operation::Operation,
            order::Pairs,
            pending::Pending,
            rules::{Bounds, Storm},
        },
        users::ConnectionId,
    },
    forward::Forward,
    measure::{self, Dropped},
    settings::Clock,
};

/// What a hub allows. A status must fit into one answer to a client that polls.
const BOUNDS: Bounds = Bounds { leaves_max: 1 << 16, listed_max: 1024 };

/// Clients of one hub that take part.
const CLIENTS_MAX: usize = 64 * 1024;

/// Pokes that go out before others have their turn.
const POKES_AT_ONCE: usize = 1024;

/// Answers that may wait for the way to another hub.
const ANSWERS_WAITING_MAX: usize = 16 * 1024;

/// How long a way to another hub that is full is left alone.
const FULL: Duration = Duration::from_millis(5);

/// How often it is looked who has not answered in time.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// Packets for clients of this hub.
pub type Packets = Vec<(ConnectionId, String)>;

/// When there is something to do again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Next {
    /// At once.
    Now,
    /// When the way to another hub has room.
    WhenThereIsRoom,
    /// When somebody answers, or has not done so in time.
    WhenAnswered,
    /// When somebody wants something.
    WhenAsked,
}

/// Storms as one hub sees them.
pub struct Storms {
    own_hub: u64,
    clock: Clock,
    forward: Arc<dyn Forward>,
    began: Instant,
    state: Mutex<State>,
    /// The version of this hub's own clients, for whoever tells other hubs.
    version: watch::Sender<u64>,
    /// Wakes whoever pokes.
    due: Notify,
}

#[derive(Default)]
struct State {
    rules: Storm,
    chance: Chance,
    here: BTreeMap<ClientId, Here>,
    changes: Changes<ClientId>,
    /// Hubs to which there is a way.
    there: BTreeMap<u64, There>,
    /// Monitors that want to know how things are: told once, however often they ask meanwhile.
    asking: BTreeMap<ClientId, Pairs>,
}

/// A client or monitor of this hub.
struct Here {
    connection: ConnectionId,
    pending: Pending,
    is_monitor: bool,
}

impl Here {
    fn poked(&mut self, poke: &Poke, now: Duration, now_ms: u64) -> (ConnectionId, String) {
        self.pending.sent(poke.id, now);
        (self.connection, event_in(NAMESPACE, "poke", &poke.json(now_ms)))
    }
}

/// Another hub.
#[derive(Default)]
struct There {
    clients: BTreeSet<ClientId>,
    waiting: v1::StormNews,
}

impl There {
    /// Hands over what waits. Whether nothing does any more.
    fn flush(&mut self, hub: u64, forward: &dyn Forward) -> bool {
        if self.waiting.pokes.is_empty() && self.waiting.answers.is_empty() {
            return true;
        }
        let refused = forward.storm(hub, std::mem::take(&mut self.waiting)).err();
        let is_taken = refused.is_none();
        self.waiting = refused.unwrap_or_default();
        is_taken
    }

    /// Keeps an answer for its hub, if there is room.
    fn answer(&mut self, client: ClientId, back: PokeBack, took: Duration) -> bool {
        let has_room = self.waiting.answers.len() < ANSWERS_WAITING_MAX;
        if has_room {
            self.waiting.answers.push(v1::StormAnswer {
                poke_id: back.id.0,
                client_id: client.0,
                delay_ms: back.delay_ms,
                took_us: u64::try_from(took.as_micros()).unwrap_or(u64::MAX),
            });
        }
        has_room
    }
}

/// Hands over what waits for all of them. Whether nothing does any more.
fn flush(there: &mut BTreeMap<u64, There>, forward: &dyn Forward) -> bool {
    there.iter_mut().fold(true, |all, (hub, there)| there.flush(*hub, forward) && all)
}

impl Storms {
    /// Without clients. `seed` decides who is chosen.
    pub(crate) fn new(own_hub: u64, seed: u64, clock: Clock, forward: Arc<dyn Forward>) -> Self {
        let rules = Storm::new(first_id(own_hub), BOUNDS);
        Self {
            own_hub,
            clock,
            forward,
            began: Instant::now(),
            state: Mutex::new(State { rules, chance: Chance(seed), ..State::default() }),
            version: watch::Sender::new(0),
            due: Notify::new(),
        }
    }

    fn id_of(&self, connection: ConnectionId) -> ClientId {
        client_of(self.own_hub, connection.0)
    }

    // What clients do.

    /// A client enters. What it is told; nothing if it is there already.
    pub(crate) fn enter(&self, connection: ConnectionId) -> Option<String> {
        let (id, mut state) = (self.id_of(connection), self.state.lock());
        if state.here.contains_key(&id) {
            return None;
        }
        if state.here.len() >= CLIENTS_MAX {
            return Some(refusal(NAMESPACE, "there is no room for more clients at this hub", false));
        }
        state.here.insert(id, Here { connection, pending: Pending::default(), is_monitor: false });
        state.rules.enter(id);
        self.changed(&mut state, id);
        Some(format!("{}{{\"sid\":\"{id}\"}}", head('0', NAMESPACE)))
    }

    /// A client leaves, or is gone. It need not have been there.
    pub(crate) fn leave(&self, connection: ConnectionId) {
        let (id, mut state) = (self.id_of(connection), self.state.lock());
        if state.here.remove(&id).is_some() {
            state.asking.remove(&id);
            state.rules.leave(id);
            self.changed(&mut state, id);
            self.due.notify_one();
        }
    }

    /// A client of this hub may be poked now, or no more.
    fn changed(&self, state: &mut State, id: ClientId) {
        state.changes.note(&id);
        self.version.send_replace(state.changes.version());
    }

    /// A client or monitor says something. Whether anything follows from it.
    pub(crate) fn hear(&self, connection: ConnectionId, said: Said<'_>) -> bool {
        let (id, now, mut state) = (self.id_of(connection), self.began.elapsed(), self.state.lock());
        let State { rules, chance, here, there, asking, .. } = &mut *state;
        let Some(client) = here.get_mut(&id) else { return false };
        match said {
            Said::Back(back) => {
                let Some(took) = client.pending.answered(back.id, now) else { return false };
                let hub = hub_of(back.id.0);
                if hub == self.own_hub {
                    // A late one changes nothing.
                    rules.answer(id, back, took);
                } else {
                    let is_kept = there.get_mut(&hub).is_some_and(|there| there.answer(id, back, took));
                    if !is_kept {
                        measure::dropped(Dropped::SlowHub);
                    }
                }
            }
            Said::Initiate(json) => rules.initiate(id, json, &mut |below| chance.below(below)),
            Said::Request(json) => {
                asking.insert(id, Pairs::read(json));
            }
        }
        if !matches!(said, Said::Back(_)) && !std::mem::replace(&mut client.is_monitor, true) {
            self.changed(&mut state, id);
        }
        self.due.notify_one();
        true
    }

    // What follows from it.

    /// What clients and monitors of this hub are to be sent, and when to ask again.
    pub(crate) fn step(&self) -> (Packets, Next) {
        let (now, now_ms, mut state) = (self.began.elapsed(), (self.clock)(), self.state.lock());
        let State { rules, chance, here, there, asking, .. } = &mut *state;
        rules.expire(now);
        for (monitor, pairs) in std::mem::take(asking) {
            rules.request_status(monitor, pairs);
        }
        let mut packets = Packets::new();
        let (mut has_room, mut count) = (flush(there, &*self.forward), 0);
        // Nobody is poked while others still wait to be.
        while has_room && count < POKES_AT_ONCE {
            let Some(poke) = rules.next_poke(now, &mut |below| chance.below(below)) else { break };
            count += 1;
            if let Some(client) = here.get_mut(&poke.client) {
                packets.push(client.poked(&poke, now, now_ms));
            } else if let Some(there) = there.get_mut(&hub_of(poke.client.0)) {
                there.waiting.pokes.push(to_wire(&poke));
            }
        }
        has_room = has_room && flush(there, &*self.forward);
        while let Some((monitor, status)) = rules.next_status() {
            // It may have left.
            let monitor = here.get(&monitor).map(|monitor| monitor.connection);
            packets.extend(monitor.map(|monitor| (monitor, event_in(NAMESPACE, "status", &status))));
        }
        let next = match (has_room, count) {
            (false, _) => Next::WhenThereIsRoom,
            (true, POKES_AT_ONCE) => Next::Now,
            (true, _) if rules.is_waiting() => Next::WhenAnswered,
            (true, _) => Next::WhenAsked,
        };
        (packets, next)
    }

    /// Waits until then.
    pub(crate) async fn wait(&self, next: Next) {
        match next {
            Next::Now => yield_now().await,
            Next::WhenThereIsRoom => sleep(FULL).await,
            // Whichever comes first.
            Next::WhenAnswered => {
                let _ = timeout(CHECK_INTERVAL, self.due.notified()).await;
            }
            Next::WhenAsked => self.due.notified().await,
        }
    }

    // What other hubs say, and are told.

    /// Another hub wants clients of this one poked, or its own have answered. What is to be sent to clients.
    pub(crate) fn heard(&self, news: v1::StormNews) -> Packets {
        let (now, now_ms, mut state) = (self.began.elapsed(), (self.clock)(), self.state.lock());
        let State { rules, here, .. } = &mut *state;
        for v1::StormAnswer { poke_id, client_id, delay_ms, took_us } in news.answers {
            let back = PokeBack { id: PokeId(poke_id), delay_ms };
            // A late one changes nothing.
            rules.answer(ClientId(client_id), back, Duration::from_micros(took_us));
        }
        self.due.notify_one();
        let mut packets = Packets::new();
        for poke in news.pokes.iter().map(of_wire) {
            // Whoever has left, or is a monitor by now, is told of as gone.
            let client = here.get_mut(&poke.client).filter(|client| !client.is_monitor);
            packets.extend(client.map(|client| client.poked(&poke, now, now_ms)));
        }
        packets
    }

    /// A hub to which there is a way says which clients it has.
    pub fn heard_clients(&self, hub: u64, news: v1::StormClients) {
        let mut state = self.state.lock();
        let State { rules, there, .. } = &mut *state;
        let clients = &mut there.entry(hub).or_default().clients;
        let of_hub = |ids: Vec<u64>| ids.into_iter().filter(move |id| hub_of(*id) == hub).map(ClientId);
        let entered: BTreeSet<ClientId> = of_hub(news.entered).collect();
        let left: Vec<ClientId> = match news.whole {
            true => clients.difference(&entered).copied().collect(),
            false => of_hub(news.left).collect(),
        };
        for client in left {
            if clients.remove(&client) {
                rules.leave(client);
            }
        }
        for client in entered {
            if clients.len() < CLIENTS_MAX && clients.insert(client) {
                rules.enter(client);
            }
        }
        self.due.notify_one();
    }

    /// There is no way to a hub any more.
    pub(crate) fn lost(&self, hub: u64) {
        let mut state = self.state.lock();
        let Some(There { clients, .. }) = state.there.remove(&hub) else { return };
        clients.into_iter().for_each(|client| state.rules.leave(client));
        self.due.notify_one();
    }

    /// Follows the version of this hub's own clients.
    pub fn follow(&self) -> watch::Receiver<u64> {
        self.version.subscribe()
    }

    /// What a hub is told that knows version `since`, if any; and the version it knows then.
    pub fn news(&self, since: Option<u64>) -> (v1::StormClients, u64) {
        let state = self.state.lock();
        let may_be_poked = |id: &ClientId| state.here.get(id).is_some_and(|client| !client.is_monitor);
        let changed = since.and_then(|since| state.changes.since(since));
        let whole = changed.is_none();
        let (entered, left): (Vec<&ClientId>, Vec<&ClientId>) = match changed {
            Some(changed) => changed.into_iter().partition(|id| may_be_poked(id)),
            None => (state.here.keys().filter(|id| may_be_poked(id)).collect(), Vec::new()),
        };
        let ids = |clients: Vec<&ClientId>| clients.into_iter().map(|client| client.0).collect();
        let news = v1::StormClients { whole, entered: ids(entered), left: ids(left) };
        (news, state.changes.version())
    }

    // What operators ask.

    /// Clients of each hub, and what monitors of this one have started.
    pub fn report(&self) -> v1::ShowStormReply {
        let state = self.state.lock();
        let own = state.here.values().filter(|client| !client.is_monitor).count();
        let others = state.there.iter().map(|(hub, there)| (*hub, there.clients.len()));
        let count = |(hub_id, clients): (u64, usize)| v1::StormHubInfo { hub_id, clients: clients as u64 };
        v1::ShowStormReply {
            hub_id: self.own_hub,
            hubs: std::iter::once((self.own_hub, own)).chain(others).map(count).collect(),
            operations: state.rules.operations().map(|(_, operation)| info(operation)).collect(),
        }
    }

    /// How many clients of this hub take part, and the most that may.
    pub(crate) fn held(&self) -> (usize, usize) {
        (self.state.lock().here.len(), CLIENTS_MAX)
    }
}

fn info(operation: &Operation) -> v1::StormOperationInfo {
    let times = &operation.round_trips;
    let at = |quantile| times.value_at_quantile(quantile);
    v1::StormOperationInfo {
        kind: operation.kind.name().to_owned(),
        done: operation.is_done,
        expected: operation.expected(),
        answered: operation.answers.len() as u64,
        missing: operation.missing,
        median_us: at(0.5),
        p99_us: at(0.99),
        longest_us: times.max(),
    }
}

fn to_wire(poke: &Poke) -> v1::StormPoke {
    let Poke { id, client, branch } = *poke;
    v1::StormPoke {
        poke_id: id.0,
        client_id: client.0,
        leaves: branch.map_or(0, |branch| branch.leaves),
        tree_id: branch.map_or(0, |branch| branch.tree.0),
        parent_id: branch.and_then(|branch| branch.parent).map(|parent| parent.0),
    }
}

fn of_wire(poke: &v1::StormPoke) -> Poke {
    let v1::StormPoke { poke_id, client_id, leaves, tree_id, parent_id } = *poke;
    let branch = Branch { tree: OperationId(tree_id), leaves, parent: parent_id.map(ClientId) };
    Poke { id: PokeId(poke_id), client: ClientId(client_id), branch: (leaves > 0).then_some(branch) }
}
