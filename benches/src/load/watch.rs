//! Workload `watch`: how long after its writer's answer a message is at the browsers that watch its forum.
//!
//! Owns who watches what: browsers are spread over forums and hubs. A writer posts through one hub, one message after another, each to
//! another forum; watchers are at all hubs. What is there before its writer's answer counts as 0.

use std::time::Duration;

use anyhow::{Result, ensure};
use clap::Args;
use loop_storm::machine;
use serde_json::{Value, json};
use tokio::{
    sync::watch,
    task::spawn_blocking,
    time::{Instant, sleep, timeout},
};

use super::{
    Figures, Summary, at_once,
    cpu::resident,
    figures::millis,
    system::{System, unique},
    visitor::Visitor,
    watchers::{Sights, Watcher, follow},
};

/// Watchers that connect at a time.
const CONNECT_AT_ONCE: usize = 64;
/// How long everybody may take to be sent one message.
const SEEN_WITHIN: Duration = Duration::from_secs(30);

/// How much of everything.
#[derive(Args, Clone, Copy, Debug)]
pub struct Options {
    /// Browsers; each needs a file descriptor here and one at a hub
    #[arg(long, default_value_t = 1000)]
    pub watchers: usize,
    // Takes the place of the option that all of `load` has.
    /// Forums they are spread over
    #[arg(long, default_value_t = 1)]
    pub forums: usize,
    /// Messages, one after another
    #[arg(long, default_value_t = 50)]
    pub messages: usize,
    /// Milliseconds between them
    #[arg(long, default_value_t = 200)]
    pub pause_ms: u64,
}

/// The results.
pub struct Watched {
    options: Options,
    /// From a writer's answer to its message at a watcher.
    pub delivery: Summary,
    /// What each watcher costs the hubs, bytes of resident memory, windows included; none where the hubs are not ours.
    pub bytes_each: Option<f64>,
}

impl Watched {
    /// For people.
    pub fn line(&self) -> String {
        let Summary { count, p50, p99, max, failures, .. } = self.delivery;
        let Options { watchers, forums, messages, .. } = self.options;
        let bytes = self.bytes_each.map_or("?".to_owned(), |bytes| format!("{:.1}", bytes / 1024.0));
        format!(
            "{watchers} watchers of {forums} forums, {messages} messages: {count} deliveries, p50 {:.2} ms, p99 {:.2} ms, \
             max {:.2} ms after the writer's answer, {failures} failed; {bytes} KiB of the hubs' memory each",
            millis(p50),
            millis(p99),
            millis(max)
        )
    }

    /// For programs.
    pub fn json(&self) -> Value {
        let Options { watchers, forums, messages, .. } = self.options;
        json!({
            "watchers": watchers,
            "forums": forums,
            "messages": messages,
            "delivery": self.delivery.json(),
            "bytes_each": self.bytes_each,
        })
    }
}

/// What the watchers of one forum share.
struct Audience {
    forum: String,
    writer: Visitor,
    watchers: usize,
}

/// Opens the forums, has everybody watch, writes, and counts.
pub async fn run(system: &System, options: Options) -> Result<Watched> {
    let Options { watchers, forums, messages, pause_ms } = options;
    ensure!(
        watchers >= forums && forums > 0 && messages > 0,
        "each forum needs a watcher, and something said"
    );
    let most = machine::connections_max();
    ensure!(watchers <= most, "this process may have {most} connections: raise `ulimit -Hn`");
    let mut audiences = open(system, forums).await?;
    let (hubs, _) = system.pids();
    let before = resident(&hubs);
    let people = connect(system, &mut audiences, watchers).await?;
    let bytes_each = (!hubs.is_empty()).then(|| (resident(&hubs) - before) as f64 / watchers as f64);
    let (seen, mut sights) = watch::channel(Sights::new());
    let following = spawn_blocking(move || follow(people, &seen));
    let began = Instant::now();
    let mut figures = Figures::default();
    for number in 0..messages {
        // Far apart, so that not always the same hub and peer are asked.
        let Audience { writer, watchers, .. } = &mut audiences[number * 7919 % forums];
        let message = writer.post().await?;
        let answered = Instant::now();
        let is_everywhere =
            |sights: &Sights| sights.get(&message).is_some_and(|seen| seen.len() >= *watchers);
        // Who has not seen it by then is counted below.
        let _ = timeout(SEEN_WITHIN, sights.wait_for(is_everywhere)).await;
        let seen = sights.borrow().get(&message).cloned().unwrap_or_default();
        seen.iter().for_each(|at| figures.took(at.saturating_duration_since(answered)));
        let missed = watchers.saturating_sub(seen.len());
        figures.fail_many(missed as u64, format!("not pushed within {SEEN_WITHIN:?}"));
        sleep(Duration::from_millis(pause_ms)).await;
    }
    let took = began.elapsed();
    drop(sights);
    following.await??;
    Ok(Watched { options, delivery: figures.summary(took), bytes_each })
}

/// Forums in each of which something was said.
async fn open(system: &System, forums: usize) -> Result<Vec<Audience>> {
    let opening = (0..forums).map(|at| {
        let hub = system.hubs[at % system.hubs.len()].http.clone();
        async move {
            let forum = unique("load-watched-");
            let mut writer = Visitor::arrive(&hub, &forum).await?;
            writer.post().await?;
            // One file each for writers and watchers would halve how many fit into a process.
            writer.hang_up();
            anyhow::Ok(Audience { forum, writer, watchers: 0 })
        }
    });
    at_once::run(CONNECT_AT_ONCE, opening).await
}

/// Everybody watches, and has been sent the list as it is.
async fn connect(system: &System, audiences: &mut [Audience], watchers: usize) -> Result<Vec<Watcher>> {
    let connecting = (0..watchers).map(|at| {
        let audience = &mut audiences[at % audiences.len()];
        audience.watchers += 1;
        let hub = system.hubs[at % system.hubs.len()].http.clone();
        let forum = audience.forum.clone();
        async move { Watcher::begin(&hub, &forum).await }
    });
    at_once::run(CONNECT_AT_ONCE, connecting).await
}
