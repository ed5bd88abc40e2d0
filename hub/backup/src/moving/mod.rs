//! Moves between an AtomJump server and this one, in both directions.

pub mod changes;
mod convert;
pub mod images;
mod journal;
mod ledger;
mod losses;
pub mod move_in;
pub mod move_out;
mod rows_out;
pub mod site;
mod survey;
