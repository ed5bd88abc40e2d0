//! Comparison `projection`: writes through a hub that keeps its rows in MariaDB, and through one that does not, in turn. Owns how far the
//! rows are behind meanwhile, and that they are those of the hub's state after MariaDB and the hub were killed.
//!
//! Each of the two is a group by itself, with one peer: whoever writes the rows has most to do then, and nobody else waits for others.
//! While the two are compared nobody asks how far the rows are: that would cost one of them alone. It is asked in a run after that, of
//! which the machine can take more.

use std::{convert::Infallible, time::Duration};

use anyhow::{Context, Result, ensure};
use loop_proto::v1::{ProjectionInfo, ProjectionStanding};
use serde_json::{Value, json};
use tokio::{
    task::spawn_blocking,
    time::{Instant, MissedTickBehavior, interval, sleep},
};

use super::{
    Figures, Pace, Span, Summary,
    figures::millis,
    http_write::{self, Through},
    mariadb::MariaDb,
    report::{self, Row},
    suite::{Bench, Told, beside},
    system::{Own, System},
};

/// The systems' names: without rows, and with them.
const WITHOUT: &str = "without";
const WITH: &str = "rows";
/// That with rows, while its database and its hub fall.
const FALLING: &str = "falling";
/// What is asked of each.
const WORKLOAD: &str = "write";
/// The same at a steady rate, while it is looked how far the rows are.
const STEADY: &str = "write, steady";
/// That rate, in parts of the one before, unless somebody has given one.
const STEADY_SHARE: f64 = 0.7;
/// How often it is looked how far the rows are.
const LOOK_EVERY: Duration = Duration::from_millis(10);
/// The longest run: whoever waits sees now and then that it goes on.
const RUN_MAX: Duration = Duration::from_secs(300);
/// How long they may take to be made anew, or compared.
const ROWS_WITHIN: Duration = Duration::from_secs(120);

/// How much of it.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// Rounds of the comparison.
    pub rounds: usize,
    /// Messages after that, before the rows are compared with the state.
    pub tasks: u64,
    /// Who writes at a time.
    pub writers: usize,
    /// Forums that they are spread over.
    pub forums: usize,
    /// How often.
    pub pace: Pace,
    /// Times of one run.
    pub span: Span,
}

/// The results that belong to no single run.
#[derive(Clone, Debug)]
pub struct Found {
    /// For how long the oldest had waited that was not in the tables, each time that somebody looked.
    pub lag: Summary,
    /// How many messages a second were written meanwhile.
    pub rate: f64,
    /// The newest record of the log in the end.
    pub records: u64,
    /// How many rows there are of them.
    pub rows: u64,
    /// What these take of the database's memory, as it says.
    pub bytes: u64,
}

impl Found {
    /// One JSON object.
    pub fn json(&self) -> Value {
        let Self { lag, rate, records, rows, bytes } = self;
        json!({ "lag": lag.json(), "rate": rate, "records": records, "rows": rows, "bytes": bytes })
    }
}

/// Lets both take turns, and then has everything fall that can.
pub async fn run(own: &Own, options: Options, told: Told<'_>) -> Result<Found> {
    eprintln!("starting MariaDB, and two hubs with a peer each …");
    let database = MariaDb::start_stock();
    let url = database.create("loop_h1");
    let without = start(own, None).await?;
    let mut with = start(own, Some(url)).await?;
    let compared = compare(&without, &with, options, &mut *told).await;
    without.stop().await?;
    let (lag, rate) = compared?;
    let found = survive(&mut with, database, options, told).await;
    with.stop().await?;
    let (records, rows, bytes) = found?;
    Ok(Found { lag: lag.summary(options.span.measured), rate, records, rows, bytes })
}

async fn start(own: &Own, url: Option<String>) -> Result<System> {
    let url = url.map(|url| ("LOOP_HUB_PROJECTION_URL".to_owned(), url));
    System::start_with("sled", own, |config| {
        (config.hubs, config.peers) = (1, 1);
        config.env.extend(url);
    })
    .await
}

/// How far the rows were behind at a steady rate, and that rate.
async fn compare(
    without: &System,
    with: &System,
    options: Options,
    told: Told<'_>,
) -> Result<(Figures, f64)> {
    let (mut lag, mut written) = (Figures::default(), 0);
    let seconds = options.span.measured.as_secs_f64();
    caught_up(with).await?;
    for round in 1..=options.rounds {
        write(without, (WITHOUT, round), options, &mut *told).await?;
        let most = write(with, (WITH, round), options, &mut *told).await?;
        let rate = match options.pace {
            Pace::Open(rate) => rate,
            // With two writes for each measured time, at least one is due inside it.
            Pace::Closed => (STEADY_SHARE * most as f64).max(2.0) / seconds,
        };
        written += follow(with, (round, rate), options, &mut lag, &mut *told).await?;
    }
    Ok((lag, written as f64 / seconds / options.rounds.max(1) as f64))
}

/// Looks how far the rows are while so many messages a second are written, from when that is steady; how many messages.
async fn follow(
    with: &System,
    (round, rate): (usize, f64),
    options: Options,
    lag: &mut Figures,
    told: Told<'_>,
) -> Result<u64> {
    let Options { writers, forums, span, .. } = options;
    let writers = http_write::arrive(with, Through::One, writers, forums).await?;
    let work = writers.write(Pace::Open(rate), span);
    let looking = async {
        sleep(span.warmup).await;
        look(with, lag).await
    };
    let mut bench = Bench::of(WITH, round, span, with.pids(), told);
    let written = beside(looking, bench.run(STEADY.to_owned(), work)).await?;
    // A short run can end before the first look is answered.
    if lag.is_empty() {
        lag.took(Duration::from_millis(shown(with).await?.lag_ms));
    }
    Ok(written)
}

/// How many messages were written.
async fn write(
    system: &System,
    (name, round): (&str, usize),
    options: Options,
    told: Told<'_>,
) -> Result<u64> {
    let Options { writers, forums, pace, span, .. } = options;
    let writers = http_write::arrive(system, Through::One, writers, forums).await?;
    let mut bench = Bench::of(name, round, span, system.pids(), told);
    bench.run(WORKLOAD.to_owned(), writers.write(pace, span)).await
}

async fn look(system: &System, lag: &mut Figures) -> Result<Infallible> {
    let mut due = interval(LOOK_EVERY);
    due.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        due.tick().await;
        lag.took(Duration::from_millis(shown(system).await?.lag_ms));
    }
}

async fn shown(system: &System) -> Result<ProjectionInfo> {
    system.admin().projection().await?.projection.context("the hub keeps no rows")
}

/// Waits until the rows are of this moment.
async fn caught_up(system: &System) -> Result<ProjectionInfo> {
    let until = Instant::now() + ROWS_WITHIN;
    loop {
        let info = shown(system).await?;
        if info.standing() == ProjectionStanding::CaughtUp && info.lag_records == 0 {
            return Ok(info);
        }
        ensure!(Instant::now() < until, "the rows are not of this moment within {ROWS_WITHIN:?}: {info:?}");
        sleep(LOOK_EVERY).await;
    }
}

/// MariaDB is killed while people write, and the hub after that. The rows are compared when so many messages were written. The newest
/// record then, and how many rows and bytes there are.
async fn survive(
    system: &mut System,
    mut database: MariaDb,
    options: Options,
    told: Told<'_>,
) -> Result<(u64, u64, u64)> {
    let falls = async {
        sleep(options.span.warmup + options.span.measured / 2).await;
        let again = || {
            database.kill();
            database.start_again();
            database
        };
        // Somebody writes meanwhile.
        spawn_blocking(again).await
    };
    let (written, fallen) = tokio::join!(write(system, (FALLING, 1), options, &mut *told), falls);
    // Runs until the rows were compared.
    let _database = fallen?;
    let mut written = written?;
    system.restart_hub().await?;
    let mut longer = options;
    for round in 2.. {
        let now = write(system, (FALLING, round), longer, &mut *told).await?;
        written += now;
        if written >= options.tasks {
            break;
        }
        // All that is left in one run, if it goes on like this.
        let left = (options.tasks - written) as f64 / now.max(1) as f64;
        let measured = longer.span.measured.mul_f64(left);
        longer.span.measured = measured.min(RUN_MAX).max(options.span.measured);
    }
    let ProjectionInfo { newest_record, .. } = caught_up(system).await?;
    let verified = system.admin().verify_projection(ROWS_WITHIN).await?;
    ensure!(verified.differing == 0, "rows differ from the hub's state: {verified:?}");
    Ok((newest_record, verified.rows, shown(system).await?.bytes))
}

/// Rates, latencies and ratios over the rounds, and what was found beside.
pub fn summary(rows: &[Row], found: &Found) -> String {
    let ratio = |value: &dyn Fn(&Row) -> f64| report::ratio_text(rows, WORKLOAD, (WITH, WITHOUT), value);
    let (rate, p99) = (ratio(&|row| row.summary.rate), ratio(&|row| row.summary.p99.as_secs_f64()));
    let Found { lag, rate: steady, records, rows: kept, bytes } = found;
    let [p50, p99_behind, max] = [lag.p50, lag.p99, lag.max].map(millis);
    format!(
        "{}\nratios round by round, with rows to without: rate {rate}, p99 {p99}\n\
         at {steady:.0} messages a second the rows were behind by {p50:.0} ms (p50), {p99_behind:.0} ms (p99), {max:.0} ms at most\n\
         after MariaDB and the hub were killed, all {kept} rows are those of the hub's state at record {records}; they take {:.1} MiB\n",
        report::medians(rows),
        *bytes as f64 / f64::from(1 << 20),
    )
}
