//! Forums for programs, over gRPC: bots, bridges, other front ends.
//!
//! What a program asks becomes what a browser asks, so that each rule is in one place. Owns gRPC's side of it: fields and their bounds,
//! statuses, streams.

mod asked;
mod door;
mod events;
mod following;
mod messages;
pub mod reflection;
mod service;
pub mod status;
#[cfg(test)]
mod tests;
pub mod web;

pub use asked::{Way, accept_forum_key};
pub use door::{Services, is_call, malformed, overloaded, unknown_service, unserved};
pub use service::{ForumRpc, ForumServer};
