//! The links between the hubs: this hub's own, with their round-trip times (RTT), and those that the others report.
//!
//! Also holds the leader's replication report, which travels with its links. Measures nothing itself, and decides nothing.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicU32, Ordering},
    time::Duration,
};

use loop_net::rtt::{self, RttEstimator};
use loop_proto::v1;
use parking_lot::Mutex;
use tokio::sync::watch;

/// The working links of one hub, by the hub that they lead to. The RTT is `None` until it is measured.
pub type LinkRow = BTreeMap<u64, Option<Duration>>;

/// The rows of all hubs whose links are known.
#[derive(Clone, Debug, Default)]
pub struct LinkMatrix(pub BTreeMap<u64, LinkRow>);

impl LinkMatrix {
    /// Whether `from` reports that it has no working link to `to`.
    pub fn is_down(&self, from: u64, to: u64) -> bool {
        from != to && self.0.get(&from).is_some_and(|row| !row.contains_key(&to))
    }

    /// Whether neither hub reports that it misses the other. Each direction is a connection of its own.
    pub fn is_connected(&self, one: u64, other: u64) -> bool {
        !self.is_down(one, other) && !self.is_down(other, one)
    }

    /// The RTT between two hubs. If their measurements differ, the longer one.
    pub fn rtt(&self, one: u64, other: u64) -> Option<Duration> {
        let measured = |from, to| *self.0.get(&from)?.get(&to)?;
        measured(one, other).max(measured(other, one))
    }
}

/// What one hub knows of all links.
#[derive(Default)]
pub struct Topology {
    state: Mutex<TopologyState>,
    /// Read for every batch of the log, so it takes no lock.
    voter_rtt_us: AtomicU32,
    /// Signals changes that the other hubs should hear of before the next heartbeat.
    changed: watch::Sender<()>,
}

#[derive(Default)]
struct TopologyState {
    /// Outlives a link that breaks: timeouts need the distance most when a hub has failed.
    own: BTreeMap<u64, OwnLink>,
    reported: BTreeMap<u64, LinkRow>,
    /// By the leader that reports it, which may be this hub.
    replication: BTreeMap<u64, v1::Replication>,
}

#[derive(Default)]
struct OwnLink {
    is_open: bool,
    is_to_voter: bool,
    rtt: RttEstimator,
}

impl Topology {
    /// The longest current RTT to any voter, which timeouts between hubs follow. Zero until one is measured.
    pub fn voter_rtt(&self) -> Duration {
        Duration::from_micros(self.voter_rtt_us.load(Ordering::Relaxed).into())
    }

    /// The shortest recent RTT to `hub`, if there is a link to it.
    pub fn rtt_to(&self, hub: u64) -> Option<Duration> {
        self.state.lock().own.get(&hub).filter(|link| link.is_open)?.rtt.min()
    }

    /// Whether the link to `hub` is open.
    pub fn is_open(&self, hub: u64) -> bool {
        self.state.lock().own.get(&hub).is_some_and(|link| link.is_open)
    }

    /// The link to `hub` has opened.
    pub fn opened(&self, hub: u64) {
        self.update_link(hub, |link| link.is_open = true);
        self.changed.send_replace(());
    }

    /// The link to `hub` has broken, so what that hub reported is out of date.
    pub fn closed(&self, hub: u64) {
        let mut state = self.state.lock();
        state.reported.remove(&hub);
        state.replication.remove(&hub);
        if let Some(link) = state.own.get_mut(&hub) {
            link.is_open = false;
            link.rtt.forget_delays();
        }
        self.refresh_voter_rtt(&state);
        self.changed.send_replace(());
    }

    /// Forgets the distance to hubs that have left the group.
    pub fn retain(&self, is_member: impl Fn(u64) -> bool) {
        let mut state = self.state.lock();
        state.own.iter_mut().for_each(|(hub, link)| link.is_to_voter &= is_member(*hub));
        // A hub that replays old memberships misses some members for a moment, while its links to them stay open.
        state.own.retain(|hub, link| link.is_open || is_member(*hub));
        self.refresh_voter_rtt(&state);
    }

    /// The time stamp for a ping to `hub`.
    pub fn ping(&self, hub: u64) -> u64 {
        self.state.lock().own.get(&hub).map_or(0, |link| link.rtt.stamp())
    }

    /// `hub` has answered a ping.
    pub fn pong(&self, hub: u64, is_voter: bool, stamp: u64) {
        self.update_link(hub, |link| {
            link.is_to_voter = is_voter;
            link.rtt.record_echo(stamp);
        });
    }

    fn update_link(&self, hub: u64, update: impl FnOnce(&mut OwnLink)) {
        let mut state = self.state.lock();
        update(state.own.entry(hub).or_default());
        self.refresh_voter_rtt(&state);
    }

    fn refresh_voter_rtt(&self, state: &TopologyState) {
        let longest =
            state.own.values().filter(|link| link.is_to_voter).filter_map(|link| link.rtt.current()).max();
        self.voter_rtt_us.store(longest.map_or(0, rtt::to_wire), Ordering::Relaxed);
    }

    /// This hub's links, as it reports them to the others.
    pub fn own_links(&self) -> v1::HubLinks {
        let to_wire =
            |(to_hub, rtt): (u64, Option<Duration>)| v1::HubLink { to_hub, rtt_us: rtt.map(rtt::to_wire) };
        v1::HubLinks { open: self.state.lock().own_row().into_iter().map(to_wire).collect() }
    }

    /// Stores the links that `hub` reports.
    pub fn set_links(&self, hub: u64, links: v1::HubLinks) {
        let row = links.open.into_iter().map(|link| (link.to_hub, link.rtt_us.and_then(rtt::from_wire)));
        self.state.lock().reported.insert(hub, row.collect());
    }

    /// All known links. `own` is this hub's id.
    pub fn matrix(&self, own: u64) -> LinkMatrix {
        let state = self.state.lock();
        let mut rows = state.reported.clone();
        rows.insert(own, state.own_row());
        LinkMatrix(rows)
    }

    /// Stores what `hub` reports as the leader, or that it reports nothing. Returns whether a verdict has changed.
    pub fn set_replication(&self, hub: u64, report: Option<v1::Replication>) -> bool {
        let verdicts = |report: &v1::Replication| {
            (
                report.committing,
                report.hubs.iter().map(|hub| (hub.hub_id, hub.replicating)).collect::<Vec<_>>(),
            )
        };
        let (mut state, now) = (self.state.lock(), report.as_ref().map(verdicts));
        let before = match report {
            Some(report) => state.replication.insert(hub, report),
            None => state.replication.remove(&hub),
        };
        before.as_ref().map(verdicts) != now
    }

    /// The same for this hub, whose id is `own`. The others hear of a new verdict at once.
    pub fn publish_replication(&self, own: u64, report: Option<v1::Replication>) {
        if self.set_replication(own, report) {
            self.changed.send_replace(());
        }
    }

    /// The last report of `leader`. `None` if it is out of reach, or only just elected.
    pub fn replication(&self, leader: u64) -> Option<v1::Replication> {
        self.state.lock().replication.get(&leader).cloned()
    }

    /// The hubs that replicate from another hub that commits, and with which this one, `own`, lacks a link in either direction.
    pub fn unlinked_followers(&self, own: u64) -> Vec<u64> {
        let (links, state) = (self.matrix(own), self.state.lock());
        let reports =
            state.replication.iter().filter(|(leader, report)| **leader != own && report.committing);
        let replicating = reports.flat_map(|(_, report)| &report.hubs).filter(|hub| hub.replicating);
        replicating.map(|hub| hub.hub_id).filter(|hub| !links.is_connected(own, *hub)).collect()
    }

    /// Wakes when a link opens or breaks, and when this hub's verdict as the leader changes.
    pub fn subscribe(&self) -> watch::Receiver<()> {
        self.changed.subscribe()
    }
}

impl TopologyState {
    fn own_row(&self) -> LinkRow {
        self.own.iter().filter(|(_, link)| link.is_open).map(|(hub, link)| (*hub, link.rtt.min())).collect()
    }
}

/// A matrix in which these pairs are linked in both directions, with these RTTs in milliseconds.
#[cfg(any(test, feature = "test-util"))]
pub fn matrix(hubs: u64, pairs: &[(u64, u64, u64)]) -> LinkMatrix {
    let mut rows: BTreeMap<u64, LinkRow> = (1..=hubs).map(|hub| (hub, LinkRow::new())).collect();
    for &(one, other, rtt_ms) in pairs {
        for (from, to) in [(one, other), (other, one)] {
            rows.entry(from).or_default().insert(to, Some(Duration::from_millis(rtt_ms)));
        }
    }
    LinkMatrix(rows)
}

#[cfg(test)]
pub(crate) mod tests {
    use tokio::time::advance;

    use super::*;

    /// Opens a link to `hub`, and lets two pings take `rtt_ms`. The clock must be paused.
    pub async fn measure(topology: &Topology, hub: u64, is_voter: bool, rtt_ms: u64) {
        topology.opened(hub);
        for _ in 0..2 {
            let stamp = topology.ping(hub);
            advance(Duration::from_millis(rtt_ms)).await;
            topology.pong(hub, is_voter, stamp);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn voter_rtt_survives_a_broken_link_and_ignores_observers_and_former_members() {
        let topology = Topology::default();
        measure(&topology, 2, true, 10).await;
        measure(&topology, 3, true, 80).await;
        measure(&topology, 4, false, 300).await;
        topology.closed(3);
        assert_eq!((topology.voter_rtt(), topology.rtt_to(3)), (Duration::from_millis(80), None));
        topology.retain(|hub| hub != 3);
        assert_eq!(topology.voter_rtt(), Duration::from_millis(10));
        topology.retain(|_| false);
        assert!(!topology.matrix(1).is_down(1, 2), "an open link stays until it closes");
    }

    #[tokio::test(start_paused = true)]
    async fn a_link_is_down_only_if_its_hub_reports_so() {
        let topology = Topology::default();
        measure(&topology, 2, true, 10).await;
        topology.set_links(2, v1::HubLinks { open: vec![v1::HubLink { to_hub: 3, rtt_us: Some(5_000) }] });
        let links = topology.matrix(1);
        assert!(links.is_down(2, 1) && !links.is_down(1, 2) && !links.is_connected(1, 2));
        assert!(links.is_connected(2, 3) && !links.is_down(3, 1), "h3 reports nothing");
        topology.closed(2);
        assert!(!topology.matrix(1).is_down(2, 1), "its report is out of date");
    }
}
