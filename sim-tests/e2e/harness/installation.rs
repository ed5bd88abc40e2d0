//! Programs that are started one at a time with the flags of the guides, each in its own folder.

use std::{
    fs::{self, File},
    path::PathBuf,
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use loop_local::{LocalConfig, free_ports};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;
use tokio::{
    process::{Child, Command},
    time::{Instant, sleep},
};

use crate::{
    children,
    expect::{self, eventually},
    hubctl::{Said, hubctl_showing},
};

/// How long anything may take on a busy machine.
pub const PATIENCE: Duration = Duration::from_secs(120);

/// Tests send faster than people, and last seconds.
const HURRIED: &str = "--session-messages-per-min 0 --address-messages-per-min 0 --forum-messages-per-min 0 \
    --session-reads-per-min 0 --address-reads-per-min 0 --forum-reads-per-min 0 --peer-probation-s 1 --copy-grace-s 0";
/// Tests search data folders for erased text, which a backup would keep if the test is slow or sets the clock forward.
pub const NO_BACKUPS: &str = "--backup-keep 0";

/// A hub or a peer. Its process and its folder go when it is dropped.
pub struct Installation {
    child: Option<Child>,
    program: &'static str,
    arguments: String,
    folder: TempDir,
    preload: Option<PathBuf>,
    /// The folder with the programs of another version.
    programs: Option<PathBuf>,
    /// The name of the machine that it takes itself to run on.
    machine: String,
    /// Where a hub serves browsers, as `http://host:port`.
    pub url: String,
}

impl Installation {
    /// A hub on free ports, not started yet.
    pub fn hub() -> Result<Self> {
        let ports = free_ports(3, &[])?;
        let listen = ["http", "grpc", "ops"].iter().zip(&ports);
        let listen: String =
            listen.map(|(name, port)| format!("--{name}-listen 127.0.0.1:{port} ")).collect();
        Self::new(
            "loop-hub",
            format!("{listen}{HURRIED} {NO_BACKUPS}"),
            format!("http://127.0.0.1:{}", ports[0]),
        )
    }

    /// A peer, not started yet.
    pub fn peer() -> Result<Self> {
        Self::new("loop-peer", String::new(), String::new())
    }

    /// The same with more flags for each start.
    pub fn with(mut self, flags: &str) -> Self {
        self.arguments = format!("{} {flags}", self.arguments);
        self
    }

    /// The same without these of its usual flags.
    pub fn without(mut self, flags: &str) -> Self {
        self.arguments = self.arguments.replace(flags, "");
        self
    }

    /// The same with a library in `LD_PRELOAD`.
    pub fn preloading(mut self, library: PathBuf) -> Self {
        self.preload = Some(library);
        self
    }

    /// Has it start on the machine of `other` from now on. Otherwise each has a machine of its own.
    pub fn move_beside(&mut self, other: &Self) {
        self.machine.clone_from(&other.machine);
    }

    /// A standalone server that is ready.
    pub async fn standalone() -> Result<Self> {
        let mut hub = Self::hub()?;
        hub.start("--standalone")?;
        hub.ready().await;
        Ok(hub)
    }

    fn new(program: &'static str, arguments: String, url: String) -> Result<Self> {
        let folder = tempfile::Builder::new().prefix("loop-e2e-").tempdir()?;
        let machine = folder.path().display().to_string();
        Ok(Self { child: None, program, arguments, folder, preload: None, programs: None, machine, url })
    }

    /// Starts it with these flags beside its own, and with those of its earlier starts.
    pub fn start(&mut self, flags: &str) -> Result<()> {
        self.arguments = format!("{} {flags}", self.arguments);
        let log = File::create(self.folder.path().join("log"))?;
        let mut command = self.command("")?;
        command.envs(self.preload.iter().map(|library| ("LD_PRELOAD", library)));
        self.child = Some(command.stdout(log.try_clone()?).stderr(log).kill_on_drop(true).spawn()?);
        Ok(())
    }

    /// Waits until a hub says that it is ready.
    pub async fn ready(&self) {
        eventually("ready", PATIENCE, || async {
            expect::ensure(self.log().contains("Ready.\n"), || self.log())
        })
        .await;
    }

    /// Starts a hub again, and returns whether it gets ready; else it has ended.
    pub async fn starts(&mut self) -> Result<bool> {
        self.start("")?;
        let deadline = Instant::now() + PATIENCE;
        while !self.log().contains("Ready.\n") {
            if self.child.as_mut().context("it does not run")?.try_wait()?.is_some() {
                self.child = None;
                return Ok(false);
            }
            ensure!(Instant::now() < deadline, "it neither gets ready nor ends: {}", self.log());
            sleep(Duration::from_millis(20)).await;
        }
        Ok(true)
    }

    /// The program with its usual flags, and then `line`, which is split at blanks.
    pub fn command(&self, line: &str) -> Result<Command> {
        let other = self.programs.as_ref().map(|folder| folder.join(self.program));
        let mut command = Command::new(other.map_or_else(|| LocalConfig::new("").binary(self.program), Ok)?);
        command
            .env("LOOP_MACHINE", &self.machine)
            .args(self.arguments.split_whitespace())
            .arg("--data-dir")
            .arg(self.data_dir())
            .args(line.split_whitespace());
        Ok(command)
    }

    /// Runs a command of the program, such as `doctor`, after its usual flags; `line` is split at blanks.
    pub async fn run(&self, line: &str) -> Result<Said> {
        let output = children::output(&mut self.command(line)?).await?;
        let (out, err) = (String::from_utf8(output.stdout)?, String::from_utf8(output.stderr)?);
        Ok(Said { code: output.status.code(), out, err })
    }

    /// Sends SIGKILL, and waits for its end.
    pub async fn kill(&mut self) -> Result<()> {
        Ok(self.child.take().context("it does not run")?.kill().await?)
    }

    /// Stops it in an orderly way, with SIGTERM, and fails unless it ends with success.
    pub async fn stop(&mut self) -> Result<()> {
        let pid = Pid::from_raw(self.pid().context("it does not run")?.try_into()?).context("no process")?;
        kill_process(pid, Signal::TERM)?;
        ensure!(self.ended().await?, "it has failed: {}", self.log());
        Ok(())
    }

    /// Waits until it ends by itself, and returns whether that was a success.
    pub async fn ended(&mut self) -> Result<bool> {
        let mut child = self.child.take().context("it does not run")?;
        Ok(tokio::time::timeout(PATIENCE, child.wait()).await??.success())
    }

    /// The value of one of its flags.
    pub fn flag(&self, name: &str) -> Option<&str> {
        self.arguments.split_whitespace().skip_while(|word| *word != name).nth(1)
    }

    /// Its process id.
    pub fn pid(&self) -> Option<u32> {
        self.child.as_ref()?.id()
    }

    /// Its `--data-dir`.
    pub fn data_dir(&self) -> PathBuf {
        self.folder.path().join("data")
    }

    /// What it has printed since its last start.
    pub fn log(&self) -> String {
        fs::read_to_string(self.folder.path().join("log")).unwrap_or_default()
    }

    /// Runs `hubctl` with nothing but this hub's `--data-dir`; `line` is split at blanks.
    pub async fn hubctl(&self, line: &str) -> Result<Said> {
        let dir = self.data_dir().display().to_string();
        hubctl_showing(None, &["--data-dir", &dir].into_iter().chain(line.split(' ')).collect::<Vec<_>>())
            .await
    }

    /// The same for what must succeed. Returns its JSON.
    pub async fn done(&self, line: &str) -> Result<Value> {
        let said = self.hubctl(&format!("--json {line}")).await?;
        ensure!(said.code == Some(0), "hubctl {line}: {said:?}");
        said.json()
    }

    /// Invites a volunteer, and starts their peer.
    pub async fn add_volunteer(&self, owner: &str) -> Result<Self> {
        self.add_peer(&format!("--owner {owner}"), &format!("--name {owner}"), None).await
    }

    /// The same with these flags for the invitation and for the peer, which may be one of other `programs`.
    pub async fn add_peer(&self, invitation: &str, flags: &str, programs: Option<PathBuf>) -> Result<Self> {
        let invited = self.done(&format!("invite {invitation}")).await?;
        let mut peer = Self::new("loop-peer", flags.to_owned(), String::new())?;
        peer.programs = programs;
        peer.start(&format!("--join-token {}", invited["join_code"].as_str().context("no code")?))?;
        Ok(peer)
    }

    /// Starts another hub with the command that this one prints, and waits until it is ready.
    pub async fn add_hub(&self, new: &mut Self) -> Result<()> {
        let invited = self.done("hub invite").await?;
        let flags = invited["command"].as_str().and_then(|command| command.strip_prefix("loop-hub "));
        new.start(flags.context("no command")?)?;
        new.ready().await;
        Ok(())
    }

    /// Waits until `holds` is true of the JSON that `hubctl` prints.
    pub async fn until(&self, what: &str, line: &str, holds: impl Fn(&Value) -> bool) {
        eventually(what, PATIENCE, || async {
            let checked = self.done(line).await.and_then(|said| {
                ensure!(holds(&said), "{said:#}");
                Ok(())
            });
            // Each attempt starts a process, so the usual short pause would keep a processor busy.
            if checked.is_err() {
                tokio::time::sleep(std::time::Duration::from_millis(250)).await;
            }
            checked
        })
        .await;
    }
}

impl Drop for Installation {
    fn drop(&mut self) {
        let log = self.log();
        if std::thread::panicking() {
            let lines: Vec<&str> = log.lines().filter(|line| !line.contains(" INFO openraft")).collect();
            eprintln!(
                "--- {} {}\n{}",
                self.program,
                self.url,
                lines[lines.len().saturating_sub(25)..].join("\n")
            );
        } else {
            assert!(!log.contains("panicked at"), "{log}");
        }
    }
}
