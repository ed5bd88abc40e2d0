//! Sends the events in sites' outboxes to their webhooks, as the Standard Webhooks specification describes.
//!
//! The leader sends them. An event leaves the outbox after its receiver has taken it, so it arrives at least once, and always with the same id.

mod addresses;
mod client;
mod deliveries;
mod payload;
mod sender;

pub(crate) use addresses::check_url;
pub(crate) use deliveries::log_of;
pub(crate) use payload::SECRET_PREFIX;
pub use sender::run;
