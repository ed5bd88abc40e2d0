//! What a directory of devices is, purely: no waiting, clock, chance or sockets.

mod absent;
mod directory;
mod pace;

pub(crate) use absent::{Absent, PAPERS_MAX as ABSENT_PAPERS_MAX, Stored};
pub use directory::{Directory, Limits, Refused};
pub use loop_device_proto::core::*;
pub use pace::Pace;
