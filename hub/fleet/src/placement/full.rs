//! When a forum takes no new messages for lack of disk space.

use loop_raft_store::machine::{Forum, HubState};

use super::{balance::Policy, space::are_enough};
use crate::mesh::presence::{PeerLocation, Presence};

/// Whether one of a forum's peers is at its limit, and the others are too few for it to give up its copy. So a peer that only claims to
/// be full loses its copy, and stops nobody.
pub fn is_out_of_room(state: &HubState, forum: &Forum, presence: &Presence, policy: &Policy) -> bool {
    let is_full = |at: &PeerLocation| {
        let limit = at.limits().disk_bytes;
        limit > 0 && at.status().is_some_and(|status| status.disk_bytes >= limit)
    };
    let present = presence.find_all(forum.serving());
    let (full, others): (Vec<_>, Vec<_>) = present.iter().partition(|(_, at)| is_full(at));
    if full.is_empty() {
        return false;
    }
    let is_anchor = |peer| state.peer(peer).is_some_and(|peer| peer.is_anchor());
    let must_stay = state.is_confined(forum) && full.iter().any(|(peer, _)| is_anchor(*peer));
    let patience = policy.patience(state);
    let others = others.iter().filter_map(|(peer, _)| state.peer(*peer));
    must_stay || !are_enough(others.filter(|peer| patience.is_proven(peer)))
}
