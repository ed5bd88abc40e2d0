//! The cipher with which devices seal all that they keep and tell one another, and hubs encrypt the archive and private messages.
//!
//! A package of its own because the cipher is generic: it is compiled where it is used, with that package's optimisation. Builds for tests
//! optimise this one and not `loop-device`; otherwise each block of a paper would take a hundred times as long.

use chacha20poly1305::{
    XChaCha20Poly1305,
    aead::{Aead, KeyInit, Payload},
};

/// Short texts are padded to a multiple of this, which hides the length of a single message.
const BLOCK_BYTES: usize = 256;

/// Seals something. The same key and nonce must never seal anything else.
pub fn encrypt(key: &[u8; 32], nonce: &[u8; 24], text: &[u8]) -> Option<Vec<u8>> {
    encrypt_with_aad(key, nonce, text, &[])
}

/// Opens it again. `None`: it is another key or nonce, or something was changed.
pub fn decrypt(key: &[u8; 32], nonce: &[u8; 24], sealed: &[u8]) -> Option<Vec<u8>> {
    decrypt_with_aad(key, nonce, sealed, &[])
}

/// Encrypts a text, and binds it to associated data, which the result does not contain.
pub fn encrypt_with_aad(key: &[u8; 32], nonce: &[u8; 24], text: &[u8], aad: &[u8]) -> Option<Vec<u8>> {
    XChaCha20Poly1305::new(key.into()).encrypt(nonce.into(), Payload { msg: text, aad }).ok()
}

/// Decrypts such a text. Returns `None` if any argument differs from those of the encryption.
pub fn decrypt_with_aad(key: &[u8; 32], nonce: &[u8; 24], ciphertext: &[u8], aad: &[u8]) -> Option<Vec<u8>> {
    XChaCha20Poly1305::new(key.into()).decrypt(nonce.into(), Payload { msg: ciphertext, aad }).ok()
}

/// Returns the length to which a text is padded. It keeps five significant bits, which costs a long text at most a sixteenth.
///
/// All hubs must make the same ciphertext of a message, so this rule cannot change.
pub fn padded_length(length: usize) -> usize {
    length.next_multiple_of((length.next_power_of_two() / 32).max(BLOCK_BYTES))
}
