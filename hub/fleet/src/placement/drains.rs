//! Drains that cannot finish because no other peer can take over, as a problem for the health report.

use std::collections::BTreeMap;

use loop_hub_consensus::log::AgreedLog;
use loop_proto::{ids::PeerId, problems, v1};
use loop_raft_store::machine::{ContentFile, HubState, PeerState, Upload};

use super::{
    balance::{Forecast, Load, Policy},
    file_loss::{FileLoss, Kind, Room, Survivors},
};
use crate::{
    content::{COPIES_MIN, image_room},
    mesh::{Mesh, presence::PeerLocation},
};

/// Peers that one message names.
const NAMED_MAX: usize = 3;

/// Says which drains are stuck, and what to do. Makes no forecast while no draining peer has a copy.
pub fn stuck_drain_problem(policy: &Policy, log: &AgreedLog, mesh: &Mesh) -> Option<v1::Problem> {
    let (state, draining) = log.read(|state| {
        let draining = state.peers().filter(|peer| peer.state == PeerState::Draining).map(|peer| peer.id);
        let draining: Vec<PeerId> = draining.filter(|peer| state.holdings(*peer).replicas > 0).collect();
        (!draining.is_empty()).then(|| (state.holders_only(), draining))
    })?;
    let load = Load::of_connected(&mesh.presence.everyone(), log.now().0);
    let stuck = Forecast::new(&state, &load, policy).stuck_on(&draining);
    let (first, blocked) = stuck.first()?;
    let peers = draining.iter().filter(|peer| stuck.iter().any(|(on, _)| on == *peer));
    let mut names: Vec<String> = peers.map(PeerId::to_string).collect();
    if names.len() > NAMED_MAX {
        names.splice(NAMED_MAX.., ["others".to_owned()]);
    }
    let more = if stuck.len() > 1 { " and other forums" } else { "" };
    let text = format!(
        "the drain of {} is stuck: no other peer can take {}{more} (`hubctl plan` shows why); add or start a peer, or \
         cancel the drain with `hubctl peer resume {first}`",
        names.join(", "),
        blocked.forum
    );
    Some(problems::Kind::DrainStuck.problem(text).about(names.join(", ")))
}

/// Returns the peers that could take over files, with the room that they have.
pub(crate) fn successors(state: &HubState, connected: &[(PeerId, PeerLocation)]) -> Survivors {
    let room = |(peer, at): &(PeerId, PeerLocation)| {
        let known = state.peer(*peer).filter(|known| known.state == PeerState::Active)?;
        let image_bytes = image_room(state, *peer, at)?;
        Some((*peer, Room { image_bytes, space: at.space(known.is_anchor()) }))
    };
    let mut survivors = Survivors::new(state, connected.iter().map(|(peer, _)| *peer).collect(), COPIES_MIN);
    survivors.rooms = connected.iter().filter_map(room).collect();
    survivors
}

/// Finds the drains that are stuck on files, during a walk over all files.
#[derive(Default)]
pub struct FileDrains {
    successors: Survivors,
    left: BTreeMap<PeerId, FileLoss>,
}

impl FileDrains {
    /// Prepares a walk for the peers that are being drained.
    pub fn new(state: &HubState, connected: &[(PeerId, PeerLocation)]) -> Self {
        let draining = state.peers().filter(|peer| peer.state == PeerState::Draining);
        let left: BTreeMap<_, _> = draining.map(|peer| (peer.id, FileLoss::default())).collect();
        if left.is_empty() {
            return Self::default();
        }
        Self { successors: successors(state, connected), left }
    }

    /// Counts a published file, or the sizes of an image.
    pub fn count(&mut self, state: &HubState, files: &[&ContentFile], image: Option<&Upload>) {
        for file in files.chunk_by(|one, other| one.hash == other.hash).map(|same| same[0]) {
            for holder in &file.holders {
                let Some(left) = self.left.get_mut(holder) else { continue };
                let kind = image.map_or(Kind::Published, |image| Kind::of_image(state, image));
                left.add(&self.successors.cost(file, kind));
            }
        }
    }

    /// Returns the peers whose drains are stuck, with their numbers of files.
    pub fn stuck(self) -> Vec<(PeerId, u64)> {
        self.left
            .iter()
            .map(|(peer, left)| (*peer, left.finally_stuck()))
            .filter(|(_, files)| *files > 0)
            .collect()
    }
}
