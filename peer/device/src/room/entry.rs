//! What somebody has said in a conversation.

use loop_device_proto::core::DeviceId;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::charter::RoomId;

/// Longest message, bytes.
pub const TEXT_BYTES_MAX: usize = 8 * 1024;

/// Tells an entry from all others: 63 bits of the hash of its signature, which say nothing about its text.
pub(crate) type Print = u64;

/// What is said.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Body {
    /// A message.
    Text(String),
    /// The author is no longer there, and says nothing after this.
    Left,
    /// The room is deleted: nobody says anything more. Only its creator's word counts.
    Deleted,
}

/// One of them, with its place among those of its author.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// Who says it.
    pub author: DeviceId,
    /// 1 for the author's first.
    pub seq: u64,
    /// When, by the author's clock, milliseconds since 1970.
    pub at_ms: u64,
    /// What.
    pub body: Body,
    /// The author's, of [`Self::to_sign`].
    pub signature: String,
}

impl Entry {
    /// What its author signs: nobody can say it for them, nor in another room.
    pub fn to_sign(&self, room: &RoomId) -> Vec<u8> {
        let (kind, text) = match &self.body {
            Body::Text(text) => (0_u8, text.as_str()),
            Body::Left => (1, ""),
            Body::Deleted => (2, ""),
        };
        let numbers = [self.seq.to_be_bytes(), self.at_ms.to_be_bytes()].concat();
        [b"loop-device says\0".as_slice(), &room.0, &self.author.0, &numbers, &[kind], text.as_bytes()]
            .concat()
    }

    /// Its print.
    pub(crate) fn print(&self) -> Print {
        let hash = Sha256::digest(self.signature.to_ascii_lowercase());
        hash.iter().take(8).fold(0, |print, byte| (print << 8) | u64::from(*byte)) >> 1
    }

    /// Its place in the history's order, which is the same on all devices.
    pub(crate) fn place(&self) -> (u64, u64, Print) {
        (self.at_ms, self.seq, self.print())
    }

    /// Whether it has a size that others take.
    pub fn is_sound(&self) -> bool {
        !matches!(&self.body, Body::Text(text) if text.is_empty() || text.len() > TEXT_BYTES_MAX)
    }
}
