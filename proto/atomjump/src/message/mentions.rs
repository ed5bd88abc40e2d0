//! Whom a text mentions. Names may have blanks and hyphens, so the longest name of somebody who has written counts.

use std::{cmp::Reverse, collections::BTreeMap};

use loop_proto::v1;

use super::{Message, State, names::display_name};
use crate::text::without_addresses;

/// Each `@` is compared with every name, so a text of nothing else must not cost thousands of such searches.
const MENTIONS_MAX: usize = 20;

/// The authors that a text can mention, and to whom a private message can go.
#[derive(Clone, Debug, Default)]
pub struct People {
    /// Each with what follows the `@`, in lower case; the longest first.
    handles: Vec<(String, v1::MessageAuthor)>,
    /// The name under which a user has written to another one, or to everybody (`None`).
    names: BTreeMap<(u32, Option<u32>), v1::MessageAuthor>,
}

impl People {
    /// Adds the authors of these rows. Only those of public messages can be mentioned. Of two with one name, and of two names of one
    /// author, the first stays.
    pub fn learn<'a>(&mut self, rows: impl IntoIterator<Item = &'a v1::MessageStored>) {
        for message in rows.into_iter().map(Message::from_row) {
            if message.state != State::Published {
                continue;
            }
            let author = message.author;
            let reader = message.is_private().then(|| message.row.whisper_to_id.unwrap_or(0));
            if let Some(user) = author.id {
                self.names.entry((user, reader)).or_insert_with(|| author.to_wire());
            }
            if !message.is_private() {
                // The handle has the mark that the API shows.
                let handle = match author.id.filter(|_| author.mark() == "()") {
                    Some(user) => handle(&format!("{} ({user})", author.name), author.id),
                    None => handle(author.shown, author.id),
                };
                self.add(handle, || author.to_wire());
            }
        }
    }

    /// Returns the names under which a user has written, each with the user or group to whom they wrote. The public name comes first,
    /// with `None`.
    pub fn names_of(&self, user: u32) -> impl Iterator<Item = (Option<u32>, &v1::MessageAuthor)> {
        let names = self.names.range((user, None)..=(user, Some(u32::MAX)));
        names.map(|((_, reader), author)| (*reader, author))
    }

    /// Returns about how much memory they take.
    pub fn bytes(&self) -> usize {
        // Maps and vectors are half full at worst.
        let of_author = |author: &v1::MessageAuthor| 2 * size_of_val(author) + author.name.len();
        let handles = self.handles.iter().map(|(handle, author)| handle.len() + of_author(author));
        handles.chain(self.names.values().map(of_author)).sum()
    }

    pub(crate) fn add(&mut self, handle: String, author: impl FnOnce() -> v1::MessageAuthor) {
        fn order(handle: &str) -> (Reverse<usize>, &str) {
            (Reverse(handle.len()), handle)
        }
        if let Err(at) = self.handles.binary_search_by(|(known, _)| order(known).cmp(&order(&handle)))
            && !handle.is_empty()
        {
            self.handles.insert(at, (handle, author()));
        }
    }

    /// The people whom a text names outside code and addresses, each once.
    pub fn mentioned_in(&self, text: &str) -> impl Iterator<Item = &v1::MessageAuthor> {
        self.found_in(text).into_iter().map(|(_, author)| author)
    }

    pub(crate) fn found_in(&self, text: &str) -> Vec<&(String, v1::MessageAuthor)> {
        let mut found: Vec<&(String, v1::MessageAuthor)> = Vec::new();
        if !text.contains('@') {
            return found;
        }
        let text = without_addresses(text).to_lowercase();
        let pieces: Vec<&str> = text.split('`').collect();
        // Every second piece is code, unless its backtick is never closed.
        let prose = pieces.iter().enumerate().filter(|(at, _)| at % 2 == 0 || at + 1 == pieces.len());
        let behind_signs = prose.flat_map(|(_, piece)| {
            piece
                .match_indices('@')
                .filter(|(at, _)| !piece[..*at].ends_with(is_in_word))
                .map(|(at, _)| &piece[at + 1..])
        });
        for rest in behind_signs.take(MENTIONS_MAX) {
            let named = self
                .handles
                .iter()
                .find(|(handle, _)| rest.strip_prefix(handle.as_str()).is_some_and(ends_name));
            found.extend(named.filter(|named| !found.contains(named)));
        }
        found
    }
}

/// What follows `@` to mention somebody, in lower case.
pub(crate) fn handle(shown: &str, user: Option<u32>) -> String {
    display_name(shown, user).to_lowercase()
}

/// Letters of the scripts that separate words by blanks.
fn is_in_word(c: char) -> bool {
    c.is_ascii_alphanumeric() || ('À'..='ӿ').contains(&c)
}

/// Whether a name ends before this rest of the text. A mark or a second part of the name belongs to somebody else.
fn ends_name(rest: &str) -> bool {
    let is_namesake =
        rest.strip_prefix(' ').is_some_and(|mark| mark.starts_with(|c| ('➁'..='➈').contains(&c)));
    !rest.strip_prefix('-').unwrap_or(rest).starts_with(is_in_word) && !is_namesake
}
