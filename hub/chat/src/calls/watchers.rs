//! Browsers that watch forums: wakes them when something in theirs has changed.
//!
//! Soft state of the hub that holds the connections. Says that there is something new; what it is, is read when it is shown, from the
//! forum's window or its journal.

use std::{collections::HashMap, sync::Arc, time::Duration};

use loop_proto::{ids::ForumKey, sites::Scope};
use loop_raft_store::machine::Record;
use parking_lot::{Mutex, MutexGuard};
use tokio::{
    sync::watch,
    time::{Instant, sleep_until},
};

use super::journal::Journal;

/// For each browser that watches the same forum, whoever is shown something waits this long before it looks again. So a forum
/// that thousands watch and hundreds write in costs its hub a part of one processor, however often it changes.
const PACE: Duration = Duration::from_micros(20);
/// Nobody waits longer.
const PACE_MAX: Duration = Duration::from_secs(1);

/// All browsers that watch, by the key of their forum: one that nobody has opened yet has no id.
#[derive(Default)]
pub struct Watchers(Mutex<HashMap<ForumKey, Watched>>);

/// What the watchers of one forum share.
#[derive(Default)]
pub(super) struct Shared {
    pub journal: Journal,
    /// Its site, as the last of them has found it.
    pub scope: Option<Scope>,
    /// Grows when a watcher's status may have changed.
    pub status_version: u64,
    /// Grows when rows have changed without records.
    pub rows_version: u64,
}

/// Those who follow a whole site watch it as if it were a forum. Both keys are random, so they do not collide.
pub(crate) const fn key_of_site(site: Scope) -> ForumKey {
    ForumKey(site.0)
}

/// A forum that browsers watch.
struct Watched {
    told: Arc<watch::Sender<()>>,
    shared: Arc<Mutex<Shared>>,
    /// How many of them there are. Receivers say less: two that leave at once both still count the other's.
    places: usize,
}

/// One browser's place; leaving it frees what is kept for it.
pub struct Place {
    watchers: Arc<Watchers>,
    forum: ForumKey,
    told: Arc<watch::Sender<()>>,
    changes: watch::Receiver<()>,
    shared: Arc<Mutex<Shared>>,
    looked_at: Instant,
}

impl Watchers {
    /// Watches a forum from now on.
    pub fn enter(self: &Arc<Self>, forum: ForumKey) -> Place {
        let (told, changes, shared) = {
            let mut all = self.0.lock();
            let begin =
                || Watched { told: Arc::new(watch::Sender::new(())), shared: Arc::default(), places: 0 };
            let watched = all.entry(forum).or_insert_with(begin);
            watched.places += 1;
            (watched.told.clone(), watched.told.subscribe(), watched.shared.clone())
        };
        Place { watchers: self.clone(), forum, told, changes, shared, looked_at: Instant::now() }
    }

    /// Whether nobody watches anything.
    pub fn is_empty(&self) -> bool {
        self.0.lock().is_empty()
    }

    /// Facts of a forum have joined the log.
    pub(crate) fn record(&self, forum: ForumKey, record: &Arc<Record>) {
        self.shared(forum).inspect(|shared| shared.lock().journal.push(record));
    }

    /// A forum's rows have changed without records.
    pub(crate) fn rows_replaced(&self, forum: ForumKey) {
        self.shared(forum).inspect(|shared| shared.lock().rows_version += 1);
    }

    fn shared(&self, forum: ForumKey) -> Option<Arc<Mutex<Shared>>> {
        self.0.lock().get(&forum).map(|watched| watched.shared.clone())
    }

    /// The status may have changed in the forums that `is_concerned` picks by their key and site.
    pub(crate) fn status_changed(&self, is_concerned: impl Fn(ForumKey, Option<Scope>) -> bool) {
        for (forum, watched) in self.0.lock().iter() {
            let mut shared = watched.shared.lock();
            if is_concerned(*forum, shared.scope) {
                shared.status_version += 1;
                watched.told.send_replace(());
            }
        }
    }

    /// Something has changed in a forum.
    pub fn changed(&self, forum: ForumKey) {
        let told = self.0.lock().get(&forum).map(|watched| watched.told.clone());
        // Waking thousands takes milliseconds, in which others come and go.
        if let Some(told) = told {
            told.send_replace(());
        }
    }

    /// Anything may have changed.
    pub fn all_changed(&self) {
        for watched in self.0.lock().values() {
            let mut shared = watched.shared.lock();
            (shared.journal, shared.status_version) = (Journal::default(), shared.status_version + 1);
            watched.told.send_replace(());
        }
    }
}

impl Place {
    pub(super) fn shared(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock()
    }

    /// Waits for a change since the last [`Self::looks`].
    pub async fn changed(&mut self) {
        // The sender is kept beside the receiver, so this cannot fail.
        let _ = self.changes.changed().await;
    }

    /// What has changed until now is about to be looked at.
    pub fn looks(&mut self) {
        self.looked_at = Instant::now();
        self.changes.borrow_and_update();
    }

    /// Waits until it is time for another look: mostly it is, for the last one was long ago.
    pub async fn turn(&self) {
        let due = self.looked_at + self.pace();
        // A timer would take until the next millisecond for what is due already.
        if due > Instant::now() {
            sleep_until(due).await;
        }
    }

    /// How much time there is between two looks at least.
    fn pace(&self) -> Duration {
        let others = u32::try_from(self.told.receiver_count() - 1).unwrap_or(u32::MAX);
        PACE.saturating_mul(others).min(PACE_MAX)
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut all = self.watchers.0.lock();
        let Some(watched) = all.get_mut(&self.forum) else { return };
        watched.places -= 1;
        if watched.places == 0 {
            all.remove(&self.forum);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use tokio::time::advance;

    use super::*;

    fn key(name: &str) -> ForumKey {
        ForumKey::of_name(name.as_bytes())
    }

    #[test]
    fn who_watches_a_forum_is_woken_by_it_once_however_much_happens() {
        let watchers = Arc::new(Watchers::default());
        let (mut one, mut two) = (watchers.enter(key("a")), watchers.enter(key("b")));
        assert!(one.changed().now_or_never().is_none());
        watchers.changed(key("a"));
        watchers.changed(key("a"));
        assert!(one.changed().now_or_never().is_some() && one.changed().now_or_never().is_none());
        assert!(two.changed().now_or_never().is_none());
        watchers.all_changed();
        two.looks();
        assert!(one.changed().now_or_never().is_some() && two.changed().now_or_never().is_none());
    }

    #[test]
    fn nothing_is_kept_of_a_forum_that_nobody_watches() {
        let watchers = Arc::new(Watchers::default());
        let (one, two) = (watchers.enter(key("a")), watchers.enter(key("a")));
        drop(one);
        assert!(!watchers.is_empty());
        watchers.changed(key("a"));
        drop(two);
        assert!(watchers.is_empty());
    }

    #[test]
    fn nothing_is_kept_either_if_the_last_two_leave_at_once() {
        let watchers = Arc::new(Watchers::default());
        let last = watchers.enter(key("a"));
        // Of a place that was left a moment ago on another thread.
        let _receiver = last.changes.clone();
        drop(last);
        assert!(watchers.is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn the_more_watch_one_forum_the_more_time_is_between_two_looks_of_each() {
        let watchers = Arc::new(Watchers::default());
        let (mut first, mut alone) = (watchers.enter(key("a")), watchers.enter(key("b")));
        let _others: Vec<Place> = (0..1000).map(|_| watchers.enter(key("a"))).collect();
        advance(1000 * PACE).await;
        let may_look = |place: &Place| place.turn().now_or_never().is_some();
        assert!(may_look(&first) && may_look(&alone));
        first.looks();
        alone.looks();
        assert!(!may_look(&first) && may_look(&alone));
        advance(1000 * PACE).await;
        assert!(may_look(&first));
    }
}
