//! Volunteers who sleep every night cause no copies once their habits are known.

use super::{
    Why,
    safety_tests::{holders, pass},
    world::World,
};

/// Only these peers are away for a while. Returns the fewest copies that a forum has on the others in the end.
fn sleep(world: &mut World, asleep: &[u32], minutes: u64) -> usize {
    for id in world.replicas().into_keys() {
        if asleep.contains(&id) {
            world.away(id, 30_000);
        } else {
            world.back(id);
        }
    }
    world.settle(100);
    pass(world, minutes * 60);

    let forums = world.state.forums();
    forums.map(|forum| forum.serving().filter(|peer| !asleep.contains(&peer.get())).count()).min().unwrap()
}

/// Returns the copies made in a day of these shifts, and the fewest live copies of any forum.
fn day(world: &mut World, shifts: &[(&[u32], u64)]) -> (usize, usize) {
    let before = world.copies;
    let live = shifts.iter().map(|(asleep, minutes)| sleep(world, asleep, *minutes)).min().unwrap();
    (world.copies - before, live)
}

fn volunteers(count: u32) -> World {
    let mut world = World::new(count);
    world.open_evenly(17, count);
    pass(&mut world, 20 * 60);
    world
}

const IN_TURN: [(&[u32], u64); 6] =
    [(&[1, 2], 2), (&[2, 3], 2), (&[3, 4], 2), (&[4, 5], 2), (&[5, 1], 2), (&[], 2)];

#[test]
fn five_volunteers_who_sleep_in_turn_keep_two_live_copies_without_copying() {
    let mut world = volunteers(5);
    let days = [(); 4].map(|()| day(&mut world, &IN_TURN));
    assert!(days[0].0 > 0, "{days:?}");
    assert_eq!(days[2..], [(0, 2); 2], "{days:?}");

    // The reserves are dropped once nobody sleeps any more.
    pass(&mut world, 3 * 3600);
    world.settle(100);
    world.assert_all_on(3);
}

#[test]
fn nights_that_overlap_in_three_time_zones_leave_a_live_copy_without_copying() {
    let shifts: [(&[u32], u64); 9] = [
        (&[1, 2], 10),
        (&[1, 2, 3], 0),
        (&[1, 2, 3, 4], 1),
        (&[3, 4], 10),
        (&[3, 4, 5], 0),
        (&[3, 4, 5, 6], 1),
        (&[5, 6], 10),
        (&[5, 6, 1], 0),
        (&[5, 6, 1, 2], 1),
    ];
    let mut world = volunteers(6);
    let days = [(); 5].map(|()| day(&mut world, &shifts));
    assert_eq!(days[3..], [(0, 1); 2], "{days:?}");
}

#[test]
fn a_sleeper_who_does_not_return_is_replaced() {
    let mut world = volunteers(5);
    day(&mut world, &IN_TURN);
    day(&mut world, &IN_TURN);

    world.away(1, 3_600_000);
    world.away(2, 3_600_000);
    assert!(world.plan().iter().any(|step| step.why == Why::Lost));
    world.settle(100);
    assert!((1..=17).all(|id| holders(&world, id) == [3, 4, 5]));
}
