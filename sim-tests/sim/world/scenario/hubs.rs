//! Stories of the hubs: the leader lost, cut off, or back before anybody has missed it; hubs left behind, damaged, and
//! replaced.

use std::time::Duration;

use loop_hub::config::LogEngineKind;
use loop_raft_store::machine::level;
use rand::{RngExt, seq::IndexedRandom};

use super::{begin, log_goes_on, millis, secs, strike};
use crate::world::{Failure, World, faults::Kind, geography::Area};

/// Before that nobody stands for election for the leader's silence alone: its lease lasts for 400 ms, and then each waits for 200 at least.
const BEFORE_SILENCE_TELLS: Duration = Duration::from_millis(500);

/// Seen when no hub was left of the first ones.
pub const ALL_REPLACED: &str = "hubs: all were replaced, one by one";

pub(super) fn failover(world: &mut World) -> Result<(), Failure> {
    begin(world)?;
    for _ in 0..4 {
        strike(world, Kind::CrashLeader, (200, 4000), (500, 3000))?;
    }
    world.settle()
}

/// What the leader had sent to the others, and not yet on its own disk, is committed without it. It must not come back
/// as the leader of its old term and give those places to other commands.
pub(super) fn leader_restart(world: &mut World) -> Result<(), Failure> {
    begin(world)?;
    for _ in 0..12 {
        strike(world, Kind::CrashLeader, (1, 150), (300, 1200))?;
    }
    world.settle()
}

/// The leading hub's process ends, and its machine says so to whoever connects: nobody waits until its silence has lasted. At most one of
/// the elections may, where the first to stand had less of the log than another one.
pub(super) fn killed_leader(world: &mut World) -> Result<(), Failure> {
    // Across the world, an election takes as long as the silence that this story tells it from.
    world.spread_over(Area::Rack);
    begin(world)?;
    let mut late = 0;
    for _ in 0..4 {
        let (time, killed_at) = (millis(world, 1500, 3000), world.elapsed());
        let killed = world.leader().expect("a hub leads");
        world.kill_hub(killed, time);
        world.run_until("another hub leads", secs(5), |world| match world.leader() {
            Some(leader) if leader != killed => Ok(()),
            _ => Err("nobody does".into()),
        })?;
        late += u32::from(world.elapsed() - killed_at > BEFORE_SILENCE_TELLS);
        world.run_for(time + secs(2))?;
    }
    match late {
        0 | 1 => world.settle(),
        _ => Err(Failure(format!("{late} of 4 leaders were missed for their silence only"))),
    }
}

/// One hub alone does not reach the leader: it hears nothing from there, or it is refused. All others do, so the leader leads on.
pub(super) fn missed_by_one(world: &mut World) -> Result<(), Failure> {
    begin(world)?;
    for refused in [true, false, true, false] {
        let leader = world.leader().expect("a hub leads");
        let others: Vec<usize> = world.hubs_left().into_iter().filter(|hub| *hub != leader).collect();
        let one = *others.choose(&mut world.rng).expect("other hubs");
        let time = millis(world, 1500, 4000);
        world.part(one, leader, refused, time);
        // Until it has connected again: otherwise the next one is the second hub that misses the leader, and the two are a majority.
        let until = world.elapsed() + time + secs(4);
        while world.elapsed() < until {
            world.run_for(Duration::from_millis(50))?;
            if world.leader() != Some(leader) {
                let why = if refused { "was refused by it" } else { "heard nothing from it" };
                return Err(Failure(format!("hub-{} was deposed because hub-{} {why}", leader + 1, one + 1)));
            }
        }
    }
    world.settle()
}

/// Hubs of the previous release come back, one after another, as this one, and with other flags. Nothing that the older ones do not
/// know is used meanwhile, so two of them can go back first; bounds are the group's, whatever a hub was started with.
pub(super) fn upgrade(world: &mut World) -> Result<(), Failure> {
    const PREVIOUS: u32 = level::OLDEST_SERVED;
    world.tune(|tuning| tuning.known_level = PREVIOUS);
    begin(world)?;
    for (hub, level) in [(0, level::KNOWN), (1, level::KNOWN), (0, PREVIOUS), (1, PREVIOUS)] {
        comes_back_as(world, hub, level)?;
    }
    for hub in 0..world.hubs.len() {
        world.run_until("nothing newer is used", secs(1), |world| match world.ledger.settings() {
            (PREVIOUS, _) => Ok(()),
            (level, _) => Err(format!("the group uses level {level}, and not all hubs know it")),
        })?;
        world.tune(|tuning| tuning.retained_records = 500_000 + hub as u64);
        comes_back_as(world, hub, level::KNOWN)?;
    }
    world.run_until("the group is of the new version", secs(20), |world| match world.ledger.settings() {
        (level::KNOWN, records) if !(500_000..=500_009).contains(&records) => Ok(()),
        settings => Err(format!("level and records are {settings:?}")),
    })?;
    world.settle()
}

/// A new hub among those of release 0.4.0 changes nothing. Once all have stopped, two new ones raise the level without the third.
pub(super) fn stopped_upgrade(world: &mut World) -> Result<(), Failure> {
    const OLD: u32 = level::RELEASE_0_4;
    let is_at = |wanted: u32| {
        move |world: &mut World| match world.ledger.settings() {
            (level, _) if level == wanted => Ok(()),
            (level, _) => Err(format!("the group uses level {level}")),
        }
    };
    let joined = |world: &World| (0..world.peers.len()).filter_map(|peer| world.peer_id(peer)).count();
    world.tune(|tuning| tuning.known_level = OLD);
    world.run_until("the old level", secs(20), is_at(OLD))?;

    comes_back_as(world, 0, level::KNOWN)?;
    world.run_until("still the old level", secs(1), is_at(OLD))?;
    if joined(world) > 0 {
        return Err(Failure("a peer has passed the closed gate".into()));
    }

    for (hub, down) in [(0, secs(4)), (1, secs(4)), (2, secs(20))] {
        world.stop_hub(hub, down);
    }
    world.run_until("the new level", secs(19), is_at(level::KNOWN))?;
    world.run_for(secs(20))?;
    world.run_until("all peers", secs(120), |world| {
        (joined(world) == world.peers.len()).then_some(()).ok_or("one has not joined".into())
    })?;
    begin(world)?;
    world.settle()
}

/// Stops a hub by the book, and starts it as one that knows this level.
pub(super) fn comes_back_as(world: &mut World, hub: usize, known_level: u32) -> Result<(), Failure> {
    world.tune(|tuning| tuning.known_level = known_level);
    // Longer than a hub waits for requests that are still open.
    let (down, stopped_at) = (secs(4), world.elapsed());
    world.stop_hub(hub, down);
    let machine = world.hubs[hub].machine.clone();
    world.run_until("stopped", down, move |_| machine.ended().map(drop).ok_or("it runs".into()))?;
    world.run_for((stopped_at + down + secs(2)).saturating_sub(world.elapsed()))
}

pub(super) fn cut_off_leader(world: &mut World) -> Result<(), Failure> {
    begin(world)?;
    for _ in 0..3 {
        strike(world, Kind::IsolateLeader, (300, 6000), (1000, 5000))?;
        let time = millis(world, 300, 3000);
        world.strike(Kind::SplitHubs, time);
    }
    world.settle()
}

/// The logs are in sled, as they are unless an operator says otherwise. Hubs fall and are back, and one is away until the others have
/// forgotten what it needs: entries are cut off, given up, and begin again behind a snapshot. What a power cut may leave of sled's files
/// is tried on real ones, in `raft-store/tests/log/crash.rs`.
pub(super) fn sled(world: &mut World) -> Result<(), Failure> {
    world.tune(|tuning| {
        tuning.log_engine = LogEngineKind::Sled;
        tuning.snapshot_entries = 100;
    });
    begin(world)?;
    for _ in 0..4 {
        strike(world, Kind::CrashLeader, (50, 2000), (500, 2000))?;
    }
    let hub = *world.hubs_left().choose(&mut world.rng).expect("some hubs");
    let before = world.ledger.newest();
    world.crash_hub(hub, secs(600));
    log_goes_on(world, before, 160)?;
    world.settle()
}

/// What the group has forgotten by the time a hub comes back, it gets as a snapshot.
pub(super) fn left_behind(world: &mut World) -> Result<(), Failure> {
    world.tune(|tuning| tuning.snapshot_entries = 100);
    begin(world)?;
    world.add_visitors(6);
    for _ in 0..2 {
        let hub = *world.hubs_left().choose(&mut world.rng).expect("some hubs");
        let before = world.ledger.newest();
        world.crash_hub(hub, secs(600));
        log_goes_on(world, before, 160)?;
        world.heal();
        world.run_for(secs(2))?;
    }
    world.settle()
}

/// Bits turn over in what hubs have synced, one hub after another. Each says so and what to do, and it is done.
pub(super) fn bit_rot(world: &mut World) -> Result<(), Failure> {
    begin(world)?;
    for _ in 0..4 {
        strike(world, Kind::RotDisk, (50, 1500), (200, 3000))?;
        strike(world, Kind::CrashLeader, (50, 1000), (500, 2000))?;
        world.run_until("all hubs are there", secs(60), |world| match world.is_replacing() {
            true => Err("a hub's place is still empty".into()),
            false => Ok(()),
        })?;
    }
    world.settle()
}

/// An operator takes a hub's data from an older copy. It must not help to elect a leader that lacks what it had helped to commit: the
/// others remember what it had, and it is replaced.
pub(super) fn restored_hub(world: &mut World) -> Result<(), Failure> {
    begin(world)?;
    let hub = *world.hubs_left().choose(&mut world.rng).expect("some hubs");
    let (copy, before) = (world.hubs[hub].disk.back_up(), world.ledger.newest());
    log_goes_on(world, before, 60)?;
    // Long enough for the others to hear of it.
    world.run_for(secs(3))?;
    world.restore_hub_disk(hub, copy, secs(1));
    world.run_until("an older copy is found out", secs(60), |world| {
        match world.hubs_left().contains(&hub) {
            true => Err(format!("hub-{} goes on with it", hub + 1)),
            false => Ok(()),
        }
    })?;
    world.settle()
}

/// A hub is away when a new one comes. That gets no vote until the other is back: lost as well, it would leave no majority.
pub(super) fn newcomer(world: &mut World) -> Result<(), Failure> {
    begin(world)?;
    let away = *world.hubs_left().choose(&mut world.rng).expect("some hubs");
    world.crash_hub(away, secs(600));
    // Long enough for whoever leads to miss it.
    world.run_for(secs(4))?;
    let new = world.add_hub();
    let id = world.hub_id(new);
    for _ in 0..20 {
        world.run_for(Duration::from_millis(500))?;
        if world.desk_knows_voter(id) {
            return Err(Failure(format!("hub-{id} votes while hub-{} is away", away + 1)));
        }
    }
    world.heal();
    enters(world, new)?;
    world.settle()
}

/// All hubs lose power while one enters the group, and while one leaves it. A change takes two steps: a leader that was
/// lost between them left a group that needed both the old hubs and the new ones, for ever.
pub(super) fn half_done_change(world: &mut World) -> Result<(), Failure> {
    begin(world)?;
    for _ in 0..3 {
        let new = world.add_hub();
        let id = world.hub_id(new);
        world.run_until("a new hub is on its way", secs(60), move |world| {
            match world.desk_knows(id, false) || world.desk_knows_voter(id) {
                true => Ok(()),
                false => Err(format!("hub-{id} has not been heard of")),
            }
        })?;
        strike_after(world, (1, 60), Kind::CrashAllHubs, (20, 400))?;
        enters(world, new)?;
        let old = world.hubs_left()[0];
        let leaves = world.hub_id(old);
        world.desk_has_removed(leaves);
        strike_after(world, (1, 60), Kind::CrashAllHubs, (20, 400))?;
        is_out(world, old)?;
        peers_are_there(world)?;
        world.retire(old);
    }
    world.settle()
}

fn strike_after(world: &mut World, pause: (u64, u64), kind: Kind, time: (u64, u64)) -> Result<(), Failure> {
    let (pause, time) = (millis(world, pause.0, pause.1), millis(world, time.0, time.1));
    world.run_for(pause)?;
    world.strike(kind, time);
    Ok(())
}

fn enters(world: &mut World, hub: usize) -> Result<(), Failure> {
    let id = world.hub_id(hub);
    world.run_until("a new hub votes", secs(60), move |world| match world.desk_knows_voter(id) {
        true => Ok(()),
        false => Err(format!("hub-{id} has not entered")),
    })
}

fn is_out(world: &mut World, hub: usize) -> Result<(), Failure> {
    let id = world.hub_id(hub);
    world.run_until("an old hub is out", secs(60), move |world| match world.desk_has_removed(id) {
        true => Ok(()),
        false => Err(format!("hub-{id} is still in the group")),
    })
}

/// An operator goes on once the peers are connected: one that was away while every hub it has heard of was replaced could
/// not know where to go.
fn peers_are_there(world: &mut World) -> Result<(), Failure> {
    world.run_until("peers have found the hubs", secs(60), |world| {
        let away = world.peers_in().into_iter().find(|peer| !world.is_connected(*peer));
        away.map_or(Ok(()), |peer| Err(format!("peer-{} is not connected", peer + 1)))
    })
}

/// Hubs that follow without a vote serve like all others. When they are lost the group goes on with a majority of those that
/// vote, though more hubs are away than there; and what it has forgotten meanwhile they get as a snapshot.
pub(super) fn observers(world: &mut World) -> Result<(), Failure> {
    world.tune(|tuning| tuning.snapshot_entries = 100);
    begin(world)?;
    let observers = [world.add_observer(), world.add_observer()];
    for id in observers.map(|hub| world.hub_id(hub)) {
        world.run_until("an observer follows", secs(60), move |world| match world.desk_knows(id, false) {
            true => Ok(()),
            false => Err(format!("hub-{id} is not in the group, or votes")),
        })?;
    }
    world.add_visitors(6);
    strike(world, Kind::CrashLeader, (200, 2000), (500, 2000))?;
    let before = world.ledger.newest();
    for hub in observers {
        world.crash_hub(hub, secs(600));
    }
    strike(world, Kind::CrashLeader, (200, 2000), (500, 2000))?;
    log_goes_on(world, before, 160)?;
    world.heal();
    world.run_for(secs(2))?;
    world.settle()
}

/// Until none of the first hubs is left, the one that leads among them, while everybody writes.
pub(super) fn membership(world: &mut World) -> Result<(), Failure> {
    begin(world)?;
    for old in world.hubs_left() {
        let new = world.add_hub();
        if world.rng.random_bool(0.5) {
            let (down, pause) = (millis(world, 50, 1000), millis(world, 1, 500));
            world.run_for(pause)?;
            let kind = *[Kind::CrashLeader, Kind::IsolateLeader, Kind::FlapLink]
                .choose(&mut world.rng)
                .expect("three");
            world.strike(kind, down);
        }
        enters(world, new)?;
        is_out(world, old)?;
        peers_are_there(world)?;
        // For a while it runs on, and whoever is connected to it must find out.
        let pause = millis(world, 1, 3000);
        world.run_for(pause)?;
        world.retire(old);
        let pause = millis(world, 100, 1500);
        world.run_for(pause)?;
    }
    world.saw(ALL_REPLACED);
    world.settle()
}
