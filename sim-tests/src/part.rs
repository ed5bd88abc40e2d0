//! Selects a fixed part of a list of cases that is too long for `make test-long`.
//!
//! `SIM_PART=N` selects another part, and `SIM_PART=all` the whole list.

use std::env;

/// Returns the number of the part to run. It is printed, so that a failure can be repeated.
pub fn number() -> u64 {
    let part = env::var("SIM_PART").unwrap_or_else(|_| "0".to_owned());
    println!("SIM_PART={part}");
    if is_all() {
        return 0;
    }
    part.parse().unwrap_or_else(|_| panic!("SIM_PART is {part:?}: give a number, or `all`"))
}

/// Whether everything is to be run, and not only a part.
pub fn is_all() -> bool {
    env::var("SIM_PART").is_ok_and(|part| part == "all")
}

/// Splits a list into so many parts, and returns the selected one.
pub fn one_in<T>(parts: u64, all: Vec<T>) -> Vec<T> {
    let (is_all, part) = (is_all(), number() % parts);
    let numbered = all.into_iter().zip(0u64..);
    numbered.filter(|(_, number)| is_all || number % parts == part).map(|(one, _)| one).collect()
}
