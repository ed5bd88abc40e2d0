//! The two names of a browser session: its secret, and the key derived from it.
//!
//! Only the browser and the HTTP edge see the secret. The log, peers and operators know the key. Both are text of the
//! same form on the wire, so each has its own type, and neither converts to a string implicitly or prints.

use std::fmt;

use sha2::{Digest, Sha256};

use crate::ids::{SESSION_ID_MAX, is_session_id};

/// Leading characters that a key shares with its secret. AtomJump derives a visitor's public address from them.
pub const SHOWN_LEN: usize = 3;

/// One of the 32 characters of PHP's session ids, chosen by the low five bits.
pub fn php_character(byte: u8) -> u8 {
    b"0123456789abcdefghijklmnopqrstuv"[usize::from(byte & 31)]
}

/// The id that a browser presents. It grants full authority over the user. Empty if there is no session.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct SessionSecret<'a>(&'a str);

impl<'a> SessionSecret<'a> {
    /// Wraps an id that came from a browser, or was minted for one.
    pub const fn new(id: &'a str) -> Self {
        Self(id)
    }

    /// The text, to send to the browser that owns it.
    pub const fn expose(self) -> &'a str {
        self.0
    }

    /// Whether there is no session.
    pub const fn is_empty(self) -> bool {
        self.0.is_empty()
    }

    /// The public prefix followed by a hash of the whole secret. `None` if the prefix is empty or malformed.
    pub fn key(self) -> Option<SessionKey> {
        let shown = self.0.get(..self.0.len().min(SHOWN_LEN))?;
        let mut key = SessionKey::parse(shown)?;
        let hash = Sha256::new().chain_update(b"session:").chain_update(self.0).finalize();
        for (character, byte) in key.padded[shown.len()..].iter_mut().zip(hash) {
            *character = php_character(byte);
        }
        Some(key)
    }
}

/// The key of a session id, as wire messages carry it; empty if there is no session.
pub fn key_of(id: &str) -> String {
    SessionSecret::new(id).key().map_or_else(String::new, |key| key.as_str().to_owned())
}

/// The name of a session in the log and on peers, where its fields are called `session_id`: 1 to 32 of `[A-Za-z0-9,-]`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct SessionKey {
    // Padded with zeros, which no key contains: inline, so that look-ups allocate nothing.
    padded: [u8; SESSION_ID_MAX],
}

impl SessionKey {
    /// Reads a key that was stored or transmitted. `None` unless it is 1 to 32 of the allowed characters.
    pub fn parse(key: &str) -> Option<Self> {
        if !is_session_id(key.as_bytes()) {
            return None;
        }
        let mut padded = [0; SESSION_ID_MAX];
        padded[..key.len()].copy_from_slice(key.as_bytes());
        Some(Self { padded })
    }

    /// The key and zeros after it.
    pub const fn padded(&self) -> &[u8; SESSION_ID_MAX] {
        &self.padded
    }

    /// The key as it is stored and transmitted.
    pub fn as_str(&self) -> &str {
        let len = self.padded.iter().position(|byte| *byte == 0).unwrap_or(SESSION_ID_MAX);
        std::str::from_utf8(&self.padded[..len]).expect("a session key is ASCII")
    }
}

impl fmt::Debug for SessionKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("session …")
    }
}

/// A client's idempotency key, bound to its session. Only that client can make it again, so secrets can be derived from it.
#[derive(Clone, Copy)]
pub struct IdempotencyKey([u8; 32]);

impl IdempotencyKey {
    /// The key as a client has sent it in a session.
    pub fn new(session: SessionSecret<'_>, key: &[u8]) -> Self {
        // No session id has a colon.
        Self(Sha256::digest([b"idempotency:", session.0.as_bytes(), b":", key].concat()).into())
    }

    /// Bytes that only this key, purpose and data give.
    pub fn derive(self, purpose: &str, data: &[u8]) -> [u8; 16] {
        let hash =
            Sha256::new().chain_update(self.0).chain_update(purpose).chain_update(":").chain_update(data);
        *hash.finalize().first_chunk().expect("SHA-256 has 32 bytes")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_1_to_32_of_phps_characters_and_never_prints() {
        let key = SessionKey::parse("0abcdefghij,-KLMNOPQRSTUVWXYZ019").unwrap();
        assert_eq!(key.as_str(), "0abcdefghij,-KLMNOPQRSTUVWXYZ019");
        assert_eq!(format!("{key:?}"), "session …");
        let too_long = "a".repeat(33);
        for bad in ["", "a b", "é", "a\0", "../x", too_long.as_str()] {
            assert_eq!(SessionKey::parse(bad), None);
        }
        assert_eq!(["", "a b", "éé"].map(|bad| SessionSecret::new(bad).key()), [None; 3]);
    }
}
