//! Clocks that are wrong by hours or years destroy nothing.

use loop_proto::time::millis;
use rand::{RngExt, seq::IndexedRandom};

use super::{begin, secs, strike};
use crate::world::{Failure, World, faults::Kind, hosts::EPOCH_MS, operator::Order};

const HOUR_MS: i64 = 3_600_000;
const YEAR_MS: i64 = 365 * 24 * HOUR_MS;
const ERRORS_MS: [i64; 5] = [2 * HOUR_MS, YEAR_MS, 20 * YEAR_MS, -2 * HOUR_MS, -20 * YEAR_MS];

/// Some or all clocks jump, while the hubs run or are off, and are then set right. At last the hubs are really off for two hours.
pub(super) fn wrong_clocks(world: &mut World) -> Result<(), Failure> {
    begin(world)?;
    world.run_until("sites", secs(30), |world| {
        world.ledger.is_drafting().then_some(()).ok_or("an old level".into())
    })?;
    let keeper = world.add_keeper();
    world.run_until("a site", secs(60), |_| {
        keeper.lock().shown.first().map(drop).ok_or("no message".into())
    })?;
    for round in 0..6 {
        // The first round always has the jump that would erase everything.
        let (wrong, error_ms) = match round {
            0 => (world.hubs.len(), YEAR_MS),
            _ => (
                world.rng.random_range(1..=world.hubs.len()),
                *ERRORS_MS.choose(&mut world.rng).expect("five"),
            ),
        };
        set_clocks(world, wrong, error_ms)?;
        world.run_for(secs(6))?;
        if round == 5 || world.rng.random_bool(0.6) {
            set_clocks(world, world.hubs.len(), 0)?;
            world.run_for(secs(3))?;
        }
    }
    world.run_until("true dates, in the order of writing", secs(60), |world| {
        let (shown, now_s) = (keeper.lock().shown.clone(), (EPOCH_MS + millis(world.elapsed())) / 1000);
        let is_true = shown.is_sorted_by(|one, next| one > next) && (now_s - 5..=now_s).contains(&shown[0].1);
        is_true.then_some(()).ok_or(format!("it is {now_s}: {shown:?}"))
    })?;

    keeper.lock().is_paused = true;
    world.run_for(secs(15))?;
    set_clocks(world, world.hubs.len(), 2 * HOUR_MS)?;
    world.run_for(secs(10))?;
    let before: Vec<_> = keeper.lock().shown.clone();
    keeper.lock().may_expire = true;
    world.desk.order(Order::ConfirmClock);
    world.run_until("expired once the time is confirmed", secs(60), |_| {
        let keeper = keeper.lock();
        let left = keeper.shown.iter().filter(|message| before.contains(message)).count();
        (left == 0 && keeper.is_unbanned).then_some(()).ok_or(format!("{left} messages are left"))
    })?;
    world.add_visitors(1);
    world.run_for(secs(5))?;
    world.settle()
}

/// Sets the first `count` clocks, half of the time while the hubs are off.
fn set_clocks(world: &mut World, count: usize, error_ms: i64) -> Result<(), Failure> {
    let are_off = world.rng.random_bool(0.5);
    if are_off {
        strike(world, Kind::CrashAllHubs, (500, 2000), (100, 200))?;
    }
    world.trace.tell("fault", &format!("{count} clocks are {error_ms} ms ahead"));
    world.hubs.iter().take(count).for_each(|hub| hub.machine.set_clock(error_ms));
    world.run_for(secs(if are_off { 4 } else { 0 }))
}
