//! Plans for peers with disk limits, carried out until they come to rest.

use std::sync::Arc;

use loop_proto::v1::{self, command::Body};

use super::{
    Usage, plan_within,
    world::{World, forum, peer},
};
use crate::space::Space;

const FORUMS: u32 = 10;
const SIZE: u64 = 100;

/// Peer 1 is an anchor. It has all forums, and so have the first two volunteers.
fn group(owners: &[&str]) -> (World, Usage) {
    let (mut world, mut usage) = (World::new(0), Usage::default());
    world.anchor(1);
    for (peer_id, owner) in (2..).zip(owners) {
        world.join(owner);
        world.apply(Body::TrustPeer(v1::TrustPeer { peer_id, owner: (*owner).into(), ..Default::default() }));
    }
    (0..FORUMS).for_each(|_| world.open(&[1, 2, 3][..owners.len().min(2) + 1]));
    usage.sizes = Arc::new((1..=FORUMS).map(|id| (forum(id), SIZE)).collect());
    (world, usage)
}

/// The forums that a peer with this limit has in the end.
fn settle(world: &mut World, usage: &mut Usage, id: u32, limit: u64) -> Vec<u32> {
    for second in 0..80 {
        world.load.now_ms += 1000;
        world.tell_presence();
        world.complete();
        let used = world.replicas()[&id] as u64 * SIZE;
        usage.spaces.insert(peer(id), Space::new(used, 0, limit, id == 1));
        let steps = plan_within(&world.state, &world.load, &world.policy, usage).steps;
        assert!(second < 60 || steps.is_empty(), "it does not come to rest: {steps:?}");
        steps.iter().filter(|step| !step.held_back).for_each(|step| drop(world.carry_out(step)));
    }
    world.state.forums_of(peer(id)).map(|forum| forum.id.get()).collect()
}

#[test]
fn forums_leave_only_while_enough_copies_stay() {
    for (owners, id, limit, left) in [
        (&["a", "b", "c"][..], 1, 1000, 6),
        (&["a", "b"], 1, 1000, 7),
        (&["a", "a", "a"], 1, 1000, 10),
        (&["a"], 1, 1000, 10),
        (&["a", "b", "c"], 2, 500, 4),
        (&["a"], 2, 500, 4),
    ] {
        let (mut world, mut usage) = group(owners);
        assert_eq!(settle(&mut world, &mut usage, id, limit).len(), left, "p{id} beside {owners:?}");
    }
}

#[test]
fn nothing_leaves_for_a_volunteer_who_is_away() {
    let (mut world, mut usage) = group(&["a", "b"]);
    world.away(3, 1000);
    assert_eq!(settle(&mut world, &mut usage, 1, 500).len(), 10);
}

#[test]
fn an_anchor_keeps_what_is_used_and_takes_back_what_is_wanted() {
    let (mut world, mut usage) = group(&["a", "b", "c"]);
    usage.demand.entry(forum(1)).or_default().note(0);
    assert_eq!(settle(&mut world, &mut usage, 1, 1100), [1, 6, 7, 8, 9, 10]);

    (0..3).for_each(|_| usage.demand.entry(forum(2)).or_default().note(0));
    usage.demand.entry(forum(3)).or_default().note(0);
    assert_eq!(settle(&mut world, &mut usage, 1, 1100), [1, 2, 7, 8, 9, 10]);
    assert_eq!(settle(&mut world, &mut usage, 1, 5000).len(), 10, "the limit was raised");
    world.assert_all_on(3);
}
