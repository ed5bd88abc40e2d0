//! A hub: executes requests, agrees on them with the other hubs, and stores forums on peers.
//!
//! This crate holds the configuration and assembles the wings, which are crates of their own (see ARCHITECTURE.md).

mod advice;
mod api;
pub mod config;
pub mod doctor;
mod error;
pub mod placement;
pub mod recovery;
pub mod run;
mod telemetry;

pub use loop_hub_chat::uploads::helper;
pub use loop_hub_consensus::environment;
pub use loop_hub_fleet::{leader, mesh::news};
pub use loop_hub_ops::health::{WALK_PAUSE_FACTOR, WALK_PORTION};
pub use telemetry::SECONDS;
