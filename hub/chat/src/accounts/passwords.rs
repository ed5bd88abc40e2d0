//! Comparing passwords, which is slow on purpose: a few at a time, and beside the runtime's own threads.

use argon2::{
    ARGON2ID_IDENT, Argon2, Params, PasswordHasher, PasswordVerifier,
    password_hash::{self, phc::PasswordHash},
};
use loop_atomjump::{PASSWORD_BYTES_MAX, normalize, options::atomjumps_hashes};
use loop_hub_gateway::CallError;
use loop_net::io::Io;
use loop_proto::overload::Resource;
use loop_raft_store::log_store::Sink;
use tokio::sync::Semaphore;

/// How many are computed at once, each with 19 MiB of memory and some 20 ms of a processor.
const AT_ONCE: usize = 2;
/// How many may wait for that.
const WAITING_MAX: usize = 64;
/// Fewest characters of a new password of an account. Those that are shorter, from before, still count.
const PASSWORD_CHARS_MIN: usize = 8;

/// What a hash begins with that was made of AtomJump's, and not of the password.
const OF_ATOMJUMPS: &str = "atomjump:";

/// Makes hashes of passwords, and compares.
pub(super) struct Passwords {
    io: Io,
    work: Sink,
    /// Of new hashes. Each hash says its own.
    cost: Params,
    running: Semaphore,
    waiting: Semaphore,
}

impl Passwords {
    /// Chance is `io`'s; `work` says whether there are threads.
    pub fn new(io: Io, work: Sink) -> Self {
        let (running, waiting) = (Semaphore::new(AT_ONCE), Semaphore::new(WAITING_MAX));
        Self { io, work, cost: Params::DEFAULT, running, waiting }
    }

    /// A new password: 16 letters and digits that nobody takes for one another, 80 bits of chance.
    pub fn invent(&self) -> String {
        const ALPHABET: &[u8; 32] = b"abcdefghijkmnpqrstuvwxyz23456789";
        let mut chance = [0; 16];
        self.io.fill_random(&mut chance);
        chance.iter().map(|byte| char::from(ALPHABET[usize::from(byte & 31)])).collect()
    }

    /// What the new password of an account will be compared with; `None`: it is too short or too long.
    pub async fn hash_for_account(&self, password: &str) -> Result<Option<String>, CallError> {
        let is_long_enough = password.chars().count() >= PASSWORD_CHARS_MIN;
        if is_long_enough { self.hash(password).await } else { Ok(None) }
    }

    /// What this password will be compared with; `None`: it is too long.
    pub async fn hash(&self, password: &str) -> Result<Option<String>, CallError> {
        if password.len() > PASSWORD_BYTES_MAX {
            return Ok(None);
        }
        let mut salt = [0; 16];
        self.io.fill_random(&mut salt);
        let (password, argon2) = (normalize::password(password), Argon2::from(&self.cost));
        let hash: password_hash::Result<PasswordHash> =
            self.compute(move || argon2.hash_password_with_salt(password.as_bytes(), &salt)).await?;
        Ok(Some(hash.map_err(|error| self.failed(error))?.to_string()))
    }

    /// What a password will be compared with of which only a hash is known: that of hubs as it is, out of a backup; or AtomJump's, which
    /// is soon guessed from, and is kept nowhere.
    pub async fn seal(&self, known: &str) -> Result<String, CallError> {
        if is_of_hubs(known) {
            return Ok(known.to_owned());
        }
        let hash = self.hash(&known.to_ascii_lowercase()).await?.unwrap_or_default();
        Ok(format!("{OF_ATOMJUMPS}{hash}"))
    }

    /// Whether it is the password that `hash` was made of.
    pub async fn is_right(&self, password: &str, hash: &str) -> Result<bool, CallError> {
        if password.len() > PASSWORD_BYTES_MAX {
            return Ok(false);
        }
        let (forms, hash) = match hash.strip_prefix(OF_ATOMJUMPS) {
            Some(hash) => (atomjumps_hashes(password), hash.to_owned()),
            None => (normalize::password_forms(password), hash.to_owned()),
        };
        let verify = move |form: &String| Argon2::default().verify_password(form.as_bytes(), hash.as_str());
        let outcome = self.compute(move || is_any_right(forms.iter().map(verify))).await?;
        outcome.map_err(|error| self.failed(error))
    }

    /// A failure of Argon2 says nothing about the password, so the client is told to try again.
    fn failed(&self, error: password_hash::Error) -> CallError {
        tracing::warn!(%error, "a password could not be hashed");
        self.io.refusals().count(Resource::Logins);
        CallError::Overloaded
    }

    async fn compute<T: Send + 'static>(
        &self,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, CallError> {
        let Ok(_place) = self.waiting.try_acquire() else {
            self.io.refusals().count(Resource::Logins);
            return Err(CallError::Overloaded);
        };
        let Ok(_turn) = self.running.acquire().await else { return Err(CallError::Overloaded) };
        self.work.run(job).await.map_err(|_| CallError::Overloaded)
    }
}

/// Returns whether one of the comparisons has succeeded, or the error that has kept one from being made.
fn is_any_right(outcomes: impl Iterator<Item = password_hash::Result<()>>) -> password_hash::Result<bool> {
    use password_hash::Error::{Crypto, Internal, OutOfMemory};
    for outcome in outcomes {
        match outcome {
            Ok(()) => return Ok(true),
            Err(error @ (OutOfMemory | Internal | Crypto)) => return Err(error),
            // The password is wrong, or the stored hash is one that no password has.
            Err(_) => {}
        }
    }
    Ok(false)
}

/// Whether hubs have made it, so that comparing with it costs no more than with any other.
fn is_of_hubs(hash: &str) -> bool {
    let hash = PasswordHash::new(hash.strip_prefix(OF_ATOMJUMPS).unwrap_or(hash));
    let costs_little = |cost: Params| {
        cost.m_cost() <= Params::DEFAULT_M_COST
            && cost.t_cost() <= Params::DEFAULT_T_COST
            && cost.p_cost() <= Params::DEFAULT_P_COST
    };
    hash.is_ok_and(|hash| hash.algorithm == ARGON2ID_IDENT && Params::try_from(&hash).is_ok_and(costs_little))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lack_of_memory_is_no_wrong_password() {
        use password_hash::Error::{EncodingInvalid, OutOfMemory, PasswordInvalid};
        for (outcomes, expected) in [
            ([Err(PasswordInvalid), Ok(())], Ok(true)),
            ([Err(PasswordInvalid), Err(EncodingInvalid)], Ok(false)),
            ([Err(PasswordInvalid), Err(OutOfMemory)], Err(OutOfMemory)),
            ([Err(OutOfMemory), Err(PasswordInvalid)], Err(OutOfMemory)),
        ] {
            assert_eq!(is_any_right(outcomes.into_iter()), expected);
        }
    }

    #[tokio::test]
    async fn a_password_is_recognised_and_its_hash_is_another_one_each_time() {
        // What they cost is not the point here.
        let cost = Params::new(Params::MIN_M_COST, 1, 1, None).unwrap();
        let passwords = Passwords { cost, ..Passwords::new(Io::system(), Sink::Inline) };
        let [first, second] = [
            passwords.hash("katepw").await.unwrap().unwrap(),
            passwords.hash("katepw").await.unwrap().unwrap(),
        ];
        assert!(first.starts_with("$argon2id$") && first != second);
        assert!(passwords.is_right("katepw", &first).await.unwrap());
        assert!(!passwords.is_right("Katepw", &first).await.unwrap());
        assert!(!passwords.is_right("katepw", "5f4dcc3b5aa765d61d8327deb882cf99").await.unwrap());
        assert!(passwords.hash_for_account("pässwö").await.unwrap().is_none(), "six characters");
        assert!(passwords.hash_for_account("pässwört").await.unwrap().is_some());
        let sealed = passwords.seal("5F4DCC3B5AA765D61D8327DEB882CF99").await.unwrap();
        assert!(passwords.is_right("password", &sealed).await.unwrap());
        for made_here in [&first, &sealed] {
            assert_eq!(passwords.seal(made_here).await.unwrap(), *made_here, "as it was in a backup");
        }
        let costly = first.replace("m=8,", "m=4000000,");
        assert_ne!(costly, first);
        assert!(!passwords.seal(&costly).await.unwrap().contains("m=4000000"));
        let none = passwords.seal("").await.unwrap();
        for (password, hash) in [("5f4dcc3b5aa765d61d8327deb882cf99", &sealed), ("", &none)] {
            assert!(!passwords.is_right(password, hash).await.unwrap(), "{password}");
        }
        let long = "x".repeat(PASSWORD_BYTES_MAX + 1);
        assert!(passwords.hash(&long).await.unwrap().is_none());
        assert!(!passwords.is_right(&long, &first).await.unwrap());
    }
}
