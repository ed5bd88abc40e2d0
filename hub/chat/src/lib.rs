//! What visitors do: reading, writing, searching and watching forums, accounts, sites, mail and uploads.
//!
//! Takes validated calls, so it knows nothing of HTTP.

pub mod accounts;
pub mod applied;
pub mod calls;
pub mod config;
pub mod mail;
pub mod screening;
pub mod sites;
pub mod uploads;
pub mod windows;
