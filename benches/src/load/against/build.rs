//! A running system of one build, started by that build's own `loop-local`. So it may have any flags and any protocol.

use std::{path::Path, process::Stdio, time::Duration};

use anyhow::{Context, Error, Result, bail, ensure};
use tempfile::TempDir;
use tokio::{
    io::{AsyncBufReadExt, BufReader, Lines},
    process::{Child, ChildStdout, Command},
    time::timeout,
};

use crate::load::stop::stop;

/// Longest start of a system.
const START_TIMEOUT: Duration = Duration::from_secs(120);
/// Longest stop.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);

/// Hubs and as many peers of one build. Dropped, they are stopped and their data is deleted.
pub(super) struct Build {
    local: Child,
    /// Kept open: it says more when it stops.
    said: Lines<BufReader<ChildStdout>>,
    pub processes: Processes,
    _folder: TempDir,
}

/// What `loop-local` has started.
#[derive(Default)]
pub(super) struct Processes {
    pub hubs: Vec<u32>,
    pub peers: Vec<u32>,
    /// The hubs' addresses for browsers.
    pub http: Vec<String>,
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
    pub async fn start(programs: &Path, engine: &str, hubs: usize) -> Result<Self> {
        let folder = tempfile::Builder::new().prefix("loop-load-").tempdir()?;
        let program = programs.join("loop-local");
        let mut command = Command::new(&program);
        command.args(["--http-port", "0", "--grpc-port", "0", "--log-engine", engine]);
        command.args(["--hubs", &hubs.to_string(), "--peers", &hubs.to_string()]);
        command.arg("--data-dir").arg(folder.path()).arg("--bin-dir").arg(programs);
        let local = command.stdin(Stdio::null()).stdout(Stdio::piped()).kill_on_drop(true).spawn();
        let mut local = local.with_context(|| format!("cannot start {}", program.display()))?;
        let said = BufReader::new(local.stdout.take().context("its output is not piped")?).lines();
        let mut build = Self { local, said, processes: Processes::default(), _folder: folder };
        let up = timeout(START_TIMEOUT, build.comes_up(hubs)).await.map_err(Error::from).flatten();
        up.with_context(|| format!("{} has not started its hubs and peers", program.display()))?;
        Ok(build)
    }

    /// Reads the table of processes, up to the line that says whether they serve.
    async fn comes_up(&mut self, wanted: usize) -> Result<()> {
        while let Some(line) = self.said.next_line().await? {
            if line.contains("Ctrl-C") {
                let Processes { hubs, peers, .. } = &self.processes;
                ensure!(
                    line.starts_with("Open http") && hubs.len() == wanted && peers.len() == wanted,
                    "{line}"
                );
                return Ok(());
            }
            self.processes.note(&line);
        }
        bail!("it has ended")
    }
}

impl Drop for Build {
    fn drop(&mut self) {
        stop(&mut self.local, STOP_TIMEOUT);
    }
}
