//! Forums for programs, over gRPC: bots, bridges, other front ends.
//!
//! A program's request becomes the same call or write as a browser's, so that each rule is in one place. This module owns gRPC's side:
//! fields and their bounds, statuses, streams.

mod asked;
mod door;
mod events;
mod followers;
mod following;
pub(crate) mod health;
mod keys;
mod messages;
pub mod reflection;
mod service;
pub mod status;
#[cfg(test)]
mod tests;
pub mod web;
mod writes;

pub use asked::{Way, accept_forum_key};
pub use door::{Services, is_call, malformed, overloaded, unknown_service, unserved};
pub(crate) use door::{answer, goes_on, refusal};
pub(crate) use followers::{FOLLOWERS_MAX, Followers};
pub use service::{ForumRpc, ForumServer};
