//! A month in a room of fifty. They come and go, one of them is away all the time, and what they tell one another is lost now and then. So
//! the host changes. Whoever comes back knows what was on the disk, as after `kill -9`.

use std::collections::BTreeMap;

use super::{Due, world::World};

/// Members.
const MEMBERS: usize = 50;

/// Times in a month at which something happens: each eight hours.
const TIMES: usize = 30 * 3;

/// After so many rounds without losses everybody has everything.
const ROUNDS: usize = 4;

/// Months that are gone through, each by another seed; `make seeds` goes through more.
const MONTHS: u64 = 1;

/// The same for the same seed.
struct Chance(u64);

impl Chance {
    fn one_in(&mut self, times: u64) -> bool {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33).is_multiple_of(times)
    }
}

/// One time in a month: all but the last come and go, some talk, and the first who misses the host asks the others for their votes.
fn pass_time(world: &mut World, chance: &mut Chance) {
    for who in 0..MEMBERS - 1 {
        if chance.one_in(if world.there[who] { 16 } else { 4 }) {
            world.come_or_go(who);
        }
        if world.there[who] && world.folders[who].room.is_some() && chance.one_in(40) {
            world.say(who, "a").expect("a member may speak");
        }
    }
    if let Some(claim) = (0..MEMBERS).find_map(|by| world.claim(by)) {
        (0..MEMBERS).for_each(|voter| world.vote(claim, voter, chance.one_in(8)));
        world.begin(claim);
    }
}

/// Everybody tells those who are due at once.
fn tell(world: &mut World, mut is_lost: impl FnMut() -> bool) {
    for who in 0..MEMBERS {
        for (other, when) in world.due(who) {
            if when == Due::Now && !is_lost() {
                world.ask(who, other, is_lost());
            }
        }
    }
}

// Shows p2p-academics 29, 30, 33.
#[test]
fn a_month_of_coming_and_going_loses_and_doubles_nothing_and_no_epoch_has_two_hosts() {
    let months = std::env::var("MONTHS").ok().and_then(|months| months.parse().ok()).unwrap_or(MONTHS);
    let mut changes = 0;
    for seed in 0..months {
        let (mut world, mut chance, mut hosts) =
            (World::new(MEMBERS, MEMBERS), Chance(seed), BTreeMap::new());
        world.bytes = usize::MAX;
        world.come_or_go(MEMBERS - 1);
        for _ in 0..TIMES {
            pass_time(&mut world, &mut chance);
            tell(&mut world, || chance.one_in(8));
            world.check_hosts(&mut hosts);
        }
        assert!(world.history(MEMBERS - 1).is_empty(), "seed {seed}");
        changes += u64::from(hosts.len() > 1);
        world.there.fill(true);
        (0..ROUNDS).for_each(|_| tell(&mut world, || false));
        assert!(world.history(0).len() > MEMBERS, "seed {seed}");
        for who in 1..MEMBERS {
            assert!(
                world.folders[who].entries == world.folders[0].entries,
                "seed {seed}: member {who} lacks something"
            );
        }
    }
    // In one month of 300 the first host is there all the time.
    assert!(changes > months * 9 / 10, "the host has changed in {changes} of {months} months");
}
