//! What an operator must be told: whether this hub would serve a call now, how well the forums are kept, and what to do
//! about what is not well.
//!
//! Owns what this hub has seen of that. Soft state: every hub has its own, none of it is in the log, and nothing is
//! decided from it.

mod admission;
mod archive;
mod backups;
mod below;
mod census;
mod clock;
mod damage;
mod encryption;
mod facts;
mod files;
mod findings;
mod gate;
mod gauges;
mod grpc;
mod log_room;
mod memory;
mod overload;
mod own_problems;
mod peer_folders;
mod problems;
mod progress;
mod refused;
mod reminders;
mod repaired_files;
mod replication;
mod report;
mod scrubs;
mod seen;
mod stalls;
mod storage;
mod watch;

pub(crate) use backups::DRILL;
pub use findings::Report;
pub use repaired_files::WRITTEN_AGAIN;
pub use seen::{Beside, Health};
pub use watch::{PAUSE_FACTOR as WALK_PAUSE_FACTOR, PORTION as WALK_PORTION};
