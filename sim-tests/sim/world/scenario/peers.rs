//! Stories of the peers: lost, all away, emptied.

use std::time::Duration;

use loop_peer::identity::{Identity, PeerSecret};
use rand::seq::IndexedRandom;

use super::{begin, log_goes_on, millis, secs, strike};
use crate::world::{Failure, World, faults::Kind, operator::Order};

/// Bytes that a volunteer's machine sends in a second, over all its connections: what the others at home leave it of a megabit.
const AT_HOME: u32 = 50_000;

pub(super) fn primary_lost(world: &mut World) -> Result<(), Failure> {
    world.is_undrafted = true;
    begin(world)?;
    for _ in 0..5 {
        let (down, pause) = (millis(world, 100, 4000), millis(world, 300, 2500));
        let kind =
            *[Kind::CrashPrimary, Kind::CrashPrimary, Kind::StopPeer].choose(&mut world.rng).expect("three");
        world.strike(kind, down);
        world.run_for(pause)?;
    }
    world.settle()
}

pub(super) fn all_peers_away(world: &mut World) -> Result<(), Failure> {
    begin(world)?;
    let away = millis(world, 500, 6000);
    world.strike(Kind::CrashAllPeers, away);
    world.run_for(away + secs(2))?;
    world.strike(Kind::CrashAllPeers, away);
    let while_away = millis(world, 100, 1000);
    world.run_for(while_away)?;
    world.strike(Kind::CrashLeader, secs(1));
    world.run_for(away + secs(1))?;
    world.settle()
}

pub(super) fn drain(world: &mut World) -> Result<(), Failure> {
    begin(world)?;
    for _ in 0..3 {
        strike(world, Kind::DrainPeer, (3000, 8000), (1000, 4000))?;
        let down = millis(world, 50, 1500);
        world.strike(Kind::CrashPrimary, down);
    }
    world.run_for(secs(3))?;
    world.settle()
}

/// A peer is away for longer than the hubs keep what it misses. It starts again from what the others have, by itself.
pub(super) fn beyond_retention(world: &mut World) -> Result<(), Failure> {
    world.tune(|tuning| {
        (tuning.retained_records, tuning.replicas, tuning.peer_grace_s) = (200, 2, 4);
    });
    begin(world)?;
    world.add_visitors(6);
    world.run_for(secs(2))?;
    for _ in 0..2 {
        let Some(peer) = world.any_primary() else { continue };
        let (before, over) = (world.ledger.newest(), world.started_over());
        world.crash_peer(peer, secs(600));
        // The log holds twice its budget at most.
        log_goes_on(world, before, 600)?;
        world.heal();
        world.run_until("it starts again", secs(30), |world| match world.started_over() > over {
            true => Ok(()),
            false => Err("it goes on as if nothing had been missed".into()),
        })?;
        world.run_for(secs(3))?;
    }
    world.settle()
}

/// Volunteers at home send slowly. A browser gets a file from one of them, of which already the first piece takes longer than anybody may be
/// silent, while everybody writes: none of them is taken for gone.
pub(super) fn at_home(world: &mut World) -> Result<(), Failure> {
    begin(world)?;
    world.run_until("every peer is there", secs(10), |world| all_since(world).map(drop))?;
    let since = all_since(world);
    world.peers.iter().for_each(|peer| peer.machine.net().send_slowly(AT_HOME));
    world.run_until("a browser has the file", secs(60), |world| {
        if world.desk.is_idle() && !world.desk.has_shown_file() {
            world.desk.order(Order::ShowFile);
        }
        if world.desk.has_shown_file() { Ok(()) } else { Err("it waits".into()) }
    })?;
    if all_since(world) != since {
        return Err(Failure("a peer on a slow line was taken for gone".into()));
    }
    world.peers.iter().for_each(|peer| peer.machine.net().send_slowly(0));
    world.settle()
}

/// Since when each peer has been connected; an error: one of them is not.
fn all_since(world: &World) -> Result<Vec<Duration>, String> {
    let is_away = |peer| format!("{} is away", world.peer_name(peer));
    let since = |peer| world.connected_since(peer).ok_or_else(|| is_away(peer));
    (0..world.peers.len()).map(since).collect()
}

/// Every few seconds each peer gets another secret, while peers and hubs lose power. At any moment it has one that the hubs know: all of them
/// are there in the end, and none has the one that it came with.
pub(super) fn new_secrets(world: &mut World) -> Result<(), Failure> {
    world.tune(|tuning| tuning.secret_age = secs(2));
    begin(world)?;
    let first = secrets(world);
    let kinds =
        [Kind::CrashPeer, Kind::CrashPrimary, Kind::CrashAllPeers, Kind::CrashLeader, Kind::IsolatePeer];
    for _ in 0..10 {
        let kind = *kinds.choose(&mut world.rng).expect("five");
        strike(world, kind, (50, 2000), (300, 1500))?;
    }
    world.heal();
    world.run_until("another secret for everybody", secs(30), |world| {
        match secrets(world).iter().zip(&first).position(|(now, then)| now == then) {
            Some(peer) => Err(format!("peer-{} has the one that it came with", peer + 1)),
            None => Ok(()),
        }
    })?;
    world.settle()
}

/// What is on the disks.
fn secrets(world: &World) -> Vec<Option<PeerSecret>> {
    let kept = world.peers.iter().map(|peer| Identity::load(&peer.folder).ok().flatten());
    kept.map(|identity| identity.map(|identity| identity.secret)).collect()
}
