//! Gives every forum copies on two anchors, as far as anchors have room.

use std::cmp::Reverse;

use loop_proto::ids::ForumId;
use loop_raft_store::machine::Forum;

use super::{copies::beginning_at, forum_view::position, planner::Planner, step::Why, view::View};
use crate::space::{ANCHORS_WANTED, anchors_among};

/// Forums that one plan checks. Each plan begins elsewhere, so all are checked in time.
const CHECKED_MAX: usize = 8192;
/// Forums that it looks at more closely: few can be copied at once.
const LOOKED_AT_MAX: usize = 256;

impl View<'_> {
    /// Returns some forums that are on too few anchors, and that another anchor could take.
    pub fn unanchored_forums(&self) -> Vec<ForumId> {
        let anchors = self.anchors_with_room();
        if anchors.is_empty() {
            return Vec::new();
        }
        let is_unanchored = |forum: &&Forum| {
            let held = forum.serving().filter(|peer| self.is_staying_anchor(position(*peer))).count();
            let could_take = |anchor: &usize| {
                !forum.is_served_by(self.peers[*anchor].id) && self.has_spare_room(*anchor, forum.id)
            };
            held < anchors_among(self.wanted.of(self.state, forum)) && anchors.iter().any(could_take)
        };
        self.sample(is_unanchored)
    }

    /// Some forums of a kind that no index lists.
    pub fn sample(&self, is_due: impl Fn(&&Forum) -> bool) -> Vec<ForumId> {
        let first = (self.now_ms() / 1000).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
        let checked = beginning_at(self.state, usize::try_from(first).unwrap_or(0)).take(CHECKED_MAX);
        checked.filter(is_due).take(LOOKED_AT_MAX).map(|forum| forum.id).collect()
    }

    fn anchors_with_room(&self) -> Vec<usize> {
        let takes = |peer: &usize| {
            self.peers[*peer].is_anchor && self.peers[*peer].takes && self.peers[*peer].room > 0
        };
        (0..self.peers.len()).filter(takes).collect()
    }
}

impl Planner<'_> {
    /// Forums that no anchor holds come first.
    pub(super) fn anchor_forums(&mut self) {
        for held in 0..ANCHORS_WANTED {
            self.add_anchor(held);
        }
    }

    /// Gives another anchor to the forums that are `held` by so many.
    ///
    /// The anchor's copy is an additional one while there is a place for it. Another rule removes the surplus once it is confirmed.
    fn add_anchor(&mut self, held: usize) {
        let anchors = self.view.anchors_with_room();
        for at in 0..self.view.forums.len() {
            if anchors.is_empty() || self.is_full() {
                return;
            }
            let (view, forum) = (&self.view, &self.view.forums[at]);
            let is_due = held < forum.anchors_wanted() && view.anchors_of(forum).count() == held;
            if !is_due || forum.planned || !forum.joining.is_empty() {
                continue;
            }
            let takers = anchors
                .iter()
                .copied()
                .filter(|anchor| view.may_take(*anchor, at) && !view.is_vacated(forum, *anchor))
                .filter(|anchor| view.has_spare_room(*anchor, forum.id));
            let Some(to) =
                takers.min_by_key(|anchor| (view.peers[*anchor].inflow.all, view.peers[*anchor].replicas))
            else {
                continue;
            };
            let is_full = forum.serving.len() >= self.policy.replicas_max.max(forum.wanted);
            let may_go = |peer: &usize| !view.is_pinned(forum, *peer) && !view.is_staying_anchor(*peer);
            let movable = forum.serving.iter().copied().filter(|peer| is_full && may_go(peer));
            let replaces = movable.min_by_key(|peer| {
                let on = &view.peers[*peer];
                let is_dependable = on.connected || on.habit.is_some();
                (is_dependable, on.standing, Reverse(view.shared_nights(forum, *peer, None)), *peer)
            });
            if is_full && replaces.is_none() {
                continue;
            }
            if self.invite_to(at, to, replaces, Why::Unanchored) == Some(false) {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use loop_proto::v1;

    use crate::balance::world::{World, peer};

    fn anchored(world: &World, anchors: &[u32]) -> usize {
        let has_one =
            |forum: &&loop_raft_store::machine::Forum| anchors.iter().any(|id| forum.is_served_by(peer(*id)));
        world.state.forums().filter(has_one).count()
    }

    /// Asserts that each forum is on so many anchors, and that nothing moves any more.
    fn assert_on_anchors(world: &mut World, count: usize) {
        world.settle(300);
        // A surplus copy goes only after the last new one is confirmed.
        world.confirm();
        world.settle(300);
        for forum in world.state.forums() {
            let anchors = forum.serving().filter(|id| world.state.peer(*id).unwrap().is_anchor());
            assert_eq!(anchors.count(), count, "{}", forum.id);
        }
        world.assert_quiet(10);
    }

    #[test]
    fn every_forum_gets_onto_two_anchors_as_hubs_join_and_keeps_three_copies() {
        let mut world = World::new(5);
        world.open_evenly(40, 5);
        for (hub, anchors) in [(1, 1), (2, 2), (3, 2)] {
            world.anchor(hub);
            assert_on_anchors(&mut world, anchors);
            world.assert_all_on(3);
        }
    }

    #[test]
    fn a_volunteer_makes_way_for_the_second_anchor_and_the_first_anchor_does_not() {
        let mut world = World::new(0);
        world.policy.replicas = 4;
        world.anchor(1);
        ["ann", "bob", "cy"].into_iter().for_each(|owner| world.join(owner));
        world.open(&[1, 2, 3, 4]);
        world.anchor(2);
        assert_on_anchors(&mut world, 2);
        assert_eq!(world.copies, 1);
    }

    #[test]
    fn a_forum_with_fewer_than_three_copies_is_on_one_anchor() {
        for replicas in [1, 2] {
            let mut world = World::new(1);
            world.policy.replicas = replicas;
            world.open(&[1]);
            (1..=3).for_each(|hub| world.anchor(hub));
            assert_on_anchors(&mut world, 1);
            world.assert_all_on(replicas);
        }
    }

    #[test]
    fn the_third_anchor_takes_the_place_of_a_lost_one() {
        let mut world = World::new(0);
        (1..=3).for_each(|hub| world.anchor(hub));
        ["ann", "bob"].into_iter().for_each(|owner| world.join(owner));
        world.open(&[1, 2, 4]);
        world.away(1, world.policy.grace_ms);
        world.settle(100);
        assert_eq!([1, 2, 3].map(|anchor| anchored(&world, &[anchor])), [0, 1, 1]);
        assert_eq!(world.copies, 1);
    }

    #[test]
    fn full_anchor_gets_no_more() {
        let mut world = World::new(3);
        world.open_evenly(10, 3);
        world.anchor(1);
        world.load.peers.get_mut(&peer(4)).unwrap().limits.forums = 4;
        world.settle(100);
        assert_eq!(anchored(&world, &[4]), 4);
    }

    #[test]
    fn lone_anchor_wants_one_copy_and_more_as_peers_come() {
        let mut world = World::new(0);
        world.anchor(1);
        world.open(&[1]);
        assert_eq!(world.whole_plan(), crate::balance::Plan::default());
        for (owner, copies) in [("ann", 2), ("bob", 3), ("cy", 3)] {
            world.join(owner);
            world.settle(100);
            world.assert_all_on(copies);
            assert_eq!(anchored(&world, &[1]), 1);
        }
    }

    #[test]
    fn forums_of_a_draining_anchor_go_to_another_anchor() {
        let mut world = World::new(4);
        world.anchor(1);
        (0..8).for_each(|at| world.open(&[5, at % 4 + 1, (at + 1) % 4 + 1]));
        world.anchor(2);
        world.set_state(5, v1::PeerState::Draining);
        world.settle(100);
        assert_eq!((anchored(&world, &[5]), anchored(&world, &[6])), (0, 8));
    }
}
