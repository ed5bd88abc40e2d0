//! The directory of academics' devices: which are there, what papers they hold, and a bounded relay between those that cannot reach
//! one another.
//!
//! Owns the directory's rules (`core`, purely) and the door at `/devices`. Never knows
//! what devices tell one another: that is sealed. Each device says again what it holds whenever it comes, so the hub stores
//! that only for those that stay away.
//! A [`Registry`] knows who is banned, and who belongs to the closed circle, which has a directory of its own.

pub mod core;
mod door;
mod links;
mod roster;

pub use door::{Door, Group, Random, Registry, Settings};
pub use loop_device_proto::{addresses, circle, name_of_32_bytes, wire};
