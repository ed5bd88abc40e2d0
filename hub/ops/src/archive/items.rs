//! Decides which forums and files belong in a peer's copy of the archive.
//!
//! Every copy has the *required* items, which would be lost with the hubs. An archive-only peer also gets the *optional*
//! ones, which volunteers hold, as far as it has room. They never crowd out the required ones.

use std::collections::{BTreeMap, BTreeSet};

use loop_archive::{Generation, files_of};
use loop_hub_fleet::leader::guessed_size;
use loop_proto::{breakage::Bug, content::ContentHash, ids::ForumId, v1, words::counted};
use loop_raft_store::machine::{ContentFile, HubState};

/// A quarter of a peer's space stays free for segments and for the next generation, but never more than this.
const RESERVE_BYTES_MAX: u64 = 1 << 30;
const NAMED_FORUMS_MAX: usize = 5;

/// Names something that the archive has beside the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ItemId {
    /// These are the rows of a forum; 0 stands for the users.
    Rows(u32),
    File(ContentHash),
}

/// What is needed to fetch an item.
pub(super) enum Source {
    Rows { forum_id: u32, newest_record: u64 },
    File { path: String, file: ContentFile },
}

pub(super) struct Item {
    pub source: Source,
    pub is_optional: bool,
    /// The size before compression. That of a forum is an estimate.
    pub bytes: u64,
}

impl Item {
    pub fn id(&self) -> ItemId {
        match &self.source {
            Source::Rows { forum_id, .. } => ItemId::Rows(*forum_id),
            Source::File { file, .. } => ItemId::File(file.hash),
        }
    }
}

/// What a generation has.
#[derive(Clone)]
pub(super) struct Coverage {
    pub items: BTreeSet<ItemId>,
    /// Later forums follow from the log.
    pub next_forum: u64,
}

impl Coverage {
    pub const NONE: Self = Self { items: BTreeSet::new(), next_forum: u64::MAX };

    pub fn of(generation: &Generation) -> Self {
        let rows = generation.rows.keys().copied().map(ItemId::Rows);
        let files = generation.files.keys().copied().map(ItemId::File);
        Self { items: rows.chain(files).collect(), next_forum: generation.base.next_forum }
    }

    /// Lists what else a copy of this state needs, the required items first. It walks all forums and files.
    pub fn missing(
        &self,
        state: &HubState,
        with_optional: bool,
        sizes: &BTreeMap<ForumId, u64>,
    ) -> Vec<Item> {
        let with_optional = with_optional && !Bug::VolunteerDataUnarchived.is_on();
        let users = Item {
            source: Source::Rows { forum_id: 0, newest_record: state.directory_newest() },
            is_optional: false,
            bytes: 0,
        };
        let forums =
            state.forums().filter(|forum| u64::from(forum.id.get()) < self.next_forum).map(|forum| Item {
                source: Source::Rows { forum_id: forum.id.get(), newest_record: forum.newest_record },
                is_optional: !state.archives_forum(forum),
                bytes: sizes.get(&forum.id).copied().unwrap_or_else(|| guessed_size(forum)),
            });
        let rows = [users].into_iter().chain(forums);
        let rows =
            rows.filter(|item| !self.items.contains(&item.id()) && (with_optional || !item.is_optional));

        let files = files_of(state, |file| {
            !self.items.contains(&ItemId::File(file.hash)) && (with_optional || state.archives_file(file))
        });
        let files = files.map(|(path, file)| Item {
            source: Source::File { path, file: file.clone() },
            is_optional: !state.archives_file(file),
            bytes: file.size,
        });

        let mut items: Vec<Item> = rows.chain(files).collect();
        items.sort_by_key(|item| item.is_optional);
        // Several paths may have the same content.
        let mut listed = BTreeSet::new();
        items.retain(|item| listed.insert(item.id()));
        items
    }
}

/// A peer's room for optional items.
#[derive(Clone, Copy)]
pub(super) struct Room {
    free: u64,
    reserve: u64,
}

impl Room {
    pub fn of(answer: &v1::ArchiveAnswer) -> Self {
        Self {
            free: answer.room,
            reserve: (answer.bytes.saturating_add(answer.room) / 4).min(RESERVE_BYTES_MAX),
        }
    }

    /// Returns whether an item may be added, after `sent` bytes have gone to the peer since its answer.
    pub fn admits(self, item: &Item, sent: u64) -> bool {
        !item.is_optional || sent.saturating_add(item.bytes) <= self.free.saturating_sub(self.reserve)
    }

    /// Returns how many bytes of optional items the next generation must drop, because half of the reserve is used up.
    pub fn excess(self) -> u64 {
        if self.free < self.reserve / 2 { self.reserve - self.free } else { 0 }
    }
}

/// Names items for an operator. Files are only counted, because the addresses of images are secrets.
pub(super) fn describe(items: impl Iterator<Item = ItemId>) -> String {
    let mut parts = Vec::new();
    let mut more_forums = 0;
    let mut files = 0;
    for item in items {
        match item {
            ItemId::Rows(forum) if parts.len() < NAMED_FORUMS_MAX => parts.push(format!("f{forum}")),
            ItemId::Rows(_) => more_forums += 1,
            ItemId::File(_) => files += 1,
        }
    }
    parts.extend((more_forums > 0).then(|| counted(more_forums, "other forum")));
    parts.extend((files > 0).then(|| counted(files, "file")));
    parts.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn room(bytes: u64, room: u64) -> Room {
        Room::of(&v1::ArchiveAnswer { bytes, room, ..Default::default() })
    }

    #[test]
    fn optional_items_leave_a_reserve_for_the_required_ones() {
        let item = |is_optional| Item {
            source: Source::Rows { forum_id: 1, newest_record: 1 },
            is_optional,
            bytes: 10,
        };
        assert!(room(65, 35).admits(&item(true), 0));
        assert!(!room(65, 35).admits(&item(true), 1));
        assert!(room(99, 1).admits(&item(false), 0));
        assert!(room(1, u64::MAX).admits(&item(true), 1 << 40));

        assert_eq!(room(80, 20).excess(), 0);
        assert_eq!(room(90, 10).excess(), 15);
    }

    #[test]
    fn forums_are_named_and_files_are_counted() {
        let items = (1..=7).map(ItemId::Rows).chain([ItemId::File(ContentHash([0; 32]))]);
        assert_eq!(describe(items), "f1, f2, f3, f4, f5, 2 other forums, 1 file");
    }
}
