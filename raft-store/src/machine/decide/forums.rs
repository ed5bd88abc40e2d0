//! Opening a forum, moving its primary, its settings and marks.

use std::sync::Arc;

use loop_atomjump::new_rows;
use loop_proto::{
    ids::{ForumEpoch, ForumId, PeerId, RequestId},
    sites::Scope,
    v1::{self, RejectionCode, fact::Kind as FactKind, outcome::Kind},
};

use super::{
    super::{
        claims::Claim,
        command::OpenForum,
        evolve::Change,
        forum::Forum,
        level,
        occupancy::Occupancy,
        peers::PeerState,
        proposals::ProposalOutcome,
        record::{Assignment, FactsBody, Record, RecordBody},
        replica::ReplicaState,
        sites::{Entry, Kind as EntryKind, Value},
        state::HubState,
    },
    closing::make_room,
    decision::{
        Decided, Decision, check_room_for_work, exhausted, full, known_forum, next_record, not_taking,
        other_command, present_peer, rejection, untrusted,
    },
    replica_set::ReplicaSetChange,
};

pub(super) fn open_forum(state: &HubState, command: &OpenForum) -> Decided {
    if let Some(forum) = state.forums.by_key(command.key).and_then(|id| state.forum(id)) {
        return Ok(Decision::unchanged(forum_opened(forum.id, &forum.assignment(), true)));
    }
    check_replicas(state, &command.replicas)?;
    check_room_for_work(state)?;
    let confinement = confine(state, command)?;
    let mut changes = make_room(state)?;
    let Some(id) = u32::try_from(state.forums.next_id()).ok().and_then(ForumId::new) else {
        return Err(exhausted());
    };
    let epoch = ForumEpoch(1);
    let (primary, replicas) = (command.replicas[0], command.replicas.clone());
    let assignment = Assignment {
        epoch,
        primary,
        replicas,
        joining: Vec::new(),
        draining: Vec::new(),
        unconfirmed: Vec::new(),
        outdated: Vec::new(),
    };
    let answer = forum_opened(id, &assignment, false);
    let occupancy = Occupancy::of_new_forum(state.elapsed_time());
    let mut forum = Forum::new(id, command.key, &assignment, state.now, occupancy);
    forum.access.is_writable = state.level >= level::PREVIEW_1;
    forum.access.claim = if command.is_claimable { Claim::Open } else { Claim::Closed };
    forum.occupancy.subscribers = (state.level >= level::RELEASE_0_4).then(Default::default);
    let row = new_rows::new_forum(id, command.key, &command.title, command.decays_at_s, state.now);
    // Whoever reads the stream learns first who holds the forum.
    let bodies = [
        RecordBody::Assignment(assignment),
        RecordBody::Facts(FactsBody::of_hubs(epoch, [FactKind::ForumStored(row)])),
    ];
    let ahead = changes.iter().filter(|change| matches!(change, Change::ForumClosed(..))).count() as u64;
    changes.push(Change::ForumOpened(forum));
    changes.extend(confinement);
    for (ahead, body) in (ahead..).zip(bodies) {
        let record = Record::new(next_record(state, ahead)?, state.now, Some(id), body);
        changes.push(Change::RecordAppended(record));
    }
    Ok(Decision { answer, changes })
}

/// A new forum is confined from its first moment, so that no volunteer gets it in between: it joins a confined site at once. The first
/// forum of a group also settles whether passwords confine.
fn confine(state: &HubState, command: &OpenForum) -> Result<Vec<Change>, v1::Rejection> {
    let (own, mut entries) = (Scope::of_forum(command.key), Vec::new());
    let is_confined = |scope| state.sites.confinement(scope).is_some_and(|record| record.confined);
    if command.confinement.confined {
        let record =
            state.sites.confinement(own).map_or(command.confinement, |here| here.or(command.confinement));
        entries.push(Entry::of(own, Value::Confinement(record)));
    }
    if let Some((site, name)) =
        command.site.clone().filter(|(site, _)| state.sites.site(*site).is_some() && is_confined(*site))
    {
        let entry =
            Entry::new(site, own.0, Value::Forum(Box::new(v1::SiteForum { name, ..Default::default() })));
        if !state.has_room_in(site, EntryKind::Forum, entry.bytes()) {
            return Err(full(EntryKind::Forum.limits().0));
        }
        entries.push(entry);
    }
    let other = command.replicas.iter().find(|peer| !state.is_trusted(**peer));
    if let Some(peer) = other.filter(|_| !entries.is_empty() || is_confined(own)) {
        return Err(untrusted(*peer));
    }
    if state.sites.confinement(Scope::GROUP).is_none() && state.passwords_confine() {
        let record = v1::ConfinementRecord { confined: true, ..Default::default() };
        entries.push(Entry::of(Scope::GROUP, Value::Confinement(record)));
    }
    Ok(entries.into_iter().map(|entry| Change::SiteEntryStored(Arc::new(entry))).collect())
}

fn check_replicas(state: &HubState, replicas: &[PeerId]) -> Result<(), v1::Rejection> {
    let (held, max) = (replicas.len() as u64, state.bounds.replicas_max);
    if held == 0 || held > max {
        return Err(rejection(RejectionCode::BadReplicas, held, max));
    }
    for (at, id) in replicas.iter().enumerate() {
        let peer = state.peer(*id).filter(|_| !replicas[..at].contains(id));
        let peer = peer.ok_or_else(|| rejection(RejectionCode::BadReplicas, id.get().into(), 0))?;
        if peer.state != PeerState::Active {
            return Err(not_taking(peer));
        }
    }
    Ok(())
}

/// To a serving replica, or to a replaced one, which follows the stream and so can serve again.
pub(super) fn move_primary(
    state: &HubState,
    proposal: RequestId,
    forum: ForumId,
    to: PeerId,
    expected_epoch: ForumEpoch,
) -> Decided {
    match state.receipts.proposal(proposal) {
        Some(ProposalOutcome::Move { forum: of, epoch }) if of == forum => {
            return Ok(Decision::unchanged(moved(epoch)));
        }
        Some(_) => return Err(other_command()),
        None => {}
    }
    let forum = known_forum(state, forum)?;
    present_peer(state, to)?;
    if expected_epoch != forum.epoch {
        return Err(rejection(RejectionCode::StaleEpoch, expected_epoch.0, forum.epoch.0));
    }
    let held = u64::from(to.get());
    let replica = forum.replica(to).filter(|replica| replica.is_serving() || replica.is_replaced());
    let replica = replica.ok_or_else(|| rejection(RejectionCode::NotAReplica, held, 0))?;
    // Also to the present primary: a new epoch refuses what that peer answered before it was restarted.
    let mut next = ReplicaSetChange::of(state, forum);
    next.lead(to)?;
    if replica.is_replaced() {
        next.set(to, ReplicaState::Serving { since: next.epoch() });
    }
    let epoch = next.epoch();
    let (_, mut changes) = next.recorded(next_record(state, 0)?);
    changes.push(Change::ProposalMade { proposal, made: ProposalOutcome::Move { forum: forum.id, epoch } });
    Ok(Decision { answer: moved(epoch), changes })
}

pub(super) fn set_forum_replicas(state: &HubState, forum: ForumId, replicas: u32) -> Decided {
    let forum = known_forum(state, forum)?;
    if u64::from(replicas) > state.bounds.replicas_max {
        return Err(rejection(RejectionCode::BadReplicas, replicas.into(), state.bounds.replicas_max));
    }
    let wanted = (replicas > 0).then_some(replicas);
    let mut decision = Decision::done(Vec::new());
    if forum.replicas_wanted != wanted {
        decision.changes.push(Change::ReplicasWanted { forum: forum.id, wanted });
    }
    Ok(decision)
}

pub(super) fn audit_forum(state: &HubState, proposal: RequestId, forum: ForumId) -> Decided {
    match state.receipts.proposal(proposal) {
        Some(ProposalOutcome::Audited { forum: of, record }) if of == forum => {
            return Ok(Decision::unchanged(forum_audited(record)));
        }
        Some(_) => return Err(other_command()),
        None => {}
    }
    let forum = known_forum(state, forum)?.id;
    check_room_for_work(state)?;
    let id = next_record(state, 0)?;
    let record = Record::new(id, state.now, Some(forum), RecordBody::Audit);
    let made = ProposalOutcome::Audited { forum, record: id.get() };
    let changes = vec![Change::RecordAppended(record), Change::ProposalMade { proposal, made }];
    Ok(Decision { answer: forum_audited(id.get()), changes })
}

fn forum_opened(id: ForumId, assignment: &Assignment, existed: bool) -> Kind {
    Kind::ForumOpened(v1::ForumOpened { forum_id: id.get(), assignment: Some(assignment.into()), existed })
}

fn moved(epoch: ForumEpoch) -> Kind {
    Kind::PrimaryMoved(v1::PrimaryMoved { epoch: epoch.0 })
}

fn forum_audited(record_id: u64) -> Kind {
    Kind::ForumAudited(v1::ForumAudited { record_id })
}
