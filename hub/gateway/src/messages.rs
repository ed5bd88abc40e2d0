//! What the typed calls about messages and events take and give.

use std::{
    fmt,
    str::FromStr,
    sync::{Arc, OnceLock},
};

use bytes::Bytes;
use futures::stream::BoxStream;
use loop_atomjump::{Answer, RevisionError};
use loop_proto::{
    ids::{ForumId, MessageId},
    sites::Denial,
    v1,
};

use crate::{
    errors::{CallError, ForumError},
    refusal::AccessRefusal,
};

/// Begins the `msg_id` of a typed post with an idempotency key. The rest is the post's *fingerprint*, a hash of what it says.
/// A receipt echoes the `msg_id`, so it tells a retry from another post with the same key.
pub const FINGERPRINT_MARK: &str = "~#";

/// Why a call about a message is refused.
#[derive(Debug, thiserror::Error)]
pub enum MessageError {
    /// What it names does not exist for the caller.
    #[error("{0}")]
    NotFound(&'static str),
    /// The message is somebody else's.
    #[error("only its author and the forum's moderators can delete a message")]
    NotAuthor,
    /// As for any call in a forum.
    #[error(transparent)]
    Forum(#[from] ForumError),
    /// The message cannot take an edit or a reaction.
    #[error(transparent)]
    Revision(#[from] RevisionError),
}

impl From<CallError> for MessageError {
    fn from(error: CallError) -> Self {
        Self::Forum(error.into())
    }
}

impl MessageError {
    /// Returns the error as AtomJump's routes tell it. Their reads name no message, so all final refusals are alike there.
    pub fn into_call_error(self) -> CallError {
        match self {
            Self::Forum(ForumError::Unserved(error)) => error,
            _ => AccessRefusal::ShutOut.into(),
        }
    }
}

/// What has become of a post that was not refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sent {
    /// It is in the forum.
    Published(MessageId),
    /// It waits for a moderator.
    Held,
    /// It is a typing notice that nobody is shown.
    Ignored,
    /// The write was no post, and is committed.
    Done,
}

impl Sent {
    /// Returns the message's id, for interfaces that report every other outcome as an error.
    pub fn published(self) -> Result<MessageId, ForumError> {
        match self {
            Self::Published(id) => Ok(id),
            Self::Held => Err(CallError::from(Denial::Held).into()),
            Self::Ignored | Self::Done => Err(ForumError::ReadOnly),
        }
    }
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
    /// The forum's id then, for it may be closed and opened anew; 0: it was not open. In a site's events: a digest of its
    /// conversations.
    pub forum: u32,
    /// Some bits of the group's id, for a server that was restored counts its records anew; 0: any group.
    pub group: u32,
}

impl EventCursor {
    /// A position in the log of the group with this id.
    pub fn new(record: u64, forum: Option<ForumId>, group_id: u64) -> Self {
        Self { record, forum: forum.map_or(0, ForumId::get), group: (group_id & 0xff_ffff) as u32 }
    }

    /// Whether a client can go on from here, when the log is at `now`. The forum may have been closed, or the server restored.
    pub const fn leads_to(self, now: Self) -> bool {
        self.record <= now.record
            && (self.forum == 0 || self.forum == now.forum)
            && (self.group == 0 || self.group == now.group)
    }
}

impl FromStr for EventCursor {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut parts = text.splitn(3, '.');
        let mut next = || parts.next().unwrap_or("0");
        Ok(Self { record: next().parse()?, forum: next().parse()?, group: u32::from_str_radix(next(), 16)? })
    }
}

impl fmt::Display for EventCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{:x}", self.record, self.forum, self.group)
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

/// The answer to a download.
pub enum Downloaded {
    /// It is complete.
    Whole(Answer),
    /// It is a file whose messages are fetched while it is sent.
    Streamed {
        /// The file's media type.
        content_type: &'static str,
        /// The file's bytes. An error means that the rest is missing, and the client must be able to notice that.
        parts: BoxStream<'static, Result<Bytes, CallError>>,
    },
}

/// What a browser that watches a forum is told.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// Its list is another one.
    List {
        /// Through which record of the forum it has been told everything. A number to go on from.
        through: u64,
        /// What is new, as JSON in one line.
        json: Bytes,
    },
    /// So many browsers show the forum now, this one included.
    Company(usize),
}

/// What somebody who follows a forum is told.
pub type Followed = BoxStream<'static, Result<v1::WatchEvent, ForumError>>;
