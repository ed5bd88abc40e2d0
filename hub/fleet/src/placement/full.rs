//! What is done for a peer at its disk limit: it loses copies, or else its forums take no new messages.

use std::collections::BTreeMap;

use loop_proto::ids::PeerId;
use loop_raft_store::machine::{Forum, HubState};

use super::{
    balance::{Action, PeerLoad, Policy, Step, Why, is_stalled},
    space::Space,
};
use crate::mesh::presence::{PeerLocation, Presence};

/// Whether one of a forum's peers is at its limit, and the others are too few for it to give up its copy. Others count while they
/// sleep, or get their copy. So a peer that only claims to be full loses its copy in time, and stops nobody.
pub fn is_out_of_room(state: &HubState, forum: &Forum, presence: &Presence, policy: &Policy) -> bool {
    // Every post asks this, so the status of a peer without a limit is not copied.
    let is_full = |at: &PeerLocation| at.limits().disk_bytes > 0 && PeerLoad::told(at).is_at_limit();
    let present = presence.find_all(forum.serving()).into_iter();
    let full: Vec<PeerId> = present.filter(|(_, at)| is_full(at)).map(|(peer, _)| peer).collect();
    is_stalled(state, forum, policy, |peer| full.contains(&peer))
}

/// Whether a step takes a forum off a peer that cannot wait. A limit is a promise, so that is done even with `--balance false`.
pub(crate) fn keeps_limit(state: &HubState, step: &Step, spaces: &BTreeMap<PeerId, Space>) -> bool {
    let leaving = match step.action {
        Action::Invite { replaces, .. } => replaces,
        Action::Remove { peer, .. } => Some(peer),
        Action::MovePrimary { .. } => state.forum(step.forum).map(|forum| forum.primary),
        Action::Reinstate { .. } => None,
    };
    step.why == Why::Drain
        && leaving.and_then(|peer| spaces.get(&peer)).is_some_and(|space| space.is_critical())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use loop_proto::v1;

    use super::*;
    use crate::{
        mesh::test_util::{connect_with, lone_mesh},
        placement::balance::world::{World, forum, peer},
    };

    #[tokio::test]
    async fn a_full_peer_stops_posts_only_where_it_cannot_give_up_its_copy() {
        // Peer 1 says that it is full, and peer 3 has been away for so many seconds.
        for (owners, away_s, is_refused) in
            [(["a", "b", "c"], 60, false), (["a", "b", "c"], 700, true), (["a", "b", "b"], 60, true)]
        {
            let (mut world, mesh) = (World::new(0), lone_mesh());
            owners.into_iter().for_each(|owner| world.join(owner));
            world.open(&[1, 2, 3]);
            for second in 0..1000 + away_s {
                if second == 1000 {
                    world.away(3, 0);
                }
                world.load.now_ms += 1000;
                world.tell_presence();
            }
            let limits = Some(v1::PeerLimits { disk_bytes: 100, ..Default::default() });
            for (id, disk_bytes) in [(1, 100), (2, 10)] {
                connect_with(&mesh, id, &v1::Hello { limits, ..Default::default() }, Duration::ZERO, |_| {
                    None
                });
                let status = v1::PeerStatus { disk_bytes, ..Default::default() };
                mesh.presence.here(peer(id)).unwrap().on_status(status);
            }
            let held = world.state.forum(forum(1)).unwrap();
            let is_out = is_out_of_room(&world.state, held, &mesh.presence, &world.policy);
            assert_eq!(is_out, is_refused, "{owners:?}, {away_s}");
        }
    }

    #[test]
    fn only_steps_off_a_critical_peer_override_the_operator() {
        let mut world = World::new(3);
        world.open(&[1, 2]);
        let spaces = BTreeMap::from([
            (peer(1), Space::new(80, 0, 100, true)),
            (peer(2), Space::new(90, 0, 100, false)),
        ]);
        let remove = |id| Action::Remove { peer: peer(id), passed: 0, others_min: 1 };
        let epoch = world.state.forum(forum(1)).unwrap().epoch;
        for (action, why, is_taken) in [
            (remove(1), Why::Drain, true),
            (remove(1), Why::TooMany, false),
            (remove(2), Why::Drain, false),
            (Action::Invite { target: peer(3), source: peer(2), replaces: Some(peer(1)) }, Why::Drain, true),
            (Action::MovePrimary { to: peer(2), epoch }, Why::Drain, true),
        ] {
            let step = Step { forum: forum(1), action, why, held_back: false };
            assert_eq!(keeps_limit(&world.state, &step, &spaces), is_taken, "{step:?}");
        }
    }
}
