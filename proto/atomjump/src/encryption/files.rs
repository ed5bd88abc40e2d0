//! Encrypts the file of a private image, so that a volunteer can store it without seeing it.
//!
//! `docs/design/encryption.md` specifies the format.

use ring::hmac::{self, HMAC_SHA256};

use super::{KEY_ID_BYTES, MessageKey, NONCE_BYTES, keyed_hash};

/// Every encrypted file begins with this, and no JPEG does.
const MAGIC: &[u8] = b"LOOPIMG1";

/// Returns whether these bytes are an encrypted file. It may be damaged.
pub fn is_encrypted_file(bytes: &[u8]) -> bool {
    bytes.starts_with(MAGIC)
}

impl MessageKey {
    /// Encrypts a file. The same file always gives the same bytes, so a repeated upload stores nothing new.
    pub fn encrypt_file(&self, plaintext: &[u8]) -> Vec<u8> {
        let nonce_key = hmac::Key::new(HMAC_SHA256, &self.derive(b"images 1 nonce"));
        let nonce: [u8; NONCE_BYTES] = keyed_hash(&nonce_key, &[plaintext]);
        let ciphertext = loop_cipher::encrypt(&self.derive(b"images 1 cipher"), &nonce, plaintext)
            .expect("an image is far below the cipher's limit");
        [MAGIC, self.0.id.as_bytes(), &nonce, &ciphertext].concat()
    }

    /// Decrypts a file with this key or a former one. Returns `None` if the file is damaged, or names another key.
    pub fn decrypt_file(&self, encrypted: &[u8]) -> Option<Vec<u8>> {
        let (key_id, rest) = encrypted.strip_prefix(MAGIC)?.split_at_checked(2 * KEY_ID_BYTES)?;
        let (nonce, ciphertext) = rest.split_first_chunk::<NONCE_BYTES>()?;
        let key = self.with_id(str::from_utf8(key_id).ok()?)?;
        loop_cipher::decrypt(&key.derive(b"images 1 cipher"), nonce, ciphertext)
    }
}

#[cfg(test)]
mod tests {
    use loop_proto::uploads::ENCRYPTION_BYTES;

    use super::*;

    #[test]
    fn only_its_key_opens_a_file_also_after_a_rotation() {
        let [key, other] = [1, 2].map(|seed| MessageKey::from_seed(&[seed; 16]));
        let jpeg = b"\xff\xd8\xff a passport";
        let encrypted = key.encrypt_file(jpeg);

        assert!(is_encrypted_file(&encrypted) && !is_encrypted_file(jpeg));
        assert!(!encrypted.windows(8).any(|part| part == b"passport"));
        assert_eq!((encrypted.len() - jpeg.len()) as u64, ENCRYPTION_BYTES);

        assert_eq!(other.decrypt_file(&encrypted), None);
        assert_eq!(other.with_former([key.clone()]).decrypt_file(&encrypted).unwrap(), jpeg);
        for end in 0..encrypted.len() {
            assert_eq!(key.decrypt_file(&encrypted[..end]), None, "cut at {end}");
        }
    }
}
