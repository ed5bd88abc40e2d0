//! Accounts: whom an e-mail address and a password make. Never sees a password, only what one is compared with.

use std::{
    ops::Bound::{Excluded, Unbounded},
    sync::Arc,
};

use imbl::OrdMap;
use loop_proto::ids::{EmailKey, HubTime};

use super::shared::{Keyed, SharedMap, fold};

/// Most accounts. Part of the format: the same for every hub.
pub const ACCOUNTS_MAX: usize = 1_000_000;

/// One person's account. Does not print: all of it is private.
#[derive(Clone, PartialEq, Eq)]
pub struct Account {
    /// The address that names it, in lower case.
    pub email: String,
    /// Who writes where it is logged in.
    pub user: u32,
    /// What its password is compared with.
    pub password: String,
    /// How many passwords there were before it: whoever logged in with one of them is logged in no more.
    pub passwords: u32,
    /// When it was made; zero: before that was noted.
    pub opened_at: HubTime,
    /// Whoever has it reads the mail of its address, and has shown so.
    pub is_confirmed: bool,
    /// What they are called wherever it is logged in; empty: nobody has logged in since that is noted.
    pub name: String,
    /// The code of the language in which they last logged in; empty: unknown.
    pub language: String,
}

impl Keyed for EmailKey {
    fn spread(&self) -> u64 {
        fold(&self.0)
    }
}

/// All accounts, by address and by user.
#[derive(Clone, Default, PartialEq)]
pub struct Accounts {
    by_email: SharedMap<EmailKey, Arc<Account>>,
    by_user: OrdMap<u32, EmailKey>,
}

impl Accounts {
    /// The account of an address in lower case.
    pub fn get(&self, email: &str) -> Option<&Account> {
        self.by_key(&EmailKey::of(email)).filter(|account| account.email == email)
    }

    /// The account whose address has this key.
    pub fn by_key(&self, key: &EmailKey) -> Option<&Account> {
        self.by_email.get(key).map(Arc::as_ref)
    }

    /// The account of that user.
    pub fn of_user(&self, user: u32) -> Option<&Account> {
        self.by_key(self.by_user.get(&user)?)
    }

    /// Whether another account stands where this address would.
    pub(super) fn is_taken(&self, email: &str) -> bool {
        self.by_key(&EmailKey::of(email)).is_some()
    }

    /// How many there are.
    pub fn len(&self) -> usize {
        self.by_email.len()
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(super) fn store(&mut self, account: Account) {
        let key = EmailKey::of(&account.email);
        // An account keeps its user, whatever else becomes of it.
        if self.by_user.get(&account.user) != Some(&key) {
            self.by_user.insert(account.user, key);
        }
        self.by_email.insert(key, Arc::new(account));
    }

    pub(super) fn remove(&mut self, key: &EmailKey) {
        if let Some(account) = self.by_email.remove(key) {
            self.by_user.remove(&account.user);
        }
    }

    /// Those of users with an id above `after` (0: all), by user.
    pub fn after(&self, after: u32) -> impl Iterator<Item = &Account> {
        self.by_user.range((Excluded(after), Unbounded)).filter_map(|(_, key)| self.by_key(key))
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Account> {
        self.by_email.iter().map(|(_, account)| account.as_ref())
    }

    /// Some of them, others in each round.
    pub(super) fn sample(&self, round: u64) -> impl Iterator<Item = &Account> {
        self.by_email.sample(round).map(|(_, account)| account.as_ref())
    }

    pub(super) fn check(&self, next_user: u64) -> Result<(), &'static str> {
        let is_fine = |account: &Account| {
            loop_atomjump::email(&account.email).as_ref() == Some(&account.email)
                && self.get(&account.email) == Some(account)
                && self.of_user(account.user).is_some()
                && (1..next_user).contains(&account.user.into())
        };
        if !self.iter().all(is_fine) {
            return Err("an account has no address of its own, or a user that was never made");
        }
        Ok(())
    }
}
