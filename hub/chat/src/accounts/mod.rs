//! Who somebody is: log-in, what the owner of a forum decides, and links in mails.
//!
//! Served by the hub that is asked. Passwords are compared here; neither the log nor a volunteer's machine ever sees one, nor what
//! it is compared with.

pub(crate) mod address;
mod by_mail;
mod claims;
mod contacts;
mod identity;
mod invited;
mod passwords;
mod refused;
mod service;
mod tries;
mod visit;
mod writers;

pub use crate::links::{Allows, Links};
pub use service::Accounts;
