//! Populations of volunteers over days, modelled: what is promised of each is kept, and the same seed is the same run. `make test-long`
//! takes a fixed part of them, and `make simulations` all; `make months` runs the same for weeks.

use std::collections::VecDeque;

use loop_sim_tests::{
    months::{
        self, Order,
        agenda::HOUR,
        report::Report,
        scenarios::{self, Scenario},
    },
    runs::{side_by_side, step_back},
};

use crate::support::{JOBS, one_in};

/// Forums of a short run, where what is copied is not promised: new machines get as many copies, however many forums there are.
const FORUMS: usize = 150;

/// And machines: as much would go wrong with a hundred Sybils as with a thousand.
const MACHINES: usize = 112;

/// The populations are split into so many parts.
const PARTS: u64 = 5;

/// A population, for how many hours it is run, and what must be true of it besides what was promised.
type Population = (&'static str, u64, fn(&Report));

/// In an order in which no part has two of those that take long.
const POPULATIONS: [Population; 12] = [
    // Every forum is served, nothing is lost, and little is copied.
    ("month", 5 * 24, |report| {
        assert!(report.visits > 500 && report.acknowledged > 20_000, "{report}");
    }),
    // A leader that remembers nothing does as well.
    ("leader-changes", 4 * 24, |_| {}),
    // Who works by day or by night takes no forum along.
    ("day-and-night", 48, |_| {}),
    ("guests", 24, guests_cost_nothing),
    // After half of all have left nothing is lost, and all is as before.
    ("half-leaves", 24, |report| assert!(report.no_copy > 0.0, "it was not half: {report}")),
    // A crowd of newcomers changes little.
    ("flash-crowd", 24, |_| {}),
    ("guests-300", 4, guests_cost_nothing),
    // Where nobody stays, what is there is served and nothing is lost.
    ("only-guests", 12, |_| {}),
    // Who claims more than is true costs no forum.
    ("liars", 24, |_| {}),
    // Whoever brings many machines gets next to nothing: not at once, and not when invited ones would count.
    ("sybils", 44, |report| assert!(report.on_sybils > 0.0, "none was tried: {report}")),
    // With anchors, every forum is served by day and by night.
    ("anchors", 48, |report| assert!(report.visits > 40, "{report}")),
    // An anchor that has a twentieth of the forums is enough where volunteers sleep at different times.
    ("small-anchor", 4 * 24, |report| {
        assert!(report.reads_served >= 0.9999, "{report}");
        // Hubs learn the habits in the first days. A day without any copy has no entry.
        assert!(report.copied_by_day.iter().skip(3).all(|copied| *copied <= 0.5), "{report}");
    }),
];

fn guests_cost_nothing(report: &Report) {
    assert!(report.visits > 150, "{report}");
    assert_eq!((report.below_wanted, report.copied_mean), (0.0, 0.0), "{report}");
}

fn population(name: &str) -> Scenario {
    let mut scenario = scenarios::find(name).expect("a population of that name");
    if scenario.promises.copied_per_day.is_none() && name != "small-anchor" {
        scenario.forums = scenario.forums.min(FORUMS);
    }
    scenario.habits.truncate(MACHINES);
    scenario
}

fn run(scenario: Scenario, hours: u64, seed: u64) -> Report {
    step_back();
    months::run(scenario, Order { seed, length: hours * HOUR, only_count: false }, |_| {})
}

#[test]
fn populations_are_given_what_they_are_promised() {
    let mut left = VecDeque::from(one_in(PARTS, POPULATIONS.to_vec()));
    side_by_side(
        JOBS,
        || left.pop_front(),
        |(name, hours, holds): Population| {
            println!("{name}");
            let report = run(population(name), hours, 1);
            let told = |promise: &months::report::Promise| {
                format!(
                    "{}: {} {}\n    {}",
                    promise.at,
                    promise.forum,
                    promise.what,
                    promise.story.join("\n    ")
                )
            };
            let broken: Vec<String> = report.broken.iter().map(told).collect();
            assert!(report.is_fine(), "seed 1 of {name}:\n{report}\n{}", broken.join("\n"));
            holds(&report);
        },
    );
}

#[test]
fn the_same_seed_is_the_same_run_and_another_is_not() {
    let told = |seed| {
        let scenario = Scenario { forums: 60, ..population("month") };
        let report = run(scenario, 6, seed);
        (serde_json::to_string(&report).expect("a report can be written"), report.visits)
    };
    let (one, other) = (told(3), told(4));
    assert_eq!(one, told(3));
    assert_ne!(one.0, other.0);
}
