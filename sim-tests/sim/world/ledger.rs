//! The log as the hubs apply it: each hub's word, as it gives it, held against every other's.
//!
//! Owns the one sequence of records there may be. Each new record is shown to the invariants once, at the moment the
//! first hub applies it.

use std::{
    collections::{BTreeMap, BTreeSet},
    hash::{DefaultHasher, Hash, Hasher},
    sync::Arc,
};

use loop_proto::{
    sites::Scope,
    v1::{self, command, fact, record::Body, screened_task},
};
use loop_raft_store::{
    adapter::ApplySink,
    machine::{Event, HubState, Record, sites, snapshot},
};
use parking_lot::Mutex;
use prost::{Message, bytes::Bytes};

use super::trace::Trace;
use crate::invariants::Invariants;

/// Entries of Raft's log between two at which the hubs' states are compared: to encode the state of a long story after
/// each entry would take most of its time.
const COMPARED_EVERY: u64 = 32;
/// One seed in so many takes that time, and compares them after each entry.
const THOROUGH_SEEDS: u64 = 100;

/// All records, and who has to be told of them. Clones share it.
#[derive(Clone)]
pub struct Ledger {
    inner: Arc<Mutex<Inner>>,
    invariants: Invariants,
    trace: Trace,
    compared_every: u64,
}

/// Records that a peer never got because the log was trimmed before it came back.
#[derive(Clone, Copy, Debug)]
pub struct Gap {
    /// The first of them.
    pub first: u64,
    /// The last of them.
    pub last: u64,
}

/// How often what happened, as the log shows it.
#[derive(Clone, Copy, Debug, Default)]
pub struct Seen {
    /// A forum's primary changed.
    pub moved: u64,
    /// An invited peer came to serve.
    pub copied: u64,
    /// A copy was compared with another and counts.
    pub confirmed: u64,
    /// A hub's state was replaced by a snapshot.
    pub replaced: u64,
    /// A forum was closed.
    pub closed: u64,
}

#[derive(Default)]
struct Inner {
    records: Vec<(Bytes, v1::Record)>,
    /// The ids of each forum's records, ascending, and of those of them that say who holds it.
    forums: BTreeMap<u32, (Vec<u64>, Vec<u64>)>,
    /// The forums that are gone, each with the record that says so.
    closed: BTreeMap<u32, u64>,
    /// Records up to and including this one are gone from the hubs' log.
    trimmed_through: u64,
    /// Records that are kept aside from the log, as of this index of Raft's log.
    aside: (u64, BTreeSet<u64>),
    /// How often a hub's state was replaced by a snapshot.
    replaced: u64,
    /// The state at indexes of Raft's log: the hub that came there first, and its digest.
    states: BTreeMap<u64, (u64, u64)>,
    /// The group's newest feature level, and how many records it kept by its newest bounds.
    settings: (u32, u64),
    is_drafting: bool,
    is_erasing: bool,
    /// Each is a forum, and an untrusted peer that has had a copy of it while it was confined.
    exposed: BTreeSet<(u32, u32)>,
    /// For a confined forum and a number of trusted peers that stay, this has the newest record at which both were so.
    confined_until: BTreeMap<(u32, usize), u64>,
    /// The position of the newest scrub.
    scrubbed_through: u64,
    /// The whole state at each index of Raft's log, if a scenario has asked for that.
    kept_states: Option<BTreeMap<u64, HubState>>,
    ignores_records: bool,
}

impl Ledger {
    /// Empty.
    pub fn new(invariants: Invariants, trace: Trace, seed: u64) -> Self {
        let compared_every = if seed % THOROUGH_SEEDS == 2 { 1 } else { COMPARED_EVERY };
        Self { inner: Arc::default(), invariants, trace, compared_every }
    }

    /// A hub's ear, for one life of it.
    pub fn witness(&self, hub: u64) -> Arc<dyn ApplySink> {
        Arc::new(Witness { ledger: self.clone(), hub, next: Mutex::new(None), commands: Mutex::default() })
    }

    /// The group's feature level, and how many records it keeps at most.
    pub fn settings(&self) -> (u32, u64) {
        self.inner.lock().settings
    }

    /// Keeps all states from here on.
    pub fn keep_states(&self) {
        self.inner.lock().kept_states = Some(BTreeMap::new());
    }

    /// Takes no note of records. That is for a recovered server, whose log does not begin with the first one.
    pub fn ignore_records(&self) {
        self.inner.lock().ignores_records = true;
    }

    /// The kept state at this index of Raft's log.
    pub fn state_at(&self, index: u64) -> Option<HubState> {
        self.inner.lock().kept_states.as_ref()?.get(&index).cloned()
    }

    /// The last of those.
    pub fn newest_state(&self) -> HubState {
        self.inner
            .lock()
            .kept_states
            .iter()
            .flat_map(BTreeMap::values)
            .next_back()
            .cloned()
            .expect("states are kept")
    }

    /// Returns whether the erasure of a user is under way.
    pub(super) fn is_erasing(&self) -> bool {
        self.inner.lock().is_erasing
    }

    /// Returns whether this peer has had a copy of a confined forum without being trusted.
    pub(super) fn was_exposed(&self, forum: u32, peer: u32) -> bool {
        self.inner.lock().exposed.contains(&(forum, peer))
    }

    /// Returns how many trusted peers were to stay when this record was made, if the forum was confined then.
    pub(super) fn trusted_for(&self, forum: u32, record: u64) -> Option<usize> {
        let inner = self.inner.lock();
        let mut seen = inner.confined_until.range((forum, 0)..=(forum, usize::MAX));
        seen.find(|(_, until)| **until + 1 >= record).map(|((_, trusted), _)| *trusted)
    }

    /// Whether the group takes drafts.
    pub fn is_drafting(&self) -> bool {
        self.inner.lock().is_drafting
    }

    /// The row with which a forum was opened.
    pub fn first_row(&self, forum: u32) -> Option<v1::ForumStored> {
        let inner = self.inner.lock();
        let records = inner.forums.get(&forum)?.0.iter().filter_map(|id| inner.record(*id));
        records.flat_map(crate::invariants::facts_of).find_map(|fact| match fact {
            fact::Kind::ForumStored(row) => Some(row),
            _ => None,
        })
    }

    /// How many records there are: the newest one's id.
    pub fn newest(&self) -> u64 {
        self.inner.lock().records.len() as u64
    }

    /// The record of this id.
    pub fn record(&self, id: u64) -> Option<v1::Record> {
        self.inner.lock().record(id).cloned()
    }

    /// The newest record of a forum's stream up to `through`; 0: none.
    pub fn newest_of(&self, forum: u32, through: u64) -> u64 {
        let inner = self.inner.lock();
        inner.forums.get(&forum).map_or(0, |(records, _)| newest_upto(records, through))
    }

    /// The forums, each with who holds it now.
    pub fn assignments(&self) -> BTreeMap<u32, v1::Assignment> {
        let inner = self.inner.lock();
        let newest = |(forum, (_, all)): (&u32, &(Vec<u64>, Vec<u64>))| {
            Some((*forum, inner.assignment(newest_upto(all, u64::MAX))?.clone()))
        };
        let is_open = |forum: &(&u32, _)| !inner.closed.contains_key(forum.0);
        inner.forums.iter().filter(is_open).filter_map(newest).collect()
    }

    /// The forums that are gone.
    pub fn closed(&self) -> Vec<u32> {
        self.inner.lock().closed.keys().copied().collect()
    }

    /// Forums in which there is nothing, and nothing on its way into them.
    pub fn empty(&self) -> Vec<u32> {
        let open = self.open_tasks();
        let waits =
            |forum: u32| open.iter().any(|task| self.record(*task).is_some_and(|r| r.forum_id == forum));
        let forums = self.assignments().into_keys();
        forums.filter(|forum| self.messages_at(*forum, u64::MAX).is_empty() && !waits(*forum)).collect()
    }

    /// Who holds a forum, by the newest record that is not after `through`.
    pub fn assignment_at(&self, forum: u32, through: u64) -> Option<v1::Assignment> {
        let inner = self.inner.lock();
        if inner.is_closed_at(forum, through) {
            return None;
        }
        let (_, assignments) = inner.forums.get(&forum)?;
        inner.assignment(newest_upto(assignments, through)).cloned()
    }

    /// The ids of the messages a copy of a forum has that has applied its records up to `through`.
    pub fn messages_at(&self, forum: u32, through: u64) -> BTreeSet<u64> {
        let inner = self.inner.lock();
        let mut messages = BTreeSet::new();
        let Some((records, _)) = inner.forums.get(&forum) else { return messages };
        for record in records.iter().take_while(|id| **id <= through).filter_map(|id| inner.record(*id)) {
            for fact in crate::invariants::facts_of(record) {
                match fact {
                    fact::Kind::MessageStored(row) => _ = messages.insert(row.id.into()),
                    fact::Kind::MessageRemoved(row) => _ = messages.remove(&row.id.into()),
                    _ => {}
                }
            }
        }
        messages
    }

    /// Records up to and including this one are gone from the hubs' log.
    pub fn trimmed_through(&self) -> u64 {
        self.inner.lock().trimmed_through
    }

    /// Records up to and including this one may have lost the rows that later ones replace.
    pub fn scrubbed_through(&self) -> u64 {
        self.inner.lock().scrubbed_through
    }

    /// Records that the hubs keep aside from their log.
    pub fn aside(&self) -> BTreeSet<u64> {
        self.inner.lock().aside.1.clone()
    }

    /// How often what happened.
    pub fn seen(&self) -> Seen {
        let inner = self.inner.lock();
        let mut held = BTreeMap::<u32, &v1::Assignment>::new();
        let closed = inner.closed.len() as u64;
        let mut seen = Seen { replaced: inner.replaced, closed, ..Seen::default() };
        for (_, record) in &inner.records {
            let Some(Body::Assignment(now)) = &record.body else { continue };
            let Some(before) = held.insert(record.forum_id, now) else { continue };
            seen.moved += u64::from(before.primary != now.primary);
            let came = before.joining.iter().filter(|joining| now.replicas.contains(&joining.peer_id));
            seen.copied += came.count() as u64;
            let counts = |id: &&u32| now.replicas.contains(id) && !now.unconfirmed.contains(id);
            seen.confirmed += before.unconfirmed.iter().filter(counts).count() as u64;
        }
        seen
    }

    /// Whether a peer has all of a forum up to `through` that it serves then. It never got what lies in its gaps: a forum of
    /// which something does is whole again when the log has said anew that it serves.
    pub fn has_whole(&self, forum: u32, through: u64, peer: u32, gaps: &[Gap]) -> bool {
        let inner = self.inner.lock();
        let Some((records, assignments)) = inner.forums.get(&forum) else { return false };
        if inner.is_closed_at(forum, through) {
            return false;
        }
        let id = newest_upto(assignments, through);
        let misses = |gap: &Gap| id <= gap.last && newest_upto(records, gap.last) >= gap.first;
        let serves = inner.assignment(id).is_some_and(|assignment| assignment.replicas.contains(&peer));
        serves && !gaps.iter().any(misses)
    }

    /// Tasks without an answer.
    pub fn open_tasks(&self) -> Vec<u64> {
        let inner = self.inner.lock();
        let mut open = BTreeSet::new();
        for (_, record) in &inner.records {
            match &record.body {
                Some(Body::Task(_)) => open.insert(record.id),
                Some(Body::Facts(facts)) => facts.task_id.is_some_and(|task| open.remove(&task)),
                _ => false,
            };
        }
        open.into_iter().collect()
    }

    /// A hub's state at an index of Raft's log is every hub's state there, whatever led to it: a log or a snapshot. States that
    /// differ go on to differ, so some of the indexes tell.
    fn stepped(&self, hub: u64, state: &HubState, applied_index: u64) {
        if state.clock().set_back_ms() > 0 {
            self.invariants.each(|invariant| invariant.on_set_back(state.clock().set_back_ms()));
        }
        {
            let mut inner = self.inner.lock();
            inner.settings = (state.level(), state.bounds().records_max);
            inner.is_drafting = state.is_drafting();
            for forum in state.forums().filter(|forum| state.is_confined(forum)) {
                let untrusted = forum.serving().filter(|peer| !state.is_trusted(*peer));
                inner.exposed.extend(untrusted.map(|peer| (forum.id.get(), peer.get())));
                let trusted = state.trusted_peers().filter(|peer| peer.stays()).count();
                let until = inner.confined_until.entry((forum.id.get(), trusted)).or_default();
                *until = state.newest().max(*until);
            }
            if let Some(kept) = &mut inner.kept_states {
                kept.entry(applied_index).or_insert_with(|| state.clone());
            }
            inner.scrubbed_through =
                inner.scrubbed_through.max(state.scrub().map_or(0, |scrub| scrub.through_record));
            // One that is behind knows less.
            if applied_index >= inner.aside.0 {
                inner.is_erasing = state.sites().of_kind(Scope::GROUP, sites::Kind::Erasure).next().is_some();
                let records = state.aside().after(0).flat_map(|(_, kept)| kept.records());
                inner.aside = (applied_index, records.map(|record| record.id.get()).collect());
            }
        }
        if !applied_index.is_multiple_of(self.compared_every) {
            return;
        }
        let mut hasher = DefaultHasher::new();
        snapshot::encode(state).hash(&mut hasher);
        let digest = hasher.finish();
        let (first, known) = *self.inner.lock().states.entry(applied_index).or_insert((hub, digest));
        if known != digest {
            let what = format!("at index {applied_index} hub-{hub} holds another state than hub-{first}");
            self.invariants.broken("hubs hold one state", what);
        }
    }

    fn heard(&self, hub: u64, applied: &Record, command: &[u8]) {
        let id = applied.id.get();
        let encoded = &applied.encoded;
        let mut inner = self.inner.lock();
        if inner.ignores_records {
            return;
        }
        let at = usize::try_from(id).unwrap_or(usize::MAX);
        if at == 0 || at > inner.records.len() + 1 {
            let newest = inner.records.len();
            self.invariants.broken(
                "one log",
                format!("hub-{hub} applied record {id} when nobody had applied more than {newest}"),
            );
        } else if let Some((known, _)) = inner.records.get(at - 1) {
            if known != encoded {
                self.invariants.broken("one log", format!("hub-{hub} applied another record {id}"));
            }
        } else {
            let record = match v1::Record::decode(encoded.clone()) {
                Ok(record) => record,
                Err(error) => {
                    return self.invariants.broken("one log", format!("record {id}: {error}"));
                }
            };
            inner.records.push((encoded.clone(), record.clone()));
            if let Some(Body::Closed(closed)) = &record.body {
                inner.closed.insert(closed.forum_id, id);
            }
            let (records, assignments) = inner.forums.entry(record.forum_id).or_default();
            records.push(id);
            if matches!(record.body, Some(Body::Assignment(_))) {
                assignments.push(id);
            }
            drop(inner);
            self.trace.bytes(hub, encoded);
            if self.trace.prints() {
                self.trace.remark("log", &story(&record));
            }
            self.show(record, applied, command);
        }
    }

    /// Shows a new record to the invariants: first as peers get it, and then with all that hubs keep from them.
    fn show(&self, mut record: v1::Record, applied: &Record, command: &[u8]) {
        self.invariants.each(|invariant| invariant.on_record_for_peers(&record));
        if let (Some(Body::Facts(facts)), Some(plain)) = (&mut record.body, applied.facts()) {
            facts.facts = plain.facts.clone();
        }
        if let Some(Body::Task(task)) = &mut record.body
            && let Some(draft) = draft_in(command)
            && let Some(proposed) = draft.task.as_ref().filter(|proposed| proposed.request != task.request)
        {
            task.request = proposed.request.clone();
            self.invariants.each(|invariant| invariant.on_private_draft(&draft));
        }
        self.invariants.each(|invariant| invariant.on_record(&record));
    }
}

/// The drafted write in an encoded command.
fn draft_in(command: &[u8]) -> Option<v1::DraftTask> {
    match v1::Command::decode(command).ok()?.body? {
        command::Body::DraftTask(draft) => Some(*draft),
        command::Body::ScreenedTask(screened) => match screened.task? {
            screened_task::Task::Draft(draft) => Some(draft),
            screened_task::Task::Append(_) => None,
        },
        _ => None,
    }
}

impl Inner {
    fn record(&self, id: u64) -> Option<&v1::Record> {
        let at = usize::try_from(id).ok()?.checked_sub(1)?;
        self.records.get(at).map(|(_, record)| record)
    }

    fn is_closed_at(&self, forum: u32, through: u64) -> bool {
        self.closed.get(&forum).is_some_and(|at| *at <= through)
    }

    fn assignment(&self, id: u64) -> Option<&v1::Assignment> {
        match self.record(id)?.body.as_ref()? {
            Body::Assignment(assignment) => Some(assignment),
            _ => None,
        }
    }
}

/// The last of these ascending ids that is not above `through`; 0: none.
fn newest_upto(ids: &[u64], through: u64) -> u64 {
    ids[..ids.partition_point(|id| *id <= through)].last().copied().unwrap_or(0)
}

/// A record in words.
fn story(record: &v1::Record) -> String {
    let what = match &record.body {
        Some(Body::Task(task)) => format!("task, message {:?}", task.message_id),
        Some(Body::Facts(facts)) => {
            format!("facts of task {:?} by peer {} under e{}", facts.task_id, facts.peer_id, facts.epoch)
        }
        Some(Body::Assignment(assignment)) => {
            let v1::Assignment { epoch, primary, replicas, joining, draining, unconfirmed, .. } = assignment;
            let joining: Vec<u32> = joining.iter().map(|joining| joining.peer_id).collect();
            format!(
                "e{epoch}: primary {primary} of {replicas:?}, joining {joining:?}, draining {draining:?}, not compared \
                 {unconfirmed:?}"
            )
        }
        Some(Body::Closed(closed)) => format!("forum {} is closed", closed.forum_id),
        _ => "something else".to_owned(),
    };
    format!("record {} of forum {}: {what}", record.id, record.forum_id)
}

struct Witness {
    ledger: Ledger,
    hub: u64,
    /// The record that must come next; unknown at a start and after a snapshot.
    next: Mutex<Option<u64>>,
    /// The commands of the present batch, by the newest record before each. One that appends nothing gives way to the next.
    commands: Mutex<BTreeMap<u64, Vec<u8>>>,
}

impl ApplySink for Witness {
    fn applying(&self, state: &HubState, command: &[u8]) {
        self.commands.lock().insert(state.newest(), command.to_vec());
    }

    fn applied(&self, events: &[Event], _applied_index: u64) {
        let commands = std::mem::take(&mut *self.commands.lock());
        for event in events {
            if let Event::Trimmed { through } = event {
                let mut inner = self.ledger.inner.lock();
                inner.trimmed_through = inner.trimmed_through.max(*through);
            }
            let Event::RecordAppended(record) = event else { continue };
            let id = record.id.get();
            let due = self.next.lock().replace(id + 1);
            if due.is_some_and(|due| due != id) {
                let what = format!("hub-{} applied record {id} where {due:?} was due", self.hub);
                self.ledger.invariants.broken("one log", what);
            }
            let (_, command) = commands.range(..id).next_back().expect("only commands append records");
            self.ledger.heard(self.hub, record, command);
        }
    }

    fn stepped(&self, state: &HubState, applied_index: u64) {
        self.ledger.stepped(self.hub, state, applied_index);
    }

    fn replaced(&self, _applied_index: u64) {
        *self.next.lock() = None;
        self.ledger.inner.lock().replaced += 1;
    }
}
