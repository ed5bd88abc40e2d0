//! What was deleted, as numbers only, so that no outdated copy and no backup brings it back.
//!
//! A message's tombstone names its forum. So a peer that lies about a deletion harms no other forum, and the tombstone outlasts the
//! forum's id.

use loop_proto::{breakage::Bug, ids::ForumKey, sites::Scope, v1};

use super::packed::PackedMap;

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

/// What snapshots and backups have in place of a forum for the tombstone of a user.
const USERS: u64 = 0;

/// One of the three numbers of a forum's expiry. Each counts as a tombstone, so at the limit an expiry may lack some. The discriminant is
/// what snapshots have in place of a message.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u32)]
enum ExpiryField {
    BeforeS = 0,
    /// Values only grow, so the first id is inverted.
    FirstInverted = u32::MAX - 1,
    Last = u32::MAX,
}

const EXPIRY: [ExpiryField; 3] = [ExpiryField::BeforeS, ExpiryField::FirstInverted, ExpiryField::Last];

/// A message of a forum, in twelve bytes: with a `u64` it would be aligned to sixteen.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct MessageKey {
    forum: [u32; 2],
    id: u32,
}

impl MessageKey {
    const fn new(forum: u64, id: u32) -> Self {
        Self { forum: [(forum >> 32) as u32, forum as u32], id }
    }

    const fn forum(self) -> u64 {
        (self.forum[0] as u64) << 32 | self.forum[1] as u64
    }
}

/// All tombstones. A clone costs some pointers.
#[derive(Clone, Default, PartialEq)]
pub struct Tombstones {
    users: PackedMap<u32, UserTombstone>,
    messages: PackedMap<MessageKey, ()>,
    expiries: PackedMap<(u64, ExpiryField), u32>,
}

/// What stands for a forum in its tombstones.
pub fn of_forum(key: ForumKey) -> u64 {
    (u128::from_be_bytes(key.0) as u64).max(USERS + 1)
}

/// Stands for a forum in the tombstone of a user whom only one site has erased.
///
/// That user can come back, so the tombstone has the id of the next message at that time. It applies to backups that end before this id.
/// A second one has [`Scope::GROUP`] in place of the site, so that a restore can ask whether any site has erased a user.
pub fn of_customer(site: Scope, user: u32) -> ForumKey {
    ForumKey::of_name(&[&b"\0customer"[..], &site.0, &user.to_be_bytes()].concat())
}

impl Tombstones {
    /// Returns whether a forum has the tombstone of a message with a higher id than this.
    pub fn has_any_after(&self, forum: u64, id: u32) -> bool {
        let mut later = self.messages.iter_from(MessageKey::new(forum, id.saturating_add(1)));
        later.next().is_some_and(|(key, ())| key.forum() == forum)
    }

    /// Their number.
    pub fn len(&self) -> usize {
        self.users.len() + self.messages.len() + self.expiries.len()
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether a finished message was deleted, other than for its age.
    pub fn has_message(&self, forum: ForumKey, id: u32) -> bool {
        self.messages.get(&MessageKey::new(of_forum(forum), id)).is_some() && !Bug::TombstonesIgnored.is_on()
    }

    /// Whether a message from this time was deleted, for its age or otherwise.
    pub fn covers(&self, forum: ForumKey, id: u32, at_s: u64) -> bool {
        let expiry = || {
            let [before_s, first, last] =
                EXPIRY.map(|field| self.expiries.get(&(of_forum(forum), field)).copied());
            Some(at_s < before_s?.into() && (!first?..=last?).contains(&id))
        };
        self.has_message(forum, id) || expiry() == Some(true)
    }

    /// How much of a user was erased.
    pub fn of_user(&self, user: u32) -> Option<UserTombstone> {
        self.users.get(&user).copied()
    }

    /// Those of messages and users, for a backup. Expiries are left out, because retention finds such messages again.
    pub fn after(&self, last: Option<v1::Tombstone>) -> impl Iterator<Item = v1::Tombstone> {
        let last = last.map(|last| (last.forum, last.id));
        let (forum, id) = last.unwrap_or_default();
        let users = self.users.iter_from(id).take_while(move |_| forum == USERS).map(|&(id, extent)| {
            v1::Tombstone { forum: USERS, id, keep_messages: extent == UserTombstone::Account }
        });
        let messages = self.messages.iter_from(MessageKey::new(forum, id));
        let messages =
            messages.map(|(key, ())| v1::Tombstone { forum: key.forum(), id: key.id, keep_messages: false });
        users.chain(messages).skip_while(move |first| Some((first.forum, first.id)) == last)
    }

    /// At the limit, the deletion holds without a tombstone.
    pub(super) fn add(&mut self, tombstone: Tombstone, most: u64) {
        let has_room = |all: &Self| (all.len() as u64) < most;
        match tombstone {
            Tombstone::Message(forum, id) => self.add_in_forum(of_forum(forum), id, 0, has_room(self)),
            Tombstone::User(user, extent) => {
                let has_room = has_room(self);
                raise(&mut self.users, user, extent, has_room);
            }
            Tombstone::Expired { forum, before_s, first, last } => {
                for (field, value) in EXPIRY.into_iter().zip([before_s, !first, last]) {
                    self.add_in_forum(of_forum(forum), field as u32, value, has_room(self));
                }
            }
        }
    }

    /// Snapshots cannot tell the two last message ids from an expiry, so the state does not either.
    fn add_in_forum(&mut self, forum: u64, id: u32, value: u32, has_room: bool) {
        match EXPIRY.into_iter().find(|field| *field as u32 == id) {
            Some(field) => raise(&mut self.expiries, (forum, field), value, has_room),
            None => raise(&mut self.messages, MessageKey::new(forum, id), (), has_room),
        }
    }

    /// As snapshots have them.
    pub(super) fn words(&self) -> impl Iterator<Item = [u64; 2]> {
        let users = self.users.iter().map(|&(user, extent)| (USERS, user, extent as u32));
        let messages = self.messages.iter().map(|(key, ())| (key.forum(), key.id, 0));
        let expiries = self.expiries.iter().map(|&((forum, field), value)| (forum, field as u32, value));
        let all = users.chain(messages).chain(expiries);
        all.map(|(forum, id, value)| [forum, u64::from(id) << 32 | u64::from(value)])
    }

    pub(super) fn put_words(&mut self, [forum, rest]: [u64; 2]) {
        let (id, value) = ((rest >> 32) as u32, rest as u32);
        let is_all = value == UserTombstone::Everything as u32;
        match forum {
            USERS => raise(
                &mut self.users,
                id,
                if is_all { UserTombstone::Everything } else { UserTombstone::Account },
                true,
            ),
            _ => self.add_in_forum(forum, id, value, true),
        }
    }
}

/// Sets the value unless it is higher already. A new key needs room.
fn raise<K: Ord + Copy, V: Ord + Copy>(map: &mut PackedMap<K, V>, key: K, value: V, has_room: bool) {
    let known = map.get(&key).copied();
    if known.is_some() || has_room {
        map.insert(key, value.max(known.unwrap_or(value)));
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

    #[test]
    fn the_words_of_release_eed0c6ca_are_read_and_listed_page_by_page() {
        let (key, mut tombstones) = (ForumKey::of_name(b"tea"), Tombstones::default());
        let (forum, max) = (of_forum(key), u64::from(u32::MAX));
        let mut words = vec![[0, 414 << 32 | 1], [0, 415 << 32 | 2], [forum, 100], [forum, 7 << 32]];
        words.extend([[forum, 9 << 32], [forum, (max - 1) << 32 | (max - 50)], [forum, max << 32 | 60]]);
        words.iter().for_each(|words| tombstones.put_words(*words));
        assert_eq!([414, 415].map(|user| tombstones.of_user(user).unwrap() as u8), [1, 2]);
        assert!(tombstones.has_message(key, 7) && tombstones.covers(key, 50, 99) && tombstones.len() == 7);
        let mut written: Vec<_> = tombstones.words().collect();
        written.sort_unstable();
        assert_eq!(written, words);

        let pages =
            std::iter::successors(tombstones.after(None).next(), |last| tombstones.after(Some(*last)).next());
        let listed: Vec<_> = pages.map(|one| (one.forum, one.id, one.keep_messages)).collect();
        assert_eq!(listed, [(0, 414, true), (0, 415, false), (forum, 7, false), (forum, 9, false)]);
    }
}
