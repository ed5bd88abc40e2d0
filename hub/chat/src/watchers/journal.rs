//! The recent changes of one forum, as events that all its readers share.
//!
//! A message has one entry, for its newest change. So a reader who is behind gets the present state, and never what was erased.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use loop_atomjump::{ForumWindow, Message, People, State};
use loop_hub_gateway::{EventCursor, SharedEvent};
use loop_proto::{
    breakage::Bug,
    ids::{ForumId, ForumKey},
    v1::{self, fact::Kind},
};
use loop_raft_store::machine::{HubState, Record};
use prost::Message as _;
use tokio::time::Instant;

use crate::describe::Describer;

/// Events that a reader may be behind before it gets a reset.
const ENTRIES_MAX: usize = 1000;
/// Records that may wait while no reader looks.
const WAITING_MAX: usize = 4096;
/// The texts of the entries together. Readers who are further behind read the log themselves.
const BYTES_MAX: usize = 1 << 20;
const TYPING_NAMED_MAX: usize = 5;
/// Notices end and are renewed without a record. So while a forum has any, it is worked out again after this time who types.
const TYPING_KEPT_FOR: Duration = Duration::from_secs(1);

/// One event.
struct Entry {
    record: u64,
    /// The record that added its message, if the journal has seen it.
    added_in: Option<u64>,
    /// The row of a private message, by which it is known who may see it.
    private: Option<Box<v1::MessageStored>>,
    event: Arc<SharedEvent>,
}

impl Entry {
    fn message(&self) -> Option<&v1::ChatMessage> {
        self.event.event.message.as_ref()
    }

    fn bytes(&self) -> usize {
        self.message().map_or(0, |message| message.text.len())
    }
}

/// See the module.
#[derive(Default)]
pub(crate) struct Journal {
    /// It has every change after this record; `None`: nobody follows it yet.
    from: Option<u64>,
    /// Whose records it has. A name that is closed and opened again is another forum.
    forum: Option<ForumId>,
    /// Records that no reader has looked at.
    waiting: Vec<Arc<Record>>,
    entries: VecDeque<Entry>,
    bytes: usize,
    /// The last record that it was given.
    through: u64,
    /// Who types; `None`: that was not worked out since the last change.
    typing: Option<Typists>,
}

/// The event that says who types.
struct Typists {
    event: Arc<SharedEvent>,
    /// `None`: it holds until the next change.
    holds_until: Option<Instant>,
}

/// An event of a type without fields.
pub(crate) fn event(kind: &str, cursor: Option<EventCursor>) -> v1::ForumEvent {
    v1::ForumEvent {
        r#type: kind.to_owned(),
        cursor: cursor.map(|cursor| cursor.to_string()),
        ..Default::default()
    }
}

/// Whether a record's facts only begin or end typing notices.
pub(crate) fn is_only_typing(record: &Record) -> bool {
    let is_notice = |fact: &v1::Fact| match &fact.kind {
        Some(Kind::MessageStored(row)) => row.status() == v1::MessageStatus::Typing,
        Some(Kind::MessageHidden(_)) => true,
        _ => false,
    };
    let of_task = record.facts().filter(|facts| facts.task.is_some());
    of_task.is_some_and(|body| {
        v1::Facts::decode(body.facts.clone()).is_ok_and(|all| all.facts.iter().all(is_notice))
    })
}

impl Journal {
    /// The journal of a reader who is behind, from a forum's records after `after`. Give it all of them, so that a later deletion hides
    /// what it has deleted. With too many, it has no beginning.
    pub fn replayed<'a>(after: u64, records: impl Iterator<Item = &'a Arc<Record>>) -> Self {
        let mut journal = Self { from: Some(after), ..Self::default() };
        records.take(WAITING_MAX + 1).for_each(|record| journal.push(record));
        journal
    }

    /// From here on it takes records. `newest` is the log's newest one at this moment.
    pub fn begin(&mut self, newest: impl FnOnce() -> u64) {
        self.from.get_or_insert_with(newest);
    }

    /// Takes the forum's next facts, if somebody follows it.
    pub fn push(&mut self, record: &Arc<Record>) {
        if self.waiting.len() == WAITING_MAX || self.forum.is_some_and(|forum| Some(forum) != record.forum) {
            *self = Self::default();
        }
        if self.from.is_some() {
            self.forum = record.forum;
            self.waiting.push(record.clone());
        }
    }

    /// Drops its entries, which readers of a quiet forum have had long ago.
    pub fn shrink(&mut self) {
        if self.waiting.is_empty() {
            (self.from, self.entries, self.bytes) =
                (self.from.map(|from| from.max(self.through)), VecDeque::new(), 0);
        }
    }

    /// Turns the waiting records into events. `people` are those whom they can mention.
    pub fn update(
        &mut self,
        state: &HubState,
        (group_id, key): (u64, ForumKey),
        people: impl FnOnce() -> People,
    ) {
        if self.waiting.is_empty() {
            return;
        }
        self.typing = None;
        let decode = |record: Arc<Record>| {
            Some((v1::Facts::decode(record.facts()?.facts.clone()).ok()?.facts, record))
        };
        let records: Vec<_> = std::mem::take(&mut self.waiting).into_iter().filter_map(decode).collect();
        let people =
            records.iter().flat_map(|(facts, _)| facts).any(may_mention).then(people).unwrap_or_default();
        let describer = Describer::new(state, Some(key), &people);
        for (facts, record) in records {
            self.add(&record, facts, &describer, group_id);
        }
    }

    /// Whether [`Self::update`] would ask for people.
    pub fn may_mention(&self) -> bool {
        let facts = self.waiting.iter().filter_map(|record| record.facts()).map(|record| &record.facts);
        let decoded = facts
            .filter(|facts| facts.contains(&b'@'))
            .filter_map(|facts| v1::Facts::decode(facts.clone()).ok());
        decoded.flat_map(|facts| facts.facts).any(|fact| may_mention(&fact))
    }

    /// Whether it has all events after this record.
    pub fn reaches(&self, after: u64) -> bool {
        self.from.is_some_and(|from| from <= after)
    }

    fn add(&mut self, record: &Record, facts: Vec<v1::Fact>, describer: &Describer<'_>, group_id: u64) {
        let id = record.id.get();
        let (mut rows, mut removed) = (Vec::new(), Vec::new());
        for fact in facts {
            match fact.kind {
                Some(Kind::MessageStored(row)) if Message::from_row(&row).state == State::Published => {
                    rows.push(row)
                }
                Some(Kind::MessageRemoved(row)) => removed.push(row.id),
                // Without a task it is a repair, and the message may have been shown.
                Some(Kind::MessageHidden(row))
                    if record.facts().is_some_and(|facts| facts.task.is_none()) =>
                {
                    removed.push(row.id)
                }
                _ => {}
            }
        }
        // Only a record's last event moves the cursor past it.
        let cursor = |is_last: bool| Some(EventCursor::new(id - u64::from(!is_last), record.forum, group_id));
        let count = rows.len();
        for (at, row) in rows.into_iter().enumerate() {
            let is_added = record.facts().is_some_and(|facts| facts.task.is_some());
            let added_in = if is_added { Some(id) } else { self.forget(row.id) };
            let event = event(
                if is_added { "added" } else { "changed" },
                cursor(at + 1 == count && removed.is_empty()),
            );
            let event = SharedEvent::new(v1::ForumEvent { message: Some(describer.message(&row)), ..event });
            let private = Message::from_row(&row).is_private().then(|| Box::new(row));
            self.enter(Entry { record: id, added_in, private, event });
        }
        if !removed.is_empty() {
            removed.iter().for_each(|id| _ = self.forget(*id));
            let event = SharedEvent::new(v1::ForumEvent { ids: removed, ..event("removed", cursor(true)) });
            self.enter(Entry { record: id, added_in: None, private: None, event });
        }
        self.through = id;
    }

    /// Drops a message's entry. Returns the record that added the message.
    fn forget(&mut self, id: u32) -> Option<u64> {
        let at =
            self.entries.iter().rposition(|entry| entry.message().is_some_and(|message| message.id == id))?;
        let entry = self.entries.remove(at)?;
        self.bytes -= entry.bytes();
        entry.added_in
    }

    fn enter(&mut self, entry: Entry) {
        self.bytes += entry.bytes();
        self.entries.push_back(entry);
        while (self.entries.len() > ENTRIES_MAX || self.bytes > BYTES_MAX)
            && let Some(oldest) = self.entries.pop_front()
        {
            self.bytes -= oldest.bytes();
            self.from = self.from.max(Some(oldest.record));
        }
    }

    /// What a reader may see after a record, and through which record that is all. `None`: the journal does not reach back so far.
    pub fn since(
        &self,
        after: u64,
        sees: impl Fn(&v1::MessageStored) -> bool,
    ) -> Option<(Vec<Arc<SharedEvent>>, u64)> {
        self.reaches(after).then_some(())?;
        let is_seen =
            |entry: &&Entry| entry.private.as_deref().is_none_or(&sees) || Bug::EventsUnfiltered.is_on();
        let entries = self.entries.range(self.entries.partition_point(|entry| entry.record <= after)..);
        let entries: Vec<&Entry> = entries.filter(is_seen).collect();
        let event_of = |run: &[&Entry]| {
            let last = run[run.len() - 1];
            if run.len() > 1 {
                let ids = run.iter().flat_map(|entry| entry.event.event.ids.iter().copied()).collect();
                SharedEvent::new(v1::ForumEvent { ids, ..last.event.event.clone() })
            } else if last.added_in.is_some_and(|added_in| after < added_in && added_in < last.record) {
                // This reader has missed the message's first version.
                SharedEvent::new(v1::ForumEvent { r#type: "added".to_owned(), ..last.event.event.clone() })
            } else {
                last.event.clone()
            }
        };
        // A bulk deletion comes in one piece.
        let runs = entries.chunk_by(|one, next| one.message().is_none() && next.message().is_none());
        Some((runs.map(event_of).collect(), self.through.max(after)))
    }

    /// Like [`Self::since`], with who types, if that is the same for all readers and was worked out already.
    pub fn for_everybody_since(&self, after: u64) -> Option<(Vec<Arc<SharedEvent>>, Arc<SharedEvent>)> {
        let typing = self.known_typing().filter(|_| self.waiting.is_empty())?;
        let mut new = self.entries.iter().rev().take_while(|entry| entry.record > after);
        if new.any(|entry| entry.private.is_some()) {
            return None;
        }
        let (events, _) = self.since(after, |_| false)?;
        Some((events, typing))
    }

    fn known_typing(&self) -> Option<Arc<SharedEvent>> {
        let known = self.typing.as_ref()?;
        known.holds_until.is_none_or(|until| Instant::now() < until).then(|| known.event.clone())
    }

    /// Who types where all can see it. `is_shown` says whether a notice still counts, and `identify` adds what the hubs know of each author.
    pub fn typing(
        &mut self,
        window: Option<&ForumWindow>,
        is_shown: impl Fn(&v1::MessageStored) -> bool,
        identify: impl Fn(&mut v1::MessageAuthor),
    ) -> Arc<SharedEvent> {
        if let Some(known) = self.known_typing() {
            return known;
        }
        let rows = window.into_iter().flat_map(|window| window.active_before(None));
        let notices: Vec<_> = rows.filter(|row| row.status() == v1::MessageStatus::Typing).collect();
        let holds_until = (!notices.is_empty()).then(|| Instant::now() + TYPING_KEPT_FOR);

        let shown = notices.into_iter().filter(|row| is_shown(row)).map(Message::from_row);
        let mut typing: Vec<_> =
            shown.filter(|notice| !notice.is_private()).map(|notice| notice.author.to_wire()).collect();
        typing.sort_by_key(|author| author.id);
        typing.dedup_by_key(|author| author.id);
        let count = u32::try_from(typing.len()).ok();
        typing.truncate(TYPING_NAMED_MAX);
        typing.iter_mut().for_each(identify);

        let event = SharedEvent::new(v1::ForumEvent { typing, count, ..event("typing", None) });
        self.typing = Some(Typists { event: event.clone(), holds_until });
        event
    }
}

fn may_mention(fact: &v1::Fact) -> bool {
    matches!(&fact.kind, Some(Kind::MessageStored(row)) if row.text.contains('@'))
}
