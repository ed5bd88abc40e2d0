//! What every hub does with what has been agreed: wakes the peers that need it, tells the browsers that wait.
//!
//! Owns no queue of records: a peer's feed reads the log itself from where it is.

use std::sync::Arc;

use loop_hub_consensus::group::Freshness;
use loop_hub_fleet::hooks::CommitListener;
use loop_hub_fleet::mesh::{
    news::{Batch, can_wait},
    presence::Presence,
    traffic::Traffic,
};
use loop_proto::ids::{ForumId, ForumKey, PeerId};
use loop_raft_store::{
    adapter::{ApplySink, StateReader},
    machine::{Event, HubState, Record, RecordBody, sites::Sites},
};
use metrics::counter;
use parking_lot::Mutex;

use crate::{
    calls::waiters::Waiters,
    watchers::{Watchers, fan_out::Urgency, key_of_site},
    windows::WindowCache,
};

/// Follows the machine on one hub.
pub struct OnApplied {
    presence: Arc<Presence>,
    browsers: Browsers,
    windows: Arc<WindowCache>,
    counted: Counted,
    reader: StateReader,
    /// The sites as the watchers were last told of them; `None` while nobody watches.
    sites: Mutex<Option<Sites>>,
}

/// Who of this hub's browsers waits for something to be applied.
#[derive(Clone, Default)]
pub struct Browsers {
    /// For its own write.
    pub waiters: Arc<Waiters>,
    /// For anybody's in its forum.
    pub watchers: Arc<Watchers>,
}

/// Where tasks are counted as they are appended. A hub that was started, or was away, applies in a moment what happened in
/// hours: that is no traffic, and is not counted.
pub struct Counted {
    /// Each forum's.
    pub traffic: Arc<Traffic>,
    /// Whether what is applied happens now.
    pub freshness: Arc<Freshness>,
}

impl OnApplied {
    /// Tells this hub's peers and browsers.
    pub fn new(
        presence: Arc<Presence>,
        browsers: Browsers,
        windows: Arc<WindowCache>,
        counted: Counted,
        reader: StateReader,
    ) -> Arc<Self> {
        // A snapshot does not say what became of the rows before its oldest record. A recovery may have put them back.
        browsers.watchers.reset_before(reader.read(HubState::trimmed_through));
        Arc::new(Self { presence, browsers, windows, counted, reader, sites: Mutex::default() })
    }

    fn part_from_unwanted(&self, peer: PeerId) {
        let is_unwanted = self.reader.read(|state| state.unwanted(peer).is_some());
        if let (true, Some(connection)) = (is_unwanted, self.presence.here(peer)) {
            connection.gone.send_replace(true);
        }
    }

    /// Forums in which something has changed that may be shown; those that are closed are noticed by who watches them.
    fn tell_watchers(&self, mut forums: Vec<(ForumId, Urgency)>) {
        let watchers = &self.browsers.watchers;
        if forums.is_empty() || watchers.is_empty() {
            return;
        }
        // The most urgent change of each forum comes first, and stays.
        forums.sort_unstable();
        forums.dedup_by_key(|(forum, _)| *forum);
        for (forum, urgency) in forums {
            self.keys_of(forum).for_each(|key| watchers.changed(key, urgency));
        }
    }

    /// Wakes those whose status may have changed. No record tells of that, so the sites are compared with what they were.
    fn tell_of_sites(&self) {
        let watchers = &self.browsers.watchers;
        let now = (!watchers.is_empty()).then(|| self.reader.read(|state| state.sites().clone()));
        let before = std::mem::replace(&mut *self.sites.lock(), now.clone());
        let Some(now) = now else { return };
        let Some(before) = before else { return watchers.status_changed(|_| true) };
        watchers.entries_changed(now.changed_since(&before));
    }

    fn tell_of_replaced_rows(&self, forum: ForumId) {
        let watchers = &self.browsers.watchers;
        watchers.reset_before(self.reader.read(HubState::newest));
        self.keys_of(forum).for_each(|key| watchers.rows_replaced(key));
    }

    /// The keys under which a forum is watched: its own, and its site's.
    fn keys_of(&self, forum: ForumId) -> impl Iterator<Item = ForumKey> {
        let keys = self.reader.read(|state| {
            let key = state.forum(forum)?.key;
            Some([Some(key), state.sites().of_forum(key).map(key_of_site)])
        });
        keys.into_iter().flatten().flatten()
    }

    fn tell_journal(&self, forum: ForumId, record: &Arc<Record>) -> Urgency {
        let watchers = &self.browsers.watchers;
        let key = (!watchers.is_empty()).then(|| self.reader.read(|state| Some(state.forum(forum)?.key)));
        key.flatten().map_or(Urgency::High, |key| watchers.record(key, record))
    }

    fn tell_browsers(&self, record: &Record) {
        match &record.body {
            RecordBody::Task(task) => self.browsers.waiters.appended(task.request_id, record.id),
            RecordBody::Facts(facts) => {
                if let (Some(task), Some(receipt)) = (facts.task, &facts.receipt) {
                    self.browsers.waiters.committed(task, receipt);
                }
            }
            RecordBody::Assignment(_) | RecordBody::Audit | RecordBody::Closed { .. } => {}
        }
    }
}

impl ApplySink for OnApplied {
    fn applied(&self, events: &[Event], _applied_index: u64) {
        self.browsers.watchers.state_changed();
        let mut shown = Vec::new();
        self.counted.count(events);
        // Before any browser is told, and before any read is told that this is applied.
        self.windows.applied(events, self.counted.freshness.is_current());
        for event in events {
            match event {
                Event::RecordAppended(record) => {
                    self.tell_browsers(record);
                    if let Some(forum) = record.forum.filter(|_| matches!(record.body, RecordBody::Facts(_)))
                    {
                        shown.push((forum, self.tell_journal(forum, record)));
                    }
                }
                Event::ForumOpened(forum) => shown.push((*forum, Urgency::High)),
                Event::RowsReplaced(forum) => {
                    shown.push((*forum, Urgency::High));
                    self.tell_of_replaced_rows(*forum);
                }
                Event::PeerStateChanged(peer) => self.part_from_unwanted(*peer),
                _ => {}
            }
        }
        match self.reader.read(|state| (Batch::of(events, state), can_wait(events, state))) {
            (batch, true) => self.presence.note_without_hurry(&batch),
            (batch, false) => self.presence.note(&batch),
        }
        // Thousands may watch. Whoever is woken first runs first: an author who waits for an answer, and the peers that make the next one.
        self.tell_watchers(shown);
        self.tell_of_sites();
    }

    fn replaced(&self, _applied_index: u64) {
        self.browsers.watchers.state_changed();
        self.windows.clear();
        self.browsers.watchers.reset_before(self.reader.read(HubState::trimmed_through));
        self.browsers.watchers.all_changed();
        for connection in self.presence.all_here() {
            self.part_from_unwanted(connection.peer);
        }
        self.presence.note_gap();
    }
}

impl Counted {
    fn count(&self, events: &[Event]) {
        if !self.freshness.is_current() {
            return;
        }
        self.traffic.tasks(events.iter().filter_map(task_of));
        let records = || events.iter().filter_map(record_of);
        let appended = records().filter(|record| record.task().is_some()).count();
        let answered = records().filter(|record| answers(record)).count();
        counter!("loop_tasks_appended_total").increment(appended as u64);
        counter!("loop_tasks_answered_total").increment(answered as u64);
    }
}

const fn record_of(event: &Event) -> Option<&Arc<Record>> {
    match event {
        Event::RecordAppended(record) => Some(record),
        _ => None,
    }
}

/// Whether a record closes a task.
fn answers(record: &Record) -> bool {
    matches!(&record.body, RecordBody::Facts(facts) if facts.task.is_some() && facts.receipt.is_some())
}

/// The forum an event gives a task to.
fn task_of(event: &Event) -> Option<ForumId> {
    record_of(event).and_then(|record| record.task().and(record.forum))
}
