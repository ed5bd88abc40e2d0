//! Who is connected: this gateway's connections at first hand, other hubs' users by their word, and the list of all.
//!
//! A connection has one name at a time. A user is there while any of its connections anywhere is.

use std::{
    collections::{BTreeMap, BTreeSet},
    iter::{self, Peekable},
    ops::Bound::{Excluded, Unbounded},
    slice::from_ref,
    time::Duration,
};

use loop_proto::v1;

use super::{
    changes::Changes,
    message::Message,
    name::UserName,
    remote::{Heard, Remote},
};

/// How long a hub's users stay after the link to it broke. Long enough for a link that comes back.
pub const LEASE: Duration = Duration::from_secs(2);

/// Users told to another hub in one message.
pub const PART_USERS: usize = 4096;

/// Most connections one name may have on this gateway: what is said to it is sent to each.
pub const CONNECTIONS_MAX: usize = 64;

/// One client's session on this gateway, in the order in which they began.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ConnectionId(pub u64);

/// How much of what clients are told has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Change {
    /// Nothing.
    Nothing,
    /// How many connections a user has.
    Counts,
    /// Who is there.
    List,
}

/// Where a message goes.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Route {
    /// Connections of this gateway: the recipient's, then the sender's, each once.
    pub here: Vec<ConnectionId>,
    /// Hubs that have connections of either.
    pub hubs: Vec<u64>,
}

/// Who gets a message.
pub(crate) struct Audience {
    /// The recipient's connections on this gateway.
    pub recipients: Vec<ConnectionId>,
    /// The sender's connections on this gateway, which get a copy.
    pub copies: Vec<ConnectionId>,
    /// The hubs to which it is forwarded.
    pub hubs: Vec<u64>,
    /// Those of them that have only the sender's connections.
    pub copy_hubs: Vec<u64>,
    /// Whether the recipient has a connection on another gateway.
    pub is_elsewhere: bool,
}

/// Everybody who is connected.
#[derive(Debug, Default)]
pub struct Users {
    names: BTreeMap<ConnectionId, UserName>,
    /// Connections in the order in which they took the name.
    here: BTreeMap<UserName, Vec<ConnectionId>>,
    there: BTreeMap<u64, Remote>,
    /// How many there are, each once.
    count: usize,
    /// What has changed among this gateway's own.
    changes: Changes<UserName>,
    /// Who has come and gone, wherever that was.
    listed: Changes<UserName>,
}

/// Names in order.
type Names<'a> = Box<dyn Iterator<Item = UserName> + 'a>;

impl Users {
    /// A connection has said who it is. The name it had before is its no more.
    pub fn identify(&mut self, connection: ConnectionId, name: UserName) -> Change {
        if self.names.get(&connection) == Some(&name) {
            return Change::Nothing;
        }
        let left = self.leave(connection);
        self.names.insert(connection, name.clone());
        self.changes.note(&name);
        let connections = self.here.entry(name.clone()).or_default();
        connections.push(connection);
        let came = if connections.len() == 1 { self.came(&name) } else { Change::Counts };
        left.max(came)
    }

    /// How many connections a user has here.
    pub fn connections(&self, name: &UserName) -> usize {
        self.here.get(name).map_or(0, Vec::len)
    }

    /// Whether another hub has a user.
    pub fn is_at(&self, hub: u64, name: &UserName) -> bool {
        self.there.get(&hub).is_some_and(|remote| remote.connections(name) > 0)
    }

    /// Whether this name has as many connections here as it may have, and is not this connection's already.
    pub fn is_crowded(&self, connection: ConnectionId, name: &UserName) -> bool {
        self.connections(name) >= CONNECTIONS_MAX && self.names.get(&connection) != Some(name)
    }

    /// A connection is gone, or has left.
    pub fn leave(&mut self, connection: ConnectionId) -> Change {
        let Some(name) = self.names.remove(&connection) else { return Change::Nothing };
        self.changes.note(&name);
        let Some(connections) = self.here.get_mut(&name) else { return Change::Nothing };
        connections.retain(|other| *other != connection);
        if !connections.is_empty() {
            return Change::Counts;
        }
        self.here.remove(&name);
        self.went(&name)
    }

    /// A user is on one more gateway by now.
    fn came(&mut self, name: &UserName) -> Change {
        if self.gateways(name) > 1 {
            return Change::Counts;
        }
        self.count += 1;
        self.listed.note(name);
        Change::List
    }

    /// A user is on one gateway less by now.
    fn went(&mut self, name: &UserName) -> Change {
        if self.gateways(name) > 0 {
            return Change::Counts;
        }
        self.count -= 1;
        self.listed.note(name);
        Change::List
    }

    /// On how many gateways a user is.
    fn gateways(&self, name: &UserName) -> usize {
        let there = self.there.values().filter(|remote| remote.connections(name) > 0);
        usize::from(self.here.contains_key(name)) + there.count()
    }

    /// Another hub has said who is connected to it. `None`: something of it was missed, and it is to say it all.
    pub fn heard(&mut self, hub: u64, news: v1::RealtimeUsers) -> Option<Change> {
        match self.there.entry(hub).or_default().hear(news) {
            Heard::Missed => None,
            Heard::More => Some(Change::Nothing),
            Heard::Known { came, went, counts } => {
                let change = if counts { Change::Counts } else { Change::Nothing };
                let change = came.iter().fold(change, |change, name| change.max(self.came(name)));
                Some(went.iter().fold(change, |change, name| change.max(self.went(name))))
            }
        }
    }

    /// The link to a hub is broken. Its users stay for the time of a lease. Whether there are any.
    pub fn lost(&mut self, hub: u64, now: Duration) -> bool {
        let remote = self.there.get_mut(&hub);
        remote.map(|remote| remote.lost_at.get_or_insert(now)).is_some()
    }

    /// The connections of this gateway whose user is connected to another gateway as well.
    pub(crate) fn also_elsewhere(&self) -> Vec<ConnectionId> {
        let shared = self.here.iter().filter(|(name, _)| self.gateways(name) > 1);
        shared.flat_map(|(_, connections)| connections).copied().collect()
    }

    /// Returns the users of a hub who are connected to another gateway as well.
    pub(crate) fn shared_by(&self, hub: u64) -> Vec<UserName> {
        let names = self.there.get(&hub).into_iter().flat_map(|remote| remote.names(None));
        names.filter(|name| self.gateways(name) > 1).collect()
    }

    /// Takes away the users of hubs whose lease is over.
    pub fn expire(&mut self, now: Duration) -> Change {
        let over = |remote: &Remote| remote.lost_at.is_some_and(|at| now >= at + LEASE);
        let gone: Vec<u64> =
            self.there.iter().filter(|(_, remote)| over(remote)).map(|(hub, _)| *hub).collect();
        let mut change = Change::Nothing;
        // One after the other: who is on two of them is on one gateway less each time.
        for hub in gone {
            let Some(remote) = self.there.remove(&hub) else { continue };
            change = remote.names(None).fold(change, |change, name| change.max(self.went(&name)));
        }
        change
    }

    /// Whether a lease runs.
    pub fn any_lost(&self) -> bool {
        self.there.values().any(|remote| remote.lost_at.is_some())
    }

    /// Where a message goes. One that is forwarded goes to no other hub, whatever is believed of it.
    pub fn route(&self, message: &Message) -> Route {
        let audience = self.audience(from_ref(&message.from), from_ref(&message.to), message.forwarded);
        Route { here: [audience.recipients, audience.copies].concat(), hubs: audience.hubs }
    }

    /// Who gets a message. Its sender and its recipient may each have several names.
    pub(crate) fn audience(&self, from: &[UserName], to: &[UserName], is_forwarded: bool) -> Audience {
        let senders = from.iter().filter(|name| !to.contains(name));
        let mut audience = Audience {
            recipients: to.iter().flat_map(|name| self.here(name)).copied().collect(),
            copies: senders.flat_map(|name| self.here(name)).copied().collect(),
            hubs: Vec::new(),
            copy_hubs: Vec::new(),
            is_elsewhere: false,
        };
        for (hub, remote) in &self.there {
            let has = |names: &[UserName]| names.iter().any(|name| remote.connections(name) > 0);
            let has_recipient = has(to);
            audience.is_elsewhere |= has_recipient;
            if !is_forwarded && (has_recipient || has(from)) {
                audience.hubs.push(*hub);
                audience.copy_hubs.extend((!has_recipient).then_some(*hub));
            }
        }
        audience
    }

    /// A user's connections on this gateway.
    pub(crate) fn here(&self, name: &UserName) -> &[ConnectionId] {
        self.here.get(name).map_or(&[], Vec::as_slice)
    }

    /// The users whose names are longer than `prefix` and begin with it, in order.
    pub(crate) fn beginning_with<'a>(
        &'a self,
        prefix: &'a UserName,
    ) -> impl Iterator<Item = UserName> + use<'a> {
        self.after(Some(prefix)).take_while(move |name| name.as_str().starts_with(prefix.as_str()))
    }

    /// All users behind `name`, in order, each once.
    fn after<'a>(&'a self, name: Option<&'a UserName>) -> impl Iterator<Item = UserName> + use<'a> {
        let begins = name.map_or(Unbounded, Excluded);
        let here = self.here.range::<UserName, _>((begins, Unbounded)).map(|(name, _)| name.clone());
        let there = self.there.values().map(|remote| -> Names<'a> { Box::new(remote.names(name)) });
        let all = iter::once::<Names<'a>>(Box::new(here)).chain(there);
        let mut gateways: Vec<Peekable<Names<'a>>> = all.map(Iterator::peekable).collect();
        // Each gateway's are in order already.
        iter::from_fn(move || {
            let next = gateways.iter_mut().filter_map(|names| names.peek()).min()?.clone();
            for names in &mut gateways {
                names.next_if_eq(&next);
            }
            Some(next)
        })
    }

    /// All users, in order, each once.
    pub fn list(&self) -> Vec<UserName> {
        self.after(None).collect()
    }

    /// The version of that list.
    pub fn list_version(&self) -> u64 {
        self.listed.version()
    }

    /// Who has come and who has gone since a version of the list. `None`: that is too long ago.
    pub fn came_and_went(&self, since: u64) -> Option<(Vec<&UserName>, Vec<&UserName>)> {
        Some(self.listed.since(since)?.into_iter().partition(|name| self.gateways(name) > 0))
    }

    /// How many users there are.
    pub fn count(&self) -> usize {
        self.count
    }

    /// Users behind `after`, with the connections they have on each hub; this one's number is `own`.
    pub fn page<'a>(
        &'a self,
        own: u64,
        after: Option<&'a UserName>,
    ) -> impl Iterator<Item = (UserName, Vec<(u64, u32)>)> + use<'a> {
        self.after(after).map(move |name| {
            let here = self.connections(&name) as u32;
            let there = self.there.iter().map(|(hub, remote)| (*hub, remote.connections(&name)));
            let hubs = iter::once((own, here)).chain(there);
            let hubs: Vec<(u64, u32)> = hubs.filter(|(_, connections)| *connections > 0).collect();
            (name, hubs)
        })
    }

    /// Connections of this gateway that have a name.
    pub fn identified(&self) -> impl Iterator<Item = ConnectionId> {
        self.names.keys().copied()
    }

    /// The name of a connection.
    pub fn name(&self, connection: ConnectionId) -> Option<&UserName> {
        self.names.get(&connection)
    }

    /// The version of this gateway's own users; 0: it never had any.
    pub fn version(&self) -> u64 {
        self.changes.version()
    }

    /// What another hub is told that knows this gateway's users as of version `since`, if any.
    pub fn news(&self, boot: u64, since: Option<u64>) -> Vec<v1::RealtimeUsers> {
        let to_version = self.version();
        let user = |name: &UserName| v1::RealtimeUser {
            name: name.as_str().to_owned(),
            connections: self.connections(name) as u32,
        };
        let changed: Option<BTreeSet<&UserName>> = since.and_then(|since| self.changes.since(since));
        if let (Some(from_version), Some(changed)) = (since, changed) {
            let users = changed.into_iter().map(user).collect();
            return vec![v1::RealtimeUsers { boot, from_version, to_version, users, ..Default::default() }];
        }
        let names: Vec<&UserName> = self.here.keys().collect();
        let parts = names.len().div_ceil(PART_USERS).max(1);
        let part = |n: usize| {
            let users = names.iter().skip(n * PART_USERS).take(PART_USERS).map(|name| user(name)).collect();
            v1::RealtimeUsers { boot, from_version: 0, to_version, whole: n == 0, more: n + 1 < parts, users }
        };
        (0..parts).map(part).collect()
    }
}

#[cfg(test)]
#[path = "users_tests.rs"]
mod tests;
