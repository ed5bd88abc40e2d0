//! What would be out of reach without some peers: for a volunteer who wants to switch off, and for an operator whose peers are about
//! to pause.

use std::collections::{BTreeMap, BTreeSet};

use loop_hub_consensus::log::AgreedLog;
use loop_proto::{
    ids::PeerId,
    problems::Kind,
    v1::{self, ArchiveCondition},
};
use loop_raft_store::machine::{ContentFile, Forum, HubState};

use super::{
    file_loss::Survivors,
    liveness::live,
    loss::{Loss, Protection, Unarchived},
};
use crate::mesh::presence::Presence;

/// Peers that one message names.
const NAMED_MAX: usize = 3;

/// Counts what only the peers in `without` can give. `cursors` has the connected ones. The returned function makes the count, and needs
/// no lock on the state: a peer may have millions of files. If a recovery depends on these peers, the function also returns the protection
/// that would be left.
pub(crate) fn dependents(
    state: &HubState,
    mut cursors: BTreeMap<PeerId, u64>,
    without: BTreeSet<PeerId>,
    beside_hubs: BTreeSet<PeerId>,
) -> impl FnOnce() -> (v1::Dependents, Option<Protection>) + use<> {
    cursors.retain(|peer, _| !without.contains(peer) && !state.is_removed(*peer));
    let files = Survivors::new(state, cursors.keys().copied().collect(), 1).loss_of(state, without.clone());
    let protection =
        state.has_archive().then(|| protection_without(state, cursors.clone(), without.clone(), beside_hubs));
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
        let protection = protection.and_then(|calculate| calculate());
        let sole = v1::Dependents {
            forums: forums.len() as u64,
            files: files().unreachable,
            archive: protection.is_some(),
        };
        (sole, protection)
    }
}

/// Gathers the facts for [`Loss::left_without`]. `others` has the cursors of the peers that stay connected.
fn protection_without(
    state: &HubState,
    others: BTreeMap<PeerId, u64>,
    without: BTreeSet<PeerId>,
    beside_hubs: BTreeSet<PeerId>,
) -> impl FnOnce() -> Option<Protection> + use<> {
    let published = state.manifest().clone();
    let images = state.uploads().clone();
    let state = state.holders_only();
    move || {
        let connected: BTreeSet<PeerId> = others.keys().copied().collect();
        let mut forums = Unarchived::default();
        let mut files = Unarchived::default();
        let mut count_forum = |forum: &Forum| {
            let has_live_copy = live(forum, |other| others.get(&other).copied()).next().is_some();
            forums.count_forum(&state, forum, has_live_copy);
        };
        let mut count_file = |file: &ContentFile| files.count_file(&state, file, &connected);

        // Only what these peers hold can depend on them, and an archive-only peer holds everything.
        for &peer in &without {
            if state.is_archive_only(peer) {
                state.forums().for_each(&mut count_forum);
                published.after("").for_each(|(_, file)| count_file(file));
                images.after(None).flat_map(|(_, image)| image.files()).for_each(&mut count_file);
            } else {
                state.forums_of(peer).for_each(&mut count_forum);
                published.held_by(peer).for_each(&mut count_file);
                images.held_by(peer).for_each(&mut count_file);
            }
        }

        let mut loss = Loss { beside_hubs, ..Loss::new(&state, forums, files) };
        for copy in &mut loss.copies {
            if !PeerId::new(copy.peer_id).is_some_and(|peer| connected.contains(&peer)) {
                copy.set_condition(ArchiveCondition::Away);
            }
        }
        loss.left_without(&without)
    }
}

/// Adds notes about peers at or near their monthly limit of traffic. Returns a problem if their pause would take something away.
pub fn traffic_limits(notes: &mut Vec<String>, log: &AgreedLog, presence: &Presence) -> Option<v1::Problem> {
    let cursors = presence.cursors();
    let now_ms = log.now().0;
    let limited = log.read(|state| presence.near_traffic_limit(state, now_ms));
    let (here, away): (BTreeSet<PeerId>, BTreeSet<PeerId>) =
        limited.into_iter().partition(|peer| cursors.contains_key(peer));
    if !away.is_empty() {
        notes.push(format!(
            "away at or near the monthly limit of traffic (loop-peer --max-traffic): {}. A peer that has reached it returns next month",
            names(&away)
        ));
    }
    if here.is_empty() {
        return None;
    }

    let warning =
        format!("{} will soon pause at the monthly limit of traffic (loop-peer --max-traffic)", names(&here));
    let subject = names(&here);
    let beside_hubs = log.read(|state| presence.peers_beside_hubs(state));
    let (sole, _) = log.read(|state| dependents(state, cursors, here, beside_hubs))();
    if sole == v1::Dependents::default() {
        notes.push(format!("{warning}; other peers have all that is there"));
        return None;
    }
    let archive = if sole.archive { ", and data that a recovery from the archive needs" } else { "" };
    let text = format!(
        "{warning}, with the only reachable copies of {} forums and {} files{archive}: add or start a peer, or ask the volunteer to raise \
         the limit",
        sole.forums, sole.files
    );
    Some(Kind::PeerTrafficLimit.problem(text).about(subject))
}

fn names(peers: &BTreeSet<PeerId>) -> String {
    let named: Vec<String> = peers.iter().take(NAMED_MAX).map(PeerId::to_string).collect();
    let others = if peers.len() > NAMED_MAX { " and others" } else { "" };
    format!("{}{others}", named.join(", "))
}
