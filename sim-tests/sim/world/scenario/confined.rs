//! What is confined reaches no volunteer.

use rand::seq::IndexedRandom;

use super::{begin, secs, strike};
use crate::world::{
    Failure, Pace, Shape, World, faults, liar::LIES, operator::Order, visitor::confidant::MARKER,
};

/// The first peers are trusted. The next one is an ordinary volunteer, and the one after it lies.
const TRUSTED: usize = 4;
const LIAR: usize = TRUSTED + 1;

pub(super) fn shape(_seed: u64) -> Shape {
    Shape { hubs: 3, peers: TRUSTED + 3, forums: 2, visitors: 3, pace: Pace::FINE }
}

/// Amid faults of all kinds, an operator tries again and again to move a confined site's forums to volunteers. All bytes that these read
/// from the network are searched.
pub(super) fn confined(world: &mut World) -> Result<(), Failure> {
    world.tune(|tuning| tuning.replicas = 2);
    world.peers.iter().for_each(|peer| peer.machine.net().watch_for(MARKER));
    begin(world)?;
    world.run_until("the newest level", secs(30), |world| {
        world.ledger.is_drafting().then_some(()).ok_or("an old one".into())
    })?;
    let ids: Vec<u32> = (0..world.peers.len()).filter_map(|peer| world.peer_id(peer)).collect();
    ids[..TRUSTED].iter().for_each(|peer| world.desk.order(Order::Entrust(*peer)));
    world.run_until("every forum is open", secs(60), |world| {
        (world.desk.is_idle() && world.ledger.assignments().len() == world.shape.forums)
            .then_some(())
            .ok_or("not yet".into())
    })?;
    let others = world.ledger.assignments();
    world.add_confidant();
    // So the search is known to find what is there.
    world.run_until("a trusted peer has a marked message", secs(60), |world| {
        world.peers[..TRUSTED]
            .iter()
            .any(|peer| peer.machine.net().has_read_marker())
            .then_some(())
            .ok_or("none".into())
    })?;
    for round in 0..12 {
        let lie = *LIES.choose(&mut world.rng).expect("some lies");
        world.lie(LIAR, lie, secs(2));
        let newest = world.ledger.assignments().into_iter().rfind(|(forum, _)| !others.contains_key(forum));
        if let Some((forum, held)) = newest {
            world.desk.order(Order::Move { forum, from: held.primary, to: ids[TRUSTED + round % 3] });
        }
        let kind = *faults::ALL.choose(&mut world.rng).expect("some kinds");
        strike(world, kind, (50, 4000), (500, 2500))?;
        check(world)?;
    }
    world.settle()?;
    check(world)
}

fn check(world: &World) -> Result<(), Failure> {
    match world.peers[TRUSTED..].iter().find(|peer| peer.machine.net().has_read_marker()) {
        Some(peer) => {
            Err(Failure(format!("nothing confined reaches a volunteer: {} has read some", peer.machine.name)))
        }
        None => Ok(()),
    }
}
