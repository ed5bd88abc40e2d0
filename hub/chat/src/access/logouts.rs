//! Remembers the latest logouts, so that a program which goes on writing is refused, and does not become a new guest unawares.
//!
//! A session is stored only from its first write, so an ended one would otherwise look like a new one.
//! Each logout leaves an empty receipt under a hash of the session's key. It names no user, and grants nothing.

use loop_proto::{ids::HubTime, sites::Scope, v1};
use loop_raft_store::machine::{
    HubState,
    sites::{Entry, Key, Kind, Value},
};
use sha2::{Digest, Sha256};

/// Logouts take a tenth of the room for receipts. A further one replaces the oldest.
const LOGOUTS_MAX: usize = 2000;
/// Of sessions that end together, only so many are remembered. Otherwise one site could replace the logouts of all others.
const AT_ONCE_MAX: usize = 16;
const KEPT_S: u64 = 30 * 86_400;

/// The key of a receipt begins with its user's id, and no user has the highest one.
fn key_at(hash: u128) -> Key {
    Key::new(Scope::GROUP, Kind::Receipt, u128::from(u32::MAX) << 96 | hash >> 32)
}

fn key_of(session_id: &str) -> Key {
    let hash = Sha256::digest(session_id);
    key_at(u128::from_be_bytes(*hash.first_chunk().expect("SHA-256 has 32 bytes")))
}

/// Returns whether a session is known to have ended, by a logout, a new password or an erasure, and has not begun again.
pub(crate) fn has_ended(state: &HubState, session_id: &str) -> bool {
    state.session(session_id).is_none()
        && (state.is_session_revoked(session_id) || is_remembered(state, session_id))
}

fn is_remembered(state: &HubState, session_id: &str) -> bool {
    state.sites().get(&key_of(session_id)).is_some()
}

/// Returns the command that remembers the logout of sessions which are about to end, if one is needed.
pub(crate) fn record(state: &HubState, sessions: &[String], now: HubTime) -> Option<v1::ChangeSites> {
    let is_stored = |id: &str| state.session(id).is_some() || state.is_session_revoked(id);
    let ending: Vec<_> =
        sessions.iter().filter(|id| is_stored(id) && !is_remembered(state, id)).take(AT_ONCE_MAX).collect();
    if ending.is_empty() {
        return None;
    }
    let mut earlier: Vec<_> = state.sites().between(key_at(0), key_at(u128::MAX)).collect();
    earlier.sort_by_key(|entry| entry.expires_at_s);
    // Simultaneous logouts replace the same entry, so later ones remove a few more.
    let excess = (earlier.len() + ending.len()).saturating_sub(LOGOUTS_MAX).min(2 * AT_ONCE_MAX);

    let receipt = |session_id: &String| {
        let entry =
            Entry::new(Scope::GROUP, key_of(session_id).id, Value::Receipt(v1::SiteReceipt::default()));
        entry.until(now.seconds() + KEPT_S).to_wire()
    };
    let has_room = earlier.len() < 2 * LOGOUTS_MAX;
    Some(v1::ChangeSites {
        scope: Scope::GROUP.to_bytes(),
        store: ending.into_iter().filter(|_| has_room).map(receipt).collect(),
        remove: earlier[..excess].iter().map(|entry| entry.to_wire()).collect(),
        expected_version: 0,
    })
}
