//! A hub: receives requests, agrees on them with the other hubs, and lets peers execute them.
//!
//! Stores no history of forums. Each module may use only the modules above it in the table in
//! ARCHITECTURE.md.

pub mod config;
pub mod environment;

mod acme;
mod error;
mod group;
mod log;
mod mesh;
mod raft;

pub use health::{WALK_PAUSE_FACTOR, WALK_PORTION};
pub use mesh::news;
pub use projection::Projection;
pub use telemetry::SECONDS;
pub use uploads::helper;

mod accounts;
mod applied;
mod breaches;
mod calls;
mod content;
mod identity;
mod mail;
mod membership;
pub mod placement;
mod transfer;
mod uploads;
mod windows;

mod api;
pub mod doctor;
mod health;
pub mod leader;
mod peers;
mod projection;
pub mod run;
mod sizes;
mod telemetry;
