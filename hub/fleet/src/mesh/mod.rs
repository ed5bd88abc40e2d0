//! What the hubs of a group tell one another beside the log: who is connected where, how busy it is, peers' rows and digests.
//!
//! Soft state: never replicated, and made again after a restart. Only decisions taken from it are proposed.

mod anchor_return;
mod archive_only;
mod aside;
pub mod audits;
pub mod company;
pub mod connection;
pub mod hub_problems;
mod keep;
mod links;
pub mod machines;
mod meetings;
mod missing_files;
pub mod news;
pub(crate) mod pace;
mod parts;
pub mod presence;
mod process;
pub mod refused;
pub mod renewals;
pub mod rows;
mod serve;
mod tell_realtime;
mod tell_traffic;
#[cfg(any(test, feature = "test-util"))]
pub mod test_util;
pub mod traffic;
mod ways;
pub(crate) mod witnesses;

pub use keep::LinkKeeper;
pub use parts::Mesh;
pub use serve::{ARCHIVE_WITHIN, LinkService};
pub use tell_traffic::tell_traffic;
