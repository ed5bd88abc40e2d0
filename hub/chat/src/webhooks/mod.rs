//! Sends the events in sites' outboxes to their webhooks, as the Standard Webhooks specification describes, and to the push
//! services of their teams' devices, which are called in the same way.
//!
//! The leader sends them. An event leaves the outbox after its receiver has taken it, so it arrives at least once, and always with the same id.

mod addresses;
mod client;
mod deliveries;
mod duty;
mod health;
mod payload;
mod providers;
mod schedule;
mod sender;
mod text;

pub(crate) use addresses::{UrlError, check_url};
pub(crate) use deliveries::{log_of, stalls_at_s};
pub use duty::run;
pub(crate) use payload::SECRET_PREFIX;
