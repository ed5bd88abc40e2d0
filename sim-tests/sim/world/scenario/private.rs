//! Private messages reach volunteers only encrypted. `world/leaks.rs` has the rule.

use std::time::Duration;

use loop_raft_store::machine::level;
use rand::seq::IndexedRandom;

use super::{begin, lost_hubs::until, mixed::strikes, secs, strike};
use crate::world::{
    Failure, Pace, Shape, World,
    faults::{self, Kind},
    liar::LIES,
    operator::Order,
};

/// The first peers are trusted. The next one is an ordinary volunteer, and the one after it lies.
const TRUSTED: usize = 2;
const LIAR: usize = TRUSTED + 1;
const HONEST: usize = TRUSTED + 2;
/// Texts that have become private may stay this long in the files of connected volunteers.
///
/// If a fault interrupts the encryption, its rest needs a second scrub, which the leader begins ten minutes after the first.
const SCRUBBED_WITHIN: Duration = Duration::from_secs(600 + 180);

pub(super) fn shape(_seed: u64) -> Shape {
    Shape { hubs: 3, peers: HONEST + 1, forums: 1, visitors: 1, pace: Pace::FINE }
}

/// People whisper in an open forum, and in one whose confinement ends. Faults of all kinds follow.
pub(super) fn private(world: &mut World) -> Result<(), Failure> {
    // There are more copies than trusted peers, so volunteers get every forum that they may hold.
    world.tune(|tuning| tuning.replicas = 3);
    world.tune(|tuning| tuning.peer_probation_s = 0);
    match world.seed % 4 {
        2 => world.is_undrafted = true,
        3 => world.tune(|tuning| tuning.window_mib = Some(0)),
        _ => {}
    }
    world.forbid_leaks_to(TRUSTED..);
    begin(world)?;
    until(world, "the newest level", |world| world.ledger.settings().0 == level::KNOWN)?;
    for peer in 0..TRUSTED {
        world.desk.order(Order::Entrust(world.peer_id(peer).expect("it has joined")));
    }
    until(world, "the operator is done", |world| world.desk.is_idle())?;

    world.add_whisperers(2);
    until(world, "both forums are open", |world| world.ledger.assignments().len() == 2)?;
    end_a_confinement(world)?;

    for kind in [Kind::CrashAllHubs, Kind::MoveForum, Kind::CrashAllPeers] {
        let lie = *LIES.choose(&mut world.rng).expect("some lies");
        world.lie(LIAR, lie, secs(2));
        strike(world, kind, (500, 3000), (1000, 3000))?;
    }
    strikes(world, &faults::ALL, 8)
}

/// From the moment at which a confinement ends, an operator asks for a copy on a volunteer, until there is one.
fn end_a_confinement(world: &mut World) -> Result<(), Failure> {
    let is_ending = world.add_confined_whisperer();
    // This shows that both searches find what is there.
    until(world, "a trusted peer has a private text", |world| {
        (0..TRUSTED).any(|peer| world.has_received_private_text(peer) && world.stores_private_text(peer))
    })?;
    until(world, "the confinement ends", |_| *is_ending.lock())?;

    let to = world.peer_id(HONEST).expect("it has joined");
    world.run_until("a volunteer has the forum", secs(120), |world| {
        let (forum, held) = world.ledger.assignments().pop_last().ok_or("no forum")?;
        if held.replicas.iter().any(|id| world.peer_of(*id) >= Some(TRUSTED)) {
            return Ok(());
        }
        if held.joining.is_empty() && world.desk.is_idle() {
            world.desk.order(Order::Move { forum, from: 0, to });
        }
        Err(format!("{held:?}"))
    })
}

/// Volunteers have the texts of a forum that then gets a password. They lose them amid faults, and are never sent them again.
pub(super) fn late_password(world: &mut World) -> Result<(), Failure> {
    let is_stored = |world: &World| (0..world.peers.len()).any(|peer| world.stores_private_text(peer));
    begin(world)?;
    let password_is_due = world.add_host();
    until(world, "a volunteer has a plain text", is_stored)?;

    password_is_due.notify_one();
    for kind in [Kind::CrashLeader, Kind::CrashPrimary, Kind::MoveForum] {
        strike(world, kind, (500, 3000), (100, 2000))?;
    }
    let deadline = world.elapsed() + SCRUBBED_WITHIN;
    while is_stored(world) {
        if world.elapsed() > deadline {
            return Err(Failure("older messages are encrypted: a volunteer still stores one".into()));
        }
        world.run_for(secs(1))?;
    }

    world.newcomer();
    world.forbid_leaks_to(0..);
    strikes(world, &[Kind::MoveForum, Kind::CrashPeer, Kind::CrashAllHubs], 5)
}
