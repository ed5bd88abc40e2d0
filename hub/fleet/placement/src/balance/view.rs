//! The state and the load as a plan needs them: peers and forums by position, with counts that are updated
//! after each step.
//!
//! Moves in progress count as completed: an invited peer counts as a replica, and the one that it replaces
//! does not. Contains only the forums for which something may be due, and those that were requested since, so
//! the cost of a plan does not depend on all others.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use loop_proto::{
    ids::{ForumEpoch, ForumId, PeerId},
    v1::InvitationCause,
};
use loop_raft_store::machine::{Forum, HubState, JoinStage, Peer, PeerState, Replica};

use super::{
    blocked::Obstacle,
    forum_view::{APPLY_SHARE, ForumView, forum_view, position, share},
    habits::Habit,
    home::Home,
    load::{Load, PeerLoad, Usage},
    mean::Mean,
    moves::Moves,
    pins::{Pin, pins},
    policy::Policy,
    refusals::Refusals,
    step::Why,
};
use crate::{liveness::Wanted, space::Space};

/// A peer that is away for less may just be changing hubs or starting again, milliseconds.
const MOMENT_MS: u64 = 20_000;
/// For so long a connected peer may lack what its copies need to be live, until they count as not there, milliseconds.
const BEHIND_MAX_MS: u64 = 60_000;
/// A peer gets no copy before it has been there for as long, milliseconds, unless the last one is to be doubled.
const STAY_MS: u64 = 30_000;

/// One peer.
pub(super) struct PeerView {
    pub id: PeerId,
    pub connected: bool,
    /// The last record it has on disk, if it is connected.
    pub cursor: Option<u64>,
    /// Connected, or was a moment ago.
    pub was_here: bool,
    /// It has been there for long enough, and for most of the time.
    pub proven: bool,
    /// Too new to be proven or not.
    pub is_new: bool,
    /// Nobody but the hubs' token vouches for it, and it has not been known for long.
    pub is_stranger: bool,
    /// Its owner is trusted with forums that have a password: what is in them can be read on its disk.
    pub is_trusted: bool,
    /// It runs in a hub.
    pub is_anchor: bool,
    /// It is an anchor without room for everything, so it evicts quiet forums.
    pub is_small_anchor: bool,
    /// When it sleeps, if it is a proven volunteer that does so regularly and is not lost.
    pub habit: Option<Habit>,
    /// Not only since a moment ago.
    pub has_stayed: bool,
    /// Orders those who are not proven.
    pub standing: u32,
    /// Keeps what it holds: active or paused, and not lost.
    pub stays: bool,
    /// Removed, or away for too long.
    pub lost: bool,
    /// Active, connected and not behind.
    pub works: bool,
    /// May get a forum: works, has room, has not just said no.
    pub takes: bool,
    /// Why it may not.
    pub obstacle: Option<Obstacle>,
    /// Forums it may still get by its limit.
    pub room: u64,
    /// Its disk, with the copies that are on their way to it.
    pub space: Option<Space>,
    /// It reports that its folder has reached the limit.
    pub is_at_limit: bool,
    /// Bytes of its copies that are being replaced.
    pub leaving_bytes: u64,
    home: Home<u32>,
    pub replicas: usize,
    pub primaries: usize,
    /// Copies of forums with a password, replaced ones included.
    pub private: usize,
    /// Of `replicas`, those of forums without a password.
    pub open: usize,
    /// Requests per minute.
    pub load: u64,
    pub inflow: Moves,
    pub outflow: Moves,
    /// Forums it serves, by position, once they were asked for.
    serves: Option<Vec<usize>>,
}

pub(super) struct View<'a> {
    pub state: &'a HubState,
    load: &'a Load,
    pub policy: &'a Policy,
    pub usage: Option<&'a Usage>,
    pub peers: Vec<PeerView>,
    pub forums: Vec<ForumView>,
    positions: BTreeMap<ForumId, usize>,
    /// Invitations open whose copies can arrive.
    pub under_way: Moves,
    /// Replicas of a forum for which nothing else was said.
    pub replicas: usize,
    pub wanted: Wanted,
    /// Most replicas of one forum in any role.
    pub roles_max: usize,
    /// Most that serve.
    pub serving_max: usize,
    /// Whether anybody who works is proven; else nobody is doubted.
    any_proven: bool,
    /// Whether a peer stays whose owner is trusted.
    any_trusted: bool,
    failed: BTreeSet<(ForumId, PeerId)>,
    /// Who has given copies that were refused.
    suspects: BTreeSet<PeerId>,
    /// What operators have chosen.
    pub pins: BTreeMap<(ForumId, PeerId), Pin>,
}

impl<'a> View<'a> {
    /// All peers, and no forum yet.
    pub fn new(state: &'a HubState, load: &'a Load, policy: &'a Policy) -> Self {
        let refusals = Refusals::of(state, &load.refused, load.now_ms);
        let mut labels = Labels::default();
        let of_peer = |peer: &Peer| peer_view(state, peer, load, policy, &refusals, &mut labels);
        let peers: Vec<PeerView> = state.peers().map(of_peer).collect();
        let any_proven = peers.iter().any(|peer| peer.works && peer.proven);
        let any_trusted = peers.iter().any(|peer| peer.stays && peer.is_trusted);
        let most = |bound: u64| usize::try_from(bound).unwrap_or(usize::MAX);
        let mut view = Self {
            state,
            load,
            policy,
            peers,
            usage: None,
            forums: Vec::new(),
            positions: BTreeMap::new(),
            under_way: Moves::default(),
            replicas: policy.replicas_in(state),
            wanted: Wanted::new(state, policy.replicas_in(state)),
            roles_max: most(state.bounds().replicas_of_any_role_max()),
            serving_max: most(state.bounds().replicas_max),
            any_proven,
            any_trusted,
            failed: refusals.pairs,
            suspects: refusals.givers,
            pins: pins(state),
        };
        view.count_invitations();
        view.count_load();
        view
    }

    /// What is under way counts as done.
    fn count_invitations(&mut self) {
        for invitation in self.state.open_invitations() {
            let Some(forum) = self.state.forum(invitation.forum) else { continue };
            // What waits for a giver to come back keeps nobody else waiting.
            if self.can_arrive(forum, invitation.target) {
                let doubles = invitation.cause == InvitationCause::LastCopy;
                self.note_move(position(invitation.target), position(invitation.source), doubles);
            }
            let Some(replaced) = invitation.replaces.filter(|peer| forum.is_served_by(*peer)) else {
                continue;
            };
            let is_primary = usize::from(forum.primary == replaced);
            let peer = &mut self.peers[position(replaced)];
            peer.replicas = peer.replicas.saturating_sub(1);
            peer.open = peer.open.saturating_sub(usize::from(!forum.is_private()));
            peer.primaries = peer.primaries.saturating_sub(is_primary);
            self.peers[position(invitation.target)].primaries += is_primary;
        }
        for peer in &mut self.peers {
            peer.room = peer.room.saturating_sub(peer.replicas as u64);
        }
    }

    /// Whether somebody who serves is there, or was a moment ago, to give `target` its copy, or it lacks only what the log has.
    fn can_arrive(&self, forum: &Forum, target: PeerId) -> bool {
        let joining = forum.replica(target).and_then(Replica::joining);
        let is_here = |peer: PeerId| {
            let view = &self.peers[position(peer)];
            view.connected || view.was_here
        };
        joining.is_some_and(|joining| joining.stage == JoinStage::CatchingUp) || forum.serving().any(is_here)
    }

    fn note_move(&mut self, target: usize, source: usize, doubles: bool) {
        self.under_way.add(doubles);
        self.peers[target].inflow.add(doubles);
        self.peers[source].outflow.add(doubles);
    }

    fn count_load(&mut self) {
        for (forum, rate) in &self.load.forums {
            let Some(forum) = self.state.forum(*forum) else { continue };
            let serving = forum.serving().count();
            for peer in forum.serving() {
                self.peers[position(peer)].load += share(*rate, serving, peer == forum.primary);
            }
        }
        for peer in &mut self.peers {
            let measured = self.load.peers.get(&peer.id).map_or(0, |peer| peer.requests_per_minute);
            peer.load = peer.load.max(measured);
        }
    }

    /// Unix time, milliseconds, on the clock of the log.
    pub fn now_ms(&self) -> u64 {
        self.load.now_ms
    }

    /// Forums that are busy.
    pub fn hot(&self) -> impl Iterator<Item = ForumId> + '_ {
        self.load.hot.iter().copied()
    }

    /// Where a forum is among those that are looked at; from now on it is one of them.
    pub fn look_at(&mut self, forum: &Forum) -> usize {
        if let Some(at) = self.positions.get(&forum.id) {
            return *at;
        }
        let at = self.forums.len();
        let cursor = |peer: PeerId| self.peers[position(peer)].cursor;
        self.forums.push(forum_view(self.state, forum, self.load, self.policy, self.wanted, cursor));
        self.positions.insert(forum.id, at);
        at
    }

    /// Has all forums looked at that `peer` serves.
    pub fn look_at_served(&mut self, peer: usize) {
        if self.peers[peer].serves.is_some() {
            return;
        }
        let (state, id) = (self.state, self.peers[peer].id);
        let served = state.forums_of(id).filter(|forum| forum.is_served_by(id));
        let served = served.map(|forum| self.look_at(forum)).collect();
        self.peers[peer].serves = Some(served);
    }

    /// The forums that `peer` served when [`Self::look_at_served`] was asked for them.
    pub fn served(&self, peer: usize) -> impl Iterator<Item = usize> + '_ {
        self.peers[peer].serves.iter().flatten().copied()
    }

    /// Whether copies on this peer are counted on.
    pub fn counts(&self, peer: usize) -> bool {
        self.peers[peer].proven || !self.any_proven
    }

    /// Whether forums with a password are not for this peer, as long as there are others.
    pub fn is_barred(&self, peer: usize) -> bool {
        let view = &self.peers[peer];
        if self.any_trusted { !view.is_trusted } else { view.is_stranger }
    }

    /// Whether a copy of the forum on this peer is, or would be, one that somebody can read who should not.
    pub fn is_exposed(&self, forum: &ForumView, peer: usize) -> bool {
        forum.is_private && !forum.is_confined && self.is_barred(peer)
    }

    /// Whether this peer may not hold a forum, because that is confined or still has plaintext from its confinement.
    pub fn is_forbidden(&self, forum: &ForumView, peer: usize) -> bool {
        let needs_trust = forum.is_confined || forum.is_withheld && !forum.holds(peer);
        needs_trust && !self.state.is_trusted(self.peers[peer].id)
    }

    /// Whether an operator has put the forum on this peer.
    pub fn is_pinned(&self, forum: &ForumView, peer: usize) -> bool {
        self.pins.get(&(forum.id, self.peers[peer].id)) == Some(&Pin::Placed)
    }

    /// Whether an operator has moved the forum off this peer.
    pub fn is_vacated(&self, forum: &ForumView, peer: usize) -> bool {
        self.pins.get(&(forum.id, self.peers[peer].id)) == Some(&Pin::Vacated)
    }

    /// The anchors that hold a forum once everything under way is done, and stay.
    pub fn anchors_of<'v>(&'v self, forum: &'v ForumView) -> impl Iterator<Item = usize> + 'v {
        forum.holders().filter(|peer| self.is_staying_anchor(*peer))
    }

    /// Returns whether a peer runs in a hub, and keeps what it holds.
    pub fn is_staying_anchor(&self, peer: usize) -> bool {
        self.peers[peer].is_anchor && self.peers[peer].stays
    }

    /// Whether evenness concerns this peer. Anchors and peers with plugins hold more than others on purpose.
    pub fn is_even(&self, peer: usize) -> bool {
        self.peers[peer].works && self.counts(peer) && !self.peers[peer].is_anchor && !self.has_plugins(peer)
    }

    /// Whether the operator wants this peer's plugins to see messages.
    pub fn has_plugins(&self, peer: usize) -> bool {
        self.policy.plugin_peers.contains(&self.peers[peer].id)
    }

    /// The mean of a count over the peers whose share is to be even.
    pub fn mean(&self, count: impl Fn(&PeerView) -> usize) -> Mean {
        let even = || (0..self.peers.len()).filter(|peer| self.is_even(*peer));
        Mean { sum: even().map(|peer| count(&self.peers[peer])).sum(), of: even().count().max(1) }
    }

    /// How many of the forum's holders share an owner, and how many a network, with `peer`; without `except`.
    pub fn clashes(&self, forum: &ForumView, peer: usize, except: Option<usize>) -> usize {
        let others = self.homes(forum, peer, except);
        others.map(|other| self.peers[peer].home.clashes(other)).sum()
    }

    /// Who would have most of the forum's copies with one on `peer`: see [`Home::majorities`].
    fn majorities(&self, forum: &ForumView, peer: usize, except: Option<usize>) -> usize {
        self.peers[peer].home.majorities(self.homes(forum, peer, except), forum.wanted)
    }

    /// Those of the forum's other holders.
    fn homes<'v>(
        &'v self,
        forum: &'v ForumView,
        peer: usize,
        except: Option<usize>,
    ) -> impl Iterator<Item = &'v Home<u32>> {
        let others = forum.holders().filter(move |other| *other != peer && Some(*other) != except);
        others.map(move |other| &self.peers[other].home)
    }

    /// Copies that serve, are live and have not been compared with another's.
    pub fn unconfirmed(&self) -> Vec<(ForumId, PeerId)> {
        let of_forum = |forum: &ForumView| -> Vec<(ForumId, PeerId)> {
            let new = forum.live.iter().filter(|peer| !forum.confirmed.contains(*peer));
            new.map(|peer| (forum.id, self.peers[*peer].id)).collect()
        };
        self.forums.iter().flat_map(of_forum).collect()
    }

    /// Who should get forum `at` in the place of `replaces`.
    pub fn best_target(
        &self,
        at: usize,
        replaces: Option<usize>,
        why: Why,
        policy: &Policy,
    ) -> Option<usize> {
        let forum = &self.forums[at];
        let mean = self.mean(|peer| peer.replicas);
        let urgent = why == Why::LastCopy;
        let anchors_left = self.anchors_of(forum).filter(|anchor| Some(*anchor) != replaces).count();
        // A copy that the forum can do without goes to nobody who should not read it.
        let is_needed = !matches!(why, Why::Busy | Why::Exposed);
        let may = |peer: &usize| {
            self.may_take(*peer, at)
                && (urgent || self.peers[*peer].has_stayed)
                && (!urgent || replaces.is_none_or(|absent| self.is_worth_replacing(forum, absent, *peer)))
                && (is_needed || !self.is_exposed(forum, *peer))
                && (why != Why::Busy
                    || !self.is_vacated(forum, *peer) && self.has_spare_room(*peer, forum.id))
        };
        (0..self.peers.len()).filter(may).min_by_key(|position| {
            let peer = &self.peers[*position];
            let waits = peer.inflow.all >= policy.per_target_max;
            let standing = if self.counts(*position) { u32::MAX } else { peer.standing };
            // A busy forum needs capacity, any other an even spread.
            let load = if why == Why::Busy { peer.load } else { 0 };
            // The last copy is doubled wherever there is room at once; any other one waits for somebody who should have it.
            let unwanted = (self.is_exposed(forum, *position), self.majorities(forum, *position, replaces));
            let overfull = mean.is_exceeded_by_half(peer.replicas);
            let anchors = peer.is_anchor && anchors_left < forum.anchors_wanted();
            (
                (Reverse(standing), !self.has_spare_room(*position, forum.id), !anchors),
                if urgent { (false, 0) } else { unwanted },
                !urgent && self.is_vacated(forum, *position),
                waits,
                load,
                unwanted,
                self.shared_nights(forum, *position, replaces),
                overfull,
                self.clashes(forum, *position, replaces),
                peer.replicas,
                peer.load,
                peer.id,
            )
        })
    }

    /// Whether somebody whose copies count may get forum `at`.
    pub fn has_counted_target(&self, at: usize) -> bool {
        self.any_proven && (0..self.peers.len()).any(|peer| self.counts(peer) && self.may_take(peer, at))
    }

    /// Whether `peer` could not get forum `at` lately.
    pub fn has_failed(&self, peer: usize, at: usize) -> bool {
        self.failed.contains(&(self.forums[at].id, self.peers[peer].id))
    }

    /// Whether `peer` may get forum `at` now.
    pub fn may_take(&self, peer: usize, at: usize) -> bool {
        let (forum, view) = (&self.forums[at], &self.peers[peer]);
        let is_free = view.takes && view.room > 0 && !forum.holds(peer) && self.has_room(peer, forum);
        is_free && !self.has_failed(peer, at) && !self.is_forbidden(forum, peer)
    }

    /// Who should give its copy: nobody who is doubted or has given false ones, not the primary, which has more to do, and nobody who gives
    /// others already.
    pub fn best_source(&self, at: usize) -> Option<usize> {
        let forum = &self.forums[at];
        let whole = forum.live.iter().copied();
        whole.min_by_key(|peer| {
            let view = &self.peers[*peer];
            let doubtful = !forum.confirmed.contains(peer);
            let is_suspect = view.standing == 0 || self.suspects.contains(&view.id);
            (doubtful, is_suspect, view.outflow.all, *peer == forum.primary, view.load, view.id)
        })
    }

    pub fn invited(
        &mut self,
        at: usize,
        target: usize,
        source: usize,
        replaces: Option<usize>,
        doubles: bool,
    ) {
        self.count_copy(self.forums[at].id, target, replaces);
        let forum = &mut self.forums[at];
        forum.joining.push((target, replaces));
        forum.planned = true;
        let (share, open) = (forum.share(target), usize::from(!forum.is_private));
        if let Some(replaced) = replaces {
            self.peers[replaced].replicas -= 1;
            self.peers[replaced].open -= open;
            if forum.primary == replaced {
                self.peers[replaced].primaries -= 1;
                self.peers[target].primaries += 1;
            }
        }
        let peer = &mut self.peers[target];
        peer.replicas += 1;
        peer.open += open;
        peer.room = peer.room.saturating_sub(1);
        peer.load += share;
        self.note_move(target, source, doubles);
    }

    pub fn primary_moved(&mut self, at: usize, to: usize) {
        let forum = &mut self.forums[at];
        forum.planned = true;
        let (from, tasks) = (forum.primary, forum.rate.tasks_per_minute);
        forum.primary = to;
        forum.epoch = ForumEpoch(forum.epoch.0 + 1);
        let moved = tasks - tasks / APPLY_SHARE;
        self.peers[from].primaries -= 1;
        self.peers[from].load = self.peers[from].load.saturating_sub(moved);
        self.peers[to].primaries += 1;
        self.peers[to].load += moved;
    }

    pub fn reinstated(&mut self, at: usize, peer: usize) {
        let forum = &mut self.forums[at];
        forum.planned = true;
        let Some(found) = forum.draining.iter().position(|draining| draining.peer == peer) else { return };
        let draining = forum.draining.remove(found);
        forum.serving.push(peer);
        forum.live.extend(draining.live.then_some(peer));
        forum.confirmed.extend(draining.confirmed.then_some(peer));
        self.peers[peer].replicas += 1;
        self.peers[peer].open += usize::from(!forum.is_private);
    }

    pub fn removed(&mut self, at: usize, peer: usize) {
        let share = self.forums[at].share(peer);
        let forum = &mut self.forums[at];
        forum.planned = true;
        for list in [&mut forum.serving, &mut forum.live, &mut forum.confirmed] {
            list.retain(|serving| *serving != peer);
        }
        self.peers[peer].replicas -= 1;
        self.peers[peer].open -= usize::from(!forum.is_private);
        self.peers[peer].load = self.peers[peer].load.saturating_sub(share);
    }
}

/// Numbers for labels, so that comparing them costs nothing.
#[derive(Default)]
struct Labels(BTreeMap<String, u32>);

impl Labels {
    fn number(&mut self, label: &str) -> Option<u32> {
        if label.is_empty() {
            return None;
        }
        let next = u32::try_from(self.0.len()).unwrap_or(u32::MAX);
        Some(*self.0.entry(label.to_owned()).or_insert(next))
    }
}

fn peer_view(
    state: &HubState,
    peer: &Peer,
    load: &Load,
    policy: &Policy,
    refusals: &Refusals,
    labels: &mut Labels,
) -> PeerView {
    let patience = policy.patience(state);
    let attendance = &peer.attendance;
    let unseen =
        PeerLoad { absent_ms: Some(attendance.away_ms(patience.now).unwrap_or(0)), ..PeerLoad::default() };
    let told = load.peers.get(&peer.id).unwrap_or(&unseen);
    let removed = peer.state == PeerState::Removed;
    let away = |ms: u64| told.absent_ms.is_some_and(|absent| absent >= ms);
    let lost = removed || away(patience.grace_ms(peer));
    let connected = told.absent_ms.is_none() && !removed;
    let doubted = patience.is_doubted(peer);
    let proven = patience.is_proven(peer) && !doubted;
    let refused = doubted.then_some(Obstacle::Differed);
    let refused = refused.or(refusals.peers.get(&peer.id).copied());
    let obstacle = obstacle(peer, told, refused);
    let forums_max = u64::from(told.limits.forums);
    let held = state.holdings(peer.id);
    PeerView {
        id: peer.id,
        connected,
        cursor: connected.then_some(told.cursor),
        was_here: !removed
            && !away(MOMENT_MS.min(policy.grace_ms))
            && told.behind_ms.is_none_or(|ms| ms < BEHIND_MAX_MS),
        proven,
        is_new: patience.is_new(peer),
        is_stranger: patience.is_stranger(peer),
        is_trusted: policy.trusts(state, peer),
        is_anchor: peer.anchor_of.is_some(),
        is_small_anchor: false,
        habit: Habit::of(attendance, connected, patience.now)
            .filter(|_| proven && !lost && !peer.is_anchor()),
        has_stayed: patience.is_proven(peer) || attendance.present_ms(patience.now) >= STAY_MS,
        standing: patience.standing(peer),
        stays: !lost && matches!(peer.state, PeerState::Active | PeerState::Paused),
        lost,
        works: connected && told.behind_ms.is_none() && peer.state == PeerState::Active,
        takes: obstacle.is_none(),
        obstacle,
        room: if forums_max == 0 { u64::MAX } else { forums_max },
        space: None,
        is_at_limit: told.is_at_limit(),
        leaving_bytes: 0,
        home: Home {
            owner: labels.number(&peer.owner),
            by_token: peer.by_token.is_some(),
            network: labels.number(&peer.network),
            place: told.place,
        },
        replicas: held.replicas,
        primaries: held.primaries,
        private: held.private,
        open: held.open,
        load: 0,
        inflow: Moves::default(),
        outflow: Moves::default(),
        serves: None,
    }
}

/// Why a peer gets nothing at all.
fn obstacle(peer: &Peer, told: &PeerLoad, refused: Option<Obstacle>) -> Option<Obstacle> {
    match peer.state {
        PeerState::Removed => return Some(Obstacle::Removed),
        PeerState::Draining => return Some(Obstacle::Draining),
        PeerState::Paused => return Some(Obstacle::Paused),
        PeerState::Active => {}
    }
    if told.absent_ms.is_some() {
        return Some(Obstacle::Away);
    }
    let checks = [
        (told.behind_ms.is_some(), Obstacle::Behind),
        (!told.has_disk(), Obstacle::Disk),
        (!told.has_memory(), Obstacle::Memory),
    ];
    let found = checks.into_iter().find(|(is_so, _)| *is_so).map(|(_, obstacle)| obstacle);
    found.or(refused)
}

/// Forums that most deserve a place, first.
pub(super) fn by_rate(forums: &[ForumView]) -> Vec<usize> {
    let mut order: Vec<usize> = (0..forums.len()).filter(|at| forums[*at].hot).collect();
    order.sort_by_key(|at| (Reverse(forums[*at].rate.requests_per_minute()), forums[*at].id));
    order
}
