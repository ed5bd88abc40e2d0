//! A page of a forum's messages: the rows on disk, with what is still on its way there.

use std::{iter::Peekable, vec};

use loop_proto::v1;
use prost::Message;

use super::{store::Store, unwritten::Overlay};
use crate::{BackendError, ForumPage, PAGE_BYTES_MAX};

/// A place above all messages.
const TOP: (u64, u32) = (i64::MAX as u64, u32::MAX);
/// A page begins with room for so many messages, which a hub asks for to show the usual list.
const USUAL_MESSAGES: usize = 32;

/// Is shown one message after another, while it returns true.
type Visit<'a> = &'a mut dyn FnMut(v1::MessageStored) -> bool;

/// A page being filled.
struct Filling<'a> {
    messages: Vec<v1::MessageStored>,
    limit: usize,
    bytes: usize,
    /// A message did not fit.
    is_full: bool,
    /// The overlay's messages that are still to come, in the page's order.
    unwritten: Peekable<vec::IntoIter<&'a v1::MessageStored>>,
}

impl Filling<'_> {
    /// Takes the next message. False: the page is full without it.
    fn take(&mut self, message: v1::MessageStored) -> bool {
        self.bytes = self.bytes.saturating_add(message.encoded_len());
        self.is_full |=
            self.messages.len() >= self.limit || !self.messages.is_empty() && self.bytes > PAGE_BYTES_MAX;
        if !self.is_full {
            self.messages.push(message);
        }
        !self.is_full
    }

    fn take_unwritten(&mut self, is_next: impl Fn(&v1::MessageStored) -> bool) {
        while let Some(message) = self.unwritten.next_if(|message| is_next(message))
            && self.take(message.clone())
        {}
    }
}

/// Merges the overlay's messages that have a `rank` with the disk's, the lowest rank first. `read` is told how many to show, and
/// returns what else belongs on the page.
fn merge<R: Ord>(
    overlay: &Overlay,
    limit: usize,
    rank: impl Fn(&v1::MessageStored) -> Option<R>,
    read: impl FnOnce(usize, Visit<'_>) -> Result<ForumPage, BackendError>,
) -> Result<ForumPage, BackendError> {
    let mut unwritten: Vec<_> = overlay.active().filter(|row| rank(row).is_some()).collect();
    unwritten.sort_by_key(|row| rank(row));
    let unwritten = unwritten.into_iter().peekable();
    let messages = Vec::with_capacity(limit.min(USUAL_MESSAGES));
    let mut filling = Filling { messages, limit, bytes: 0, is_full: false, unwritten };

    // One more than fits tells whether the page is the last.
    let page = read(limit.saturating_add(overlay.hidden_max() + 1), &mut |row| {
        filling.take_unwritten(|unwritten| rank(unwritten) < rank(&row));
        overlay.hides(row.id) || filling.take(row)
    })?;
    filling.take_unwritten(|_| true);
    Ok(ForumPage { messages: filling.messages, complete: !filling.is_full, ..page })
}

/// The newest messages before a place. Without one, the page also has the forum's own rows.
///
/// With `words`, it may leave out messages that cannot have them.
pub fn newest(
    store: &Store,
    overlay: &Overlay,
    (forum, before): (u32, Option<(u64, u32)>),
    words: Option<&str>,
    limit: usize,
) -> Result<ForumPage, BackendError> {
    let below = before.unwrap_or(TOP);
    let rank = |row: &v1::MessageStored| {
        Some((row.shouted_at_s, row.id)).filter(|place| *place < below).map(std::cmp::Reverse)
    };
    merge(overlay, limit, rank, |count, visit| match (before, words) {
        (_, Some(words)) => {
            store.candidates((forum, below), words, count, visit).map(|()| ForumPage::default())
        }
        (Some(_), None) => store.older(forum, below, count, visit).map(|()| ForumPage::default()),
        (None, None) => store.head_and_older(forum, below, count, visit),
    })
}

/// The messages above an id, the lowest first.
pub fn by_id(
    store: &Store,
    overlay: &Overlay,
    (forum, after): (u32, u32),
    limit: usize,
) -> Result<ForumPage, BackendError> {
    let rank = |row: &v1::MessageStored| Some(row.id).filter(|id| *id > after);
    merge(overlay, limit, rank, |count, visit| {
        store.above(forum, after, count, visit).map(|()| ForumPage::default())
    })
}
