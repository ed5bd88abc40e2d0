//! Hubs with anchors, and a night without volunteers.

use std::time::Duration;

use loop_proto::v1::Assignment;

use super::{begin, secs};
use crate::world::{Failure, Pace, Shape, World, hosts::Given, volunteers::Exit};

/// Each has the peer of its number as its anchor.
const HUBS: usize = 3;
/// Every forum must be read and written within this time.
const SERVED_WITHIN: Duration = Duration::from_secs(30);

pub(super) fn shape(_seed: u64) -> Shape {
    Shape { hubs: HUBS, peers: HUBS + 4, forums: 3, visitors: 6, pace: Pace::FINE }
}

/// All volunteers lose power, and then all hubs with their anchors. Every forum is served again while the volunteers stay away.
pub(super) fn night(world: &mut World) -> Result<(), Failure> {
    begin_with_anchors(world)?;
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

/// All volunteers and one hub with its anchor lose power at once. The other hubs cache nothing, and still serve every forum.
///
/// Three seeds in a row choose each hub once.
pub(super) fn any_hub_fails(world: &mut World) -> Result<(), Failure> {
    world.tune(|tuning| tuning.window_mib = Some(0));
    begin_with_anchors(world)?;
    // A forum that was opened before all anchors were connected gets its copies in this time.
    world.run_for(secs(10))?;

    let volunteers = HUBS..world.peers.len();
    for volunteer in volunteers.clone() {
        world.leaves(volunteer, Exit::Power);
    }
    let hub = (world.seed % HUBS as u64) as usize;
    world.crash_hub(hub, 2 * SERVED_WITHIN);
    world.crash_peer(hub, 2 * SERVED_WITHIN);
    world.run_for(world.known_within())?;
    all_are_served(world)?;

    // A hub keeps the window that it has used last, so an answer alone does not prove that a copy is left.
    let mut forums = world.ledger.assignments().into_keys();
    if let Some(forum) = forums.find(|forum| world.live_copies(*forum).is_empty()) {
        return Err(Failure(format!("any one hub can fail: {forum} has no live copy")));
    }
    volunteers.for_each(|volunteer| world.returns(volunteer));
    world.settle()
}

fn begin_with_anchors(world: &mut World) -> Result<(), Failure> {
    world.tune(|tuning| {
        tuning.anchors = true;
        tuning.replicas = 3;
        tuning.peer_grace_s = 600;
    });
    for hub in 0..HUBS {
        world.gives(hub, Given { anchor_of: Some(hub as u64 + 1), ..Given::default() });
    }
    begin(world)
}

fn all_are_served(world: &mut World) -> Result<(), Failure> {
    // Answers that are on their way do not count.
    world.run_for(secs(1))?;
    let since = world.elapsed();
    world.run_until("every forum is served", SERVED_WITHIN, |world| {
        let last_used = |forum| world.oracle.served(forum).min(world.oracle.read_at(forum));
        let unserved = (0..world.shape.forums).find(|forum| last_used(*forum) <= since);
        unserved.map_or(Ok(()), |forum| Err(format!("forum number {forum} is not")))
    })
}
