//! Writes the archive to peers, and answers operators about it. `docs/design/archive.md` describes the method.
//!
//! The leader keeps no copy and no record of its own: it continues each peer's copy from the head that it finds there. So a slow or
//! lying peer holds up no other, and a new leader needs no handover.

mod capture;
mod holders;
mod items;
mod link;
mod newer_data;
mod requests;
mod supervisor;
mod upload;
mod writer;

pub use newer_data::watch_newer_data;
pub(super) use requests::{manage, recovery_key};
pub use supervisor::run_archive;
