//! The storm as a whole: who is there, which pokes are out, and what follows from an answer, a leaver or silence.
//!
//! Pokes are asked for one at a time, so that a million of them never wait anywhere and nobody else waits for them.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    ops::Bound::{Excluded, Unbounded},
    time::Duration,
};

use super::{
    clients::{Choose, ClientId, Clients},
    messages::{Branch, OperationId, Poke, PokeBack, PokeId},
    operation::{Kind, Lost, Node, Operation},
    order::{OPERATIONS_MAX, Order, Pairs, Refused, TREE_LEAVES_MAX, UNICASTS_MAX},
    status,
};

/// How long a client may take to answer. After that it counts as gone.
pub const ANSWER_WITHIN: Duration = Duration::from_secs(30);

/// What a server allows: one that also serves others allows less.
#[derive(Clone, Copy, Debug)]
pub struct Bounds {
    /// Most leaves of a tree.
    pub leaves_max: u32,
    /// Most answers that a status lists one by one, whoever asks for all.
    pub listed_max: usize,
}

impl Default for Bounds {
    fn default() -> Self {
        Self { leaves_max: TREE_LEAVES_MAX, listed_max: usize::MAX }
    }
}

/// A poke that may still be answered.
#[derive(Debug)]
struct Out {
    client: ClientId,
    operation: OperationId,
    node: Node,
    until: Duration,
}

/// All of it.
#[derive(Debug, Default)]
pub struct Storm {
    bounds: Bounds,
    clients: Clients,
    /// Connected, and not poked because they have been silent: until the next operation.
    silent: BTreeSet<ClientId>,
    /// Those that run, and the latest broadcast and tree.
    operations: BTreeMap<OperationId, Operation>,
    /// By id, which is in order of time too.
    out: BTreeMap<PokeId, Out>,
    out_of: BTreeSet<(ClientId, PokeId)>,
    statuses: VecDeque<(ClientId, String)>,
    last_poke: u64,
    last_operation: u64,
    /// Whose turn it was: operations poke in turn.
    served: Option<OperationId>,
}

impl Storm {
    /// One whose pokes and operations are numbered behind `first`.
    pub fn new(first: u64, bounds: Bounds) -> Self {
        Self { bounds, last_poke: first, last_operation: first, ..Self::default() }
    }

    /// A client is there.
    pub fn enter(&mut self, client: ClientId) {
        self.clients.add(client);
    }

    /// A client or monitor is gone.
    pub fn leave(&mut self, client: ClientId) {
        self.silent.remove(&client);
        self.lose(client, Lost::Left);
    }

    /// Nothing more is expected of a client.
    fn lose(&mut self, client: ClientId, why: Lost) {
        self.clients.remove(client);
        let of_client = self.out_of.range((client, PokeId(0))..=(client, PokeId(u64::MAX)));
        let pokes: Vec<PokeId> = of_client.map(|(_, poke)| *poke).collect();
        for poke in pokes {
            let Some(Out { operation: id, node, .. }) = self.take(poke) else { continue };
            self.with(id, |operation| operation.lost(node, why));
        }
    }

    fn take(&mut self, poke: PokeId) -> Option<Out> {
        let out = self.out.remove(&poke)?;
        self.out_of.remove(&(out.client, poke));
        Some(out)
    }

    /// Changes an operation, and tells its end if that is it.
    fn with(&mut self, id: OperationId, change: impl FnOnce(&mut Operation)) {
        let Some(operation) = self.operations.get_mut(&id).filter(|operation| !operation.is_done) else {
            return;
        };
        change(operation);
        if operation.is_over() {
            operation.is_done = true;
            self.statuses.push_back((operation.by, status::finished(id, operation)));
            self.forget();
        }
    }

    /// Keeps what runs or may be asked about.
    fn forget(&mut self) {
        let latest = self.latest().map(|latest| latest.map(|(id, _)| id));
        self.operations.retain(|id, operation| !operation.is_done || latest.contains(&Some(*id)));
    }

    /// The broadcast and the tree that began last.
    fn latest(&self) -> [Option<(OperationId, &Operation)>; 2] {
        [self.last(|kind| *kind == Kind::Broadcast), self.last(|kind| matches!(kind, Kind::Tree(_)))]
    }

    fn last(&self, is_it: fn(&Kind) -> bool) -> Option<(OperationId, &Operation)> {
        let found = self.operations.iter().rev().find(|(_, operation)| is_it(&operation.kind));
        found.map(|(id, operation)| (*id, operation))
    }

    /// Whoever asks for something is a monitor from then on, and not poked.
    fn is_monitor_now(&mut self, monitor: ClientId) {
        self.clients.remove(monitor);
        self.silent.remove(&monitor);
    }

    /// A monitor sends `initiatePoke`. What it is told of it comes as a status.
    pub fn initiate(&mut self, monitor: ClientId, json: Option<&str>, choose: Choose<'_>) {
        self.is_monitor_now(monitor);
        for client in std::mem::take(&mut self.silent) {
            self.clients.add(client);
        }
        if let Err(why) = self.begin(monitor, json, choose) {
            self.statuses.push_back((monitor, status::refused(&why)));
        }
    }

    fn begin(&mut self, by: ClientId, json: Option<&str>, choose: Choose<'_>) -> Result<(), Refused> {
        let (order, pairs) = Order::read(json)?;
        let is_unicast = matches!(order, Order::Unicast(_));
        let running = self.operations.values().filter(|operation| !operation.is_done);
        let alike = running.filter(|operation| matches!(operation.kind, Kind::Unicast(_)) == is_unicast);
        if alike.count() >= if is_unicast { UNICASTS_MAX } else { OPERATIONS_MAX } {
            return Err(Refused::Busy);
        }
        let kind = match order {
            Order::Unicast(Some(client)) if !self.clients.contains(client) => {
                return Err(Refused::UnknownClient(client.to_string()));
            }
            Order::Unicast(Some(client)) => Kind::Unicast(client),
            Order::Unicast(None) => Kind::Unicast(self.clients.any(None, choose).ok_or(Refused::NoClients)?),
            Order::Broadcast => Kind::Broadcast,
            Order::Tree(leaves) if leaves > self.bounds.leaves_max => {
                return Err(Refused::LargeTree(self.bounds.leaves_max));
            }
            Order::Tree(_) if self.clients.all().is_empty() => return Err(Refused::NoClients),
            Order::Tree(leaves) => Kind::Tree(leaves),
        };
        self.last_operation += 1;
        let id = OperationId(self.last_operation);
        let operation = Operation::new(by, kind, pairs, self.bounds.listed_max, &self.clients);
        self.operations.insert(id, operation);
        // A broadcast to nobody is over at once.
        self.with(id, |_| {});
        Ok(())
    }

    /// A monitor sends `statusRequest`.
    pub fn request_status(&mut self, monitor: ClientId, pairs: Pairs) {
        self.is_monitor_now(monitor);
        let latest = self.latest().into_iter().flatten().map(|(_, operation)| operation);
        let told = status::asked(monitor, pairs, self.clients.all().len(), latest, self.operations());
        self.statuses.push_back((monitor, told));
    }

    /// Those that run, and the latest broadcast and tree.
    pub fn operations(&self) -> impl Iterator<Item = (OperationId, &Operation)> {
        self.operations.iter().map(|(id, operation)| (*id, operation))
    }

    /// Whether anybody may still answer.
    pub fn is_waiting(&self) -> bool {
        !self.out.is_empty()
    }

    /// A client has answered, so long after it was poked. Whether there was something to answer.
    pub fn answer(&mut self, client: ClientId, back: PokeBack, round_trip: Duration) -> bool {
        if self.out.get(&back.id).is_none_or(|out| out.client != client) {
            return false;
        }
        let Some(Out { operation: id, node, .. }) = self.take(back.id) else { return false };
        self.with(id, |operation| operation.answered(client, node, back.delay_ms, round_trip));
        true
    }

    /// Who has not answered by now counts as gone, until the next operation.
    pub fn expire(&mut self, now: Duration) {
        while let Some(client) =
            self.out.first_key_value().filter(|(_, out)| out.until <= now).map(|(_, out)| out.client)
        {
            if self.clients.contains(client) {
                self.silent.insert(client);
            }
            self.lose(client, Lost::Silent);
        }
    }

    /// The next poke to send; `None`: there is none before something else happens.
    pub fn next_poke(&mut self, now: Duration, choose: Choose<'_>) -> Option<Poke> {
        loop {
            let clients = self.clients.all().len();
            let after = (self.served.map_or(Unbounded, Excluded), Unbounded);
            let mut in_turn = self.operations.range(after).chain(&self.operations);
            let id = in_turn.find(|(_, operation)| operation.may_poke(clients)).map(|(id, _)| *id)?;
            self.served = Some(id);
            let Some((client, node)) = self.operations.get_mut(&id)?.next(&self.clients, choose) else {
                // Nobody is left for it: that may be its end.
                self.with(id, |_| {});
                continue;
            };
            let branch = Branch { tree: id, leaves: node.leaves, parent: node.parent };
            let branch = (node.leaves > 0).then_some(branch);
            self.last_poke += 1;
            let poke = PokeId(self.last_poke);
            self.out.insert(poke, Out { client, operation: id, node, until: now + ANSWER_WITHIN });
            self.out_of.insert((client, poke));
            return Some(Poke { id: poke, client, branch });
        }
    }

    /// What a monitor is to be told next.
    pub fn next_status(&mut self) -> Option<(ClientId, String)> {
        self.statuses.pop_front()
    }
}
