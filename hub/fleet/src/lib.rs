//! The hub's side of the volunteers' machines: their connections, the copies that they hold, and the leader's duties towards them.
//!
//! Knows nothing of browsers. What it needs from the chat wing is a trait in [`hooks`].

pub mod breaches;
pub mod config;
pub mod content;
pub mod hooks;
pub mod hub_service;
pub mod identity;
pub mod integrity;
pub mod leader;
pub mod mesh;
pub mod peers;
pub mod placement;
pub mod transfer;
