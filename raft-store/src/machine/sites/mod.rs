//! Sites and all that belongs to them, in one table: settings, forums, members, bans, the inbox and the log.
//!
//! One table means that limits, expiry, snapshots and backups treat all kinds alike.

mod entry;
mod extras;
mod queue;
mod table;

pub use entry::{Entry, Key, Kind, Value};
pub use extras::Extras;
pub use queue::{Destination, Queue};
pub use table::{SiteRole, Sites};

/// The most push subscriptions of one user in a site. `apply` enforces it, so another value needs a new feature level.
pub const DEVICES_MAX: usize = 5;
