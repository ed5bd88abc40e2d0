//! Decides whether a write is published, held or refused, before it enters the log. Reads the state, and changes nothing.

mod challenge;
pub mod filters;
pub mod origins;
mod policy;
mod pressure;
mod verdict;
mod words;

pub use pressure::Pressure;
pub(crate) use verdict::screen_revision;
pub use verdict::{Hold, Screening, Verdict, address_hash, scope_of};

/// Longest name of a site's forum. Hubs store these.
pub const FORUM_NAME_BYTES_MAX: usize = 1024;
