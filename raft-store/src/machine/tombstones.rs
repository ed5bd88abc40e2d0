//! What was deleted, as numbers only, so that no outdated copy and no backup brings it back.
//!
//! A message's tombstone names its forum. So a peer that lies about a deletion harms no other forum, and the tombstone outlasts the
//! forum's id.

use imbl::OrdMap;
use loop_proto::{
    breakage::{self, Breakage},
    ids::ForumKey,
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
    /// All messages of a forum before a time, in seconds.
    Expired(ForumKey, u32),
    User(u32, UserTombstone),
}

/// Takes the place of a forum in the keys of users.
const USERS: u64 = 0;
/// Takes the place of a message in the key of a forum's expiry.
const EXPIRY: u32 = 0;

/// All tombstones. A clone costs a pointer.
#[derive(Clone, Default, PartialEq)]
pub struct Tombstones(OrdMap<(u64, u32), u32>);

fn of_forum(key: ForumKey) -> u64 {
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
        id != EXPIRY
            && self.0.contains_key(&(of_forum(forum), id))
            && !breakage::is_on(Breakage::TombstonesIgnored)
    }

    /// The time before which a forum's messages were deleted for their age, in seconds; 0: none were.
    pub fn expired_before_s(&self, forum: ForumKey) -> u64 {
        self.0.get(&(of_forum(forum), EXPIRY)).map_or(0, |at_s| (*at_s).into())
    }

    /// How much of a user was erased.
    pub fn of_user(&self, user: u32) -> Option<UserTombstone> {
        let is_all = *self.0.get(&(USERS, user))? == UserTombstone::Everything as u32;
        Some(if is_all { UserTombstone::Everything } else { UserTombstone::Account })
    }

    /// At the limit, the deletion holds without a tombstone.
    pub(super) fn add(&mut self, tombstone: Tombstone, most: u64) {
        let (key, value) = match tombstone {
            Tombstone::Message(forum, id) => ((of_forum(forum), id), 0),
            Tombstone::Expired(forum, before_s) => ((of_forum(forum), EXPIRY), before_s),
            Tombstone::User(user, extent) => ((USERS, user), extent as u32),
        };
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
