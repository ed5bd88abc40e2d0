//! Makes a peer of `--plugin-peers` the primary of the forums that it holds, because only a primary's plugins see messages.

use std::{collections::BTreeMap, time::Duration};

use loop_proto::ids::{ForumId, PeerId};
use loop_raft_store::machine::{Forum, HubState};
use tokio::time::Instant;

use super::watch::Present;
use crate::placement::liveness;

/// Time between two looks.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// A peer that loses a forum for being slow gets it back no more often, because each takeover delays writes.
const AGAIN_AFTER: Duration = Duration::from_secs(30);
/// Forums of one peer that are looked at at a time.
const LOOKED_AT_MAX: usize = 2048;

/// How far the leader has come.
#[derive(Default)]
pub(super) struct PluginPrimaries {
    looked_at: Option<Instant>,
    /// How many forums of each peer the last look has passed.
    passed: BTreeMap<PeerId, usize>,
    /// When forums were last given to such a peer.
    given: BTreeMap<ForumId, Instant>,
}

impl PluginPrimaries {
    /// The forums whose primary is to be another peer, and which.
    pub fn due(&mut self, state: &HubState, peers: &[PeerId], present: &Present) -> Vec<(ForumId, PeerId)> {
        if self.looked_at.is_some_and(|at| present.at.duration_since(at) < LOOK_EVERY) {
            return Vec::new();
        }
        self.looked_at = Some(present.at);
        self.given.retain(|_, at| present.at.duration_since(*at) < AGAIN_AFTER);
        let cursor = |peer: PeerId| present.peers.get(&peer).map(|at| at.cursor());
        let can_lead = |peer: &PeerId| {
            state.peer(*peer).is_some_and(|peer| peer.stays()) && state.suspended_ms(*peer) == 0
        };
        let mut due = Vec::new();
        for peer in peers.iter().filter(|peer| can_lead(peer)) {
            let passed = self.passed.entry(*peer).or_default();
            let forums: Vec<&Forum> = state.forums_of(*peer).skip(*passed).take(LOOKED_AT_MAX).collect();
            *passed = if forums.len() < LOOKED_AT_MAX { 0 } else { *passed + LOOKED_AT_MAX };
            for forum in forums.into_iter().filter(|forum| !peers.contains(&forum.primary)) {
                let is_ready = forum.replica(*peer).is_some_and(|replica| replica.is_confirmed())
                    && liveness::live(forum, cursor).any(|live| live == *peer);
                if is_ready && !self.given.contains_key(&forum.id) {
                    self.given.insert(forum.id, present.at);
                    due.push((forum.id, *peer));
                }
            }
        }
        due
    }
}
