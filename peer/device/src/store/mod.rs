//! What a device must not forget, in one SQLite file: whose it is, its papers, its conversations. Whatever a function here has changed is
//! on the disk when it returns.
//!
//! Calls are short, and made where they are needed: one person's device has few of them.

mod database;
mod error;
mod history;
mod rooms;
mod things;
mod upgrade;

pub use database::Store;
pub use error::StoreError;
pub use history::Arrived;
pub use things::Kind;
