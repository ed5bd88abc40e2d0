//! Encrypts the text and markup of a message's row, so that a peer can store the row without reading it.
//!
//! The ciphertext, in its *envelope*, takes the place of the markup. The envelope looks like an element that harmless markup cannot
//! contain, so nobody can type or import one. The nonce is a keyed hash of the row (a synthetic IV), so all hubs compute the same bytes.
//! `docs/design/encryption.md` specifies the format.

mod files;

use std::{fmt, sync::Arc};

use data_encoding::{BASE64, HEXLOWER};
use loop_proto::v1;
use ring::hmac::{self, HMAC_SHA256};

pub use self::files::is_encrypted_file;

/// The text of every encrypted row. A hub finds these rows by asking a peer to search for it.
pub const MARKER: &str = "[encrypted-v1]";
/// No row is larger than this when it is encrypted. The largest is a placeholder, which has another ciphertext in it.
pub const ENCRYPTED_ROW_BYTES_MAX: usize = 84_000;

/// Envelopes of all versions begin with this.
const PREFIX: &str = "<encrypted ";
const VERSION: &str = "1";
const NONCE_BYTES: usize = 24;
/// The id only tells a wrong key from damage, so it can be short.
const KEY_ID_BYTES: usize = 4;

/// Why an encrypted row cannot be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecryptError {
    /// The envelope names another key. That name is not authenticated.
    #[error("the message is encrypted with another key")]
    OtherKey,
    /// The envelope was changed, belongs to another row, or has an unknown version.
    #[error("the encrypted message is damaged")]
    Damaged,
}

/// The key with which a server encrypts private messages. It may come with *former* keys, which only decrypt. It is cheap to clone.
#[derive(Clone)]
pub struct MessageKey(Arc<Keys>);

/// A secret, and the keys that are derived from it.
struct Keys {
    secret: [u8; 32],
    cipher: [u8; 32],
    nonce: hmac::Key,
    id: String,
    /// The newest comes first. These have no former keys themselves, and all ids differ.
    former: Vec<MessageKey>,
}

impl MessageKey {
    /// Makes the key with this secret.
    pub fn new(secret: [u8; 32]) -> Self {
        Self::with(secret, Vec::new())
    }

    fn with(secret: [u8; 32], former: Vec<Self>) -> Self {
        let root = hmac::Key::new(HMAC_SHA256, &secret);
        Self(Arc::new(Keys {
            secret,
            cipher: keyed_hash(&root, &[b"messages 1 cipher"]),
            nonce: hmac::Key::new(HMAC_SHA256, &keyed_hash::<32>(&root, &[b"messages 1 nonce"])),
            id: HEXLOWER.encode(&keyed_hash::<KEY_ID_BYTES>(&root, &[b"messages 1 id"])),
            former,
        }))
    }

    /// Derives a key from secret random bytes. The key does not reveal them.
    pub fn from_seed(seed: &[u8; 16]) -> Self {
        Self::new(keyed_hash(&hmac::Key::new(HMAC_SHA256, seed), &[b"messages 1 key"]))
    }

    /// Reads a stored secret. Returns `None` if its length is wrong.
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        bytes.try_into().ok().map(Self::new)
    }

    /// Returns the secret.
    pub fn as_bytes(&self) -> &[u8; 32] {
        &self.0.secret
    }

    /// Derives a key for another purpose. It does not reveal this one.
    pub fn derive(&self, purpose: &[u8]) -> [u8; 32] {
        keyed_hash(&hmac::Key::new(HMAC_SHA256, &self.0.secret), &[purpose])
    }

    /// Returns this key and its former ones, each by itself.
    pub fn all(&self) -> Vec<Self> {
        [Self::new(self.0.secret)].into_iter().chain(self.former().iter().cloned()).collect()
    }

    /// Returns the former keys, the newest first.
    pub fn former(&self) -> &[Self] {
        &self.0.former
    }

    /// Returns this key with more former ones. It leaves out a key whose id is taken, because envelopes could not name that.
    #[must_use]
    pub fn with_former(&self, keys: impl IntoIterator<Item = Self>) -> Self {
        let mut all = self.all();
        for key in keys.into_iter().flat_map(|key| key.all()) {
            if all.iter().all(|known| known.0.id != key.0.id) {
                all.push(key);
            }
        }
        Self::with(self.0.secret, all.split_off(1))
    }

    /// Returns the key, of this and its former ones, that has the same id as `other`.
    pub fn namesake(&self, other: &Self) -> Option<&Self> {
        self.with_id(&other.0.id)
    }

    /// Returns the key, of this and its former ones, that an encrypted row names.
    pub fn of_row(&self, row: &v1::MessageStored) -> Option<&Self> {
        self.with_id(parse_envelope(row)?.0)
    }

    fn with_id(&self, id: &str) -> Option<&Self> {
        [self].into_iter().chain(self.former()).find(|key| key.0.id == id)
    }

    /// Encrypts a row, unless it is encrypted already.
    pub fn encrypt(&self, row: &mut v1::MessageStored) {
        if is_encrypted(row) {
            return;
        }

        let length = loop_cipher::padded_length(2 * size_of::<u64>() + row.text.len() + row.html.len());
        let mut plaintext = Vec::with_capacity(length);
        put_string(&mut plaintext, &row.text);
        put_string(&mut plaintext, &row.html);
        plaintext.resize(length, 0);

        let aad = associated_data(row);
        let nonce: [u8; NONCE_BYTES] = keyed_hash(&self.0.nonce, &[&aad, &plaintext]);
        let ciphertext = loop_cipher::encrypt_with_aad(&self.0.cipher, &nonce, &plaintext, &aad)
            .expect("a row is far below the cipher's limit");
        let payload = BASE64.encode(&[&nonce[..], &ciphertext].concat());

        MARKER.clone_into(&mut row.text);
        row.html = [PREFIX, VERSION, " ", &self.0.id, " ", &payload, ">"].concat();
    }

    /// Decrypts a row if it is encrypted. After an error, the row is unchanged.
    pub fn decrypt(&self, row: &mut v1::MessageStored) -> Result<(), DecryptError> {
        decrypt(Some(self), row)
    }

    /// Returns the text and the markup in the payload of this row's envelope.
    fn decrypt_payload(&self, payload: &str, row: &v1::MessageStored) -> Option<(String, String)> {
        let payload = BASE64.decode(payload.as_bytes()).ok()?;
        let (nonce, ciphertext) = payload.split_first_chunk::<NONCE_BYTES>()?;
        let plaintext =
            loop_cipher::decrypt_with_aad(&self.0.cipher, nonce, ciphertext, &associated_data(row))?;

        let (text, rest) = take_string(&plaintext)?;
        let (html, _padding) = take_string(rest)?;
        Some((text, html))
    }
}

impl PartialEq for MessageKey {
    fn eq(&self, other: &Self) -> bool {
        self.0.secret == other.0.secret && self.0.former == other.0.former
    }
}

impl Eq for MessageKey {}

/// Prints only the id, which every envelope shows.
impl fmt::Debug for MessageKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "MessageKey({})", self.0.id)
    }
}

/// Does the same as [`MessageKey::decrypt`] for a caller that may have no key.
pub fn decrypt(key: Option<&MessageKey>, row: &mut v1::MessageStored) -> Result<(), DecryptError> {
    if !is_encrypted(row) {
        return Ok(());
    }

    let (key_id, payload) = parse_envelope(row).ok_or(DecryptError::Damaged)?;
    let key = key.and_then(|key| key.with_id(key_id)).ok_or(DecryptError::OtherKey)?;
    let (text, html) = key.decrypt_payload(payload, row).ok_or(DecryptError::Damaged)?;
    row.text = text;
    row.html = html;
    Ok(())
}

/// Returns whether a row has an envelope in place of its markup. The envelope may be damaged.
pub fn is_encrypted(row: &v1::MessageStored) -> bool {
    row.html.starts_with(PREFIX)
}

/// Returns whether a row is addressed to a user or a group, and not to all readers of its forum.
pub fn has_recipient(row: &v1::MessageStored) -> bool {
    !row.whisper_to_address.is_empty()
}

/// Returns whether a row has neither text nor markup. It stands in for an unfinished message, and hubs do not encrypt it.
pub fn is_blank(row: &v1::MessageStored) -> bool {
    row.text.is_empty() && row.html.is_empty()
}

/// Returns the key id and the payload of a well-formed encrypted row.
fn parse_envelope(row: &v1::MessageStored) -> Option<(&str, &str)> {
    let inside = row.html.strip_prefix(PREFIX)?.strip_suffix('>')?;
    let (version, rest) = inside.split_once(' ')?;
    rest.split_once(' ').filter(|_| version == VERSION && row.text == MARKER)
}

/// Encodes the columns to which a ciphertext is bound. `active` and `status` are left out, because peers change them to hide a row.
fn associated_data(row: &v1::MessageStored) -> Vec<u8> {
    let mut data = Vec::with_capacity(128);
    for number in [row.forum_id, row.id, row.author_id.unwrap_or(0), row.whisper_to_id.unwrap_or(0)] {
        data.extend_from_slice(&number.to_le_bytes());
    }
    data.extend_from_slice(&row.shouted_at_s.to_le_bytes());
    for column in [&row.author_name, &row.author_address, &row.whisper_to_address] {
        put_string(&mut data, column);
    }
    data
}

fn put_string(out: &mut Vec<u8>, string: &str) {
    out.extend_from_slice(&(string.len() as u64).to_le_bytes());
    out.extend_from_slice(string.as_bytes());
}

/// Returns the first string in these bytes, and the bytes after it.
fn take_string(bytes: &[u8]) -> Option<(String, &[u8])> {
    let (length, rest) = bytes.split_first_chunk::<8>()?;
    let length = usize::try_from(u64::from_le_bytes(*length)).ok()?;
    let (string, rest) = rest.split_at_checked(length)?;
    Some((String::from_utf8(string.to_vec()).ok()?, rest))
}

fn keyed_hash<const BYTES: usize>(key: &hmac::Key, parts: &[&[u8]]) -> [u8; BYTES] {
    let mut context = hmac::Context::with_key(key);
    for part in parts {
        context.update(part);
    }
    *context.sign().as_ref().first_chunk().expect("no key or nonce is longer than a SHA-256")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::{import, markup::is_harmless, view::ROW_BYTES_MAX};

    fn key() -> MessageKey {
        MessageKey::from_seed(&[1; 16])
    }

    fn plain(text: &str, html: &str) -> v1::MessageStored {
        v1::MessageStored {
            forum_id: 178,
            id: 2867,
            author_id: Some(414),
            whisper_to_id: Some(415),
            shouted_at_s: 1_700_000_000,
            author_name: "Ann".into(),
            author_address: "192.1.2.3".into(),
            whisper_to_address: "192.4.5.6".into(),
            text: text.into(),
            html: html.into(),
            ..Default::default()
        }
    }

    fn encrypted(text: &str, html: &str) -> v1::MessageStored {
        let mut row = plain(text, html);
        key().encrypt(&mut row);
        row
    }

    /// The envelope was computed with libsodium and Python's `hmac`. Peers store such rows, so it must never change.
    #[test]
    fn the_format_matches_another_implementation() {
        let envelope = "<encrypted 1 9b95d78e 7JPskzRulTZ5dIayXtKU9BmXDDTWrhUyjvj6V78R5twhd7eqQDAFZdPoPILaU+4WUMqi\
            0SWbG7/liX2bLig3fBCTbhFDNK9ghnl1rrCPONhE1jBk6JBPAwJuQWAbmGPNi3DlkoG5BCjNNjySdEkYBFU+XiQGrA\
            Boi0K2q7cn8j4v9fCAdwxCkby0wKO1hVFbkmwSBHMcwDgl35QQq7wExOG4YHkKgZ4ic9ZYgDwzz0BhqMDuxy/iS1se\
            HdSlaL71rEtakxyWVbO5039IyV9Dr26YRJ+jFYMdR0VhDwFhCatpEdtq8BEqQf6x5Jh2quqouYtxCuPx7pw8nipmDu\
            7zcrTfpFtR0gZSsMDKtv18OcyMn4mCDqqciH/dC5nxGtVI5ni/nGrjRQg=>";
        assert_eq!(encrypted("Ann: hi", "<b>Ann</b>: hi"), plain("[encrypted-v1]", envelope));
    }

    #[test]
    fn a_row_that_was_moved_readdressed_or_altered_does_not_decrypt() {
        let changes: [fn(&mut v1::MessageStored); 12] = [
            |row| row.forum_id += 1,
            |row| row.id += 1,
            |row| row.shouted_at_s += 1,
            |row| row.author_id = None,
            |row| row.whisper_to_id = Some(416),
            |row| row.author_name.push('e'),
            |row| row.author_address.push('0'),
            |row| row.whisper_to_address.clear(),
            |row| row.text = "Ann: no".into(),
            |row| row.html = row.html.replace(" 1 ", " 2 "),
            |row| row.html.replace_range(100..104, "AAAA"),
            |row| row.html.truncate(200),
        ];
        for (case, change) in changes.iter().enumerate() {
            let mut row = encrypted("yes", "yes");
            change(&mut row);
            let before = row.clone();
            assert_eq!(key().decrypt(&mut row), Err(DecryptError::Damaged), "case {case}");
            assert_eq!(row, before);
        }
    }

    #[test]
    fn another_key_is_told_from_damage() {
        for other in [None, Some(MessageKey::new([2; 32]))] {
            assert_eq!(decrypt(other.as_ref(), &mut encrypted("a", "a")), Err(DecryptError::OtherKey));
            assert_eq!(decrypt(other.as_ref(), &mut plain("a", "a")), Ok(()));
        }
    }

    #[test]
    fn short_messages_have_one_size_and_the_longest_fits() {
        assert_eq!(encrypted("yes", "yes").html.len(), encrypted("no, never", "no, never").html.len());
        for length in [1, 32_769, ROW_BYTES_MAX, import::PLACEHOLDER_BYTES_MAX] {
            let row = encrypted("", &"x".repeat(length));
            let other_columns = import::PLACEHOLDER_BYTES_MAX - length;
            assert!(row.text.len() + row.html.len() + other_columns < ENCRYPTED_ROW_BYTES_MAX);
        }
    }

    #[test]
    fn an_envelope_cannot_be_posted_or_imported() {
        let row = encrypted("a", "a");
        assert!(!is_harmless(&row.html));
        assert!(!import::sanitized(plain(&row.html, &row.html)).is_ok_and(|row| is_encrypted(&row)));
    }

    proptest! {
        #[test]
        fn any_row_comes_back(text in "(.|\\x00){0,200}", html in "(.|\\x00){0,200}") {
            let mut row = encrypted(&text, &html);
            prop_assert!(is_encrypted(&row) && row.html.is_ascii());
            key().encrypt(&mut row);
            prop_assert_eq!(key().decrypt(&mut row), Ok(()));
            prop_assert_eq!(row, plain(&text, &html));
        }
    }

    #[test]
    fn former_keys_only_decrypt() {
        let plain = v1::MessageStored { text: "hello".to_owned(), ..Default::default() };
        let old = key();
        let new = MessageKey::new([2; 32]).with_former([key(), key()]);
        assert_eq!(new.former(), [key()]);

        let [mut earlier, mut later] = [plain.clone(), plain.clone()];
        old.encrypt(&mut earlier);
        new.encrypt(&mut later);
        assert_eq!(old.decrypt(&mut later), Err(DecryptError::OtherKey));
        for mut row in [earlier, later] {
            new.decrypt(&mut row).unwrap();
            assert_eq!(row, plain);
        }
    }
}
