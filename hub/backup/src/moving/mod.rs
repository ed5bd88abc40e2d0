//! Moves between an AtomJump server and this one, in both directions.

mod convert;
pub mod images;
pub mod move_in;
pub mod move_out;
mod rows_out;
