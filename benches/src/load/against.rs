//! Comparison `against`: commits through this build and through another one, in turns. It shows what a change has done to the cost of a
//! write, on a machine whose speed varies by more than that from one minute to the next.
//!
//! Each build is started by its own `loop-local`, as `make run` does, so the other one may have any flags and any protocol. Writers
//! use all hubs: through one, a leader might be compared with a follower.

use std::{
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use anyhow::{Context, Error, Result, bail, ensure};
use clap::Args;
use tempfile::TempDir;
use tokio::{
    io::{AsyncBufReadExt, BufReader, Lines},
    process::{Child, ChildStdout, Command},
    time::timeout,
};

use super::{
    http_write,
    report::{self, Row},
    stop::stop,
    suite::{Bench, Plan, Told},
};

/// The builds' names in tables.
const THIS: &str = "this";
/// The one that is compared with.
const OTHER: &str = "other";

/// What both do.
const WORKLOAD: &str = "write, all hubs";

/// Connections, unless others are asked for.
const WRITERS: usize = 32;
/// Longest start of a system.
const START_TIMEOUT: Duration = Duration::from_secs(120);
/// Longest stop.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);

/// What is compared with.
#[derive(Args, Clone, Debug)]
pub struct Options {
    /// Folder with loop-local, loop-hub and loop-peer of the other build
    pub other: PathBuf,
    /// Rounds
    #[arg(long, default_value_t = 9)]
    pub rounds: usize,
    /// The hubs' log engine: sled or segment
    #[arg(long, default_value = "sled")]
    pub engine: String,
}

/// Three hubs and three peers of one build. Dropped, they are stopped and their data is deleted.
struct Build {
    local: Child,
    /// Kept open: it says more when it stops.
    said: Lines<BufReader<ChildStdout>>,
    processes: Processes,
    _folder: TempDir,
}

/// What `loop-local` has started.
#[derive(Default)]
struct Processes {
    hubs: Vec<u32>,
    peers: Vec<u32>,
    /// The hubs' addresses for browsers.
    http: Vec<String>,
}

impl Processes {
    /// Takes note of a line of `loop-local`'s table, such as `hub-1  pid 25316  http 127.0.0.1:21991 …`.
    fn note(&mut self, line: &str) {
        let after = |word| line.split_whitespace().skip_while(|each| *each != word).nth(1);
        let Some(pid) = after("pid").and_then(|pid| pid.parse().ok()) else { return };
        match after("http") {
            Some(http) => {
                self.hubs.push(pid);
                self.http.push(http.to_owned());
            }
            None => self.peers.push(pid),
        }
    }
}

impl Build {
    async fn start(programs: &Path, engine: &str) -> Result<Self> {
        let folder = tempfile::Builder::new().prefix("loop-load-").tempdir()?;
        let program = programs.join("loop-local");
        let mut command = Command::new(&program);
        command.args(["--http-port", "0", "--grpc-port", "0", "--log-engine", engine]);
        command.arg("--data-dir").arg(folder.path()).arg("--bin-dir").arg(programs);
        let local = command.stdin(Stdio::null()).stdout(Stdio::piped()).kill_on_drop(true).spawn();
        let mut local = local.with_context(|| format!("cannot start {}", program.display()))?;
        let said = BufReader::new(local.stdout.take().context("its output is not piped")?).lines();
        let mut build = Self { local, said, processes: Processes::default(), _folder: folder };
        let up = timeout(START_TIMEOUT, build.comes_up()).await.map_err(Error::from).flatten();
        up.with_context(|| format!("{} has not started three hubs and three peers", program.display()))?;
        Ok(build)
    }

    /// Reads the table of processes, up to the line that says whether they serve.
    async fn comes_up(&mut self) -> Result<()> {
        while let Some(line) = self.said.next_line().await? {
            if line.contains("Ctrl-C") {
                let Processes { hubs, peers, .. } = &self.processes;
                ensure!(line.starts_with("Open http") && hubs.len() == 3 && peers.len() == 3, "{line}");
                return Ok(());
            }
            self.processes.note(&line);
        }
        bail!("it has ended")
    }

    async fn turn(&self, plan: &Plan, name: &str, round: usize, told: Told<'_>) -> Result<()> {
        let Processes { hubs, peers, http } = &self.processes;
        let writers = http_write::arrive_at(http, plan.in_flight.unwrap_or(WRITERS), plan.forums).await?;
        let mut bench = Bench::of(name, round, plan.span, (hubs.clone(), peers.clone()), told);
        bench.run(WORKLOAD.into(), writers.write(plan.pace(), plan.span)).await.map(drop)
    }
}

impl Drop for Build {
    fn drop(&mut self) {
        stop(&mut self.local, STOP_TIMEOUT);
    }
}

/// Starts both builds and lets them take turns. Who begins changes with each round.
pub async fn run(plan: &Plan, options: &Options, told: Told<'_>) -> Result<()> {
    let own = match &plan.own.bin_dir {
        Some(programs) => programs.clone(),
        None => std::env::current_exe()?.with_file_name(""),
    };
    eprintln!("starting 3 hubs and 3 peers of each build, log engine {} …", options.engine);
    let this = Build::start(&own, &options.engine).await?;
    let other = Build::start(&options.other, &options.engine).await?;
    let mut builds = [(THIS, &this), (OTHER, &other)];
    for round in 1..=options.rounds {
        for (name, build) in builds {
            build.turn(plan, name, round, &mut *told).await?;
        }
        builds.reverse();
    }
    Ok(())
}

/// Rates, latencies and ratios over the rounds.
pub fn summary(rows: &[Row]) -> String {
    let of = |value: fn(&Row) -> f64| report::ratio_text(rows, WORKLOAD, (THIS, OTHER), value);
    format!(
        "{}\nratios round by round, this build to the other\nprocessor time of a write {:>20}\nrate                      {:>20}\n\
         p50                       {:>20}",
        report::medians(rows),
        of(Row::cpu_us),
        of(|row| row.summary.rate),
        of(|row| row.summary.p50.as_secs_f64()),
    )
}
