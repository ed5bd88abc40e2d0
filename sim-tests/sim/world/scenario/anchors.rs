//! Hubs with anchors, and a night without volunteers.

use loop_proto::v1::Assignment;

use super::{begin, secs};
use crate::world::{Failure, Pace, Shape, World, hosts::Given, volunteers::Exit};

/// Each has the peer of its number as its anchor.
const HUBS: usize = 3;

pub(super) fn shape(_seed: u64) -> Shape {
    Shape { hubs: HUBS, peers: HUBS + 4, forums: 3, visitors: 6, pace: Pace::FINE }
}

/// All volunteers lose power, and then all hubs with their anchors. Every forum is served again while the volunteers stay away.
pub(super) fn night(world: &mut World) -> Result<(), Failure> {
    world.tune(|tuning| (tuning.anchors, tuning.replicas, tuning.peer_grace_s) = (true, 3, 600));
    for hub in 0..HUBS {
        world.gives(hub, Given { anchor_of: Some(hub as u64 + 1), ..Given::default() });
    }
    begin(world)?;
    world.run_until("every forum is on an anchor", secs(120), |world| {
        let anchors: Vec<u32> = (0..HUBS).filter_map(|anchor| world.peer_id(anchor)).collect();
        let is_anchored = |held: &Assignment| held.replicas.iter().any(|peer| anchors.contains(peer));
        let all = world.ledger.assignments();
        match all.len() == world.shape.forums && all.values().all(is_anchored) {
            true => Ok(()),
            false => Err(format!("anchors {anchors:?}, {all:?}")),
        }
    })?;
    let volunteers = HUBS..world.peers.len();
    for volunteer in volunteers.clone() {
        world.leaves(volunteer, Exit::Power);
    }
    all_are_served(world)?;
    for hub in 0..HUBS {
        world.crash_hub(hub, secs(2));
        world.crash_peer(hub, secs(2));
    }
    world.run_for(secs(2))?;
    all_are_served(world)?;
    volunteers.for_each(|volunteer| world.returns(volunteer));
    world.settle()
}

fn all_are_served(world: &mut World) -> Result<(), Failure> {
    // Answers that are on their way do not count.
    world.run_for(secs(1))?;
    let since = world.elapsed();
    world.run_until("every forum is served", secs(30), |world| {
        let unserved = (0..world.shape.forums).find(|forum| world.oracle.served(*forum) <= since);
        unserved.map_or(Ok(()), |forum| Err(format!("forum number {forum} is not")))
    })
}
