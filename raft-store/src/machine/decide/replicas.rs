//! Steps of a replica that has a copy: it is confirmed, removed, serves again, or has missed records.

use loop_proto::{
    breakage::Bug,
    ids::{ForumId, PeerId, RequestId, TaskId},
    v1::{self, RejectionCode},
};

use super::{
    super::{
        command::RemoveReplica,
        evolve::Change,
        forum::Forum,
        gap::{Donor, Gap},
        level,
        peers::{Peer, PeerState},
        proposals::ProposalOutcome,
        replica::{JoinStage, Replica, ReplicaState},
        state::HubState,
    },
    aside,
    decision::{
        Decided, Decision, known_forum, known_peer, next_record, other_command, present_peer, rejection,
    },
    gaps,
    replica_set::{ReplicaSetChange, is_confirmed_elsewhere, replicas_changed, unchanged},
};

/// Takes a copy away, if enough others are known to be whole and there. A draining one also waits until its successor has
/// the cut-over on disk.
pub(super) fn remove_replica(state: &HubState, command: &RemoveReplica) -> Decided {
    let peer = command.peer;
    let forum = known_forum(state, command.forum)?;
    known_peer(state, peer)?;
    let Some(replica) = forum.replica(peer) else { return Ok(unchanged(forum, 0)) };
    let held = u64::from(peer.get());
    match replica.state() {
        ReplicaState::Joining { stage, .. } => return Err(wrong_stage(held, Some(stage))),
        ReplicaState::Draining { since_record, .. } | ReplicaState::Outdated { since_record }
            if command.passed < since_record.get() =>
        {
            return Err(rejection(RejectionCode::NotCaughtUp, command.passed, since_record.get()));
        }
        ReplicaState::Serving { .. } | ReplicaState::Draining { .. } | ReplicaState::Outdated { .. } => {}
    }
    check_others(state, forum, replica, command.others_min)?;
    // A donor goes only where the forum could get no other copy as long as it stays.
    let has_room = (forum.replicas.len() as u64) < state.bounds.replicas_of_any_role_max();
    if forum.donor(peer).is_some() && has_room {
        return Err(rejection(RejectionCode::LastReplica, held, 0));
    }
    if forum.primary == peer {
        return Err(wrong_stage(held, None));
    }
    let mut next = ReplicaSetChange::of(state, forum);
    next.remove(peer);
    let mut decision = next.decided()?;
    decision.changes.extend(command.differs.then_some(Change::PeerDoubted { peer }));
    Ok(decision)
}

/// Whether the forum can do without this copy: enough others serve with a confirmed one, on peers that are present. Of a copy that
/// nobody counts on, because it was never confirmed and its peer is not there, it is enough that it is not the only one. An outdated one
/// was: it may be all that comes back.
fn check_others(
    state: &HubState,
    forum: &Forum,
    replica: &Replica,
    others_min: u64,
) -> Result<(), v1::Rejection> {
    let present = |peer: PeerId| state.peer(peer).is_some_and(Peer::is_present);
    let others = || forum.replicas.iter().filter(|other| other.peer != replica.peer && other.is_serving());
    let counts = replica.confirmed_at.is_some() || replica.is_outdated() || present(replica.peer);
    let (held, needed) = if counts {
        let confirmed = others().filter(|other| other.is_confirmed() && present(other.peer)).count();
        (confirmed as u64, others_min.max(1))
    } else {
        (others().count() as u64, 1)
    };
    if held < needed && !Bug::LastCopyRemoved.is_on() {
        return Err(rejection(RejectionCode::LastReplica, held, needed));
    }
    Ok(())
}

/// A serving replica's copy was compared. Without a mark in the log nobody else has a copy that counts.
pub(super) fn confirm_replica(
    state: &HubState,
    forum: ForumId,
    peer: PeerId,
    audit: Option<TaskId>,
) -> Decided {
    let forum = known_forum(state, forum)?;
    let held = u64::from(peer.get());
    let replica = forum.replica(peer).filter(|replica| replica.is_serving());
    let replica = replica.ok_or_else(|| rejection(RejectionCode::NotAReplica, held, 0))?;
    if replica.is_confirmed() {
        return Ok(unchanged(forum, 0));
    }
    match audit {
        Some(audit) if audit.get() > forum.newest_record => {
            return Err(rejection(RejectionCode::NotCaughtUp, audit.get(), forum.newest_record));
        }
        None if is_confirmed_elsewhere(state, forum, peer) => return Err(wrong_stage(held, None)),
        Some(_) | None => {}
    }
    let mut next = ReplicaSetChange::of(state, forum);
    next.confirm(peer);
    next.decided()
}

/// A replaced one has followed the stream, so it can serve again at once. An outdated one may where it is the best there is.
pub(super) fn reinstate_replica(state: &HubState, forum: ForumId, peer: PeerId) -> Decided {
    let forum = known_forum(state, forum)?;
    present_peer(state, peer)?;
    let held = u64::from(peer.get());
    let replica = forum.replica(peer).ok_or_else(|| rejection(RejectionCode::NotAReplica, held, 0))?;
    match replica.state() {
        ReplicaState::Serving { .. } => return Ok(unchanged(forum, 0)),
        ReplicaState::Joining { stage, .. } => return Err(wrong_stage(held, Some(stage))),
        ReplicaState::Outdated { .. } if !state.may_serve_again(forum, replica) => {
            return Err(wrong_stage(held, None));
        }
        ReplicaState::Outdated { .. } if notes_gaps(state) => return serve_with_gap(state, forum, peer),
        ReplicaState::Outdated { .. } | ReplicaState::Draining { .. } => {}
    }
    let mut next = ReplicaSetChange::of(state, forum);
    next.set(peer, ReplicaState::Serving { since: next.epoch() });
    next.decided()
}

fn notes_gaps(state: &HubState) -> bool {
    state.level >= level::PREVIEW_1 && !Bug::GapNotNoted.is_on()
}

/// A copy that lacks records, or has lacked them, is the best there is. It gets what is kept aside, which is the last part of these.
fn serve_with_gap(state: &HubState, forum: &Forum, peer: PeerId) -> Decided {
    let id = next_record(state, 0)?;
    let mut next = ReplicaSetChange::of(state, forum);
    next.open_gap(id, peer)?;
    let (assignment, mut changes) = next.recorded(id);
    let is_kept = state.aside.get(forum.id).is_some();
    if is_kept {
        changes.push(aside::said_again(state, forum.id, assignment.epoch, next_record(state, 1)?));
    }
    let next = next_record(state, 1 + u64::from(is_kept))?;
    changes.extend(gaps::unfinished_rows(state, forum, assignment.epoch, next));
    Ok(Decision { answer: replicas_changed(&assignment, id.get()), changes })
}

/// The peer's copy cannot be brought up to date from the log, so it starts as an invited one. Where it cannot now, it is kept as it is:
/// nobody who has more is there, or many others of its copies are invited already. Where no other replica serves, one that it replaced
/// does again. Where all that it lacks from `missing_from` on is kept aside, it gets that and stays what it is. The last one goes on
/// serving, with a gap.
pub(super) fn restart_replica(
    state: &HubState,
    proposal: RequestId,
    forum: ForumId,
    peer: PeerId,
    missing_from: Option<TaskId>,
) -> Decided {
    let forum = known_forum(state, forum)?;
    match state.receipts.proposal(proposal) {
        Some(ProposalOutcome::Restarted { forum: of, record }) if of == forum.id => {
            return Ok(unchanged(forum, record));
        }
        Some(_) => return Err(other_command()),
        None => {}
    }
    present_peer(state, peer)?;
    let held = u64::from(peer.get());
    let replica = forum.replica(peer).ok_or_else(|| rejection(RejectionCode::NotAReplica, held, 0))?;
    if replica.is_outdated() {
        return Ok(missed_again(forum, peer));
    }
    let has_rows = replica.joining().is_none();
    let has_diverged = missing_from.is_some_and(|first| state.recovery_without(first.get() - 1).is_some());
    if has_rows && !has_diverged && missing_from.is_some_and(|first| aside::completes(state, forum, first)) {
        return aside::say_again(state, proposal, forum);
    }
    let mut next = ReplicaSetChange::of(state, forum);
    if replica.is_serving() {
        let replaced = || replaced_heir(state, forum);
        // After a recovery, the copies of those who are still away have most likely diverged as well.
        let is_better = |heir: &PeerId| !has_diverged || state.peer(*heir).is_some_and(Peer::is_present);
        let Some(heir) = heir(state, forum, peer).or_else(replaced).filter(is_better) else {
            return restart_last(state, proposal, forum, peer);
        };
        if forum.primary == peer {
            next.lead(heir)?;
        }
        if forum.replica(heir).is_some_and(|replica| !replica.is_serving()) {
            next.set(heir, ReplicaState::Serving { since: next.epoch() });
        }
    }
    let id = next_record(state, 0)?;
    if !next.keep_as_donor(id, replica) {
        next.begin_anew(id, replica);
    }
    next.lacks(peer, missing_from);
    let (assignment, mut changes) = next.recorded(id);
    let made = ProposalOutcome::Restarted { forum: forum.id, record: id.get() };
    changes.push(Change::ProposalMade { proposal, made });
    Ok(Decision { answer: replicas_changed(&assignment, id.get()), changes })
}

/// An outdated copy has missed more records. If it was a complete donor, it is so no more. If it was asked in vain, it may be another
/// one by now.
fn missed_again(forum: &Forum, peer: PeerId) -> Decision {
    let mut decision = unchanged(forum, 0);
    let is_asked = |gap: &&Gap| forum.donor(peer) == Some(Donor::Complete) || gap.lacks_messages();
    if let Some(gap) = forum.gap.as_deref().filter(is_asked) {
        let mut gap = gap.clone();
        gap.donors.insert(peer, Donor::Partial);
        decision.changes.push(Change::GapSet { forum: forum.id, gap: Some(gap) });
    }
    decision
}

/// The only copy that can serve has missed records.
fn restart_last(state: &HubState, proposal: RequestId, forum: &Forum, peer: PeerId) -> Decided {
    if notes_gaps(state) {
        let mut decision = serve_with_gap(state, forum, peer)?;
        let made = ProposalOutcome::Restarted { forum: forum.id, record: next_record(state, 0)?.get() };
        decision.changes.push(Change::ProposalMade { proposal, made });
        return Ok(decision);
    }
    match state.aside.get(forum.id) {
        Some(_) => aside::say_again(state, proposal, forum),
        None => Err(rejection(RejectionCode::LastReplica, peer.get().into(), 0)),
    }
}

/// The same decision, which takes note of whether the peer's version knows outdated copies.
pub(super) fn with_version(
    state: &HubState,
    peer: PeerId,
    keeps_outdated: bool,
    mut restarted: Decision,
) -> Decision {
    let is_new = state.peer(peer).is_some_and(|peer| peer.keeps_outdated != keeps_outdated);
    let noted = state.level >= level::PREVIEW_1 && is_new;
    restarted.changes.extend(noted.then_some(Change::OutdatedKept { peer, is_so: keeps_outdated }));
    restarted
}

/// Who serves when `peer` does not: the first other replica, one with a confirmed copy on an active peer that is there, if there
/// is one. A removed peer's replica is as good as lost.
fn heir(state: &HubState, forum: &Forum, peer: PeerId) -> Option<PeerId> {
    let others = forum.serving().filter(|other| *other != peer).filter_map(|other| state.peer(other));
    let present = others.filter(|other| other.state != PeerState::Removed);
    let unconfirmed = |peer: &Peer| forum.replica(peer.id).is_none_or(|replica| !replica.is_confirmed());
    let away = |peer: &Peer| state.level >= level::PREVIEW_1 && !peer.attendance.connected;
    present
        .min_by_key(|other| (unconfirmed(other), away(other), other.state != PeerState::Active))
        .map(|other| other.id)
}

/// Who serves again when nobody else does: a replaced replica that still follows, one with a confirmed copy if there is one.
fn replaced_heir(state: &HubState, forum: &Forum) -> Option<PeerId> {
    let replaced = forum.replicas.iter().filter(|replica| replica.is_replaced());
    let present = replaced.filter(|replica| !state.is_removed(replica.peer));
    present.min_by_key(|replica| replica.confirmed_at.is_none()).map(|replica| replica.peer)
}

/// Not what the replica waits for; `current` is its stage, 0 if it is not joining.
pub(super) fn wrong_stage(held: u64, stage: Option<JoinStage>) -> v1::Rejection {
    let current = stage.map_or(v1::JoinStage::Unspecified, v1::JoinStage::from) as i32;
    rejection(RejectionCode::WrongStage, held, current.unsigned_abs().into())
}
