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
mod rows;
mod service;
mod settings;
mod takedown;
mod token;
mod visitors;
mod walk;

pub(crate) use context::{NO_SITE, actor};
pub(crate) use inbox::{arrival, item_id};
pub use service::Sites;
pub(crate) use visitors::status_of;
