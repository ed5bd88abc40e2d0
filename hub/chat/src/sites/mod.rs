//! Serves the requests of `sites.proto`, for every way in.

mod bots;
mod confinement;
mod context;
mod conversations;
mod duties;
mod erasure;
mod export;
mod image_counts;
mod inbox;
pub(crate) mod inventory;
mod moderation;
mod notifications;
mod ownership;
mod personal_data;
mod purge;
mod redating;
mod retention;
mod rows;
mod service;
mod settings;
mod staff;
pub(crate) mod sweep;
mod takedown;
mod token;
mod visitors;
mod walk;
mod webhooks;

pub(crate) use context::{NO_SITE, actor, not_changed};
pub(crate) use conversations::conversation_id;
pub(crate) use inbox::{arrival, item_id};
pub use service::Sites;
pub(crate) use visitors::status_of;
