//! The list that was made last of a forum's window, and the last change of one. Whoever polls a forum is mostly shown what the one before
//! was, and so is whoever watches it.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use bytes::Bytes;
use loop_atomjump::{Changed, KeptChange, KeptList, ListForm, People, Shown};
use loop_proto::v1;
use parking_lot::Mutex;

use super::message_json::{JoinedPage, MessageJson};
use crate::describe::Describer;

/// A place for them. Whoever changes the window clears it before anybody looks again.
#[derive(Default)]
pub struct ListPlace {
    list: Mutex<Option<KeptList>>,
    change: Mutex<Option<KeptChange>>,
    page: Mutex<Option<Arc<JoinedPage>>>,
    /// These are the window's authors, with the bytes that they take.
    people: Mutex<Option<(Arc<People>, usize)>>,
    /// Unlike the lists, this outlasts changes of other messages.
    json: Mutex<MessageJson>,
    /// One of them came since somebody last asked.
    is_new: AtomicBool,
}

impl ListPlace {
    /// The list as it would be made now, if it has this form.
    pub fn at(&self, form: ListForm, now_s: u64) -> Option<Bytes> {
        let mut list = self.list.lock();
        let list = list.as_mut()?;
        let (before, json) = (list.bytes(), list.at(form, now_s));
        if list.bytes() > before {
            self.note_growth();
        }
        json
    }

    /// Keeps a list, in the place of any other.
    pub fn put(&self, list: KeptList) {
        *self.list.lock() = Some(list);
        self.note_growth();
    }

    /// What would be sent now, in this form, to who watches and has been sent `before`, if that is the last change.
    pub fn change_at(&self, form: ListForm, now_s: u64, before: Option<&Shown>) -> Option<Changed> {
        self.change.lock().as_ref()?.at(form, now_s, before)
    }

    /// Keeps a change, in the place of any other.
    pub fn put_change(&self, change: KeptChange) {
        *self.change.lock() = Some(change);
        self.note_growth();
    }

    /// Returns the API's newest page, if the one that was kept is still right for this limit.
    pub(crate) fn kept_page(&self, limit: usize, describer: &Describer<'_>) -> Option<Arc<JoinedPage>> {
        let page = self.page.lock().clone();
        page.filter(|page| page.serves(limit, describer))
    }

    /// Joins the JSON of these messages of the window into an empty page.
    ///
    /// The page is kept if it `is_alike_for_all` readers, and the JSON of each of its messages is kept.
    pub(crate) fn join_page(
        &self,
        mut page: JoinedPage,
        rows: &[&v1::MessageStored],
        describer: &Describer<'_>,
        is_alike_for_all: bool,
    ) -> Arc<JoinedPage> {
        let mut json = self.json.lock();
        let bytes_before = json.bytes();
        json.write(rows, describer, &mut page.json);
        if json.bytes() > bytes_before {
            self.note_growth();
        }
        page.authors = if is_alike_for_all { json.authors_of(rows) } else { None };
        drop(json);

        let page = Arc::new(page);
        let mut kept = self.page.lock();
        // Readers with different limits would otherwise replace one another's page at each request.
        if page.authors.is_some() && kept.as_ref().is_none_or(|kept| kept.limit == page.limit) {
            *kept = Some(page.clone());
            self.note_growth();
        }
        page
    }

    /// Returns the window's people. `learn` is called once after each change of the window.
    pub(super) fn people(&self, learn: impl FnOnce() -> People) -> Arc<People> {
        let mut kept = self.people.lock();
        let (people, _) = kept.get_or_insert_with(|| {
            let people = learn();
            let bytes = people.bytes();
            self.note_growth();
            (Arc::new(people), bytes)
        });
        people.clone()
    }

    /// Drops the JSON of a message that has changed or is gone.
    pub(super) fn forget_json(&self, id: u32) {
        self.json.lock().forget(id);
    }

    /// Drops the lists, which any change of the window outdates.
    pub(super) fn clear_lists(&self) {
        *self.list.lock() = None;
        *self.change.lock() = None;
        *self.page.lock() = None;
        *self.people.lock() = None;
    }

    /// There is nothing any more.
    pub fn clear(&self) {
        self.clear_lists();
        *self.json.lock() = MessageJson::default();
    }

    /// Notes that the window, or what is kept of it here, has grown while it was read.
    pub(super) fn note_growth(&self) {
        self.is_new.store(true, Ordering::Relaxed);
    }

    /// Whether something has come that is not counted yet. It is, after this.
    pub fn has_grown(&self) -> bool {
        self.is_new.load(Ordering::Relaxed) && self.is_new.swap(false, Ordering::Relaxed)
    }

    /// What all cost in memory.
    pub fn bytes(&self) -> usize {
        let list = self.list.lock().as_ref().map_or(0, KeptList::bytes);
        let change = self.change.lock().as_ref().map_or(0, KeptChange::bytes);
        let page = self.page.lock().as_ref().map_or(0, |page| page.bytes());
        let people = self.people.lock().as_ref().map_or(0, |(_, bytes)| *bytes);
        list + change + page + people + self.json.lock().bytes()
    }
}

#[cfg(test)]
mod tests {
    use loop_atomjump::{Call, ForumWindow, Given, Rows, Session, render, render_change};
    use loop_proto::{
        ids::{ForumId, HubTime},
        v1::{self, Endpoint},
    };

    use super::{
        super::view::{Fetched, HubView},
        *,
    };

    const DAY_S: u64 = 86_400;

    fn window(whisper_to_address: &str) -> ForumWindow {
        let message = |id| v1::MessageStored { id, active: true, shouted_at_s: 100, ..Default::default() };
        let whisper = v1::MessageStored { whisper_to_address: whisper_to_address.into(), ..message(2) };
        let forum = Some(v1::ForumStored { id: 7, ..Default::default() });
        let messages = vec![message(3), whisper, message(1)];
        ForumWindow::new(Rows { forum, messages, is_complete: true, ..Rows::default() }, 100)
    }

    fn asked(records: u32, now_s: u64) -> Call {
        let request = v1::ClientRequest {
            endpoint: Endpoint::SearchChat.into(),
            query: format!("passcode=f&records={records}").into(),
            ..Default::default()
        };
        let now = HubTime(now_s * 1000);
        Call::read(&request, ForumId::new(7), Given::default(), now).unwrap()
    }

    fn shown(window: &ForumWindow, list: Option<&ListPlace>, records: u32, now_s: u64) -> Vec<u8> {
        let view = HubView { window: Some(window), fetched: &Fetched::default(), list, is_verified: true };
        render(&asked(records, now_s), Session::default(), None, &view).unwrap().naming("").body
    }

    #[test]
    fn a_kept_list_is_what_would_be_made_at_any_time_and_needs_no_rows_for_that() {
        let (window, list) = (window(""), ListPlace::default());
        shown(&window, Some(&list), 5, 100);
        let forum = window.forum().cloned();
        let no_rows = ForumWindow::new(Rows { forum, is_complete: true, ..Rows::default() }, 100);
        let mut counted = 0;
        for now_s in [100, 101, 102, 110, 109, 160, 219, 220, DAY_S, DAY_S + 61, 900 * DAY_S, 50] {
            let kept = shown(&no_rows, Some(&list), 5, now_s);
            assert_eq!(kept, shown(&window, None, 5, now_s), "at {now_s}");
            counted = if list.has_grown() { list.bytes() } else { counted };
            assert!(list.bytes() <= counted, "it has grown unnoticed at {now_s}");
        }
        assert_eq!(shown(&window, Some(&list), 0, 130), shown(&window, None, 0, 130), "another form");
    }

    #[test]
    fn a_list_with_whispers_among_its_messages_is_nobody_elses() {
        let (window, list) = (window("192.1.1.1"), ListPlace::default());
        shown(&window, Some(&list), 5, DAY_S);
        assert!(!list.has_grown());
        shown(&window, Some(&list), 0, DAY_S);
        assert!(list.has_grown(), "the newest message alone is everybody's");
    }

    #[test]
    fn a_change_is_made_once_for_all_who_were_sent_the_same_unless_there_are_whispers() {
        let list = ListPlace::default();
        let is_shared = |window: &ForumWindow| {
            let view = HubView {
                window: Some(window),
                fetched: &Fetched::default(),
                list: Some(&list),
                is_verified: true,
            };
            let sent =
                || render_change(&asked(5, DAY_S), Session::default(), &view, None).unwrap().1.unwrap();
            let (one, other) = (sent(), sent());
            assert_eq!(one, other);
            one.as_ptr() == other.as_ptr()
        };
        assert!(is_shared(&window("")));
        assert!(list.has_grown() && list.bytes() > 0);
        list.clear();
        assert!(!is_shared(&window("192.1.1.1")));
        assert_eq!(list.bytes(), 0);
    }
}
