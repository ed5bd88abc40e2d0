//! Makes a peer of `--plugin-peers` the primary of the forums that it holds, because only a primary's plugins see messages.

use std::{collections::BTreeMap, time::Duration};

use loop_proto::ids::{ForumId, PeerId};
use loop_raft_store::machine::{Forum, HubState};
use tokio::time::Instant;

use super::watch::Present;
use crate::placement::liveness;

/// A peer that has lost a forum for being slow does not get it back in the same moment.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Forums of one peer that are looked at at a time.
const LOOKED_AT_MAX: usize = 2048;

/// How far the leader has come.
#[derive(Default)]
pub(super) struct PluginPrimaries {
    looked_at: Option<Instant>,
    /// How many forums of each peer the last look has passed.
    passed: BTreeMap<PeerId, usize>,
}

impl PluginPrimaries {
    /// The forums whose primary is to be another peer, and which.
    pub fn due(&mut self, state: &HubState, peers: &[PeerId], present: &Present) -> Vec<(ForumId, PeerId)> {
        if self.looked_at.is_some_and(|at| present.at.duration_since(at) < LOOK_EVERY) {
            return Vec::new();
        }
        self.looked_at = Some(present.at);
        let cursor = |peer: PeerId| present.peers.get(&peer).map(|at| at.cursor());
        let can_lead = |peer: &PeerId| {
            state.peer(*peer).is_some_and(|peer| peer.stays()) && state.suspended_ms(*peer) == 0
        };
        let mut due = BTreeMap::new();
        for peer in peers.iter().filter(|peer| can_lead(peer)) {
            let passed = self.passed.entry(*peer).or_default();
            let forums: Vec<&Forum> = state.forums_of(*peer).skip(*passed).take(LOOKED_AT_MAX).collect();
            *passed = if forums.len() < LOOKED_AT_MAX { 0 } else { *passed + LOOKED_AT_MAX };
            for forum in forums.into_iter().filter(|forum| !peers.contains(&forum.primary)) {
                if liveness::live(forum, cursor).any(|live| live == *peer) {
                    due.entry(forum.id).or_insert(*peer);
                }
            }
        }
        due.into_iter().collect()
    }
}
