//! What somebody sends to write a message, and the form of AtomJump's in which the log stores that.

use loop_proto::{
    ids::MessageId,
    php_params::{self, Params},
    v1,
};

pub use crate::notes::is_note;
use crate::{
    endpoints::shout::{CHECKSUM, given_name, name_by_rules},
    limits::{FieldError, check_message, check_name},
    notes::NOTE,
    request::message_id,
    text,
};

/// Stands for a site's staff in a form. No session has this address.
const STAFF: &str = "0.0.0.0";
/// Marks a row to a site's owner as one for the whole team. No session has this address either.
const TEAM: &str = "0.0.0.1";

/// Whom a post is for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Recipient {
    /// All who may read the forum.
    #[default]
    Everybody,
    /// The site's staff, or the subscribers of a forum outside sites.
    Staff,
    /// One user.
    User(u32),
    /// The form names only an address that AtomJump derives from a session. Many sessions share one, so hubs refuse this.
    Address,
}

/// How the row of a post names its readers. Rules are checked against the post's [`Recipient`], whatever this says.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Addressing {
    /// The row names the post's recipient.
    #[default]
    Recipient,
    /// The row keeps the addresses with which one of AtomJump's pages has named the recipient.
    Verbatim {
        /// The form's `whisper_to`.
        to: String,
        /// The form's `whisper_site`, which lists the forum's owners.
        site: String,
    },
    /// The row is private to this user, and is marked as part of a conversation that the site's team shares.
    Team(u32),
    /// The row names nobody, because its whole forum is one private conversation at a support desk.
    WholeForum,
    /// The row is a *note*: a desk's team has written it for itself, in a visitor's forum.
    Note,
}

/// A message that is to be written, or a notice that one is being typed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Post {
    /// Empty: that of the session.
    pub name: String,
    /// As it was typed.
    pub text: String,
    /// Whom it is for.
    pub recipient: Recipient,
    /// The message that it answers.
    pub reply_to: Option<MessageId>,
    /// The name of that message's author, for pages that cannot look it up.
    pub reply_name: String,
    /// It is only a notice.
    pub is_typing: bool,
    /// The notice whose place it takes.
    pub typing_id: Option<MessageId>,
    /// How its row names its readers.
    pub addressing: Addressing,
    /// The name that a hub has looked up in place of `reply_name`. The post's author has not chosen it, so no filter checks it.
    pub original_author: Option<String>,
}

/// Why a post would not come back as it was typed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PostError {
    /// The text is empty or invisible.
    #[error("text must have something visible in it")]
    Empty,
    /// Databases of AtomJump cannot store it.
    #[error("text cannot have the character NUL in it")]
    Nul,
    /// AtomJump's pages insert names as HTML, so they are cleaned.
    #[error(
        "name must be visible, and cannot have control characters or a `<` that begins a tag, or be \"Your Name\""
    )]
    Name,
    /// A row would not tell it from the text.
    #[error("name cannot have \": \" or end with a colon or a mark such as ➁ after its first 50 bytes")]
    LongName,
}

impl Post {
    /// A public message.
    pub fn new(name: &str, text: &str) -> Self {
        Self { name: name.to_owned(), text: text.to_owned(), ..Self::default() }
    }

    /// Reads a form. The name is as a message would show it.
    pub fn from_form(params: &Params) -> Self {
        let post = Self::from_form_verbatim(params);
        Self { name: post.cleaned_name(""), addressing: Addressing::Recipient, ..post }
    }

    /// Reads a form without cleaning its name or its addresses, so that [`Self::to_form`] writes the same message.
    pub fn from_form_verbatim(params: &Params) -> Self {
        let field = |name| params.text(name).unwrap_or_default();
        let to = field("whisper_to");
        let site = field("whisper_site");
        let recipient = match user_in(&to) {
            _ if to.trim().is_empty() => Recipient::Everybody,
            _ if site.trim() == to.trim() => Recipient::Staff,
            Some(user) => Recipient::User(user),
            None => Recipient::Address,
        };
        Self {
            name: given_name(params),
            text: field("message"),
            recipient,
            reply_to: message_id(params.get("reply_to")),
            reply_name: field("reply_name"),
            is_typing: params.get("typing") == Some(b"on"),
            typing_id: message_id(params.get("shout_id")),
            addressing: Addressing::Verbatim { to, site },
            original_author: None,
        }
    }

    /// The fields of its form, but for the forum's name and the session.
    pub fn to_form(&self) -> Vec<(&'static str, Vec<u8>)> {
        let id = |id: Option<MessageId>| id.map(|id| id.get().to_string()).unwrap_or_default();
        let (to, site) = match (&self.addressing, self.recipient) {
            (Addressing::Verbatim { to, site }, _) => (to.clone(), site.as_str()),
            (Addressing::Team(user), _) => (format!("{TEAM}:{user}"), ""),
            (Addressing::Note, _) => (NOTE.to_owned(), ""),
            (Addressing::WholeForum, _) | (_, Recipient::Everybody) => (String::new(), ""),
            (_, Recipient::Staff) => (STAFF.to_owned(), STAFF),
            (_, Recipient::User(user)) => (format!(":{user}"), ""),
            (_, Recipient::Address) => (STAFF.to_owned(), ""),
        };
        let fields = [
            ("message", self.text.clone()),
            // AtomJump's page encodes the name twice.
            ("your_name", php_params::encode(self.name.as_bytes())),
            ("whisper_to", to),
            ("whisper_site", site.to_owned()),
            ("reply_to", id(self.reply_to)),
            ("reply_name", self.original_author.as_ref().unwrap_or(&self.reply_name).clone()),
            ("typing", if self.is_typing { "on" } else { "" }.to_owned()),
            ("shout_id", id(self.typing_id)),
        ];
        let given = fields
            .into_iter()
            .filter(|(_, value)| !value.is_empty())
            .map(|(name, value)| (name, value.into_bytes()));
        std::iter::once(("cs", CHECKSUM.to_vec())).chain(given).collect()
    }

    /// The message that it has become, by the receipt of its write.
    pub fn id_in(&self, receipt: &v1::Receipt) -> Option<MessageId> {
        // AtomJump answers with a string where a post takes the place of a notice, and else with a number or `false`.
        let sid = receipt.sid_json.as_ref()?;
        if sid.starts_with('"') { self.typing_id } else { MessageId::new(sid.parse().ok()?) }
    }

    /// Gives it another recipient, and forgets how the previous one was addressed.
    pub fn address_to(&mut self, recipient: Recipient) {
        self.recipient = recipient;
        self.addressing = Addressing::Recipient;
    }

    /// Whether not all readers of the forum would see it.
    pub fn is_private(&self) -> bool {
        self.recipient != Recipient::Everybody
    }

    /// Whether it is a message with nothing to be seen in it. That takes a notice back.
    pub fn says_nothing(&self) -> bool {
        !self.is_typing && !text::is_visible(&self.text)
    }

    /// Returns the name that its message shows, where the session has `kept` one. It is empty if one is made up.
    pub fn cleaned_name(&self, kept: &str) -> String {
        name_by_rules(&self.name, kept, text::Rules::CURRENT).unwrap_or_default()
    }

    /// Refuses a name or a text that is too long to be stored.
    pub fn check_lengths(&self) -> Result<(), FieldError> {
        check_name(&self.name)?;
        if self.is_typing { Ok(()) } else { check_message(&self.text) }
    }

    /// Refuses what AtomJump's requests would alter silently. It does not check lengths.
    pub fn check(&self) -> Result<(), PostError> {
        match self {
            _ if self.says_nothing() => Err(PostError::Empty),
            Self { text, .. } if text.contains('\0') => Err(PostError::Nul),
            Self { name, .. } if self.cleaned_name("") != *name => Err(PostError::Name),
            Self { name, .. } if !super::is_readable(name) => Err(PostError::LongName),
            _ => Ok(()),
        }
    }
}

/// Returns the user whom a form's `whisper_to` names first. Its entries have the form `ADDRESS:USER_ID`.
pub fn user_in(whisper_to: &str) -> Option<u32> {
    let (_, user) = whisper_to.split(',').next()?.split_once(':')?;
    message_id(Some(user.trim().as_bytes())).map(MessageId::get)
}

/// Whether a row was written on behalf of a site's team or to it, so that its conversation can be derived again.
pub fn is_to_team(row: &v1::MessageStored) -> bool {
    row.whisper_to_address == TEAM
}
