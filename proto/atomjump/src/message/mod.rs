//! A message and a post as types. AtomJump's rows and forms are their encodings, and only this module converts between them.
//!
//! The encodings cannot change: peers store AtomJump's columns, and digests and fingerprints cover today's bytes.

pub(crate) mod mentions;
pub(crate) mod names;
pub mod post;
mod wire;

use loop_proto::v1::{self, MessageStatus};

use self::names::without_mark;
use crate::{
    annotations::{Annotations, Reply},
    endpoints::shout::{USERNAME_BYTES_MAX, is_to_group},
};

/// Stands between the name and the text in a row's `text`.
const SEPARATOR: &str = ": ";

/// Who has written a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Author<'a> {
    /// Their user; `None` for robots, and in some imported rows.
    pub id: Option<u32>,
    /// The name as it was typed.
    pub name: &'a str,
    /// The name with the mark that tells them from earlier authors whose names look the same.
    pub shown: &'a str,
}

impl<'a> Author<'a> {
    /// That mark; empty for the first author of a name.
    pub fn mark(&self) -> &'a str {
        self.shown[self.name.len()..].trim_start()
    }

    /// Returns what the author is called everywhere. A visitor without a name is called after their user.
    pub fn display_name(&self) -> String {
        names::display_name(self.shown, self.id)
    }

    /// As the API has it, without a role.
    pub fn to_wire(&self) -> v1::MessageAuthor {
        let mark = match (self.mark(), self.id) {
            ("", _) => None,
            // Rows have the same mark for all namesakes from the tenth on.
            ("()", Some(user)) => Some(format!("({user})")),
            (mark, _) => Some(mark.to_owned()),
        };
        v1::MessageAuthor {
            id: self.id.unwrap_or(0),
            name: self.name.to_owned(),
            mark,
            role: None,
            signed_on: None,
        }
    }
}

/// Returns somebody's name as it is shown, with the mark that tells them from their namesakes.
pub fn name_with_mark(person: &v1::MessageAuthor) -> String {
    match &person.mark {
        Some(mark) => format!("{} {mark}", person.name),
        None => person.name.clone(),
    }
}

/// Who may see a message beside its author.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Audience {
    /// All who may read the forum.
    Everybody,
    /// The forum's subscribers.
    Subscribers,
    /// One user.
    User(u32),
    /// The row names only an address, which many sessions share. Nobody but its author sees it.
    Address,
}

/// How far a message is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// It is only a notice that its author types.
    Typing,
    /// It was sent.
    Published,
    /// It is shown to nobody.
    Hidden,
}

/// A row, read.
#[derive(Clone, Debug)]
pub struct Message<'a> {
    /// Its id.
    pub id: u32,
    /// When it was sent, in seconds of Unix time.
    pub at_s: u64,
    /// Who has written it.
    pub author: Author<'a>,
    /// Who may see it.
    pub audience: Audience,
    /// How far it is.
    pub state: State,
    /// As it was typed.
    pub text: &'a str,
    /// Whether its author has changed the text.
    pub is_edited: bool,
    /// In the order in which each emoji was first used.
    pub reactions: Vec<v1::Reaction>,
    pub(crate) reply: Option<Reply>,
    /// What AtomJump's pages show of name and text. It is kept as it is, because imported and cut rows cannot be rendered again.
    pub(crate) markup: &'a str,
    row: &'a v1::MessageStored,
}

impl<'a> Message<'a> {
    /// Reads any row.
    pub fn from_row(row: &'a v1::MessageStored) -> Self {
        let (shown, text) = split(row);
        let (markup, Annotations { reply, is_edited, reactions }) = Annotations::split(&row.html);
        let audience = match row.whisper_to_id.filter(|user| *user != 0) {
            _ if row.whisper_to_address.is_empty() => Audience::Everybody,
            _ if is_to_group(row) => Audience::Subscribers,
            Some(user) => Audience::User(user),
            None => Audience::Address,
        };
        let state = match row.status() {
            _ if !row.active => State::Hidden,
            MessageStatus::Typing => State::Typing,
            _ => State::Published,
        };
        let author = Author {
            id: row.author_id.filter(|user| *user != 0),
            name: without_mark(shown, &row.author_name),
            shown,
        };
        Self {
            id: row.id,
            at_s: row.shouted_at_s,
            author,
            audience,
            state,
            text,
            is_edited,
            reactions,
            reply,
            markup,
            row,
        }
    }

    /// The row with this text, edit and these reactions. All else is as it was read.
    pub fn to_row(&self) -> v1::MessageStored {
        let annotations = Annotations {
            reply: self.reply.clone(),
            is_edited: self.is_edited,
            reactions: self.reactions.clone(),
        };
        // An imported row may have no name before its text.
        let before_text = &self.row.text[..self.row.text.len() - split(self.row).1.len()];
        v1::MessageStored {
            text: [before_text, self.text].concat(),
            html: annotations.join(self.markup.to_owned()),
            ..self.row.clone()
        }
    }

    /// The message that it answers, as its author says.
    pub fn reply_to(&self) -> Option<u32> {
        self.reply.as_ref().map(|reply| reply.id)
    }

    /// Returns the one user for whom it is, if it is a private message to a user.
    pub fn recipient(&self) -> Option<u32> {
        if let Audience::User(user) = self.audience { Some(user) } else { None }
    }

    /// Whether not all readers of the forum see it.
    pub fn is_private(&self) -> bool {
        self.audience != Audience::Everybody
    }
}

/// The shown name and the text, which a row has as one. The row's own `author_name` is the name's beginning, and may have a colon in it.
pub(crate) fn split(row: &v1::MessageStored) -> (&str, &str) {
    let (name, text) = (row.author_name.as_str(), row.text.as_str());
    let from = if text.starts_with(name) { name.len() } else { 0 };
    match text[from..].find(SEPARATOR) {
        Some(at) => (&text[..from + at], &text[from + at + SEPARATOR.len()..]),
        None => (name, text),
    }
}

/// Whether a row gives this name back. It keeps only the name's first bytes apart from the text.
fn is_readable(name: &str) -> bool {
    let kept = crate::text::cut_bytes(name, USERNAME_BYTES_MAX);
    // A mark may follow the name, behind a blank.
    let rest = &name[kept.len()..];
    !rest.contains(SEPARATOR) && !rest.ends_with(':') && without_mark(name, kept) == name
}

#[cfg(test)]
mod tests;
