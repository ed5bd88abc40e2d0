//! The console of a volunteer's virtual machine: asks for a join string, then tells how the peer is doing.
//!
//! Never speaks to a hub: the peer does. Never runs where no image put it.

mod decision;
pub mod frame;
pub mod join;
mod keyboard;
pub mod line;
pub mod machine;
pub mod proc;
pub mod questions;
pub mod screen;
pub mod seed;
pub mod settings;
pub mod stage;
mod status;
