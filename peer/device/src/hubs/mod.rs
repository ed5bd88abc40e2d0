//! The hubs a device is registered at, each over one WebSocket that the device dials: what their directories show, and the way through
//! them to devices that cannot be reached directly.
//!
//! Hubs know nothing of one another's devices. Each says which others there are in its group, and a device registers at all of them: so
//! whoever knows one finds everybody, and a device is there for others as long as one hub is.

mod all;
mod dial;
mod direct;
mod invitation;
mod link;
mod seen;

pub use all::{HUBS_MAX, Hubs, Relayed};
pub use dial::hub_address;
pub use link::{join, run};
pub use seen::Listed;
