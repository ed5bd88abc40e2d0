//! What erasures and scrubs change in the state, and what the state says about them.

use std::sync::Arc;

use loop_proto::{
    content::ContentHash,
    ids::{ForumId, MessageId},
    sites::Scope,
    v1,
};

use super::{
    authors::Authors,
    level,
    record::Record,
    sites::{Entry, Key, Kind, Value},
    state::HubState,
    tombstones::{Tombstone, Tombstones},
    uploads::Upload,
};

/// After so long, peers delete a file by the list of those that they keep: it comes each hour, and spares new files for an hour.
const DELETED_FILE_AGE_S: u64 = 3 * 3600;

/// One decided change.
pub(super) enum ErasureChange {
    Tombstone(Tombstone),
    /// A retained record takes the place of the one with its id.
    Redacted(Arc<Record>),
    Authors(ForumId, v1::ChangeAuthors),
}

pub(super) fn evolve(state: &mut HubState, change: ErasureChange) {
    match change {
        ErasureChange::Tombstone(tombstone) => state.tombstones.add(tombstone, state.bounds.tombstones_max),
        ErasureChange::Redacted(record) => {
            state.aside.replace(&record);
            state.tasks.replace(record);
        }
        ErasureChange::Authors(forum, change) => {
            for author in change.add {
                state.authors.add(forum, (author.user_id, author.first_message_id), state.bounds.authors_max);
            }
            change.remove.into_iter().for_each(|user| state.authors.remove(forum, user));
        }
    }
}

/// The group reaches [`level::PREVIEW_2`].
pub(super) fn begin(state: &mut HubState) {
    for forum in state.forums.iter() {
        state.authors.mark_unindexed(forum.id, state.next_user);
    }
    let scrub =
        v1::Scrub { since_ms: state.now.0, first_message_id: state.next_message, ..Default::default() };
    state.sites.store(Arc::new(Entry::of(Scope::GROUP, Value::Scrub(Box::new(scrub)))));
}

/// Notes the files of deleted images, so that the next scrub takes them from the peers' disks.
pub(super) fn note_deleted(state: &mut HubState, uploads: &[Arc<Upload>]) {
    for file in uploads.iter().flat_map(|upload| upload.files()) {
        if let Some(entry) = scrubbed_file(state, file.hash) {
            state.sites.store(entry);
        }
    }
}

/// The entry that has a file scrubbed, unless it is blocked anyway.
pub(super) fn scrubbed_file(state: &HubState, hash: ContentHash) -> Option<Arc<Entry>> {
    (state.level >= level::PREVIEW_2 && !state.is_blocked(hash))
        .then(|| Arc::new(deleted_file(state, hash).until(state.now.seconds() + DELETED_FILE_AGE_S)))
}

/// The entry that blocks a file.
pub(super) fn deleted_file(state: &HubState, hash: ContentHash) -> Entry {
    let file = v1::DeletedFile { sha256: hash.to_bytes(), at_ms: state.now.0 };
    Entry::new(Scope::GROUP, file_key(hash).id, Value::DeletedFile(Box::new(file)))
}

fn file_key(hash: ContentHash) -> Key {
    Key { scope: Scope::GROUP, kind: Kind::DeletedFile, id: std::array::from_fn(|at| hash.0[at]) }
}

impl HubState {
    /// What was deleted.
    pub const fn tombstones(&self) -> &Tombstones {
        &self.tombstones
    }

    /// Who has left something in which forum.
    pub const fn authors(&self) -> &Authors {
        &self.authors
    }

    /// The newest scrub; `None`: the group's level has none.
    pub fn scrub(&self) -> Option<&v1::Scrub> {
        match &self.sites.get(&Key::new(Scope::GROUP, Kind::Scrub, 0))?.value {
            Value::Scrub(scrub) => Some(scrub),
            _ => None,
        }
    }

    /// Whether an operator has erased an image with this file.
    pub fn is_blocked(&self, hash: ContentHash) -> bool {
        self.sites.get(&file_key(hash)).is_some_and(|entry| entry.expires_at_s == 0)
    }

    /// Returns all sessions of a user, also those that have ended with a password.
    pub fn sessions_of_user(&self, user: u32) -> impl Iterator<Item = Arc<v1::SessionRecord>> {
        self.sessions.of_user(user).filter_map(|key| self.sessions.get(&key))
    }

    /// The messages that a user has begun and not finished, shown or not.
    pub fn unfinished_of(&self, user: u32) -> impl Iterator<Item = (ForumId, MessageId)> {
        let own = self.open_messages.iter().filter(move |(_, message)| message.author == Some(user));
        own.map(|(id, message)| (message.forum, id))
    }
}
