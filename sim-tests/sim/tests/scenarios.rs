//! Every story from fixed seeds, and seeds that every day brings anew. `make simulations` runs all fixed ones, which together must have
//! seen everything they are there to see; that takes long, so `make test` runs a part of them, another one for each day.

use std::collections::{BTreeSet, VecDeque};

use loop_sim_tests::{
    part, runs,
    world::{
        report::{Outcome, sometimes},
        scenario::{PARTS, PATTERN_PARTS, SCENARIOS},
    },
};

use crate::support::{JOBS, is_all, must_be_fine, part_of};

/// Seeds of chaos among the fixed ones.
const CHAOS_SEEDS: std::ops::RangeInclusive<u64> = 1..=6;
/// Fresh seeds that are tried, unless `SIM_FRESH_RUNS` says otherwise.
const FRESH_RUNS: u64 = 4;

/// The fixed seeds of a story: one, but where several share what is to be seen.
fn seeds_of(story: &str) -> std::ops::RangeInclusive<u64> {
    match story {
        "chaos" => CHAOS_SEEDS,
        "phases" => 1..=PARTS,
        "link-patterns" => 1..=PATTERN_PARTS,
        "migration-steps" | "hub-monorepo-823" => 1..=2,
        _ => 1..=1,
    }
}

/// Runs what `next` gives until it gives nothing more.
fn run_all(next: impl FnMut() -> Option<(&'static str, u64)> + Send) -> Vec<Outcome> {
    runs::side_by_side(JOBS, next, |(scenario, seed)| must_be_fine(scenario, seed))
}

/// The faults and events that the fixed seeds must cover together, and that none of these runs has seen.
fn uncovered(outcomes: &[Outcome]) -> Vec<String> {
    let counts = outcomes.iter().flat_map(|outcome| &outcome.coverage);
    let seen: BTreeSet<&String> = counts.filter(|(_, count)| **count > 0).map(|(what, _)| what).collect();
    sometimes().into_iter().filter(|what| !seen.contains(what)).collect()
}

#[test]
fn fixed_seeds_end_well() {
    let stories = SCENARIOS.iter().map(|scenario| scenario.name);
    let all = stories.flat_map(|name| seeds_of(name).map(move |seed| (name, seed))).collect();
    let mut runs = VecDeque::from(part_of(all));
    let outcomes = run_all(|| runs.pop_front());
    assert!(!outcomes.is_empty(), "nothing was run");
    // Coverage is a property of all fixed seeds together, so it is a check of `make simulations` only.
    if is_all() {
        let never = uncovered(&outcomes);
        assert!(never.is_empty(), "`make simulations`: no fixed seed covers {never:#?}");
    }
}

#[test]
fn coverage_check_reports_what_no_run_has_seen() {
    let run = |what: &String, count: u64| Outcome {
        coverage: [(what.clone(), count)].into(),
        ..Outcome::default()
    };
    let required = sometimes();
    let mut outcomes: Vec<Outcome> =
        required.iter().map(|what| run(what, u64::from(*what != required[0]))).collect();
    assert_eq!(uncovered(&outcomes), [required[0].clone()]);
    outcomes.push(run(&required[0], 1));
    assert!(uncovered(&outcomes).is_empty());
}

#[test]
fn fresh_seeds_end_well() {
    let runs = std::env::var("SIM_FRESH_RUNS").map_or(FRESH_RUNS, |text| {
        text.parse().unwrap_or_else(|_| panic!("SIM_FRESH_RUNS is {text:?}, which is no number of runs"))
    });
    assert!(runs > 0, "SIM_FRESH_RUNS is 0, so this test would check nothing");
    // Six digits: somebody may have to type it.
    let first = part::number() * 100 % 1_000_000;
    // Chaos every other time, each story in its turn in between.
    let stories = SCENARIOS.iter().map(|scenario| scenario.name).filter(|name| *name != "chaos");
    let mut turns = stories.cycle().skip(usize::try_from(part::number() * 2).unwrap_or(0) % SCENARIOS.len());
    let mut number = 0;
    let outcomes = run_all(|| {
        if number == runs {
            return None;
        }
        number += 1;
        let story = if number % 2 == 1 { "chaos" } else { turns.next()? };
        Some((story, first + number))
    });
    let chaos = outcomes.iter().filter(|outcome| outcome.scenario == "chaos").count();
    println!("{} fresh seeds from {first} on ended well, {chaos} of them chaos", outcomes.len());
}
