//! Completes a generation with the forums and files of other copies.
//!
//! The newest copy is often a volunteer's, which leaves out what volunteers hold, while an archive-only peer has everything and ends
//! earlier. A file never changes, so any copy can lend it. A forum can be borrowed if the two logs together have all of its changes.

use std::collections::{BTreeMap, BTreeSet};

use loop_proto::{content::ContentHash, ids::ForumId, v1};
use loop_raft_store::machine::HubState;

use crate::{
    blob::pieces_of,
    cipher::Cipher,
    error::Error,
    generation::{Generation, Lender},
    selection::{Item, files_of},
    store::Folder,
};

/// What exists at the end of a generation, and is not in it.
#[derive(Default)]
pub struct Lacking {
    /// The forums and files.
    pub items: BTreeSet<Item>,
    /// For each forum, the last record that changed it before the generation began.
    last_changes: BTreeMap<ForumId, u64>,
}

impl Lacking {
    /// Whether a copy of the same history that ends with `last_record` has all changes to an item from before the generation began.
    pub fn is_bridged(&self, item: Item, last_record: u64) -> bool {
        match item {
            Item::Forum(forum) => self.last_changes.get(&forum).is_some_and(|record| *record <= last_record),
            Item::File(_) => true,
        }
    }
}

impl Generation {
    /// Returns the state at the head's position, and what this generation lacks of it.
    pub fn lacking(&self, cipher: &Cipher, folder: &Folder) -> Result<(HubState, Lacking), Error> {
        let mut last_changes = BTreeMap::new();
        let mut watch = |state: &HubState, index| {
            if index == self.base.index {
                last_changes.extend(state.forums().map(|forum| (forum.id, forum.newest_facts)));
            }
        };
        let state = self.replay(cipher, folder, &mut watch, &mut |_| Ok(()))?;

        let forums = state.forums().map(|forum| Item::Forum(forum.id));
        let files = files_of(&state, |_| true).map(|(_, file)| Item::File(file.hash));
        let items = forums.chain(files).filter(|item| !self.has(*item)).collect();
        Ok((state, Lacking { items, last_changes }))
    }

    /// Whether it has an item, provided that the item existed at its end.
    pub fn has(&self, item: Item) -> bool {
        match item {
            Item::Forum(forum) => self.covers(forum.get()),
            Item::File(hash) => self.files.contains_key(&hash),
        }
    }

    /// The pieces with an item's rows or bytes.
    pub fn item_pieces(&self, item: Item) -> Vec<ContentHash> {
        pieces_of(match item {
            Item::Forum(forum) => self.rows.get(&forum.get()).and_then(|rows| rows.facts.as_ref()),
            Item::File(hash) => self.files.get(&hash).and_then(|file| file.content.as_ref()),
        })
    }

    /// Takes over bridged `items`. Their pieces must have been downloaded, and for a forum also those of the other copy's state.
    pub fn borrow_from(&mut self, mut other: Self, items: &[Item], lacking: &mut Lacking) {
        let mut forums = BTreeMap::new();
        for item in items {
            lacking.items.remove(item);
            match item {
                Item::File(hash) => self.files.extend(other.files.remove_entry(hash)),
                Item::Forum(forum) => {
                    let forum_id = forum.get();
                    // A forum that was opened within a generation has no rows there, but only records.
                    let no_rows = v1::ArchivedRows { forum_id, ..Default::default() };
                    self.rows.insert(forum_id, other.rows.remove(&forum_id).unwrap_or(no_rows));
                    forums.insert(forum_id, lacking.last_changes[forum]);
                }
            }
        }
        if !forums.is_empty() {
            self.lenders.push(Lender { generation: other, forums });
        }
    }
}
