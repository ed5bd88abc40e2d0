//! A read: one question of a client, which changes nothing.
//!
//! The edge builds one [`Read`], whether the request came as JSON, by gRPC or to a PHP route. The hub charges it, routes it, and
//! answers with the [`Reply`](crate::Reply) that its query names.

use loop_atomjump::find::Wanted;
use loop_proto::{ids::MessageId, v1};

use crate::{
    client::{Asker, Target},
    messages::{EventCursor, Span},
    script::Script,
};

/// One question. Its bounds have been checked, but not its client's rights.
pub struct Read {
    /// Who asks, and about which forum.
    pub asker: Asker,
    /// What is asked.
    pub query: Query,
}

/// What a read asks for. Each variant says which type its reply has.
pub enum Query {
    /// Asks for at most so many messages, as a [`v1::MessagePage`].
    Page(Span, usize),
    /// Asks for the same page as the `Bytes` of its JSON, which is joined from what the hub has cached of each message.
    PageAsJson(Span, usize),
    /// Asks for at most so many messages, which stand before the named one if there is one, as a [`v1::ReadReply`].
    Latest(Option<MessageId>, usize),
    /// Asks for one boxed [`v1::ChatMessage`].
    Message(MessageId),
    /// Asks for the wanted [`v1::SearchPage`], followed by the pages that it names.
    Search(Wanted),
    /// Asks for a [`v1::ForumCount`] of each of these forums. The counts have no names.
    Counts(Vec<Target>),
    /// Asks for the [`Unread`](loop_atomjump::Unread) messages of a session, which need not be the client's.
    Unread {
        /// The key of that session.
        reader: String,
        /// The second and the id of the last message that it has read.
        marker: (u64, u32),
    },
    /// Asks for the forum's [`Events`](crate::Events).
    Events {
        /// They begin behind this cursor, or else now.
        cursor: Option<EventCursor>,
        /// A page with a seat counts among those who show the forum.
        seat: Option<u64>,
    },
    /// Asks for the [`Followed`](crate::Followed) messages behind a bookmark, or from now on.
    Follow(Option<v1::Bookmark>),
    /// Asks who the client's session is, as a [`v1::WhoAmIReply`].
    Identity,
    /// Asks whether the client's session is stored. A hub that cannot find out replies `true`.
    HasSession,
    /// Asks whether the client's session is this user's in the forum, or anywhere if the read names no forum.
    IsUser {
        /// The user's id.
        user: u32,
        /// Whether this hub has caught up with the others since the request came.
        is_fresh: bool,
    },
    /// Asks for what one of AtomJump's routes shows.
    Script(Script, ScriptOutput),
}

/// What is made of a request to one of AtomJump's routes.
pub enum ScriptOutput {
    /// The script's own [`Answer`](loop_atomjump::Answer), such as a list or the chat page.
    Rendered,
    /// A stream of each [`Change`](crate::Change) of the list. The browser has been told everything through this record.
    Changes(Option<u64>),
    /// The forum's messages, [`Downloaded`](crate::Downloaded).
    Download,
    /// A page of a search, as an [`Answer`](loop_atomjump::Answer).
    Search,
    /// The `Bytes` that a plugin's script says. This is its path below AtomJump's folder.
    Plugin(String),
}
