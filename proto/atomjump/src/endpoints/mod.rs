//! The endpoints of a chatting browser, each a pure function of request, session and view.
//!
//! Owns AtomJump's behaviour. Never writes a row: what changes is returned as facts. Never knows hubs or files.

pub mod chat_page;
pub mod download;
pub mod find;
pub mod follow;
pub mod hide;
pub mod index_page;
pub mod logged_status;
pub mod message_buttons;
pub mod options;
mod query;
pub mod said;
pub mod search;
pub mod shout;
pub mod unread;
pub mod watch;

use bytes::Bytes;

/// What AtomJump's readers and JSONP endpoints call their JSON.
pub const HTML: &str = "text/html; charset=UTF-8";
/// What `index.php` calls it.
pub const JSON: &str = "application/json";
/// What loop-server-fast calls it.
pub const FAST_HTML: &str = "text/html";

/// A response being made.
#[derive(Clone, Debug, Default)]
pub struct Answer {
    /// HTTP status.
    pub status: u32,
    /// Content type.
    pub content_type: &'static str,
    /// Whether the hub wraps the body in a callback.
    pub jsonp: bool,
    /// The body, not wrapped, without what is still to come into it.
    pub body: Vec<u8>,
    /// A list that is kept for whoever else is shown the same, and where in the body it belongs.
    pub list: Option<(usize, Bytes)>,
    /// Where in the body, behind the list, the browser's own session id belongs. It is a secret between the browser and the hub's edge,
    /// which alone puts it there.
    pub session_at: Option<usize>,
}

impl Answer {
    /// JSON for a callback.
    pub fn jsonp(content_type: &'static str, body: Vec<u8>) -> Self {
        Self { status: 200, content_type, jsonp: true, body, ..Self::default() }
    }

    /// A page.
    pub fn html(body: String) -> Self {
        Self { status: 200, content_type: HTML, body: body.into_bytes(), ..Self::default() }
    }

    /// Nothing, as AtomJump answers where it expects no reader.
    pub fn empty() -> Self {
        Self::html(String::new())
    }

    /// A refusal in one sentence.
    pub fn refused(status: u32, sentence: &str) -> Self {
        Self { status, content_type: "text/plain; charset=UTF-8", body: sentence.into(), ..Self::default() }
    }

    /// The whole body, piece by piece, with the session id in its place, if it has one. An id's characters need no escape anywhere.
    pub fn pieces<'a>(&'a self, session_id: &'a str) -> [&'a [u8]; 5] {
        let (list_at, list) = self.list.as_ref().map_or((0, &[][..]), |(at, list)| (*at, &list[..]));
        let (session_at, session_id) =
            self.session_at.map_or((self.body.len(), ""), |session_at| (session_at, session_id));
        let (head, rest) = self.body.split_at(list_at);
        let (middle, tail) = rest.split_at(session_at - list_at);
        [head, list, middle, session_id.as_bytes(), tail]
    }

    /// The answer with all of that in its body.
    pub fn naming(mut self, session_id: &str) -> Self {
        if self.list.is_some() || self.session_at.is_some() {
            self.body = self.pieces(session_id).concat();
            (self.list, self.session_at) = (None, None);
        }
        self
    }
}
