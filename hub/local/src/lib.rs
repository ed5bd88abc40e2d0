//! A whole system on one machine, as real processes: hubs and peers that talk over loopback.
//!
//! Owns which processes there are, with which flags, where they keep data and logs, when they count as ready and how
//! they stop. Used by `loop-local`, by tests that kill processes, and by the load driver.
//! Never knows what the processes say to one another.

mod cluster;
mod config;
mod database;
mod distance;
mod error;
mod files;
mod format;
mod guard;
mod launch;
mod layout;
mod migration;
mod ports;
mod process;
mod proxy;
mod ready;
mod replace;
mod trouble;

pub use cluster::{LocalCluster, Member, Who};
pub use config::{LocalConfig, Port, programs_folder};
pub use database::LocalDatabase;
pub use error::LocalError;
pub use format::needs_migration;
pub use launch::Launch;
pub use ports::free as free_ports;
pub use process::{Signal, Stopped};
pub use proxy::{DelayProxy, LinkProfile};
pub use trouble::{NotRunning, Trouble, WayBack};
