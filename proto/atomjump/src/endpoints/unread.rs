//! Counts the messages that a reader has not seen, for the badge of a closed chat.

use loop_proto::v1;

use super::{said, search};
use crate::{
    annotations::Annotations,
    call::Call,
    escape,
    session::Session,
    view::{ReadView, Viewer},
};

/// Most messages that one count looks at.
const LOOKED_AT_MAX: u32 = 10_000;

/// The messages of others behind a reader's marker.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Unread {
    /// How many there are.
    pub count: u32,
    /// How many of them are private, mention the reader or answer them.
    pub for_reader: u32,
    /// The second and the id of the newest of them.
    pub newest: Option<(u64, u32)>,
    /// The count has reached the marker, so there are no others.
    pub is_complete: bool,
}

/// Takes a forum's messages, newest first.
pub struct UnreadCounter<'a> {
    viewer: Viewer<'a>,
    /// What the reader is called, in lower case.
    names: Vec<String>,
    /// Ids of the reader's own messages, as far as they are known.
    own: Vec<u32>,
    marker: (u64, u32),
    looked_at: u32,
    /// The count so far.
    pub unread: Unread,
}

impl<'a> UnreadCounter<'a> {
    /// Counts behind the second and the id in `marker`. `None` if the session may not read the forum.
    pub fn begin(
        call: &'a Call,
        session: Session<'_>,
        view: &impl ReadView,
        marker: (u64, u32),
    ) -> Option<Self> {
        let viewer = search::reader(&call.request, session, view)?;
        // The chat page calls people without a name by their user's id.
        let given = Some(session.name()).filter(|name| !name.is_empty() && !name.starts_with("Anon "));
        let names =
            given.map(str::to_lowercase).into_iter().chain(viewer.user.map(|user| format!("anon {user}")));
        Some(Self {
            viewer,
            names: names.collect(),
            own: Vec::new(),
            marker,
            looked_at: 0,
            unread: Unread::default(),
        })
    }

    /// Learns from the newest messages which are the reader's, and the mark that tells the reader from others of that name.
    pub fn recognise<'m>(&mut self, newest_first: impl Iterator<Item = &'m v1::MessageStored>) {
        for message in newest_first.filter(|message| self.viewer.is_own(message)) {
            let shown = said::author_and_text(message).0.to_lowercase();
            if let Some(name) =
                self.names.first_mut().filter(|name| self.own.is_empty() && shown.starts_with(name.as_str()))
            {
                *name = shown;
            }
            self.own.push(message.id);
        }
    }

    /// Whether no older message would be counted.
    pub const fn is_over(&self) -> bool {
        self.unread.is_complete || self.looked_at >= LOOKED_AT_MAX
    }

    /// Takes the next older message.
    pub fn take(&mut self, message: &v1::MessageStored) {
        let place = (message.shouted_at_s, message.id);
        self.looked_at += 1;
        self.unread.is_complete |= place <= self.marker;
        if !self.unread.is_complete
            && said::is_said(message)
            && self.viewer.sees(message)
            && !self.viewer.is_own(message)
        {
            self.unread.count += 1;
            self.unread.for_reader +=
                u32::from(self.viewer.is_whisper(message) || self.names_reader(message));
            self.unread.newest.get_or_insert(place);
        }
    }

    fn names_reader(&self, message: &v1::MessageStored) -> bool {
        let text = said::author_and_text(message).1.to_lowercase();
        let reply = Annotations::split(&message.html).1.reply;
        let answered = reply.as_ref().map(|reply| reply.name.to_lowercase());
        let is_named =
            |name: &String| mentions(&text, name) || answered.as_deref() == Some(&escape::attr(name));
        reply.is_some_and(|reply| self.own.contains(&reply.id)) || self.names.iter().any(is_named)
    }
}

/// The chat page has the same rule, in `hub/web/chat/core/people.js`.
fn mentions(text: &str, name: &str) -> bool {
    let is_in_word = |c: char| c.is_ascii_alphanumeric() || ('À'..='ӿ').contains(&c);
    let mention = format!("@{name}");
    text.match_indices(&mention).any(|(at, _)| {
        let rest = &text[at + mention.len()..];
        let is_namesake =
            rest.strip_prefix(' ').is_some_and(|mark| mark.starts_with(|c| ('➁'..='➈').contains(&c)));
        !text[..at].ends_with(is_in_word) && !rest.starts_with(is_in_word) && !is_namesake
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mention_is_a_whole_name_behind_an_at_sign() {
        for text in ["@ann", "hi @ann, ok", "(@ann)", "你好@ann你好"] {
            assert!(mentions(text, "ann"), "{text}");
        }
        for text in ["ann", "@anna", "@anné", "bob@ann.org", "@ann ➁"] {
            assert!(!mentions(text, "ann"), "{text}");
        }
    }
}
