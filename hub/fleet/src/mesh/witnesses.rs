//! Remembers which copies show what happened in the end of the log that a recovery has lost.
//!
//! A *witness* is a copy that was complete at the recovered state, whose peer followed the log beyond that state, and that has not been
//! replaced since. So no witness has its rows from another one, and what two of them agree on is more than one peer's word.
//!
//! This is soft state with at most one entry for each replica. Without it, a changed message is reported as missing.

use std::collections::{BTreeMap, BTreeSet};

use loop_proto::{
    ids::{ForumId, PeerId},
    v1::{self, fact::Kind},
};
use loop_raft_store::machine::{Donor, HubState, KnownMessages, Replica};
use parking_lot::Mutex;
use prost::Message;

/// Each may cost a page of rows.
const SAMPLE_MAX: usize = 8;

/// The witnesses of one forum.
#[derive(Clone)]
pub(crate) struct ForumWitnesses {
    pub peers: BTreeSet<PeerId>,
    /// The last message that the recovered state knew.
    pub last_message: u32,
    /// The fingerprints before the first witness returned. Witnesses may have missed later changes, and must not undo them.
    pub recovered: KnownMessages,
    /// Some messages that the log cannot bring back. A copy without any of them may have been given away as a whole, so it proves no
    /// deletion.
    pub sample: BTreeSet<u32>,
}

/// The witnesses of all forums.
#[derive(Default)]
pub(crate) struct Witnesses(Mutex<BTreeMap<ForumId, ForumWitnesses>>);

impl Witnesses {
    /// Notes that `peer` lacks the records from `missing_from` on. Call it before its copy of the forum is restarted.
    pub fn note_restart(&self, state: &HubState, forum: ForumId, peer: PeerId, missing_from: u64) {
        let Some(recovery) = state.recovery_without(missing_from.saturating_sub(1)) else {
            return self.dismiss(forum, peer);
        };
        let Some((forum, recovered)) = state.forum(forum).zip(state.known_messages(forum)) else { return };
        let is_complete = match forum.gap {
            Some(_) => forum.donor(peer) == Some(Donor::Complete),
            None => forum.replica(peer).is_some_and(Replica::is_confirmed),
        };
        if !is_complete || recovery.epoch != state.archive_epoch() {
            return;
        }

        let mut forums = self.0.lock();
        if let Some(witnesses) = forums.get_mut(&forum.id) {
            witnesses.peers.insert(peer);
        } else if forum.gap.is_none() || forum.newest_facts <= recovery.resumed_record {
            let last_message = recovery.last_message;
            let sample = sample(state, forum.id, &recovered);
            forums.insert(forum.id, ForumWitnesses { peers: [peer].into(), last_message, recovered, sample });
        }
    }

    /// Notes that a copy is no witness any more, because it is being replaced or has missed records.
    pub fn dismiss(&self, forum: ForumId, peer: PeerId) {
        let mut forums = self.0.lock();
        let Some(witnesses) = forums.get_mut(&forum) else { return };
        witnesses.peers.remove(&peer);
        if witnesses.peers.is_empty() {
            forums.remove(&forum);
        }
    }

    /// Forgets a forum that has all its messages.
    pub fn forget(&self, forum: ForumId) {
        self.0.lock().remove(&forum);
    }

    pub fn of(&self, forum: ForumId) -> Option<ForumWitnesses> {
        self.0.lock().get(&forum).cloned()
    }
}

/// Evenly spread ids of those messages that are not in the records kept aside for the forum.
fn sample(state: &HubState, forum: ForumId, known: &KnownMessages) -> BTreeSet<u32> {
    let records = state.aside().get(forum).into_iter().flat_map(|kept| kept.records());
    let facts = records.filter_map(|record| v1::Facts::decode(record.facts()?.facts.clone()).ok());
    let mut in_log = BTreeSet::new();
    for fact in facts.flat_map(|facts| facts.facts) {
        if let Some(Kind::MessageStored(row)) = fact.kind {
            in_log.insert(row.id);
        }
    }

    let others = || known.messages().map(|message| message.id).filter(|id| !in_log.contains(id));
    others().step_by(others().count().div_ceil(SAMPLE_MAX).max(1)).collect()
}
