//! What devices ask one another. A question and its answer are each a description as JSON, and bytes.

use std::collections::BTreeMap;

use bytes::{BufMut, Bytes};
use loop_device_proto::core::{DeviceId, Line, PaperHash};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::room::{Claim, Mandate, RoomId, Told};

/// Bytes of a paper in one answer.
pub const CHUNK_BYTES: usize = 96 * 1024;

/// Bytes of entries in one exchange. With one entry more it still fits into what a hub passes on.
pub const ENTRIES_BYTES: usize = 96 * 1024;

/// A question.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Ask {
    /// Are you there?
    Ping,
    /// What do you tell colleagues of yourself?
    Profile,
    /// Bytes of a paper, from a place on.
    Chunk {
        /// Which paper.
        hash: PaperHash,
        /// From where.
        offset: u64,
    },
    /// What we have of a conversation; what have you?
    Room(Box<Told>),
    /// How long do the members of this room take to answer you?
    Report(RoomId),
    /// Do you vote for me?
    Vote {
        /// For which epoch of which room.
        claim: Claim,
        /// Why the host is one that is away.
        mandate: Option<Mandate>,
    },
}

/// An answer.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Answer {
    /// Yes.
    Pong,
    /// This.
    Profile(Contact),
    /// The bytes that follow.
    Chunk,
    /// That paper is not here.
    Missing,
    /// What we have of it.
    Room(Box<Told>),
    /// Milliseconds.
    Report(BTreeMap<DeviceId, u32>),
    /// Its signature if it does.
    Vote(Option<String>),
    /// It is nothing to you, or nothing known here.
    Refused,
}

/// What is told to whoever asks, and not to hubs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contact {
    /// Where the owner is reached by mail.
    pub email: Line<200>,
}

/// One message.
pub fn encode<T: Serialize>(head: &T, body: &[u8]) -> Vec<u8> {
    let head = serde_json::to_vec(head).expect("texts and numbers can be written");
    let mut bytes = Vec::with_capacity(4 + head.len() + body.len());
    bytes.put_u32(head.len() as u32);
    bytes.put_slice(&head);
    bytes.put_slice(body);
    bytes
}

/// `None` if it is no message.
pub fn decode<T: DeserializeOwned>(bytes: Vec<u8>) -> Option<(T, Bytes)> {
    let bytes = Bytes::from(bytes);
    let (length, rest) = bytes.split_first_chunk::<4>()?;
    let end = usize::try_from(u32::from_be_bytes(*length)).ok()?;
    let head = serde_json::from_slice(rest.get(..end)?).ok()?;
    Some((head, bytes.slice(4 + end..)))
}
