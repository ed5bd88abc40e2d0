//! The secrets are rotated amid faults. A stolen key then reads nothing new, and the hubs still read everything.

use std::time::Duration;

use loop_atomjump::encryption::{MessageKey, is_encrypted};
use loop_proto::v1::{self, fact::Kind as Row};
use loop_raft_store::machine::level;
use prost::Message;
use rand::RngExt;

use super::{begin, lost_hubs::until, mixed::strikes, secs, strike};
use crate::world::{Failure, World, faults::Kind, operator::Order};

pub(super) fn rotation(world: &mut World) -> Result<(), Failure> {
    world.ledger.keep_states();
    world.tune(|tuning| tuning.replicas = 3);
    world.forbid_leaks_to(0..);
    begin(world)?;
    until(world, "the newest level", |world| world.ledger.settings().0 == level::KNOWN)?;
    world.add_whisperers(2);
    until(world, "a private message", |world| !encrypted_rows(world).is_empty())?;

    for (number, fault) in [(1, Kind::CrashLeader), (2, Kind::IsolateLeader)] {
        let stolen = key(world)?;
        let old_rows = encrypted_rows(world);
        let sleeper = world.rng.random_range(0..world.peers.len());
        world.crash_peer(sleeper, secs(20));

        // The fault comes before, while or after the command is committed.
        world.desk.order(Order::Rotate(number));
        let pause = Duration::from_millis(world.rng.random_range(0..150));
        world.run_for(pause)?;
        strike(world, fault, (1000, 4000), (100, 2000))?;
        until(world, "the rotation", |world| {
            let is_done = world.ledger.newest_state().secrets().rotations == u32::from(number);
            // An operator whose command has failed gives it again.
            if !is_done && world.desk.is_idle() {
                world.desk.order(Order::Rotate(number));
            }
            is_done
        })?;

        let own = key(world)?;
        if old_rows.into_iter().any(|mut row| own.decrypt(&mut row).is_err()) {
            return Err(Failure(
                "every private message stays readable: the hubs cannot decrypt an old one".into(),
            ));
        }

        let first_new = world.ledger.newest_state().ids().message;
        let new_rows = |world: &World| {
            Vec::from_iter(encrypted_rows(world).into_iter().filter(|row| u64::from(row.id) >= first_new))
        };
        until(world, "later private messages", |world| new_rows(world).len() >= 3)?;
        if new_rows(world).into_iter().any(|mut row| stolen.decrypt(&mut row).is_ok()) {
            return Err(Failure(
                "a stolen key reads nothing new: it decrypts a message from after the rotation".into(),
            ));
        }
    }
    strikes(world, &[Kind::CrashAllHubs, Kind::MoveForum, Kind::CrashPeer], 4)
}

fn key(world: &World) -> Result<MessageKey, Failure> {
    world.ledger.newest_state().message_key().cloned().ok_or_else(|| Failure("the hubs have no key".into()))
}

/// Returns the encrypted rows in the log, as peers get them.
fn encrypted_rows(world: &World) -> Vec<v1::MessageStored> {
    let state = world.ledger.newest_state();
    let facts = state.records_after(0).filter_map(|record| v1::Facts::decode(record.facts_for_peers()?).ok());
    let rows = facts.flat_map(|facts| facts.facts).filter_map(|fact| match fact.kind? {
        Row::MessageStored(row) => Some(row),
        _ => None,
    });
    rows.filter(is_encrypted).collect()
}
