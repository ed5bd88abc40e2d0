//! The cipher with which devices seal all that they keep and tell one another, and hubs seal the archive.
//!
//! A package of its own because the cipher is generic: it is compiled where it is used, with that package's optimisation. Builds for tests
//! optimise this one and not `loop-device`; otherwise each block of a paper would take a hundred times as long.

use chacha20poly1305::{
    XChaCha20Poly1305,
    aead::{Aead, KeyInit},
};

/// Seals something. The same key and nonce must never seal anything else.
pub fn encrypt(key: &[u8; 32], nonce: &[u8; 24], text: &[u8]) -> Option<Vec<u8>> {
    XChaCha20Poly1305::new(key.into()).encrypt(nonce.into(), text).ok()
}

/// Opens it again. `None`: it is another key or nonce, or something was changed.
pub fn decrypt(key: &[u8; 32], nonce: &[u8; 24], sealed: &[u8]) -> Option<Vec<u8>> {
    XChaCha20Poly1305::new(key.into()).decrypt(nonce.into(), sealed).ok()
}
