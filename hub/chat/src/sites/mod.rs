//! Serves the requests of `sites.proto`, for every way in.

mod bots;
mod context;
mod duties;
mod erasure;
mod inbox;
mod moderation;
mod ownership;
mod personal_data;
mod purge;
mod redating;
mod retention;
mod service;
mod settings;
mod takedown;
mod token;
mod visitors;
mod walk;

pub(crate) use context::actor;
pub use service::Sites;
