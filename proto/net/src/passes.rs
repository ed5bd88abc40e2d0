//! What whoever has shown a secret is given, to show it in the secret's place for a while.
//!
//! Nothing is kept of a pass. It says itself until when it holds, and behind that stands a code that only those can make who know the
//! secret: so it is good with each of them, and no longer when the secret is changed. Never prints either.

use std::sync::OnceLock;

use data_encoding::HEXLOWER;
use ring::hmac;

use crate::secret::Secret;

/// What the key is for. Whoever has a pass can try secrets until one makes its code, so the key is one that takes long to make.
const PURPOSE: &[u8] = b"loop-server-p2p, passes";
/// How long what is said before the code is, bytes.
const UNTIL_BYTES: usize = 8;

/// Makes passes, and knows them again.
pub struct Passes {
    secret: Secret,
    key: OnceLock<hmac::Key>,
}

impl Passes {
    /// In place of `secret`.
    pub fn of(secret: Secret) -> Self {
        Self { secret, key: OnceLock::new() }
    }

    /// One that holds until then, in Unix seconds.
    pub fn make(&self, until: u64) -> Secret {
        self.make_with(until, [])
    }

    /// Makes one that also carries a `note`, which its holder can read and cannot change.
    pub fn make_with<const BYTES: usize>(&self, until: u64, note: [u8; BYTES]) -> Secret {
        let said = [&until.to_be_bytes()[..], &note].concat();
        let code = hmac::sign(self.key(), &said);
        Secret::from(HEXLOWER.encode(&[&said, code.as_ref()].concat()))
    }

    /// Whether this is one, and still holds `now`, in Unix seconds.
    pub fn know(&self, shown: &[u8], now: u64) -> bool {
        self.read::<0>(shown, now).is_some()
    }

    /// Returns the end and the note of a pass that still holds.
    pub fn read<const BYTES: usize>(&self, shown: &[u8], now: u64) -> Option<(u64, [u8; BYTES])> {
        let bytes = HEXLOWER.decode(shown).ok()?;
        let (said, code) = bytes.split_at_checked(UNTIL_BYTES + BYTES)?;
        let until = u64::from_be_bytes(*said.first_chunk()?);
        let note = *said.last_chunk()?;
        (now < until && hmac::verify(self.key(), said, code).is_ok()).then_some((until, note))
    }

    /// Takes some 20 ms, once.
    fn key(&self) -> &hmac::Key {
        self.key.get_or_init(|| self.secret.code_key(PURPOSE))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pass_holds_for_its_time_with_everybody_who_knows_the_secret_and_with_nobody_else() {
        let [here, there, elsewhere] =
            ["token", "token", "another"].map(|secret| Passes::of(secret.to_owned().into()));
        let pass = here.make(1000);
        let pass = pass.expose().as_bytes();
        assert!(there.know(pass, 0) && there.know(pass, 999) && !there.know(pass, 1000));
        assert!(!elsewhere.know(pass, 0));
        for at in 0..pass.len() {
            let mut changed = pass.to_vec();
            changed[at] = if changed[at] == b'1' { b'2' } else { b'1' };
            assert!(!here.know(&changed, 0), "{at}");
            assert!(!here.know(&pass[..at], 0), "the first {at} of it");
        }
    }
}
