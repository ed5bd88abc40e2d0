//! Every forum is where it can stay, on as many peers as it should be, and on no more.

use std::cmp::Reverse;

use super::{
    forum_view::{DrainingView, ForumView},
    planner::Planner,
    step::Why,
};

/// A forum that lacks something.
struct Need {
    healthy: usize,
    why: Why,
    at: usize,
    replaces: Option<usize>,
    /// Whose replaced copy meets it: nothing has to be copied.
    taken_back: Option<usize>,
}

impl Planner<'_> {
    /// Gives forums that lost a replica, or have too few, another one.
    pub(super) fn meet_needs(&mut self) {
        self.let_go_of_leaving();
        let mut needs: Vec<Need> = (0..self.view.forums.len()).filter_map(|at| self.need(at)).collect();
        needs.sort_by_key(|need| (need.healthy, need.why, need.at));
        for need in needs {
            if self.is_full() {
                return;
            }
            match need.taken_back {
                Some(peer) => self.reinstate(need.at, peer),
                None => drop(self.invite_or_block(need.at, need.replaces, need.why)),
            }
        }
    }

    /// Replicas that serve and stay: their peers are there, or will be back soon.
    fn healthy(&self, forum: &ForumView) -> usize {
        forum.serving.iter().filter(|peer| self.view.peers[**peer].stays).count()
    }

    fn need(&self, at: usize) -> Option<Need> {
        let forum = &self.view.forums[at];
        // One invitation at a time for one forum: the next one depends on the result of the first.
        if forum.planned || !forum.joining.is_empty() {
            return None;
        }
        let stay = |peer: &usize| self.view.peers[*peer].stays;
        let staying = forum.holders().filter(stay).count();
        let counted = forum.holders().filter(stay).filter(|peer| self.view.counts(*peer)).count();
        let useful = |draining: &&DrainingView| {
            let counts = self.view.counts(draining.peer);
            self.may_take_back(forum, draining) && stay(&draining.peer) && (staying < forum.wanted || counts)
        };
        let key = |draining: &&DrainingView| (draining.confirmed, self.view.peers[draining.peer].standing);
        let replaced = forum.draining.iter().filter(useful).max_by_key(key);
        let taken_back = replaced.map(|draining| draining.peer);
        // Copies on peers that do not count yet, or no more, are better than none; they are made up for where others can be
        // had.
        let can_be_met = || taken_back.is_some() || self.view.has_counted_target(at);
        if counted >= forum.wanted || staying >= forum.wanted && !can_be_met() {
            return None;
        }
        let leaving = forum.serving.iter().copied().filter(|peer| !stay(peer));
        let replaces = leaving.min_by_key(|peer| (!self.view.peers[*peer].lost, *peer));
        let full = forum.serving.len() >= self.policy.replicas_max.max(forum.wanted);
        let weakest = || {
            let weak = forum.serving.iter().copied().filter(|peer| !self.view.counts(*peer));
            weak.min_by_key(|peer| (self.view.peers[*peer].connected, self.view.peers[*peer].standing, *peer))
        };
        let replaces = replaces.or_else(|| if full { weakest() } else { None });
        let why = match replaces {
            Some(peer) if self.view.peers[peer].lost => Why::Lost,
            Some(peer) if !stay(&peer) => Why::Drain,
            Some(_) | None => Why::TooFew,
        };
        Some(Need { healthy: self.healthy(forum), why, at, replaces, taken_back })
    }

    /// A copy on a peer that is leaving needs no successor where enough others are safe.
    fn let_go_of_leaving(&mut self) {
        for at in 0..self.view.forums.len() {
            let forum = &self.view.forums[at];
            if self.is_full() {
                return;
            }
            if forum.planned || !forum.joining.is_empty() {
                continue;
            }
            let leaving =
                forum.serving.iter().copied().find(|peer| {
                    !self.view.peers[*peer].stays && self.safe_others(forum, *peer) >= forum.wanted
                });
            let Some(leaving) = leaving else { continue };
            let why = if self.view.peers[leaving].lost { Why::Lost } else { Why::Drain };
            self.remove_or_free(at, leaving, why);
        }
    }

    /// Removes a replica; a primary's place goes to another first.
    pub(super) fn remove_or_free(&mut self, at: usize, peer: usize, why: Why) {
        if self.view.forums[at].primary != peer {
            return self.remove(at, peer, why);
        }
        let view = &self.view;
        let forum = &view.forums[at];
        let heirs =
            forum.live.iter().copied().filter(|other| *other != peer && forum.confirmed.contains(other));
        let key = |other: &usize| {
            let on = &view.peers[*other];
            (!on.stays, !view.counts(*other), on.primaries, *other)
        };
        if let Some(heir) = heirs.min_by_key(key) {
            self.move_primary(at, heir, why);
        }
    }

    /// Takes one replica from every forum that has more than it should.
    pub(super) fn remove_excess(&mut self) {
        for at in 0..self.view.forums.len() {
            if self.is_full() {
                return;
            }
            let forum = &self.view.forums[at];
            let idle = !forum.planned && !forum.hot && forum.joining.is_empty();
            if !idle || forum.serving.len() <= forum.wanted {
                continue;
            }
            if let Some(spare) = self.spare(forum) {
                self.remove_or_free(at, spare, Why::TooMany);
            }
        }
    }

    /// The copy that a forum can best do without; `None`: none.
    fn spare(&self, forum: &ForumView) -> Option<usize> {
        let view = &self.view;
        let has_exposed = forum.serving.iter().any(|peer| view.is_exposed(forum, *peer));
        if !has_exposed && view.keeps_reserve(&forum.serving, forum.wanted) {
            return None;
        }

        let can_go = |peer: &usize| self.safe_others(forum, *peer) >= forum.wanted;
        // One more beside what is wanted is how a new peer is tried.
        let is_tried = |peer: &usize| {
            let is_new = view.peers[*peer].is_new && !view.counts(*peer);
            is_new && forum.serving.len() <= forum.wanted + 1 && !view.is_exposed(forum, *peer)
        };
        // An operator's copies stay, unless these alone are too many.
        let is_pinned = |peer: &usize| view.is_pinned(forum, *peer) && !view.is_exposed(forum, *peer);
        let keeps_pinned = forum.serving.iter().copied().filter(is_pinned).count() <= forum.wanted;
        let has_spare_anchor = view.anchors_of(forum).count() > forum.anchors_wanted();
        let is_needed_anchor = |peer: &usize| view.is_staying_anchor(*peer) && !has_spare_anchor;
        let stays =
            |peer: &usize| is_tried(peer) || is_needed_anchor(peer) || keeps_pinned && is_pinned(peer);
        let candidates = forum.serving.iter().copied().filter(|peer| can_go(peer) && !stays(peer));
        candidates.max_by_key(|peer| {
            let (on, clashes) = (&view.peers[*peer], view.clashes(forum, *peer, None));
            let is_asleep = !on.connected && on.habit.is_some();
            let safe = (is_asleep || forum.live.contains(peer)) && forum.confirmed.contains(peer);
            let is_exposed = view.is_exposed(forum, *peer);
            (
                !view.counts(*peer),
                !safe,
                is_exposed,
                // If a copy with room went instead, the forum could refuse posts.
                on.is_at_limit,
                // A spare anchor goes before a volunteer, whose copy would outlive the hubs.
                on.is_anchor && has_spare_anchor,
                clashes,
                (view.shared_nights(forum, *peer, None), on.habit.is_some()),
                *peer != forum.primary,
                on.replicas,
                Reverse(on.id),
            )
        })
    }

    /// Forums are led by peers that count, where one of those has a copy that does.
    pub(super) fn steady_primaries(&mut self) {
        let mut moved = 0;
        for at in 0..self.view.forums.len() {
            if moved >= self.policy.primary_moves_max || self.is_full() {
                return;
            }
            let view = &self.view;
            let forum = &view.forums[at];
            if forum.planned || view.counts(forum.primary) || !forum.joining.is_empty() {
                continue;
            }
            let heirs = forum.live.iter().copied().filter(|peer| {
                view.counts(*peer) && forum.confirmed.contains(peer) && view.peers[*peer].works
            });
            if let Some(heir) = heirs.min_by_key(|peer| (view.peers[*peer].primaries, *peer)) {
                self.move_primary(at, heir, Why::UnprovenPrimary);
                moved += 1;
            }
        }
    }
}
