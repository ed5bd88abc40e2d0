//! Small disk limits that shrink while people write and share images.

use std::{collections::BTreeSet, fs, path::PathBuf, sync::atomic::Ordering, time::Duration};

use rand::seq::IndexedRandom;

use super::{begin, secs, strike};
use crate::world::{Failure, Pace, Shape, World, faults::Kind, hosts::Given, operator::Order};

/// Each has the peer of its number as its anchor.
const HUBS: usize = 3;
/// Each takes two blocks of a disk.
const IMAGES: u64 = 64;
/// Of the anchors and of one volunteer, one after the other.
const LIMITS: [u64; 3] = [640 << 10, 480 << 10, 360 << 10];
/// Between continents, a leader moves about one file a second. Each image has two files, and each may be evicted and then copied again.
const AT_REST_WITHIN: Duration = Duration::from_secs(IMAGES * 2 * 2);

pub(super) fn shape(_seed: u64) -> Shape {
    Shape { hubs: HUBS, peers: HUBS + 5, forums: 3, visitors: 3, pace: Pace::FINE }
}

pub(super) fn shrinking(world: &mut World) -> Result<(), Failure> {
    world.tune(|tuning| (tuning.anchors, tuning.replicas, tuning.peer_grace_s) = (true, 3, 600));
    (0..=HUBS).for_each(|peer| limit(world, peer, LIMITS[0]));
    begin(world)?;
    for peer in (HUBS..world.peers.len()).filter_map(|peer| world.peer_id(peer)) {
        world.desk.order(Order::Vouch(peer));
    }
    let album = world.add_photographer(IMAGES);
    for bytes in &LIMITS[1..] {
        for peer in 0..=HUBS {
            limit(world, peer, *bytes);
            world.crash_peer(peer, secs(1));
            let kind = *[Kind::CrashHub, Kind::CrashLeader, Kind::CrashPrimary]
                .choose(&mut world.rng)
                .expect("three");
            strike(world, kind, (50, 1500), (1500, 2500))?;
        }
    }
    world.heal();
    // Each upload waits for an eviction, so the total time depends on the seed. No single upload may stall.
    for wanted in album.shared.load(Ordering::Relaxed) + 1..=IMAGES {
        world.run_until("the next image is shared", secs(30), |_| {
            let shared = album.shared.load(Ordering::Relaxed);
            if shared >= wanted { Ok(()) } else { Err(format!("{shared} are")) }
        })?;
    }
    world.run_for(secs(10))?;
    world.settle()?;
    if let Some(path) = album.lost.lock().take() {
        return Err(Failure(format!("no limit costs an image: {path} is not served")));
    }

    let placement = |world: &World| {
        (
            world.ledger.assignments(),
            (0..world.peers.len()).map(|peer| files(world, peer)).collect::<Vec<_>>(),
        )
    };
    let deadline = world.elapsed() + AT_REST_WITHIN;
    while world.elapsed() < deadline {
        let before = placement(world);
        world.run_for(secs(12))?;
        if placement(world) == before {
            return (0..=HUBS).try_for_each(|peer| is_within_limit(world, peer));
        }
    }
    Err(Failure("moves come to rest: they go on".into()))
}

fn limit(world: &mut World, peer: usize, bytes: u64) {
    let anchor_of = (peer < HUBS).then_some(peer as u64 + 1);
    world.gives(peer, Given { disk: Some(bytes), anchor_of, ..Given::default() });
}

fn files(world: &World, peer: usize) -> BTreeSet<PathBuf> {
    let folder = &world.peers[peer].folder;
    let entries =
        [folder.join("content"), folder.clone()].into_iter().flat_map(fs::read_dir).flatten().flatten();
    entries.map(|entry| entry.path()).filter(|path| path.is_file()).collect()
}

fn is_within_limit(world: &World, peer: usize) -> Result<(), Failure> {
    let sizes =
        files(world, peer).into_iter().flat_map(fs::metadata).map(|meta| meta.len().next_multiple_of(4096));
    match sizes.sum::<u64>() {
        bytes if bytes <= LIMITS[2] * 11 / 10 => Ok(()),
        bytes => Err(Failure(format!("limits hold: {} has {bytes} bytes", world.peers[peer].machine.name))),
    }
}
