//! What visitors do: reading, writing, searching and watching forums, accounts, sites, mail, webhooks and uploads.
//!
//! Takes validated calls, so it knows nothing of HTTP.

mod access;
pub mod accounts;
pub mod applied;
pub mod calls;
pub mod config;
mod describe;
mod erasure;
mod events;
mod inbox_items;
mod links;
pub mod mail;
mod outbox;
mod push;
pub mod screening;
pub mod settings;
pub mod sites;
#[cfg(test)]
mod test_site;
pub mod uploads;
mod watchers;
pub mod webhooks;
pub mod windows;
