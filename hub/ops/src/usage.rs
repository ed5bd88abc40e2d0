//! How much is used of the limits that an operator must raise in time.

use loop_net::sizes::ResourceUsage;
use loop_proto::{
    problems::{Action, Kind},
    v1,
};
use loop_raft_store::machine::HubState;

/// From this share of a limit on, status and alerts warn.
const WARN_PERCENT: u64 = 80;
/// At these quotas, nobody can register, create a site or subscribe. The dry runs of status find the other quotas that refuse visitors.
const REFUSING: [&str; 3] = ["accounts", "sites", "subscribers"];

/// Each limit under its name in the metrics, with its name in `hubctl bounds`; `None`: it cannot be raised.
pub fn limits(state: &HubState) -> [(ResourceUsage, Option<&'static str>); 13] {
    let (counts, bounds, ids) = (state.counts(), state.bounds(), state.ids());
    let bound = |what, now: usize, limit, name| (ResourceUsage { what, now: now as u64, limit }, Some(name));
    let id = |what, next: u64, limit| (ResourceUsage { what, now: next.saturating_sub(1), limit }, None);
    [
        bound("forums", counts.forums, bounds.forums_max, "forums"),
        bound("peers", counts.peers, bounds.peers_max, "peers"),
        bound("uploads", counts.uploads, bounds.images_max, "images"),
        bound("accounts", counts.accounts, bounds.accounts_max, "accounts"),
        bound("known_messages", counts.known_messages, bounds.fingerprints_max, "fingerprints"),
        bound("content_files", counts.content_files, bounds.published_files_max, "published-files"),
        bound("sites", state.sites().all().len(), bounds.sites_max, "sites"),
        bound("sites_bytes", state.sites().bytes() as usize, bounds.sites_bytes_max, "sites-bytes"),
        bound("tombstones", state.tombstones().len(), bounds.tombstones_max, "tombstones"),
        bound("authors", state.authors().len(), bounds.authors_max, "authors"),
        bound("subscribers", state.listed_subscribers(), bounds.subscribers_max, "subscribers"),
        id("message_ids", ids.message, ids.message_max),
        id("user_ids", ids.user, bounds.user_id_max.into()),
    ]
}

/// Returns the problem of a quota at which visitors are refused.
pub fn full_quota(name: &str) -> v1::Problem {
    let effect = match name {
        "accounts" => "nobody can register",
        "sites" => "nobody can create a site",
        "subscribers" => "nobody can subscribe to a forum",
        _ => "visitors are refused",
    };
    let text = format!(
        "the quota {name} is used up, so {effect}: `hubctl bounds show` has its value, and `hubctl bounds set {name}=…` raises it"
    );
    Kind::QuotaFull
        .problem(text)
        .about(name)
        .with_remedy(Action::RaiseQuota, format!("hubctl bounds set {name}=VALUE"))
}

/// Returns a problem for each limit that is nearly reached, unless one of the `known` problems says that it is used up.
pub fn problems(state: &HubState, known: &[v1::Problem]) -> Vec<v1::Problem> {
    let is_known =
        |name: &str| known.iter().any(|problem| problem.is(Kind::QuotaFull) && problem.subject == name);
    let problem = |(ResourceUsage { what, now, limit }, bound)| match bound {
        _ if now * 100 < limit * WARN_PERCENT => None,
        Some(name) if is_known(name) => None,
        Some(name) if now >= limit && REFUSING.contains(&name) => Some(full_quota(name)),
        Some(name) => {
            let text = format!(
                "{now} of at most {limit} {name} are in use: `hubctl bounds set {name}=…` raises the limit"
            );
            Some(Kind::QuotaLow.problem(text).about(name))
        }
        None => {
            let ids = what.replace('_', " ");
            let text = format!(
                "{now} of {limit} {ids} are in use, and AtomJump has no larger ones: plan for a new group"
            );
            Some(Kind::QuotaLow.problem(text).about(what).with_remedy(Action::MoveServer, "hubctl ids"))
        }
    };
    limits(state).into_iter().filter_map(problem).collect()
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
        assert_eq!(problems(&with_next(800), &[]), []);
        assert!(problems(&with_next(801), &[])[0].text.starts_with("800 of 1000 message ids"));
    }
}
