//! Converts the state of an earlier release when the feature level rises.
//!
//! All hubs do this at the same place in the log, so it cannot happen when a hub opens its data. A new cluster takes the same steps.

use std::sync::Arc;

use loop_proto::{ids::RequestId, sites::Scope, v1};

use super::{
    encryption, erasure, level, owners,
    recent_changes::RecentChanges,
    sign_on,
    sites::{Entry, Value},
    state::HubState,
};

/// Raises the level. The keys of fingerprints and of private messages are drawn from `proposal`, which no peer is ever told.
pub(super) fn raise_level(state: &mut HubState, to: u32, proposal: RequestId) {
    let from = state.level;
    let reaches = |level: u32| from < level && level <= to;

    if reaches(level::PREVIEW_1) {
        state.sessions.make_older(state.skew_ms);
        let now = state.elapsed_time();
        state.forums.keep_locked(now);
        state.fingerprints.begin(proposal.0);
        // Where there is no forum, nothing was said before.
        if !state.forums.is_empty() {
            state.last_said.begin(state.now);
        }
        state.peers.all_came_by_token();
    }
    if reaches(level::PREVIEW_2) {
        state.recent_changes = RecentChanges::after(state.newest());
        // Only a new cluster skips all levels at once. In an upgraded one, the operator enables sites.
        if from == level::FIRST {
            let policy =
                v1::SitePolicy { enabled: true, creators: "accounts".to_owned(), ..Default::default() };
            state.sites.store(Arc::new(Entry::of(Scope::GROUP, Value::Policy(policy))));
        }
        erasure::begin(state);
    }
    if reaches(level::RELEASE_0_4) {
        encryption::begin(state, proposal);
        state.sessions.round_locations();
        state.old_plaintext.has_old_users = state.newest() > 0;
    }
    if reaches(level::RELEASE_2_0) {
        state.is_open_since_upgrade = state.is_open_by_earlier_default();
        owners::forget_guest_owners(state);
        sign_on::begin(state);
    }
    state.level = to;
}
