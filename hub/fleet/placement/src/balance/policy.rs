//! How much may happen, and when.

use loop_proto::ids::PeerId;
use loop_raft_store::machine::{HubState, Peer};

use super::standing::Patience;

/// How much may happen, and when.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Policy {
    /// Replicas of a forum for which nothing else was said.
    pub replicas: usize,
    /// Replicas of a busy one.
    pub replicas_max: usize,
    /// A peer that is away longer is lost, milliseconds, if nothing is known of its habits.
    pub grace_ms: u64,
    /// How long a peer must have been there before its copies count, milliseconds.
    pub probation_ms: u64,
    /// How long a replaced copy is kept once its successor's was confirmed, milliseconds.
    pub copy_grace_ms: u64,
    /// Owners who are trusted with forums that have a password; none named: all but strangers are.
    pub private_forums: Vec<String>,
    /// Peers whose plugins must see every message: each stays the primary of its forums.
    pub plugin_peers: Vec<PeerId>,
    /// Invitations under way at once.
    pub migrations_max: usize,
    /// Of them, to one peer.
    pub per_target_max: usize,
    /// Of them, from one peer.
    pub per_source_max: usize,
    /// Primaries moved by one plan for evenness.
    pub primary_moves_max: usize,
    /// Steps of one plan, those held back included.
    pub steps_max: usize,
}

impl Default for Policy {
    fn default() -> Self {
        Self {
            replicas: 3,
            replicas_max: 4,
            grace_ms: 600_000,
            probation_ms: 12 * 3_600_000,
            copy_grace_ms: 600_000,
            private_forums: Vec::new(),
            plugin_peers: Vec::new(),
            migrations_max: 8,
            per_target_max: 2,
            per_source_max: 2,
            primary_moves_max: 16,
            steps_max: 256,
        }
    }
}

impl Policy {
    /// What is to be proven at this point of the log, and how long an absence is borne.
    pub fn patience(&self, state: &HubState) -> Patience {
        Patience { now: state.elapsed_time(), probation_ms: self.probation_ms, grace_ms: self.grace_ms }
    }

    /// Replicas of a forum for which nothing else was said. A group with an anchor may be one machine on purpose, so it wants no more
    /// copies than it has peers.
    pub fn replicas_in(&self, state: &HubState) -> usize {
        if !state.peers().any(|peer| peer.anchor_of.is_some()) {
            return self.replicas;
        }
        state
            .peers()
            .filter(|peer| peer.stays() && !state.is_archive_only(peer.id))
            .take(self.replicas)
            .count()
            .max(1)
    }

    /// Whether this peer's owner is trusted with forums that have a password. Whose it is an operator must have said, not the peer.
    pub(super) fn trusts(&self, state: &HubState, peer: &Peer) -> bool {
        if peer.anchor_of.is_some() {
            return true;
        }
        if self.private_forums.is_empty() {
            return !self.patience(state).is_stranger(peer);
        }
        peer.by_token.is_none() && self.private_forums.contains(&peer.owner)
    }
}
