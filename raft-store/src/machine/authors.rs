//! An index of the forums in which each user has left a message, a reaction or a subscription.
//!
//! An erasure or an export reads only these. A forum that is older than the index, or for which it had no room, is *unindexed*: it is
//! read for everybody who may have been there.

use imbl::{OrdMap, OrdSet};
use loop_atomjump::traces;
use loop_proto::{
    ids::ForumId,
    v1::{self, fact::Kind},
};

/// Its entry marks a forum as unindexed. Its value is the first user who cannot be missing there.
const ANYBODY: u32 = 0;
/// That value where the index had no room.
const NO_ROOM: u32 = u32::MAX;
/// The first message of somebody who has only subscribed.
const NO_MESSAGE: u32 = u32::MAX;

/// The index. A clone costs two pointers.
#[derive(Clone, Default, PartialEq)]
pub struct Authors {
    /// With the first message that concerns the user.
    by_user: OrdMap<(u32, u32), u32>,
    by_forum: OrdSet<(u32, u32)>,
}

impl Authors {
    /// The number of entries.
    pub fn len(&self) -> usize {
        self.by_user.len()
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.by_user.is_empty()
    }

    /// The forums that may have something of a user, ascending, each with the id above which such messages are.
    pub fn forums_of(&self, user: u32) -> Vec<(ForumId, u32)> {
        let unindexed = self.entries(ANYBODY, 0).filter(|(_, first_user)| user < *first_user);
        let mut forums: Vec<_> = unindexed.map(|(forum, _)| (forum, 0)).collect();
        forums.extend(self.entries(user, 0).map(|(forum, first)| (forum, first.saturating_sub(1))));
        forums.sort_unstable();
        forums.dedup_by_key(|(forum, _)| *forum);
        forums
    }

    /// The forums that are older than the index and have not been read for it yet, ascending from behind `after`.
    pub fn backlog(&self, after: Option<ForumId>) -> impl Iterator<Item = ForumId> {
        self.entries(ANYBODY, after.map_or(0, ForumId::get))
            .filter(|(_, first_user)| *first_user != NO_ROOM)
            .map(|(forum, _)| forum)
    }

    fn entries(&self, user: u32, after: u32) -> impl Iterator<Item = (ForumId, u32)> {
        let entries = self.by_user.range((user, after.saturating_add(1))..=(user, u32::MAX));
        entries.filter_map(|((_, forum), value)| Some((ForumId::new(*forum)?, *value)))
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
            None if self.len() as u64 >= most => self.put(ANYBODY, forum.get(), NO_ROOM),
            _ => self.put(user, forum.get(), message),
        }
    }

    /// Users below `next_user` may be missing for this forum.
    pub(super) fn mark_unindexed(&mut self, forum: ForumId, next_user: u64) {
        self.put(ANYBODY, forum.get(), next_user.min(u64::from(NO_ROOM - 1)) as u32);
    }

    /// For user 0, the forum counts as indexed from here on, if all its authors have fitted.
    pub(super) fn remove(&mut self, forum: ForumId, user: u32) {
        if user != ANYBODY || self.by_user.get(&(user, forum.get())) != Some(&NO_ROOM) {
            self.take(user, forum.get());
        }
    }

    pub(super) fn close_forum(&mut self, forum: ForumId) {
        let entries: Vec<_> =
            self.by_forum.range((forum.get(), 0)..=(forum.get(), u32::MAX)).copied().collect();
        entries.into_iter().for_each(|(forum, user)| self.take(user, forum));
    }

    fn put(&mut self, user: u32, forum: u32, value: u32) {
        if self.by_user.insert((user, forum), value).is_none() {
            self.by_forum.insert((forum, user));
        }
    }

    fn take(&mut self, user: u32, forum: u32) {
        self.by_user.remove(&(user, forum));
        self.by_forum.remove(&(forum, user));
    }

    /// As snapshots have it.
    pub(super) fn words(&self) -> impl Iterator<Item = [u64; 2]> {
        self.by_user
            .iter()
            .map(|((user, forum), value)| [u64::from(*user) << 32 | u64::from(*forum), (*value).into()])
    }

    pub(super) fn put_words(&mut self, [key, value]: [u64; 2]) {
        self.put((key >> 32) as u32, key as u32, value as u32);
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
