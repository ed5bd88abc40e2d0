//! What a device and a hub say to one another over a WebSocket: text is JSON, everything binary is a frame for another device.

use bytes::{BufMut, Bytes, BytesMut};
use ed25519_dalek::{Signature, VerifyingKey};
use serde::{Deserialize, Serialize};

use crate::core::{Card, Change, DeviceId, Paper, PaperHash, from_hex};

/// Where a hub's door for devices is.
pub const PATH: &str = "/devices";

/// Longest message either side takes, bytes.
pub const MESSAGE_BYTES_MAX: usize = 256 * 1024;

/// What a device signs, before the hub's nonce: a signature for this can be used for nothing else.
const JOINS: &[u8] = b"loop-device joins a directory\0";

/// From a device.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ToHub {
    /// Comes first. The device listens by then.
    Register {
        /// Who it is.
        id: DeviceId,
        /// Its signature of [`to_sign`], hexadecimal.
        proof: String,
        /// Whose it is.
        card: Card,
    },
    /// What it says of itself now.
    Describe(Card),
    /// It holds this paper.
    Hold(Paper),
    /// It holds this paper no longer.
    Release(PaperHash),
    /// Whether it cannot reach another device.
    Vote {
        /// Which.
        on: DeviceId,
        /// It cannot.
        failed: bool,
    },
}

/// From a hub.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FromHub {
    /// Comes first.
    Hello {
        /// To be signed; hexadecimal.
        nonce: String,
        /// Where the hubs of its group speak HTTP, its own address first. A device may be at all of them.
        hubs: Vec<String>,
    },
    /// The device is listed. All there is follows, then what changes.
    Welcome,
    /// Something was not taken.
    Refused {
        /// Why, for people.
        why: String,
    },
    /// Of the directory.
    Change(Change),
}

/// What a device signs to show that it is who it says.
pub fn to_sign(nonce: &str) -> Vec<u8> {
    [JOINS, nonce.as_bytes()].concat()
}

/// Whether `signature` (hexadecimal) is `device`'s, of `text`.
pub fn is_signed(device: &DeviceId, text: &[u8], signature: &str) -> bool {
    let signature = from_hex::<64>(signature).map(|bytes| Signature::from_bytes(&bytes));
    let (Some(signature), Ok(key)) = (signature, VerifyingKey::from_bytes(&device.0)) else { return false };
    key.verify_strict(text, &signature).is_ok()
}

/// What a frame is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A question.
    Ask = 0,
    /// The answer to one.
    Answer = 1,
    /// The hub's word that a question did not arrive.
    Undelivered = 2,
}

/// Something sealed, on its way from one device to another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame {
    /// On the way to the hub: whom it is for. From there on: whom it is from.
    pub other: DeviceId,
    /// Which question it is, or answers.
    pub call: u64,
    /// What it is.
    pub kind: Kind,
    /// What only the two devices can read.
    pub sealed: Bytes,
}

/// Bytes before what is sealed.
const HEAD_BYTES: usize = 32 + 8 + 1;

impl Frame {
    /// As it is sent.
    pub fn encode(&self) -> Bytes {
        let mut bytes = BytesMut::with_capacity(HEAD_BYTES + self.sealed.len());
        bytes.put_slice(&self.other.0);
        bytes.put_u64(self.call);
        bytes.put_u8(self.kind as u8);
        bytes.put_slice(&self.sealed);
        bytes.freeze()
    }

    /// `None` if it is no frame.
    pub fn decode(bytes: &Bytes) -> Option<Self> {
        let (head, _) = bytes.split_first_chunk::<HEAD_BYTES>()?;
        let (other, rest) = head.split_first_chunk::<32>()?;
        let (call, rest) = rest.split_first_chunk::<8>()?;
        let kind = match rest {
            [0] => Kind::Ask,
            [1] => Kind::Answer,
            [2] => Kind::Undelivered,
            _ => return None,
        };
        let (other, call) = (DeviceId(*other), u64::from_be_bytes(*call));
        Some(Self { other, call, kind, sealed: bytes.slice(HEAD_BYTES..) })
    }
}

#[cfg(test)]
mod tests {
    use ed25519_dalek::{Signer, SigningKey};
    use proptest::prelude::*;

    use super::*;
    use crate::core::to_hex;

    #[test]
    fn only_the_owner_of_a_key_registers_and_for_this_nonce_only() {
        let key = SigningKey::from_bytes(&[7; 32]);
        let id = DeviceId(key.verifying_key().to_bytes());
        let proof = to_hex(&key.sign(&to_sign("12")).to_bytes());
        assert!(is_signed(&id, &to_sign("12"), &proof));
        assert!(!is_signed(&id, &to_sign("13"), &proof));
        assert!(!is_signed(&DeviceId([1; 32]), &to_sign("12"), &proof));
        assert!(!is_signed(&id, &to_sign("12"), "7"));
    }

    proptest! {
        #[test]
        fn what_is_no_frame_is_refused_and_what_is_one_stays_as_it_was(
            bytes in prop::collection::vec(any::<u8>(), 0..80)
        ) {
            let bytes = Bytes::from(bytes);
            match Frame::decode(&bytes) {
                Some(frame) => prop_assert_eq!(frame.encode(), bytes),
                None => prop_assert!(bytes.len() < HEAD_BYTES || bytes[40] > 2),
            }
        }
    }
}
