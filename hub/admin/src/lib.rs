//! A client of the hubs' AdminService, and of their forums: asks each hub in turn, shows the admin token, and says what to do where it
//! fails.

mod admin;
mod backups;
mod configuration;
mod copies;
mod error;
mod forums;
mod local_hub;
mod moves;
mod previous_release;
mod problems;
mod questions;
mod reach;
mod rotation;

pub use admin::Admin;
pub use copies::CopyForm;
pub use copies::ForumCopy;
pub use error::{AdminError, Tried, usage_json};
pub use forums::Following;
pub use local_hub::{DEFAULT_HUB, credentials};
