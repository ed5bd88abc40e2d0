//! How forums are found other than by id: by who holds or leads them, by what they wait for, by what they lack. Follows the
//! forums and decides nothing. Whoever looks for the few that need something goes through these few, not through all.

use std::collections::BTreeMap;

use imbl::OrdSet;
use loop_proto::ids::{ForumId, HubTime, PeerId, TaskId};

use super::replica::Replica;

/// No forum has a lower id.
const LEAST: ForumId = ForumId::new(1).expect("it is not zero");

/// How many forums a peer has, by its part in them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Holdings {
    /// Copies it has or is to get; replaced ones do not count.
    pub replicas: usize,
    /// Of them, those that serve and were found equal to others'.
    pub confirmed: usize,
    /// Forums it is the primary of.
    pub primaries: usize,
    /// Copies of forums with a password, replaced ones included: they can be read there until they are gone.
    pub private: usize,
    /// Of `replicas`, those of forums without a password.
    pub open: usize,
}

/// The lengths of the lists that visitors can make grow, for one forum or for all together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct ListLengths {
    pub edits: usize,
    pub subscribers: usize,
}

impl ListLengths {
    /// Replaces one forum's share of these totals.
    fn replace(&mut self, before: Self, after: Self) {
        self.edits = self.edits - before.edits + after.edits;
        self.subscribers = self.subscribers - before.subscribers + after.subscribers;
    }
}

/// What a forum is found by, besides its replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Traits {
    pub primary: PeerId,
    pub empty_since: Option<HubTime>,
    pub waits_since: Option<TaskId>,
    /// How many copies serve, if all do, all were confirmed and nobody has asked for another number; else 0.
    pub copies_at_rest: u8,
    /// It has a password.
    pub is_private: bool,
    pub has_gap: bool,
    pub lists: ListLengths,
}

/// All indexes.
#[derive(Clone, Default, PartialEq)]
pub(super) struct ForumIndex {
    by_peer: OrdSet<(PeerId, ForumId)>,
    /// Of them, those with a password.
    private: OrdSet<(PeerId, ForumId)>,
    by_primary: OrdSet<(PeerId, ForumId)>,
    by_copies: OrdSet<(u8, ForumId)>,
    waiting: OrdSet<(TaskId, ForumId)>,
    empty: OrdSet<(HubTime, ForumId)>,
    with_gap: OrdSet<((), ForumId)>,
    /// Peers without any forum are not in it.
    holdings: BTreeMap<PeerId, Holdings>,
    pub lists: ListLengths,
}

impl ForumIndex {
    /// A forum is there.
    pub fn enter(&mut self, id: ForumId, traits: &Traits, replicas: &[Replica]) {
        self.by_primary.insert((traits.primary, id));
        self.by_copies.insert((traits.copies_at_rest, id));
        self.hold(traits.primary, |held| held.primaries += 1);
        if let Some(since) = traits.waits_since {
            self.waiting.insert((since, id));
        }
        if let Some(since) = traits.empty_since {
            self.empty.insert((since, id));
        }
        shift(&mut self.with_gap, id, None, traits.has_gap.then_some(()));
        self.lists.replace(ListLengths::default(), traits.lists);
        self.enter_replicas(id, traits.is_private, replicas);
    }

    /// A forum is there no more, or not as it was.
    pub fn leave(&mut self, id: ForumId, traits: &Traits, replicas: &[Replica]) {
        self.by_primary.remove(&(traits.primary, id));
        self.by_copies.remove(&(traits.copies_at_rest, id));
        self.hold(traits.primary, |held| held.primaries -= 1);
        if let Some(since) = traits.waits_since {
            self.waiting.remove(&(since, id));
        }
        if let Some(since) = traits.empty_since {
            self.empty.remove(&(since, id));
        }
        shift(&mut self.with_gap, id, traits.has_gap.then_some(()), None);
        self.lists.replace(traits.lists, ListLengths::default());
        self.leave_replicas(id, traits.is_private, replicas);
    }

    /// What a forum is found by has changed. Where that is its password, its replicas are the same.
    pub fn follow(&mut self, id: ForumId, before: &Traits, after: &Traits, replicas: &[Replica]) {
        if before.primary != after.primary {
            self.by_primary.remove(&(before.primary, id));
            self.by_primary.insert((after.primary, id));
            self.hold(before.primary, |held| held.primaries -= 1);
            self.hold(after.primary, |held| held.primaries += 1);
        }
        shift(&mut self.by_copies, id, Some(before.copies_at_rest), Some(after.copies_at_rest));
        shift(&mut self.waiting, id, before.waits_since, after.waits_since);
        shift(&mut self.empty, id, before.empty_since, after.empty_since);
        shift(&mut self.with_gap, id, before.has_gap.then_some(()), after.has_gap.then_some(()));
        self.lists.replace(before.lists, after.lists);
        if before.is_private != after.is_private {
            self.leave_replicas(id, before.is_private, replicas);
            self.enter_replicas(id, after.is_private, replicas);
        }
    }

    /// These are replicas of a forum.
    pub fn enter_replicas(&mut self, id: ForumId, is_private: bool, replicas: &[Replica]) {
        for replica in replicas {
            self.by_peer.insert((replica.peer, id));
            if is_private {
                self.private.insert((replica.peer, id));
            }
            self.hold(replica.peer, |held| {
                held.replicas += usize::from(!replica.is_draining());
                held.open += usize::from(!replica.is_draining() && !is_private);
                held.confirmed += usize::from(replica.is_confirmed());
                held.private += usize::from(is_private);
            });
        }
    }

    /// These are not, or not as they were.
    pub fn leave_replicas(&mut self, id: ForumId, was_private: bool, replicas: &[Replica]) {
        for replica in replicas {
            self.by_peer.remove(&(replica.peer, id));
            if was_private {
                self.private.remove(&(replica.peer, id));
            }
            self.hold(replica.peer, |held| {
                held.replicas -= usize::from(!replica.is_draining());
                held.open -= usize::from(!replica.is_draining() && !was_private);
                held.confirmed -= usize::from(replica.is_confirmed());
                held.private -= usize::from(was_private);
            });
        }
    }

    fn hold(&mut self, peer: PeerId, change: impl FnOnce(&mut Holdings)) {
        let held = self.holdings.entry(peer).or_default();
        change(held);
        if *held == Holdings::default() {
            self.holdings.remove(&peer);
        }
    }

    /// What a peer has.
    pub fn holdings(&self, peer: PeerId) -> Holdings {
        self.holdings.get(&peer).copied().unwrap_or_default()
    }

    /// Peers that are the primary of some forum, by id.
    pub fn primaries(&self) -> impl Iterator<Item = PeerId> + '_ {
        self.holdings.iter().filter(|(_, held)| held.primaries > 0).map(|(peer, _)| *peer)
    }

    /// Forums of which `peer` is a replica, by id.
    pub fn of_peer(&self, peer: PeerId) -> impl Iterator<Item = ForumId> + '_ {
        of(&self.by_peer, peer, 0)
    }

    /// Forums with a password and an id above `after` (0: all) of which `peer` is a replica, by id.
    pub fn private_of(&self, peer: PeerId, after: u32) -> impl Iterator<Item = ForumId> + '_ {
        of(&self.private, peer, after)
    }

    /// Forums with an id above `after` (0: all) of which `peer` is the primary, by id.
    pub fn led_by(&self, peer: PeerId, after: u32) -> impl Iterator<Item = ForumId> + '_ {
        of(&self.by_primary, peer, after)
    }

    /// Forums with unanswered tasks and since which record the oldest has waited, oldest first, from `first` on.
    pub fn waiting(&self, first: TaskId) -> impl Iterator<Item = (TaskId, ForumId)> + '_ {
        self.waiting.range((first, LEAST)..).copied()
    }

    /// Forums in which there is nothing, the one that has been so for longest first.
    pub fn empty(&self) -> impl Iterator<Item = ForumId> + '_ {
        self.empty.iter().map(|(_, forum)| *forum)
    }

    /// Forums with a gap and an id above `after` (0: all), by id.
    pub fn with_gap(&self, after: u32) -> impl Iterator<Item = ForumId> + '_ {
        of(&self.with_gap, (), after)
    }

    /// Forums that are not at rest.
    pub fn unsettled(&self) -> impl Iterator<Item = ForumId> + '_ {
        self.by_copies.iter().take_while(|(copies, _)| *copies == 0).map(|(_, forum)| *forum)
    }

    /// All forums but those that are at rest with so many copies.
    pub fn not_at_rest_with(&self, copies: u8) -> impl Iterator<Item = ForumId> + '_ {
        let below = self.by_copies.iter().take_while(move |(held, _)| *held < copies);
        let more = copies.checked_add(1).into_iter();
        let above = more.flat_map(|more| self.by_copies.range((more, LEAST)..));
        below.chain(above).map(|(_, forum)| *forum)
    }
}

/// A forum is found under another key of an index, or under none.
fn shift<K: Ord + Copy>(index: &mut OrdSet<(K, ForumId)>, id: ForumId, before: Option<K>, after: Option<K>) {
    if before == after {
        return;
    }
    if let Some(before) = before {
        index.remove(&(before, id));
    }
    if let Some(after) = after {
        index.insert((after, id));
    }
}

/// The forums under one key with an id above `after` (0: all), by id.
fn of<K: Ord + Copy>(index: &OrdSet<(K, ForumId)>, key: K, after: u32) -> impl Iterator<Item = ForumId> + '_ {
    let next = after.checked_add(1).and_then(ForumId::new).into_iter();
    let entries = next.flat_map(move |next| index.range((key, next)..));
    entries.take_while(move |(of, _)| *of == key).map(|(_, forum)| *forum)
}
