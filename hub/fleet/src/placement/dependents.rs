//! What would be out of reach without some peers: for a volunteer who wants to switch off, and for an operator whose peers are about
//! to pause.

use std::collections::{BTreeMap, BTreeSet};

use loop_hub_consensus::log::AgreedLog;
use loop_proto::{
    ids::PeerId,
    v1::{self, ArchiveCondition},
};
use loop_raft_store::machine::{Forum, HubState};

use super::{file_loss::Survivors, liveness::live};
use crate::mesh::presence::Presence;

/// Peers that one message names.
const NAMED_MAX: usize = 3;

/// Counts what only the peers in `without` can give. `cursors` has the connected ones. The returned function makes the count, and needs
/// no lock on the state: a peer may have millions of files.
pub(crate) fn dependents(
    state: &HubState,
    mut cursors: BTreeMap<PeerId, u64>,
    without: BTreeSet<PeerId>,
) -> impl FnOnce() -> v1::Dependents + use<> {
    cursors.retain(|peer, _| !without.contains(peer) && !state.is_removed(*peer));
    let files = Survivors::new(state, cursors.keys().copied().collect(), 1).loss_of(state, without.clone());
    let state = state.holders_only();
    move || {
        let is_needed = |forum: &Forum, peer| {
            let has_copy = forum.replica(peer).is_some_and(|replica| replica.joining().is_none());
            // A donor has messages that the serving copies lack.
            let is_served = live(forum, |other| cursors.get(&other).copied()).next().is_some();
            has_copy && (!is_served || forum.donor(peer).is_some())
        };

        let mut forums = BTreeSet::new();
        for &peer in &without {
            forums.extend(state.forums_of(peer).filter(|forum| is_needed(forum, peer)).map(|forum| forum.id));
        }
        let archive = state.has_archive() && is_last_archive(&state.archive().copies, &without, &cursors);
        v1::Dependents { forums: forums.len() as u64, files: files().unreachable, archive }
    }
}

/// Whether one of these peers has a usable copy of the archive, and none of the `others` has a current one.
fn is_last_archive(
    copies: &[v1::ArchiveCopy],
    peers: &BTreeSet<PeerId>,
    others: &BTreeMap<PeerId, u64>,
) -> bool {
    let usable = || {
        copies
            .iter()
            .filter(|copy| copy.at_ms > 0)
            .filter_map(|copy| Some((PeerId::new(copy.peer_id)?, copy)))
    };
    usable().any(|(peer, _)| peers.contains(&peer))
        && !usable()
            .any(|(peer, copy)| others.contains_key(&peer) && copy.condition() == ArchiveCondition::Current)
}

/// Tells the operator of peers at or near their monthly limit of traffic. It is a problem if their pause would take something away.
pub fn add_traffic_limits(report: &mut v1::HealthReport, log: &AgreedLog, presence: &Presence) {
    let (cursors, limited) = (presence.cursors(), presence.near_traffic_limit(log.now().0));
    let (here, away): (BTreeSet<PeerId>, BTreeSet<PeerId>) =
        limited.into_iter().partition(|peer| cursors.contains_key(peer));
    if !away.is_empty() {
        report.notes.push(format!(
            "away at or near the monthly limit of traffic (loop-peer --max-traffic): {}. A peer that has reached it returns next month",
            names(&away)
        ));
    }
    if here.is_empty() {
        return;
    }

    let warning =
        format!("{} will soon pause at the monthly limit of traffic (loop-peer --max-traffic)", names(&here));
    let sole = log.read(|state| dependents(state, cursors, here))();
    if sole == v1::Dependents::default() {
        return report.notes.push(format!("{warning}; other peers have all that is there"));
    }
    let archive = if sole.archive { ", and the only current archive" } else { "" };
    report.problems.push(format!(
        "{warning}, with the only reachable copies of {} forums and {} files{archive}: add or start a peer, or ask the volunteer to raise \
         the limit",
        sole.forums, sole.files
    ));
    report.not_urgent += 1;
}

fn names(peers: &BTreeSet<PeerId>) -> String {
    let named: Vec<String> = peers.iter().take(NAMED_MAX).map(PeerId::to_string).collect();
    let others = if peers.len() > NAMED_MAX { " and others" } else { "" };
    format!("{}{others}", named.join(", "))
}

#[cfg(test)]
mod tests {
    use ArchiveCondition::{Behind, Current, Spare, Starting};

    use super::{super::balance::world::peer, *};

    #[test]
    fn the_archive_depends_on_a_peer_until_a_connected_one_has_a_current_copy() {
        for (own, other, is_connected, is_last) in [
            (Current, Current, true, false),
            (Current, Current, false, true),
            (Current, Behind, true, true),
            (Spare, Starting, true, true),
            (Starting, Behind, true, false),
        ] {
            let copy = |peer_id, condition: ArchiveCondition| v1::ArchiveCopy {
                peer_id,
                condition: condition.into(),
                at_ms: u64::from(condition != Starting),
                ..Default::default()
            };
            let others = is_connected.then_some((peer(2), 0)).into_iter().collect();
            let found = is_last_archive(&[copy(1, own), copy(2, other)], &[peer(1)].into(), &others);
            assert_eq!(found, is_last, "{own:?} beside {other:?}");
        }
    }
}
