//! Plans for peers with disk limits, carried out until they come to rest.

use std::sync::Arc;

use loop_proto::{
    sites::Scope,
    v1::{self, command::Body},
};
use loop_raft_store::machine::{
    level,
    sites::{Entry, Value},
};

use super::{
    Action, Step, Usage, plan_within,
    safety_tests::holders,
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
        for on in world.state.peers() {
            let used = world.state.forums_of(on.id).map(|forum| usage.sizes[&forum.id]).sum();
            let limit = if on.id == peer(id) { limit } else { 1 << 30 };
            // A liar says that files take all of it.
            let files = if on.owner == "liar" { used } else { 0 };
            usage.spaces.insert(on.id, Space::new(used, files, limit, on.is_anchor()));
        }
        let steps = plan_within(&world.state, &world.load, &world.policy, usage).steps;
        assert!(second < 60 || steps.is_empty(), "it does not come to rest: {steps:?}");

        // A peer refuses a copy that does not fit twice.
        let used = usage.spaces[&peer(id)].used;
        let is_refused = |step: &Step| {
            matches!(step.action, Action::Invite { target, .. } if target == peer(id))
                && used + 2 * usage.sizes[&step.forum] > limit
        };
        steps
            .iter()
            .filter(|step| !step.held_back && !is_refused(step))
            .for_each(|step| drop(world.carry_out(step)));
    }
    world.state.forums_of(peer(id)).map(|forum| forum.id.get()).collect()
}

#[test]
fn forums_leave_only_while_enough_copies_stay() {
    for (owners, id, limit, left) in [
        (&["a", "b", "c"][..], 1, 1000, 6),
        (&["liar", "b", "c"], 1, 1000, 6),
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
fn eviction_does_not_wait_for_a_paused_peer() {
    let (mut world, mut usage) = group(&["a", "b", "c"]);
    world.set_state(4, v1::PeerState::Paused);
    assert_eq!(settle(&mut world, &mut usage, 1, 1000).len(), 7);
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

    (0..20).for_each(|_| usage.demand.entry(forum(2)).or_default().note(0));
    usage.demand.entry(forum(3)).or_default().note(0);
    assert_eq!(settle(&mut world, &mut usage, 1, 1100), [1, 2, 7, 8, 9, 10]);
    assert_eq!(settle(&mut world, &mut usage, 1, 5000).len(), 10, "the limit was raised");
    world.assert_all_on(3);
}

#[test]
fn one_write_recalls_no_forum_and_a_recall_costs_no_volunteer_its_copy() {
    const HOUR_MS: u64 = 3_600_000;
    let (mut world, mut usage) = group(&["a", "b", "c"]);
    let held = settle(&mut world, &mut usage, 1, 1100);
    let copies = world.copies;

    // A visitor opens the page, writes, and reads the answer.
    (0..5).for_each(|_| usage.demand.entry(forum(1)).or_default().note(0));
    assert_eq!(settle(&mut world, &mut usage, 1, 1100), held);
    assert_eq!(world.copies, copies);

    (0..20).for_each(|_| usage.demand.entry(forum(1)).or_default().note(0));
    for (hours, expected) in [(0, &[1, 2, 3, 4][..]), (8, &[1, 2, 3, 4]), (25, &[2, 3, 4])] {
        usage.now_ms = hours * HOUR_MS;
        for id in &held {
            usage.demand.entry(forum(*id)).or_default().note(usage.now_ms);
        }
        settle(&mut world, &mut usage, 1, 1100);
        assert_eq!(holders(&world, 1), expected, "after {hours} hours");
        assert_eq!(world.copies, copies + 1, "after {hours} hours");
    }
}

#[test]
fn an_anchor_makes_room_for_a_large_forum_that_is_confined_or_wanted() {
    const LARGE: u32 = FORUMS + 1;
    // The anchor's limit is 1700, so the ten small forums just stay while nothing waits.
    for (bytes, is_confined, uses, others_in_use, has_it, others_left) in [
        (500, false, 0, 0, false, 10),
        (500, false, 20, 0, true, 4),
        (500, false, 20, 4, false, 10),
        (700, false, 20, 0, false, 10),
        (600, true, 0, 0, true, 4),
        (600, true, 0, 10, true, 4),
        (1800, true, 0, 0, false, 10),
    ] {
        let (mut world, mut usage) = group(&["a", "b", "c"]);
        world.open(&[2, 3, 4]);
        Arc::make_mut(&mut usage.sizes).insert(forum(LARGE), bytes);
        (0..uses).for_each(|_| usage.demand.entry(forum(LARGE)).or_default().note(0));
        (1..=others_in_use).for_each(|id| usage.demand.entry(forum(id)).or_default().note(0));
        if is_confined {
            confine(&mut world, LARGE);
        }
        let held = settle(&mut world, &mut usage, 1, 1700);
        let others = held.iter().filter(|id| **id != LARGE).count();
        assert_eq!(
            (held.contains(&LARGE), others),
            (has_it, others_left),
            "{bytes}, {uses}, {others_in_use}"
        );
    }
}

fn confine(world: &mut World, id: u32) {
    world.apply(Body::RaiseLevel(v1::RaiseLevel { level: level::KNOWN }));
    let scope = Scope::of_forum(world.state.forum(forum(id)).unwrap().key);
    let record = v1::ConfinementRecord { confined: true, ..Default::default() };
    let store = vec![Entry::of(scope, Value::Confinement(record)).to_wire()];
    world.apply(Body::ChangeSites(v1::ChangeSites { scope: scope.to_bytes(), store, ..Default::default() }));
}
