//! Runs the scenarios. `make test` has a failover and a migration, and `make test-long` a part of the fixed seeds.
//!
//! `make simulations` runs all fixed seeds, which together must cover every listed fault and event, and some fresh ones.

use std::collections::{BTreeSet, VecDeque};

use loop_sim_tests::{
    runs,
    world::{
        report::{Outcome, sometimes},
        scenario::{PARTS, PATTERN_PARTS, SCENARIOS, SITUATIONS},
    },
};

use crate::support::{JOBS, is_all, must_be_fine, part_of};

/// Seeds of chaos among the fixed ones.
const CHAOS_SEEDS: std::ops::RangeInclusive<u64> = 1..=6;

/// The fixed seeds of a story: one, but where several share what is to be seen.
fn seeds_of(story: &str) -> std::ops::RangeInclusive<u64> {
    match story {
        "chaos" => CHAOS_SEEDS,
        "phases" => 1..=PARTS,
        "link-patterns" => 1..=PATTERN_PARTS,
        "promises" => 1..=SITUATIONS,
        "private" | "operators-orders" | "any-hub" => 1..=3,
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
fn no_message_is_lost_in_a_failover() {
    must_be_fine("failover", 1);
}

#[test]
fn no_message_is_lost_in_a_forum_migration() {
    must_be_fine("migration", 1);
}

#[test]
fn forums_take_posts_while_disk_limits_shrink() {
    must_be_fine("disk-limits", 1);
}

#[test]
fn what_status_promised_is_back_after_a_loss() {
    must_be_fine("promises", 1);
}

#[test]
fn no_private_text_reaches_a_volunteer() {
    must_be_fine("private", 1);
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

fn number_from_env(name: &str, default: u64) -> u64 {
    let Ok(text) = std::env::var(name) else { return default };
    text.parse().unwrap_or_else(|_| panic!("{name} is {text:?}, which is not a number"))
}

/// Runs seeds beyond the listed ones. They are fresh only in `make simulations`, which draws `SIM_FIRST_SEED`.
#[test]
fn further_seeds_end_well() {
    let first = number_from_env("SIM_FIRST_SEED", 100);
    let runs = number_from_env("SIM_FRESH_RUNS", 2);
    assert!(runs > 0, "SIM_FRESH_RUNS is 0, so this test would check nothing");

    // Even seeds run `chaos`, and odd seeds the other scenarios in turn.
    let others: Vec<&str> =
        SCENARIOS.iter().map(|scenario| scenario.name).filter(|name| *name != "chaos").collect();
    let scenario_of = |seed: u64| match seed % 2 {
        0 => "chaos",
        _ => others[(seed / 2) as usize % others.len()],
    };
    let mut orders = (first..first + runs).map(|seed| (scenario_of(seed), seed));
    run_all(|| orders.next());
}
