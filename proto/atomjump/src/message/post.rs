//! What somebody sends to write a message, and the form of AtomJump's in which the log stores that.

use loop_proto::{
    ids::MessageId,
    php_params::{self, Params},
    v1,
};

use crate::{
    endpoints::shout::{CHECKSUM, chosen_name},
    request::message_id,
    text,
};

/// Stands for a site's staff in a form. No session has this address.
const STAFF: &str = "0.0.0.0";
/// Marks a row to a site's owner as one for the whole team. No session has this address either.
const TEAM: &str = "0.0.0.1";

/// Whom a post is for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Recipient {
    /// All who may read the forum.
    #[default]
    Everybody,
    /// The site's staff, or the subscribers of a forum outside sites.
    Staff,
    /// One user.
    User(u32),
    /// Whoever has the address that AtomJump derives from a session. Only its own pages write to one.
    Address,
}

/// A message that is to be written, or a notice that one is being typed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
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
}

/// Why a post would not come back as it was typed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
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
        let field = |name| params.text(name).unwrap_or_default();
        let to = field("whisper_to");
        let user = to
            .split(',')
            .next()
            .and_then(|first| message_id(Some(first.split_once(':')?.1.trim().as_bytes())));
        let recipient = match user {
            _ if to.trim().is_empty() => Recipient::Everybody,
            _ if field("whisper_site").trim() == to.trim() => Recipient::Staff,
            Some(user) => Recipient::User(user.get()),
            None => Recipient::Address,
        };
        Self {
            name: chosen_name(params, "").unwrap_or_default(),
            text: field("message"),
            recipient,
            reply_to: message_id(params.get("reply_to")),
            reply_name: field("reply_name"),
            is_typing: params.get("typing") == Some(b"on"),
            typing_id: message_id(params.get("shout_id")),
        }
    }

    /// The fields of its form, but for the forum's name and the session.
    pub fn to_form(&self) -> Vec<(&'static str, Vec<u8>)> {
        let id = |id: Option<MessageId>| id.map(|id| id.get().to_string()).unwrap_or_default();
        let (to, staff) = match self.recipient {
            Recipient::Everybody => (String::new(), ""),
            Recipient::Staff => (STAFF.to_owned(), STAFF),
            Recipient::User(user) => (format!(":{user}"), ""),
            Recipient::Address => (STAFF.to_owned(), ""),
        };
        let fields = [
            ("message", self.text.clone()),
            // AtomJump's page encodes the name twice.
            ("your_name", php_params::encode(self.name.as_bytes())),
            ("whisper_to", to),
            ("whisper_site", staff.to_owned()),
            ("reply_to", id(self.reply_to)),
            ("reply_name", self.reply_name.clone()),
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

    /// Gives it another recipient, also in its request.
    pub fn readdress(&mut self, request: &mut v1::ClientRequest, recipient: Recipient) {
        self.recipient = recipient;
        remove_recipient(request);
        for (name, value) in self.to_form().into_iter().filter(|(name, _)| name.starts_with("whisper_")) {
            add_field(request, name, &String::from_utf8_lossy(&value));
        }
    }

    /// Whether not all readers of the forum would see it.
    pub fn is_private(&self) -> bool {
        self.recipient != Recipient::Everybody
    }

    /// Whether it is a message with nothing to be seen in it. That takes a notice back.
    pub fn says_nothing(&self) -> bool {
        !self.is_typing && !text::is_visible(&self.text)
    }

    /// The name that its message shows, where the session has `kept` one. Empty: one that is made up.
    pub fn shown_name(&self, kept: &str) -> String {
        if self.name.is_empty() {
            chosen_name(&Params::default(), kept).unwrap_or_default()
        } else {
            self.name.clone()
        }
    }

    /// Refuses what AtomJump's requests would alter silently. Lengths are checked with the form.
    pub fn check(&self) -> Result<(), PostError> {
        let mut params = Params::default();
        params.set("your_name", php_params::encode(self.name.as_bytes()).as_bytes());
        match self {
            _ if self.says_nothing() => Err(PostError::Empty),
            Self { text, .. } if text.contains('\0') => Err(PostError::Nul),
            Self { name, .. } if chosen_name(&params, "").unwrap_or_default() != *name => {
                Err(PostError::Name)
            }
            Self { name, .. } if !super::is_readable(name) => Err(PostError::LongName),
            _ => Ok(()),
        }
    }
}

/// Makes a request private to one user.
pub fn set_recipient(request: &mut v1::ClientRequest, user: u32) {
    remove_recipient(request);
    add_field(request, "whisper_to", &format!(":{user}"));
}

/// Makes a request private to a site's owner, on behalf of the team.
pub fn set_team_as_recipient(request: &mut v1::ClientRequest, owner: u32) {
    remove_recipient(request);
    add_field(request, "whisper_to", &format!("{TEAM}:{owner}"));
}

/// Whether a row comes from such a request, so that its conversation can be derived again.
pub fn is_to_team(row: &v1::MessageStored) -> bool {
    row.whisper_to_address == TEAM
}

/// Makes a request public in its forum.
pub fn remove_recipient(request: &mut v1::ClientRequest) {
    remove_fields(request, &[b"whisper_to", b"whisper_site"]);
}

/// Makes a request name another forum.
pub fn set_forum(request: &mut v1::ClientRequest, name: &str) {
    remove_fields(request, &[b"passcode", b"uniqueFeedbackId"]);
    add_field(request, "passcode", name);
}

/// Says whom a request answers.
pub fn set_reply_name(request: &mut v1::ClientRequest, name: &str) {
    remove_fields(request, &[b"reply_name"]);
    add_field(request, "reply_name", name);
}

/// Makes a request show the name of its session.
pub fn remove_name(request: &mut v1::ClientRequest) {
    remove_fields(request, &[b"your_name"]);
}

/// Makes a request write a message of its own.
pub fn remove_typing_id(request: &mut v1::ClientRequest) {
    remove_fields(request, &[b"shout_id"]);
}

fn add_field(request: &mut v1::ClientRequest, name: &str, value: &str) {
    request.form =
        [&request.form[..], b"&", php_params::form([(name, value.as_bytes())]).as_bytes()].concat().into();
}

fn remove_fields(request: &mut v1::ClientRequest, names: &[&[u8]]) {
    for fields in [&mut request.query, &mut request.form] {
        *fields = php_params::without(fields, |name, _| names.contains(&name)).into();
    }
}
