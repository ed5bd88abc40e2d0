//! Runs seeds as `make sim` does, and selects those of `make test-long`.

use std::path::Path;

pub use loop_sim_tests::part::{is_all, one_in};
use loop_sim_tests::{runs::Order, world::report::Outcome};

/// Runs at once: each is one thread.
pub const JOBS: usize = 2;

/// The simulation as it was built for this test.
pub fn program() -> &'static Path {
    Path::new(env!("CARGO_BIN_EXE_sim"))
}

/// Tells a story from a seed.
pub fn run(scenario: &str, seed: u64) -> Outcome {
    Order { scenario, seed, broken: None }.run(program()).expect("the simulation starts")
}

/// As [`run`], and fails with what anybody needs to see the failure again.
pub fn must_be_fine(scenario: &str, seed: u64) -> Outcome {
    let outcome = run(scenario, seed);
    if let Some(complaint) = outcome.complaint() {
        outcome.newest.iter().for_each(|line| println!("{line}"));
        panic!("{complaint}");
    }
    outcome
}

/// The fixed seeds are split into so many parts. Unoptimised, a seed takes a minute on a slow machine, so a part has only about five.
const PARTS: u64 = 25;

/// Returns the selected part of a list, which is never empty.
pub fn part_of<T>(all: Vec<T>) -> Vec<T> {
    one_in(PARTS.min(all.len() as u64), all)
}
