//! Who makes a request, and about which forum. Reads, writes and logins share these values.

use std::net::IpAddr;

use bytes::Bytes;
use loop_atomjump::fake_ip;
use loop_proto::{ids::ForumKey, v1};

/// A client, and the forum that its request is about. Routing may replace the client's session and the forum.
#[derive(Clone)]
pub struct Asker {
    /// Who makes the request.
    pub client: Client,
    /// It is `None` if the request names no forum.
    pub forum: Option<Target>,
}

/// The forum of a request, which may not exist yet.
#[derive(Clone)]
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

/// What the edge knows about the sender of a request. Peers learn only what [`Client::request`] contains.
#[derive(Clone)]
pub struct Client {
    /// The key of its session, which does not reveal the session's secret id. It is empty for robots.
    pub session_id: String,
    /// How it has come by that session.
    pub session_kind: SessionKind,
    /// Its network address.
    pub address: IpAddr,
    /// Whether it is on the machine of a hub that is not public, or is the operator.
    pub is_local: bool,
    /// Whether another site's page or a link may have made a browser send a write. That write has no moderator's rights.
    pub is_foreign: bool,
    /// The origin of the page that has sent the request, or `null`. It is `None` for this server's pages and for programs.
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
    /// It has named none. It is a robot, or the edge has made a session for this request.
    Unnamed,
}

impl Asker {
    /// Returns the key of the forum.
    pub fn forum_key(&self) -> Option<ForumKey> {
        self.forum.as_ref().map(|forum| forum.key)
    }

    /// Returns the name of the forum, unless the request has only its key.
    pub fn forum_name(&self) -> Option<&[u8]> {
        self.forum.as_ref()?.name.as_deref()
    }
}

impl Client {
    /// Returns whether others could guess the id of its session.
    pub fn has_weak_session(&self) -> bool {
        self.session_kind == SessionKind::Weak
    }

    /// Returns the address that rows have for its session, in place of a network address.
    pub fn fake_ip(&self) -> String {
        fake_ip(self.session_id.as_bytes())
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

    /// Leads the request to the forum with this name instead.
    pub fn redirect(&mut self, name: &str) {
        *self = Self { general: self.general.clone(), ..Self::named(name) };
    }
}
