//! An index of the forums in which each user has left a message, a reaction or a subscription.
//!
//! An erasure or an export reads only these. A forum that is older than the index, or for which it had no room, is *unindexed*: it is
//! read for everybody who may have been there.

use loop_atomjump::traces;
use loop_proto::{
    ids::ForumId,
    v1::{self, fact::Kind},
};

use super::packed::PackedMap;

/// The user by which commands and snapshots name a forum's mark as unindexed.
const ANYBODY: u32 = 0;
/// The first message of somebody who has only subscribed.
const NO_MESSAGE: u32 = u32::MAX;

/// Why a forum is unindexed.
#[derive(Clone, Copy, PartialEq)]
enum Unindexed {
    /// It is older than the index. Users below this one may be missing.
    Backlog { next_user: u32 },
    /// Anybody may be missing.
    NoRoom,
}

impl Unindexed {
    /// The first user who cannot be missing, which is also its form in snapshots.
    const fn next_user(self) -> u32 {
        match self {
            Self::Backlog { next_user } => next_user,
            Self::NoRoom => u32::MAX,
        }
    }
}

/// The index. A clone costs some pointers.
#[derive(Clone, Default, PartialEq)]
pub struct Authors {
    /// By user and forum, the first message that concerns the user.
    by_user: PackedMap<(u32, u32), u32>,
    /// The same by forum and user.
    by_forum: PackedMap<(u32, u32), ()>,
    /// By forum.
    unindexed: PackedMap<u32, Unindexed>,
}

impl Authors {
    /// The number of entries.
    pub fn len(&self) -> usize {
        self.by_user.len() + self.unindexed.len()
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The forums that may have something of a user, ascending, each with the id above which such messages are.
    pub fn forums_of(&self, user: u32) -> Vec<(ForumId, u32)> {
        let unindexed = self.unindexed.iter().filter(|(_, why)| user < why.next_user());
        let indexed = self.by_user.iter_from((user, 0)).take_while(|((other, _), _)| *other == user);
        let all = unindexed
            .map(|&(forum, _)| (forum, 0))
            .chain(indexed.map(|&((_, forum), first)| (forum, first.saturating_sub(1))));
        let mut forums: Vec<_> =
            all.filter_map(|(forum, above)| Some((ForumId::new(forum)?, above))).collect();
        forums.sort_unstable();
        forums.dedup_by_key(|(forum, _)| *forum);
        forums
    }

    /// Returns the id above which a forum may have something of a user, or `None` if it has nothing.
    pub fn in_forum(&self, user: u32, forum: ForumId) -> Option<u32> {
        if self.unindexed.get(&forum.get()).is_some_and(|why| user < why.next_user()) {
            return Some(0);
        }
        self.by_user.get(&(user, forum.get())).map(|first| first.saturating_sub(1))
    }

    /// The forums that are older than the index and have not been read for it yet, ascending from behind `after`.
    pub fn backlog(&self, after: Option<ForumId>) -> impl Iterator<Item = ForumId> {
        let later = self.unindexed.iter_from(after.map_or(0, ForumId::get).saturating_add(1));
        later.filter(|(_, why)| *why != Unindexed::NoRoom).filter_map(|(forum, _)| ForumId::new(*forum))
    }

    pub(super) fn follow(&mut self, forum: ForumId, facts: &[v1::Fact], most: u64) {
        for fact in facts {
            match &fact.kind {
                Some(Kind::MessageStored(row)) => {
                    traces::participants(row).for_each(|user| self.add(forum, (user, row.id), most));
                }
                Some(Kind::SubscriptionStored(row)) if row.active => {
                    self.add(forum, (row.user_id, NO_MESSAGE), most)
                }
                _ => {}
            }
        }
    }

    pub(super) fn add(&mut self, forum: ForumId, (user, message): (u32, u32), most: u64) {
        match self.by_user.get(&(user, forum.get())) {
            _ if user == ANYBODY => {}
            Some(first) if *first <= message => {}
            None if self.len() as u64 >= most => self.mark(forum.get(), Unindexed::NoRoom),
            _ => self.put(user, forum.get(), message),
        }
    }

    /// Users below `next_user` may be missing for this forum.
    pub(super) fn mark_unindexed(&mut self, forum: ForumId, next_user: u64) {
        let next_user = next_user.min(u64::from(u32::MAX - 1)) as u32;
        self.mark(forum.get(), Unindexed::Backlog { next_user });
    }

    /// For user 0, the forum counts as indexed from here on, if all its authors have fitted.
    pub(super) fn remove(&mut self, forum: ForumId, user: u32) {
        let forum = forum.get();
        if user != ANYBODY {
            self.by_user.remove(&(user, forum));
            self.by_forum.remove(&(forum, user));
        } else if self.unindexed.get(&forum) != Some(&Unindexed::NoRoom) {
            self.unindexed.remove(&forum);
        }
    }

    pub(super) fn close_forum(&mut self, forum: ForumId) {
        let entries = self.by_forum.iter_from((forum.get(), 0)).map(|(key, ())| *key);
        let entries: Vec<_> = entries.take_while(|(other, _)| *other == forum.get()).collect();
        entries.into_iter().for_each(|(_, user)| self.remove(forum, user));
        self.unindexed.remove(&forum.get());
    }

    fn mark(&mut self, forum: u32, why: Unindexed) {
        self.unindexed.insert(forum, why);
    }

    fn put(&mut self, user: u32, forum: u32, message: u32) {
        self.by_user.insert((user, forum), message);
        self.by_forum.insert((forum, user), ());
    }

    /// As snapshots have it.
    pub(super) fn words(&self) -> impl Iterator<Item = [u64; 2]> {
        let unindexed = self.unindexed.iter().map(|&(forum, why)| ((ANYBODY, forum), why.next_user()));
        let all = unindexed.chain(self.by_user.iter().copied());
        all.map(|((user, forum), value)| [u64::from(user) << 32 | u64::from(forum), value.into()])
    }

    pub(super) fn put_words(&mut self, [key, value]: [u64; 2]) {
        let forum = key as u32;
        match ((key >> 32) as u32, value as u32) {
            (ANYBODY, u32::MAX) => self.mark(forum, Unindexed::NoRoom),
            (ANYBODY, next_user) => self.mark(forum, Unindexed::Backlog { next_user }),
            (user, message) => self.put(user, forum, message),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn forum(id: u32) -> ForumId {
        ForumId::new(id).unwrap()
    }

    #[test]
    fn unindexed_forums_count_for_those_who_may_be_missing() {
        let mut authors = Authors::default();
        authors.mark_unindexed(forum(1), 500);
        [(499, 30), (499, 20), (499, 40), (500, 50)]
            .into_iter()
            .for_each(|entry| authors.add(forum(2), entry, 3));
        assert_eq!(authors.forums_of(499), [(forum(1), 0), (forum(2), 19)]);
        assert_eq!(authors.forums_of(500), [(forum(2), 49)]);

        authors.add(forum(3), (501, 60), 3);
        assert_eq!(authors.forums_of(501), [(forum(3), 0)], "there was no room");
        assert_eq!(authors.backlog(None).collect::<Vec<_>>(), [forum(1)]);
        [1, 3].into_iter().for_each(|id| authors.remove(forum(id), ANYBODY));
        authors.close_forum(forum(2));
        assert_eq!((authors.forums_of(499), authors.len()), (vec![(forum(3), 0)], 1));
    }
}
