//! Peers: joining, and what an operator lets them hold.

use std::collections::BTreeSet;

use loop_proto::{
    ids::{HubId, PeerId},
    v1::{self, outcome::Kind},
};

use super::{
    super::{
        attendance::Attendance,
        bounds::RECORDS_PER_COMMAND_MAX,
        command::{RegisterPeer, RenewPeer},
        evolve::Change,
        invitations::InvitationStatus,
        join_codes::CodeStep,
        level,
        peers::{ANCHORS_OWNER, Peer, PeerState},
        state::HubState,
    },
    archive,
    decision::{Decided, Decision, exhausted, full, known_peer, next_record, untrusted},
    join_codes::not_good,
    replica_set::ReplicaSetChange,
};

pub(super) fn register_peer(state: &HubState, command: RegisterPeer) -> Decided {
    let RegisterPeer { name, secret_hash, owner, network, join_code } = command;
    let code = join_code.map(|code| state.join_code(&code, &secret_hash, state.now)).transpose();
    let code = code.map_err(not_good)?;
    let known = state.peer_by_secret_hash(&secret_hash);
    let is_noted = state.level >= level::PREVIEW_1;
    let (owner, by_token) = match (code, known) {
        (Some((_, code)), _) => (code.owner.clone(), None),
        // An operator has said whose it is, and the token does not say otherwise.
        (None, Some(peer)) if is_noted && peer.by_token.is_none() => (peer.owner.clone(), None),
        (None, _) => {
            let first = known.and_then(|peer| peer.by_token).unwrap_or_else(|| state.elapsed_time());
            (owner, is_noted.then_some(first))
        }
    };
    let peer = match known {
        Some(peer) => peer.clone(),
        None => new_peer(state, secret_hash)?,
    };
    let mut peer = Peer { name, owner, by_token, network, ..peer };
    let is_archive_only = code.is_some_and(|(number, _)| state.archive().only_codes.contains(&number));
    let admitted = archive::admit(state, peer.id, is_archive_only).filter(|_| known.is_none());
    if is_archive_only && known.is_none() {
        peer.state = PeerState::Paused;
    }
    let answer = Kind::PeerRegistered(v1::PeerRegistered { peer_id: peer.id.get() });
    let first = code.filter(|(_, code)| !code.peers.contains(&peer.id));
    let used = first.map(|(number, _)| Change::JoinCodeStepped(CodeStep::Used(number, peer.id)));
    let registered = (known != Some(&peer)).then(|| Change::PeerRegistered(peer));
    Ok(Decision { answer, changes: registered.into_iter().chain(used).chain(admitted).collect() })
}

fn new_peer(state: &HubState, secret_hash: [u8; 32]) -> Result<Peer, v1::Rejection> {
    let id = match state.peers.len() as u64 >= state.bounds.peers_max {
        true => free_place(state).ok_or_else(|| full(state.bounds.peers_max))?,
        false => state.peers.next_id().ok_or_else(exhausted)?,
    };
    Ok(Peer::new(id, secret_hash, state.now, Attendance::joined(state.elapsed_time())))
}

/// A hub has one anchor: one that has lost its identity becomes an ordinary peer that is away.
pub(super) fn register_anchor(state: &HubState, hub: HubId, secret_hash: [u8; 32]) -> Decided {
    let known = state.peer_by_secret_hash(&secret_hash);
    let peer = known.cloned().map_or_else(|| new_peer(state, secret_hash), Ok)?;
    let (name, owner) = (format!("anchor-{hub}"), ANCHORS_OWNER.to_owned());
    let peer = Peer { name, owner, by_token: None, anchor_of: Some(hub), ..peer };
    let answer = Kind::PeerRegistered(v1::PeerRegistered { peer_id: peer.id.get() });
    let former = state.peers().filter(|other| other.anchor_of == Some(hub) && other.id != peer.id);
    // Its disk is the operator's still.
    let is_entrusted = state.level >= level::RELEASE_0_2;
    let admitted = archive::admit(state, peer.id, false);
    let mut changed: Vec<Peer> =
        former.map(|other| Peer { anchor_of: None, is_entrusted, ..other.clone() }).collect();
    changed.extend((known != Some(&peer)).then_some(peer));
    Ok(Decision {
        answer,
        changes: changed.into_iter().map(Change::PeerRegistered).chain(admitted).collect(),
    })
}

/// How many of those who are gone are looked at for one that has no file.
const LOOKED_AT_MAX: usize = 16;

/// The place of somebody whom nobody would miss: gone, without a copy or a file. Rather of who was there the least. Whoever came by a join code
/// could not come again, so they keep theirs for as long as the code is known.
fn free_place(state: &HubState) -> Option<PeerId> {
    if state.level < level::PREVIEW_1 {
        return None;
    }
    let now = state.elapsed_time();
    let invited: BTreeSet<PeerId> =
        state.join_codes.iter().flat_map(|(_, code)| &code.peers).copied().collect();
    let is_free = |peer: &&Peer| {
        peer.is_gone(now, state.level)
            && !invited.contains(&peer.id)
            && state.forums_of(peer.id).next().is_none()
    };
    let mut free: Vec<&Peer> = state.peers.iter().filter(is_free).collect();
    free.sort_unstable_by_key(|peer| (peer.attendance.present_ms(now), peer.id));
    let mut free: Vec<PeerId> = free.into_iter().take(LOOKED_AT_MAX).map(|peer| peer.id).collect();
    free.retain(|peer| state.uploads.count_held_by(*peer) == 0);
    for file in state.manifest.files() {
        free.retain(|peer| !file.holders.contains(peer));
        if free.is_empty() {
            return None;
        }
    }
    free.first().copied()
}

/// A peer that loses power at any moment has one of both secrets on its disk: its own is good until it has said that it has the next one.
/// What it has said of another next one comes late, from before it was restarted.
pub(super) fn renew_peer(state: &HubState, command: RenewPeer) -> Decided {
    let RenewPeer { peer, told, next } = command;
    let known = known_peer(state, peer)?;
    let is_taken = next.is_some_and(|next| state.peer_by_secret_hash(&next).is_some());
    let renewed = match (told, next) {
        _ if told != known.next_secret || is_taken => None,
        (_, Some(_)) => Some(Peer { next_secret: next, ..known.clone() }),
        (Some(secret_hash), None) => {
            Some(Peer { secret_hash, next_secret: None, renewed_at: Some(state.now), ..known.clone() })
        }
        (None, None) => None,
    };
    Ok(Decision::done(renewed.map(Change::PeerRegistered).into_iter().collect()))
}

/// How many invitations one command ends at most. Those of a removed peer that are left take no further step; the
/// leader closes them when they are overdue, or the same command again does.
const ENDED_PER_COMMAND_MAX: usize = RECORDS_PER_COMMAND_MAX as usize;

pub(super) fn set_peer_state(state: &HubState, peer: PeerId, to: PeerState) -> Decided {
    let peer = known_peer(state, peer)?;
    let mut changes = Vec::new();
    // Only active peers get forums and files.
    let next = if to == PeerState::Active && state.is_archive_only(peer.id) { PeerState::Paused } else { to };
    if peer.state != next {
        changes.push(Change::PeerStateSet { peer: peer.id, state: next });
    }
    // Its secret is in the right hands still: it has as much time to come as if it had been there just now.
    if to == PeerState::Active && state.has_expired(peer) {
        let noted = |connected| Change::PresenceNoted { peer: peer.id, connected };
        changes.extend([true, false].map(noted));
    }
    if to == PeerState::Removed {
        let open = state.open_invitations_to(peer.id).take(ENDED_PER_COMMAND_MAX);
        // A peer is invited to a forum once at a time, so each of these records is another forum's.
        for (ahead, invitation) in open.enumerate() {
            let Some(forum) = state.forum(invitation.forum) else { continue };
            let id = next_record(state, ahead as u64)?;
            let mut next = ReplicaSetChange::of(state, forum);
            next.end(id, invitation, InvitationStatus::Timeout, v1::RejectReason::Unspecified);
            changes.extend(next.recorded(id).1);
        }
    }
    Ok(Decision::done(changes))
}

/// One that is suspended already has said nothing new: what was under way came with it.
pub(super) fn note_breach(state: &HubState, peer: PeerId, rule: u32) -> Decided {
    known_peer(state, peer)?;
    let mut changes = Vec::new();
    if state.suspended_ms(peer) == 0 {
        changes.push(Change::PeerBreached { peer, rule });
    }
    Ok(Decision::done(changes))
}

/// `owner`: whose it is, if that is said. Asked again, it is as it was.
pub(super) fn trust(state: &HubState, peer: PeerId, owner: Option<String>) -> Decided {
    let known = known_peer(state, peer)?;
    let is_held = known.breach.is_some() || known.doubted_at.is_some();
    let is_news = |owner: &String| known.by_token.is_some() || known.owner != *owner;
    let named = owner.filter(is_news);
    let named = named.map(|owner| Change::PeerRegistered(Peer { owner, by_token: None, ..known.clone() }));
    // What is held against it is forgotten after that: the change before has it still.
    let trusted = is_held.then_some(Change::PeerTrusted { peer });
    Ok(Decision::done(named.into_iter().chain(trusted).collect()))
}

pub(super) fn entrust(state: &HubState, peer: PeerId, is_entrusted: bool) -> Decided {
    if is_entrusted && state.is_archive_only(peer) {
        return Err(untrusted(peer));
    }
    let peer = Peer { is_entrusted, ..known_peer(state, peer)?.clone() };
    Ok(Decision::done(vec![Change::PeerRegistered(peer)]))
}

/// Peers that are not known are left out: a leader cannot have seen them.
pub(super) fn note_presence(state: &HubState, peers: Vec<(PeerId, bool)>) -> Decision {
    let changed = |(id, connected): &(PeerId, bool)| {
        state.peer(*id).is_some_and(|peer| peer.attendance.connected != *connected)
    };
    let changes = peers.into_iter().filter(changed);
    let changes = changes.map(|(peer, connected)| Change::PresenceNoted { peer, connected }).collect();
    Decision::done(changes)
}

pub(super) fn note_facts(state: &HubState, notes: &[v1::PeerNote]) -> Decision {
    let noted = |note: &v1::PeerNote| {
        let known = state.peer(PeerId::new(note.peer_id)?)?;
        Some(Change::PeerRegistered(Peer { facts: note.facts.unwrap_or_default(), ..known.clone() }))
    };
    Decision::done(notes.iter().filter_map(noted).collect())
}
