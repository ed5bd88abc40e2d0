//! What the typed calls about messages and events take and give.

use std::{
    fmt,
    str::FromStr,
    sync::{Arc, OnceLock},
};

use bytes::Bytes;
use futures::stream::BoxStream;
use loop_proto::{ids::MessageId, v1};

use crate::errors::{CallError, ForumError};

/// Why a call about a message is refused.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum MessageError {
    /// What it names does not exist for the caller.
    #[error("{0}")]
    NotFound(&'static str),
    /// The message is somebody else's.
    #[error("only its author and the forum's moderators can delete a message")]
    NotAuthor,
    /// A private message would reach nobody.
    #[error("this forum is in no site and has no subscribers, so nobody would read a message to its staff")]
    NoStaff,
    /// As for any call in a forum.
    #[error(transparent)]
    Forum(#[from] ForumError),
}

impl From<CallError> for MessageError {
    fn from(error: CallError) -> Self {
        Self::Forum(error.into())
    }
}

/// What has become of a post that was not refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Sent {
    /// It is in the forum.
    Published(MessageId),
    /// It waits for a moderator.
    Held,
    /// It is a typing notice that nobody is shown.
    Ignored,
}

/// A position among a forum's messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Anchor {
    /// A second and an id, which stay valid when the message is deleted.
    Place(u64, u32),
    /// Wherever this message stands.
    Message(MessageId),
}

impl FromStr for Anchor {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Ok(match text.split_once('-') {
            Some((at_s, id)) => Self::Place(at_s.parse()?, id.parse()?),
            None => MessageId::new(text.parse()?).map_or(Self::Place(0, 0), Self::Message),
        })
    }
}

impl fmt::Display for Anchor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Place(at_s, id) => write!(f, "{at_s}-{id}"),
            Self::Message(id) => write!(f, "{}", id.get()),
        }
    }
}

/// Which messages a page has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Span {
    /// The newest.
    Newest,
    /// The newest before a position.
    Before(Anchor),
    /// The oldest behind one.
    After(Anchor),
}

/// A position in a forum's events, valid on all hubs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EventCursor {
    /// The client has every change through this record of the log.
    pub record: u64,
    /// The forum's id then, for it may be closed and opened anew; 0: it was not open.
    pub forum: u32,
}

impl FromStr for EventCursor {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (record, forum) = text.split_once('.').unwrap_or((text, "0"));
        Ok(Self { record: record.parse()?, forum: forum.parse()? })
    }
}

impl fmt::Display for EventCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.record, self.forum)
    }
}

/// An event that many readers get, and that is encoded once for all of them.
pub struct SharedEvent {
    /// The event.
    pub event: v1::ForumEvent,
    encoded: OnceLock<Bytes>,
}

impl SharedEvent {
    /// Not encoded yet.
    pub fn new(event: v1::ForumEvent) -> Arc<Self> {
        Arc::new(Self { event, encoded: OnceLock::new() })
    }

    /// What `encode` has made of it for the first reader.
    pub fn encoded(&self, encode: impl FnOnce(&v1::ForumEvent) -> Bytes) -> &Bytes {
        self.encoded.get_or_init(|| encode(&self.event))
    }
}

/// A forum's events, those that wait together. The first item comes at once, and ends with a cursor.
pub type Events = BoxStream<'static, Result<Vec<Arc<SharedEvent>>, ForumError>>;
