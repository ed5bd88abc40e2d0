//! The hubs' Raft group: its members, its log and the state that the log leads to.
//!
//! Knows nothing of peers or browsers. Other wings read and propose through [`log::AgreedLog`].

pub mod config;
pub mod duties;
pub mod environment;
pub mod group;
pub mod log;
pub mod membership;
pub mod raft;
pub mod rotation;
