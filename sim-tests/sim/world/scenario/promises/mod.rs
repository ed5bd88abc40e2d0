//! Whatever status promised just before the loss of all hubs is back after the recovery.
//!
//! The hubs are lost once while all volunteers are there, and again after some have had a mishap. Old messages are changed in the
//! last moment before each loss.

mod losses;
mod promise;
mod written;

use std::{collections::BTreeSet, fs};

use rand::{
    RngExt, SeedableRng,
    rngs::StdRng,
    seq::{IndexedRandom, SliceRandom},
};

pub use self::losses::RECOVERIES;
use self::{
    losses::{Losses, await_promise},
    written::{FORUMS, Written},
};
use super::{begin, lost_hubs::until, millis, secs};
use crate::world::{Failure, Pace, Shape, World, derive, hosts::Given, operator::Order, volunteers::Exit};

/// One of them is left when both holders of a forum are gone.
const VOLUNTEERS: usize = 3;
const REPLICAS: u32 = 2;
/// Even an empty database is larger, so such an anchor gives up all that it can.
const SMALL_ANCHOR_BYTES: u64 = 64 << 10;

/// What happens to the volunteers who hold the first forum.
#[derive(Clone, Copy, Debug)]
enum Mishap {
    OneSleeps,
    AllSleep,
    /// One loses all but its identity.
    OneIsWiped,
    /// The same happens while the others sleep.
    LastIsWiped,
}

#[derive(Clone, Copy, Debug)]
struct Situation {
    /// Each has the peer of its number as its anchor.
    hubs: usize,
    has_small_anchors: bool,
    has_archive_only_peer: bool,
    has_abandoned_recovery: bool,
    mishap: Mishap,
}

/// The first so many seeds have fixed situations, which together have every feature.
pub const SITUATIONS: u64 = 5;

impl Situation {
    fn of(seed: u64) -> Self {
        use Mishap::{AllSleep, LastIsWiped, OneIsWiped, OneSleeps};
        let plain = Self {
            hubs: 1,
            has_small_anchors: true,
            has_archive_only_peer: false,
            has_abandoned_recovery: false,
            mishap: AllSleep,
        };
        let mut rng = StdRng::seed_from_u64(derive(seed, "situation", 0));
        match seed {
            1 => plain,
            2 => Self { has_archive_only_peer: true, mishap: OneIsWiped, ..plain },
            3 => Self { has_small_anchors: false, has_abandoned_recovery: true, ..plain },
            4 => Self { mishap: LastIsWiped, ..plain },
            SITUATIONS => Self { hubs: 3, mishap: OneSleeps, ..plain },
            _ => Self {
                hubs: if rng.random_bool(0.3) { 3 } else { 1 },
                has_small_anchors: rng.random_bool(0.8),
                has_archive_only_peer: rng.random_bool(0.3),
                has_abandoned_recovery: rng.random_bool(0.3),
                mishap: *[OneSleeps, AllSleep, OneIsWiped, LastIsWiped]
                    .choose(&mut rng)
                    .expect("there are four"),
            },
        }
    }
}

pub(super) fn shape(seed: u64) -> Shape {
    let Situation { hubs, has_abandoned_recovery, .. } = Situation::of(seed);
    let peers = hubs + VOLUNTEERS + usize::from(has_abandoned_recovery);
    Shape { hubs, peers, forums: 1, visitors: 0, pace: Pace::FINE }
}

pub(super) fn promises(world: &mut World) -> Result<(), Failure> {
    let situation = Situation::of(world.seed);
    world.trace.tell("situation", &format!("{situation:?}"));
    set_up(world)?;
    let mut written = Written::begin(world)?;
    written.change_old_messages(world, &[0, 1])?;
    trim_log(world, &mut written)?;
    if situation.has_small_anchors {
        shrink_anchors(world)?;
    }

    // An archive that began earlier would still have what the anchors have given up.
    world.desk.order(Order::Archive);
    let mut losses = Losses::default();
    if situation.has_abandoned_recovery {
        let holders = volunteers_of_first_forum(world);
        let peer = (world.hubs.len()..world.peers.len()).rfind(|peer| !holders.contains(peer));
        let peer = peer.unwrap_or(world.hubs.len());
        losses.abandon_recovery(world, peer)?;
        let id = world.peer_id(peer).expect("it has joined");
        written.post(world, 0, 1)?;
        await_promise(world, |promise| !promise.archives.contains(&id))?;
    }
    if situation.has_archive_only_peer {
        add_archive_only_peer(world)?;
    }
    last_moment(world, &mut written)?;
    losses.lose_hubs(world, &written)?;

    befall(world, situation.mishap)?;
    last_moment(world, &mut written)?;
    losses.lose_hubs(world, &written)
}

fn set_up(world: &mut World) -> Result<(), Failure> {
    world.tune(|tuning| {
        tuning.anchors = true;
        tuning.replicas = REPLICAS;
        tuning.retained_records = 100;
        tuning.peer_grace_s = 600;
        tuning.peer_probation_s = 0;
        tuning.copy_grace_s = 1;
    });
    limit_anchors(world, None);
    world.ledger.keep_states();
    begin(world)?;
    until(world, "the newest level", |world| world.ledger.is_drafting())?;
    for peer in world.hubs.len()..world.peers.len() {
        world.desk.order(Order::Vouch(world.peer_id(peer).expect("it has joined")));
    }
    until(world, "the operator is done", |world| world.desk.is_idle())
}

fn limit_anchors(world: &mut World, disk: Option<u64>) {
    for hub in 0..world.hubs.len() {
        world.gives(hub, Given { disk, anchor_of: Some(hub as u64 + 1), ..Given::default() });
    }
}

/// Posts until the log has dropped its present records, from which a recovery could take the old messages.
fn trim_log(world: &mut World, written: &mut Written) -> Result<(), Failure> {
    let newest = world.ledger.newest();
    world.run_until("the log is trimmed", secs(60), |world| {
        written.post(world, 1, 20).map_err(|failure| failure.0)?;
        world.run_for(secs(1)).map_err(|failure| failure.0)?;
        (world.ledger.trimmed_through() >= newest).then_some(()).ok_or_else(|| "not yet".into())
    })
}

fn shrink_anchors(world: &mut World) -> Result<(), Failure> {
    limit_anchors(world, Some(SMALL_ANCHOR_BYTES));
    for anchor in 0..world.hubs.len() {
        world.crash_peer(anchor, secs(1));
    }
    until(world, "only volunteers hold the forums", |world| {
        let state = world.ledger.newest_state();
        let is_at_rest =
            world.ledger.assignments().values().all(|held| {
                held.joining.is_empty() && held.draining.is_empty() && held.unconfirmed.is_empty()
            });
        is_at_rest && state.forums().all(|forum| !state.archives_forum(forum))
    })
}

fn add_archive_only_peer(world: &mut World) -> Result<(), Failure> {
    world.desk.order(Order::MakeJoinCode);
    world.desk.order(Order::RestrictJoinCode);
    until(world, "the operator is done", |world| world.desk.is_idle())?;
    let peer = world.newcomer();
    world.gives(peer, Given { has_join_code: true, ..Given::default() });
    until(world, "the archive-only peer has joined", |world| world.peer_id(peer).is_some())?;
    await_promise(world, |promise| !promise.needs_volunteers).map(drop)
}

fn volunteers_of_first_forum(world: &World) -> Vec<usize> {
    let held = world.ledger.assignments().into_values().next().unwrap_or_default();
    let holders = held.replicas.iter().chain(&held.draining).filter_map(|id| world.peer_of(*id));
    holders.filter(|peer| *peer >= world.hubs.len() && !world.is_out(*peer)).collect()
}

fn befall(world: &mut World, mishap: Mishap) -> Result<(), Failure> {
    let mut holders = volunteers_of_first_forum(world);
    holders.shuffle(&mut world.rng);
    holders.truncate(match mishap {
        Mishap::OneSleeps | Mishap::OneIsWiped => 1,
        Mishap::AllSleep | Mishap::LastIsWiped => VOLUNTEERS - 1,
    });
    for peer in &holders {
        world.leaves(*peer, Exit::Power);
    }
    if let (Mishap::OneIsWiped | Mishap::LastIsWiped, Some(&peer)) = (mishap, holders.first()) {
        world.wipe(peer).map_err(|error| Failure(format!("cannot wipe a disk: {error}")))?;
        world.returns(peer);
    }
    // No status can know of a mishap at once.
    world.run_for(world.known_within())
}

/// Changes old messages just after a segment of the archive, so that the volunteers have the changes and the archive lacks them.
fn last_moment(world: &mut World, written: &mut Written) -> Result<(), Failure> {
    await_promise(world, |_| true)?;
    let ids = world.ledger.assignments().into_keys();
    let served = (0..FORUMS.len()).zip(ids).filter(|(_, id)| !world.live_copies(*id).is_empty());
    let served: Vec<usize> = served.map(|(forum, _)| forum).collect();
    let Some(&forum) = served.first() else { return Ok(()) };

    let heads = |world: &World| -> BTreeSet<_> {
        world.peers.iter().flat_map(|peer| fs::read(peer.folder.join("archive/head"))).collect()
    };
    let before = heads(world);
    written.post(world, forum, 1)?;
    until(world, "the archive has a new segment", |world| heads(world) != before)?;

    written.change_old_messages(world, &served)?;
    written.post(world, forum, 1)?;
    let pause = millis(world, 50, 300);
    world.run_for(pause + world.geography.area.longest_path() / 4)
}
