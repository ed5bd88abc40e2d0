//! Edits and reactions: who may change a finished message, and what its row becomes. Hubs execute these; peers only store the result.

use loop_proto::v1;

use crate::{
    annotations::{Annotations, as_stored, is_emoji},
    call::Call,
    endpoints::{said, search},
    limits::{FieldError, check_message},
    message::Message,
    new_rows,
    request::Request,
    session::Session,
    text::{self, Author, Links, Rules},
    view::{ROW_BYTES_MAX, ReadView, Viewer},
};

/// Different emoji on one message.
const EMOJI_MAX: usize = 20;
/// Reactions to one message. Each one writes the whole row into the log again.
const REACTIONS_MAX: usize = 500;

/// Returns whether a plain row carries the mark of an edit.
pub fn is_edited(row: &v1::MessageStored) -> bool {
    Annotations::split(&row.html).1.is_edited
}

/// Room for a row's names, addresses and numbers.
const OTHER_COLUMNS_BYTES: usize = 512;

/// A change of a finished message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Revision {
    /// Its author replaces the text.
    Edit(String),
    /// Somebody adds a reaction, or takes it back.
    React {
        /// The reaction.
        emoji: String,
        /// Whether it is added.
        is_on: bool,
    },
}

/// Why a message is not changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RevisionError {
    /// The text is too long.
    #[error(transparent)]
    Field(#[from] FieldError),
    /// The text is invisible.
    #[error("an edited message must have visible text; delete it instead")]
    Empty,
    /// The reaction is no emoji.
    #[error("a reaction must be one emoji")]
    NoEmoji,
    /// The message does not exist for this reader.
    #[error("there is no such message in this forum")]
    NotFound,
    /// It is somebody else's, or the forum is read-only.
    #[error("only its author can edit a message, while they may write in the forum")]
    NotAuthor,
    /// It has no room for more.
    #[error("a message can have 500 reactions with 20 different emoji, and 40,000 bytes with them")]
    Full,
    /// The hubs have no fingerprint of it, or the peer's row does not match it.
    #[error("this message cannot be changed, because the hubs cannot verify the stored copy")]
    Unverified,
}

impl Revision {
    /// Refuses what no message could take.
    pub fn check(&self) -> Result<(), RevisionError> {
        match self {
            Self::Edit(text) if !text::is_visible(text) => Err(RevisionError::Empty),
            Self::Edit(text) => Ok(check_message(text)?),
            Self::React { emoji, .. } if is_emoji(&as_stored(emoji)) => Ok(()),
            Self::React { .. } => Err(RevisionError::NoEmoji),
        }
    }
}

/// Returns the row with another text, whose markup is made as if its author had typed it.
fn retyped(request: &Request, row: &v1::MessageStored, typed: &str, is_edited: bool) -> v1::MessageStored {
    let mut message = Message::from_row(row);
    let author = Author { ip: &row.author_address, user: row.author_id, name: message.author.shown };
    let links = Links {
        base_url: &request.base_url,
        user: row.author_id,
        message: Some(row.id),
        pays: request.has_payment_page,
    };
    let shouted = text::shouted(author, typed, links, Rules::CURRENT);
    message.markup = &shouted.html;
    message.is_edited = is_edited;
    v1::MessageStored { text: shouted.text.clone(), sentiment: None, ..message.to_row() }
}

fn fits(row: &v1::MessageStored) -> bool {
    row.text.len() + row.html.len() + OTHER_COLUMNS_BYTES <= ROW_BYTES_MAX
}

/// Returns the new message of `call` with the text that plugins have made of it, unless nobody could have posted that text.
pub fn with_plugin_text(call: &Call, row: &v1::MessageStored, text: &str) -> Option<v1::MessageStored> {
    let can_be_posted = text::is_visible(text) && !text.contains('\0') && check_message(text).is_ok();
    (can_be_posted && said::is_said(row)).then(|| retyped(&call.request, row, text, false)).filter(fits)
}

/// Somebody who changes messages, with their rights in the forum.
pub struct Reviser<'a> {
    request: &'a Request,
    viewer: Viewer<'a>,
    may_write: bool,
}

impl<'a> Reviser<'a> {
    /// `None` if the session may not read the forum. `is_owner`: the hubs know it as the forum's owner.
    pub fn of(call: &'a Call, session: Session<'_>, view: &impl ReadView, is_owner: bool) -> Option<Self> {
        let viewer = search::viewer(&call.request.ip, session, view)?;
        let is_subscriber = viewer.user.is_some_and(|user| view.is_subscriber(user));
        let may_write = is_owner || is_subscriber || !view.forum().is_some_and(new_rows::is_read_only);
        Some(Self { request: &call.request, viewer, may_write })
    }

    /// The same person, who also sees this private message.
    #[must_use]
    pub fn seeing(&self, row: &v1::MessageStored) -> Self {
        Self { viewer: Viewer { group: row.whisper_to_id, ..self.viewer.clone() }, ..*self }
    }

    /// The row after the revision; `None` if it is so already.
    pub fn revise(
        &self,
        row: &v1::MessageStored,
        revision: &Revision,
    ) -> Result<Option<v1::MessageStored>, RevisionError> {
        if !said::is_said(row) || !self.viewer.sees(row) {
            return Err(RevisionError::NotFound);
        }
        let revised = match revision {
            Revision::Edit(_) if !self.may_write || !self.viewer.is_own(row) => {
                return Err(RevisionError::NotAuthor);
            }
            Revision::Edit(text) if Message::from_row(row).text == text => return Ok(None),
            Revision::Edit(text) => retyped(self.request, row, text, true),
            Revision::React { emoji, is_on } => self.react(row, emoji, *is_on)?,
        };
        if !fits(&revised) {
            return Err(RevisionError::Full);
        }
        Ok(Some(revised).filter(|revised| revised != row))
    }

    fn react(
        &self,
        row: &v1::MessageStored,
        emoji: &str,
        is_on: bool,
    ) -> Result<v1::MessageStored, RevisionError> {
        let user = self.viewer.user.ok_or(RevisionError::NotFound)?;
        let is_own = |other: &u32| self.viewer.is_user(*other);
        let mut message = Message::from_row(row);
        let reactions = &mut message.reactions;
        // Keyboards differ in whether they add the selector for a coloured glyph.
        let plain = |emoji: &str| as_stored(emoji).replace('\u{fe0f}', "");
        match reactions.iter_mut().find(|reaction| plain(&reaction.emoji) == plain(emoji)) {
            Some(reaction) if !is_on => reaction.user_ids.retain(|other| !is_own(other)),
            Some(reaction) if !reaction.user_ids.iter().any(is_own) => reaction.user_ids.push(user),
            None if is_on => reactions.push(v1::Reaction { emoji: emoji.to_owned(), user_ids: vec![user] }),
            _ => {}
        }
        let count: usize = reactions.iter().map(|reaction| reaction.user_ids.len()).sum();
        if is_on && (reactions.len() > EMOJI_MAX || count > REACTIONS_MAX) {
            return Err(RevisionError::Full);
        }
        Ok(message.to_row())
    }
}

#[cfg(test)]
mod tests {
    use loop_proto::{ids::HubTime, php_params::Params};

    use super::*;

    fn revise(
        user: u32,
        row: &v1::MessageStored,
        revision: &Revision,
    ) -> Result<Option<v1::MessageStored>, RevisionError> {
        let request = Request::of(&v1::ClientRequest::default(), Params::default(), HubTime(0));
        let viewer = Viewer::new(Some(user), "192.1.1.1");
        Reviser { request: &request, viewer, may_write: true }.revise(row, revision)
    }

    fn row() -> v1::MessageStored {
        let (text, html) = ("Ann ➁: helo".into(), "Ann ➁: helo".into());
        let (author_id, author_name) = (Some(7), "Ann".into());
        v1::MessageStored { id: 5, active: true, text, html, author_id, author_name, ..Default::default() }
    }

    fn react(emoji: &str, is_on: bool) -> Revision {
        Revision::React { emoji: emoji.into(), is_on }
    }

    #[test]
    fn edit_keeps_name_and_reactions_and_is_only_for_the_author() {
        let liked = revise(8, &row(), &react("👍", true)).unwrap().unwrap();
        let edit = Revision::Edit("<b>hello".into());
        assert_eq!(revise(8, &liked, &edit), Err(RevisionError::NotAuthor));
        let edited = revise(7, &liked, &edit).unwrap().unwrap();
        assert_eq!(edited.text, "Ann ➁: <b>hello");
        let (body, annotations) = Annotations::split(&edited.html);
        assert!(body.ends_with("Ann ➁</a>:&nbsp;&lt;b>hello"), "{body}");
        assert_eq!((annotations.is_edited, &annotations.reactions[0].user_ids[..]), (true, &[8][..]));
        assert_eq!(revise(7, &edited, &edit), Ok(None));
    }

    #[test]
    fn reaction_is_idempotent_and_leaves_no_trace_when_taken_back() {
        let liked = revise(8, &row(), &react("👍", true)).unwrap().unwrap();
        assert_eq!(revise(8, &liked, &react("👍\u{fe0f}", true)), Ok(None));
        assert_eq!(revise(9, &liked, &react("👍", false)), Ok(None));
        assert_eq!(revise(8, &liked, &react("👍", false)), Ok(Some(row())));
    }

    #[test]
    fn keycap_is_one_reaction_in_every_spelling() {
        let voted = revise(8, &row(), &react("1\u{fe0f}\u{20e3}", true)).unwrap().unwrap();
        for spelling in ["1\u{20e3}", "①\u{fe0f}"] {
            assert_eq!(revise(8, &voted, &react(spelling, true)), Ok(None));
            assert_eq!(revise(8, &voted, &react(spelling, false)), Ok(Some(row())));
        }
    }

    #[test]
    fn private_messages_of_others_do_not_exist() {
        let private =
            v1::MessageStored { whisper_to_address: "192.9.9.9".into(), whisper_to_id: Some(8), ..row() };
        assert!(revise(8, &private, &react("👍", true)).is_ok());
        assert_eq!(revise(9, &private, &react("👍", true)), Err(RevisionError::NotFound));
    }

    #[test]
    fn reactions_are_bounded() {
        let add = |row, (user, emoji): (u32, char)| {
            revise(user, &row, &react(&emoji.to_string(), true)).unwrap().unwrap()
        };
        let crowded = (1..=500).map(|user| (user, '👍')).fold(row(), add);
        assert_eq!(revise(501, &crowded, &react("👍", true)), Err(RevisionError::Full));
        let varied = ('😀'..).take(20).map(|emoji| (8, emoji)).fold(row(), add);
        assert_eq!(revise(8, &varied, &react("👍", true)), Err(RevisionError::Full));
    }
}
