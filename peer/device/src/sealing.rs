//! Sealing bytes with a key, and making keys out of others, each for one purpose: for what devices tell one another, and for what each of
//! them keeps.

use loop_cipher::{decrypt, encrypt};
use sha2::{Digest, Sha256};

use crate::environment::random;

/// A key.
pub type Key = [u8; 32];

/// What shows that nothing was changed, bytes.
pub const TAG_BYTES: usize = 16;

const NONCE_BYTES: usize = 24;

/// By how many bytes that is longer which [`seal`] has sealed.
pub const ADDED_BYTES: usize = NONCE_BYTES + TAG_BYTES;

/// A key for one purpose. Whoever has it learns nothing of what it was made of.
pub fn derive(what_for: &str, from: &[&[u8]]) -> Key {
    let mut hash = Sha256::new_with_prefix(b"loop-device seals ");
    hash.update(what_for);
    from.iter().for_each(|part| hash.update(part));
    hash.finalize().into()
}

/// Seals something with a key that seals nothing else.
pub fn seal_once(key: &Key, text: &[u8]) -> Option<Vec<u8>> {
    encrypt(key, &[0; NONCE_BYTES], text)
}

/// Opens what [`seal_once`] has sealed. `None`: it is another key, or something was changed.
pub fn open_once(key: &Key, sealed: &[u8]) -> Option<Vec<u8>> {
    decrypt(key, &[0; NONCE_BYTES], sealed)
}

/// Seals something with a key that may seal more.
pub fn seal(key: &Key, text: &[u8]) -> Option<Vec<u8>> {
    let nonce = random::<NONCE_BYTES>();
    Some([nonce.as_slice(), &encrypt(key, &nonce, text)?].concat())
}

/// Opens what [`seal`] has sealed. `None`: it is another key, or something was changed.
pub fn open(key: &Key, sealed: &[u8]) -> Option<Vec<u8>> {
    let (nonce, sealed) = sealed.split_first_chunk::<NONCE_BYTES>()?;
    decrypt(key, nonce, sealed)
}
