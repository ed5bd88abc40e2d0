//! Compresses, pads and encrypts pieces and heads.
//!
//! The nonce is a keyed hash of what is encrypted (a synthetic IV). So equal chunks give equal pieces, which a peer need not get twice,
//! and no nonce is ever used for two different texts.

use std::io::{Read, Write};

use bytes::Bytes;
use flate2::{Compression, bufread::DeflateDecoder, write::DeflateEncoder};
use loop_proto::{content::ContentHash, v1};
use prost::Message;
use ring::hmac::{self, HMAC_SHA256};
use sha2::{Digest, Sha256};

use crate::{error::Error, key::RecoveryKey};

const MAGIC: &[u8] = b"LOOPARC";
const FORMAT: u8 = 1;
const NONCE_BYTES: usize = 24;
const KEY_CHECK_BYTES: usize = 8;

/// An encrypted chunk, and its name.
#[derive(Clone, Debug)]
pub struct Piece {
    /// The SHA-256 of its bytes.
    pub hash: ContentHash,
    /// What a peer stores.
    pub bytes: Bytes,
}

pub(crate) fn hash_of(bytes: &[u8]) -> ContentHash {
    ContentHash(Sha256::digest(bytes).into())
}

/// The keys that follow from a recovery key.
#[derive(Clone)]
pub struct Cipher {
    piece_key: [u8; 32],
    /// Visitors choose the content of some pieces, so no piece may pass for a head.
    head_key: [u8; 32],
    nonce_key: hmac::Key,
    /// Tells a wrong key from a damaged head.
    key_check: [u8; KEY_CHECK_BYTES],
    pub(crate) chunk_seed: u64,
}

fn keyed_hash<const BYTES: usize>(key: &hmac::Key, text: &[u8]) -> [u8; BYTES] {
    *hmac::sign(key, text).as_ref().first_chunk().expect("no key or nonce is longer than a SHA-256")
}

impl Cipher {
    /// Derives them.
    pub fn new(key: &RecoveryKey) -> Self {
        let key = hmac::Key::new(HMAC_SHA256, &key.0);
        Self {
            piece_key: keyed_hash(&key, b"archive 1 piece"),
            head_key: keyed_hash(&key, b"archive 1 head"),
            nonce_key: hmac::Key::new(HMAC_SHA256, &keyed_hash::<32>(&key, b"archive 1 nonce")),
            key_check: keyed_hash(&key, b"archive 1 check"),
            chunk_seed: u64::from_be_bytes(keyed_hash(&key, b"archive 1 chunks")),
        }
    }

    /// The bytes of a head.
    pub fn seal_head(&self, head: &v1::ArchiveHead) -> Bytes {
        [MAGIC, &[FORMAT], &self.key_check, &self.seal(&self.head_key, &head.encode_to_vec())].concat().into()
    }

    /// Reads them.
    pub fn open_head(&self, bytes: &[u8]) -> Result<v1::ArchiveHead, Error> {
        let rest = match bytes.strip_prefix(MAGIC) {
            Some([FORMAT, rest @ ..]) => rest,
            Some([format, ..]) if *format > FORMAT => return Err(Error::Format(*format)),
            _ if bytes.is_empty() => return Err(Error::Empty),
            _ => return Err(Error::DamagedHead),
        };
        let (key_check, sealed) = rest.split_first_chunk().ok_or(Error::DamagedHead)?;
        let failure = if *key_check == self.key_check { Error::DamagedHead } else { Error::WrongKey };
        Message::decode(&open(&self.head_key, sealed).ok_or(failure)?[..]).map_err(Error::content)
    }

    pub(crate) fn seal_piece(&self, chunk: &[u8]) -> Piece {
        let bytes = self.seal(&self.piece_key, chunk);
        Piece { hash: hash_of(&bytes), bytes: bytes.into() }
    }

    pub(crate) fn open_piece(&self, piece: &Piece) -> Result<Vec<u8>, Error> {
        open(&self.piece_key, &piece.bytes).ok_or(Error::WrongPiece(piece.hash))
    }

    fn seal(&self, key: &[u8; 32], text: &[u8]) -> Vec<u8> {
        let mut encoder = DeflateEncoder::new(Vec::new(), Compression::fast());
        let mut packed = encoder.write_all(text).and_then(|()| encoder.finish()).expect("a vector has room");
        // A deflate stream marks its own end.
        packed.resize(loop_cipher::padded_length(packed.len()), 0);
        let nonce: [u8; NONCE_BYTES] = keyed_hash(&self.nonce_key, &packed);
        let sealed =
            loop_cipher::encrypt(key, &nonce, &packed).expect("a chunk is far below the cipher's limit");
        [&nonce[..], &sealed].concat()
    }
}

fn open(key: &[u8; 32], bytes: &[u8]) -> Option<Vec<u8>> {
    let (nonce, sealed) = bytes.split_first_chunk()?;
    let (packed, mut text) = (loop_cipher::decrypt(key, nonce, sealed)?, Vec::new());
    DeflateDecoder::new(&packed[..]).read_to_end(&mut text).ok()?;
    Some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_head_opens_only_whole_and_with_its_key() {
        let [cipher, other] = [1, 2].map(|byte| Cipher::new(&RecoveryKey([byte; 32])));
        let head = v1::ArchiveHead { epoch: 7, ..Default::default() };
        let sealed = cipher.seal_head(&head);
        assert_eq!(cipher.open_head(&sealed).unwrap(), head);
        assert!(matches!(other.open_head(&sealed), Err(Error::WrongKey)));
        assert!(matches!(cipher.open_head(b"LOOPARC\x02"), Err(Error::Format(2))));
        for length in 1..sealed.len() {
            assert!(matches!(cipher.open_head(&sealed[..length]), Err(Error::DamagedHead)), "{length}");
        }

        let forged = [&sealed[..16], &cipher.seal_piece(&head.encode_to_vec()).bytes].concat();
        assert!(matches!(cipher.open_head(&forged), Err(Error::DamagedHead)));
    }

    #[test]
    fn short_texts_give_pieces_of_one_size() {
        let cipher = Cipher::new(&RecoveryKey([1; 32]));
        let [yes, no] = ["yes", "no, and never ask me again"].map(|text| cipher.seal_piece(text.as_bytes()));
        assert_eq!(yes.bytes.len(), no.bytes.len());
        assert_ne!(yes.bytes[..NONCE_BYTES], no.bytes[..NONCE_BYTES]);
        assert_eq!(cipher.open_piece(&yes).unwrap(), b"yes");
    }
}
