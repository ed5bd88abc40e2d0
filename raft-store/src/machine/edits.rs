//! Keeps a hash of the present text of each encrypted message that was edited.
//!
//! The ciphertext from before an edit still decrypts. A fingerprint reveals it, but old messages lose theirs. Few messages are edited,
//! so these hashes can stay. They need no key, because a peer can only choose among the versions that hubs have encrypted.

use std::{collections::BTreeMap, sync::Arc};

use loop_atomjump::{is_edited, message_of};
use loop_proto::{
    ids::ForumId,
    v1::{self, fact::Kind},
};
use sha2::{Digest, Sha256};

use super::{fingerprints::KnownMessages, forum::Forum, state::HubState};

/// Above this number in one forum, the oldest message loses its hash.
const EDITED_MAX: usize = 4096;

/// What the hubs know of one forum's edited messages.
#[derive(Default)]
pub struct EditedTexts {
    hashes: Arc<BTreeMap<u32, u32>>,
    known: Option<KnownMessages>,
}

impl EditedTexts {
    /// Takes them from the state, which is cheap.
    pub fn of(state: &HubState, forum: &Forum) -> Self {
        let hashes = Arc::clone(&forum.occupancy.edits);
        let known = state.known_messages(forum.id).filter(|_| !hashes.is_empty());
        Self { hashes, known }
    }

    /// Returns whether a decrypted row has the text from before an edit.
    ///
    /// A row with a fingerprint is left to that check, because it may have been edited again while it was on its way.
    pub fn is_superseded(&self, row: &v1::MessageStored) -> bool {
        let has_fingerprint =
            self.known.as_ref().is_some_and(|known| known.reaches((row.shouted_at_s, row.id)));
        !has_fingerprint && self.hashes.get(&row.id).is_some_and(|present| *present != hash(row))
    }
}

/// Follows a fact that has joined the log. The forms of the forum's rows must already include it.
pub(super) fn follow(forum: &mut Forum, fact: &v1::Fact) {
    let occupancy = &mut forum.occupancy;
    if let Some(Kind::MessageStored(row)) = &fact.kind
        && row.active
        && occupancy.forms.encrypted.covers(row)
        && is_edited(row)
    {
        let hashes = Arc::make_mut(&mut occupancy.edits);
        hashes.insert(row.id, hash(row));
        if hashes.len() > EDITED_MAX {
            hashes.pop_first();
        }
    } else if let Some(id) = message_of(fact).filter(|id| occupancy.edits.contains_key(id)) {
        Arc::make_mut(&mut occupancy.edits).remove(&id);
    }
}

/// Forgets a forum's edits, because an operator has accepted that its copies lack some changes.
pub(super) fn forget(state: &mut HubState, forum: ForumId) {
    if state.forum(forum).is_some_and(|forum| !forum.occupancy.edits.is_empty()) {
        let now = state.elapsed_time();
        state.forums.change(forum, now, |forum| forum.occupancy.edits = Arc::default());
    }
}

fn hash(row: &v1::MessageStored) -> u32 {
    let [a, b, c, d, ..]: [u8; 32] = Sha256::digest(row.text.as_bytes()).into();
    u32::from_le_bytes([a, b, c, d])
}
