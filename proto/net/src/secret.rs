//! Values that must not be printed.

use std::{alloc::System, fmt};

use argon2::{Algorithm, Argon2, Block, Params, Version};
use ring::hmac::{self, HMAC_SHA256};

/// What is derived is known to all hubs of a group, of all versions, so neither of these ever changes.
const KIB: u32 = 19_456;
const ROUNDS: u32 = 2;

/// A value that prints as stars.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// The value. What others show is compared by its fingerprint.
    pub fn expose(&self) -> &str {
        &self.0
    }

    /// A key that follows from it, another one for each purpose. Takes some 20 ms on purpose: strangers see what such keys make, and could
    /// try secrets that people think of until one of them makes the same.
    pub fn derive(&self, purpose: &[u8]) -> [u8; 32] {
        let params = Params::new(KIB, ROUNDS, 1, Some(32)).expect("these are within Argon2's bounds");
        // The system takes these 19 MiB back at once. The program's own allocator would keep them while it is idle.
        let mut blocks = Vec::with_capacity_in(params.block_count(), System);
        blocks.resize(params.block_count(), Block::default());
        let mut key = [0; 32];
        Argon2::new(Algorithm::Argon2id, Version::V0x13, params)
            .hash_password_into_with_memory(self.0.as_bytes(), purpose, &mut key, &mut blocks[..])
            .expect("a secret, and a purpose of eight bytes or more, can be hashed");
        key
    }

    /// [`Self::derive`]s a key for codes that only those can make, and know again, who know the secret.
    pub fn code_key(&self, purpose: &[u8]) -> hmac::Key {
        hmac::Key::new(HMAC_SHA256, &self.derive(purpose))
    }

    /// Whether it can be sent as a bearer token and is long enough for one.
    pub fn is_bearer(&self) -> bool {
        (16..=256).contains(&self.0.len()) && self.0.bytes().all(|byte| byte.is_ascii_graphic())
    }

    /// Returns whether it looks like the output of a random generator, and not like something that a person has thought of.
    pub fn looks_generated(&self) -> bool {
        const CHARS_MIN: usize = 32;
        const DISTINCT_MIN: usize = 10;
        self.0.len() >= CHARS_MIN
            && self.0.bytes().collect::<std::collections::BTreeSet<_>>().len() >= DISTINCT_MIN
            && self.0.bytes().any(|byte| byte.is_ascii_digit() || byte.is_ascii_uppercase())
    }
}

impl From<String> for Secret {
    fn from(secret: String) -> Self {
        Self(secret)
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("***")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_that_people_think_of_do_not_look_generated() {
        let looks_generated = |secret: &str| Secret::from(secret.to_owned()).looks_generated();
        assert!(looks_generated("9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"));
        assert!(looks_generated("n4bQgYhMfWWaL+qgxVrQFaO/TxsrC4Is0V1sFbDwCgg="));
        for weak in ["Our-secret-of-2026", "correct-horse-battery-staple-for-the-hubs", &"1234".repeat(16)] {
            assert!(!looks_generated(weak), "{weak}");
        }
    }
}
