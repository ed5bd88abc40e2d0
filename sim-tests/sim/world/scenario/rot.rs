//! Rows rot on peers' disks.

use std::collections::BTreeSet;

use loop_proto::time::millis;
use rusqlite::Connection;

use super::{begin, secs};
use crate::world::{Failure, Pace, Shape, World, hosts::EPOCH_MS};

const HOUR_MS: u64 = 3_600_000;
/// The hubs check each forum in one of so many hours.
const TURNS: u64 = 167;

pub(super) fn shape(_seed: u64) -> Shape {
    Shape { hubs: 3, peers: 2, forums: 1, visitors: 0, pace: Pace::COARSE }
}

/// Each of two copies has another bad row, so whichever seeds a third one passes damage on. Later a row rots that nobody reads.
pub(super) fn rot(world: &mut World) -> Result<(), Failure> {
    world.tune(|tuning| (tuning.replicas, tuning.peer_probation_s, tuning.copy_grace_s) = (3, 0, 5));
    begin(world)?;
    world.run_until("fingerprints", secs(90), |world| {
        world.ledger.is_drafting().then_some(()).ok_or("an old level".into())
    })?;
    world.add_writer(10);
    let forum = confirmed_copies(world, 2, 10)?;
    let ids = Vec::from_iter(world.ledger.messages_at(forum, u64::MAX));
    world.rot_row(0, ids[2])?;
    world.rot_row(1, ids[7])?;

    let newcomer = world.newcomer();
    confirmed_copies(world, 3, 10)?;
    let confirmed_at = world.ledger.newest();
    world.run_until("the new copy has caught up", secs(60), |world| {
        world.has_all_of(newcomer, confirmed_at)
    })?;
    if let Some(id) = world.rotten_rows(newcomer)?.first() {
        return Err(Failure(format!("a bad copy never spreads: a confirmed new copy has the bad row {id}")));
    }
    healed(world, 120)?;

    world.rot_row(usize::try_from(world.seed % 3).expect("small"), ids[4])?;
    // The forum's hour begins at once, instead of within a week.
    let now_ms = EPOCH_MS + millis(world.elapsed());
    let hour = (now_ms / HOUR_MS + 1..)
        .find(|hour| hour % TURNS == u64::from(forum) % TURNS)
        .expect("within a week");
    let ahead_ms = i64::try_from(hour * HOUR_MS - now_ms).expect("within a week");
    world.hubs.iter().for_each(|hub| hub.machine.set_clock(ahead_ms));
    healed(world, 700)?;
    world.add_visitors(1);
    world.run_for(secs(5))?;
    world.settle()
}

/// Waits until the only forum has so many confirmed copies and messages. Returns its id.
fn confirmed_copies(world: &mut World, copies: usize, messages: usize) -> Result<u32, Failure> {
    let mut found = 0;
    world.run_until("confirmed copies", secs(300), |world| {
        let (forum, held) = world.ledger.assignments().pop_first().ok_or("no forum")?;
        found = forum;
        let is_whole = world.ledger.messages_at(forum, u64::MAX).len() == messages
            && world.live_copies(forum).len() == copies;
        (is_whole && held.unconfirmed.is_empty()).then_some(()).ok_or(format!("{held:?}"))
    })?;
    Ok(found)
}

fn healed(world: &mut World, within_s: u64) -> Result<(), Failure> {
    let mut bad = BTreeSet::new();
    for _ in 0..within_s / 5 {
        world.run_for(secs(5))?;
        bad.clear();
        for peer in 0..world.peers.len() {
            bad.extend(world.rotten_rows(peer)?.into_iter().map(|id| (peer, id)));
        }
        if bad.is_empty() {
            return Ok(());
        }
    }
    Err(Failure(format!(
        "a bad copy is replaced while a good one is reachable: peers and rows {bad:?} are still bad"
    )))
}

impl World {
    fn database(&self, peer: usize) -> Result<Connection, Failure> {
        Connection::open(self.peers[peer].folder.join("loop.sqlite3"))
            .map_err(|error| Failure(error.to_string()))
    }

    fn rot_row(&mut self, peer: usize, id: u64) -> Result<(), Failure> {
        self.trace.tell("fault", &format!("{}: the row of message {id} has changed", self.peer_name(peer)));
        self.rotten.insert(peer);
        let sql =
            format!("UPDATE tbl_ssshout SET var_shouted_processed = 'rotten' WHERE int_ssshout_id = {id}");
        match self.database(peer)?.execute(&sql, []) {
            Ok(1) => Ok(()),
            other => Err(Failure(format!("the row did not rot: {other:?}"))),
        }
    }

    fn rotten_rows(&self, peer: usize) -> Result<Vec<u32>, Failure> {
        let sql = "SELECT int_ssshout_id FROM tbl_ssshout WHERE var_shouted_processed = 'rotten'";
        let ids = self
            .database(peer)?
            .prepare(sql)
            .and_then(|mut rows| rows.query_map([], |row| row.get(0))?.collect());
        ids.map_err(|error| Failure(error.to_string()))
    }
}
