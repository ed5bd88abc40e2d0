//! The format of the encrypted archive on peers, and how a server is rebuilt from it. `docs/design/archive.md` describes both.
//!
//! A *piece* is a compressed and encrypted chunk, named by its hash. A *blob* is a list of pieces. The *head* leads to the blobs of
//! one *generation*: a snapshot with forums and files, and the segments of the Raft log since. This crate does not know how pieces
//! travel, or when they are written.

mod blob;
mod borrowing;
mod cipher;
mod error;
mod generation;
mod key;
mod rebuild;
mod selection;
mod states;
mod store;
mod verify;

pub use blob::BlobWriter;
pub use borrowing::Lacking;
pub use cipher::{Cipher, Piece};
pub use error::Error;
pub use generation::Generation;
pub use generation::has_kept;
pub use key::{KeyError, RecoveryKey};
pub use rebuild::{Rebuilt, mark_of};
pub use selection::Item;
pub use selection::files_of;
pub use store::{Folder, Store};
pub use verify::{Verified, verify};

/// A copy counts as current for so long after it last had every write. An election or a peer's restart takes less.
pub const CURRENT_FOR: std::time::Duration = std::time::Duration::from_secs(15);
