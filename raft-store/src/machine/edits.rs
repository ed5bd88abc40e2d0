//! Keeps a hash of the present text of each encrypted message that was edited.
//!
//! The ciphertext from before an edit still decrypts. A fingerprint reveals it, but old messages lose theirs. Few messages are edited,
//! so these hashes can stay. They need no key, because a peer can only choose among the versions that hubs have encrypted.
//!
//! A hash lives as long as its message. If hashes were evicted, a visitor could push out other people's with edits of their own.

use imbl::OrdMap;
use loop_atomjump::{is_edited, message_of};
use loop_proto::{
    ids::ForumId,
    v1::{self, fact::Kind},
};
use sha2::{Digest, Sha256};

use super::{fingerprints::KnownMessages, forum::Forum, state::HubState};

/// What the hubs know of one forum's edited messages.
#[derive(Default)]
pub struct EditedTexts {
    hashes: OrdMap<u32, u32>,
    known: Option<KnownMessages>,
}

impl EditedTexts {
    /// Takes them from the state, which is cheap.
    pub fn of(state: &HubState, forum: &Forum) -> Self {
        let hashes = forum.occupancy.edits.clone();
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

impl HubState {
    /// Returns whether an edit of this row needs another hash, although there are as many as the quota `fingerprints` allows.
    pub fn lacks_room_for_edit(&self, forum: ForumId, row: &v1::MessageStored) -> bool {
        let needs_hash = |forum: &Forum| {
            let encrypted = self.rows_to_encrypt(forum).max(forum.occupancy.forms.encrypted);
            encrypted.covers(row) && !forum.occupancy.edits.contains_key(&row.id)
        };
        self.edited_texts() as u64 >= self.bounds.fingerprints_max
            && self.forum(forum).is_some_and(needs_hash)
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
        occupancy.edits.insert(row.id, hash(row));
    } else if let Some(id) = message_of(fact).filter(|id| occupancy.edits.contains_key(id)) {
        occupancy.edits.remove(&id);
    }
}

/// Forgets a forum's edits, because an operator has accepted that its copies lack some changes.
pub(super) fn forget(state: &mut HubState, forum: ForumId) {
    if state.forum(forum).is_some_and(|forum| !forum.occupancy.edits.is_empty()) {
        let now = state.elapsed_time();
        state.forums.change(forum, now, |forum| forum.occupancy.edits.clear());
    }
}

/// Returns each hash as two numbers for a snapshot: the forum's id with the message's id, and the hash.
pub(super) fn words(state: &HubState) -> impl Iterator<Item = [u64; 2]> {
    state.forums().flat_map(|forum| {
        let high = u64::from(forum.id.get()) << 32;
        forum.occupancy.edits.iter().map(move |(id, hash)| [high | u64::from(*id), u64::from(*hash)])
    })
}

/// Stores one entry of [`words`], unless its forum is unknown.
pub(super) fn put_words(state: &mut HubState, [ids, hash]: [u64; 2]) {
    let Some(forum) = ForumId::new((ids >> 32) as u32) else { return };
    state.forums.edit(forum, |forum| {
        forum.occupancy.edits.insert(ids as u32, hash as u32);
    });
}

fn hash(row: &v1::MessageStored) -> u32 {
    let [a, b, c, d, ..]: [u8; 32] = Sha256::digest(row.text.as_bytes()).into();
    u32::from_le_bytes([a, b, c, d])
}
