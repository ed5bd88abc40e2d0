//! Writes to the log what status must know about a peer while that is away.
//!
//! A hub learns these facts only from the peer itself. If it kept them only in memory, then after its restart status would count on a
//! sleeping peer that shares the hub's machine, or that has lost its database.

use std::time::Duration;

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

use crate::mesh::Mesh;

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

/// Runs for as long as the hub does.
pub async fn record_facts(mesh: Mesh, log: AgreedLog, raft: HubRaftNode) {
    duties::run(&PEER_FACTS, &log, &raft, &|| Box::new(Recorder { mesh: &mesh, log: &log }) as Box<dyn Work>)
        .await;
}

struct Recorder<'a> {
    mesh: &'a Mesh,
    log: &'a AgreedLog,
}

impl Work for Recorder<'_> {
    fn pass(&mut self) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(async {
            let sightings = sightings(self.mesh);
            let notes = self.log.read(|state| changes(state, &sightings));
            if notes.is_empty() {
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
    lacks_database: bool,
    pauses_until_ms: Option<u64>,
    has_former_archive: Option<bool>,
}

impl Sighting {
    fn update(self, peer: &Peer) -> v1::PeerFacts {
        // Status knows of anchors anyway.
        let is_beside_hub = self.is_beside_hub.filter(|_| peer.anchor_of.is_none());
        v1::PeerFacts {
            is_beside_hub: is_beside_hub.unwrap_or(peer.facts.is_beside_hub),
            lacks_database: self.lacks_database,
            pauses_until_ms: self.pauses_until_ms.unwrap_or(peer.facts.pauses_until_ms),
            has_former_archive: self.has_former_archive.unwrap_or(peer.facts.has_former_archive),
        }
    }
}

/// Looks at the peers that are connected to this hub, and at those that have told it that their database is gone.
fn sightings(mesh: &Mesh) -> Vec<(PeerId, Sighting)> {
    let presence = &mesh.presence;
    let beside_hubs = presence.seen_beside_hubs();
    // A peer may run on the machine of a hub that is silent now.
    let knows_all_machines = presence.hub_problems.current().len() >= mesh.group.others().len();
    let mut sightings = Vec::new();
    for connection in presence.all_here() {
        let is_beside_hub = beside_hubs.contains(&connection.peer);
        let sighting = Sighting {
            is_beside_hub: (is_beside_hub || knows_all_machines).then_some(is_beside_hub),
            lacks_database: false,
            pauses_until_ms: connection.status().map(|status| status.pauses_until_ms),
            has_former_archive: presence.former_archives.lock().get(&connection.peer).copied(),
        };
        sightings.push((connection.peer, sighting));
    }
    for peer in presence.machines.take_arrivals() {
        // This peer has come and gone between two passes.
        if beside_hubs.contains(&peer) && presence.find(peer).is_none() {
            sightings.push((peer, Sighting { is_beside_hub: Some(true), ..Sighting::default() }));
        }
    }
    for peer in presence.refused.without_database(|peer| presence.find(peer).is_some()) {
        sightings.push((peer, Sighting { lacks_database: true, ..Sighting::default() }));
    }
    sightings
}

/// Returns the facts that the log does not have yet.
fn changes(state: &HubState, sightings: &[(PeerId, Sighting)]) -> Vec<v1::PeerNote> {
    if state.level() < level::SAFE_DEFAULTS {
        return Vec::new();
    }
    let note = |(id, sighting): &(PeerId, Sighting)| {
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
    fn record(world: &mut World, mesh: &Mesh) -> HubState {
        let notes = changes(&world.state, &sightings(mesh));
        world.apply(Command::NotePeers(v1::NotePeers { notes }).into_body());
        assert_eq!(changes(&world.state, &sightings(mesh)), []);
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
        assert_eq!(changes(&world.state, &sightings(&mesh)), [], "older hubs do not know the command");

        world.apply(v1::command::Body::RaiseLevel(v1::RaiseLevel { level: level::KNOWN }));
        assert_eq!(known_after_restart(&record(&mut world, &mesh)), [[1], [2], [3], [3]]);

        let mesh = lone_mesh();
        mesh.presence.machines.set_own(11);
        assert_eq!(known_after_restart(&record(&mut world, &mesh)), [[1], [2], [3], [3]]);
        for id in 1..=3 {
            mesh.presence.machines.note(peer(id), Some(22), false);
            mesh.presence.former_archives.lock().insert(peer(id), false);
            connect(&mesh, id, |_| None);
            mesh.presence.here(peer(id)).unwrap().on_status(v1::PeerStatus::default());
        }
        assert_eq!(known_after_restart(&record(&mut world, &mesh)), [[0; 0]; 4]);
    }
}
