//! Which pictures make room for a new one in release 6f0cca18. Its logs must replay to the same state.

use std::collections::BTreeSet;

use loop_proto::{
    ids::HubTime,
    uploads::{UPLOADS_MAX, UploadName},
};

use super::{Age, FIRST, LAST, Uploads};

/// Most pictures of one user that no message names.
const UNNAMED_OF_USER_MAX: usize = 20;
/// Most pictures of one user, named or not: whoever shares more takes the room of their own oldest ones, and nobody else's.
const OF_USER_MAX: usize = 200;
/// Most bytes of them, of somebody with an account.
pub(in super::super) const BYTES_OF_ACCOUNT_MAX: u64 = 64 << 20;
/// The same of anybody else, who may be many users in an hour.
pub(in super::super) const BYTES_OF_VISITOR_MAX: u64 = 16 << 20;
/// Where there is no room for another picture, those go first that no message has named for so long, milliseconds.
const UNNAMED_GRACE_MS: u64 = 60_000;

impl Uploads {
    /// The pictures that must go where this user uploads another one of `bytes`, and may have `bytes_max` in all: of their own as
    /// many as it takes, the oldest first; only if none of them goes, and there is no room for anybody's, the oldest of all.
    pub(in super::super) fn evicted_by_bytes(
        &self,
        user: u32,
        bytes: u64,
        bytes_max: u64,
        now: HubTime,
    ) -> BTreeSet<UploadName> {
        let mut going: BTreeSet<UploadName> = self.oldest_of_too_many_unnamed(user).into_iter().collect();
        let mut own: Vec<(Age, u64)> = self.of_user(user).collect();
        own.sort_unstable_by_key(|(age, _)| (is_about_to_be_named(age, now), *age));
        own.retain(|((.., name), _)| !going.contains(name));
        let (mut count, mut held) = (own.len(), own.iter().map(|(_, bytes)| bytes).sum::<u64>());
        for ((.., name), size) in own {
            if count < OF_USER_MAX && held.saturating_add(bytes) <= bytes_max {
                break;
            }
            going.insert(name);
            (count, held) = (count - 1, held - size);
        }
        if going.is_empty() {
            going.extend(self.oldest_of_too_many(now));
        }
        going
    }

    /// A user's pictures, each with its bytes.
    fn of_user(&self, user: u32) -> impl Iterator<Item = (Age, u64)> {
        let own = UploadName { user, ..FIRST }..=UploadName { user, ..LAST };
        self.0.by_name.range(own).map(|(name, upload)| (upload.age(*name), upload.bytes()))
    }

    fn oldest_of_too_many_unnamed(&self, user: u32) -> Option<UploadName> {
        let unnamed = self.of_user(user).map(|(age, _)| age).filter(|(is_named, ..)| !is_named);
        let unnamed: BTreeSet<Age> = unnamed.collect();
        unnamed.first().filter(|_| unnamed.len() >= UNNAMED_OF_USER_MAX).map(|(.., name)| *name)
    }

    /// First of those that no message names. But whoever has uploaded one a moment ago is about to name it.
    fn oldest_of_too_many(&self, now: HubTime) -> Option<UploadName> {
        if self.len() < UPLOADS_MAX {
            return None;
        }
        let ages = &self.0.by_age;
        let first = ages.iter().find(|age| !is_about_to_be_named(age, now)).or_else(|| ages.get_min());
        first.map(|(.., name)| *name)
    }
}

fn is_about_to_be_named((is_named, stored_at, _): &Age, now: HubTime) -> bool {
    !is_named && stored_at.0.saturating_add(UNNAMED_GRACE_MS) > now.0
}

#[cfg(test)]
mod tests {
    use loop_proto::content::ContentHash;

    use super::{super::*, *};

    fn upload(stored_at: u64, forum: Option<u32>) -> Upload {
        let (hash, holders) = (ContentHash([1; 32]), vec![PeerId::new(1).unwrap()]);
        let file = ContentFile { hash, size: 1, kind: v1::ContentType::Jpeg, holders, plain_hash: None };
        let forums = forum.and_then(ForumId::new).into_iter().collect();
        let (stored_at, messages) = (HubTime(stored_at), BTreeMap::new());
        Upload {
            small: file.clone(),
            large: file,
            stored_at,
            forums,
            messages,
            is_pinned: false,
            is_withheld: false,
        }
    }

    #[test]
    fn where_there_is_no_room_the_oldest_goes_that_no_message_names_unless_it_has_just_come() {
        let named = |number| UploadName::picture(1, number);
        let mut uploads = Uploads::default();
        for number in 1..UPLOADS_MAX as u64 {
            uploads.put(named(number), upload(number, Some(178)));
        }
        assert_eq!(uploads.oldest_of_too_many(HubTime(UPLOADS_MAX as u64)), None);
        let new = UploadName::picture(2, 7);
        uploads.put(new, upload(50_000, None));
        let goes_after = |ms| uploads.oldest_of_too_many(HubTime(50_000 + ms));
        assert_eq!(goes_after(UNNAMED_GRACE_MS - 1), Some(named(1)));
        assert_eq!(goes_after(UNNAMED_GRACE_MS), Some(new));
        assert_eq!((uploads.unnamed(), uploads.len()), (1, UPLOADS_MAX));
        uploads.check(HubTime(50_000)).unwrap();
        assert!(uploads.check(HubTime(49_999)).is_err());
    }
}
