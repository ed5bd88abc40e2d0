//! Status says that the server works exactly if visitors' requests succeed, whatever an operator has ordered.

use std::time::Duration;

use loop_proto::{problems::Request, v1::PeerState};
use parking_lot::Mutex;
use rand::{RngExt, seq::IndexedRandom};

use super::{begin, secs, strike};
use crate::world::{
    Failure, Pace, Shape, World,
    faults::Kind,
    operator::Order,
    visitor::inspector::{Clipboard, Errand, Finding, Inspection},
};

const RULE: &str = "status says what visitors can do";
/// The runs of `make simulations` must have seen both.
pub const VERDICTS: [&str; 2] = ["orders: status says that all works", "orders: status names what fails"];

/// The first peers may hold confined forums.
const TRUSTED: usize = 2;
const ROUNDS: usize = 5;
/// No run reaches this quota.
const AMPLE: u64 = 100_000;
/// Peers dial again, and hubs notice who is away, within this time.
const SETTLED_WITHIN: Duration = Duration::from_secs(30);

/// These faults end by themselves, and leave all data intact.
const FAULTS: [Kind; 8] = [
    Kind::CrashLeader,
    Kind::CrashAllHubs,
    Kind::CrashPrimary,
    Kind::CrashAllPeers,
    Kind::IsolateLeader,
    Kind::IsolatePeer,
    Kind::SplitHubs,
    Kind::SlowDisk,
];

pub(super) fn shape(_seed: u64) -> Shape {
    Shape { hubs: 3, peers: TRUSTED + 2, forums: 1, visitors: 1, pace: Pace::FINE }
}

pub(super) fn orders(world: &mut World) -> Result<(), Failure> {
    world.tune(|tuning| tuning.replicas = 2);
    begin(world)?;
    let peers = world.all_peer_ids();
    peers[..TRUSTED].iter().for_each(|peer| world.desk.order(Order::Entrust(*peer)));
    world.run_until("the newest level", secs(30), |world| {
        (world.ledger.is_drafting() && world.desk.is_idle()).then_some(()).ok_or("an old one".into())
    })?;
    let clipboard = world.add_inspector();
    finish_errand(world, &clipboard)?;

    for _ in 0..ROUNDS {
        give_orders(world, &peers, &clipboard)?;
        let kind = *FAULTS.choose(&mut world.rng).expect("some kinds");
        strike(world, kind, (200, 3000), (3000, 3500))?;
        world.heal();

        let is_peer_away = begin_outage(world);
        compare(world, &clipboard, is_peer_away)?;
        world.heal();
    }

    peers.iter().for_each(|peer| world.desk.order(Order::State(*peer, PeerState::Active)));
    world.settle()
}

/// Draws each peer's state, the two quotas and the site's confinement.
fn give_orders(world: &mut World, peers: &[u32], clipboard: &Mutex<Clipboard>) -> Result<(), Failure> {
    clipboard.lock().errand = Some(Errand::Confine(world.rng.random_bool(0.5)));
    finish_errand(world, clipboard)?;

    for peer in peers {
        let states = [PeerState::Active, PeerState::Active, PeerState::Paused, PeerState::Draining];
        world.desk.order(Order::State(*peer, *states.choose(&mut world.rng).expect("some states")));
    }
    // The hubs refuse a quota below what is in use.
    let in_use =
        [("forums", world.ledger.assignments().len() as u64), ("images", clipboard.lock().images.max(1))];
    for (quota, used) in in_use {
        let values = [used, used + 1, AMPLE, AMPLE, AMPLE];
        world.desk.order(Order::Quota(quota, *values.choose(&mut world.rng).expect("some values")));
    }
    world.run_until("the orders are given", secs(60), |world| {
        world.desk.is_idle().then_some(()).ok_or("some wait".into())
    })
}

/// In some rounds, a peer, a hub or most hubs stay away. The first hub is always there. Returns whether it is a peer.
fn begin_outage(world: &mut World) -> bool {
    let long = SETTLED_WITHIN * 10;
    match world.rng.random_range(0..8) {
        0 | 1 => {
            let peer = world.rng.random_range(0..world.peers.len());
            return world.crash_peer(peer, long);
        }
        2 => _ = world.crash_hub(1, long),
        3 => (1..=2).for_each(|hub| _ = world.crash_hub(hub, long)),
        _ => {}
    }
    false
}

/// Fails unless status and requests come to agree.
fn compare(world: &mut World, clipboard: &Mutex<Clipboard>, is_peer_away: bool) -> Result<(), Failure> {
    world.run_for(secs(3))?;
    let deadline = world.elapsed() + SETTLED_WITHIN;
    loop {
        let is_last_try = world.elapsed() >= deadline;
        clipboard.lock().errand = Some(Errand::Inspect(world.hub_name(0)));
        finish_errand(world, clipboard)?;
        let inspection = clipboard.lock().inspection.take();
        world.trace.tell("operator", &format!("{inspection:?}"));

        match inspection {
            Some(inspection) if is_true(&inspection, is_peer_away) => {
                world.saw(VERDICTS[usize::from(!says_yes(&inspection))]);
                return Ok(());
            }
            inspection if is_last_try => return Err(Failure(format!("{RULE}: {inspection:?}"))),
            _ => world.run_for(secs(3))?,
        }
    }
}

fn says_yes(inspection: &Inspection) -> bool {
    inspection.working.starts_with("Yes")
}

fn is_true(inspection: &Inspection, is_peer_away: bool) -> bool {
    let names_nothing = inspection.findings.iter().all(|finding| finding.refusals.is_empty());
    says_yes(inspection) == names_nothing
        && inspection.findings.iter().all(|finding| agrees(finding, is_peer_away))
}

fn agrees(Finding { request, refusals, successes }: &Finding, is_peer_away: bool) -> bool {
    let has_failure = successes.contains(&false);
    if refusals.is_empty() {
        !has_failure
    } else if refusals.iter().any(|refusal| !refusal.is_partial) {
        !successes.contains(&true)
    } else if matches!(request, Request::Read | Request::Post) {
        // The inspector tries one forum, and a peer that is away may have the only copy of another.
        has_failure || is_peer_away
    } else {
        has_failure && successes.contains(&true)
    }
}

fn finish_errand(world: &mut World, clipboard: &Mutex<Clipboard>) -> Result<(), Failure> {
    world.run_until("the inspector is done", secs(60), |_| {
        clipboard.lock().errand.is_none().then_some(()).ok_or("it waits".into())
    })
}
