//! The windows in memory: keeps them current with the log, trims and evicts them. Loads nothing, so it can exist before Raft starts.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, AtomicUsize, Ordering},
    },
    time::Duration,
};

use loop_proto::{
    breakage::Bug,
    ids::{ForumId, PeerId},
};
use loop_raft_store::{
    adapter::StateReader,
    machine::{Event, HubState, RecordBody},
};
use parking_lot::Mutex;
use tokio::time::{Instant, MissedTickBehavior, interval};

use super::{
    desk_index::DeskIndex,
    slot::{SharedSlot, Slot},
    table::Table,
};
use crate::config::WINDOW_BYTES_MIN;

/// Messages a window may grow to.
pub(super) const MESSAGES_MAX: usize = 1000;
/// For lack of room a window is trimmed to the first of these counts that is below its own, and evicted when none is. The first still
/// serves the usual list, and the last still serves posts.
const TRIMMED_MESSAGES: [usize; 2] = [32, 1];
/// How often idle windows are looked for.
const TIDY_EVERY: Duration = Duration::from_secs(15);
/// A window that nobody has looked at for so long is dropped.
const IDLE_AFTER: Duration = Duration::from_secs(600);
/// While the hub is short of memory, the cache keeps one part in so many of its size.
const SHRUNK_PARTS: usize = 4;
/// Whoever uses the cache also makes room in it, so its limit falls in steps that hold nobody up.
const SHRINK_STEP_BYTES: usize = 1 << 20;

/// Returns the memory that the desks' search index may take beside windows of this size.
fn desk_bytes_max(window_bytes: usize) -> usize {
    window_bytes.max(WINDOW_BYTES_MIN) / 4
}

/// The loaded windows of one hub.
pub struct WindowCache {
    pub(super) table: Mutex<Table>,
    /// Nobody may lock it while reading the state.
    pub(super) desks: Mutex<DeskIndex>,
    pub(super) state: StateReader,
    pub(super) bytes_max: usize,
    /// This is `bytes_max`, or less while the hub is short of memory.
    limit: AtomicUsize,
    /// Every window has the records up to this one. The state shows them a moment earlier.
    pub(super) applied_through: AtomicU64,
}

impl WindowCache {
    /// An empty cache of at most `bytes_max` bytes. Windows that are in use may always take [`WINDOW_BYTES_MIN`].
    pub fn new(state: StateReader, bytes_max: usize) -> Arc<Self> {
        let applied_through = state.read(HubState::newest).into();
        let desks = Mutex::new(DeskIndex::new(desk_bytes_max(bytes_max)));
        Arc::new(Self {
            table: Mutex::default(),
            desks,
            state,
            bytes_max,
            limit: bytes_max.into(),
            applied_through,
        })
    }

    /// Gives up most of the cache's memory, until [`Self::restore_limit`] is called.
    pub async fn shrink(&self) {
        self.desks.lock().set_limit(desk_bytes_max(self.bytes_max) / SHRUNK_PARTS);

        let target = self.bytes_max / SHRUNK_PARTS;
        while self.limit() > target {
            let (_, held) = self.table.lock().held();
            let lower = self.limit().min(held).saturating_sub(SHRINK_STEP_BYTES).max(target);
            self.limit.store(lower, Ordering::Relaxed);
            self.make_room();
            tokio::task::yield_now().await;
        }
    }

    /// Lets the cache grow to its full size again.
    pub fn restore_limit(&self) {
        self.desks.lock().set_limit(desk_bytes_max(self.bytes_max));
        self.limit.store(self.bytes_max, Ordering::Relaxed);
    }

    fn limit(&self) -> usize {
        self.limit.load(Ordering::Relaxed)
    }

    /// Drops what nobody looks at, for as long as the hub runs.
    pub async fn tidy(self: Arc<Self>) {
        let mut ticks = interval(TIDY_EVERY);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let now = ticks.tick().await;
            self.forget_incomplete();
            if let Some(since) = now.checked_sub(IDLE_AFTER) {
                self.forget_idle(since);
            }
        }
    }

    /// Has what lacks rows read again, because a peer with a good copy may be back.
    fn forget_incomplete(&self) {
        let lacking = self.table.lock().find(|slot, _| slot.lacks_rows.load(Ordering::Relaxed));
        for forum in self.without_deserted(lacking) {
            let Some(slot) = self.table.lock().get(forum) else { continue };
            // A sound window may be the last good copy of its rows.
            if slot.is_doubtful.load(Ordering::Relaxed) { self.forget(forum) } else { slot.forget_older() }
        }
    }

    fn forget_idle(&self, since: Instant) {
        let idle = self.table.lock().find(|_, used_at| used_at < since);
        self.without_deserted(idle).into_iter().for_each(|forum| self.forget(forum));
    }

    /// Leaves out the forums whose peers are all away: nobody could load their windows again.
    fn without_deserted(&self, mut forums: Vec<ForumId>) -> Vec<ForumId> {
        self.state.read(|state| {
            forums.retain(|id| !state.forum(*id).is_some_and(|forum| state.is_deserted(forum)))
        });
        forums
    }

    /// The forum's slot, used now; a new one if it has none.
    pub(super) fn enter(&self, forum: ForumId) -> SharedSlot {
        let now = Instant::now();
        let known = self.table.lock().touch(forum, now);
        known.unwrap_or_else(|| {
            let slot = self.table.lock().enter(forum, now);
            self.make_room();
            slot
        })
    }

    /// The log has gone on. `is_live`: this happens now, and is not read again from what happened earlier.
    pub fn applied(&self, events: &[Event], is_live: bool) {
        self.desks.lock().applied(events, &self.state);
        for event in events {
            match event {
                Event::RecordAppended(record) => {
                    let (Some(forum), RecordBody::Facts(facts)) = (record.forum, &record.body) else {
                        continue;
                    };
                    if Bug::WindowMissesFacts.is_on() && record.id.get() % 4 == 0 {
                        continue;
                    }
                    let Some(slot) = self.table.lock().get(forum) else { continue };
                    if let Some(bytes) = slot.apply(record.id.get(), &facts.facts) {
                        self.resize(forum, &slot, bytes);
                    }
                }
                Event::ForumOpened(forum) if is_live => {
                    let slot = self.enter(*forum);
                    slot.of_new_forum(MESSAGES_MAX);
                    self.resize(*forum, &slot, slot.bytes());
                }
                Event::ForumClosed(forum) | Event::RowsReplaced(forum) => self.forget(*forum),
                Event::PeerStateChanged(peer) if self.is_suspended(*peer) => self.forget_sent_by(*peer),
                _ => {}
            }
        }
        self.applied_through.store(self.state.read(HubState::newest), Ordering::Release);
    }

    /// Drops a forum's window: whoever looks at it next has its rows asked for anew.
    pub fn forget(&self, forum: ForumId) {
        // Whoever still looks into it is waited for, so the table must not be locked by then.
        let dropped = self.table.lock().remove(forum);
        dropped.inspect(|slot| slot.discard());
    }

    /// Drops the windows that this peer's rows are in. Peers are suspended once in a minute at most.
    pub(super) fn forget_sent_by(&self, peer: PeerId) {
        self.forget_all(|slot| slot.has_rows_of(peer));
    }

    fn forget_all(&self, is_due: impl Fn(&Slot) -> bool) {
        let due = self.table.lock().find(|slot, _| is_due(slot));
        due.into_iter().for_each(|forum| self.forget(forum));
    }

    /// The state was replaced: what was applied in between is not known.
    pub fn clear(&self) {
        self.desks.lock().clear();
        self.forget_all(|_| true);
        self.applied_through.store(self.state.read(HubState::newest), Ordering::Release);
    }

    pub(super) fn is_suspended(&self, peer: PeerId) -> bool {
        self.state.read(|state| state.suspended_ms(peer) > 0)
    }

    /// Whether windows are likely to be trimmed for lack of room.
    pub(super) fn is_crowded(&self) -> bool {
        self.table.lock().held().1 >= self.limit() / 4 * 3
    }

    /// What windows may take while all of them are in use.
    pub(super) fn bytes_in_use_max(&self) -> usize {
        self.limit().max(WINDOW_BYTES_MIN)
    }

    pub(super) fn resize(&self, forum: ForumId, slot: &SharedSlot, bytes: usize) {
        self.table.lock().resize(forum, slot, bytes);
        self.make_room();
    }

    fn make_room(&self) {
        let next_victim = || self.table.lock().victim(self.limit(), self.bytes_in_use_max());
        while let Some((forum, slot)) = next_victim() {
            match slot.trim(&TRIMMED_MESSAGES) {
                Some(bytes) => self.table.lock().resize(forum, &slot, bytes),
                None => self.forget(forum),
            }
        }
    }
}
