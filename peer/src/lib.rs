//! A volunteer's machine: holds the forums assigned to it and executes their requests.
//!
//! Never knows Raft, nor other peers. Dials out to a hub, never in.

pub mod config;
pub mod contribution;
mod doctor;
mod error;
pub mod folder_size;
mod hubs_key;
pub mod identity;
pub mod image;
pub mod io;
pub mod limits;
pub mod php_place;
pub mod quiet_hours;
mod run;
pub mod said;
mod serve;
pub mod standing;
mod traffic;
mod web_folder;

pub mod backend;
pub mod replica;
mod session;
pub mod signing_key;

pub use doctor::examine;
pub use error::PeerError;
pub use loop_peer_store::{message_keys, saved_forums, zone};
pub use run::run;
pub use serve::{serve, serve_anchor};
pub use session::set_archive_aside;
