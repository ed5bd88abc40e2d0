//! What was deleted, as numbers only, so that no outdated copy and no backup brings it back.
//!
//! A message's tombstone names its forum. So a peer that lies about a deletion harms no other forum, and the tombstone outlasts the
//! forum's id.

use std::ops::Bound;

use imbl::OrdMap;
use loop_proto::{
    breakage::{self, Breakage},
    ids::ForumKey,
    v1,
};

/// How much of a user was erased.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum UserTombstone {
    /// The account, the sessions and the subscriptions.
    Account = 1,
    /// The messages, images and reactions too.
    Everything = 2,
}

/// One deletion.
#[derive(Clone, Copy)]
pub(super) enum Tombstone {
    Message(ForumKey, u32),
    /// The messages of a forum before a time, in seconds, from one id through another. The ids keep it from covering an earlier forum of
    /// the same name, which a backup may have.
    Expired {
        forum: ForumKey,
        before_s: u32,
        first: u32,
        last: u32,
    },
    User(u32, UserTombstone),
}

/// Takes the place of a forum in the keys of users.
const USERS: u64 = 0;
/// Take the place of a message in the keys of a forum's expiry. Values only grow, so the first id is stored inverted.
const EXPIRY: [u32; 3] = [0, u32::MAX - 1, u32::MAX];

/// All tombstones. A clone costs a pointer.
#[derive(Clone, Default, PartialEq)]
pub struct Tombstones(OrdMap<(u64, u32), u32>);

/// What stands for a forum in its tombstones.
pub fn of_forum(key: ForumKey) -> u64 {
    (u128::from_be_bytes(key.0) as u64).max(USERS + 1)
}

impl Tombstones {
    /// Their number.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether a finished message was deleted, other than for its age.
    pub fn has_message(&self, forum: ForumKey, id: u32) -> bool {
        !EXPIRY.contains(&id)
            && self.0.contains_key(&(of_forum(forum), id))
            && !breakage::is_on(Breakage::TombstonesIgnored)
    }

    /// Whether a message from this time was deleted, for its age or otherwise.
    pub fn covers(&self, forum: ForumKey, id: u32, at_s: u64) -> bool {
        let expiry = || {
            let [before_s, first, last] = EXPIRY.map(|key| self.0.get(&(of_forum(forum), key)).copied());
            Some(at_s < before_s?.into() && (!first?..=last?).contains(&id))
        };
        self.has_message(forum, id) || expiry() == Some(true)
    }

    /// How much of a user was erased.
    pub fn of_user(&self, user: u32) -> Option<UserTombstone> {
        let is_all = *self.0.get(&(USERS, user))? == UserTombstone::Everything as u32;
        Some(if is_all { UserTombstone::Everything } else { UserTombstone::Account })
    }

    /// Those of messages and users, for a backup. Expiries are left out, because retention finds such messages again.
    pub fn after(&self, last: Option<v1::Tombstone>) -> impl Iterator<Item = v1::Tombstone> {
        let from = last.map_or(Bound::Unbounded, |last| Bound::Excluded((last.forum, last.id)));
        let listed = self.0.range((from, Bound::Unbounded));
        listed.filter(|((forum, id), _)| *forum == USERS || !EXPIRY.contains(id)).map(
            |(&(forum, id), extent)| v1::Tombstone {
                forum,
                id,
                keep_messages: *extent == UserTombstone::Account as u32,
            },
        )
    }

    /// At the limit, the deletion holds without a tombstone.
    pub(super) fn add(&mut self, tombstone: Tombstone, most: u64) {
        match tombstone {
            Tombstone::Message(forum, id) => self.raise((of_forum(forum), id), 0, most),
            Tombstone::User(user, extent) => self.raise((USERS, user), extent as u32, most),
            Tombstone::Expired { forum, before_s, first, last } => {
                for (key, value) in EXPIRY.into_iter().zip([before_s, !first, last]) {
                    self.raise((of_forum(forum), key), value, most);
                }
            }
        }
    }

    fn raise(&mut self, key: (u64, u32), value: u32, most: u64) {
        let known = self.0.get(&key).copied();
        if known.is_some() || (self.len() as u64) < most {
            self.0.insert(key, value.max(known.unwrap_or(0)));
        }
    }

    /// As snapshots have them.
    pub(super) fn words(&self) -> impl Iterator<Item = [u64; 2]> {
        self.0.iter().map(|((of, id), value)| [*of, u64::from(*id) << 32 | u64::from(*value)])
    }

    pub(super) fn put_words(&mut self, [of, rest]: [u64; 2]) {
        self.0.insert((of, (rest >> 32) as u32), rest as u32);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_expiry_covers_only_the_ids_that_have_expired() {
        let (forum, mut tombstones) = (ForumKey::of_name(b"tea"), Tombstones::default());
        tombstones.add(Tombstone::Expired { forum, before_s: 100, first: 50, last: 60 }, 10);
        tombstones.add(Tombstone::Expired { forum, before_s: 200, first: 55, last: 70 }, 10);
        let covered = [(49, 1), (50, 1), (70, 199), (65, 200), (71, 1)]
            .map(|(id, at_s)| tombstones.covers(forum, id, at_s));
        assert_eq!(covered, [false, true, true, false, false]);
        assert!(!tombstones.covers(ForumKey::of_name(b"coffee"), 50, 1));
    }
}
