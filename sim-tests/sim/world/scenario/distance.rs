//! Stories of hubs that are far apart, and of what health says when entries do not arrive.

use std::time::Duration;

use super::{all_is_well, begin_monitored, log_goes_on, secs};
use crate::world::{Failure, World, disk::Knobs, geography::Area};

/// How soon a group that cannot commit says so, and the monitor has asked.
pub(super) const REPORTED_WITHIN: Duration = Duration::from_millis(5_300);

/// The machines move from one area to the next while everybody writes. That costs no election, and no write gets an error.
pub(super) fn distances(world: &mut World) -> Result<(), Failure> {
    world.spread_over(Area::Rack);
    begin_monitored(world)?;
    let errors = |world: &World| {
        world.oracle.failures().into_keys().filter(|why| why.contains("50")).collect::<Vec<_>>()
    };
    let (term, errors_at_first) = (term_of(world, 0), errors(world));
    // Each is over before the lead would move to a better hub.
    for area in [Area::World, Area::Rack, Area::Continent, Area::Rack, Area::World, Area::Rack] {
        world.spread_over(area);
        world.run_for(secs(if area == Area::Rack { 4 } else { 7 }))?;
    }
    if term_of(world, 0) != term || errors(world) != errors_at_first {
        return Err(Failure(format!(
            "distance is no fault: term {term:?} became {:?}; {:?}",
            term_of(world, 0),
            errors(world)
        )));
    }
    world.settle()
}

/// The leader moves 80 ms away from the two others, and hands over to one of them. Restarted, it catches up, and the group goes on with it
/// when the near follower is killed.
pub(super) fn far_hub(world: &mut World) -> Result<(), Failure> {
    world.spread_over(Area::Rack);
    begin_monitored(world)?;
    let far = world.leader().expect("a hub leads");
    for near in (0..3).filter(|hub| *hub != far) {
        world.set_rtt(&world.hub_name(far), &world.hub_name(near), Duration::from_millis(80));
    }
    world.run_until("a near hub leads", secs(15), |world| match world.leader() {
        Some(leader) if leader != far => Ok(()),
        leader => Err(format!("{leader:?} does")),
    })?;
    world.run_for(secs(1))?;
    all_is_well(world, secs(5))?;
    let (leader, term) = (world.leader().expect("a hub leads"), term_of(world, far));
    world.kill_hub(far, secs(4));
    world.run_for(secs(3))?;
    may_fail(world, leader, 0)?;
    world.run_for(secs(1))?;
    all_is_well(world, secs(10))?;
    may_fail(world, leader, 1)?;
    world.run_for(secs(12))?;
    world.kill_hub(3 - far - leader, secs(600));
    let before = world.ledger.newest();
    log_goes_on(world, before, 60)?;
    if term_of(world, far) != term {
        return Err(Failure(format!(
            "the lead stays with a near hub: term {term:?} became {:?}",
            term_of(world, far)
        )));
    }
    world.settle()
}

/// The disks of two of three hubs slow down, and then stop syncing while the hubs go on answering. Whether or not anybody writes, every hub says so in time.
pub(super) fn stalled_disks(world: &mut World) -> Result<(), Failure> {
    begin_monitored(world)?;
    for is_idle in [false, true] {
        world.oracle.pause(is_idle);
        world.run_for(secs(5))?;
        all_is_well(world, secs(30))?;
        let leader = world.leader().expect("a hub leads");
        let term = term_of(world, leader);
        let followers = || (0..3).filter(move |hub| *hub != leader);
        followers().for_each(|hub| {
            world.hubs[hub].disk.set(Knobs { slow: Duration::from_millis(900), ..Knobs::default() })
        });
        world.run_for(secs(5))?;
        if term_of(world, leader) != term {
            return Err(Failure("slow disks of followers cost no election".into()));
        }
        followers().for_each(|hub| world.hubs[hub].disk.set(Knobs { slow: secs(12), ..Knobs::default() }));
        world.run_for(REPORTED_WITHIN)?;
        followers().for_each(|hub| world.hubs[hub].disk.set(Knobs::default()));
        let monitor = world.monitor();
        let ready = world.roster.names().into_iter().find(|hub| {
            monitor.status(hub).and_then(|status| status.health).is_some_and(|health| health.ready)
        });
        if let Some(hub) = ready {
            return Err(Failure(format!("a group that cannot commit says so: {hub} is ready")));
        }
        all_is_well(world, secs(60))?;
    }
    world.oracle.pause(false);
    world.settle()
}

/// Peers go on sending heartbeats, but read so slowly that no task gets through. The canary holds health to that.
pub(super) fn silent_peer(world: &mut World) -> Result<(), Failure> {
    world.is_undrafted = true;
    begin_monitored(world)?;
    world.run_for(secs(3))?;
    all_is_well(world, secs(30))?;
    world.peers.iter().for_each(|peer| peer.machine.net().read_slowly(1));
    world.run_for(secs(12))?;
    world.peers.iter().for_each(|peer| peer.machine.net().read_slowly(0));
    world.settle()
}

fn term_of(world: &mut World, hub: usize) -> Option<u64> {
    Some(world.monitor().status(&world.hub_name(hub))?.term)
}

fn may_fail(world: &mut World, asked: usize, expected: u32) -> Result<(), Failure> {
    let said = world.monitor().status(&world.hub_name(asked)).and_then(|status| status.health?.may_fail);
    match said == Some(expected) {
        true => Ok(()),
        false => Err(Failure(format!("only hubs that replicate count: {said:?} may fail, not {expected}"))),
    }
}
