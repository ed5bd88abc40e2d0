//! Forums that refuse posts because their peers are full, and the moves that end this.
//!
//! Eviction frees disk space, but slowly: it moves only as many forums as the peer has to lose, and a
//! replaced copy stays on disk for twice the grace time. A *stalled* forum cannot wait for that. It takes
//! posts again as soon as enough peers with room are invited, so it moves at once.

use std::{cmp::Reverse, collections::BTreeSet};

use loop_proto::ids::PeerId;
use loop_raft_store::machine::{Forum, HubState, Peer};

use super::{
    eviction::TRIED_MAX,
    forum_view::{ForumView, position},
    planner::Planner,
    policy::Policy,
    step::Why,
};
use crate::space::are_enough;

/// Returns whether a forum refuses posts: one of its peers is at its limit, and cannot give up its copy.
///
/// The write path and the planner both ask this function, so the planner sees every refusal.
pub fn is_stalled(
    state: &HubState,
    forum: &Forum,
    policy: &Policy,
    is_full: impl Fn(PeerId) -> bool,
) -> bool {
    if !forum.serving().any(&is_full) {
        return false;
    }

    is_confined_to_full_anchor(state, forum, &is_full) || !are_enough(keepers(state, forum, policy, &is_full))
}

/// A confined forum never leaves an anchor, so no move helps it.
fn is_confined_to_full_anchor(state: &HubState, forum: &Forum, is_full: impl Fn(PeerId) -> bool) -> bool {
    let is_full_anchor = |peer| is_full(peer) && state.peer(peer).is_some_and(Peer::is_anchor);
    state.is_confined(forum) && forum.serving().any(is_full_anchor)
}

/// Returns the dependable holders that have room. They count while they sleep, or still receive their copy.
fn keepers<'a>(
    state: &'a HubState,
    forum: &'a Forum,
    policy: &Policy,
    is_full: impl Fn(PeerId) -> bool,
) -> impl Iterator<Item = &'a Peer> {
    let patience = policy.patience(state);
    let serving = forum.serving().filter(move |peer| !is_full(*peer));
    let joining = forum.joining().map(|joining| joining.peer);

    serving
        .chain(joining)
        .filter_map(|peer| state.peer(peer))
        .filter(move |peer| peer.stays() && !patience.is_lost(peer) && patience.is_proven(peer))
}

impl Planner<'_> {
    /// Replaces one full peer of each stalled forum, beginning with the forums that are used most.
    ///
    /// This rule does not wait until earlier copies are confirmed. That is safe, because a replaced copy
    /// is kept until they are.
    pub(super) fn move_stalled(&mut self) {
        let state = self.view.state;
        let full: BTreeSet<PeerId> =
            self.view.peers.iter().filter(|peer| peer.is_at_limit).map(|peer| peer.id).collect();
        let is_full = |peer| full.contains(&peer);

        let mut stalled: Vec<&Forum> = full
            .iter()
            .flat_map(|peer| state.forums_of(*peer))
            .filter(|forum| is_stalled(state, forum, &self.policy, is_full))
            .filter(|forum| !is_confined_to_full_anchor(state, forum, is_full))
            .collect();
        stalled
            .sort_by_cached_key(|forum| Reverse((self.view.demand(forum.id), forum.newest_facts, forum.id)));
        stalled.dedup_by_key(|forum| forum.id);

        for forum in stalled.into_iter().take(TRIED_MAX) {
            if self.is_full() || self.view.under_way.all >= self.policy.migrations_max {
                return;
            }

            let at = self.view.look_at(forum);
            let keepers: Vec<usize> =
                keepers(state, forum, &self.policy, is_full).map(|peer| position(peer.id)).collect();
            let Some(from) = self.full_holder(&self.view.forums[at]) else { continue };
            let Some(target) = self.successor(at, from, &keepers) else { continue };

            // Moves that wait for a busy peer would fill the plan, and leave no steps for other forums.
            if self.invite_to(at, target, Some(from), Why::Drain) == Some(false) {
                self.steps.pop();
            }
        }
    }

    /// Returns the full peer to replace next, unless the forum has to finish another step first.
    fn full_holder(&self, forum: &ForumView) -> Option<usize> {
        let view = &self.view;
        let replicas = forum.serving.len() + forum.draining.len();
        if forum.planned || !forum.joining.is_empty() || replicas >= view.roles_max {
            return None;
        }

        let full = forum.serving.iter().copied().filter(|peer| view.peers[*peer].is_at_limit);
        full.min_by_key(|peer| {
            let is_chosen = view.is_pinned(forum, *peer) || view.has_plugins(*peer);
            (is_chosen, view.peers[*peer].is_anchor)
        })
    }

    /// Returns the best peer to take the place of `from`, if the forum can end up as safe as it is now.
    fn successor(&self, at: usize, from: usize, keepers: &[usize]) -> Option<usize> {
        let view = &self.view;
        let forum = &view.forums[at];
        let candidates: Vec<usize> = (0..view.peers.len())
            .filter(|peer| view.peers[*peer].proven && view.may_take(*peer, at))
            .filter(|peer| !view.is_exposed(forum, *peer))
            .collect();

        // A forum whose holders all have one owner loses nothing by any move.
        let is_no_loss = !self.are_enough(&forum.serving, None);
        // If no holder has room, only the second move makes the keepers enough.
        let full_holders = forum.serving.iter().filter(|peer| view.peers[**peer].is_at_limit).count();
        let two_moves_help = keepers.is_empty() && full_holders > 1 && self.are_enough(&candidates, None);
        let ends_stall = |peer: usize| self.are_enough(keepers, Some(peer));

        let helpful = candidates.into_iter().filter(|peer| is_no_loss || two_moves_help || ends_stall(*peer));
        helpful.min_by_key(|peer| {
            let is_tight = !view.has_spare_room(*peer, forum.id);
            let is_busy = view.peers[*peer].inflow.all >= self.policy.per_target_max;
            (!ends_stall(*peer), is_tight, is_busy, self.rank(forum, from, *peer))
        })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use loop_proto::v1::{self, command::Body, outcome::Kind};

    use super::*;
    use crate::{
        balance::{
            Usage, plan_within,
            world::{World, forum, peer},
        },
        space::Space,
    };

    const FORUMS: u32 = 20;
    const FORUM_BYTES: u64 = 100;

    /// Peer 1 is an anchor, and the owners' peers follow it. Those in `full` are exactly at their limits.
    fn group(owners: &[&str], holders: &[u32], full: &[u32]) -> (World, Usage) {
        let mut world = World::new(0);
        world.policy.copy_grace_ms = 600_000;
        world.anchor(1);
        for (peer_id, owner) in (2..).zip(owners) {
            world.join(owner);
            let trust = v1::TrustPeer { peer_id, owner: (*owner).into(), ..Default::default() };
            world.apply(Body::TrustPeer(trust));
        }
        for _ in 0..FORUMS {
            world.open(holders);
        }

        let sizes = Arc::new((1..=FORUMS).map(|id| (forum(id), FORUM_BYTES)).collect());
        let mut usage = Usage { sizes, ..Usage::default() };
        let used = u64::from(FORUMS) * FORUM_BYTES;
        for id in full {
            let load = world.load.peers.get_mut(&peer(*id)).unwrap();
            load.disk_bytes = used;
            load.limits.disk_bytes = used;
            usage.spaces.insert(peer(*id), Space::new(used, 0, used, *id == 1));
        }
        (world, usage)
    }

    /// Carries out the plans of a minute. As within the grace time, no copy is confirmed or deleted.
    fn run_a_minute(world: &mut World, usage: &Usage) {
        for second in 0..60 {
            world.load.now_ms += 1000;
            world.tell_presence();
            world.complete_copies();

            let steps = plan_within(&world.state, &world.load, &world.policy, usage).steps;
            assert!(second < 50 || steps.is_empty(), "the plan does not come to rest: {steps:?}");
            for step in steps.iter().filter(|step| !step.held_back) {
                assert!(!matches!(world.carry_out(step), Kind::Rejection(_)), "{step:?}");
            }
        }
    }

    fn count_stalled(world: &World) -> usize {
        let is_full = |id| world.load.peers[&id].is_at_limit();
        world.state.forums().filter(|forum| is_stalled(&world.state, forum, &world.policy, is_full)).count()
    }

    #[test]
    fn stalled_forums_move_before_any_disk_space_is_freed() {
        for (case, owners, holders, full, stalled_after) in [
            ("two holders are full", &["a", "b", "c", "d"][..], [1, 2, 3], &[1, 2][..], 0),
            ("all holders are full", &["a", "b", "c", "d"], [1, 2, 3], &[1, 2, 3], 0),
            ("the other holders share an owner", &["a", "a", "a", "b"], [1, 2, 3], &[1], 0),
            ("all holders share an owner", &["a", "a", "a", "a"], [2, 3, 4], &[1, 2], 0),
            ("one owner would have all copies", &["a", "a", "a"], [1, 2, 3], &[1], 20),
            ("nobody has room", &["a", "b", "c"], [1, 2, 3], &[1, 2, 4], 20),
        ] {
            let (mut world, usage) = group(owners, &holders, full);
            assert_eq!(count_stalled(&world), 20, "{case}");

            run_a_minute(&mut world, &usage);
            assert_eq!(count_stalled(&world), stalled_after, "{case}");
            // Where no peer has room, eviction takes copies off the anchor without replacing them.
            if case != "nobody has room" {
                world.assert_all_on(3);
            }
        }
    }

    #[test]
    fn a_surplus_copy_is_not_taken_from_a_peer_with_room() {
        let (mut world, usage) = group(&["a", "b", "c"], &[3, 4, 1, 2], &[1, 2]);

        world.tell_presence();
        for step in plan_within(&world.state, &world.load, &world.policy, &usage).steps {
            world.carry_out(&step);
        }
        world.assert_all_on(3);
        assert_eq!(count_stalled(&world), 0);
    }

    #[test]
    fn the_forum_in_use_moves_first() {
        let (world, mut usage) = group(&["a", "b", "c"], &[1, 2, 3], &[1, 2]);
        usage.demand.entry(forum(7)).or_default().note(0);

        let steps = plan_within(&world.state, &world.load, &world.policy, &usage).steps;
        assert_eq!(steps[0].forum, forum(7));
    }
}
