//! Moves forums off peers that are short of space, the least recently used first.

use std::cmp::Reverse;

use loop_proto::breakage::Bug;
use loop_raft_store::machine::{Forum, Replica};

use super::{
    blocked::Obstacle,
    forum_view::ForumView,
    planner::Planner,
    step::{Action, Step, Why},
};
use crate::space::{Space, Watermark, are_enough};

/// Forums of one peer that a plan tries to move.
pub(super) const TRIED_MAX: usize = 4096;

/// How a copy can leave its peer.
enum Exit {
    /// So many other copies stay.
    Remove(usize),
    /// This peer takes its place.
    MoveTo(usize),
}

impl Planner<'_> {
    pub(super) fn evict(&mut self) {
        let Some(usage) = self.view.usage else { return };
        for peer in 0..self.view.peers.len() {
            let view = &self.view.peers[peer];
            let Some((counted, reported)) = view.space.zip(usage.spaces.get(&view.id)) else { continue };
            // As it was reported: a copy that has just arrived is counted twice in the view.
            let space = reported.reserving(counted.reservation);
            if space.has_reached(Watermark::Idle) {
                self.evict_from(peer, space);
            }
        }
    }

    fn evict_from(&mut self, peer: usize, space: Space) {
        let (view, state, id) = (&self.view, self.view.state, self.view.peers[peer].id);
        let is_replaced = |forum: &&Forum| forum.replica(id).is_some_and(Replica::is_replaced);
        let replaced = state.forums_of(id).filter(is_replaced).filter_map(|forum| view.size(forum.id));
        let mut leaving = replaced.fold(view.peers[peer].leaving_bytes, u64::saturating_add);

        let may_leave = |forum: &&Forum| {
            forum.is_served_by(id) && !(view.peers[peer].is_anchor && state.is_confined(forum))
        };
        let mut forums: Vec<&Forum> = state.forums_of(id).filter(may_leave).collect();
        forums.sort_by_cached_key(|forum| {
            let (demand, now_ms) = view.demand(forum.id);
            (demand.is_popular(now_ms), demand, forum.newest_facts)
        });

        for forum in forums.into_iter().take(TRIED_MAX) {
            let (demand, now_ms) = self.view.demand(forum.id);
            if self.is_full()
                || leaving >= space.excess_of(space.used - space.files, demand.keeps_forum(now_ms))
            {
                return;
            }
            let Some(bytes) = self.view.size(forum.id) else { continue };
            let at = self.view.look_at(forum);
            let mut left = space;
            left.used = space.used.saturating_sub(leaving);
            match self.exit(at, peer, left) {
                Some(Exit::Remove(others)) => self.remove_beside(at, peer, others),
                Some(Exit::MoveTo(target)) => drop(self.invite_to(at, target, Some(peer), Why::Drain)),
                None => continue,
            }
            leaving = leaving.saturating_add(bytes);
        }
    }

    fn exit(&self, at: usize, peer: usize, space: Space) -> Option<Exit> {
        let (view, forum) = (&self.view, &self.view.forums[at]);
        let is_chosen = view.is_pinned(forum, peer) || view.has_plugins(peer);
        let is_settled = !forum.planned
            && forum.joining.is_empty()
            && forum.live.iter().all(|other| forum.confirmed.contains(other));
        if !is_settled || is_chosen && !space.has_reached(Watermark::Full) {
            return None;
        }

        let is_firm = |other: &usize| view.peers[*other].proven && view.peers[*other].stays;
        let keepers: Vec<usize> =
            forum.live.iter().copied().filter(|other| *other != peer).filter(is_firm).collect();
        if Bug::EvictedTooEarly.is_on() && !keepers.is_empty() {
            return Some(Exit::Remove(1));
        }
        // A volunteer's copy may also move where the forum has never had different owners.
        let is_no_loss = !self.are_enough(&forum.serving, None);
        if keepers.len() >= forum.wanted && (is_no_loss || self.are_enough(&keepers, None)) {
            return Some(Exit::Remove(forum.wanted));
        }

        let suits = |other: &usize| {
            let may_read = !view.is_exposed(forum, *other) && !view.is_forbidden(forum, *other);
            // A peer that is away is worth waiting for. A paused one, such as an archive-only peer, is not.
            is_firm(other)
                && view.peers[*other].obstacle != Some(Obstacle::Paused)
                && may_read
                && !forum.holds(*other)
                && view.peers[*other].room > 0
                && view.has_spare_room(*other, forum.id)
        };
        let suitable: Vec<usize> = (0..view.peers.len()).filter(suits).collect();
        if suitable.is_empty() {
            let may_go = space.is_critical() && self.are_enough(&keepers, None);
            return may_go.then_some(Exit::Remove(keepers.len()));
        }
        // With fewer live copies than wanted, the replaced one would only be taken back.
        let takes = |other: &usize| {
            keepers.len() + 1 >= forum.wanted
                && view.may_take(*other, at)
                && (is_no_loss || self.are_enough(&keepers, Some(*other)))
        };
        let best = suitable.into_iter().filter(takes).min_by_key(|other| self.rank(forum, peer, *other));
        best.map(Exit::MoveTo)
    }

    /// Orders the peers that could take the place of `from`: far from the other holders by owner, network and habit, and then the emptiest.
    pub(super) fn rank(&self, forum: &ForumView, from: usize, target: usize) -> impl Ord + use<> {
        let (view, on) = (&self.view, &self.view.peers[target]);
        let shared_nights = view.shared_nights(forum, target, Some(from));
        let waits = on.inflow.all >= self.policy.per_target_max;
        let room = on.space.map_or(u64::MAX, |space| space.room(Watermark::Fill));
        (view.clashes(forum, target, Some(from)), shared_nights, waits, on.replicas, Reverse(room))
    }

    pub(super) fn are_enough(&self, keepers: &[usize], target: Option<usize>) -> bool {
        let all = keepers.iter().copied().chain(target);
        are_enough(all.filter_map(|peer| self.view.state.peer(self.view.peers[peer].id)))
    }

    fn remove_beside(&mut self, at: usize, peer: usize, others_min: usize) {
        let forum = &self.view.forums[at];
        if forum.primary == peer {
            return self.remove_or_free(at, peer, Why::Drain);
        }
        let action = Action::Remove { peer: self.view.peers[peer].id, passed: 0, others_min };
        self.steps.push(Step { forum: forum.id, action, why: Why::Drain, held_back: false });
        self.view.removed(at, peer);
    }
}
