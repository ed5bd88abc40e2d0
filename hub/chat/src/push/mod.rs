//! Web Push: turns a notification into a request to a browser's push service (RFC 8030), which can read nothing of it.
//!
//! `ring` takes randomness only from the system, as it does for TLS. No decision depends on it.

mod encryption;
mod notice;
mod request;
mod vapid;

pub(crate) use request::{Push, decode_keys, request};
pub(crate) use vapid::{new_key, public_key};
