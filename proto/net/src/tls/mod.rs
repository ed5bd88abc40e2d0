//! TLS: how hubs prove that they belong to their group, how others recognise them, and how connections to a
//! hub's ports begin.
//!
//! A group has a certificate authority, whose key pair is derived from the group secret. So each hub creates
//! its own certificate when it starts, and nothing has to be distributed. It presents this certificate to its
//! clients and to the hubs it connects to. They know only the hash of the authority's public key
//! ([`GroupKey`]), and ignore names and dates.
//!
//! Certificates do not expire. They are never on a disk, so they can be stolen only together with the secret,
//! and an expiry would not help. But it would lock out machines whose clocks are a year off. A new secret
//! replaces all certificates.
//!
//! Does not know what is sent over a connection.

mod authority;
mod client;
mod files;
mod group_key;
mod hub;
mod plain_text;
mod provider;
mod self_made;
mod server;
mod trust;
mod web;

pub use authority::Authority;
pub use client::{Client, Insecure};
pub use files::{CertificateFiles, Https};
pub use group_key::{GroupKey, MARK, NoKey};
pub use hub::HubTls;
pub use plain_text::{PlainText, is_this_machine};
pub use web::Web;

#[cfg(test)]
mod tests;
