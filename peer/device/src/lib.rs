//! A device of one academic: papers and talks stay on the owner's machine, and colleagues get them from there. Hubs only introduce devices
//! to one another.
//!
//! Owns its folder, its page and what devices say to one another. Never knows forums, nor how hubs agree.

mod answers;
mod blocks;
mod calls;
mod circle;
pub mod config;
mod courier;
mod device;
mod dials;
mod direct_calls;
mod door;
mod downloads;
mod elections;
mod environment;
mod hubs;
mod keys;
mod library;
mod memory;
mod names;
mod page;
pub mod passphrase;
pub mod pdf;
mod pieces;
mod presence;
mod private;
mod profile;
mod pulse;
mod reach;
mod room;
mod run;
mod sealing;
mod sockets;
mod store;
mod strangers;
mod talk;
#[cfg(test)]
mod tests;
mod vault;

pub use run::{RunError, run};
