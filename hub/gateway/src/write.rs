//! A write: one change to a forum that a client asks for, on its way from the edge to the log.
//!
//! The edge builds one [`Write`], whether the request came as JSON, by gRPC or to a PHP route. Routing, replies and screening
//! then read and change only this value. The last step before the log is [`Write::encode`], because peers execute PHP forms.

use loop_atomjump::{
    Revision,
    post::{Addressing, Post},
};
use loop_net::forwarded::is_below;
use loop_proto::ids::{MessageId, RequestId};

use crate::client::{Client, Target};

/// One change to a forum. Its lengths have been checked, but not its client's rights.
pub struct Write {
    /// The log applies each id once. It is the same in each retry of a post that has a key, and random otherwise.
    pub request_id: RequestId,
    /// Who asks for the change.
    pub client: Client,
    /// The forum that changes.
    pub forum: Target,
    /// What changes.
    pub action: Action,
    /// Whether the write is refused if it names a message that does not exist for its client. The PHP routes and
    /// the gRPC method `Reply` accept such a write, as AtomJump does.
    pub is_strict: bool,
    /// Whether the hub has found that the write deletes a message which its client has inherited from a guest.
    pub is_by_heir: bool,
    /// A label that the receipt repeats, so that the client or a later attempt recognises the post.
    pub msg_id: Option<String>,
    /// How hubs of version 1 recognise a retry of this post, if it has an idempotency key.
    pub v1_identity: Option<V1Identity>,
    /// The address of the page on which a post was written, for links in mails.
    pub page_url: Option<String>,
    /// Fields of a browser's form that no rule of a hub depends on, such as the author's location. They are logged unchanged.
    pub passed_on: Vec<(&'static str, Vec<u8>)>,
}

/// The values that hubs of version 1 give to a post with an idempotency key. Their request id also covers the forum and the text.
///
/// The attempts of one post may reach hubs of both versions during an upgrade, and must still make only one message.
pub struct V1Identity {
    /// It takes the place of [`Write::request_id`].
    pub request_id: RequestId,
    /// It takes the place of [`Write::msg_id`].
    pub msg_id: String,
}

/// What a write does.
pub enum Action {
    /// Writes a message or a typing notice.
    Post(Post),
    /// Deletes a message.
    Delete(MessageId),
    /// Hides a typing notice, unless it has become a message.
    StopTyping(MessageId),
    /// Edits a message, or changes a reaction to it.
    Revise(MessageId, Revision),
}

impl Write {
    /// Makes a write that is not strict, and has none of the optional fields.
    pub const fn new(request_id: RequestId, client: Client, forum: Target, action: Action) -> Self {
        Self {
            request_id,
            client,
            forum,
            action,
            is_strict: false,
            is_by_heir: false,
            msg_id: None,
            v1_identity: None,
            page_url: None,
            passed_on: Vec::new(),
        }
    }

    /// Returns the post, if the write is one.
    pub const fn post(&self) -> Option<&Post> {
        match &self.action {
            Action::Post(post) => Some(post),
            _ => None,
        }
    }

    /// Returns the post for a change, if the write is one.
    pub const fn post_mut(&mut self) -> Option<&mut Post> {
        match &mut self.action {
            Action::Post(post) => Some(post),
            _ => None,
        }
    }

    /// Returns the typing notice whose place and id the write takes.
    pub fn typing_id(&self) -> Option<MessageId> {
        self.post()?.typing_id
    }

    /// Returns whether the write needs a new message id.
    pub fn creates_message(&self) -> bool {
        self.post().is_some_and(|post| post.typing_id.is_none())
    }

    /// Returns whether the write was made on a page of another website than this server.
    pub fn is_from_website(&self) -> bool {
        let is_other_page = |url: &str| !url.is_empty() && !is_below(url, &self.client.base_url);
        // AtomJump's script on a website names that website's owner, as `address:user`.
        let names_owner =
            |post: &Post| matches!(&post.addressing, Addressing::Verbatim { site, .. } if site.contains(':'));
        self.page_url.as_deref().is_some_and(is_other_page)
            || self.client.foreign_origin.as_deref().is_some_and(|origin| origin != "null")
            || self.post().is_some_and(names_owner)
    }

    /// Returns the name under which the write creates its forum if that does not exist. Only a post creates one.
    pub fn opens(&self) -> Option<&[u8]> {
        self.post().and(self.forum.name.as_deref())
    }
}
