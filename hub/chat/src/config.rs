//! The settings that the chat wing uses. The hub validates them.

use std::fmt;

use lettre::message::Mailbox;
use loop_net::secret::Secret;
use loop_proto::ids::ForumId;
use loop_raft_store::machine::HubState;

/// Bytes that windows may take while requests use them, however small the cache is. One forum may need as much.
pub const WINDOW_BYTES_MIN: usize = 16 << 20;

/// So many a minute. 0: as many as come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PerMinute {
    /// In one session, which is one person in one browser.
    pub session: u32,
    /// From one address: a household has one, and so have many schools.
    pub address: u32,
    /// In one forum.
    pub forum: u32,
}

/// How much clients may ask. By default nobody is held back: whoever starts a hub as it is used takes [`Self::USUAL`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LimitsConfig {
    /// Messages written.
    pub messages: PerMinute,
    /// Everything that changes nothing.
    pub reads: PerMinute,
}

impl LimitsConfig {
    /// More than people send and read, however many of them are in one place: only programs come to it. A forum may have any number of
    /// readers.
    pub const USUAL: Self = Self {
        messages: PerMinute { session: 30, address: 600, forum: 3_000 },
        reads: PerMinute { session: 1_200, address: 60_000, forum: 0 },
    };
}

/// In which forums browsers are introduced to one another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AssistedForums {
    /// In none.
    None,
    /// In those whose owners want it.
    Chosen,
    /// In all.
    All,
}

impl AssistedForums {
    /// Whether in this one; `None`: nobody has opened it yet.
    pub fn has(self, state: &HubState, forum: Option<ForumId>) -> bool {
        let forum = forum.and_then(|forum| state.forum(forum));
        match self {
            Self::None => false,
            Self::Chosen => forum.is_some_and(|forum| forum.access.is_assisted),
            Self::All => true,
        }
    }

    /// Returns whether a forum's owner decides it.
    pub fn are_chosen(self) -> bool {
        self == Self::Chosen
    }
}

/// How a mail server is spoken to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encryption {
    /// By TLS.
    FromTheStart,
    /// By TLS once the server has agreed to it; not at all if it does not.
    StartTls,
    /// By TLS if the server offers it, with any certificate (RFC 7435); otherwise in plain text.
    None,
}

/// A mail server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MailServer {
    /// Its name or address.
    pub host: String,
    /// Its port.
    pub port: u16,
    /// How it is spoken to.
    pub encryption: Encryption,
    /// User and password, if it asks for them.
    pub login: Option<(String, Secret)>,
}

/// How hubs send mail.
#[derive(Clone, PartialEq, Eq)]
pub struct MailConfig {
    /// By whom.
    pub server: MailServer,
    /// The URL by which it was given, without the password.
    pub url_masked: String,
    /// From whom.
    pub from: Mailbox,
    /// What links begin with, without a slash at the end.
    pub public_url: String,
}

impl fmt::Debug for MailConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} from {} ({})", self.url_masked, self.from, self.public_url)
    }
}
