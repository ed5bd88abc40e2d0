//! `load drafts`: the share of writes that hubs draft, when people type, arrive, share names and delete.

use std::time::Duration;

use anyhow::Result;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::{
    at_once,
    system::{System, unique},
    visitor::Visitor,
};

const PEOPLE: usize = 32;
/// Few, so that people often take a name that somebody else has. The empty one becomes "Anon".
const NAMES: [&str; 8] = ["Ann", "Bob", "Cleo", "Dev", "Eve", "Finn", "", ""];

/// The writes of one run.
pub struct Share {
    title: &'static str,
    drafted: u64,
    not_drafted: u64,
}

impl Share {
    /// For people.
    pub fn line(&self) -> String {
        let all = self.drafted + self.not_drafted;
        format!(
            "{}: {:.1} % of {all} writes were drafted",
            self.title,
            100.0 * self.drafted as f64 / all as f64
        )
    }

    /// For programs.
    pub fn json(&self) -> Value {
        json!({ "workload": self.title, "drafted": self.drafted, "not_drafted": self.not_drafted })
    }
}

/// Measures people in several forums, and then all of them in one without pauses.
pub async fn run(system: &System, forums: usize, duration: Duration) -> Result<[Share; 2]> {
    Ok([
        measure(system, "mix", forums, Duration::from_millis(20), duration).await?,
        measure(system, "one busy forum", 1, Duration::ZERO, duration).await?,
    ])
}

async fn measure(
    system: &System,
    title: &'static str,
    forums: usize,
    pause: Duration,
    duration: Duration,
) -> Result<Share> {
    let counts = async || {
        anyhow::Ok([
            system.metric("loop_writes_drafted_total").await?,
            system.metric("loop_writes_not_drafted_total").await?,
        ])
    };
    let before = counts().await?;
    let forums: Vec<String> = (0..forums).map(|_| unique("load-forum-")).collect();
    let until = Instant::now() + duration;
    let people = (0..PEOPLE).map(|person| {
        let hub = system.hubs[person % system.hubs.len()].http.clone();
        chat(hub, forums[person % forums.len()].clone(), StdRng::seed_from_u64(person as u64), pause, until)
    });
    at_once::run(PEOPLE, people).await?;
    let after = counts().await?;
    Ok(Share { title, drafted: after[0] - before[0], not_drafted: after[1] - before[1] })
}

/// One new visitor after the other, each of whom types and sends ten messages, and deletes one in twenty.
async fn chat(hub: String, forum: String, mut rng: StdRng, pause: Duration, until: Instant) -> Result<()> {
    while Instant::now() < until {
        let mut visitor = Visitor::arrive(&hub, &forum).await?;
        visitor.set_name(NAMES[rng.random_range(0..NAMES.len())]);
        for _ in 0..10 {
            visitor.start_typing().await?;
            sleep(pause).await;
            let id = visitor.post().await?;
            if rng.random_ratio(1, 20) {
                visitor.delete(id).await?;
            }
        }
    }
    Ok(())
}
