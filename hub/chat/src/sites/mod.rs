//! Serves the requests of `sites.proto`, for every way in.

mod bots;
mod confinement;
mod context;
mod conversations;
mod export;
mod forums;
mod inbox;
mod invitations;
mod members;
mod moderation;
pub(crate) mod new_owner;
mod notifications;
mod ownership;
mod personal_data;
mod prefixes;
mod push;
mod receipts;
pub(crate) mod resumed_search;
mod retention;
mod search;
mod service;
mod settings;
mod sign_on;
mod sockets;
mod staff;
mod subscribers;
pub(crate) mod succession;
mod takedown;
mod token;
mod visitors;
mod webhooks;
mod welcome;

pub(crate) use context::NO_SITE;
pub use service::Sites;
pub use sockets::socket_rules;
pub(crate) use visitors::status_of;
