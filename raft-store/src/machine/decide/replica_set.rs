//! A forum's next set of replicas, until it is a record. Never decides whether a step may be taken.

use loop_proto::{
    breakage::Bug,
    ids::{ForumEpoch, PeerId, TaskId},
    v1::{self, outcome::Kind},
};

use super::{
    super::{
        evolve::Change,
        forum::Forum,
        gap::{Donor, Gap},
        invitations::{Cause, Invitation, InvitationStatus},
        level,
        peers::Peer,
        record::{Assignment, Record, RecordBody},
        replica::{JoinStage, Replica, ReplicaState},
        state::HubState,
    },
    decision::{Decided, Decision, exhausted, next_record},
};

/// Copies of one returning peer that are invited at once. The others wait, as they are.
const INVITED_AT_ONCE: usize = 16;

/// What becomes of a forum's replicas, until it is a record.
pub(super) struct ReplicaSetChange<'a> {
    state: &'a HubState,
    forum: &'a Forum,
    epoch: ForumEpoch,
    primary: PeerId,
    replicas: Vec<Replica>,
    invitations: Vec<Invitation>,
    gap: Option<Gap>,
}

impl<'a> ReplicaSetChange<'a> {
    /// The set as it is.
    pub fn of(state: &'a HubState, forum: &'a Forum) -> Self {
        let (epoch, primary, replicas) = (forum.epoch, forum.primary, forum.replicas.clone());
        Self {
            state,
            forum,
            epoch,
            primary,
            replicas,
            invitations: Vec::new(),
            gap: forum.gap.as_deref().cloned(),
        }
    }

    /// The epoch it will have.
    pub fn epoch(&self) -> ForumEpoch {
        self.epoch
    }

    /// Makes `peer` the primary, under a new epoch.
    pub fn lead(&mut self, peer: PeerId) -> Result<(), v1::Rejection> {
        let step = u64::from(!Bug::EpochNotRaised.is_on());
        self.epoch = ForumEpoch(self.epoch.0.checked_add(step).ok_or_else(exhausted)?);
        self.primary = peer;
        Ok(())
    }

    /// Gives a peer a state, its first or another one. A copy that begins is another copy than the one before it, and one that is outdated
    /// is not what the others are.
    pub fn set(&mut self, peer: PeerId, state: ReplicaState) {
        let role = state.encode(peer);
        match self.replicas.iter_mut().find(|replica| replica.peer == peer) {
            Some(replica) => {
                replica.role = role;
                let is_same = replica.is_serving() || replica.is_replaced();
                replica.confirmed_at = replica.confirmed_at.filter(|_| is_same);
                replica.lacks_from = replica.lacks_from.filter(|_| !replica.is_serving());
            }
            None => self.replicas.push(Replica { peer, role, confirmed_at: None, lacks_from: None }),
        }
    }

    /// Takes note that a peer's copy was found equal to another's.
    pub fn confirm(&mut self, peer: PeerId) {
        let now = self.state.elapsed_time();
        if let Some(replica) = self.replicas.iter_mut().find(|replica| replica.peer == peer) {
            replica.confirmed_at = Some(now);
        }
    }

    /// Takes a peer out.
    pub fn remove(&mut self, peer: PeerId) {
        self.replicas.retain(|replica| replica.peer != peer);
        self.replace_nobody(peer);
        if let Some(gap) = &mut self.gap {
            gap.donors.remove(&peer);
        }
    }

    /// From record `id` on only `peer` serves, with a copy that lacks records or is a complete donor's. Every other copy becomes a donor.
    pub fn open_gap(&mut self, id: TaskId, peer: PeerId) -> Result<(), v1::Rejection> {
        self.serve_alone(id, peer)?;
        let before = self.forum.gap.as_deref();
        let is_covered = self.forum.donor(peer) == Some(Donor::Complete);
        let is_complete = |other: PeerId| match before {
            // Complete donors would take turns for ever.
            Some(_) if is_covered => false,
            Some(gap) if !gap.is_covered => self.forum.donor(other) == Some(Donor::Complete),
            Some(gap) => !gap.lacks_messages() && self.forum.is_served_by(other),
            None => self.forum.replica(other).is_some_and(|was| was.confirmed_at.is_some()),
        };
        let others = self.replicas.iter().map(|replica| replica.peer).filter(|other| *other != peer);
        let donor = |other| (other, if is_complete(other) { Donor::Complete } else { Donor::Partial });
        let since = before.map_or(self.state.now, |gap| gap.since);
        self.gap =
            Some(Gap { record: id, since, missing: None, is_covered, donors: others.map(donor).collect() });
        Ok(())
    }

    /// Serving copies must be equal, so all that differ from `peer`'s are outdated, those that were on their way included.
    fn serve_alone(&mut self, id: TaskId, peer: PeerId) -> Result<(), v1::Rejection> {
        if self.primary != peer {
            self.lead(peer)?;
        }
        if !self.forum.is_served_by(peer) {
            self.set(peer, ReplicaState::Serving { since: self.epoch });
        }
        for other in self.forum.replicas.iter().filter(|other| other.peer != peer && !other.is_outdated()) {
            let joining = other.joining();
            let invitation = joining.and_then(|joining| self.state.invitation(joining.invitation));
            if let Some(invitation) = invitation {
                self.end(id, invitation, InvitationStatus::Timeout, v1::RejectReason::Unspecified);
            }
            if joining.is_none_or(|joining| joining.stage == JoinStage::CatchingUp) {
                self.set(other.peer, ReplicaState::Outdated { since_record: id });
            }
        }
        Ok(())
    }

    /// Lets a peer keep what it has of the forum, which is outdated since record `id` and may be all that is left.
    fn put_by(&mut self, id: TaskId, peer: PeerId) {
        self.set(peer, ReplicaState::Outdated { since_record: id });
        self.replace_nobody(peer);
    }

    /// Keeps a copy that has missed records as a donor, if the forum lacks messages: its peer may have come with another disk than before.
    /// Returns whether it does.
    pub fn keep_as_donor(&mut self, id: TaskId, replica: &Replica) -> bool {
        let Some(gap) = self.gap.as_mut().filter(|gap| gap.lacks_messages() && replica.joining().is_none())
        else {
            return false;
        };
        gap.donors.insert(replica.peer, Donor::Partial);
        self.put_by(id, replica.peer);
        true
    }

    /// Takes note from which record on a peer's copy lacks some. What it has lacked before it lacks still.
    pub fn lacks(&mut self, peer: PeerId, from: Option<TaskId>) {
        let replica = self.replicas.iter_mut().find(|replica| replica.peer == peer);
        if let Some(replica) = replica.filter(|_| keeps_outdated(self.state)) {
            replica.lacks_from = replica.lacks_from.or(from);
        }
    }

    /// Who was to replace this peer is one more replica instead.
    fn replace_nobody(&mut self, peer: PeerId) {
        if let Some(successor) = replacing(self.state, self.forum, peer) {
            self.note(Invitation { replaces: None, ..*successor });
        }
    }

    /// Makes `target` a replica by a new invitation, which is the record `id`.
    pub fn invite(
        &mut self,
        id: TaskId,
        source: PeerId,
        target: PeerId,
        replaces: Option<PeerId>,
        cause: Cause,
    ) {
        self.set(target, ReplicaState::Joining { invitation: id, source, stage: JoinStage::Invited });
        self.note(Invitation {
            id,
            forum: self.forum.id,
            source,
            target,
            replaces,
            cause,
            status: InvitationStatus::Waiting,
            reason: v1::RejectReason::Unspecified,
            invited_at: self.state.now,
            changed_at: self.state.now,
            cut_over_at: None,
        });
    }

    /// What has become of an invitation.
    pub fn note(&mut self, invitation: Invitation) {
        self.invitations.push(invitation);
    }

    /// Ends an open invitation without its target, by record `id`. Whoever had an outdated copy before has it again, unless its version
    /// does not know such: that would wait for the other copy for ever.
    pub fn end(
        &mut self,
        id: TaskId,
        invitation: &Invitation,
        status: InvitationStatus,
        reason: v1::RejectReason,
    ) {
        let ended = self.replicas.extract_if(.., |replica| replica.peer == invitation.target).next();
        let is_known = self.state.peer(invitation.target).is_some_and(|peer| peer.keeps_outdated);
        if invitation.cause == Cause::Behind && is_known && keeps_outdated(self.state) {
            self.put_by(id, invitation.target);
            self.lacks(invitation.target, ended.and_then(|replica| replica.lacks_from));
        }
        self.note(Invitation { status, reason, changed_at: self.state.now, ..*invitation });
    }

    /// Has a copy made anew that lacks records which are gone from the log.
    pub fn begin_anew(&mut self, id: TaskId, replica: &Replica) {
        let (state, peer, source) = (self.state, replica.peer, self.primary);
        let (keeps_outdated, may_hold) = (keeps_outdated(state), state.may_hold(peer, self.forum));
        if let ReplicaState::Joining { invitation, .. } = replica.state() {
            let before = state.invitation(invitation);
            if let Some(before) = before {
                self.end(id, before, InvitationStatus::Timeout, v1::RejectReason::Unspecified);
            }
            if !may_hold {
                return;
            }
            // Of one that had nothing before there is nothing to be kept.
            let cause = before.filter(|_| keeps_outdated).map_or(Cause::Behind, |before| before.cause);
            let replaces = before.and_then(|before| before.replaces);
            return self.invite(id, source, peer, replaces, cause);
        }
        let is_awaited = match replica.is_serving() {
            true => replacing(state, self.forum, peer).is_none(),
            // Its rows stay until its peer has those of the others, whom nobody has compared with anything yet.
            false => replica.confirmed_at.is_some() && !is_confirmed_elsewhere(state, self.forum, peer),
        };
        let fits = (state.invitations.open_len() as u64) < state.bounds.invitations_open_max;
        if may_hold && fits && is_awaited && (!keeps_outdated || self.can_be_given(peer)) {
            self.invite(id, source, peer, None, Cause::Behind);
        } else if keeps_outdated {
            self.put_by(id, peer);
        } else {
            self.remove(peer);
        }
    }

    /// Whether somebody is there who serves, and the peer takes one more copy: it puts off what goes beyond that.
    fn can_be_given(&self, peer: PeerId) -> bool {
        let is_there = |other: PeerId| other != peer && self.state.peer(other).is_some_and(Peer::is_present);
        self.state.open_invitations_to(peer).take(INVITED_AT_ONCE).count() < INVITED_AT_ONCE
            && self.forum.serving().any(is_there)
    }

    /// The record `id` that shows the set, and the changes that make it so.
    pub fn recorded(self, id: TaskId) -> (Assignment, Vec<Change>) {
        let assignment = Assignment::of(self.epoch, self.primary, &self.replicas);
        let body = RecordBody::Assignment(assignment.clone());
        let record = Record::new(id, self.state.now, Some(self.forum.id), body);
        let mut changes = vec![Change::Reassigned { record, replicas: self.replicas }];
        changes.extend(self.invitations.into_iter().map(Change::InvitationStored));
        if self.gap.as_ref() != self.forum.gap.as_deref() {
            changes.push(Change::GapSet { forum: self.forum.id, gap: self.gap });
        }
        (assignment, changes)
    }

    /// The decision for this set, under the next record.
    pub fn decided(self) -> Decided {
        let id = next_record(self.state, 0)?;
        let (assignment, changes) = self.recorded(id);
        Ok(Decision { answer: replicas_changed(&assignment, id.get()), changes })
    }
}

/// The open invitation whose target is to take this replica's place.
pub(super) fn replacing<'a>(state: &'a HubState, forum: &'a Forum, peer: PeerId) -> Option<&'a Invitation> {
    let mut invitations = forum.joining().filter_map(|joining| state.invitation(joining.invitation));
    invitations.find(|invitation| invitation.replaces == Some(peer))
}

/// Whether a copy that cannot be brought up to date at once is kept.
fn keeps_outdated(state: &HubState) -> bool {
    state.level >= level::PREVIEW_1 && !Bug::OutdatedLetGo.is_on()
}

/// The answer to a step that was taken before.
pub(super) fn unchanged(forum: &Forum, record_id: u64) -> Decision {
    Decision::unchanged(replicas_changed(&forum.assignment(), record_id))
}

pub(super) fn replicas_changed(assignment: &Assignment, record_id: u64) -> Kind {
    Kind::ReplicasChanged(v1::ReplicasChanged { assignment: Some(assignment.into()), record_id })
}

/// Whether another has a copy that was compared, those apart whose peers are removed.
pub(super) fn is_confirmed_elsewhere(state: &HubState, forum: &Forum, peer: PeerId) -> bool {
    let mut others = forum.replicas.iter().filter(|other| other.peer != peer);
    others.any(|other| other.confirmed_at.is_some() && !state.is_removed(other.peer))
}
