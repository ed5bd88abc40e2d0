//! Counts the messages that a reader has not seen, for the badge of a closed chat.

use loop_proto::v1;

use super::{said, search};
use crate::{
    escape,
    message::{Message, mentions::People},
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
    /// The reader, and the others whom a longer name may mean.
    people: People,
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
        ip: &'a str,
        session: Session<'_>,
        view: &impl ReadView,
        marker: (u64, u32),
    ) -> Option<Self> {
        let viewer = search::viewer(ip, session, view)?;
        // The chat page calls people without a name by their user's id.
        let given = Some(session.name()).filter(|name| !name.is_empty() && !name.starts_with("Anon "));
        let names =
            given.map(str::to_lowercase).into_iter().chain(viewer.user.map(|user| format!("anon {user}")));
        let (names, mut people) = (names.collect::<Vec<_>>(), People::default());
        names.iter().for_each(|name| people.add(name.clone(), Default::default));
        Some(Self { viewer, names, people, own: Vec::new(), marker, looked_at: 0, unread: Unread::default() })
    }

    /// Learns from the newest messages which are the reader's, and the mark that tells the reader from others of that name.
    pub fn recognise<'m>(&mut self, newest_first: impl Iterator<Item = &'m v1::MessageStored>) {
        let rows: Vec<_> = newest_first.collect();
        if rows.iter().any(|row| (row.shouted_at_s, row.id) > self.marker && row.text.contains('@')) {
            self.people.learn(rows.iter().copied());
        }
        for message in rows.into_iter().filter(|message| self.viewer.is_own(message)) {
            let shown = Message::from_row(message).author.shown.to_lowercase();
            if let Some(name) =
                self.names.first_mut().filter(|name| self.own.is_empty() && shown.starts_with(name.as_str()))
            {
                self.people.add(shown.clone(), Default::default);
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

    fn names_reader(&self, row: &v1::MessageStored) -> bool {
        let Message { text, reply, .. } = Message::from_row(row);
        let answered = reply.as_ref().map(|reply| reply.name.to_lowercase());
        let mentioned = self.people.found_in(text);
        let is_named = |name: &String| {
            mentioned.iter().any(|(handle, _)| handle == name)
                || answered.as_deref() == Some(&escape::attr(name))
        };
        reply.is_some_and(|reply| self.own.contains(&reply.id)) || self.names.iter().any(is_named)
    }
}
