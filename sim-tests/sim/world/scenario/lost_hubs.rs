//! All hubs are lost, and the archive on any one volunteer brings their state back.
//!
//! A recovery has nothing but a volunteer's disk as it was at the moment of the loss. So one run recovers from many moments, and lets
//! the hubs go on as if that loss had not happened.

use std::{collections::BTreeSet, fs, path::Path, time::Duration};

use anyhow::{Context, Result, ensure};
use futures::FutureExt;
use loop_archive::{Cipher, Error, Folder, Generation, Rebuilt, Store, mark_of, verify};
use loop_peer::backend::embedded::Salvage;
use loop_proto::{ids::PeerId, v1::fact::Kind as Row};
use loop_raft_store::machine::{HubState, Salvaged};
use rand::{RngExt, seq::IndexedRandom};

use super::{begin, secs, strike};
use crate::world::{
    Failure, Pace, Shape, World, faults,
    hosts::{Given, recovery_key},
    operator::Order,
};

/// The first peers are trusted, so the archive must have what only they hold.
const TRUSTED: usize = 3;
const VOLUNTEERS: usize = 3;
/// Its generations take several ticks.
const SLOW: usize = TRUSTED;

pub(super) fn shape(_seed: u64) -> Shape {
    Shape { hubs: 3, peers: TRUSTED + VOLUNTEERS, forums: 2, visitors: 2, pace: Pace::FINE }
}

pub(super) fn lost_hubs(world: &mut World) -> Result<(), Failure> {
    world.tune(|tuning| (tuning.replicas, tuning.retained_records) = (2, 500));
    world.gives(SLOW, Given { bandwidth: Some(30_000), ..Given::default() });
    world.ledger.keep_states();
    begin(world)?;
    until(world, "the newest level", |world| world.ledger.is_drafting())?;
    for peer in 0..TRUSTED {
        world.desk.order(Order::Entrust(world.peer_id(peer).expect("it has joined")));
    }
    world.desk.order(Order::EraseWithin(12_000));
    world.desk.order(Order::Archive);
    until(world, "the operator is done", |world| world.desk.is_idle())?;
    world.add_confidant();
    world.forbid_leaks_to(TRUSTED..);
    world.add_whisperers(1);
    until(world, "a first copy", |world| world.peers[SLOW].folder.join("archive/head").exists())?;

    let cipher = Cipher::new(&recovery_key());
    for _ in 0..2 {
        let is_redacted = |world: &World| {
            world.ledger.newest_state().scrub().is_none_or(|scrub| scrub.redacted || scrub.as_of_ms == 0)
        };
        until(world, "a scrub is under way", |world| !is_redacted(world))?;
        lose_hubs(world, &cipher, SLOW)?;
        // The new generation begins with the next tick, and is complete some seconds later.
        for _ in 0..6 {
            let pause = Duration::from_millis(world.rng.random_range(200..2000));
            world.run_for(pause)?;
            lose_hubs(world, &cipher, SLOW)?;
        }
    }
    for _ in 0..5 {
        let (kind, peer) = (
            *faults::ALL.choose(&mut world.rng).expect("some kinds"),
            world.rng.random_range(0..world.peers.len()),
        );
        strike(world, kind, (50, 4000), (100, 3000))?;
        lose_hubs(world, &cipher, peer)?;
    }
    world.settle()?;
    catches_up(world, &cipher)
}

pub(super) fn until(world: &mut World, what: &str, holds: impl Fn(&World) -> bool) -> Result<(), Failure> {
    world.run_until(what, secs(120), |world| holds(world).then_some(()).ok_or_else(|| "not yet".into()))
}

/// After the faults, a copy has everything again.
fn catches_up(world: &mut World, cipher: &Cipher) -> Result<(), Failure> {
    let newest = world.ledger.newest();
    for peer in (0..world.peers.len()).cycle().take(24) {
        world.run_for(secs(4))?;
        if lose_hubs(world, cipher, peer)? >= Some(newest) {
            return Ok(());
        }
    }
    Err(Failure("the archive has everything: no copy is complete after the faults".into()))
}

/// Recovers from one peer's disk as it is now. Returns the newest record, if there is a copy and it lacks no forum.
fn lose_hubs(world: &mut World, cipher: &Cipher, peer: usize) -> Result<Option<u64>, Failure> {
    let host = world.peers[peer].clone();
    recover(world, cipher, &host.folder).map_err(|error| {
        Failure(format!("the archive brings the server back: from {}, {error:#}", host.machine.name))
    })
}

fn recover(world: &mut World, cipher: &Cipher, dir: &Path) -> Result<Option<u64>> {
    let (copy, anchor) = (Folder::of_peer(dir), tempfile::tempdir()?);
    let head = match cipher.open_head(&copy.fetch(None).now_or_never().context("a folder never waits")??) {
        Err(Error::Empty) => return Ok(None),
        head => head?,
    };
    let index = head.position.unwrap_or_default().index;
    let generation =
        Generation::load(cipher, head, &copy).now_or_never().context("a folder never waits")??;
    if fs::read_dir(dir.join("archive/content"))?.count() > generation.pieces.len() {
        world.saw("all hubs are lost during a change of generation");
    }

    let Rebuilt { mut state, database, salvaged, .. } =
        generation.rebuild(cipher, &copy, anchor.path(), u64::MAX, &mut |_, _| {})?;
    database.finish(state.newest())?;
    let original = world.ledger.state_at(index).context("no hub has applied its last entry")?;
    ensure!(mark_of(&state, index) == mark_of(&original, index), "the state at {index} differs");
    compare_rows(world, &state, &salvaged, anchor.path())?;

    let is_public = |forum| state.is_exposed(forum);
    let is_complete = state.forums().all(|forum| salvaged.forums.contains(&forum.id) || is_public(forum));
    let (newest, given_out) = (state.newest(), world.ledger.newest_state().ids());
    state.resume(
        index,
        state.now().0,
        world.peer_id(0).and_then(PeerId::new).context("no peer")?,
        &salvaged,
    )?;
    let next = state.ids();
    ensure!(
        next.message >= given_out.message
            && next.user >= given_out.user
            && next.forum >= given_out.forum
            && next.task >= given_out.task,
        "it goes on with {next:?}, and the lost hubs were at {given_out:?}"
    );
    Ok(is_complete.then_some(newest))
}

fn compare_rows(world: &World, state: &HubState, salvaged: &Salvaged, anchor: &Path) -> Result<()> {
    let (damaged, mut found) = (verify(state, salvaged, anchor)?.damaged, BTreeSet::new());
    ensure!(!damaged.keys().any(|forum| salvaged.forums.contains(forum)), "messages differ: {damaged:?}");
    Salvage::of_folder(anchor).each_row(|row| {
        if let Row::MessageStored(row) = row {
            found.insert(u64::from(row.id));
        }
        anyhow::Ok(())
    })?;
    let expected: BTreeSet<u64> = salvaged
        .forums
        .iter()
        .flat_map(|forum| world.ledger.messages_at(forum.get(), state.newest()))
        .collect();
    ensure!(found == expected, "messages are missing or back: {:?}", &found ^ &expected);
    Ok(())
}
