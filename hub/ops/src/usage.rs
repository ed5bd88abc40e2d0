//! How much is used of the limits that an operator must raise in time.

use loop_net::sizes::ResourceUsage;
use loop_proto::uploads::UPLOADS_MAX;
use loop_raft_store::machine::{HubState, level};

/// From this share of a limit on, status and alerts warn.
const WARN_PERCENT: u64 = 80;

/// Each limit under its name in the metrics, with its name in `hubctl bounds`; `None`: it cannot be raised.
pub fn limits(state: &HubState) -> [(ResourceUsage, Option<&'static str>); 12] {
    let (counts, bounds, ids) = (state.counts(), state.bounds(), state.ids());
    let bound = |what, now: usize, limit, name| (ResourceUsage { what, now: now as u64, limit }, Some(name));
    let id = |what, next: u64, limit| (ResourceUsage { what, now: next.saturating_sub(1), limit }, None);
    [
        bound("forums", counts.forums, bounds.forums_max, "forums"),
        bound("peers", counts.peers, bounds.peers_max, "peers"),
        bound("uploads", counts.uploads, images_max(state), "images"),
        bound("accounts", counts.accounts, bounds.accounts_max, "accounts"),
        bound("known_messages", counts.known_messages, bounds.fingerprints_max, "fingerprints"),
        bound("content_files", counts.content_files, bounds.published_files_max, "published-files"),
        bound("sites", state.sites().all().len(), bounds.sites_max, "sites"),
        bound("sites_bytes", state.sites().bytes() as usize, bounds.sites_bytes_max, "sites-bytes"),
        bound("tombstones", state.tombstones().len(), bounds.tombstones_max, "tombstones"),
        bound("authors", state.authors().len(), bounds.authors_max, "authors"),
        id("message_ids", ids.message, ids.message_max),
        id("user_ids", ids.user, bounds.user_id_max.into()),
    ]
}

/// The limit of shared images at the group's feature level.
pub fn images_max(state: &HubState) -> u64 {
    match state.level() >= level::LASTING_UPLOADS {
        true => state.bounds().images_max,
        false => UPLOADS_MAX as u64,
    }
}

/// A sentence for each limit that is nearly reached.
pub fn warnings(state: &HubState) -> Vec<String> {
    let nearly_full =
        limits(state).into_iter().filter(|(usage, _)| usage.now * 100 >= usage.limit * WARN_PERCENT);
    let warning = |(ResourceUsage { what, now, limit }, bound)| match bound {
        Some(name) => format!(
            "{now} of at most {limit} {name} are in use: `hubctl bounds set {name}=…` raises the limit"
        ),
        None => format!(
            "{now} of {limit} {} are in use, and AtomJump has no larger ones: plan for a new group",
            what.replace('_', " ")
        ),
    };
    nearly_full.map(warning).collect()
}

#[cfg(test)]
mod tests {
    use loop_raft_store::machine::Bounds;

    use super::*;

    #[test]
    fn warns_from_eighty_percent() {
        let with_next = |message_id_first| {
            HubState::new(Bounds { message_id_first, message_id_max: 1000, ..Bounds::STANDARD })
        };
        assert_eq!(warnings(&with_next(800)), [""; 0]);
        assert!(warnings(&with_next(801))[0].starts_with("800 of 1000 message ids"));
    }
}
