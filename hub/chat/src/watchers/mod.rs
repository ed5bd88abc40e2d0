//! Browsers that watch forums: wakes them when something in theirs has changed.
//!
//! Soft state of the hub that holds the connections. Says that there is something new; what it is, is read when it is shown, from the
//! forum's window or its journal.

pub(crate) mod fan_out;
pub(crate) mod journal;

use std::{
    collections::{BTreeSet, HashMap},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use loop_hub_gateway::EventCursor;
use loop_proto::{ids::ForumKey, sites::Scope, v1};
use loop_raft_store::machine::{
    Record,
    sites::{Key, Kind},
};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::watch;

use self::{
    fan_out::{FanOut, Urgency},
    journal::{Journal, is_only_typing},
};

/// All browsers that watch.
#[derive(Default)]
pub struct Watchers {
    /// By the key of their forum: one that nobody has opened yet has no id.
    forums: Mutex<HashMap<ForumKey, Watched>>,
    /// The newest record up to which the rows of some forum may have changed without records.
    rows_replaced_at: AtomicU64,
    /// Grows with each change of the replicated state, before anybody is told of it.
    state_version: AtomicU64,
}

/// What the watchers of one forum share.
#[derive(Default)]
pub(crate) struct Shared {
    pub journal: Journal,
    /// Its site, as the last of them has found it.
    pub scope: Option<Scope>,
    /// Grows when a watcher's status may have changed.
    pub status_version: u64,
    /// Grows when rows have changed without records.
    pub rows_version: u64,
    /// What the last watcher who has looked at the state has found there.
    pub last_look: Option<LastLook>,
}

/// What is true for all watchers of a forum until the replicated state changes. Its journal is up to date for as long.
pub(crate) struct LastLook {
    /// This is what [`Watchers::state_version`] said before the look.
    pub state_version: u64,
    /// The end of the log, and the forum's id there.
    pub now: EventCursor,
    pub readers: Readers,
}

/// Who may read a forum.
#[derive(Clone)]
pub(crate) enum Readers {
    Everybody,
    /// Each session must be checked. The forum's row is kept, because a password that was imported from AtomJump is only there.
    Restricted(Arc<v1::ForumStored>),
}

/// Those who follow a whole site watch it as if it were a forum. Both keys are random, so they do not collide.
pub(crate) const fn key_of_site(site: Scope) -> ForumKey {
    ForumKey(site.0)
}

/// A forum that browsers watch.
#[derive(Default)]
struct Watched {
    fan_out: FanOut,
    shared: Arc<Mutex<Shared>>,
    /// How many of them there are. Receivers say less: two that leave at once both still count the other's.
    places: usize,
}

/// One browser's place; leaving it frees what is kept for it.
pub struct Place {
    watchers: Arc<Watchers>,
    forum: ForumKey,
    changes: watch::Receiver<()>,
    shared: Arc<Mutex<Shared>>,
}

impl Watchers {
    /// Watches a forum from now on.
    pub fn enter(self: &Arc<Self>, forum: ForumKey) -> Place {
        let mut all = self.forums.lock();
        let watched = all.entry(forum).or_default();
        watched.places += 1;
        Place {
            watchers: self.clone(),
            forum,
            changes: watched.fan_out.join(),
            shared: watched.shared.clone(),
        }
    }

    /// Whether nobody watches anything.
    pub fn is_empty(&self) -> bool {
        self.forums.lock().is_empty()
    }

    /// The replicated state has changed. This must be called before any watcher is woken for that.
    pub(crate) fn state_changed(&self) {
        self.state_version.fetch_add(1, Ordering::SeqCst);
    }

    /// Returns a number that grows whenever the replicated state changes.
    pub(crate) fn state_version(&self) -> u64 {
        self.state_version.load(Ordering::SeqCst)
    }

    /// Facts of a forum have joined the log. Returns how soon its watchers should be woken for them.
    pub(crate) fn record(&self, forum: ForumKey, record: &Arc<Record>) -> Urgency {
        let Some(shared) = self.shared(forum) else { return Urgency::High };
        shared.lock().journal.push(record);
        if is_only_typing(record) { Urgency::Low } else { Urgency::High }
    }

    /// The rows of a forum or a site have changed without records.
    pub(crate) fn rows_replaced(&self, forum: ForumKey) {
        self.shared(forum).inspect(|shared| shared.lock().rows_version += 1);
    }

    /// Readers who come back from before this record get a reset, in whichever forum.
    pub(crate) fn reset_before(&self, record: u64) {
        self.rows_replaced_at.fetch_max(record, Ordering::Relaxed);
    }

    /// Whether a reader who was away since this record may have missed rows that came without records.
    pub(crate) fn were_rows_replaced_after(&self, record: u64) -> bool {
        record < self.rows_replaced_at.load(Ordering::Relaxed)
    }

    fn shared(&self, forum: ForumKey) -> Option<Arc<Mutex<Shared>>> {
        self.forums.lock().get(&forum).map(|watched| watched.shared.clone())
    }

    /// Wakes those whom these entries of the table of sites concern. A new conversation or a question visits no other forum.
    pub(crate) fn entries_changed(&self, keys: impl Iterator<Item = Key>) {
        let mut sites = BTreeSet::new();
        for key in keys {
            match key.kind {
                Kind::Conversation => self.changed(key_of_site(key.scope), Urgency::High),
                Kind::Forum => {
                    self.status_changed_in(ForumKey(key.id));
                    self.changed(key_of_site(key.scope), Urgency::High);
                }
                Kind::Report | Kind::Private => self.status_changed_in(key_of_site(key.scope)),
                Kind::Site | Kind::Confinement | Kind::Ban | Kind::Block | Kind::Held => {
                    _ = sites.insert(key.scope)
                }
                _ => {}
            }
        }
        if !sites.is_empty() {
            self.status_changed(|site| site.is_some_and(|site| sites.contains(&site)));
        }
    }

    fn status_changed_in(&self, forum: ForumKey) {
        if let Some(shared) = self.shared(forum) {
            shared.lock().status_version += 1;
            self.changed(forum, Urgency::High);
        }
    }

    /// The status may have changed in the forums that `is_concerned` picks by their site.
    pub(crate) fn status_changed(&self, is_concerned: impl Fn(Option<Scope>) -> bool) {
        for watched in self.forums.lock().values() {
            let mut shared = watched.shared.lock();
            if is_concerned(shared.scope) {
                shared.status_version += 1;
                watched.fan_out.wake(Urgency::High);
            }
        }
    }

    /// Something has changed in a forum.
    pub(crate) fn changed(&self, forum: ForumKey, urgency: Urgency) {
        self.forums.lock().get(&forum).inspect(|watched| watched.fan_out.wake(urgency));
    }

    /// Anything may have changed.
    pub fn all_changed(&self) {
        for watched in self.forums.lock().values() {
            let mut shared = watched.shared.lock();
            (shared.journal, shared.status_version) = (Journal::default(), shared.status_version + 1);
            watched.fan_out.wake(Urgency::High);
        }
    }
}

impl Place {
    pub(crate) fn shared(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock()
    }

    /// Waits for a change since the last [`Self::looks`].
    pub async fn changed(&mut self) {
        // The sender is kept for as long as any place is, so this cannot fail.
        let _ = self.changes.changed().await;
    }

    /// What has changed until now is about to be looked at.
    pub fn looks(&mut self) {
        self.changes.borrow_and_update();
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut all = self.watchers.forums.lock();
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

    use super::*;

    fn key(name: &str) -> ForumKey {
        ForumKey::of_name(name.as_bytes())
    }

    #[test]
    fn who_watches_a_forum_is_woken_by_it_once_however_much_happens() {
        let watchers = Arc::new(Watchers::default());
        let (mut one, mut two) = (watchers.enter(key("a")), watchers.enter(key("b")));
        assert!(one.changed().now_or_never().is_none());
        watchers.changed(key("a"), Urgency::High);
        watchers.changed(key("a"), Urgency::High);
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
        watchers.changed(key("a"), Urgency::High);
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

    #[test]
    fn only_those_whom_an_entry_concerns_check_their_status() {
        let scope = Scope([1; 16]);
        for (kind, expected) in [(Kind::Forum, [1, 0, 0]), (Kind::Private, [0, 0, 1]), (Kind::Ban, [1, 1, 1])]
        {
            let watchers = Arc::new(Watchers::default());
            let places = [key("a"), key("b"), key_of_site(scope)].map(|forum| watchers.enter(forum));
            for place in &places {
                place.shared().scope = Some(scope);
            }
            watchers.entries_changed(std::iter::once(Key { scope, kind, id: key("a").0 }));
            assert_eq!(places.each_ref().map(|place| place.shared().status_version), expected, "{kind:?}");
        }
    }
}
