//! The hubs of the group and how to reach each of them. One channel per hub, shared by everything that talks to it. And what they
//! make of the time together, and of the room on their disks.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::{Arc, OnceLock},
    time::Duration,
};

use futures::future::join_all;
use loop_net::{channel, group_secret::AttachSecret, io::Io};
use loop_proto::v1;
use parking_lot::Mutex;
use tokio::{
    sync::Notify,
    time::{sleep, timeout},
};
use tonic::{service::interceptor::InterceptedService, transport::Channel};

use super::{
    clock,
    digests::Digests,
    disk::{self, Disk, Shortage},
    duties::Duties,
    greeting::{Greet, Greetings, OwnLog},
    memory::MemoryPressure,
    others::{Others, Standing},
    secrets::OwnSecrets,
    topology::Topology,
};

/// A channel to another hub, on which every call greets it.
pub type HubChannel = InterceptedService<Channel, Greet>;

/// Addresses of one hub that are tried in turn.
const ADDRS_MAX: usize = 4;

/// How often it is looked whether a hub's process has ended, and how long before each look: its port may outlive its connections for a
/// moment, and what it has sent last is still to be read here.
const LOOKS: usize = 5;
const LOOK_AFTER: Duration = Duration::from_millis(10);
/// How long a machine may take to say that nothing listens there, beyond two round trips.
const REFUSES_WITHIN: Duration = Duration::from_millis(200);

/// The hubs this one knows of.
pub struct Group {
    own: v1::HubNode,
    io: Io,
    secret: AttachSecret,
    greetings: Arc<Greetings>,
    members: Mutex<BTreeMap<u64, Member>>,
    /// `None`: all of them, as far as is known.
    voters: Mutex<Option<BTreeSet<u64>>>,
    disk: Mutex<Disk>,
    learned: Notify,
    /// What the others say of themselves.
    pub others: Others,
    /// How close the hubs are to their memory budgets.
    pub memory: MemoryPressure,
    /// How this hub's background duties fare.
    pub duties: Duties,
    /// This is set if the hub has its process to itself, and so can restart with other secrets.
    pub secrets: OnceLock<Arc<OwnSecrets>>,
    /// Whether all hold the same state.
    pub digests: Digests,
    /// The links between the hubs.
    pub topology: Arc<Topology>,
}

struct Member {
    node: v1::HubNode,
    /// Where it was said to be, the one in use first: by the group, by this hub's flags, by itself.
    addrs: Vec<String>,
    channel: HubChannel,
}

impl Group {
    /// A group that so far is this hub alone. The others are shown `secret`, and told how far `log` reaches.
    pub fn new(own: v1::HubNode, log: Option<OwnLog>, io: Io, secret: AttachSecret) -> Arc<Self> {
        let (greetings, others, digests) =
            (Greetings::with_log(own.clone(), log), Others::default(), Digests::default());
        Arc::new(Self {
            own,
            io,
            secret,
            greetings,
            members: Mutex::default(),
            voters: Mutex::default(),
            disk: Mutex::default(),
            learned: Notify::new(),
            others,
            memory: MemoryPressure::default(),
            duties: Duties::default(),
            secrets: OnceLock::new(),
            digests,
            topology: Arc::default(),
        })
    }

    /// Whether this hub has an open link to hub `other`, or is it.
    pub fn reaches(&self, other: u64) -> bool {
        other == self.own_id() || self.topology.is_open(other)
    }

    /// This hub's id.
    pub fn own_id(&self) -> u64 {
        self.own.node_id
    }

    /// This hub, as the others are told.
    pub fn own(&self) -> &v1::HubNode {
        &self.own
    }

    /// What hubs tell one another of who they are.
    pub fn greetings(&self) -> &Arc<Greetings> {
        &self.greetings
    }

    /// Takes note of a hub, or of its new address.
    pub fn learn(&self, node: v1::HubNode) {
        if node.node_id == self.own.node_id {
            return;
        }
        let mut members = self.members.lock();
        let mut addrs = Vec::new();
        if let Some(member) = members.get_mut(&node.node_id) {
            if member.node.hub_addr == node.hub_addr {
                member.node = node;
                return;
            }
            addrs.clone_from(&member.addrs);
        }
        addrs.retain(|addr| *addr != node.hub_addr);
        addrs.insert(0, node.hub_addr.clone());
        addrs.truncate(ADDRS_MAX);
        if let Some(channel) = self.connect(node.node_id, &node.hub_addr) {
            members.insert(node.node_id, Member { node, addrs, channel });
            self.learned.notify_waiters();
        }
    }

    /// Returns once this hub knows of another.
    pub async fn has_others(&self) {
        loop {
            let learned = self.learned.notified();
            if !self.members.lock().is_empty() {
                return;
            }
            learned.await;
        }
    }

    /// Tries another of the addresses at which a hub was said to be: it does not answer where it is looked for.
    pub fn look_elsewhere(&self, hub: u64) {
        let mut members = self.members.lock();
        let Some(member) = members.get_mut(&hub) else { return };
        let told = self.greetings.heard(hub).map(|node| node.hub_addr);
        if let Some(addr) = told.filter(|addr| !member.addrs.contains(addr)) {
            member.addrs.truncate(ADDRS_MAX - 1);
            member.addrs.push(addr);
        }
        member.addrs.rotate_left(1);
        // Whatever is wrong with the only one, its channel connects again by itself.
        if member.addrs.len() > 1
            && let Some(channel) = self.connect(hub, &member.addrs[0])
        {
            member.channel = channel;
        }
    }

    fn connect(&self, hub: u64, addr: &str) -> Option<HubChannel> {
        match channel::connect_lazy(&self.io, addr) {
            Ok(channel) => {
                let (secret, greetings) = (self.secret.clone(), self.greetings.clone());
                Some(InterceptedService::new(channel, Greet { secret, greetings, to: hub, looks: false }))
            }
            Err(error) => {
                tracing::error!(hub, addr, %error, "unusable address");
                None
            }
        }
    }

    /// Keeps only the hubs of `nodes`, which are members by what stands in Raft's log at `as_of`, and takes note of those that are
    /// new. Of them, `voters` agree; the others follow.
    pub fn replace(&self, nodes: impl IntoIterator<Item = v1::HubNode>, voters: BTreeSet<u64>, as_of: u64) {
        *self.voters.lock() = Some(voters);
        let nodes: Vec<_> = nodes.into_iter().collect();
        self.greetings.know(&nodes, as_of);
        self.members.lock().retain(|id, _| nodes.iter().any(|node| node.node_id == *id));
        self.topology.retain(|id| nodes.iter().any(|node| node.node_id == id));
        nodes.into_iter().for_each(|node| self.learn(node));
    }

    /// The round trip that timeouts between hubs follow.
    pub fn rtt(&self) -> Duration {
        self.topology.voter_rtt()
    }

    /// The channel to a hub; `None` for this one and for a hub that is not known.
    pub fn channel(&self, hub: u64) -> Option<HubChannel> {
        self.members.lock().get(&hub).map(|member| member.channel.clone())
    }

    /// A connection to a hub that nothing else goes over: what takes long must not hold up what hubs agree on.
    pub fn line(&self, hub: u64) -> Option<HubChannel> {
        let addr = self.members.lock().get(&hub)?.addrs.first()?.clone();
        self.connect(hub, &addr)
    }

    /// Whether a hub's process has ended, as far as can be seen from here: there is no link to it, and it is refused wherever it was said to
    /// be. Of a machine that has no power or is out of reach that cannot be seen.
    pub async fn has_ended(&self, hub: u64) -> bool {
        for _ in 0..LOOKS {
            sleep(LOOK_AFTER).await;
            if self.others.get(hub).standing() != Standing::Away {
                continue;
            }
            let addrs = self.members.lock().get(&hub).map(|member| member.addrs.clone());
            let dialled = join_all(addrs.into_iter().flatten().map(|addr| self.io.dial(addr)));
            match timeout(REFUSES_WITHIN + self.rtt() * 2, dialled).await {
                Ok(dialled) if !dialled.is_empty() && dialled.iter().all(is_refused) => return true,
                // Something listens there: what is left of it, or the next process.
                Ok(_) => {}
                Err(_) => return false,
            }
        }
        false
    }

    /// What a hub says of itself. Where it is reached at another address than the one it names, that one holds.
    pub fn introduced(&self, hub: u64) -> Option<v1::HubNode> {
        let told = self.greetings.heard(hub)?;
        let members = self.members.lock();
        let member = members.get(&hub)?;
        match member.addrs.first() == Some(&told.hub_addr) {
            true => Some(told),
            false => Some(v1::HubNode { folder_id: told.folder_id, ..member.node.clone() }),
        }
    }

    /// How many hubs agree, this one included if it does. Observers come and go, and nothing depends on them.
    pub fn voters(&self) -> usize {
        let all = self.members.lock().len() + 1;
        self.voters.lock().as_ref().map_or(all, BTreeSet::len)
    }

    /// Whether a hub is one of them.
    pub fn votes(&self, hub: u64) -> bool {
        self.voters.lock().as_ref().is_none_or(|voters| voters.contains(&hub))
    }

    /// This hub's own clock.
    pub fn own_clock_ms(&self) -> u64 {
        self.io.now_ms()
    }

    /// The time by most of the hubs' clocks; `None`: too few are known. `log_ms` is the log's time.
    pub fn now_ms(&self, log_ms: u64) -> Option<u64> {
        let own_ms = self.own_clock_ms();
        self.middle(own_ms, log_ms).map(|ahead| own_ms.saturating_add_signed(ahead))
    }

    /// How far each hub's clock is ahead of the time by most of them, as far as that is known.
    pub fn clocks(&self, log_ms: u64) -> Vec<(u64, i64)> {
        let own_ms = self.own_clock_ms();
        let Some(middle) = self.middle(own_ms, log_ms) else { return Vec::new() };
        let clocks = self.others.clocks(own_ms).into_iter().chain([(self.own_id(), 0)]);
        clocks.map(|(hub, ahead)| (hub, ahead.saturating_sub(middle))).collect()
    }

    fn middle(&self, own_ms: u64, log_ms: u64) -> Option<i64> {
        let clocks = self.others.clocks(own_ms).into_iter();
        let ahead = clocks.filter(|(hub, _)| self.votes(*hub)).map(|(_, ahead)| ahead);
        clock::middle(own_ms, ahead, self.voters(), log_ms)
    }

    /// The disk that this hub's data is on.
    pub fn disk(&self) -> Disk {
        *self.disk.lock()
    }

    /// This hub has looked at its disk.
    pub fn saw_disk(&self, disk: Disk) {
        *self.disk.lock() = disk;
    }

    /// Why this hub takes no new messages for lack of disk space; `None`: it does.
    pub fn shortage(&self) -> Option<Shortage> {
        let own = self.disk();
        let disks = self.others.disks().into_iter().chain([(self.own_id(), own)]);
        let voting: Vec<Disk> = disks.filter(|(hub, _)| self.votes(*hub)).map(|(_, disk)| disk).collect();
        disk::shortage(own, &voting, self.voters())
    }

    /// The other hubs, in the order of their ids.
    pub fn others(&self) -> Vec<v1::HubNode> {
        self.members.lock().values().map(|member| member.node.clone()).collect()
    }

    /// All hubs, this one first.
    pub fn all(&self) -> Vec<v1::HubNode> {
        std::iter::once(self.own.clone()).chain(self.others()).collect()
    }
}

fn is_refused<T>(dialled: &io::Result<T>) -> bool {
    dialled.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::ConnectionRefused)
}

#[cfg(test)]
mod tests {
    use futures::future::BoxFuture;
    use loop_net::io::BoxedConnection;

    use super::*;

    #[tokio::test]
    async fn a_hub_that_does_not_answer_is_looked_for_wherever_it_was_said_to_be() {
        let at = |addr: &str| v1::HubNode { node_id: 2, hub_addr: addr.into(), ..Default::default() };
        let own = v1::HubNode { node_id: 1, ..Default::default() };
        let group = Group::new(own, None, Io::system(), AttachSecret::new(None));
        let in_use = |group: &Group| group.members.lock()[&2].addrs[0].clone();
        group.learn(at("flags:1"));
        group.look_elsewhere(2);
        assert_eq!(in_use(&group), "flags:1", "there is no other");
        group.replace([at("agreed:1")], [1, 2].into(), 1);
        assert_eq!(in_use(&group), "agreed:1");
        group.look_elsewhere(2);
        assert_eq!(in_use(&group), "flags:1");
        group.replace([at("agreed:1")], [1, 2].into(), 1);
        assert_eq!(in_use(&group), "flags:1", "what was agreed before is no news");
        group.look_elsewhere(2);
        assert_eq!(in_use(&group), "agreed:1");
    }

    /// Connects by name: somebody `listens` there, it `refuses`, or nothing comes back.
    fn io() -> Io {
        Io::system().with_dial(Arc::new(|authority: String| {
            let dialled: BoxFuture<'static, io::Result<BoxedConnection>> = Box::pin(async move {
                match authority.split(':').next() {
                    Some("listens") => Ok(Box::new(tokio::io::duplex(1).0) as BoxedConnection),
                    Some("refuses") => Err(io::ErrorKind::ConnectionRefused.into()),
                    _ => std::future::pending().await,
                }
            });
            dialled
        }))
    }

    #[tokio::test(start_paused = true)]
    async fn a_hub_has_ended_when_there_is_no_link_to_it_and_it_is_refused_wherever_it_may_be() {
        let own = v1::HubNode { node_id: 1, ..Default::default() };
        let group = Group::new(own, None, io(), AttachSecret::new(None));
        let said = [(2, "refuses:1"), (2, "refuses:2"), (3, "listens:1"), (3, "refuses:1"), (4, "silent:1")];
        for (node_id, hub_addr) in said {
            group.learn(v1::HubNode { node_id, hub_addr: hub_addr.into(), ..Default::default() });
        }
        assert!(group.has_ended(2).await);
        assert!(!group.has_ended(3).await, "it may be where it was before");
        assert!(!group.has_ended(4).await, "its machine may have no power, or be out of reach");
        assert!(!group.has_ended(5).await, "nobody knows it");
        group.others.runs(2, &v1::HubVersion { level: 1, ..Default::default() });
        assert!(!group.has_ended(2).await, "it speaks: only new connections are refused");
    }
}
