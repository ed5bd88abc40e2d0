//! One client call each, from request to answer.

mod bookmarks;
mod describe;
mod desks;
mod download;
pub mod downloads;
mod drafts;
mod events;
pub(crate) mod fan_out;
mod journal;
pub mod limits;
mod messages;
mod parts;
mod plugins;
mod programs;
mod read;
mod readers;
mod refused;
mod revisions;
mod screen;
mod search;
mod site_events;
mod spreadsheet;
mod unread;
pub mod waiters;
mod watch;
pub mod watchers;
mod write;

pub(crate) use describe::Describer;
pub(crate) use desks::own_forum;
pub use parts::Calls;
pub use plugins::Plugins;
pub use readers::Readers;
pub use refused::not_agreed;
pub use search::search_turns;
pub(crate) use write::Committed;
pub use write::WAITING_MAX;
