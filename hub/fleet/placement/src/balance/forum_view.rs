//! One forum as a plan works on it: its copies by their peers' positions, what is under way taken as done.

use loop_proto::{
    breakage::Bug,
    ids::{ForumEpoch, ForumId, PeerId, TaskId},
};
use loop_raft_store::machine::{Donor, Forum, HubState, JoinStage, Replica, ReplicaState};

use super::{load::Load, policy::Policy};
use crate::{balance::ForumRate, liveness, space::anchors_among};

/// A task costs a replica that only applies what came of it this share of what it costs the primary.
pub(super) const APPLY_SHARE: u64 = 4;

/// One forum.
pub(super) struct ForumView {
    pub id: ForumId,
    pub epoch: ForumEpoch,
    pub primary: usize,
    pub serving: Vec<usize>,
    /// Of those that serve, whose copies are complete and whose peers are connected.
    pub live: Vec<usize>,
    /// Of those that serve, whose copies were found equal to another's.
    pub confirmed: Vec<usize>,
    /// Whom those on their way replace.
    pub joining: Vec<(usize, Option<usize>)>,
    /// One of these is connected and has accepted its invitation, so it may have all rows already.
    pub is_arriving: bool,
    pub draining: Vec<DrainingView>,
    pub wanted: usize,
    /// It has a password, so that only some may read it.
    pub is_private: bool,
    /// Only trusted peers may get it.
    pub is_confined: bool,
    /// Its confinement has ended, but untrusted peers get no new copy until its private rows are encrypted.
    pub is_withheld: bool,
    pub rate: ForumRate,
    pub hot: bool,
    pub resting: bool,
    /// A step of this plan concerns it: one at a time.
    pub planned: bool,
}

/// A replica that was replaced, or is outdated, and still follows.
#[derive(Clone, Copy)]
pub(super) struct DrainingView {
    pub peer: usize,
    /// It lacks what was written while its peer was away.
    pub is_outdated: bool,
    /// From which record on, if that is known.
    pub lacks_from: Option<TaskId>,
    /// What it has, if it is kept for what the serving copies lack.
    pub donor: Option<Donor>,
    /// The cut-over's record.
    pub since_record: u64,
    /// How far its successor is or, without one, whoever serves.
    pub passed: u64,
    /// It could serve at once, and its peer is connected.
    pub live: bool,
    pub confirmed: bool,
    /// Its successor was confirmed long enough ago, or is none any more.
    pub is_over: bool,
}

impl DrainingView {
    /// Whether another copy may be written over it.
    pub fn may_be_replaced(&self) -> bool {
        self.is_outdated && self.donor.is_none()
    }
}

impl ForumView {
    /// Whether it cannot be invited, because it has a copy or is on its way to one.
    pub fn holds(&self, peer: usize) -> bool {
        self.serving.contains(&peer)
            || self.draining.iter().any(|draining| draining.peer == peer && !draining.may_be_replaced())
            || self.joining.iter().any(|(target, _)| *target == peer)
    }

    /// Returns how many of its copies belong on anchors.
    pub fn anchors_wanted(&self) -> usize {
        anchors_among(self.wanted)
    }

    pub fn is_replaced(&self, peer: usize) -> bool {
        self.joining.iter().any(|(_, replaces)| *replaces == Some(peer))
    }

    /// Who holds it once everything under way is done.
    pub fn holders(&self) -> impl Iterator<Item = usize> + '_ {
        let serving = self.serving.iter().copied().filter(|peer| !self.is_replaced(*peer));
        serving.chain(self.joining.iter().map(|(target, _)| *target))
    }

    /// What it costs `peer` to hold it, requests per minute.
    pub fn share(&self, peer: usize) -> u64 {
        share(self.rate, self.serving.len(), self.primary == peer)
    }
}

/// What it costs one of `serving` peers to hold a forum, requests per minute.
pub(super) fn share(rate: ForumRate, serving: usize, is_primary: bool) -> u64 {
    let reads = rate.reads_per_minute / (serving.max(1) as u64);
    let tasks = rate.tasks_per_minute;
    reads + if is_primary { tasks } else { tasks / APPLY_SHARE }
}

/// Where a peer is among all: their ids are dense from 1.
pub(super) const fn position(peer: PeerId) -> usize {
    peer.get() as usize - 1
}

/// A forum before this plan changes anything. `cursor` is that of a connected peer; `None`: it is not connected.
pub(super) fn forum_view(
    state: &HubState,
    forum: &Forum,
    load: &Load,
    policy: &Policy,
    wanted: liveness::Wanted,
    cursor: impl Fn(PeerId) -> Option<u64> + Copy,
) -> ForumView {
    let mut view = ForumView {
        id: forum.id,
        epoch: forum.epoch,
        primary: position(forum.primary),
        serving: Vec::with_capacity(forum.replicas.len()),
        live: liveness::live(forum, cursor).map(position).collect(),
        confirmed: Vec::with_capacity(forum.replicas.len()),
        joining: Vec::new(),
        is_arriving: false,
        draining: Vec::new(),
        wanted: wanted.of(state, forum),
        is_private: forum.is_private(),
        is_confined: state.is_confined(forum) && !Bug::ConfinementIgnored.is_on(),
        is_withheld: state.is_withheld_until_encrypted(forum),
        rate: load.forums.get(&forum.id).copied().unwrap_or_default(),
        hot: load.hot.contains(&forum.id),
        resting: load.resting.contains(&forum.id),
        planned: false,
    };
    for replica in &forum.replicas {
        let peer = position(replica.peer);
        match replica.state() {
            ReplicaState::Serving { .. } => {
                view.serving.push(peer);
                view.confirmed.extend(replica.is_confirmed().then_some(peer));
            }
            ReplicaState::Draining { since_record, .. } | ReplicaState::Outdated { since_record } => {
                let successor = serving_successor(forum, replica);
                let is_over = load.kept_enough.contains(&forum.id)
                    || successor.is_none_or(|successor| {
                        let at = successor.confirmed_at.map(|at| at.0.saturating_add(policy.copy_grace_ms));
                        at.is_some_and(|over| over <= state.elapsed_time().0)
                    });
                // A donor whose peer is below the trim point is about to say that it is complete no more.
                let follows = cursor(replica.peer).is_some_and(|cursor| cursor >= state.trimmed_through());
                let donor = forum.donor(replica.peer);
                let may_serve = state.may_serve_again(forum, replica) && (donor.is_none() || follows);
                view.draining.push(DrainingView {
                    peer,
                    is_outdated: replica.is_outdated(),
                    lacks_from: replica.lacks_from,
                    donor,
                    since_record: since_record.get(),
                    passed: passed(forum, successor, cursor),
                    live: may_serve
                        && cursor(replica.peer).is_some_and(|cursor| liveness::is_complete(forum, cursor)),
                    confirmed: replica.confirmed_at.is_some(),
                    is_over,
                });
            }
            ReplicaState::Joining { invitation, stage, .. } => {
                view.is_arriving |= stage != JoinStage::Invited && cursor(replica.peer).is_some();
                let replaces = state.invitation(invitation).and_then(|i| i.replaces);
                view.joining.push((peer, replaces.map(position)));
            }
        }
    }
    view
}

/// The replica that took this one's place, if it still serves.
fn serving_successor<'a>(forum: &'a Forum, replica: &Replica) -> Option<&'a Replica> {
    let ReplicaState::Draining { successor, .. } = replica.state() else { return None };
    forum.replica(successor).filter(|successor| successor.is_serving())
}

/// How far along the log whoever serves in a replaced replica's place is. A successor that is a replica no more was replaced
/// itself: then whoever serves now has to have the cut-over.
fn passed(forum: &Forum, successor: Option<&Replica>, cursor: impl Fn(PeerId) -> Option<u64>) -> u64 {
    let furthest = || forum.serving().filter_map(&cursor).max();
    successor.map_or_else(furthest, |successor| cursor(successor.peer)).unwrap_or(0)
}
