//! The newest part of the task log as rows: which record is on which stream, requests, and what can be counted of them.
//!
//! Owns which requests have a row: those nobody has answered, however old they are, and all of the newest records. So the
//! rows are bounded as the log is, and follow from the log alone: replayed from the same records they are the same. Pure.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    iter,
    ops::RangeInclusive,
};

use loop_proto::ids::{ForumId, HubTime, MessageId};
use loop_raft_store::machine::{HubState, Record, RecordBody, deletions::erased_by};

use super::rows::{Cell, Key, RequestRow, RowChange, Table};

/// The directory among the streams; the others have the numbers of their forums, which begin with 1.
pub const DIRECTORY: u32 = 0;

/// The window moves on by a part of itself, because many rows that go at once cost the database little more than a few: one of so
/// many parts.
const STEPS: u64 = 16;
/// And no more records at once, or whoever reads the tables would notice.
const STEP_MAX: u64 = 4096;

/// A record by which the log has grown.
#[derive(Clone, Debug)]
pub struct Step {
    record: u64,
    stream: u32,
    means: Meaning,
}

/// What a record means for the rows, besides that it is there.
#[derive(Clone, Debug)]
enum Meaning {
    /// Somebody asks.
    Asked(Asked),
    /// A peer has answered a task of this stream.
    Answered { task: u64, peer: u32, at: HubTime },
    /// A forum is gone, and whoever waits in it is told of no answer.
    Closed { forum: u32 },
    /// A user is erased, so no row may say any longer where they have written.
    Erased { user: u32 },
    /// Nothing.
    Other,
}

/// A task, without what is asked and who asks.
#[derive(Clone, Debug)]
pub struct Asked {
    task: u64,
    forum: u32,
    request: [u8; 16],
    message: Option<u32>,
    session: Option<SessionMark>,
    at: HubTime,
}

/// Whose session it is, and the record that changed it last. Never its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct SessionMark {
    user: u32,
    version: u64,
}

impl Step {
    /// Reads a record.
    pub fn of(record: &Record) -> Self {
        let stream = record.forum.map_or(DIRECTORY, ForumId::get);
        Self { record: record.id.get(), stream, means: Meaning::of(record) }
    }
}

impl Meaning {
    fn of(record: &Record) -> Self {
        match (&record.body, record.forum) {
            (RecordBody::Task(task), Some(forum)) => {
                let mark = |user, version| SessionMark { user, version };
                Self::Asked(Asked {
                    task: record.id.get(),
                    forum: forum.get(),
                    request: task.request_id.0,
                    message: task.message_id.map(MessageId::get),
                    session: task.session.as_ref().map(|session| mark(session.user_id, session.version)),
                    at: record.at,
                })
            }
            (RecordBody::Facts(facts), Some(_)) => facts.task.map_or(Self::Other, |task| {
                // The hubs, which answer drafted writes, count as peer 0.
                Self::Answered {
                    task: task.get(),
                    peer: facts.peer.map_or(0, |peer| peer.get()),
                    at: record.at,
                }
            }),
            (RecordBody::Closed { forum, .. }, _) => Self::Closed { forum: forum.get() },
            _ => erased_by(record).map_or(Self::Other, |user| Self::Erased { user }),
        }
    }
}

/// Rows that change, each once.
#[derive(Default)]
pub struct Net {
    rows: BTreeMap<(Table, Key), Option<Vec<Cell>>>,
    passed: Passed,
}

/// What has left the window: all records of these streams up to one of them, and all requests among them but those that waited then. None
/// of these rows is among the others that change, so it does not matter which are written first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Passed {
    /// Records up to this one had left it before.
    pub after: u64,
    /// That record.
    pub through: u64,
    /// By number; none: nothing has left it.
    pub streams: BTreeSet<u64>,
    /// The requests that waited, ascending.
    pub waiting: Vec<u64>,
}

impl Passed {
    /// The requests whose rows go, as ranges of ids in which no other has a row.
    pub fn requests(&self) -> impl Iterator<Item = RangeInclusive<u64>> {
        let waiting = self.waiting.iter().copied();
        let before = iter::once(self.after).chain(waiting.clone());
        let behind = waiting.chain(iter::once(self.through + 1));
        before.zip(behind).map(|(before, behind)| before + 1..=behind - 1).filter(|range| !range.is_empty())
    }
}

impl Net {
    /// What becomes of a row; what was to become of it before does not matter any more.
    pub fn put(&mut self, change: RowChange) {
        self.rows.insert((change.table, change.key), change.cells);
    }

    fn set(&mut self, table: Table, key: Key, cells: Option<Vec<Cell>>) {
        self.put(RowChange { table, key, cells });
    }

    /// How many rows, without those that have passed.
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    /// What has left the window.
    pub const fn passed(&self) -> &Passed {
        &self.passed
    }

    /// Those of one table, by key.
    pub fn of(&self, table: Table) -> impl Iterator<Item = (Key, Option<&[Cell]>)> {
        let range = self.rows.range((table, [0, 0])..=(table, [u64::MAX, u64::MAX]));
        range.map(|((_, key), cells)| (*key, cells.as_deref()))
    }
}

/// A record of the window, and what has to be undone when it leaves it.
#[derive(Clone, Copy, Debug)]
struct Past {
    record: u64,
    stream: u32,
    undo: Undo,
}

#[derive(Clone, Copy, Debug)]
enum Undo {
    Asked(Option<SessionMark>),
    Answered { peer: u32 },
    Nothing,
}

/// What the window has of one stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tail {
    /// The newest record.
    pub newest: u64,
    /// How many there are.
    pub records: u64,
}

/// The newest records.
#[derive(Default)]
pub struct Window {
    records_max: u64,
    /// Records up to this one are behind it.
    after: u64,
    past: VecDeque<Past>,
    /// By stream, as the table's keys are.
    tails: BTreeMap<u64, Tail>,
    waiting: BTreeMap<(u32, u64), Asked>,
    users: BTreeMap<(u32, u32), u64>,
    updates: BTreeMap<(u32, u64), u64>,
    handled: BTreeMap<(u32, u32), u64>,
}

/// Where the window begins in a log of these ends: it has at least the newest `records_max`, if the log has them.
fn begin(records_max: u64, newest: u64, trimmed_through: u64) -> u64 {
    let step = (records_max / STEPS).clamp(1, STEP_MAX);
    let behind = newest.saturating_sub(records_max);
    (behind - behind % step).max(trimmed_through)
}

impl Window {
    /// The window of a state, and all its rows.
    pub fn of(state: &HubState, records_max: u64) -> (Self, Net) {
        let after = begin(records_max, state.newest(), state.trimmed_through());
        let mut window = Self { records_max, after, ..Self::default() };
        let mut net = Net::default();
        let older = state.open_tasks().take_while(|record| record.id.get() <= after);
        for meaning in older.map(|record| Meaning::of(record)) {
            if let Meaning::Asked(asked) = meaning {
                net.set(Table::Request, [asked.task, 0], Some(waiting(&asked)));
                window.waiting.insert((asked.forum, asked.task), asked);
            }
        }
        for record in state.records_after(after) {
            window.take(Step::of(record), &mut net);
        }
        (window, net)
    }

    /// Where it begins: records up to this one have left it.
    pub const fn after(&self) -> u64 {
        self.after
    }

    /// What it has of each stream.
    pub const fn tails(&self) -> &BTreeMap<u64, Tail> {
        &self.tails
    }

    /// The same of each stream of which a record is among these changes; `None`: nothing any more.
    pub fn changed_tails(&self, net: &Net) -> impl Iterator<Item = (u64, Option<Tail>)> {
        let mut streams = net.passed.streams.clone();
        streams.extend(net.of(Table::Record).map(|([stream, _], _)| stream));
        streams.into_iter().map(move |stream| (stream, self.tails.get(&stream).copied()))
    }

    /// The log has grown by a record.
    pub fn take(&mut self, Step { record, stream, means }: Step, net: &mut Net) {
        self.link(record, stream.into(), net);
        let undo = match means {
            Meaning::Asked(asked) => {
                let session = asked.session;
                self.asked(asked, net);
                Undo::Asked(session)
            }
            Meaning::Answered { task, peer, at } => {
                let handled = self.handled.entry((peer, stream)).or_default();
                *handled += 1;
                net.set(Table::Traffic, [peer.into(), stream.into()], Some(vec![Cell::Number(*handled)]));
                if let Some(asked) = self.waiting.remove(&(stream, task)) {
                    let answer = Some((peer, record, at));
                    self.ended(&asked, "responded", answer, net);
                }
                Undo::Answered { peer }
            }
            Meaning::Closed { forum } => {
                self.closed(forum, net);
                Undo::Nothing
            }
            Meaning::Erased { user } => {
                for ((_, forum), _) in self.users.extract_if((user, 0)..=(user, u32::MAX), |_, _| true) {
                    net.set(Table::UserLayer, [user.into(), forum.into()], None);
                }
                Undo::Nothing
            }
            Meaning::Other => Undo::Nothing,
        };
        self.past.push_back(Past { record, stream, undo });
    }

    /// Says where the record is, and that nothing lies on its stream between it and the one before.
    fn link(&mut self, record: u64, stream: u64, net: &mut Net) {
        let tail = self.tails.get(&stream).copied();
        // Where the window begins nobody knows the one before, only that it is not in the window.
        let previous = tail.map_or(Cell::AtMost(self.after), |tail| Cell::Number(tail.newest));
        net.set(Table::Record, [stream, record], Some(vec![previous]));
        let records = tail.map_or(0, |tail| tail.records) + 1;
        self.tails.insert(stream, Tail { newest: record, records });
    }

    fn closed(&mut self, forum: u32, net: &mut Net) {
        let mut rest = self.waiting.split_off(&(forum, 0));
        let mut others = forum.checked_add(1).map_or_else(BTreeMap::new, |next| rest.split_off(&(next, 0)));
        self.waiting.append(&mut others);
        for asked in rest.into_values() {
            self.ended(&asked, "timeout", None, net);
        }
    }

    fn asked(&mut self, asked: Asked, net: &mut Net) {
        let (task, forum, session) = (asked.task, asked.forum, asked.session);
        net.set(Table::Request, [task, 0], Some(waiting(&asked)));
        self.waiting.insert((forum, task), asked);
        let Some(SessionMark { user, version }) = session else { return };
        if self.users.insert((user, forum), task).is_none() {
            net.set(Table::UserLayer, [user.into(), forum.into()], Some(Vec::new()));
        }
        if self.updates.insert((forum, version), task).is_none() {
            net.set(Table::SessionUpdate, [forum.into(), version], Some(Vec::new()));
        }
    }

    /// A task is open no more.
    fn ended(&self, asked: &Asked, status: &'static str, answer: Option<(u32, u64, HubTime)>, net: &mut Net) {
        let row = (asked.task > self.after).then(|| request(asked, status, answer));
        net.set(Table::Request, [asked.task, 0], row);
    }

    /// The log reaches from behind `trimmed_through` to `newest` now: lets go of what lies behind the window.
    pub fn slide(&mut self, newest: u64, trimmed_through: u64, net: &mut Net) {
        if net.passed.streams.is_empty() {
            net.passed.after = self.after;
        }
        self.after = self.after.max(begin(self.records_max, newest, trimmed_through));
        net.passed.through = self.after;
        while let Some(past) = self.past.front().copied().filter(|past| past.record <= self.after) {
            self.past.pop_front();
            self.leaves(past, net);
        }
    }

    fn unlink(&mut self, record: u64, stream: u64, net: &mut Net) {
        // It may have come and gone between two writings.
        net.rows.remove(&(Table::Record, [stream, record]));
        net.passed.streams.insert(stream);
        let Some(tail) = self.tails.get_mut(&stream) else { return };
        tail.records -= 1;
        if tail.records == 0 {
            self.tails.remove(&stream);
        }
    }

    fn leaves(&mut self, Past { record, stream, undo }: Past, net: &mut Net) {
        self.unlink(record, stream.into(), net);
        match undo {
            Undo::Asked(session) => {
                if self.waiting.contains_key(&(stream, record)) {
                    net.passed.waiting.push(record);
                } else {
                    net.rows.remove(&(Table::Request, [record, 0]));
                }
                let Some(SessionMark { user, version }) = session else { return };
                if self.users.get(&(user, stream)) == Some(&record) {
                    self.users.remove(&(user, stream));
                    net.set(Table::UserLayer, [user.into(), stream.into()], None);
                }
                if self.updates.get(&(stream, version)) == Some(&record) {
                    self.updates.remove(&(stream, version));
                    net.set(Table::SessionUpdate, [stream.into(), version], None);
                }
            }
            Undo::Answered { peer } => {
                let Some(handled) = self.handled.get_mut(&(peer, stream)) else { return };
                *handled -= 1;
                let left = *handled;
                if left == 0 {
                    self.handled.remove(&(peer, stream));
                }
                let row = (left > 0).then(|| vec![Cell::Number(left)]);
                net.set(Table::Traffic, [peer.into(), stream.into()], row);
            }
            Undo::Nothing => {}
        }
    }
}

fn waiting(asked: &Asked) -> Vec<Cell> {
    request(asked, "waiting", None)
}

/// Reads and files never become tasks: hubs answer them from what they have, and `live.rs` shows some. So each is a write.
fn request(asked: &Asked, status: &'static str, answer: Option<(u32, u64, HubTime)>) -> Vec<Cell> {
    let Asked { forum, request, message, at, .. } = *asked;
    let row = RequestRow {
        forum,
        request,
        kind: "write",
        status,
        message,
        answer: answer.map(|(peer, record, _)| (peer, record)),
        received_at: at,
        answered_at: answer.map(|(.., at)| at),
    };
    row.cells()
}
