//! Stories of sites.

use std::time::Duration;

use super::{begin, secs, strike};
use crate::world::{Failure, World, faults::Kind, operator::Order, visitor::troll::Stage, volunteers::Exit};

/// A troll is banned while no peer is there to say which older messages are theirs. The ban holds and the deletion ends, although all
/// hubs crash and the forum moves.
pub(super) fn troll(world: &mut World) -> Result<(), Failure> {
    world.tune(|tuning| (tuning.replicas, tuning.peer_grace_s) = (2, 600));
    begin(world)?;
    world.run_until("sites", secs(30), |world| {
        if world.ledger.is_drafting() { Ok(()) } else { Err("an old level".into()) }
    })?;
    let others = world.ledger.assignments();
    let stage = world.add_troll();
    let reach = |world: &mut World, wanted: Stage| {
        world.run_until("the troll's story", secs(120), |_| {
            if *stage.lock() >= wanted { Ok(()) } else { Err(format!("not {wanted:?}")) }
        })
    };
    reach(world, Stage::Written)?;
    for peer in 0..world.peers.len() {
        world.leaves(peer, Exit::Power);
    }
    // Otherwise the hubs' windows would still have every message.
    strike(world, Kind::CrashAllHubs, (500, 2000), (3000, 4000))?;
    world.run_for(secs(6))?;
    *stage.lock() = Stage::Seen;
    reach(world, Stage::Banned)?;
    strike(world, Kind::CrashAllHubs, (500, 2000), (3000, 4000))?;
    (0..world.peers.len()).for_each(|peer| world.returns(peer));
    world.run_for(Duration::from_millis(1500))?;

    let found = world.ledger.assignments().into_iter().rfind(|(forum, _)| !others.contains_key(forum));
    let (forum, assignment) = found.ok_or(Failure("the site has no forum".into()))?;
    let to = (1..=world.peers.len() as u32).find(|peer| !assignment.replicas.contains(peer));
    world.add_visitors(1);
    world.desk.order(Order::Move {
        forum,
        from: assignment.primary,
        to: to.ok_or(Failure("no peer is free".into()))?,
    });
    strike(world, Kind::CrashLeader, (500, 2000), (200, 2000))?;
    world.run_for(secs(20))?;
    world.settle()
}
