//! Sites and all that belongs to them, in one table: settings, forums, members, bans, the inbox and the log.
//!
//! One table means that limits, expiry, snapshots and backups treat all kinds alike.

mod entry;
mod queue;
mod table;

pub use entry::{Entry, Key, Kind, Value};
pub use queue::{Destination, Queue};
pub use table::{SiteRole, Sites};
