//! Moves between an AtomJump server and this one, in both directions.

mod convert;
pub mod images;
mod losses;
pub mod move_in;
pub mod move_out;
mod rows_out;
