//! Changes to what is known of the archive, and the replicas of a server that was recovered from it.

use loop_proto::{
    ids::PeerId,
    v1::{self, JoinCodeState, archive_step::Step},
};

use super::{
    super::{
        archive::entry, evolve::Change, forum::Forum, invitations::InvitationStatus, replica::ReplicaState,
        state::HubState,
    },
    decision::{Decided, Decision, next_record},
    join_codes::not_good,
    replica_set::ReplicaSetChange,
    secrets,
};

pub(super) fn decide(state: &HubState, step: Step) -> Decided {
    let mut archive = state.archive().clone();
    match step {
        Step::KeyId(key_id) => archive.key_id = key_id,
        Step::Copies(v1::ArchiveCopies { copies }) => archive.copies = copies,
        Step::OnlyCode(number) => {
            let code = state.join_codes.get(number).ok_or_else(|| not_good(JoinCodeState::Unspecified))?;
            if !code.peers.is_empty() {
                return Err(not_good(JoinCodeState::Used));
            }
            archive.only_codes.retain(|other| *other != number && state.join_codes.get(*other).is_some());
            archive.only_codes.push(number);
        }
    }
    let former_keys = secrets::after_archive_change(state, &archive);
    Ok(Decision::done(former_keys.into_iter().chain([Change::SiteEntryStored(entry(archive))]).collect()))
}

/// Notes whether a new peer is archive-only. It may have got the id of one that was.
pub(super) fn admit(state: &HubState, peer: PeerId, is_archive_only: bool) -> Option<Change> {
    (state.is_archive_only(peer) != is_archive_only).then(|| {
        let mut archive = state.archive().clone();
        archive.only_peers.retain(|other| *other != peer.get());
        archive.only_peers.extend(is_archive_only.then_some(peer.get()));
        Change::SiteEntryStored(entry(archive))
    })
}

/// Takes a forum off the `lost` anchors, and gives it to the new `anchor` if that has its rows. If nobody is left who serves it, the
/// anchor does, with a gap.
pub(in super::super) fn rehome(
    state: &HubState,
    forum: &Forum,
    anchor: PeerId,
    lost: &[PeerId],
    has_rows: bool,
) -> Result<Vec<Change>, v1::Rejection> {
    let (id, mut next) = (next_record(state, 0)?, ReplicaSetChange::of(state, forum));
    let survivor = forum.serving().find(|peer| !lost.contains(peer));
    let keeps_anchor = has_rows || survivor.is_none();
    if has_rows {
        next.lead(anchor)?;
        next.set(anchor, ReplicaState::Serving { since: next.epoch() });
        next.confirm(anchor);
    } else if let Some(survivor) = survivor {
        next.lead(survivor)?;
    } else {
        next.open_gap(id, anchor)?;
    }
    for peer in lost.iter().filter(|peer| !(keeps_anchor && **peer == anchor)) {
        next.remove(*peer);
    }
    Ok(next.recorded(id).1)
}

/// Ends the forum's open invitations.
pub(in super::super) fn end_invitations(
    state: &HubState,
    forum: &Forum,
) -> Result<Vec<Change>, v1::Rejection> {
    let (id, mut next) = (next_record(state, 0)?, ReplicaSetChange::of(state, forum));
    for invitation in forum.joining().filter_map(|joining| state.invitation(joining.invitation)) {
        next.end(id, invitation, InvitationStatus::Timeout, v1::RejectReason::Unspecified);
    }
    Ok(next.recorded(id).1)
}
