//! Serves the requests of `sites.proto`, for every way in.

mod context;
mod inbox;
mod moderation;
mod ownership;
mod purge;
mod service;
mod settings;
mod token;
mod visitors;

pub use service::Sites;
