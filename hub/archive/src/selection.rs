//! Chooses which of a generation's forums and files the new anchor gets. Reads no pieces.
//!
//! A generation also has what volunteers have got since it was written. They may never return, so that is taken as far as it fits.

use std::collections::BTreeMap;

use loop_proto::{content::ContentHash, ids::ForumId, uploads::Variant};
use loop_raft_store::machine::{ContentFile, HubState, Salvaged};

use crate::generation::Generation;

/// A database with its indexes takes about so many times the size of its rows.
const DATABASE_FACTOR: u64 = 3;

/// Something that a copy may have or lack.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Item {
    /// The rows of a forum.
    Forum(ForumId),
    /// One size of an image, or a published file.
    File(ContentHash),
}

struct Candidate<T> {
    item: T,
    bytes: u64,
    /// No volunteer is counted on for it.
    is_needed: bool,
}

/// `later_bytes` are the sizes of each forum's facts in the segments, and `room` is what the anchor may be filled to.
pub fn select(
    generation: &Generation,
    state: &HubState,
    later_bytes: &BTreeMap<u32, u64>,
    room: u64,
) -> Salvaged {
    let forums = state.forums().filter(|forum| generation.covers(forum.id.get())).filter_map(|forum| {
        let (rows, is_needed) = (generation.rows.get(&forum.id.get()), state.archives_forum(forum));
        let bytes = rows.and_then(|rows| rows.facts.as_ref()).map_or(0, |facts| facts.size)
            + later_bytes.get(&forum.id.get()).unwrap_or(&0);
        // The anchor's copy will serve beside the volunteers', so it must be equal to them.
        let can_join = forum.gap.is_none()
            && rows.is_none_or(|rows| !rows.is_damaged)
            && (forum.replicas.len() as u64) < state.bounds().replicas_of_any_role_max();
        let (item, bytes) = (Item::Forum(forum.id), bytes * DATABASE_FACTOR);
        (is_needed || can_join).then_some(Candidate { item, bytes, is_needed })
    });
    let files = files_of(state, |file| generation.files.contains_key(&file.hash)).map(|(_, file)| {
        Candidate { item: Item::File(file.hash), bytes: file.size, is_needed: state.archives_file(file) }
    });

    let mut salvaged = Salvaged { forked_at_ms: generation.head.forked_at_ms, ..Salvaged::default() };
    for item in within(room, forums.chain(files).collect()) {
        match item {
            Item::Forum(forum) => salvaged.forums.insert(forum),
            Item::File(hash) => salvaged.files.insert(hash),
        };
    }
    salvaged
}

/// The published files and sizes of images that are `wanted`, each with its path.
pub fn files_of(
    state: &HubState,
    wanted: impl Fn(&ContentFile) -> bool + Copy,
) -> impl Iterator<Item = (String, &ContentFile)> {
    let published = state.manifest().after("").filter(move |(_, file)| wanted(file));
    let images = state.uploads().after(None).flat_map(move |(name, image)| {
        let sizes = [(Variant::Small, &image.small), (Variant::Large, &image.large)].into_iter();
        sizes.filter(move |(_, file)| wanted(file)).map(move |(size, file)| (name.path(size), file))
    });
    published.map(|(path, file)| (path.clone(), file)).chain(images)
}

/// All that is needed, and of the others those that fit beside it, in their order.
fn within<T>(mut room: u64, mut candidates: Vec<Candidate<T>>) -> Vec<T> {
    candidates.sort_by_key(|candidate| !candidate.is_needed);
    candidates.retain(|candidate| {
        let is_taken = candidate.is_needed || candidate.bytes <= room;
        if is_taken {
            room = room.saturating_sub(candidate.bytes);
        }
        is_taken
    });
    candidates.into_iter().map(|candidate| candidate.item).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_needed_is_always_taken_and_the_rest_as_far_as_it_fits() {
        for (room, expected) in [(0, "b"), (7, "bc"), (10, "ba"), (u64::MAX, "bac")] {
            let all = [('a', 5, false), ('b', 5, true), ('c', 2, false)];
            let all = all.map(|(item, bytes, is_needed)| Candidate { item, bytes, is_needed });
            assert_eq!(String::from_iter(within(room, all.into())), expected, "{room}");
        }
    }
}
