//! The key with which all that a device keeps is sealed, and the passphrase that opens it.
//!
//! The key never changes. It is in the device's folder, sealed with the owner's passphrase if there is one, else as it is. So a passphrase
//! is set or changed in a moment, however much there is.

use std::{
    io::{self, ErrorKind},
    path::{Path, PathBuf},
};

use argon2::{Algorithm, Argon2, Params, Version};
use parking_lot::Mutex;

use crate::{
    environment::random,
    private,
    sealing::{self, ADDED_BYTES, Key, derive},
};

/// The key's file in the folder.
const FILE: &str = "key";

/// Tells folders with the same passphrase apart, so that each must be guessed at anew.
const SALT_BYTES: usize = 16;

/// Bytes of the file if the key is sealed: its length tells which it is.
const LOCKED_BYTES: usize = SALT_BYTES + size_of::<Key>() + ADDED_BYTES;

/// What one guess costs: memory in KiB, and how often all of it is gone through. Some tenths of a second.
const GUESS: (u32, u32) = (64 * 1024, 3);

/// Fewest characters of a passphrase.
const CHARS_MIN: usize = 8;

/// What something is called where the owner alone shall know what it is.
pub type Mark = [u8; 32];

/// Why a folder stays closed.
#[derive(Debug, thiserror::Error)]
pub enum VaultError {
    /// Nobody has said the passphrase.
    #[error(
        "this folder is encrypted with a passphrase: start loop-device in a terminal, which asks for it, or name a file that has it with \
         --passphrase-file"
    )]
    Locked,
    /// It is another one.
    #[error(
        "that is not the passphrase of this folder; try again. Nobody can recover it: if it is lost, begin anew in another folder with \
         --data-dir"
    )]
    Wrong,
    /// A new one is too easily guessed.
    #[error("a passphrase has {CHARS_MIN} characters at least; some words that you make up are best")]
    Short,
    /// There is none.
    #[error(
        "the file `key` is missing in this folder, and nothing there can be read without it; take it from where you have a copy"
    )]
    Missing,
    /// There is none any more.
    #[error(
        "the file `key` in this folder is damaged, and nothing there can be read without it; take it from where you have a copy"
    )]
    Damaged,
    /// The disk says no.
    #[error("the file `key` in this folder: {0}")]
    File(#[from] io::Error),
    /// There is too little memory.
    #[error("the passphrase cannot be tried: {0}")]
    Memory(argon2::Error),
}

/// Seals what is kept, and opens it again.
pub struct Vault {
    key: Key,
    file: PathBuf,
    is_locked: Mutex<bool>,
}

impl Vault {
    /// Whether a folder's key can be had with its passphrase only.
    pub fn is_locked_in(folder: &Path) -> bool {
        std::fs::metadata(folder.join(FILE)).is_ok_and(|file| file.len() == LOCKED_BYTES as u64)
    }

    /// Opens a folder's key; a new folder gets one. A passphrase is this folder's from now on if it had none.
    pub fn open(folder: &Path, is_new: bool, passphrase: Option<&str>) -> Result<Self, VaultError> {
        let file = folder.join(FILE);
        private::tidy(&file)?;
        let kept = match std::fs::read(&file) {
            Ok(kept) => Some(kept),
            Err(error) if error.kind() == ErrorKind::NotFound && is_new => None,
            Err(error) if error.kind() == ErrorKind::NotFound => return Err(VaultError::Missing),
            Err(error) => return Err(error.into()),
        };
        let was_locked = kept.as_ref().is_some_and(|kept| kept.len() == LOCKED_BYTES);
        let key = match &kept {
            None => random(),
            Some(kept) if was_locked => unlocked(kept, passphrase.ok_or(VaultError::Locked)?)?,
            Some(kept) => kept.as_slice().try_into().map_err(|_| VaultError::Damaged)?,
        };
        let is_kept = kept.is_some();
        let vault = Self { key, file, is_locked: Mutex::new(was_locked) };
        if !is_kept || (passphrase.is_some() && !was_locked) {
            vault.lock(passphrase)?;
        }
        Ok(vault)
    }

    /// Has the key sealed with this passphrase from now on. With none, whoever has the folder has the key.
    pub fn lock(&self, passphrase: Option<&str>) -> Result<(), VaultError> {
        let kept = match passphrase {
            Some(passphrase) if passphrase.chars().count() < CHARS_MIN => return Err(VaultError::Short),
            Some(passphrase) => {
                let salt = random::<SALT_BYTES>();
                let sealed =
                    sealing::seal(&stretched(passphrase, &salt)?, &self.key).expect("a key is short");
                [salt.as_slice(), &sealed].concat()
            }
            None => self.key.to_vec(),
        };
        let mut is_locked = self.is_locked.lock();
        private::replace(&self.file, &kept)?;
        *is_locked = passphrase.is_some();
        Ok(())
    }

    /// Whether the key can be had with a passphrase only.
    pub fn is_locked(&self) -> bool {
        *self.is_locked.lock()
    }

    /// What something is called on the disk: always the same, and nothing that says what it is.
    pub fn mark(&self, kind: &str, name: &str) -> Mark {
        derive("names", &[&self.key, kind.as_bytes(), b"/", name.as_bytes()])
    }

    /// Seals something for one place, so that it is nothing in another.
    pub fn seal(&self, place: &[u8], bytes: &[u8]) -> Vec<u8> {
        sealing::seal(&self.key_of(place), bytes).expect("nothing that is kept at once is so long")
    }

    /// Opens what was sealed for this place. `None`: it was not, or it was changed.
    pub fn unseal(&self, place: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
        sealing::open(&self.key_of(place), sealed)
    }

    fn key_of(&self, place: &[u8]) -> Key {
        derive("keeps", &[&self.key, place])
    }
}

fn unlocked(kept: &[u8], passphrase: &str) -> Result<Key, VaultError> {
    let (salt, sealed) = kept.split_at(SALT_BYTES);
    // Editors and copying add spaces that nobody sees.
    let trimmed = Some(passphrase.trim()).filter(|trimmed| *trimmed != passphrase);
    // The first releases took a file's byte order mark for a part of the passphrase, and locked folders with it.
    let marked = format!("\u{feff}{passphrase}");
    for candidate in [Some(passphrase), trimmed, Some(&marked)].into_iter().flatten() {
        if let Some(key) = sealing::open(&stretched(candidate, salt)?, sealed) {
            return key.try_into().map_err(|_| VaultError::Damaged);
        }
    }
    Err(VaultError::Wrong)
}

/// The key that a passphrase stands for.
fn stretched(passphrase: &str, salt: &[u8]) -> Result<Key, VaultError> {
    let (memory, passes) = GUESS;
    let params = Params::new(memory, passes, 1, None).map_err(VaultError::Memory)?;
    let mut key = Key::default();
    Argon2::new(Algorithm::Argon2id, Version::V0x13, params)
        .hash_password_into(passphrase.as_bytes(), salt, &mut key)
        .map_err(VaultError::Memory)?;
    Ok(key)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_that_was_locked_with_a_byte_order_mark_opens_without_it() {
        let folder = tempfile::tempdir().unwrap();
        Vault::open(folder.path(), true, Some("\u{feff}where sand goes")).unwrap();
        Vault::open(folder.path(), false, Some("where sand goes")).unwrap();
    }

    // Shows p2p-academics 36.
    #[test]
    fn only_the_passphrase_opens_a_folder_that_has_one_and_another_one_takes_its_place() {
        let folder = tempfile::tempdir().unwrap();
        let open = |is_new, passphrase| Vault::open(folder.path(), is_new, passphrase);
        assert!(matches!(open(false, None), Err(VaultError::Missing)));
        let vault = open(true, None).unwrap();
        let sealed = vault.seal(b"here", b"On rivers");
        assert!(!vault.is_locked() && matches!(vault.lock(Some("rivers")), Err(VaultError::Short)));
        vault.lock(Some("where sand goes")).unwrap();
        let key = std::fs::read(folder.path().join(FILE)).unwrap();
        assert!(vault.is_locked() && !key.windows(32).any(|part| part == vault.key));
        assert!(Vault::is_locked_in(folder.path()));
        assert!(matches!(open(false, None), Err(VaultError::Locked)));
        assert!(matches!(open(false, Some("where mud goes")), Err(VaultError::Wrong)));
        let again = open(false, Some("where sand goes")).unwrap();
        assert_eq!(again.unseal(b"here", &sealed).unwrap(), b"On rivers");
        again.lock(None).unwrap();
        // As when the power fails while somebody does without a passphrase, who has one again by now.
        let left = folder.path().join("key.new");
        std::fs::write(&left, vault.key).unwrap();
        let again = open(false, None).unwrap();
        assert_eq!(again.mark("paper", "7"), vault.mark("paper", "7"));
        assert!(!left.exists());
    }

    #[test]
    fn what_was_sealed_for_one_place_is_nothing_in_another() {
        let folder = tempfile::tempdir().unwrap();
        let vault = Vault::open(folder.path(), true, None).unwrap();
        let sealed = vault.seal(b"here", b"On rivers");
        assert!(!sealed.windows(6).any(|part| part == b"rivers"));
        assert!(vault.unseal(b"there", &sealed).is_none());
        assert_ne!(vault.seal(b"here", b"On rivers"), sealed);
        assert!(vault.mark("paper", "7") != vault.mark("person", "7"));
    }
}
