//! One client call each, from request to answer. The way of a write begins in `submit.rs`.

mod deletions;
mod descriptions;
mod download;
mod download_files;
pub mod downloads;
mod drafts;
pub mod limits;
mod message_pages;
mod messages;
mod opening;
mod owners;
mod parts;
mod plugins;
mod posts;
mod private_posts;
mod programs;
mod read;
mod read_only;
mod readers;
mod recipients;
mod refused;
mod repeats;
mod revisions;
mod route;
mod screen;
mod search;
mod spreadsheet;
mod submit;
mod typing;
mod unread;
pub mod waiters;
mod write;

pub(crate) use deletions::actor;
pub(crate) use descriptions::Origin;
pub use parts::Calls;
pub use plugins::Plugins;
pub use readers::Readers;
pub use refused::not_agreed;
pub(crate) use refused::not_changed;
pub use search::search_turns;
pub(crate) use search::{has_encrypted_rows, trusted_for_search};
pub(crate) use write::Committed;
pub use write::WAITING_MAX;

/// Browsers that watch forums.
pub mod watchers {
    pub use crate::watchers::{Place, Watchers};
}
