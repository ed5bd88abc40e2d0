//! Decides between the copies of a forum by the fingerprints of its messages, where no confirmed copy is left to compare them with.

use std::collections::{BTreeMap, BTreeSet};

use loop_proto::{
    ids::{ForumId, PeerId},
    time::millis,
};
use loop_raft_store::machine::{HubState, Replica};

use super::context::LeaderContext;
use crate::integrity::Checker;

/// The other serving copies, if none of the `witnesses` is confirmed: then any digest may be a liar's.
pub(super) fn rivals(
    state: &HubState,
    forum: ForumId,
    peer: PeerId,
    witnesses: &BTreeSet<PeerId>,
) -> Vec<PeerId> {
    let replicas = state.forum(forum).map(|forum| forum.replicas.as_slice()).unwrap_or_default();
    if replicas.iter().any(|other| other.confirmed_at.is_some() && witnesses.contains(&other.peer)) {
        return Vec::new();
    }
    let is_rival =
        |other: &&Replica| other.is_serving() && other.confirmed_at.is_none() && other.peer != peer;
    replicas
        .iter()
        .filter(is_rival)
        .map(|other| other.peer)
        .filter(|other| !state.is_removed(*other))
        .collect()
}

/// The copies to confirm. Those without errors are confirmed together: else one of them could get the others removed with a false digest.
pub(super) async fn arbitrate(
    cx: &LeaderContext,
    forum: ForumId,
    peer: PeerId,
    rivals: Vec<PeerId>,
) -> Vec<PeerId> {
    let is_checkable = cx.log.read(|state| state.known_messages(forum).is_some());
    let (mut checker, mut errors) = (Checker::new(&cx.log, &cx.mesh, forum), BTreeMap::new());
    for copy in std::iter::once(peer).chain(rivals) {
        let wrong = if is_checkable {
            checker.inspect(copy).await.ok().map(|report| report.wrong as usize)
        } else {
            Some(0)
        };
        errors.insert(copy, wrong);
    }
    // One that is connected and slow may be the honest one. One that never answers is removed in its own turn.
    let may_return = |copy: PeerId| !cx.log.read(|state| is_past_fixed_grace(state, copy, cx));
    let best = best_copies(peer, &errors, is_checkable, may_return);
    tracing::info!(%forum, ?errors, ?best, "no confirmed copy is left, so fingerprints decide between the others");
    best
}

/// Whether a peer has been away for longer than `--peer-grace-s`. Its habits do not count here, because they could leave the
/// forum without a confirmed copy for a day.
fn is_past_fixed_grace(state: &HubState, peer: PeerId, cx: &LeaderContext) -> bool {
    let away_ms = state.peer(peer).and_then(|peer| peer.attendance.away_ms(state.elapsed_time()));
    away_ms.is_some_and(|away_ms| away_ms > millis(cx.config.peer_grace))
}

/// Which copies are confirmed, by their numbers of errors; `None`: a copy could not be read. One with errors is confirmed only if it is
/// `peer`'s, and no other is better or may still return. Without fingerprints every copy looks right, and `peer`'s alone is taken.
fn best_copies(
    peer: PeerId,
    errors: &BTreeMap<PeerId, Option<usize>>,
    is_checkable: bool,
    may_return: impl Fn(PeerId) -> bool,
) -> Vec<PeerId> {
    let flawless = errors.iter().filter(|(_, errors)| **errors == Some(0)).map(|(copy, _)| *copy);
    let flawless: Vec<PeerId> = flawless.filter(|copy| is_checkable || *copy == peer).collect();
    let is_best = |own: usize| {
        errors.iter().all(|(copy, errors)| errors.map_or_else(|| !may_return(*copy), |errors| errors >= own))
    };
    match errors.get(&peer) {
        Some(Some(own)) if flawless.is_empty() && is_best(*own) => vec![peer],
        _ => flawless,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Peer 1 has reported its digest first.
    fn best(errors: [Option<usize>; 3], is_checkable: bool, may_return: bool) -> Vec<u32> {
        let errors = (1..).filter_map(PeerId::new).zip(errors).collect();
        let best = best_copies(PeerId::new(1).unwrap(), &errors, is_checkable, |_| may_return);
        best.into_iter().map(PeerId::get).collect()
    }

    #[test]
    fn flawless_copies_win_whoever_reports_first() {
        assert_eq!(best([Some(1), Some(0), Some(0)], true, false), [2, 3]);
        assert_eq!(best([None, Some(0), Some(4)], true, true), [2]);
        assert_eq!(best([Some(0), None, Some(0)], true, true), [1, 3]);
    }

    #[test]
    fn flawed_copy_wins_only_when_no_better_one_can_come() {
        assert_eq!(best([Some(2), Some(3), None], true, false), [1]);
        assert_eq!(best([Some(2), Some(3), None], true, true), [0; 0]);
        assert_eq!(best([Some(2), Some(1), Some(3)], true, false), [0; 0]);
        assert_eq!(best([None, None, None], true, false), [0; 0]);
    }

    #[test]
    fn without_fingerprints_the_reporting_copy_wins_alone() {
        assert_eq!(best([Some(0), Some(0), Some(0)], false, false), [1]);
    }
}
