//! Stories of many faults, one after another and overlapping.

use std::time::Duration;

use rand::{
    RngExt,
    seq::{IndexedRandom, SliceRandom},
};

use super::{begin, begin_monitored, drafts::add_contenders, millis, secs, strike};
use crate::world::{
    Failure, Pace, Shape, World,
    faults::{self, Kind},
    liar::{LIES, Lie, PLAUSIBLE, unstopped},
    visitor::Habit,
};

/// Hubs that come to a story until a liar is found out: each of them is sent something by it, almost certainly.
const NEW_HUBS_MAX: usize = 6;

pub(super) fn partitions(world: &mut World) -> Result<(), Failure> {
    let kinds = [
        Kind::CutLink,
        Kind::CutOneWay,
        Kind::IsolateHub,
        Kind::IsolatePeer,
        Kind::SplitHubs,
        Kind::HoldLink,
        Kind::SlowLink,
    ];
    mixed(world, &kinds, 15)
}

pub(super) fn power_cuts(world: &mut World) -> Result<(), Failure> {
    let kinds = [Kind::CrashHub, Kind::CrashLeader, Kind::CrashAllHubs, Kind::CrashPeer, Kind::CrashPrimary];
    mixed(world, &kinds, 12)
}

pub(super) fn sick_disks(world: &mut World) -> Result<(), Failure> {
    let kinds = [Kind::SlowDisk, Kind::FailSync, Kind::FullDisk, Kind::SlowPeerDisk, Kind::CrashHub];
    mixed(world, &kinds, 12)
}

pub(super) fn clocks(world: &mut World) -> Result<(), Failure> {
    mixed(world, &[Kind::JumpClock, Kind::JumpClock, Kind::CrashLeader], 12)
}

/// Meanwhile forums are opened and left with nothing in them, or with one message. A day is some seconds long.
pub(super) fn chaos(world: &mut World) -> Result<(), Failure> {
    // Drafts leave peers few tasks to answer.
    world.is_undrafted = world.seed.is_multiple_of(3);
    let rounds = world.rng.random_range(5..25);
    let day_ms = world.rng.random_range(4_000..20_000);
    world.tune(|tuning| tuning.empty_forum_age_ms = day_ms);
    begin_monitored(world)?;
    for habit in [Habit::TypesAndDeletes, Habit::SaysOneThing, Habit::TypesAndDeletes, Habit::TypesAndLeaves]
    {
        world.add_leaver(habit);
    }
    strikes(world, &faults::ALL, rounds)
}

/// Each use of a forum trims or evicts the windows of the others, so most requests ask peers, of which some lie.
pub(super) fn uncached(world: &mut World) -> Result<(), Failure> {
    world.tune(|tuning| tuning.window_mib = Some(0));
    begin(world)?;
    add_contenders(world, 3);
    world.add_watcher(0);
    for lie in LIES.sample(&mut world.rng, 3).copied().collect::<Vec<_>>() {
        if let Some(peer) = world.any_peer() {
            world.lie(peer, lie, secs(2));
        }
        world.run_for(secs(1))?;
    }
    strikes(world, &faults::ALL, 12)
}

/// People watch forums through hubs that are lost, cut off and slow, while the forums move.
pub(super) fn watched(world: &mut World) -> Result<(), Failure> {
    begin(world)?;
    for number in 0..2 * world.forums.len().min(3) {
        world.add_watcher(number / 2);
    }
    let kinds = [
        Kind::CrashLeader,
        Kind::CrashHub,
        Kind::CrashAllHubs,
        Kind::IsolateHub,
        Kind::SplitHubs,
        Kind::CrashPrimary,
        Kind::MoveForum,
        Kind::SlowConsumer,
    ];
    strikes(world, &kinds, 12)
}

fn mixed(world: &mut World, kinds: &[Kind], rounds: u32) -> Result<(), Failure> {
    begin_monitored(world)?;
    strikes(world, kinds, rounds)
}

pub(super) fn strikes(world: &mut World, kinds: &[Kind], rounds: u32) -> Result<(), Failure> {
    for _ in 0..rounds {
        let kind = *kinds.choose(&mut world.rng).expect("some kinds");
        strike(world, kind, (50, 4000), (50, 1500))?;
    }
    world.settle()
}

/// Links that are cut and mended many times a second.
pub(super) fn flapping(world: &mut World) -> Result<(), Failure> {
    begin(world)?;
    for _ in 0..8 {
        strike(world, Kind::FlapLink, (500, 5000), (100, 1000))?;
    }
    world.strike(Kind::CrashLeader, secs(1));
    world.run_for(secs(2))?;
    world.settle()
}

/// Peers and browsers that read very slowly while much is written.
pub(super) fn slow_consumer(world: &mut World) -> Result<(), Failure> {
    begin(world)?;
    world.add_visitors(4);
    for _ in 0..8 {
        strike(world, Kind::SlowConsumer, (500, 8000), (100, 1500))?;
    }
    world.run_for(secs(3))?;
    world.settle()
}

/// Peers that tell the hubs what is not so: each lie by a primary, and by anybody. Where a rule is switched off, only the one it is for.
pub(super) fn liars(world: &mut World) -> Result<(), Failure> {
    world.is_undrafted = true;
    begin(world)?;
    let mut lies = if unstopped().is_some() { vec![Lie::FalseFacts; 3] } else { LIES.to_vec() };
    lies.shuffle(&mut world.rng);
    for lie in lies {
        for peer in [world.any_primary(), world.any_peer()].into_iter().flatten() {
            let time = millis(world, 1000, 3000);
            world.lie(peer, lie, time);
            let pause = millis(world, 500, 2000);
            world.run_for(pause)?;
        }
        world.strike(Kind::MoveForum, Duration::ZERO);
    }
    world.settle()
}

/// Peers enough that whoever lies is one of three.
pub(super) fn with_others(_seed: u64) -> Shape {
    Shape { hubs: 3, peers: 4, forums: 4, visitors: 6, pace: Pace::FINE }
}

/// A peer does everything as it should, but for one message in the rows that it sends. Hubs that have only just come must ask peers for
/// what was written before: nobody is shown what the liar makes of it, and it is found out.
pub(super) fn omissions(world: &mut World) -> Result<(), Failure> {
    world.tune(|tuning| (tuning.replicas, tuning.peer_probation_s) = (3, 0));
    begin(world)?;
    world.run_for(secs(2))?;
    let liar = world.any_primary().expect("people have written");
    let lie = *PLAUSIBLE.choose(&mut world.rng).expect("two");
    world.lie(liar, lie, secs(600));
    world.run_for(secs(1))?;
    let liar = world.peer_id(liar);
    for _ in 0..NEW_HUBS_MAX {
        let new = world.add_observer();
        let id = world.hub_id(new);
        world.run_until("a new hub follows", secs(60), move |world| match world.desk_knows(id, false) {
            true => Ok(()),
            false => Err(format!("hub-{id} is not in the group")),
        })?;
        world.run_for(secs(3))?;
        if world.logged.lock().found_out.iter().any(|peer| Some(*peer) == liar) {
            return world.settle();
        }
    }
    // The leader's own check may find the wrong rows first. The liar then loses its copy before a new hub asks for it.
    if world.logged.lock().replaced_as_bad.iter().any(|peer| Some(*peer) == liar) {
        return world.settle();
    }
    Err(Failure(format!("nobody found out that {lie:?} is what peer {liar:?} does")))
}

/// Answers to browsers are lost on the way, so that they send the same commit again, to another hub perhaps.
pub(super) fn re_sent_commits(world: &mut World) -> Result<(), Failure> {
    begin(world)?;
    for _ in 0..20 {
        let (time, pause) = (millis(world, 200, 3000), millis(world, 50, 600));
        world.lose_answers(time);
        world.run_for(pause)?;
        if world.rng.random_bool(0.15) {
            let kind = *[Kind::CrashPrimary, Kind::CrashLeader, Kind::CrashHub]
                .choose(&mut world.rng)
                .expect("three");
            world.strike(kind, time);
        }
    }
    world.settle()
}
