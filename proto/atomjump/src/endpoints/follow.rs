//! A forum that a program follows: what is new to it, each time somebody has looked, and from where on it goes on after a break.
//!
//! Ids do not tell which message is newer: browsers get one at the first key. So a bookmark is a second, and the messages of that second
//! that one has. It holds because a forum's requests are answered in their order, and the log's time never falls: what is said later is
//! never of an earlier second. Rows that were imported from a server whose clock is ahead count as had as long as they are in the future.
//! The exception is a time that is set back after the clocks were ahead. The stream then reports a gap, and goes on by ids.
//!
//! One event is made at a time, and the next one once somebody has taken it: whoever asks for a thousand messages and reads none has a
//! hundred of them kept.

use loop_proto::v1;

use super::{
    said::{is_said, value},
    search,
};
use crate::{
    session::Session,
    view::{ReadView, Row, Viewer},
};

/// How many of the newest messages are looked at each time, and how many if that does not reach back to the last time: first those that
/// a hub has at hand.
const LOOKED_AT: [usize; 3] = [100, 200, 1000];

/// Most messages of one event.
const EVENT_MAX: usize = 100;

/// A bookmark that is more than this many seconds ahead comes from before the time was set back. Hubs agree on the time more closely,
/// and a step back is longer than a minute.
const AHEAD_MAX_S: u64 = 30;

/// Where a message stands: its second and its id.
type Key = (u64, u32);

/// What a program that follows a forum has been told.
#[derive(Clone, Debug, Default)]
pub struct Followed {
    /// `None`: it wants to know what is said from now on.
    bookmark: Option<v1::Bookmark>,
    /// The messages that were there the last time, newest first, with a hash of each; `None`: nobody has looked yet.
    listed: Option<Vec<(Key, u64)>>,
    is_behind: bool,
}

impl Followed {
    /// Goes on after `bookmark`, or begins now.
    pub fn after(bookmark: Option<v1::Bookmark>) -> Self {
        Self { bookmark, listed: None, is_behind: false }
    }

    /// Whether there was more than the last event had room for.
    pub fn is_behind(&self) -> bool {
        self.is_behind
    }

    /// Whether a message of that place is new; `is_past`: one that was told before, and stands behind it, has been met.
    fn lacks(&self, (second, id): Key, is_past: bool) -> bool {
        match &self.bookmark {
            Some(bookmark) if bookmark.second > 0 => second >= bookmark.second && !bookmark.ids.contains(&id),
            Some(_) => !is_past,
            None => false,
        }
    }

    /// Whether everything behind a message of that place has been told.
    fn reaches(&self, (second, id): Key) -> bool {
        match &self.bookmark {
            Some(bookmark) if bookmark.second > 0 => second < bookmark.second,
            Some(bookmark) => bookmark.ids.contains(&id),
            None => true,
        }
    }

    /// Before which second everything has been told, for certain.
    fn second(&self) -> u64 {
        self.bookmark.as_ref().map_or(0, |bookmark| bookmark.second)
    }

    /// If the bookmark is in the future, where it would hide every new message, returns the highest id that it lists.
    fn newest_if_ahead(&self, now_s: u64) -> Option<u32> {
        let bookmark = self.bookmark.as_ref().filter(|bookmark| bookmark.second > now_s + AHEAD_MAX_S)?;
        Some(bookmark.ids.iter().copied().max().unwrap_or(u32::MAX))
    }

    /// The message that is named by its id alone.
    fn names(&self) -> Option<u32> {
        self.bookmark.as_ref().filter(|bookmark| bookmark.second == 0)?.ids.iter().copied().max()
    }
}

/// A message that is there. What it says is kept as long as it is to be told.
struct Seen {
    key: Key,
    content: u64,
    news: Option<v1::ForumMessage>,
}

/// The newest messages of a forum.
#[derive(Default)]
struct Look {
    /// Newest first.
    seen: Vec<Seen>,
    /// Those that were listed with another content.
    changed: Vec<v1::ForumMessage>,
    /// It has come to what was told before.
    is_past: bool,
    /// There are no older ones.
    is_whole: bool,
}

impl Look {
    fn of<V: ReadView>(view: &V, viewer: &Viewer<'_>, before: &Followed) -> Result<Self, V::Error> {
        let mut look = Self::default();
        for limit in LOOKED_AT {
            look = Self { is_past: before.bookmark.is_none(), ..Self::default() };
            let mut visited = 0;
            view.newest(viewer, limit, &mut |row| {
                visited += 1;
                look.take(row, viewer, before);
            })?;
            look.is_whole = visited < limit && !view.is_cut_short();
            if look.is_whole || (look.is_past && look.covers_newest_second()) {
                break;
            }
        }
        Ok(look)
    }

    /// A bookmark lists every message of its second. One that it left out would be sent as new.
    fn covers_newest_second(&self) -> bool {
        self.seen.first().zip(self.seen.last()).is_some_and(|(newest, oldest)| oldest.key.0 < newest.key.0)
    }

    fn take(&mut self, row: &Row, viewer: &Viewer<'_>, before: &Followed) {
        if !is_said(&row.message) {
            return;
        }
        let key = row.key();
        self.is_past |= before.reaches(key);
        let news = before.lacks(key, self.is_past).then(|| value(&row.message, viewer));
        let content = row.content();
        let is_changed = |(listed, had): &(Key, u64)| *listed == key && *had != content;
        if news.is_none() && before.listed.iter().flatten().any(is_changed) {
            self.changed.push(value(&row.message, viewer));
        }
        self.seen.push(Seen { key, content, news });
    }

    /// Those that were listed and are gone.
    fn gone(&self, listed: &[(Key, u64)]) -> Vec<u32> {
        let is_in_reach = |key: &Key| self.is_whole || self.seen.last().is_some_and(|last| *key > last.key);
        // A message whose date was corrected is still there, at an earlier second.
        let is_there = |key: &Key| self.seen.iter().any(|seen| seen.key.1 == key.1 && seen.key.0 <= key.0);
        let gone = listed.iter().map(|(key, _)| key).filter(|key| is_in_reach(key) && !is_there(key));
        gone.map(|(_, id)| *id).collect()
    }

    /// What a program has that was told everything before the second `since`, and since then all of this but the news that are left.
    fn bookmark(&self, since: u64, now_s: u64) -> v1::Bookmark {
        let told = || self.seen.iter().filter(|seen| seen.news.is_none()).map(|seen| seen.key);
        let newest = told().map(|(second, _)| second).find(|second| *second <= now_s);
        let untold = self.seen.iter().rfind(|seen| seen.news.is_some()).map(|seen| seen.key.0);
        // Not 0, which would mean that it is not known. Where there is nothing, all that will be said is new.
        let second = newest.into_iter().chain(untold).min().unwrap_or(1).max(since).max(1);
        let ids = told().filter(|(of, _)| *of >= second).map(|(_, id)| id).collect();
        v1::Bookmark { ids, second, ..Default::default() }
    }
}

/// What has happened in the forum since `before`, as far as there is room for it in one event, and what has been told with that. The first
/// time there is an event whatever has happened; else there is none if nothing has. Whoever may not read the forum finds it empty.
pub fn follow<V: ReadView>(
    ip: &str,
    now_s: u64,
    session: Session<'_>,
    view: &V,
    before: &Followed,
) -> Result<(Followed, Option<v1::WatchEvent>), V::Error> {
    let ahead = before.newest_if_ahead(now_s);
    let rewound = ahead.map(|_| Followed { bookmark: Some(v1::Bookmark::default()), ..before.clone() });
    let before = rewound.as_ref().unwrap_or(before);

    let mut look = match search::viewer(ip, session, view) {
        Some(viewer) => Look::of(view, &viewer, before)?,
        None => Look { is_whole: true, ..Look::default() },
    };
    let mut gap = !look.is_past && !look.is_whole;
    if let Some(named) = ahead.or_else(|| before.names()).filter(|_| !look.is_past) {
        // The one that was named is gone, misdated or too far back. Of the others those are newer, for certain, that were begun later.
        gap = true;
        look.seen.iter_mut().filter(|seen| seen.key.1 <= named).for_each(|seen| seen.news = None);
    }
    let hidden = look.gone(before.listed.as_deref().unwrap_or_default());
    let oldest_first = look.seen.iter_mut().rev().filter_map(|seen| seen.news.take());
    let messages: Vec<_> = oldest_first.take(EVENT_MAX).collect();
    let changed = std::mem::take(&mut look.changed);
    let is_due =
        before.listed.is_none() || gap || !changed.is_empty() || !hidden.is_empty() || !messages.is_empty();
    let bookmark = Some(look.bookmark(before.second(), now_s));
    let listed = Some(look.seen.iter().take(LOOKED_AT[0]).map(|seen| (seen.key, seen.content)).collect());
    let is_behind = look.seen.iter().any(|seen| seen.news.is_some());
    let event = is_due.then(|| v1::WatchEvent { messages, hidden, bookmark: bookmark.clone(), gap, changed });
    Ok((Followed { bookmark, listed, is_behind }, event))
}

#[cfg(test)]
mod tests {
    use loop_proto::v1::{MessageStatus, fact::Kind};

    use super::*;
    use crate::{
        Whole,
        window::{ForumWindow, Rows},
    };

    struct Forum(ForumWindow);

    impl Forum {
        fn new() -> Self {
            let forum = Some(v1::ForumStored { id: 7, ..Default::default() });
            Self(ForumWindow::new(Rows { forum, is_complete: true, ..Rows::default() }, 2000))
        }

        fn store(&mut self, second: u64, id: u32, status: MessageStatus) {
            let row = v1::MessageStored {
                id,
                active: true,
                shouted_at_s: second,
                status: status.into(),
                ..Default::default()
            };
            self.0.apply(&v1::Fact { kind: Some(Kind::MessageStored(row)) }, 1);
        }

        fn say(&mut self, second: u64, id: u32) {
            self.store(second, id, MessageStatus::Final);
        }

        fn remove(&mut self, id: u32) {
            let removed = v1::MessageRemoved { id, forum_id: 7 };
            self.0.apply(&v1::Fact { kind: Some(Kind::MessageRemoved(removed)) }, 1);
        }

        fn look(&self, before: &Followed) -> (Followed, Vec<v1::WatchEvent>) {
            let (mut followed, mut events) = (before.clone(), Vec::new());
            loop {
                let Ok((next, event)) =
                    follow("192.97.98.99", 5000, Session::default(), &Whole(&self.0), &followed);
                events.extend(event);
                followed = next;
                if !followed.is_behind() {
                    return (followed, events);
                }
            }
        }
    }

    fn ids(events: &[v1::WatchEvent]) -> Vec<u32> {
        events.iter().flat_map(|event| &event.messages).map(|message| message.id).collect()
    }

    fn after(ids: &[u32], second: u64) -> Followed {
        Followed::after(Some(v1::Bookmark { ids: ids.to_vec(), second, ..Default::default() }))
    }

    #[test]
    fn everything_is_told_once_wherever_the_stream_breaks() {
        // Message 2 is begun before the third one and sent after it, in the same second.
        let steps: [(u64, u32, MessageStatus); 6] = [
            (10, 1, MessageStatus::Final),
            (10, 2, MessageStatus::Typing),
            (11, 3, MessageStatus::Final),
            (11, 2, MessageStatus::Final),
            (11, 4, MessageStatus::Final),
            (12, 5, MessageStatus::Final),
        ];
        for breaks in 0..1u32 << steps.len() {
            let (mut forum, mut told) = (Forum::new(), Vec::new());
            let mut followed = after(&[], 0);
            for (at, (second, id, status)) in steps.into_iter().enumerate() {
                forum.store(second, id, status);
                let is_last = at + 1 == steps.len();
                if breaks & (1 << at) == 0 && !is_last {
                    continue;
                }
                let events = forum.look(&followed).1;
                told.extend(ids(&events));
                // Another hub is told this and nothing else.
                followed = Followed::after(events.last().and_then(|event| event.bookmark.clone()));
            }
            told.sort_unstable();
            assert_eq!(told, [1, 2, 3, 4, 5], "breaks at {breaks:06b}");
        }
    }

    #[test]
    fn long_lists_come_in_events_and_each_says_where_to_go_on() {
        let mut forum = Forum::new();
        (1..=350).for_each(|id| forum.say(100 + u64::from(id) / 60, id));
        let events = forum.look(&after(&[100], 0)).1;
        assert_eq!((events.len(), ids(&events)), (3, (101..=350).collect()));
        for (at, event) in events.iter().enumerate() {
            let rest = forum.look(&Followed::after(event.bookmark.clone())).1;
            assert_eq!(ids(&rest), ids(&events[at + 1..]), "after event {at}");
        }
    }

    #[test]
    fn the_first_bookmark_covers_a_second_with_more_than_a_hundred_messages() {
        let mut forum = Forum::new();
        forum.say(99, 1);
        (2..=250).for_each(|id| forum.say(100, id));
        for start in [Followed::after(None), after(&[250], 0)] {
            let bookmark = forum.look(&start).1.remove(0).bookmark;
            assert_eq!(ids(&forum.look(&Followed::after(bookmark)).1), Vec::<u32>::new());
        }
    }

    #[test]
    fn silence_is_no_event_but_the_first_and_what_is_deleted_is_told() {
        let mut forum = Forum::new();
        (1..=3).for_each(|id| forum.say(100, id));
        let (followed, first) = forum.look(&Followed::after(None));
        assert_eq!((first.len(), ids(&first)), (1, vec![]));
        assert!(forum.look(&followed).1.is_empty());
        forum.remove(2);
        forum.say(101, 4);
        let (followed, events) = forum.look(&followed);
        assert_eq!((ids(&events), events[0].hidden.as_slice()), (vec![4], &[2][..]));
        assert!(forum.look(&followed).1.is_empty());
    }

    #[test]
    fn a_stream_goes_on_after_the_time_was_set_back() {
        // It is second 5000. Message 2 was written and told while the clocks were ahead.
        let mut forum = Forum::new();
        forum.say(4000, 1);
        forum.say(9000, 2);
        forum.say(4999, 3);
        let (followed, events) = forum.look(&after(&[2], 9000));
        assert_eq!((ids(&events), events[0].gap), (vec![3], true));

        forum.say(4999, 2);
        assert!(forum.look(&followed).1.is_empty(), "a corrected date is neither news nor a deletion");

        forum.say(5000, 4);
        let events = forum.look(&followed).1;
        assert_eq!((ids(&events), events[0].gap), (vec![4], false));
    }

    #[test]
    fn what_cannot_be_told_any_more_is_a_gap_and_never_silent() {
        let mut forum = Forum::new();
        (1..=1500).for_each(|id| forum.say(100 + u64::from(id), id));
        let missed = forum.look(&after(&[1], 101)).1;
        assert_eq!((missed[0].gap, missed[1].gap, ids(&missed)), (true, false, (501..=1500).collect()));
        assert!(!forum.look(&after(&[1499], 1599)).1[0].gap);
        // The one message that is known was deleted.
        forum.remove(1498);
        let events = forum.look(&after(&[1498], 0)).1;
        assert_eq!((events[0].gap, ids(&events)), (true, vec![1499, 1500]));
    }
}
