//! Which peers get no copies for a while, because they have declined, left copies unfinished, or been
//! involved in false ones. Follows from the invitations that are still in the state.

use core::net::IpAddr;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use loop_proto::backoff::Backoff;
use loop_proto::{
    ids::{ForumId, HubTime, PeerId, TaskId},
    v1::{InvitationCause, RejectReason},
};
use loop_raft_store::machine::{HubState, Invitation, InvitationStatus, Peer};

use super::{blocked::Obstacle, home::Home, policy::Policy};

/// For how long a peer that said no is not asked again, milliseconds: when it was busy, when it takes nothing.
const BUSY_FOR_MS: u64 = 5_000;
const REFUSES_FOR_MS: u64 = 60_000;
/// For how long a peer is not asked again for the same forum, milliseconds: when it timed out, which may
/// have been the giver's fault; when the peer would not or could not have it.
const TIMED_OUT_FOR_MS: u64 = 60_000;
const FAILED_FOR_MS: u64 = 600_000;
/// A peer that left as many copies in a row unfinished gets none for a while, doubled with each further one that a peer gave who finishes
/// others: elsewhere it may be the giver's fault. What is longer ago than a day does not count.
const UNFINISHED_MAX: usize = 3;
const UNFINISHED_FOR_MS: u64 = 600_000;
const UNFINISHED_WITHIN_MS: u64 = 24 * 3_600_000;
const UNFINISHED_PAUSE: Backoff =
    Backoff::new(Duration::from_millis(UNFINISHED_FOR_MS), Duration::from_millis(UNFINISHED_WITHIN_MS));
/// For how long after a false copy came its taker gets no others, milliseconds, while nobody knows whose fault it was.
const FALSE_FOR_MS: u64 = 3_600_000;
/// For how long it counts against who gave and who took it, milliseconds.
const FALSE_WITHIN_MS: u64 = 24 * 3_600_000;

/// Who said no lately: peers that are not to be asked, and peers not to be asked for one forum.
#[derive(Default)]
pub(super) struct Refusals {
    pub peers: BTreeMap<PeerId, Obstacle>,
    pub pairs: BTreeSet<(ForumId, PeerId)>,
    /// Who has given false copies: others are asked first.
    pub givers: BTreeSet<PeerId>,
}

/// Copies that a peer left unfinished one after the other.
struct Row {
    /// Who was to give each of them.
    givers: Vec<PeerId>,
    ago_ms: u64,
    is_over: bool,
}

impl Refusals {
    /// What is to be heeded now. `refused`: by which invitations false copies came.
    pub fn of(state: &HubState, refused: &BTreeSet<TaskId>, now_ms: u64) -> Self {
        let mut refusals = Self::default();
        // How many copies in a row each peer left unfinished, newest first, and how long ago the last of them was.
        let mut unfinished: BTreeMap<PeerId, Row> = BTreeMap::new();
        let mut able_givers = BTreeSet::new();
        for invitation in state.invitations_newest_first() {
            let age = now_ms.saturating_sub(invitation.changed_at.0);
            let target = invitation.target;
            match (invitation.status, invitation.reason) {
                (InvitationStatus::Rejected, RejectReason::ForumTooLarge | RejectReason::BadCheckpoint)
                    if age < FAILED_FOR_MS =>
                {
                    refusals.pairs.insert((invitation.forum, target));
                }
                (InvitationStatus::Timeout, _) => {
                    if age < TIMED_OUT_FOR_MS {
                        refusals.pairs.insert((invitation.forum, target));
                    }
                    // Whoever comes back gets many at once, and who was to give them may have left.
                    if invitation.cause == InvitationCause::Behind {
                        continue;
                    }
                    let begin = Row { givers: Vec::new(), ago_ms: age, is_over: false };
                    let row = unfinished.entry(target).or_insert(begin);
                    if !row.is_over && age < UNFINISHED_WITHIN_MS {
                        row.givers.push(invitation.source);
                    }
                }
                (InvitationStatus::Completed, _) if refused.contains(&invitation.id) => {
                    if age < FALSE_WITHIN_MS {
                        refusals.givers.insert(invitation.source);
                    }
                    if age < FALSE_FOR_MS && !was_suspended(state, invitation.source) {
                        refusals.peers.entry(target).or_insert(Obstacle::Differed);
                    }
                }
                // Whoever has finished one is not doubted for those before it.
                (InvitationStatus::Completed, _) => {
                    able_givers.insert(invitation.source);
                    let begin = Row { givers: Vec::new(), ago_ms: age, is_over: true };
                    unfinished.entry(target).or_insert(begin).is_over = true;
                }
                (InvitationStatus::Rejected, reason @ RejectReason::Busy) if age < BUSY_FOR_MS => {
                    refusals.peers.entry(target).or_insert(Obstacle::SaidNo(reason));
                }
                (
                    InvitationStatus::Rejected,
                    reason @ (RejectReason::Paused | RejectReason::ForumsMax | RejectReason::DiskFull),
                ) if age < REFUSES_FOR_MS => {
                    refusals.peers.entry(target).or_insert(Obstacle::SaidNo(reason));
                }
                // For a reason that is not known here: a newer peer's, or none.
                (InvitationStatus::Rejected, RejectReason::Unspecified) if age < TIMED_OUT_FOR_MS => {
                    refusals.pairs.insert((invitation.forum, target));
                }
                _ => {}
            }
        }
        for (peer, Row { givers, ago_ms, .. }) in unfinished {
            let by_able = givers.iter().filter(|giver| able_givers.contains(giver)).count();
            let failures = u32::try_from(by_able.saturating_sub(UNFINISHED_MAX) + 1).unwrap_or(u32::MAX);
            if givers.len() >= UNFINISHED_MAX
                && Duration::from_millis(ago_ms) < UNFINISHED_PAUSE.after(failures)
            {
                refusals.peers.entry(peer).or_insert(Obstacle::Unfinished);
            }
        }
        refusals
    }
}

/// Whether this giver was suspended lately: what came from it is not held against those who took it.
fn was_suspended(state: &HubState, giver: PeerId) -> bool {
    let breach = state.peer(giver).and_then(|giver| giver.breach);
    breach.is_some_and(|breach| state.elapsed_time().0.saturating_sub(breach.at.0) < FALSE_WITHIN_MS)
}

/// Whose fault it is that a copy is not what the others are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Whoever has it.
    Taker,
    /// Whoever gave it.
    Giver(PeerId),
    /// One of both, and nobody can tell which.
    Either,
}

impl Fault {
    /// Takes note that `taker` has a false copy of this forum: it differs from those of all `others`. At fault is whoever had to do with
    /// false copies of more owners' peers than the other one, and of two at least. `places`: where peers are connected from.
    pub fn weigh(
        refused: &mut BTreeSet<TaskId>,
        state: &HubState,
        policy: &Policy,
        (forum, taker): (ForumId, PeerId),
        others: &BTreeSet<PeerId>,
        places: &BTreeMap<PeerId, IpAddr>,
    ) -> Self {
        let has_come = |copy: &&Invitation| {
            copy.status == InvitationStatus::Completed && copy.forum == forum && copy.target == taker
        };
        // A giver whose own copy does not count, or was not compared, may have been given a false one itself.
        let is_right = |giver: PeerId| {
            let given = state.forum(forum).and_then(|forum| forum.replica(giver));
            others.contains(&giver) && given.is_some_and(|given| given.confirmed_at.is_some())
        };
        let copy = state.invitations_newest_first().find(has_come);
        let Some(copy) = copy.filter(|copy| is_right(copy.source)) else { return Self::Either };
        refused.retain(|id| state.invitation(*id).is_some());
        refused.insert(copy.id);
        let age = |copy: &Invitation| state.now().0.saturating_sub(copy.changed_at.0);
        let all = refused.iter().filter_map(|id| state.invitation(*id));
        let all: Vec<&Invitation> = all.filter(|copy| age(copy) < FALSE_WITHIN_MS).collect();
        let takers = all.iter().filter(|other| other.source == copy.source).map(|other| other.target);
        let givers = all.iter().filter(|other| other.target == taker).map(|other| other.source);
        let patience = policy.patience(state);
        // Who has just come, or never had a copy that counts, is no witness.
        let owners = |peers: BTreeSet<PeerId>| {
            let mut homes: Vec<Home<&str>> = Vec::new();
            for peer in peers.into_iter().filter_map(|peer| state.peer(peer)) {
                let home = Home::of(peer, places.get(&peer.id).copied());
                let counts = patience.is_proven(peer) && state.holdings(peer.id).confirmed > 0;
                if counts && homes.iter().all(|other| home.is_apart_from(other)) {
                    homes.push(home);
                }
            }
            homes.len()
        };
        let (against_giver, against_taker) = (owners(takers.collect()), owners(givers.collect()));
        let is_doubted = state.peer(copy.source).is_some_and(|giver| patience.is_doubted(giver));
        if against_giver > against_taker.max(1) && !is_doubted {
            Self::Giver(copy.source)
        } else if against_taker > against_giver.max(1) {
            Self::Taker
        } else {
            Self::Either
        }
    }
}

/// Whoever has been known for as long had its time to get a copy that is right, milliseconds.
const FRUITLESS_AFTER_MS: u64 = 3_600_000;

/// What came of copies that peers were to have, as far as the log remembers.
#[derive(Clone, Debug, Default)]
pub struct Outcomes {
    /// Who lately left one copy after the other unfinished.
    pub unreliable: BTreeSet<PeerId>,
    /// Who was invited to any, successfully or not.
    pub invited: BTreeSet<PeerId>,
}

impl Outcomes {
    /// At this time, Unix milliseconds.
    pub fn of(state: &HubState, now_ms: u64) -> Self {
        let refusals = Refusals::of(state, &BTreeSet::new(), now_ms).peers;
        let is_unfinished = |(peer, obstacle)| (obstacle == Obstacle::Unfinished).then_some(peer);
        let ended = state.invitations_newest_first().filter(|invitation| !invitation.status.is_open());
        Self {
            unreliable: refusals.into_iter().filter_map(is_unfinished).collect(),
            invited: ended.map(|invitation| invitation.target).collect(),
        }
    }

    /// Whether a peer without a confirmed copy has had its time to get one: what is written to it may be nowhere.
    pub fn is_fruitless(&self, peer: &Peer, now: HubTime) -> bool {
        self.invited.contains(&peer.id) || peer.attendance.known_ms(now) >= FRUITLESS_AFTER_MS
    }
}

#[cfg(test)]
mod tests {
    use loop_proto::v1::{self, command::Body, outcome::Kind};

    use super::{
        super::world::{World, forum, peer},
        *,
    };

    /// A new forum's only peer is to give its copy to another one.
    fn copy(world: &mut World, forum_id: u32, [source, target]: [u32; 2], is_finished: bool) {
        world.open(&[source]);
        let cause = v1::InvitationCause::Operator.into();
        let invite = v1::InvitePeer { forum_id, target, source, replaces: 0, cause };
        let Kind::PeerInvited(v1::PeerInvited { invitation_id }) = world.apply(Body::InvitePeer(invite))
        else {
            panic!("f{forum_id}")
        };
        if is_finished {
            return world.complete_copies();
        }
        let status = v1::InvitationStatus::Timeout.into();
        let close = v1::CloseInvitation { forum_id, invitation_id, status, reason: 0 };
        assert!(!matches!(world.apply(Body::CloseInvitation(close)), Kind::Rejection(_)));
    }

    #[test]
    fn a_giver_that_finishes_nothing_bars_a_taker_for_minutes_and_not_for_a_day() {
        let mut world = World::new(3);
        (1..=5).for_each(|forum| copy(&mut world, forum, [1, 2], false));
        let is_barred = |world: &World, minutes: u64| {
            let now_ms = world.load.now_ms + minutes * 60_000;
            Refusals::of(&world.state, &BTreeSet::new(), now_ms).peers.contains_key(&peer(2))
        };
        assert!(is_barred(&world, 9) && !is_barred(&world, 10), "nobody knows whose fault it was");
        copy(&mut world, 6, [1, 3], true);
        assert!(is_barred(&world, 39) && !is_barred(&world, 40), "others get theirs");
    }

    #[test]
    fn whoever_has_had_false_copies_with_peers_of_two_owners_is_at_fault_and_none_of_those() {
        let mut world = World::new(0);
        ["ann", "bob", "bob", "cy", "dee"].iter().for_each(|owner| world.join(owner));
        // Each has a copy that counts.
        (1..=5).for_each(|id| world.open(&[id]));
        let mut refused = BTreeSet::new();
        let mut refuse = |world: &mut World, forum_id: u32, [giver, taker]: [u32; 2], other: u32| {
            copy(world, forum_id, [giver, taker], true);
            let (copy, others) = ((forum(forum_id), peer(taker)), BTreeSet::from([peer(other)]));
            Fault::weigh(&mut refused, &world.state, &world.policy, copy, &others, &BTreeMap::new())
        };
        assert_eq!(refuse(&mut world, 6, [1, 2], 1), Fault::Either, "one word against another");
        assert_eq!(refuse(&mut world, 7, [1, 3], 1), Fault::Either, "both are bob's");
        assert_eq!(refuse(&mut world, 8, [1, 4], 5), Fault::Either, "the giver's own was not looked at");
        assert_eq!(refuse(&mut world, 9, [1, 4], 1), Fault::Giver(peer(1)));
        assert_eq!(refuse(&mut world, 10, [2, 5], 2), Fault::Either);
        assert_eq!(refuse(&mut world, 11, [4, 5], 4), Fault::Taker);

        let is_barred = |world: &World, minutes: u64| {
            let now_ms = world.load.now_ms + minutes * 60_000;
            Refusals::of(&world.state, &refused, now_ms).peers.contains_key(&peer(2))
        };
        assert!(is_barred(&world, 59) && !is_barred(&world, 60));
        world.apply(Body::NoteBreach(v1::NoteBreach { peer_id: 1, rule: 13 }));
        assert!(!is_barred(&world, 0), "it was the giver's fault");
    }
}
