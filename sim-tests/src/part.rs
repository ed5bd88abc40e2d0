//! What is too much for each `make test` is taken in parts, which rotate daily. `SIM_PART` names another day, or `all`.

use std::{
    env,
    time::{SystemTime, UNIX_EPOCH},
};

/// The number that selects the part: `SIM_PART`, or the days since 1970 in UTC. It is printed, so that a failure can be repeated.
pub fn number() -> u64 {
    let number = match env::var("SIM_PART").ok().filter(|_| !is_all()) {
        Some(text) => {
            text.parse().unwrap_or_else(|_| panic!("SIM_PART is {text:?}: give a number, or `all`"))
        }
        None => SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_secs() / 86_400,
    };
    println!("SIM_PART={}", if is_all() { "all".to_owned() } else { number.to_string() });
    number
}

/// Whether everything is to be run, and not only a part.
pub fn is_all() -> bool {
    env::var("SIM_PART").is_ok_and(|part| part == "all")
}

/// Leaves today's part of a list, so that `parts` days in a row have all of it.
pub fn one_in<T>(parts: u64, all: Vec<T>) -> Vec<T> {
    let (is_all, part) = (is_all(), number() % parts);
    let numbered = all.into_iter().zip(0u64..);
    numbered.filter(|(_, number)| is_all || number % parts == part).map(|(one, _)| one).collect()
}
