//! Writes the archive to peers, which is a duty of the leader. `docs/design/archive.md` describes the method.
//!
//! The leader keeps no copy and no record of its own: it continues each peer's copy from the head that it finds there. So a slow or
//! lying peer holds up no other, and a new leader needs no handover. This module knows nothing of the operators' service.

mod capture;
mod context;
mod earlier;
mod former_keys;
mod holders;
mod items;
mod link;
mod supervisor;
mod upload;
mod writer;

pub use context::ArchiveContext;
pub use former_keys::open_with_former_key;
pub use link::Link;
pub use supervisor::{chosen, new_copy, run};
