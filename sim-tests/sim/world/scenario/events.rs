//! A reader follows events while everything goes wrong.

use super::{begin, mixed::strikes, secs};
use crate::world::{Failure, World, faults};

pub(super) fn events(world: &mut World) -> Result<(), Failure> {
    begin(world)?;
    world.run_until("edits", secs(60), |world| {
        world.ledger.is_drafting().then_some(()).ok_or("an old level".into())
    })?;
    let compared = world.add_follower();
    world.run_for(secs(15))?;
    world.add_visitors(1);
    strikes(world, &faults::ALL, 10)?;
    match *compared.lock() {
        0 => Err(Failure("the reader has never compared its list".into())),
        _ => Ok(()),
    }
}
