//! A page of a forum's messages: those in memory, then those on disk, as if they were one list; or by id, from the disk alone.

use loop_atomjump::ForumWindow;
use loop_proto::v1;
use prost::Message;

use super::store::Store;
use crate::backend::{BackendError, ForumPage, PAGE_BYTES_MAX};

/// A page being filled.
struct Filling {
    page: ForumPage,
    limit: usize,
    bytes: usize,
}

impl Filling {
    /// Takes the next message. False: the page is full without it.
    fn take(&mut self, message: v1::MessageStored) -> bool {
        let bytes = message.encoded_len();
        let is_first = self.page.messages.is_empty();
        let fits = self.page.messages.len() < self.limit
            && (is_first || self.bytes.saturating_add(bytes) <= PAGE_BYTES_MAX);
        if fits {
            self.bytes += bytes;
            self.page.messages.push(message);
        }
        fits
    }

    fn left(&self) -> usize {
        self.limit - self.page.messages.len()
    }

    /// Takes what `find` finds, which is told how many there is room for and shows one after another while it may go on.
    fn take_found(
        mut self,
        find: impl FnOnce(usize, &mut dyn FnMut(v1::MessageStored) -> bool) -> Result<(), BackendError>,
    ) -> Result<ForumPage, BackendError> {
        let wanted = self.left();
        let mut found = 0;
        let mut is_full = false;
        find(wanted, &mut |message: v1::MessageStored| {
            found += 1;
            is_full = !self.take(message);
            !is_full
        })?;
        self.page.complete = !is_full && found < wanted;
        Ok(self.page)
    }
}

/// As much of a page as memory has.
pub struct Begun {
    filling: Filling,
    /// Where messages on disk go on, and the record that must be there before.
    rest: Option<((u64, u32), u64)>,
}

/// Begins the page of what is committed. Rows on disk are asked for only where memory does not fill it: a page that ends just
/// above them does not say whether there are any.
pub fn begin(window: &ForumWindow, before: Option<(u64, u32)>, limit: usize) -> Begun {
    let mut filling = Filling { page: ForumPage::default(), limit, bytes: 0 };
    if before.is_none() {
        filling.page.forum = window.forum().cloned();
        filling.page.subscriptions = window.subscriptions().copied().collect();
    }
    for message in window.active_before(before) {
        if !filling.take(message.clone()) {
            return Begun { filling, rest: None };
        }
    }
    let below = window.below();
    filling.page.complete = below.is_none();
    let rest = below.filter(|_| filling.left() > 0);
    let rest = rest.map(|(floor, through)| (before.map_or(floor, |before| before.min(floor)), through));
    Begun { filling, rest }
}

impl Begun {
    /// Fills it up from the disk. Whoever applies records to the forum must not wait for that.
    ///
    /// With `words`, it leaves out messages there that cannot have them.
    pub fn end(self, forum: u32, store: &Store, words: Option<&str>) -> Result<ForumPage, BackendError> {
        let Some((before, through)) = self.rest else { return Ok(self.filling.page) };
        store.wait_durable(through)?;
        self.filling.take_found(|wanted, visit| match words {
            Some(words) => store.candidates((forum, before), words, wanted, visit),
            None => store.older(forum, before, wanted, visit),
        })
    }
}

/// The page of what is on disk above an id, the lowest first.
pub fn by_id(forum: u32, store: &Store, after: u32, limit: usize) -> Result<ForumPage, BackendError> {
    let filling = Filling { page: ForumPage::default(), limit, bytes: 0 };
    filling.take_found(|wanted, visit| store.above(forum, after, wanted, visit))
}
