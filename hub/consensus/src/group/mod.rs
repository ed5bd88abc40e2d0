//! The hubs that form a group: who they are, how to reach them, and when this one last heard what they have agreed.

mod clock;
mod digests;
mod disk;
pub(crate) mod duties;
mod freshness;
mod greeting;
mod hubs;
mod memory;
mod others;
pub(crate) mod secrets;
pub mod topology;

pub use clock::{Stamps, is_off};
pub use disk::{Disk, Shortage};
pub use freshness::Freshness;
pub use greeting::{Greet, HubDoor, OwnLog};
pub use hubs::{Group, HubChannel};
pub use memory::{MemoryPressure, Pressure};
pub use others::{Other, Standing};
pub use topology::LinkMatrix;
