//! A forum whose only confirmed copy is gone.

use loop_proto::v1::{Assignment, PeerState};

use super::{begin, secs};
use crate::world::{Failure, Pace, Shape, World, liar::Lie, operator::Order, volunteers::Exit};

const FOUNDER: usize = 0;

pub(super) fn shape(_seed: u64) -> Shape {
    Shape { hubs: 3, peers: 1, forums: 1, visitors: 2, pace: Pace::FINE }
}

/// Two newcomers get copies, and the founder is removed before these are confirmed. The one whose turn comes first leaves a message out.
pub(super) fn no_confirmed_copy(world: &mut World) -> Result<(), Failure> {
    world.tune(|tuning| (tuning.replicas, tuning.peer_probation_s, tuning.copy_grace_s) = (3, 0, 15));
    begin(world)?;
    let newcomers = [world.newcomer(), world.newcomer()];
    let held = |world: &World| world.ledger.assignments().into_values().next().unwrap_or_default();
    world.run_until("two unconfirmed copies", secs(120), |world| match held(world) {
        Assignment { unconfirmed, .. } if unconfirmed.len() == newcomers.len() => Ok(()),
        other => Err(format!("{other:?}")),
    })?;
    let [liar, honest] = [0, 1].map(|turn| held(world).unconfirmed[turn]);
    let founder = world.peer_id(FOUNDER).expect("it has joined");
    world.lie(world.peer_of(liar).expect("it has a copy"), Lie::Omits, secs(600));
    world.leaves(FOUNDER, Exit::Power);
    world.desk.order(Order::State(founder, PeerState::Removed));

    let is_confirmed =
        |held: &Assignment, peer| held.replicas.contains(&peer) && !held.unconfirmed.contains(&peer);
    world.run_until("a confirmed copy", secs(120), |world| match held(world) {
        held if is_confirmed(&held, liar) || is_confirmed(&held, honest) => Ok(()),
        other => Err(format!("{other:?}")),
    })?;
    if !is_confirmed(&held(world), honest) {
        return Err(Failure("a liar's copy is confirmed before an honest one".into()));
    }
    world.settle()
}
