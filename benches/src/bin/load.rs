//! `load`: puts load on a whole system and prints the results.

use std::{process::ExitCode, time::Duration};

use anyhow::{Result, ensure};
use clap::{Parser, Subcommand, ValueEnum};
use loop_benches::{
    load::{
        Pace, Span, against, cpu, crowd, drafts, erasure, feed, gap, hot, meet, migrate, observers, overload,
        php, projection,
        reads::{self, Found},
        report::{self, Row},
        seconds, snapshot,
        suite::{self, Plan, Workload},
        system::{Own, Secrets, System},
        wan, watch,
    },
    projection_cap,
};
use tokio::{
    runtime::Builder,
    signal::unix::{SignalKind, signal},
};

/// Puts load on a whole system and prints rates and latencies.
///
/// Without --hubs it starts 3 hubs and 3 peers in a temporary folder and removes them afterwards. Latency counts from
/// the time a request was due. Figures depend on the machine and on what else it does: compare within one run only.
#[derive(Debug, Parser)]
#[command(name = "load", version)]
struct Args {
    #[command(subcommand)]
    command: What,
    /// Seconds measured in one run
    #[arg(long, global = true, default_value = "3", value_parser = seconds)]
    seconds: Duration,
    /// Seconds before that, not counted
    #[arg(long, global = true, default_value = "1", value_parser = seconds)]
    warmup: Duration,
    /// In flight, connections or writers, in place of the usual numbers
    #[arg(long, global = true)]
    in_flight: Option<usize>,
    /// Requests a second at fixed times (open model) in place of as many as can be (closed loop)
    #[arg(long, global = true)]
    rate: Option<f64>,
    /// Forums that the writers are spread over
    #[arg(long, global = true, default_value_t = 16)]
    forums: usize,
    /// Print one JSON object per run in place of the table
    #[arg(long, global = true)]
    json: bool,
    #[command(flatten)]
    own: Own,
}

#[derive(Debug, Subcommand)]
enum What {
    #[command(flatten)]
    Tabled(Tabled),
    #[command(flatten)]
    Alone(Alone),
}

// Runs are rows of one table. As a doc comment, clap would show this as what `load` does.
#[derive(Debug, Subcommand)]
enum Tabled {
    /// Our system with each log engine, etcd and NATS in turn, several rounds, and the ratios
    Suite {
        /// What to ask of ours, everything if nothing is named; of the others only proposals are asked
        #[arg(value_enum)]
        workloads: Vec<Workload>,
        /// Rounds
        #[arg(long, default_value_t = 3)]
        rounds: usize,
    },
    /// Some workloads, or all of them, on our system
    Run {
        /// What to ask of it, everything if nothing is named
        #[arg(value_enum)]
        workloads: Vec<Workload>,
        /// The hubs' log engine: sled or segment
        #[arg(long, default_value = "sled")]
        engine: String,
        /// Addresses for operators (host:port) of hubs that run already, without limits on what clients may ask
        #[arg(long, value_delimiter = ',')]
        hubs: Vec<String>,
        #[command(flatten)]
        secrets: Secrets,
    },
    /// The same proposals as Puts to three members of etcd
    Etcd,
    /// The same proposals as messages to a JetStream on three servers of NATS, each synced to disk
    Nats,
    /// Commits through our hubs and through a PHP with MariaDB in turn, several rounds, and the ratios
    Php {
        /// Rounds
        #[arg(long, default_value_t = 3)]
        rounds: usize,
    },
    /// Posts, pushes, polls and memory of this build and of another one in turn, several rounds, and the ratios
    Against(against::Options),
    /// Polls of our hubs and of a Node program with MariaDB in turn, several rounds, and the ratios
    Reads(reads::Options),
    /// Polls of one, two and four hubs without a vote: what each costs them, and what it costs the others
    Observers(observers::Options),
    /// Writes with the hub's rows in MariaDB and without, in turn; then both are killed, and the rows compared with the hub's state
    Projection {
        /// Rounds
        #[arg(long, default_value_t = 3)]
        rounds: usize,
        /// Messages written before the rows are compared
        #[arg(long, default_value_t = 100_000)]
        tasks: u64,
    },
}

// Each prints its results in a format of its own.
#[derive(Debug, Subcommand)]
enum Alone {
    /// How long people wait when the leading hub is killed, and the peer that executes their requests
    Gap {
        /// How often each is killed
        #[arg(long, default_value_t = 5)]
        rounds: usize,
        /// The hubs' log engine: sled or segment
        #[arg(long, default_value = "sled")]
        engine: String,
    },
    /// The share of writes that hubs draft: of people who type, arrive, share names and delete, and in one busy forum
    Drafts,
    /// The time to erase a person among many forums and among a tenth of them, and what a scrub costs writers
    Erasure(erasure::Options),
    /// Hubs at a simulated distance: latency of posts, reads and pushes, rate of 512 writers, and failover time
    Wan(wan::Options),
    /// A new hub is sent a large snapshot over a link that breaks again and again: time, and both hubs' memory
    Snapshot(snapshot::Options),
    /// What a thousand connected peers cost a hub, and what sending them the log does, at --rate records a second
    Feed(feed::Options),
    /// A big forum moves to a fourth peer and back under writes and reads: stalls, failures, digests
    Migrate {
        #[command(flatten)]
        options: migrate::Options,
        /// The hubs' log engine: sled or segment
        #[arg(long, default_value = "sled")]
        engine: String,
    },
    /// One forum becomes busy among quiet ones, on small machines: further replica, what people see, what moves
    Hot(hot::Options),
    /// Browsers watch forums: how long after its writer's answer a message is at each, and what each costs
    Watch(watch::Options),
    /// Browsers that a hub introduces to one another: what each costs it, and how long an introduction takes, at --rate a second
    Meet {
        /// Browsers; each needs a file descriptor here and one at the hub
        #[arg(long, default_value_t = 10_000)]
        browsers: usize,
    },
    /// People chat while others ask for ten times as much, from one address and from many, or hold connections of which they make no use
    Overload(overload::Options),
    /// Ten million tasks through a hub's rows in MariaDB, without HTTP, Raft or peers: how large the tables become, and whether they are right
    ProjectionCap(projection_cap::Options),
}

fn main() -> std::io::Result<ExitCode> {
    let args = Args::parse();
    // In comparisons the clients share the machine with what they measure. One thread is enough for them, and costs a fifth less.
    let is_compared = matches!(args.command, What::Tabled(_));
    let mut runtime = if is_compared { Builder::new_current_thread() } else { Builder::new_multi_thread() };
    Ok(runtime.enable_all().build()?.block_on(measure(args)))
}

async fn measure(args: Args) -> ExitCode {
    let mut rows: Vec<Row> = Vec::new();
    let outcome = tokio::select! {
        outcome = run(&args, &mut rows) => outcome,
        // What was started is killed, and its data deleted, as it is dropped.
        name = stop_signal() => Err(anyhow::anyhow!("{name}")),
    };
    if let Err(error) = outcome {
        eprintln!("load: {error:#}");
        return ExitCode::FAILURE;
    }
    if !args.json && matches!(args.command, What::Tabled(Tabled::Suite { .. })) {
        println!("{}", report::summary(&rows));
    }
    if rows.iter().any(|row| row.summary.failures > 0) {
        eprintln!("load: some requests failed");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

/// Prints each phase as it ends; an error if a request failed in any.
async fn migrate(args: &Args, options: migrate::Options, engine: &str) -> Result<()> {
    let paces = [options.writes, options.reads];
    ensure!(paces.iter().all(|pace| pace.is_finite() && *pace > 0.0), "--writes and --reads must be above 0");
    let system = System::start_with(engine, &args.own, |config| {
        config.peers = 4;
        // Only what is asked for moves.
        config.hub_args.extend(["--balance", "false"].map(str::to_owned));
    })
    .await?;
    if !args.json {
        println!(
            "load average {:.1} at the start; filling a forum with {} messages …",
            cpu::load_average(),
            options.messages
        );
        println!("{}", crowd::head());
    }
    let mut failures = 0;
    let moved = migrate::run(&system, options, |phase| {
        println!("{}", if args.json { phase.json().to_string() } else { phase.line() });
        for summary in [&phase.writes, &phase.reads] {
            failures += summary.failures;
            if let Some(reason) = &summary.first_failure {
                eprintln!("load: first failure: {reason}");
            }
        }
    })
    .await;
    system.stop().await?;
    moved?;
    ensure!(failures == 0, "{failures} requests failed");
    if !args.json {
        println!("digests of all replicas equal after the move and after the reverse");
    }
    Ok(())
}

/// Prints everything as it happens; an error if a request failed.
async fn hot(args: &Args, options: hot::Options) -> Result<()> {
    let hot::Options { quiet, quiet_reads, reads, writes, .. } = options;
    ensure!(
        quiet > 0 && quiet_reads > 0.0 && reads > 0.0 && writes >= 0.0,
        "there must be forums and people"
    );
    let system = System::start_with("sled", &args.own, |config| config.peers = hot::PEERS).await?;
    if !args.json {
        println!("load average {:.1} at the start; opening {quiet} forums …", cpu::load_average());
        println!("       {}", crowd::head().replace('\n', "\n       "));
    }
    let mut failures = 0;
    let ran = hot::run(&system, options, |news| {
        println!("{}", if args.json { news.json().to_string() } else { news.line() });
        if let hot::News::Seen(_, phase) = &news {
            failures += phase.writes.failures + phase.reads.failures;
            for reason in [&phase.writes, &phase.reads].into_iter().filter_map(|s| s.first_failure.as_ref()) {
                eprintln!("load: first failure: {reason}");
            }
        }
    })
    .await;
    system.stop().await?;
    ran?;
    ensure!(failures == 0, "{failures} requests failed");
    Ok(())
}

/// Prints each run as it ends, then ratios; an error if a hub had to ask a peer.
async fn compare_reads(
    args: &Args,
    options: reads::Options,
    span: Span,
    told: suite::Told<'_>,
) -> Result<Found> {
    ensure!(
        options.messages > 26 && options.messages_each > 26 && options.many > 0,
        "a poll shows 26 messages: each forum needs more"
    );
    let system = System::start("sled", &args.own).await?;
    let found = reads::run(&system, options, (args.in_flight.unwrap_or(32), span), told).await;
    let found = found.and_then(|found| {
        let Found { asked, reads, .. } = found;
        ensure!(asked == 0, "hubs had to ask peers {asked} times for rows during {reads} reads");
        Ok(found)
    });
    system.stop().await?;
    found
}

/// Prints each run as it ends; an error if rows are not what they should be.
async fn keep_rows(
    args: &Args,
    (rounds, tasks): (usize, u64),
    span: Span,
    told: suite::Told<'_>,
) -> Result<projection::Found> {
    let (writers, forums) = (args.in_flight.unwrap_or(64), args.forums);
    let pace = args.rate.map_or(Pace::Closed, Pace::Open);
    let options = projection::Options { rounds, tasks, writers, forums, pace, span };
    projection::run(&args.own, options, told).await
}

/// Prints the results; an error if somebody was not sent something.
async fn watch(args: &Args, options: watch::Options) -> Result<()> {
    let system = System::start("sled", &args.own).await?;
    let watched = watch::run(&system, options).await;
    system.stop().await?;
    let watched = watched?;
    println!("{}", if args.json { watched.json().to_string() } else { watched.line() });
    let failures = watched.delivery.failures;
    ensure!(failures == 0, "{failures} messages were not pushed");
    Ok(())
}

async fn drafts(args: &Args) -> Result<()> {
    let system = System::start("sled", &args.own).await?;
    let shares = drafts::run(&system, args.forums, args.seconds).await;
    system.stop().await?;
    for share in shares? {
        println!("{}", if args.json { share.json().to_string() } else { share.line() });
    }
    Ok(())
}

async fn erasure(args: &Args, options: erasure::Options) -> Result<()> {
    let system = System::start_with("sled", &args.own, |config| (config.hubs, config.peers) = (1, 1)).await?;
    let measured = erasure::run(&system, options, args.seconds, |measured| {
        println!("{}", if args.json { measured.json().to_string() } else { measured.line() });
    })
    .await;
    system.stop().await?;
    measured
}

/// Prints the results; an error if somebody was not introduced.
async fn meet(args: &Args, browsers: usize) -> Result<()> {
    let system = System::start_with("sled", &args.own, |config| {
        (config.hubs, config.peers) = (1, 1);
        config.hub_args.push("--assist".to_owned());
    })
    .await?;
    let met = meet::run(&system, meet::Options { browsers, rate: args.rate.unwrap_or(500.0) }).await;
    system.stop().await?;
    let met = met?;
    println!("{}", if args.json { met.json().to_string() } else { met.line() });
    if let Some(reason) = &met.introductions.first_failure {
        eprintln!("load: first failure: {reason}");
    }
    let failures = met.introductions.failures;
    ensure!(failures == 0, "{failures} introductions failed");
    Ok(())
}

/// Prints each part as it ends. That others are refused is no failure, and neither is that they harm people: it is what is measured.
async fn overload(args: &Args, options: overload::Options) -> Result<()> {
    let overload::Options { people, writes, reads, times, addresses, .. } = options;
    ensure!(
        people > 0 && addresses > 0 && writes > 0.0 && reads > 0.0 && times > 0.0,
        "there must be people, and others"
    );
    let system = System::start_with("sled", &args.own, |config| {
        config.limits = true;
        config.hub_args.extend(["--connections-max", overload::PLACES].map(str::to_owned));
        // The crowds claim to come from other machines, which a hub serves only once it is open.
        config.hub_args.extend(["--serve", "anybody"].map(str::to_owned));
    })
    .await?;
    if !args.json {
        println!("load average {:.1} at the start\n{}", cpu::load_average(), overload::head());
    }
    let ran = overload::run(&system, options, |seen| {
        println!("{}", if args.json { seen.json().to_string() } else { seen.line() });
    })
    .await;
    system.stop().await?;
    ran
}

async fn run(args: &Args, rows: &mut Vec<Row>) -> Result<()> {
    ensure!(!args.seconds.is_zero(), "--seconds must be above 0");
    ensure!(args.in_flight != Some(0) && args.forums > 0, "--in-flight and --forums must be above 0");
    ensure!(args.rate.is_none_or(|rate| rate > 0.0), "--rate must be above 0");
    let span = Span { warmup: args.warmup, measured: args.seconds };
    match &args.command {
        What::Tabled(what) => tabled(args, what, span, rows).await,
        What::Alone(what) => alone(args, what, span).await,
    }
}

async fn tabled(args: &Args, what: &Tabled, span: Span, rows: &mut Vec<Row>) -> Result<()> {
    let plan = |workloads: &[Workload]| Plan {
        workloads: if workloads.is_empty() { Workload::value_variants() } else { workloads }.to_vec(),
        in_flight: args.in_flight,
        rate: args.rate,
        forums: args.forums,
        span,
        own: args.own.clone(),
    };
    if !args.json {
        println!("load average {:.1} at the start\n{}", cpu::load_average(), report::head());
    }
    let mut told = |row: Row| {
        println!("{}", if args.json { row.json().to_string() } else { row.line() });
        rows.push(row);
    };
    match what {
        Tabled::Suite { workloads, rounds } => suite::turns(&plan(workloads), *rounds, &mut told).await,
        Tabled::Run { workloads, engine, hubs, .. } if hubs.is_empty() => {
            suite::ours(&plan(workloads), engine, 1, &mut told).await
        }
        Tabled::Run { workloads, hubs, secrets, .. } => {
            let system = System::running(hubs, secrets.clone()).await?;
            suite::on(&plan(workloads), &system, "given", 1, &mut told).await
        }
        Tabled::Etcd => suite::etcd(&plan(&[]), 1, &mut told).await,
        Tabled::Nats => suite::nats(&plan(&[]), 1, &mut told).await,
        Tabled::Php { rounds } => {
            php::run(&args.own, *rounds, span, &mut told).await?;
            if !args.json {
                println!("{}", php::summary(rows));
            }
            Ok(())
        }
        Tabled::Against(options) => {
            let memory = against::run(&plan(&[]), options, &mut told).await?;
            if !args.json {
                println!("{}", against::summary(rows, memory.as_ref()));
            }
            Ok(())
        }
        Tabled::Reads(options) => {
            let found = compare_reads(args, *options, span, &mut told).await?;
            if args.json {
                println!("{}", found.json());
            } else {
                println!("{}", reads::summary(rows, found));
            }
            Ok(())
        }
        Tabled::Observers(options) => {
            observers::run(&args.own, options, (args.in_flight.unwrap_or(32), span), &mut told).await?;
            if !args.json {
                println!("{}", observers::summary(rows));
            }
            Ok(())
        }
        Tabled::Projection { rounds, tasks } => {
            let found = keep_rows(args, (*rounds, *tasks), span, &mut told).await?;
            println!(
                "{}",
                if args.json { found.json().to_string() } else { projection::summary(rows, &found) }
            );
            Ok(())
        }
    }
}

async fn alone(args: &Args, what: &Alone, span: Span) -> Result<()> {
    match what {
        Alone::Migrate { options, engine } => migrate(args, *options, engine).await,
        Alone::Hot(options) => hot(args, *options).await,
        Alone::Watch(options) => watch(args, *options).await,
        Alone::Meet { browsers } => meet(args, *browsers).await,
        Alone::Gap { rounds, engine } => gap(args, *rounds, engine).await,
        Alone::Drafts => drafts(args).await,
        Alone::Erasure(options) => erasure(args, *options).await,
        Alone::Wan(options) => wan(args, options, span).await,
        Alone::Snapshot(options) => {
            let sent = snapshot::run(&args.own, *options).await?;
            println!("{}", if args.json { sent.json().to_string() } else { sent.line() });
            Ok(())
        }
        Alone::Feed(options) => {
            if !args.json {
                println!("{}", feed::head());
            }
            let told = |row: &feed::Row| {
                println!("{}", if args.json { row.json().to_string() } else { row.line() });
            };
            feed::run(&args.own, *options, args.rate.unwrap_or(8_000.0), span, told).await
        }
        Alone::Overload(options) => overload(args, *options).await,
        Alone::ProjectionCap(options) => {
            let found = projection_cap::run(*options, args.forums).await?;
            println!("{}", if args.json { found.json().to_string() } else { found.text() });
            found.check()
        }
    }
}

/// Prints each death as it was survived.
async fn gap(args: &Args, rounds: usize, engine: &str) -> Result<()> {
    let mut system = System::start(engine, &args.own).await?;
    let gaps = gap::run(&mut system, rounds, |gap| {
        println!("{}", if args.json { gap.json().to_string() } else { gap.line() });
    })
    .await;
    system.stop().await?;
    let gaps = gaps?;
    if !args.json {
        println!("{}", gap::summary(&gaps));
    }
    Ok(())
}

/// Prints each distance when it is measured; an error if a post failed, or was lost or doubled.
async fn wan(args: &Args, options: &wan::Options, span: Span) -> Result<()> {
    ensure!(args.rate.is_none(), "wan measures the highest rate, and takes no --rate");
    if !args.json {
        println!("load average {:.1} at the start", cpu::load_average());
        println!("times are medians; *: the forum's primary peer was connected to the leader that failed");
    }
    let load = wan::WriteLoad { writers: args.in_flight.unwrap_or(512), forums: args.forums, span };
    wan::run(&args.own, options, load, |measurement| {
        println!("{}", if args.json { measurement.json().to_string() } else { measurement.text() });
    })
    .await
}

/// Resolves with the name of the first signal that asks this process to end.
async fn stop_signal() -> &'static str {
    let listen = |kind| signal(kind).expect("a running tokio runtime can listen to signals");
    let (mut interrupt, mut terminate) = (listen(SignalKind::interrupt()), listen(SignalKind::terminate()));
    tokio::select! {
        _ = interrupt.recv() => "interrupted",
        _ = terminate.recv() => "terminated",
    }
}
