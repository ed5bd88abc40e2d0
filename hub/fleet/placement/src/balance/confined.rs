//! Moves confined forums from the untrusted peers that had them before.

use loop_proto::ids::ForumId;

use super::{
    planner::Planner,
    step::{Action, Step, Why},
    view::View,
};

impl View<'_> {
    /// Some confined forums that untrusted peers still have.
    pub fn confining_forums(&self) -> Vec<ForumId> {
        let has_private =
            |peer: usize| self.peers[peer].private > 0 && !self.state.is_trusted(self.peers[peer].id);
        let may_be_some = self.state.sites().has_confined()
            || self.state.passwords_confine() && (0..self.peers.len()).any(has_private);
        match may_be_some {
            true => self.sample(|forum| self.state.is_confined(forum) && self.state.is_exposed(forum)),
            false => Vec::new(),
        }
    }
}

impl Planner<'_> {
    /// First trusted peers get the copies that can be had now. Then the others lose theirs, as long as one confirmed copy is live.
    pub(super) fn confine(&mut self) {
        for at in 0..self.view.forums.len() {
            let (view, forum) = (&self.view, &self.view.forums[at]);
            let mut holders =
                forum.serving.iter().copied().chain(forum.draining.iter().map(|draining| draining.peer));
            if forum.planned || forum.live.is_empty() || !holders.any(|peer| view.is_forbidden(forum, peer)) {
                continue;
            }
            if forum.joining.is_empty() && !self.is_full() {
                self.confine_forum(at);
            }
            self.view.forums[at].planned = true;
        }
    }

    fn confine_forum(&mut self, at: usize) {
        let (view, forum) = (&self.view, &self.view.forums[at]);
        let (untrusted, trusted): (Vec<usize>, Vec<usize>) =
            forum.serving.iter().partition(|peer| view.is_forbidden(forum, **peer));
        let leaving = untrusted.into_iter().min_by_key(|peer| (*peer == forum.primary, *peer));
        let replaces = leaving.filter(|_| forum.serving.len() >= view.serving_max);
        let live = || trusted.iter().copied().filter(|peer| forum.live.contains(peer));
        let is_short =
            live().count() < forum.wanted && (replaces.is_some() || forum.serving.len() < view.serving_max);
        if let Some(target) = view.best_target(at, replaces, Why::Confined, &self.policy).filter(|_| is_short)
        {
            self.invite_to(at, target, replaces, Why::Confined);
            return;
        }
        // A new copy is compared with the old ones before these go.
        if live().any(|peer| !forum.confirmed.contains(&peer)) {
            return;
        }
        let Some(heir) = live().min_by_key(|peer| (view.peers[*peer].primaries, *peer)) else {
            return self.block(at, leaving, Why::Confined);
        };
        // A donor may have what no other copy has, so it stays until the gap is closed or given up.
        let replaced = forum.draining.iter().find(|draining| {
            view.is_forbidden(forum, draining.peer)
                && draining.donor.is_none()
                && draining.passed >= draining.since_record
        });
        let (peer, passed) = match (replaced, leaving) {
            (Some(replaced), _) => (replaced.peer, replaced.passed),
            (None, Some(leaving)) if leaving == forum.primary => {
                return self.move_primary(at, heir, Why::Confined);
            }
            (None, Some(leaving)) => (leaving, 0),
            (None, None) => return self.block(at, None, Why::Confined),
        };
        let action = Action::Remove { peer: view.peers[peer].id, passed, others_min: 1 };
        self.steps.push(Step { forum: forum.id, action, why: Why::Confined, held_back: false });
    }
}

#[cfg(test)]
mod tests {
    use loop_proto::{
        sites::Scope,
        v1::{self, command::Body, outcome},
    };
    use loop_raft_store::machine::{
        level,
        sites::{Entry, Value},
    };

    use crate::balance::world::{World, forum, peer};

    /// Four volunteers, of whom the first three have forums 1 and 2. The second of these is confined.
    fn world() -> World {
        let mut world = World::new(4);
        (0..2).for_each(|_| world.open(&[1, 2, 3]));
        world.apply(Body::RaiseLevel(v1::RaiseLevel { level: level::KNOWN }));
        let scope = Scope::of_forum(world.state.forum(forum(2)).unwrap().key);
        let record = v1::ConfinementRecord { confined: true, ..Default::default() };
        let store = vec![Entry::of(scope, Value::Confinement(record)).to_wire()];
        world.apply(Body::ChangeSites(v1::ChangeSites {
            scope: scope.to_bytes(),
            store,
            ..Default::default()
        }));
        world
    }

    fn entrust(world: &mut World, peer_id: u32, entrusted: bool) {
        world.apply(Body::TrustPeer(v1::TrustPeer {
            peer_id,
            entrusted: Some(entrusted),
            ..Default::default()
        }));
    }

    /// A plan is also empty while a new copy waits to be confirmed.
    fn run(world: &mut World) {
        (0..20).for_each(|_| drop(world.second()));
        world.assert_quiet(5);
    }

    fn holders(world: &World, id: u32) -> Vec<u32> {
        let mut all: Vec<u32> =
            world.state.forum(forum(id)).unwrap().replicas.iter().map(|replica| replica.peer.get()).collect();
        all.sort_unstable();
        all
    }

    #[test]
    fn a_confined_forum_has_one_copy_for_each_trusted_peer() {
        let mut world = world();
        for (peer, is_entrusted, expected) in [(4, true, vec![4]), (2, true, vec![2, 4]), (4, false, vec![2])]
        {
            entrust(&mut world, peer, is_entrusted);
            run(&mut world);
            assert_eq!((holders(&world, 2), holders(&world, 1).len()), (expected, 3));
            assert_eq!(world.whole_plan().blocked.total, 0);
        }
    }

    #[test]
    fn without_a_trusted_peer_it_stays_where_it_is_and_the_plan_says_so() {
        let mut world = world();
        world.set_state(1, v1::PeerState::Draining);
        run(&mut world);
        assert_eq!((holders(&world, 2), holders(&world, 1)), (vec![1, 2, 3], vec![2, 3, 4]));
        assert_eq!(world.whole_plan().blocked.forums[0].forum, forum(2));
        let cause = v1::InvitationCause::Operator.into();
        let invite = v1::InvitePeer { forum_id: 2, target: 4, source: 2, replaces: 0, cause };
        assert!(matches!(world.apply(Body::InvitePeer(invite)), outcome::Kind::Rejection(_)));
        assert!(!world.state.may_hold(peer(4), world.state.forum(forum(2)).unwrap()));
    }
}
