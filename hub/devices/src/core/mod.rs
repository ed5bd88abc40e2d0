//! What a directory of devices is, purely: no waiting, clock, chance or sockets.

mod absent;
mod directory;
mod pace;

pub(crate) use absent::Absent;
pub use directory::{Directory, Limits, Refused};
pub use loop_device_proto::core::*;
pub use pace::Pace;
