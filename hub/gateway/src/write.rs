//! A write: one change to a forum that a client asks for, on its way from the edge to the log.
//!
//! The edge builds one [`Write`], whether the request came as JSON, by gRPC or to a PHP route. Routing, replies and screening
//! then read and change only this value. The last step before the log is [`Write::encode`], because peers execute PHP forms.

use std::net::IpAddr;

use bytes::Bytes;
use loop_atomjump::{
    Revision,
    post::{Addressing, Post},
};
use loop_net::forwarded::is_below;
use loop_proto::{
    ids::{ForumKey, MessageId, RequestId},
    v1,
};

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

/// The forum of a write, which may not exist yet.
pub struct Target {
    /// The hash of its name.
    pub key: ForumKey,
    /// Its secret name. An operator may give only the key, and then cannot create the forum.
    pub name: Option<Bytes>,
    /// Whether the name is in the form's `uniqueFeedbackId` instead of `passcode`. AtomJump ignores such a deletion.
    pub is_feedback_id: bool,
    /// AtomJump's options for a new forum, such as its decay date.
    pub general: Bytes,
}

/// What the edge knows about the sender of a write. Peers learn only what [`Client::request`] contains.
pub struct Client {
    /// The key of its session, which does not reveal the session's secret id. It is empty for robots.
    pub session_id: String,
    /// How it has come by that session.
    pub session_kind: SessionKind,
    /// Its network address.
    pub address: IpAddr,
    /// Whether it is on the machine of a hub that is not public, or is the operator.
    pub is_local: bool,
    /// Whether another site's page or a link may have made a browser send the write. It then has no moderator's rights.
    pub is_foreign: bool,
    /// The origin of the page that has sent the write, or `null`. It is `None` for this server's pages and for programs.
    pub foreign_origin: Option<String>,
    /// The id of the site in which it expects the forum to be.
    pub stated_site: Option<Vec<u8>>,
    /// Its proof of work. Any text, even a wrong one, shows that it can solve a challenge.
    pub proof: Option<String>,
    /// The address by which it has reached this hub, for links.
    pub base_url: String,
    /// Whether that address has a payment page to link to.
    pub payment_page: bool,
    /// The headers that peers may see. Only the cookie that names a language is among them.
    pub headers: Vec<v1::Header>,
}

/// How a client has come by its session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SessionKind {
    /// It has named a session.
    Named,
    /// It has named a session whose id others could guess.
    Weak,
    /// It has named none. It is a robot, or the edge has made a session for this write.
    Unnamed,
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

impl Target {
    /// Makes the target with this name.
    pub fn named(name: &str) -> Self {
        let key = ForumKey::of_name(name.as_bytes());
        Self { name: Some(name.to_owned().into()), ..Self::of_key(key) }
    }

    /// Makes the target with this key, whose name is unknown.
    pub const fn of_key(key: ForumKey) -> Self {
        Self { key, name: None, is_feedback_id: false, general: Bytes::new() }
    }

    /// Leads the write to the forum with this name instead.
    pub fn redirect(&mut self, name: &str) {
        *self = Self { general: self.general.clone(), ..Self::named(name) };
    }
}
