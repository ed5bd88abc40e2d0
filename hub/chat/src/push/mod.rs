//! Web Push: turns a notification into a request to a browser's push service (RFC 8030), which can read nothing of it.
//!
//! `ring` takes randomness only from the system, as it does for TLS. No decision depends on it.

mod contact;
mod encryption;
mod notice;
mod plain_text;
mod request;
mod vapid;

pub(crate) use contact::{PREPARE_EVENT, contact, public_https};
pub(crate) use request::{Push, decode_keys, request};
pub(crate) use vapid::{Tokens, new_key, public_key};
