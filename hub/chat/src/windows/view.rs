//! A window as rendering looks at it, with what had to be fetched from below it.

use std::sync::Arc;

use bytes::Bytes;
use loop_atomjump::{
    Changed, ForumWindow, KeptChange, KeptList, ListForm, People, ReadView, Row, Shown, Viewer,
    find::{Search, Sought},
};
use loop_proto::{ids::PeerId, v1};

use super::{
    list::ListPlace,
    need::{LOADED_MESSAGES, Need},
};
use crate::describe::people_of;

/// Place of a message in its forum.
pub type Position = (u64, u32);

/// What rendering needs and is not here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Missing {
    /// Messages older than this one.
    OlderThan(Position),
    /// This user's row.
    User(u32),
}

/// What was fetched for one answer.
#[derive(Default)]
pub struct Fetched {
    /// Messages from below the window.
    pub older: Arc<Older>,
    /// Nothing more is fetched: what is here is shown.
    pub is_enough: bool,
    /// A user's row, once it was asked for.
    pub user: Option<(u32, Option<v1::UserStored>)>,
}

/// Messages from below a window.
#[derive(Clone, Default)]
pub struct Older {
    /// The newest first.
    pub rows: Vec<Arc<Row>>,
    /// Where the first page of them began: the window's lower end then.
    pub from: Option<Position>,
    /// Whether there are none below them.
    pub is_complete: bool,
    /// No more pages are fetched than these.
    pub is_enough: bool,
    /// Who has sent each page.
    pub sent_by: Vec<PeerId>,
}

impl Older {
    /// Takes a page of what is older than `before`: behind the rows that end there, else in place of all.
    pub(super) fn take(
        &mut self,
        before: Position,
        peer: PeerId,
        page: impl Iterator<Item = Arc<Row>>,
        is_complete: bool,
    ) {
        let goes_on = self.rows.last().is_some_and(|row| row.key() == before);
        if !goes_on {
            *self = Self { from: Some(before), ..Self::default() };
        }
        self.rows.extend(page);
        self.sent_by.push(peer);
        self.is_complete = is_complete;
    }

    /// What they cost in memory.
    pub(super) fn bytes(&self) -> usize {
        self.rows.iter().map(|row| row.bytes()).sum()
    }
}

/// A forum's rows as one reader is shown them.
pub struct HubView<'a> {
    /// Its newest rows; `None` for a forum that nobody has opened.
    pub window: Option<&'a ForumWindow>,
    /// What else was fetched.
    pub fetched: &'a Fetched,
    /// Where what was made of the window is kept.
    pub list: Option<&'a ListPlace>,
    /// Whether the hubs know that the window has all that was written there.
    pub is_verified: bool,
}

impl HubView<'_> {
    /// Hands a search the window's messages that have its words, until it has enough.
    pub(crate) fn search(&self, sought: &Sought, search: &mut Search<'_>) {
        let Some(window) = self.window else { return };
        let bytes_before = window.bytes();
        let mut found = window.search(|text| sought.has_words(text));
        while !search.is_over()
            && let Some(message) = found.next()
        {
            search.take(message);
        }
        if let Some(list) = self.list.filter(|_| window.bytes() > bytes_before) {
            list.note_growth();
        }
    }

    /// Returns the authors of the window's messages.
    pub(crate) fn people(&self) -> Arc<People> {
        let learn = || people_of(self.window);
        self.list.map_or_else(|| Arc::new(learn()), |place| place.people(learn))
    }

    /// Returns whether the window has all messages whose authors a text can mention.
    pub(crate) fn has_recent_authors(&self) -> bool {
        self.window.is_none_or(|window| !Need::of(LOADED_MESSAGES).exceeds(window))
    }

    /// Where something is kept that was made of the newest `limit` messages; nowhere, unless everybody is shown the same of them.
    fn place_for(&self, limit: usize) -> Option<&ListPlace> {
        self.list.filter(|_| self.window.is_some_and(|window| window.is_alike_for_all(limit)))
    }
}

impl ReadView for HubView<'_> {
    type Error = Missing;

    fn forum(&self) -> Option<&v1::ForumStored> {
        self.window?.forum()
    }

    fn is_subscriber(&self, user: u32) -> bool {
        self.window.is_some_and(|window| window.is_subscriber(user))
    }

    fn has_subscribers(&self) -> bool {
        self.window.is_some_and(|window| window.has_subscribers())
    }

    fn newest(&self, viewer: &Viewer<'_>, limit: usize, visit: &mut dyn FnMut(&Row)) -> Result<(), Missing> {
        let Some(window) = self.window else { return Ok(()) };
        let mut left = limit - window.newest(viewer, false, limit, visit);
        let Some((floor, _)) = window.below().filter(|_| left > 0) else { return Ok(()) };
        // Pages from below another end would leave a gap.
        let older = &self.fetched.older;
        if older.from != Some(floor) {
            return if self.fetched.is_enough { Ok(()) } else { Err(Missing::OlderThan(floor)) };
        }
        // One that was written anew since its page was fetched has moved up into the window.
        let is_above = |row: &Row| window.message(row.message.id, false).flatten().is_some();
        let visible = |row: &&Arc<Row>| row.message.active && viewer.sees(&row.message) && !is_above(row);
        for row in older.rows.iter().filter(visible) {
            if left == 0 {
                return Ok(());
            }
            visit(row);
            left -= 1;
        }
        if left == 0 || older.is_complete || older.is_enough || self.fetched.is_enough {
            return Ok(());
        }
        Err(Missing::OlderThan(older.rows.last().map_or(floor, |row| row.key())))
    }

    fn is_cut_short(&self) -> bool {
        let older = &self.fetched.older;
        (older.is_enough || self.fetched.is_enough) && !older.is_complete
    }

    fn user(&self, id: u32) -> Result<Option<v1::UserStored>, Missing> {
        match &self.fetched.user {
            Some((fetched, user)) if *fetched == id => Ok(user.clone()),
            _ => Err(Missing::User(id)),
        }
    }

    fn kept_list(&self, form: ListForm, now_s: u64) -> Option<Bytes> {
        self.list?.at(form, now_s)
    }

    fn keep_list(&self, limit: usize, list: &dyn Fn() -> KeptList) {
        if let Some(place) = self.place_for(limit) {
            place.put(list());
        }
    }

    fn kept_change(&self, form: ListForm, now_s: u64, before: Option<&Shown>) -> Option<Changed> {
        self.list?.change_at(form, now_s, before)
    }

    fn keep_change(&self, limit: usize, change: &dyn Fn() -> KeptChange) {
        if let Some(place) = self.place_for(limit) {
            place.put_change(change());
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use loop_atomjump::Rows;
    use loop_proto::v1::fact::Kind;

    use super::{
        super::check::{self, Asked, Which},
        *,
    };

    const READER: Viewer<'static> = Viewer::new(Some(1), "192.1.1.1");
    const PAGE: usize = 4;
    const WINDOW: usize = 5;

    /// A forum as its peers have it, and a hub's window of it.
    struct Forum {
        rows: BTreeMap<Position, v1::MessageStored>,
        window: ForumWindow,
        record: u64,
        pages: usize,
    }

    fn message(id: u32) -> v1::MessageStored {
        let shouted_at_s = 100 + u64::from(id);
        v1::MessageStored {
            id,
            forum_id: 7,
            active: true,
            author_id: Some(9),
            shouted_at_s,
            ..Default::default()
        }
    }

    fn whisper(id: u32, to: u32) -> v1::MessageStored {
        v1::MessageStored { whisper_to_address: "192.2.2.2".into(), whisper_to_id: Some(to), ..message(id) }
    }

    impl Forum {
        fn new(messages: impl IntoIterator<Item = v1::MessageStored>) -> Self {
            let rows: BTreeMap<_, _> =
                messages.into_iter().map(|row| ((row.shouted_at_s, row.id), row)).collect();
            let newest = rows.values().rev().take(WINDOW).cloned().collect();
            let is_complete = rows.len() <= WINDOW;
            let window = ForumWindow::new(Rows { messages: newest, is_complete, ..Rows::default() }, WINDOW);
            Self { rows, window, record: 1, pages: 0 }
        }

        fn store(&mut self, message: v1::MessageStored) {
            self.record += 1;
            self.rows.retain(|(_, id), _| *id != message.id);
            self.rows.insert((message.shouted_at_s, message.id), message.clone());
            self.window.apply(&v1::Fact { kind: Some(Kind::MessageStored(message)) }, self.record);
        }

        fn page(&mut self, before: Position) -> check::Page {
            self.pages += 1;
            let mut older = self.rows.range(..before).rev().map(|(_, row)| row.clone());
            let messages = older.by_ref().take(PAGE).collect();
            let complete = older.next().is_none();
            let reply = v1::RowsReply { as_of: self.record, messages, complete, ..Default::default() };
            let which = Which::Newest(Some(before));
            let asked = Asked { forum: 7, fence: self.record, which, latest_s: u64::MAX, limit: PAGE };
            check::page(asked, reply, |_| Ok(None)).unwrap()
        }

        /// What a reader is shown; after each page something else happens in the forum.
        fn shown(&mut self, limit: usize, mut meanwhile: impl FnMut(&mut Self)) -> Vec<u32> {
            let mut fetched = Fetched::default();
            for _ in 0..=30 {
                let mut ids = Vec::new();
                let view =
                    HubView { window: Some(&self.window), fetched: &fetched, list: None, is_verified: true };
                match view.newest(&READER, limit, &mut |row| ids.push(row.message.id)) {
                    Ok(()) => return ids,
                    Err(Missing::OlderThan(before)) => {
                        let page = self.page(before);
                        let (peer, rows) = (PeerId::new(1).unwrap(), check::rows(page.messages));
                        Arc::make_mut(&mut fetched.older).take(before, peer, rows, page.is_complete);
                    }
                    Err(Missing::User(id)) => panic!("a list of messages needs no user {id}"),
                }
                meanwhile(self);
            }
            panic!("no end of pages");
        }
    }

    fn down(from: u32, to: u32) -> Vec<u32> {
        (to..=from).rev().collect()
    }

    #[test]
    fn pages_go_on_where_the_window_ends_until_there_is_enough_or_no_more() {
        for (limit, shown, pages) in [(3, 3, 0), (5, 5, 0), (6, 6, 1), (9, 9, 1), (10, 10, 2), (100, 23, 5)] {
            let mut forum = Forum::new((1..=23).map(message));
            assert_eq!(forum.shown(limit, |_| ()), down(23, 24 - shown), "{limit}");
            assert_eq!(forum.pages, pages, "{limit}");
        }
        let mut all_here = Forum::new((1..=5).map(message));
        assert_eq!((all_here.shown(100, |_| ()), all_here.pages), (down(5, 1), 0));
    }

    #[test]
    fn a_window_that_moves_on_between_two_pages_leaves_no_gap_and_doubles_nothing() {
        for moves in 1..=4 {
            let mut forum = Forum::new((1..=23).map(message));
            let mut next = 24..24 + moves;
            let shown = forum.shown(100, |forum| {
                if let Some(id) = next.next() {
                    forum.store(message(id));
                }
            });
            assert_eq!(shown, down(23 + moves, 1), "{moves} messages meanwhile");
        }
        // More than a whole window between the only two pages.
        let mut forum = Forum::new((1..=12).map(message));
        let mut burst = (13..=30).map(message).collect::<Vec<_>>().into_iter();
        assert_eq!(forum.shown(100, |forum| burst.by_ref().for_each(|row| forum.store(row))), down(30, 1));
    }

    #[test]
    fn whispers_between_others_are_passed_over_and_further_pages_fill_the_list() {
        let row = |id| if id % 6 == 0 { message(id) } else { whisper(id, 3) };
        let mut forum = Forum::new((1..=60).map(row));
        assert_eq!(forum.shown(6, |_| ()), [60, 54, 48, 42, 36, 30]);
        assert_eq!(forum.shown(100, |_| ()), [60, 54, 48, 42, 36, 30, 24, 18, 12, 6]);
        let mut own = Forum::new((1..=20).map(|id| whisper(id, if id <= 2 { 1 } else { 3 })));
        assert_eq!(own.shown(100, |_| ()), [2, 1], "those to the reader are at the very end");
        let mut none = Forum::new((1..=20).map(|id| whisper(id, 3)));
        assert!(none.shown(100, |_| ()).is_empty());
    }

    #[test]
    fn a_message_that_is_written_anew_after_its_page_was_fetched_is_shown_once() {
        let mut forum = Forum::new((1..=23).map(message));
        // With room, so that the window's end stays where it is.
        forum.window = ForumWindow::new(
            Rows { messages: (19..=23).rev().map(message).collect(), ..Rows::default() },
            2 * WINDOW,
        );
        let mut finished = Some(v1::MessageStored { shouted_at_s: 500, ..message(17) });
        let shown = forum.shown(100, |forum| {
            if let Some(row) = finished.take() {
                forum.store(row);
            }
        });
        assert_eq!(shown, [vec![17], down(23, 18), down(16, 1)].concat());
    }

    #[test]
    fn a_user_is_asked_for_once_also_one_that_is_not_there() {
        let missing = HubView { window: None, fetched: &Fetched::default(), list: None, is_verified: true };
        assert_eq!(missing.user(5), Err(Missing::User(5)));
        let fetched = Fetched { user: Some((5, None)), ..Fetched::default() };
        let view = HubView { window: None, fetched: &fetched, list: None, is_verified: true };
        assert_eq!((view.user(5), view.user(6)), (Ok(None), Err(Missing::User(6))));
    }
}
