//! Commands about accounts, and about who may do what in a forum.

use loop_atomjump::{NAME_CHARS_MAX, email, new_rows::TITLE_CHARS_MAX};
use loop_proto::{ids::ForumId, v1};

use super::super::{
    sessions::SessionKey,
    unreadable::{Unreadable, at_most, forum},
};

/// Longest hash of a password, bytes, with all that it takes to compare it.
pub const PASSWORD_HASH_BYTES_MAX: usize = 256;
/// Longest domain that a forum's subscribers are limited to, bytes.
pub const DOMAIN_BYTES_MAX: usize = 255;

/// Makes a session that of an account's user.
#[derive(Clone)]
pub struct LogIn {
    /// The session.
    pub session: SessionKey,
    /// The account's address, in lower case.
    pub email: String,
    /// What the password was compared with; of a new account, what it will be.
    pub password: String,
    /// Whether the account is new.
    pub opens: bool,
    /// Under which id the session goes on; `None`: its own.
    pub next: Option<SessionKey>,
    /// Where it is. If the session's user has opened that forum, it becomes the account's.
    pub forum: Option<ForumId>,
    /// What the account is called from here on; empty: as it is.
    pub name: String,
    /// The language of its mails from here on; empty: as it is.
    pub language: String,
    /// Whether an existing account becomes the heir of the session's guest.
    pub inherits: bool,
}

/// Gives an account another password.
#[derive(Clone)]
pub struct SetPassword {
    /// The account's address, in lower case.
    pub email: String,
    /// What it is compared with from here on.
    pub password: String,
    /// What the old one was compared with; `None`: an operator says so.
    pub compared: Option<String>,
}

/// Gives an account another address.
#[derive(Clone)]
pub struct ChangeAddress {
    /// The account's address, in lower case.
    pub email: String,
    /// Its next one.
    pub new_email: String,
    /// The hash of its password.
    pub compared: String,
    /// Whether a link that was sent to the next one was followed.
    pub is_confirmed: bool,
}

/// Gives an account to a user who had one elsewhere.
#[derive(Clone)]
pub struct OpenAccount {
    /// The account's address, in lower case.
    pub email: String,
    /// Whose it is.
    pub user: u32,
    /// What its password is compared with.
    pub password: String,
    /// Whoever has it has shown to read the mail of that address.
    pub is_confirmed: bool,
}

/// Lets a session read a forum whose password it has given.
#[derive(Clone)]
pub struct GrantForum {
    /// The session.
    pub session: SessionKey,
    /// The forum.
    pub forum: ForumId,
    /// What the password was compared with; `None`: with what came with imported rows.
    pub password: Option<String>,
    /// Under which id the session goes on; `None`: its own.
    pub next: Option<SessionKey>,
}

/// Changes what a forum's owner decides. `None`: as it was.
#[derive(Clone)]
pub struct ChangeForum {
    /// The forum.
    pub forum: ForumId,
    /// Whose it is; 0: nobody's.
    pub owner: Option<u32>,
    /// Who claims it.
    pub claimant: Option<u32>,
    /// What its password is compared with; empty: everybody may read.
    pub password: Option<String>,
    /// What it is called.
    pub title: Option<String>,
    /// The domain of addresses that may subscribe; empty: any.
    pub subscribers_limit: Option<String>,
    /// Whether browsers that show it are introduced to one another.
    pub assisted: Option<bool>,
}

/// Who subscribes.
#[derive(Clone, Copy)]
pub enum Subscriber {
    /// Whoever has this session.
    Session(SessionKey),
    /// This user, who has followed a link out of a mail, or whom the forum's owner names.
    User(u32),
}

/// Makes somebody a subscriber of a forum, or ends that.
#[derive(Clone, Copy)]
pub struct Subscribe {
    /// Who it is.
    pub subscriber: Subscriber,
    /// The forum.
    pub forum: ForumId,
    /// Whether it subscribes.
    pub active: bool,
    /// Whether whispers to the forum need a user of their own.
    pub makes_group: bool,
}

impl TryFrom<v1::LogIn> for LogIn {
    type Error = Unreadable;

    fn try_from(wire: v1::LogIn) -> Result<Self, Unreadable> {
        at_most("name", wire.name.chars().count(), NAME_CHARS_MAX)?;
        at_most("language", wire.language.len(), super::super::mail::LANGUAGE_BYTES_MAX)?;
        Ok(Self {
            language: wire.language,
            session: session(&wire.session_id)?,
            email: address(wire.email)?,
            password: hash(wire.password)?,
            opens: wire.opens,
            inherits: wire.inherits,
            next: next(&wire.next_session_id)?,
            forum: ForumId::new(wire.forum_id),
            name: wire.name,
        })
    }
}

impl TryFrom<v1::SetPassword> for SetPassword {
    type Error = Unreadable;

    fn try_from(wire: v1::SetPassword) -> Result<Self, Unreadable> {
        let compared = if wire.compared.is_empty() { None } else { Some(hash(wire.compared)?) };
        Ok(Self { email: address(wire.email)?, password: hash(wire.password)?, compared })
    }
}

impl TryFrom<v1::ChangeAddress> for ChangeAddress {
    type Error = Unreadable;

    fn try_from(wire: v1::ChangeAddress) -> Result<Self, Unreadable> {
        let (email, new_email) = (address(wire.email)?, address(wire.new_email)?);
        Ok(Self { email, new_email, compared: hash(wire.compared)?, is_confirmed: wire.confirmed })
    }
}

impl TryFrom<v1::OpenAccount> for OpenAccount {
    type Error = Unreadable;

    fn try_from(wire: v1::OpenAccount) -> Result<Self, Unreadable> {
        if wire.user_id == 0 {
            return Err(Unreadable::ZeroId("user_id"));
        }
        let (email, password) = (address(wire.email)?, hash(wire.password)?);
        Ok(Self { email, user: wire.user_id, password, is_confirmed: wire.confirmed })
    }
}

impl TryFrom<v1::GrantForum> for GrantForum {
    type Error = Unreadable;

    fn try_from(wire: v1::GrantForum) -> Result<Self, Unreadable> {
        let password = if wire.password.is_empty() { None } else { Some(hash(wire.password)?) };
        let (session, next) = (session(&wire.session_id)?, next(&wire.next_session_id)?);
        Ok(Self { session, forum: forum(wire.forum_id)?, password, next })
    }
}

impl TryFrom<v1::ChangeForum> for ChangeForum {
    type Error = Unreadable;

    fn try_from(wire: v1::ChangeForum) -> Result<Self, Unreadable> {
        let bytes = |text: &Option<String>| text.as_ref().map_or(0, String::len);
        at_most("password", bytes(&wire.password), PASSWORD_HASH_BYTES_MAX)?;
        at_most("subscribers_limit", bytes(&wire.subscribers_limit), DOMAIN_BYTES_MAX)?;
        at_most("title", wire.title.iter().flat_map(|title| title.chars()).count(), TITLE_CHARS_MAX)?;
        Ok(Self {
            forum: forum(wire.forum_id)?,
            owner: wire.owner,
            claimant: Some(wire.claimant).filter(|user| *user != 0),
            password: wire.password,
            title: wire.title,
            subscribers_limit: wire.subscribers_limit,
            assisted: wire.assisted,
        })
    }
}

impl TryFrom<v1::Subscribe> for Subscribe {
    type Error = Unreadable;

    fn try_from(wire: v1::Subscribe) -> Result<Self, Unreadable> {
        let subscriber = match wire.user_id {
            0 => Subscriber::Session(session(&wire.session_id)?),
            user => Subscriber::User(user),
        };
        Ok(Self {
            subscriber,
            forum: forum(wire.forum_id)?,
            active: wire.active,
            makes_group: wire.makes_group,
        })
    }
}

pub(super) fn session(id: &str) -> Result<SessionKey, Unreadable> {
    SessionKey::parse(id).ok_or(Unreadable::BadSessionId)
}

fn next(id: &str) -> Result<Option<SessionKey>, Unreadable> {
    if id.is_empty() { Ok(None) } else { session(id).map(Some) }
}

/// Only in the form in which accounts are found.
fn address(text: String) -> Result<String, Unreadable> {
    if email(&text).as_ref() == Some(&text) { Ok(text) } else { Err(Unreadable::UnknownValue("email")) }
}

fn hash(text: String) -> Result<String, Unreadable> {
    at_most("password", text.len(), PASSWORD_HASH_BYTES_MAX)?;
    if text.is_empty() { Err(Unreadable::UnknownValue("password")) } else { Ok(text) }
}
