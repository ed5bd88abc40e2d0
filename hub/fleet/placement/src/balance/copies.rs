//! Copies that are there: the last one is doubled first, replaced ones are taken back or let go, new ones are tried.

use loop_proto::breakage::Bug;
use loop_raft_store::machine::{Donor, Forum, HubState};

use super::{
    forum_view::{DrainingView, ForumView},
    planner::Planner,
    step::{Action, Step, Why},
};

/// Additional copies a new peer is tried with.
const TRIED_WITH: usize = 4;
/// One copy in so many is tried with strangers, at most, and always one: whoever brings a thousand of them gets no more for it.
const TRIED_WITH_STRANGERS: usize = 200;
/// Forums that one plan looks at for them: most will do.
const TRIED_FORUMS_MAX: usize = 256;

/// All forums, round and round, from about the `first` one on.
pub(super) fn beginning_at(state: &HubState, first: usize) -> impl Iterator<Item = &Forum> {
    let lowest = state.forums().next().map_or(1, |forum| forum.id.get());
    let ahead = first % state.counts().forums.max(1);
    let begin = lowest.saturating_add(u32::try_from(ahead).unwrap_or(0));
    let before = state.forums().take_while(move |forum| forum.id.get() < begin);
    state.forums_after(begin - 1).chain(before)
}

impl Planner<'_> {
    /// Replaced copies serve again where too few others do: nothing has to be copied for it. Outdated ones are brought up to date. A
    /// complete donor takes the place of all that serve.
    pub(super) fn take_back(&mut self) {
        if Bug::NotReinstated.is_on() {
            return;
        }
        for at in 0..self.view.forums.len() {
            let forum = &self.view.forums[at];
            let is_complete =
                |draining: &&DrainingView| draining.live && draining.donor == Some(Donor::Complete);
            let complete = forum.draining.iter().filter(is_complete).map(|draining| draining.peer);
            if let Some(peer) = complete.max_by_key(|peer| self.view.peers[*peer].standing) {
                self.reinstate(at, peer);
                continue;
            }
            if forum.draining.is_empty() || self.here(forum) >= forum.wanted || !self.has_place(forum) {
                continue;
            }
            let whole = forum.draining.iter().filter(|draining| self.may_take_back(forum, draining));
            let best = whole.max_by_key(|draining| {
                let standing = self.view.peers[draining.peer].standing;
                (draining.confirmed, !draining.is_outdated, draining.lacks_from, standing)
            });
            if let Some(peer) = best.map(|draining| draining.peer) {
                self.reinstate(at, peer);
            } else if let Some(peer) = self.outdated(at) {
                self.invite_to(at, peer, None, Why::TakenBack);
            }
        }
    }

    /// An outdated copy opens a gap and ends all invitations, so it serves only where no better one is to be expected.
    pub(super) fn may_take_back(&self, forum: &ForumView, draining: &DrainingView) -> bool {
        draining.live && (!draining.is_outdated || self.here(forum) == 0 && !forum.is_arriving)
    }

    /// Who has an outdated copy and can be given another one now. There may be thousands, and none of them waits for the others.
    fn outdated(&self, at: usize) -> Option<usize> {
        let (view, forum) = (&self.view, &self.view.forums[at]);
        let source = view.best_source(at)?;
        let has_place = forum.joining.is_empty() && forum.serving.len() < view.serving_max;
        let may_move = view.under_way.all < self.policy.migrations_max
            && view.peers[source].outflow.all < self.policy.per_source_max;
        let may_take = |peer: &usize| {
            view.peers[*peer].inflow.all < self.policy.per_target_max && view.may_take(*peer, at)
        };
        let mut outdated = forum.draining.iter().filter(|draining| draining.may_be_replaced());
        outdated
            .find(|draining| has_place && may_move && may_take(&draining.peer))
            .map(|draining| draining.peer)
    }

    /// Whether one more may serve beside those on their way: they could not serve if it took the last place. Where no copy is live
    /// nobody waits for them.
    pub(super) fn has_place(&self, forum: &ForumView) -> bool {
        let more = forum.joining.iter().filter(|(_, replaces)| replaces.is_none()).count();
        let places = self.policy.replicas_max.max(forum.wanted);
        more == 0 || forum.live.is_empty() || forum.serving.len() + more < places
    }

    /// Forums with one live copy get another before anything else happens. Returns whether some are about to.
    pub(super) fn double_last_copies(&mut self) -> bool {
        let mut any = false;
        for at in 0..self.view.forums.len() {
            let forum = &self.view.forums[at];
            if forum.wanted < 2 || self.here(forum) > 1 {
                continue;
            }
            any |= !forum.joining.is_empty();
            if forum.planned || !forum.joining.is_empty() || Bug::LastCopyWaits.is_on() {
                continue;
            }
            if forum.live.is_empty() {
                if self.here(forum) == 0 {
                    self.block(at, None, Why::NoCopy);
                    self.view.forums[at].planned = true;
                }
                continue;
            }
            // One that is away keeps its place as long as there is another one.
            let replaces =
                self.replaceable(forum).filter(|_| forum.serving.len() >= self.policy.replicas_max);
            any |= self.invite_or_block(at, replaces, Why::LastCopy);
        }
        any
    }

    /// Live copies, counting those whose peers have been away for a moment only.
    fn here(&self, forum: &ForumView) -> usize {
        let away = |peer: &&usize| !forum.live.contains(*peer) && self.view.peers[**peer].was_here;
        forum.live.len() + forum.serving.iter().filter(away).count()
    }

    /// Returns the absent holder that can best give up its place. Lost peers come first, and sleepers last.
    fn replaceable(&self, forum: &ForumView) -> Option<usize> {
        let gone = forum.serving.iter().copied().filter(|peer| !self.view.peers[*peer].connected);
        let order = |peer: &usize| {
            let view = &self.view.peers[*peer];
            (!view.lost, view.habit.is_some(), *peer)
        };
        self.view.middle_sleeper(gone.clone()).or_else(|| gone.min_by_key(order))
    }

    /// Lets go of copies that were replaced, once their successors' are known to be as good and enough others are there.
    pub(super) fn let_go_of_replaced(&mut self) {
        for at in 0..self.view.forums.len() {
            let forum = &self.view.forums[at];
            let early = Bug::ReplacedLetGoEarly.is_on();
            let due = forum.draining.iter().filter(|draining| draining.donor.is_none()).find(|draining| {
                // However much its peer can be counted on, an outdated one is worth less than any of these.
                let others = match draining.is_outdated {
                    true => Self::confirmed_live(forum).count(),
                    false => self.safe_others(forum, draining.peer),
                };
                let enough = others >= forum.wanted;
                draining.passed >= draining.since_record && (early || draining.is_over && enough)
            });
            let Some(due) = due.copied().filter(|_| !forum.planned) else { continue };
            let others_min = if early { 0 } else { forum.wanted };
            let action =
                Action::Remove { peer: self.view.peers[due.peer].id, passed: due.passed, others_min };
            self.steps.push(Step { forum: forum.id, action, why: Why::Replaced, held_back: false });
            let forum = &mut self.view.forums[at];
            forum.planned = true;
            forum.draining.retain(|draining| draining.peer != due.peer);
        }
    }

    /// A forum can have so many replicas in all roles. Where it has, one goes that nobody can use now and that others can do
    /// without, so that a copy can be made on a peer that is there.
    pub(super) fn make_room(&mut self) {
        for at in 0..self.view.forums.len() {
            let forum = &self.view.forums[at];
            let held = forum.serving.len() + forum.joining.len() + forum.draining.len();
            let is_full = held + 1 >= self.view.roles_max && self.here(forum) < forum.wanted;
            let is_whole = forum.live.iter().any(|peer| forum.confirmed.contains(peer));
            if !is_full || !is_whole || forum.planned {
                continue;
            }
            let idle = |is_donor: bool| {
                forum.draining.iter().filter(move |one| !one.live && one.donor.is_some() == is_donor)
            };
            let with_passed = |one: &DrainingView| (one.peer, one.passed.max(one.since_record));
            let gone = |peer: &usize| !self.view.peers[*peer].connected && *peer != forum.primary;
            // A copy that is on its way needs the place of the one that it replaces, or it could not begin to serve.
            let is_spare = |peer: &usize| gone(peer) && !forum.is_replaced(*peer);
            let serving = forum.serving.iter().copied().filter(is_spare).map(|peer| (peer, 0));
            let key = |(peer, _): &(usize, u64)| (self.view.peers[*peer].standing, *peer);
            let least = idle(false).map(with_passed).min_by_key(key).or_else(|| serving.min_by_key(key));
            // A donor may have what no other copy has: it goes last, and only if there can be no second live copy otherwise.
            let must_go = held >= self.view.roles_max && self.here(forum) < 2 && forum.joining.is_empty();
            let worth = |one: &&DrainingView| {
                (one.donor == Some(Donor::Complete), self.view.peers[one.peer].connected, key(&(one.peer, 0)))
            };
            let donor = idle(true).filter(|_| must_go).min_by_key(worth).map(with_passed);
            let Some((peer, passed)) = least.or(donor) else { continue };
            let action = Action::Remove { peer: self.view.peers[peer].id, passed, others_min: 1 };
            self.steps.push(Step { forum: forum.id, action, why: Why::NoRoom, held_back: false });
            self.view.forums[at].planned = true;
        }
    }

    /// Live and confirmed copies beside that of `peer`, on peers that count, or that can be counted on as much as it.
    pub(super) fn safe_others(&self, forum: &ForumView, peer: usize) -> usize {
        let standing = self.view.peers[peer].standing;
        let counts = |other: usize| self.view.counts(other) || self.view.peers[other].standing >= standing;
        Self::confirmed_live(forum).filter(|other| *other != peer && counts(*other)).count()
    }

    fn confirmed_live(forum: &ForumView) -> impl Iterator<Item = usize> {
        forum.live.iter().copied().filter(|peer| forum.confirmed.contains(peer))
    }

    /// Whether as many copies as wanted are live, confirmed and on peers that count, and nothing is under way.
    pub(super) fn is_safe(&self, forum: &ForumView) -> bool {
        let settled = forum.joining.is_empty() && forum.draining.is_empty();
        let counted = Self::confirmed_live(forum).filter(|peer| self.view.counts(*peer)).count();
        settled && counted >= forum.wanted
    }

    /// Peers that are new, and have stayed so far, get a few additional copies: their digests tell whether they can be
    /// counted on.
    pub(super) fn try_newcomers(&mut self) {
        let new: Vec<usize> = (0..self.view.peers.len())
            .filter(|peer| {
                let view = &self.view.peers[*peer];
                view.is_new && view.takes && view.room > 0 && view.has_stayed && !self.view.counts(*peer)
            })
            .collect();
        let mut for_strangers = self.left_for_strangers();
        for peer in new {
            let view = &self.view.peers[peer];
            let (is_stranger, missing) = (view.is_stranger, TRIED_WITH.saturating_sub(view.replicas));
            let mut left = if is_stranger { missing.min(for_strangers) } else { missing };
            if left == 0 {
                continue;
            }
            // Each begins elsewhere: no forum is copied for all of them.
            let first = self.view.peers[peer].id.get() as usize * TRIED_WITH;
            for forum in beginning_at(self.view.state, first).take(TRIED_FORUMS_MAX) {
                if left == 0 || self.is_full() {
                    break;
                }
                // What only some may read is not shown to whoever happens to come.
                if forum.is_private() && self.view.is_barred(peer) {
                    continue;
                }
                let at = self.view.look_at(forum);
                let forum = &self.view.forums[at];
                let places = self.policy.replicas_max.max(forum.wanted + 1).min(self.view.serving_max);
                let has_place = forum.serving.len() < places;
                let quiet = !forum.planned && !forum.resting && !forum.hot;
                let may_take = self.view.may_take(peer, at)
                    && !self.view.is_vacated(forum, peer)
                    && self.view.has_spare_room(peer, forum.id);
                if quiet && has_place && self.is_safe(forum) && may_take {
                    match self.invite_to(at, peer, None, Why::Probation) {
                        Some(true) => {
                            left -= 1;
                            for_strangers -= usize::from(is_stranger);
                        }
                        _ => return,
                    }
                }
            }
        }
    }

    /// How many more copies strangers may get to be tried with, all of them together.
    fn left_for_strangers(&self) -> usize {
        let peers = &self.view.peers;
        let held: usize = peers.iter().map(|peer| peer.replicas).sum();
        let by_strangers: usize =
            peers.iter().filter(|peer| peer.is_stranger).map(|peer| peer.replicas).sum();
        (held / TRIED_WITH_STRANGERS).max(1).saturating_sub(by_strangers)
    }

    pub(super) fn reinstate(&mut self, at: usize, peer: usize) {
        let action = Action::Reinstate { peer: self.view.peers[peer].id };
        self.steps.push(Step {
            forum: self.view.forums[at].id,
            action,
            why: Why::TakenBack,
            held_back: false,
        });
        self.view.reinstated(at, peer);
    }
}
