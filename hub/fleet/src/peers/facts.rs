//! Writes to the log what status must know about a peer while that is away.
//!
//! A hub learns these facts only from the peer itself. If it kept them only in memory, then after its restart status would count on a
//! sleeping peer that shares the hub's machine, or that has lost its database.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures::future::BoxFuture;
use loop_hub_consensus::{
    duties::{self, Duty, Failure, RunsOn, Work},
    log::{AgreedLog, PROPOSE_WITHIN},
    raft::HubRaftNode,
};
use loop_proto::{
    ids::PeerId,
    problems::Action,
    v1::{self, extension::Command},
};
use loop_raft_store::machine::{HubState, Peer, level};
use tokio::time::Instant;

use crate::mesh::{Mesh, refused::Cause};

const PEER_FACTS: Duty = Duty {
    name: "peer-facts",
    about: "records what status must know about peers while they are away",
    runs_on: RunsOn::EveryHub,
    every: Duration::from_secs(1),
    patience: Duration::from_secs(600),
    remedy: Action::ReadLog,
};

/// One command names at most so many peers. The others follow in the next pass.
const NOTES_MAX: usize = 256;
/// A peer's pause is recorded at most this often, so that a lying peer cannot fill the log.
const PAUSE_RECORDED_EVERY: Duration = Duration::from_secs(600);
/// An honest peer pauses until the end of the month at most.
const PAUSE_MAX_MS: u64 = 32 * 86_400_000;
/// An older report of a lost database is not recorded, because the peer may have returned through another hub since.
const REPORT_VALID_FOR: Duration = Duration::from_secs(10);

/// Runs for as long as the hub does.
pub async fn record_facts(mesh: Mesh, log: AgreedLog, raft: HubRaftNode) {
    let new_work = || Box::new(Recorder { observer: Observer::new(&mesh), log: &log }) as Box<dyn Work>;
    duties::run(&PEER_FACTS, &log, &raft, &new_work).await;
}

struct Recorder<'a> {
    observer: Observer<'a>,
    log: &'a AgreedLog,
}

impl Recorder<'_> {
    fn changes(&mut self) -> Vec<v1::PeerNote> {
        let sightings = self.observer.sightings(self.log.now().0);
        self.log.read(|state| changes(state, &sightings))
    }
}

impl Work for Recorder<'_> {
    fn pass(&mut self) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(async {
            let mut notes = self.changes();
            if !notes.is_empty() {
                // A note replaces all facts of its peer, so it must not rest on an outdated state.
                self.log.fresh(Instant::now() + PROPOSE_WITHIN).await.map_err(Failure::retry)?;
                notes = self.changes();
            }
            if notes.is_empty() {
                self.observer.arrivals.clear();
                return Ok(());
            }
            let command = Command::NotePeers(v1::NotePeers { notes });
            self.log.propose(command, PROPOSE_WITHIN).await.map_err(Failure::retry)
        })
    }
}

/// What this hub knows about a peer at first hand. Where a field is `None`, the log's value stays.
#[derive(Clone, Copy, Default)]
struct Sighting {
    is_beside_hub: Option<bool>,
    lacks_database: Option<bool>,
    pauses_until_ms: Option<u64>,
    has_former_archive: Option<bool>,
}

impl Sighting {
    fn update(self, peer: &Peer) -> v1::PeerFacts {
        // Status knows of anchors anyway.
        let is_beside_hub = self.is_beside_hub.filter(|_| peer.anchor_of.is_none());
        v1::PeerFacts {
            is_beside_hub: is_beside_hub.unwrap_or(peer.facts.is_beside_hub),
            lacks_database: self.lacks_database.unwrap_or(peer.facts.lacks_database),
            pauses_until_ms: self.pauses_until_ms.unwrap_or(peer.facts.pauses_until_ms),
            has_former_archive: self.has_former_archive.unwrap_or(peer.facts.has_former_archive),
        }
    }
}

/// Collects this hub's sightings.
struct Observer<'a> {
    mesh: &'a Mesh,
    /// These peers have connected since the log last had all facts.
    arrivals: BTreeSet<PeerId>,
    /// This has the end of each peer's pause as it is to be recorded, and when that last changed.
    pauses: BTreeMap<PeerId, (u64, Option<Instant>)>,
}

impl<'a> Observer<'a> {
    fn new(mesh: &'a Mesh) -> Self {
        Self { mesh, arrivals: BTreeSet::new(), pauses: BTreeMap::new() }
    }

    /// Looks at the peers that are connected to this hub, and at those that have just been there.
    fn sightings(&mut self, now_ms: u64) -> BTreeMap<PeerId, Sighting> {
        let mesh = self.mesh;
        let presence = &mesh.presence;
        let beside_hubs = presence.seen_beside_hubs();
        let mut sightings = BTreeMap::<PeerId, Sighting>::new();

        // A peer may come and go between two passes.
        self.arrivals.extend(presence.machines.take_arrivals());
        for peer in self.arrivals.intersection(&beside_hubs) {
            sightings.entry(*peer).or_default().is_beside_hub = Some(true);
        }

        let mut reports = presence.refused.recent();
        reports.retain(|report| report.cause == Cause::NoDatabase && report.at.elapsed() < REPORT_VALID_FOR);
        for peer in
            reports.iter().filter_map(|report| report.peer).filter(|peer| presence.find(*peer).is_none())
        {
            sightings.entry(peer).or_default().lacks_database = Some(true);
        }

        // A peer may run on the machine of a hub that is silent now.
        let knows_all_machines = presence.hub_problems.current().len() >= mesh.group.others().len();
        for connection in presence.all_here() {
            let peer = connection.peer;
            let is_beside_hub = beside_hubs.contains(&peer);
            let sighting = Sighting {
                is_beside_hub: (is_beside_hub || knows_all_machines).then_some(is_beside_hub),
                lacks_database: Some(false),
                pauses_until_ms: connection
                    .status()
                    .map(|status| self.pause(peer, status.pauses_until_ms, now_ms)),
                has_former_archive: presence.former_archives.lock().get(&peer).copied(),
            };
            sightings.insert(peer, sighting);
        }
        sightings
    }

    /// Returns the end of a peer's pause that is to be recorded, given what it has `said`.
    fn pause(&mut self, peer: PeerId, said_ms: u64, now_ms: u64) -> u64 {
        let (until_ms, changed_at) = self.pauses.entry(peer).or_default();
        let may_change = changed_at.is_none_or(|at| at.elapsed() >= PAUSE_RECORDED_EVERY);
        if may_change && said_ms != *until_ms && said_ms <= now_ms.saturating_add(PAUSE_MAX_MS) {
            *until_ms = said_ms;
            *changed_at = Some(Instant::now());
        }
        *until_ms
    }
}

/// Returns the facts that the log does not have yet.
fn changes(state: &HubState, sightings: &BTreeMap<PeerId, Sighting>) -> Vec<v1::PeerNote> {
    if state.level() < level::RELEASE_2_0 {
        return Vec::new();
    }
    let note = |(id, sighting): (&PeerId, &Sighting)| {
        let peer = state.peer(*id)?;
        let facts = sighting.update(peer);
        (facts != peer.facts).then_some(v1::PeerNote { peer_id: id.get(), facts: Some(facts) })
    };
    sightings.iter().filter_map(note).take(NOTES_MAX).collect()
}

#[cfg(test)]
mod tests {
    use loop_raft_store::machine::snapshot;
    use tonic::Status;

    use super::*;
    use crate::{
        mesh::test_util::{connect, lone_mesh},
        placement::balance::world::{World, peer},
    };

    /// Records what a hub has seen, and returns the state that it has after a restart.
    fn record(world: &mut World, observer: &mut Observer<'_>) -> HubState {
        let notes = changes(&world.state, &observer.sightings(1));
        world.apply(Command::NotePeers(v1::NotePeers { notes }).into_body());
        assert_eq!(changes(&world.state, &observer.sightings(1)), []);
        snapshot::decode(&snapshot::encode(&world.state)).unwrap()
    }

    /// Returns the peers beside the hub, those without a database, those near their limit of traffic, and those with a former archive.
    fn known_after_restart(state: &HubState) -> [Vec<u32>; 4] {
        let presence = lone_mesh().presence;
        [
            presence.peers_beside_hubs(state).into_iter().map(PeerId::get).collect(),
            presence.without_database(state).into_iter().map(PeerId::get).collect(),
            presence.near_traffic_limit(state, 1).into_iter().map(PeerId::get).collect(),
            presence.with_former_archive(state).into_iter().map(PeerId::get).collect(),
        ]
    }

    #[tokio::test]
    async fn facts_survive_a_restart_until_their_peer_returns_with_others() {
        let mut world = World::new(3);
        let mesh = lone_mesh();
        mesh.presence.machines.set_own(11);
        mesh.presence.machines.note(peer(1), Some(11), false);
        mesh.presence.refused.note(Some(peer(2)), &Status::data_loss("gone"));
        connect(&mesh, 3, |_| None);
        let status = v1::PeerStatus { pauses_until_ms: 9, ..Default::default() };
        mesh.presence.here(peer(3)).unwrap().on_status(status);
        mesh.presence.former_archives.lock().insert(peer(3), true);
        let mut observer = Observer::new(&mesh);
        assert_eq!(changes(&world.state, &observer.sightings(1)), [], "older hubs do not know the command");

        world.apply(v1::command::Body::RaiseLevel(v1::RaiseLevel { level: level::KNOWN }));
        assert_eq!(known_after_restart(&record(&mut world, &mut observer)), [[1], [2], [3], [3]]);

        let mesh = lone_mesh();
        mesh.presence.machines.set_own(11);
        let mut observer = Observer::new(&mesh);
        assert_eq!(known_after_restart(&record(&mut world, &mut observer)), [[1], [2], [3], [3]]);
        for id in 1..=3 {
            mesh.presence.machines.note(peer(id), Some(22), false);
            mesh.presence.former_archives.lock().insert(peer(id), false);
            connect(&mesh, id, |_| None);
            mesh.presence.here(peer(id)).unwrap().on_status(v1::PeerStatus::default());
        }
        assert_eq!(known_after_restart(&record(&mut world, &mut observer)), [[0; 0]; 4]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_peer_cannot_have_endless_or_ever_new_pauses_recorded() {
        let mesh = lone_mesh();
        let mut observer = Observer::new(&mesh);
        assert_eq!([u64::MAX, 7, 8].map(|said_ms| observer.pause(peer(1), said_ms, 1)), [0, 7, 7]);
        tokio::time::advance(PAUSE_RECORDED_EVERY).await;
        assert_eq!(observer.pause(peer(1), 8, 1), 8);
    }

    #[tokio::test(start_paused = true)]
    async fn an_old_report_of_a_lost_database_is_not_recorded() {
        let mesh = lone_mesh();
        let mut observer = Observer::new(&mesh);
        mesh.presence.refused.note(Some(peer(2)), &Status::data_loss("gone"));
        assert_eq!(observer.sightings(1).len(), 1);
        tokio::time::advance(REPORT_VALID_FOR).await;
        assert!(observer.sightings(1).is_empty());
    }
}
