//! What was erased stays so.

use loop_proto::v1::PeerState;

use super::{begin, mixed::strikes, secs, strike};
use crate::world::{
    Failure, World,
    disk::Knobs,
    faults::{self, Kind},
    operator::Order,
    visitor::eraser::{ERASED, Stage},
    volunteers::Exit,
};

/// The peer that misses the erasure.
const OLD: usize = 0;
/// The one that does not.
const NEW: usize = 1;
/// One that has no forum at first.
const BESIDES: usize = 2;

/// A peer is away during an erasure, and for longer than the log is kept. Then its copy is the only one, and serves hubs that have lost
/// their windows. The other copy returns, and faults of all kinds follow, with moves and a scrub every few seconds.
pub(super) fn erasure(world: &mut World) -> Result<(), Failure> {
    world.tune(|tuning| (tuning.retained_records, tuning.replicas, tuning.peer_grace_s) = (200, 2, 600));
    begin(world)?;
    let [old, new, besides] = [OLD, NEW, BESIDES].map(|peer| world.peer_id(peer).expect("it has joined"));
    until(world, "the newest level", |world| world.ledger.is_drafting())?;
    world.desk.order(Order::State(besides, PeerState::Paused));
    world.desk.order(Order::EraseWithin(9000));
    until(world, "the operator is done", |world| world.desk.is_idle())?;
    let stage = world.add_eraser();
    until(world, "written", |_| *stage.lock() == Stage::Written)?;
    world.run_for(secs(5))?;

    world.leaves(OLD, Exit::Power);
    world.run_for(secs(15))?;
    *stage.lock() = Stage::Regretted;
    until(world, "answered", |_| *stage.lock() >= Stage::Pending)?;
    if *stage.lock() == Stage::Pending {
        // The absent peer must not hold the erasure up.
        world.run_until("erased", secs(5), |world| {
            if world.ledger.is_erasing() { Err("it is still pending".into()) } else { Ok(()) }
        })?;
        *stage.lock() = Stage::Erased;
    }
    let erased_at = world.ledger.newest();
    until(world, "the log has moved on", |world| world.ledger.trimmed_through() > erased_at)?;
    *stage.lock() = Stage::Reading;
    world.run_for(secs(10))?;

    world.leaves(NEW, Exit::Power);
    world.returns(OLD);
    until(world, "outdated", |world| {
        world.ledger.assignments().values().any(|held| held.outdated.contains(&old))
    })?;
    strike(world, Kind::CrashAllHubs, (500, 2000), (3000, 4000))?;
    world.expects_gaps = true;
    world.desk.order(Order::State(new, PeerState::Removed));
    until(world, "served with a gap", |world| {
        world.ledger.assignments().values().all(|held| held.replicas.contains(&old))
    })?;
    world.run_for(secs(10))?;
    world.desk.order(Order::State(new, PeerState::Active));
    world.run_for(secs(5))?;
    world.returns(NEW);
    world.run_for(secs(60))?;
    world.expects_gaps = false;

    world.desk.order(Order::State(besides, PeerState::Active));
    world.add_visitors(2);
    strike(world, Kind::MoveForum, (500, 2000), (500, 2000))?;
    strikes(world, &faults::ALL, 10)?;
    if world.ledger.scrubbed_through() < erased_at {
        return Err(Failure("no scrub has followed the erasure".into()));
    }
    Ok(())
}

/// A follower's disk hangs while entries are on their way to it. The leader must still remove erased text from its own log.
pub(super) fn hung_follower(world: &mut World) -> Result<(), Failure> {
    begin(world)?;
    until(world, "the newest level", |world| world.ledger.is_drafting())?;
    world.desk.order(Order::EraseWithin(9000));
    until(world, "the operator is done", |world| world.desk.is_idle())?;
    let leader = world.leader().expect("a hub leads");
    let follower = (leader + 1) % world.hubs.len();
    world.hubs[follower].disk.set(Knobs { slow: secs(3600), ..Knobs::default() });

    let stage = world.add_eraser();
    until(world, "written", |_| *stage.lock() == Stage::Written)?;
    world.oracle.pause(true);
    let text = format!("{ERASED}-1");
    let has_text = |world: &World| world.hubs[leader].disk.contains(text.as_bytes());
    if !has_text(world) {
        return Err(Failure("the search does not find the text before its erasure".into()));
    }
    *stage.lock() = Stage::Regretted;
    until(world, "erased", |world| *stage.lock() >= Stage::Pending && !world.ledger.is_erasing())?;
    *stage.lock() = Stage::Reading;
    world.run_until("the leader has purged the erased text", secs(90), |world| {
        // A search takes long, so it is made only every few seconds.
        world.run_for(secs(3)).map_err(|failure| failure.0)?;
        if has_text(world) { Err("it is still on its disk".into()) } else { Ok(()) }
    })?;

    world.hubs[follower].disk.set(Knobs::default());
    world.crash_hub(follower, secs(1));
    world.oracle.pause(false);
    world.settle()
}

fn until(world: &mut World, what: &str, holds: impl Fn(&World) -> bool) -> Result<(), Failure> {
    world.run_until(what, secs(300), |world| holds(world).then_some(()).ok_or_else(|| "not yet".into()))
}
