//! The net catches: a bug that is switched on is noticed.

use loop_proto::breakage::Bug;
use loop_sim_tests::{
    hunt::{self, Found},
    runs::{self, Order},
    source::repository,
};

use crate::support::{JOBS, part_of, program};

fn listed() -> Vec<Found> {
    let path = repository().join("sim-tests/sim/breakages.md");
    hunt::read_list(&std::fs::read_to_string(path).expect("the list of what was found"))
}

#[test]
fn every_bug_is_in_the_list() {
    let listed: Vec<Bug> = listed().into_iter().map(|found| found.breakage).collect();
    let all: Vec<Bug> = Bug::ALL.to_vec();
    assert_eq!(listed, all, "`make breakages` writes sim-tests/sim/breakages.md anew");
}

/// Where the list says so, or, since a change elsewhere can move that to another seed, at any other of the same story
/// or of chaos.
fn is_noticed(found: &Found) -> bool {
    let order = Order { scenario: &found.scenario, seed: found.seed, broken: Some(found.breakage) };
    let outcome = order.run(program()).expect("the simulation starts");
    hunt::is_noticed(found.breakage, &outcome)
        || hunt::hunt(program(), 1, found.breakage, |_| {}).expect("the simulation starts").is_some()
}

/// `make simulations` looks for all of them, and `make test-long` for a fixed part.
#[test]
fn bugs_are_noticed() {
    let mut left = part_of(listed());
    let looked_for = |found: Found| (!is_noticed(&found)).then(|| found.breakage.name());
    let holes = runs::side_by_side(JOBS, || left.pop(), looked_for);
    let holes: Vec<_> = holes.into_iter().flatten().collect();
    assert!(holes.is_empty(), "not noticed within {} seeds: {holes:?}", hunt::SEEDS_MAX);
}
