//! Comparison `against`: the same workloads on this build and on another one, in turns. It shows what a change has done, on a machine
//! whose speed varies by more than that from one minute to the next.
//!
//! Writers use all hubs: through one, a leader might be compared with a follower.

mod build;
mod nginx;

use std::{fmt::Write, path::PathBuf, time::Duration};

use anyhow::{Context, Result, ensure};
use clap::{Args, ValueEnum};
use tokio::{
    sync::watch,
    task::spawn_blocking,
    time::{Instant, sleep, timeout},
};

use self::{
    build::{Build, Processes},
    nginx::Nginx,
};
use super::{
    Figures, Span, at_once, cpu, http_read, http_write,
    report::{self, Row},
    suite::{Bench, Plan, Told},
    system::unique,
    visitor::Visitor,
    watchers::{Sights, Watcher, follow},
};

/// The systems' names in tables.
const THIS: &str = "this";
const OTHER: &str = "other";
const ONE_HUB: &str = "one hub";
const NGINX: &str = "nginx";

/// Writers or readers, unless another number is asked for.
const CLIENTS: usize = 32;
/// How long a system runs before its memory counts as that of an idle one.
const IDLE: Duration = Duration::from_secs(3);
const PUSH_TIMEOUT: Duration = Duration::from_secs(30);

/// What both builds do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Workload {
    /// Posts of many writers
    Writers,
    /// Posts of one writer
    OneWriter,
    /// From sending a post at one hub until a watcher at another has it
    Push,
    /// Polls of one hub; nginx sends the same bytes from a file
    Polls,
    /// Posts of many writers to one hub and one peer of this build
    OneHub,
    /// A hub's resident memory: idle, and after --messages
    Memory,
}

impl Workload {
    const fn title(self) -> &'static str {
        match self {
            Self::Writers | Self::OneHub => "write, all hubs",
            Self::OneWriter => "write, one writer",
            Self::Push => "push",
            Self::Polls => "poll, one hub",
            Self::Memory => "memory",
        }
    }
}

/// What is compared with.
#[derive(Args, Clone, Debug)]
pub struct Options {
    /// Folder with loop-local, loop-hub and loop-peer of the other build
    pub other: PathBuf,
    /// What to compare
    #[arg(long, value_enum, value_delimiter = ',', default_value = "writers")]
    pub workloads: Vec<Workload>,
    /// Rounds
    #[arg(long, default_value_t = 9)]
    pub rounds: usize,
    /// Messages that are written before memory is measured again
    #[arg(long, default_value_t = 45_000)]
    pub messages: usize,
    /// The hubs' log engine: sled or segment
    #[arg(long, default_value = "sled")]
    pub engine: String,
}

/// The mean resident memory of a build's hubs, MB.
pub struct Memory {
    idle: f64,
    after_messages: f64,
}

/// Starts both builds and lets them take turns. Who begins changes with each round. Returns the memory of this build, then of the other.
pub async fn run(plan: &Plan, options: &Options, told: Told<'_>) -> Result<Option<[Memory; 2]>> {
    let own = match &plan.own.bin_dir {
        Some(programs) => programs.clone(),
        None => std::env::current_exe()?.with_file_name(""),
    };
    let wants = |workload| options.workloads.contains(&workload);
    eprintln!("starting 3 hubs and 3 peers of each build, log engine {} …", options.engine);
    let this = Build::start(&own, &options.engine, 3).await?;
    let other = Build::start(&options.other, &options.engine, 3).await?;
    let memory = match wants(Workload::Memory) {
        true => Some([memory(&this, plan, options).await?, memory(&other, plan, options).await?]),
        false => None,
    };
    let one_hub = match wants(Workload::OneHub) {
        true => Some(Build::start(&own, &options.engine, 1).await?),
        false => None,
    };
    let mut builds = [(THIS, &this), (OTHER, &other)];
    for round in 1..=options.rounds {
        for workload in options.workloads.iter().copied() {
            let systems = match workload {
                Workload::Memory => Vec::new(),
                Workload::OneHub => one_hub.iter().map(|build| (ONE_HUB, build)).collect(),
                _ => builds.to_vec(),
            };
            for (name, build) in systems {
                turn(build, workload, plan, (name, round), &mut *told).await?;
            }
        }
        builds.reverse();
    }
    Ok(memory)
}

async fn turn(
    build: &Build,
    workload: Workload,
    plan: &Plan,
    (name, round): (&str, usize),
    told: Told<'_>,
) -> Result<()> {
    let Processes { hubs, peers, http } = &build.processes;
    let (pace, span, title) = (plan.pace(), plan.span, workload.title());
    let clients = if workload == Workload::OneWriter { 1 } else { plan.in_flight.unwrap_or(CLIENTS) };
    let mut bench = Bench::of(name, round, span, (hubs.clone(), peers.clone()), &mut *told);
    match workload {
        Workload::Push => bench.run(title.into(), push(http, span)).await?,
        Workload::Polls => {
            let mut readers = http_read::arrive_at(&http[..1], clients).await?;
            let (sample, twins) = readers.twins().await?;
            bench.run(title.into(), readers.read(pace, span)).await?;
            if name != THIS {
                return Ok(());
            }
            let nginx = Nginx::start(&sample).await?;
            let mut bench = Bench::of(NGINX, round, span, (nginx.pids(), Vec::new()), told);
            bench.run(title.into(), twins.at(&nginx.http).read(pace, span)).await?
        }
        _ => {
            let writers = http_write::arrive_at(http, clients, plan.forums).await?;
            bench.run(title.into(), writers.write(pace, span)).await?
        }
    };
    Ok(())
}

/// Posts at the first hub, one after the other, for a watcher at the second.
async fn push(hubs: &[String], span: Span) -> Result<Figures> {
    let forum = unique("load-forum-");
    let mut author = Visitor::arrive(&hubs[0], &forum).await?;
    author.post().await?;
    let watchers = vec![Watcher::begin(&hubs[1], &forum).await?];
    let (seen, mut sights) = watch::channel(Sights::new());
    let watching = spawn_blocking(move || follow(watchers, &seen));
    let (mut figures, until) = (Figures::default(), Instant::now() + span.measured);
    while Instant::now() < until {
        // Hubs join pushes that follow one another closely.
        sleep(span.measured / 15).await;
        let sent = Instant::now();
        let id = author.post().await?;
        let pushed = timeout(PUSH_TIMEOUT, sights.wait_for(|sights| sights.contains_key(&id)));
        let pushed_at = pushed.await.context("a post was not pushed")??[&id][0];
        figures.took(pushed_at.saturating_duration_since(sent));
    }
    drop(sights);
    watching.await??;
    Ok(figures)
}

async fn memory(build: &Build, plan: &Plan, options: &Options) -> Result<Memory> {
    let Processes { hubs, http, .. } = &build.processes;
    let resident = || cpu::resident(hubs) as f64 / 1e6 / hubs.len() as f64;
    sleep(IDLE).await;
    let idle = resident();
    let forums: Vec<String> = (0..plan.forums).map(|_| unique("load-forum-")).collect();
    ensure!(options.messages >= CLIENTS, "--messages must be at least {CLIENTS}");
    let writers = (0..CLIENTS).map(|writer| {
        let (hub, forums, messages) = (http[writer % http.len()].clone(), forums.clone(), options.messages);
        async move {
            let mut visitor = Visitor::arrive(&hub, &forums[0]).await?;
            for message in (writer..messages).step_by(CLIENTS) {
                visitor.enter(&forums[message % forums.len()]);
                visitor.post().await?;
            }
            anyhow::Ok(())
        }
    });
    at_once::run(CLIENTS, writers).await?;
    Ok(Memory { idle, after_messages: resident() })
}

/// Rates, latencies and ratios over the rounds.
pub fn summary(rows: &[Row], memory: Option<&[Memory; 2]>) -> String {
    let mut text = report::medians(rows);
    let _ = writeln!(
        text,
        "\n{:<40} {:>20} {:>20} {:>20}",
        "ratios round by round", "rate", "p50", "processor time"
    );
    let comparisons = [Workload::Writers, Workload::OneWriter, Workload::Push, Workload::Polls]
        .map(|workload| (workload, (THIS, OTHER)))
        .into_iter()
        .chain([(Workload::Polls, (THIS, NGINX)), (Workload::OneHub, (ONE_HUB, THIS))]);
    for (workload, systems) in comparisons {
        let of = |value: fn(&Row) -> f64| report::ratio_text(rows, workload.title(), systems, value);
        let (mut rate, p50, mut cpu) =
            (of(|row| row.summary.rate), of(|row| row.summary.p50.as_secs_f64()), of(Row::cpu_us));
        if workload == Workload::Push {
            // Its pauses decide both.
            (rate, cpu) = (String::new(), String::new());
        }
        if !p50.is_empty() {
            let name = format!("{}: {} ÷ {}", workload.title(), systems.0, systems.1);
            let _ = writeln!(text, "{name:<40} {rate:>20} {p50:>20} {cpu:>20}");
        }
    }
    if let Some([this, other]) = memory {
        let _ = writeln!(
            text,
            "a hub's memory, this and other: idle {:.0} and {:.0} MB; after the messages {:.0} and {:.0} MB = {:.2}",
            this.idle,
            other.idle,
            this.after_messages,
            other.after_messages,
            this.after_messages / other.after_messages
        );
    }
    text
}
