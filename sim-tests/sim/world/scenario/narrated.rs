//! One failover and one migration, told in sentences for a newcomer: `make sim-story`.
//!
//! Each sentence reports what the run has just observed, and the same invariants hold as in every other scenario.

use std::time::Duration;

use super::{
    begin,
    moves::{Move, Step, at_rest},
};
use crate::world::{Failure, Pace, Shape, World, geography::Area};

const REPLICAS: u32 = 3;

/// The old leader stays off for long enough that the others must go on without it.
const POWER_CUT: Duration = Duration::from_secs(4);

/// No step of the story may take longer than this, in simulated time.
const STEP_WITHIN: Duration = Duration::from_secs(60);

/// Two peers are spare, so that the forum has somewhere to go.
pub(super) fn shape(_seed: u64) -> Shape {
    Shape { hubs: 3, peers: REPLICAS as usize + 2, forums: 1, visitors: 3, pace: Pace::FINE }
}

pub(super) fn narrated(world: &mut World) -> Result<(), Failure> {
    world.spread_over(Area::Rack);
    // The hubs must not move the forum themselves, and the old copy goes within seconds instead of minutes.
    world.tune(|tuning| (tuning.replicas, tuning.peer_grace_s, tuning.copy_grace_s) = (REPLICAS, 60, 1));
    let Shape { hubs, peers, visitors, .. } = world.shape;
    narrate(
        world,
        format!("turmoil starts {hubs} hubs and {peers} peers, on simulated time and a simulated network."),
    );
    begin(world)?;
    next_message(world)?;
    let leader = world.hub_name(leader(world)?);
    narrate(world, format!("{leader} leads, and {visitors} visitors keep writing in one forum."));

    fail_over(world)?;
    migrate(world)?;

    world.settle()?;
    let acknowledged = world.oracle.counts().acked;
    narrate(
        world,
        format!(
            "All {acknowledged} acknowledged messages are accounted for on every copy, and none is there twice."
        ),
    );
    Ok(())
}

fn fail_over(world: &mut World) -> Result<(), Failure> {
    let old = leader(world)?;
    let old_name = world.hub_name(old);
    let cut_at = world.elapsed();
    let id = newest_message_id(world);
    let task = world.ledger.newest();
    world.crash_hub(old, POWER_CUT);
    narrate(
        world,
        format!("Failover: {old_name} loses power, at message id {id} and record {task} of the task log."),
    );

    world.run_until("another hub leads", STEP_WITHIN, |world| match world.leader() {
        Some(new) if new != old => Ok(()),
        _ => Err("no other hub was elected".into()),
    })?;
    let new_name = world.hub_name(leader(world)?);
    let took_ms = (world.elapsed() - cut_at).as_millis();
    narrate(world, format!("The other hubs elect {new_name}, within {took_ms} ms."));

    let id = next_message(world)?;
    narrate(world, format!("Visitors get answers again, and the ids have gone on to {id}."));

    at_rest(world)?;
    narrate(world, format!("{old_name} has power again."));
    Ok(())
}

fn migrate(world: &mut World) -> Result<(), Failure> {
    let mut moving = Move::any(world, true).ok_or_else(|| Failure("the forum cannot move".into()))?;
    let from = peer_name(world, moving.from);
    let to = peer_name(world, moving.to);
    let before = holders(world, moving.forum);
    let acknowledged = world.oracle.counts().acked;
    narrate(
        world,
        format!("Migration: the forum is on {before}. The operator moves it from {from} to {to}."),
    );

    reach(world, &mut moving, Step::Invited)?;
    let source = peer_name(world, moving.source);
    narrate(world, format!("The hubs invite {to} to fetch a checkpoint of the forum from {source}."));

    reach(world, &mut moving, Step::CutOver)?;
    narrate(world, format!("{to} has loaded it and caught up with the task log, and now serves the forum."));

    reach(world, &mut moving, Step::Removed)?;
    let after = holders(world, moving.forum);
    let meanwhile = world.oracle.counts().acked - acknowledged;
    narrate(world, format!("The new copy is verified, so {from} gives up its own. The forum is on {after}."));
    narrate(world, format!("Visitors wrote {meanwhile} messages while it moved."));
    Ok(())
}

fn narrate(world: &mut World, sentence: String) {
    let line = format!("{:>6.2} s  {sentence}", world.elapsed().as_secs_f64());
    world.narration.push(line);
}

fn reach(world: &mut World, moving: &mut Move, step: Step) -> Result<(), Failure> {
    if moving.reaches(world, step, STEP_WITHIN)? {
        Ok(())
    } else {
        Err(Failure(format!("the move did not reach the step {step:?} within {STEP_WITHIN:?}")))
    }
}

/// Lets time pass until a newer message is acknowledged, and returns the newest id.
fn next_message(world: &mut World) -> Result<u64, Failure> {
    let before = newest_message_id(world);
    world.run_until("a message is acknowledged", STEP_WITHIN, |world| {
        if newest_message_id(world) > before { Ok(()) } else { Err(format!("the newest id is {before}")) }
    })?;
    Ok(newest_message_id(world))
}

fn newest_message_id(world: &World) -> u64 {
    let commits = world.oracle.commits();
    commits.iter().filter_map(|commit| commit.acked).map(|(id, _)| id).max().unwrap_or(0)
}

fn leader(world: &World) -> Result<usize, Failure> {
    world.leader().ok_or_else(|| Failure("no hub leads".into()))
}

fn peer_name(world: &World, id: u32) -> String {
    world.peer_name(world.peer_of(id).expect("every peer has joined"))
}

/// Lists the names of the peers that serve this forum.
fn holders(world: &World, forum: u32) -> String {
    let assignments = world.ledger.assignments();
    let mut names: Vec<String> =
        assignments[&forum].replicas.iter().map(|id| peer_name(world, *id)).collect();
    names.sort();
    names.join(", ")
}
