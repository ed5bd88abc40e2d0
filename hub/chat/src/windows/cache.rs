//! The windows in memory: keeps them current with the log, and evicts them. Loads nothing, so it can exist before Raft starts.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use loop_proto::{
    breakage::{self, Breakage},
    ids::{ForumId, PeerId},
};
use loop_raft_store::{
    adapter::StateReader,
    machine::{Event, HubState, RecordBody},
};
use parking_lot::Mutex;
use tokio::time::{Instant, MissedTickBehavior, interval};

use super::{slot::SharedSlot, table::Table};

/// Messages a window may grow to.
pub(super) const MESSAGES_MAX: usize = 1000;
/// Most windows, however small.
pub(super) const WINDOWS_MAX: usize = 65_536;
/// How often idle windows are looked for.
const TIDY_EVERY: Duration = Duration::from_secs(15);
/// A window that nobody has looked at for so long is dropped.
const IDLE_AFTER: Duration = Duration::from_secs(600);

/// The loaded windows of one hub.
pub struct WindowCache {
    pub(super) table: Mutex<Table>,
    pub(super) state: StateReader,
    pub(super) bytes_max: usize,
    /// Every window has the records up to this one. The state shows them a moment earlier.
    pub(super) applied_through: AtomicU64,
}

impl WindowCache {
    /// An empty cache of at most `bytes_max` bytes.
    pub fn new(state: StateReader, bytes_max: usize) -> Arc<Self> {
        let applied_through = state.read(HubState::newest).into();
        Arc::new(Self { table: Mutex::default(), state, bytes_max, applied_through })
    }

    /// Drops what nobody looks at, for as long as the hub runs.
    pub async fn tidy(self: Arc<Self>) {
        let mut ticks = interval(TIDY_EVERY);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let now = ticks.tick().await;
            self.forget_incomplete();
            if let Some(since) = now.checked_sub(IDLE_AFTER) {
                self.keep_deserted(since, now);
                let dropped = self.table.lock().drop_idle(since);
                discard(&dropped);
            }
        }
    }

    /// Has what lacks rows read again, because a peer with a good copy may be back.
    fn forget_incomplete(&self) {
        let mut slots = self.table.lock().lacking_rows();
        self.state.read(|state| {
            slots.retain(|(id, _)| state.forum(*id).is_some_and(|forum| !state.is_deserted(forum)));
        });
        for (forum, slot) in slots {
            // A sound window may be the last good copy of its rows.
            if slot.is_doubtful.load(Ordering::Relaxed) { self.forget(forum) } else { slot.forget_older() }
        }
    }

    /// Counts idle windows as used while their forum's peers are away: nobody could load them again.
    fn keep_deserted(&self, idle_since: Instant, now: Instant) {
        let mut idle = self.table.lock().idle(idle_since);
        self.state
            .read(|state| idle.retain(|id| state.forum(*id).is_some_and(|forum| state.is_deserted(forum))));
        let mut table = self.table.lock();
        idle.into_iter().for_each(|forum| drop(table.enter(forum, now)));
    }

    /// The log has gone on. `is_live`: this happens now, and is not read again from what happened earlier.
    pub fn applied(&self, events: &[Event], is_live: bool) {
        for event in events {
            match event {
                Event::RecordAppended(record) => {
                    let (Some(forum), RecordBody::Facts(facts)) = (record.forum, &record.body) else {
                        continue;
                    };
                    if breakage::is_on(Breakage::WindowMissesFacts) && record.id.get() % 4 == 0 {
                        continue;
                    }
                    let Some(slot) = self.table.lock().get(forum) else { continue };
                    if let Some(bytes) = slot.apply(record.id.get(), &facts.facts) {
                        self.resize(forum, &slot, bytes);
                    }
                }
                Event::ForumOpened(forum) if is_live => {
                    let slot = self.table.lock().enter(*forum, Instant::now());
                    slot.of_new_forum(MESSAGES_MAX);
                    self.resize(*forum, &slot, slot.bytes());
                }
                Event::ForumClosed(forum) | Event::RowsReplaced(forum) => self.forget(*forum),
                Event::PeerStateChanged(peer) if self.is_suspended(*peer) => {
                    let dropped = self.table.lock().drop_sent_by(*peer);
                    discard(&dropped);
                }
                _ => {}
            }
        }
        self.applied_through.store(self.state.read(HubState::newest), Ordering::Release);
    }

    /// Drops a forum's window: whoever looks at it next has its rows asked for anew.
    pub fn forget(&self, forum: ForumId) {
        let dropped = self.table.lock().remove(forum);
        discard(dropped.as_slice());
    }

    /// The state was replaced: what was applied in between is not known.
    pub fn clear(&self) {
        let dropped = self.table.lock().clear();
        discard(&dropped);
        self.applied_through.store(self.state.read(HubState::newest), Ordering::Release);
    }

    pub(super) fn is_suspended(&self, peer: PeerId) -> bool {
        self.state.read(|state| state.suspended_ms(peer) > 0)
    }

    /// Whether windows are likely to be dropped for lack of room, and loaded again.
    pub(super) fn is_crowded(&self) -> bool {
        self.table.lock().held().1 > self.bytes_max / 4 * 3
    }

    pub(super) fn resize(&self, forum: ForumId, slot: &SharedSlot, bytes: usize) {
        let dropped = {
            let mut table = self.table.lock();
            table.resize(forum, slot, bytes);
            table.shrink(self.bytes_max, WINDOWS_MAX)
        };
        discard(&dropped);
    }
}

/// Whoever looks into one of them still must be waited for, so that is done when nobody waits for the table.
pub(super) fn discard(dropped: &[SharedSlot]) {
    dropped.iter().for_each(|slot| slot.discard());
}
