//! Workload `snapshot`: a new hub enters a group with a large state, over a link that breaks again and again. How long the snapshot takes,
//! and how much more memory both hubs need meanwhile.
//!
//! The state is that of a group in which people have written much, and whose peers have been away since: its hubs keep the task log for
//! them. Millions of messages would take long over sockets. So a hub's state machine applies them in this process, and the first hub is
//! started with the snapshot that it leaves.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::Stdio,
    sync::Arc,
    time::Duration,
};

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use loop_admin::Admin;
use loop_local::{LocalCluster, LocalConfig, Who, free_ports};
use loop_proto::hub_folder::LOG_FOLDER;
use loop_raft_store::{
    log_store::{self, Engine, LogStoreConfig},
    machine::Bounds,
    raft_types::HubNode,
};
use loop_storm::progress::Progress;
use serde_json::{Value, json};
use tokio::{
    process::{Child, Command},
    task::yield_now,
    time::{Instant, sleep},
};

use super::{
    cpu::{most_resident, resident},
    link::Link,
    system::{Own, System},
};
use crate::{
    machine::{Machine, Nobody},
    writers,
};

const MIB: u64 = 1 << 20;

/// Hubs keep as much of the task log for peers that are away as operators may allow. Where nobody has changed its bounds, that is a million
/// records or 1 GiB, and hubs take no more messages at twice as much: then a snapshot has less than 2 GiB.
const BOUNDS: Bounds = Bounds { records_max: 100_000_000, records_bytes_max: 64 << 30, ..Bounds::FOUNDING };
/// Forums in which people write, and messages that are written together.
const FORUMS: u32 = 1_000;
const AT_ONCE: u64 = 100;

/// How long the first hub may take to read its state and lead, and the second one to have it, too.
const READY_WITHIN: Duration = Duration::from_secs(600);
const OVER_WITHIN: Duration = Duration::from_secs(600);
/// For how long a hub has nothing to do before its memory counts as that of an idle one.
const SETTLE: Duration = Duration::from_secs(2);
/// How often it is looked how far they are.
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// How large, and over what.
#[derive(Args, Clone, Copy, Debug)]
pub struct Options {
    /// MiB that the snapshot has at least. Each of two hubs needs more memory than that for its state
    #[arg(long, default_value_t = 200)]
    pub mib: u64,
    /// Seconds after which the link breaks, again and again
    #[arg(long, default_value_t = 5.0)]
    pub break_every: f64,
    /// MiB that it carries in a second
    #[arg(long, default_value_t = 100.0)]
    pub link_mib: f64,
}

/// What came of it.
#[derive(Clone, Copy, Debug)]
pub struct Sent {
    /// The snapshot's size.
    bytes: u64,
    /// How long it was on its way.
    came_in: Duration,
    /// How long the new hub needed for it after that.
    taken_in: Duration,
    breaks: u32,
    /// By how much both hubs' memory was above what they had before, while it was on its way. The first had the state before, the new one
    /// did not.
    above: [i64; 2],
    /// What both have in the end, with the state and nothing to do.
    hold: [i64; 2],
    /// By how much the new hub's memory was above that when it was largest.
    above_end: i64,
}

impl Sent {
    /// Three lines.
    pub fn line(&self) -> String {
        let mib = |bytes: i64| bytes as f64 / MIB as f64;
        let ([from, to], [from_holds, to_holds]) = (self.above.map(mib), self.hold.map(mib));
        format!(
            "{:.0} MiB came over in {:.1} s, while the link broke {} times; the new hub had taken them in {:.1} s later\n\
             memory above that of idle hubs meanwhile: {from:.0} MiB where it was sent, {to:.0} MiB where it came\n\
             with this state and nothing to do they hold {from_holds:.0} and {to_holds:.0} MiB; the new hub never had more than \
             {:.0} MiB above that",
            self.bytes as f64 / MIB as f64,
            self.came_in.as_secs_f64(),
            self.breaks,
            self.taken_in.as_secs_f64(),
            mib(self.above_end),
        )
    }

    /// One JSON object.
    pub fn json(&self) -> Value {
        json!({
            "bytes": self.bytes,
            "seconds": self.came_in.as_secs_f64(),
            "taken_in_seconds": self.taken_in.as_secs_f64(),
            "breaks": self.breaks,
            "bytes_above_idle": { "from": self.above[0], "to": self.above[1], "taken_in": self.above_end },
            "bytes_held": { "from": self.hold[0], "to": self.hold[1] },
        })
    }
}

/// Starts a hub with a large state, and has another one join it.
pub async fn run(own: &Own, options: Options) -> Result<Sent> {
    ensure!(
        options.mib > 0 && options.break_every > 0.0 && options.link_mib > 0.0,
        "--mib, --break-every and --link-mib must be above 0"
    );
    let prepared = System::prepare("segment", own, |config| {
        (config.hubs, config.peers, config.ready_within) = (1, 0, READY_WITHIN);
    })?;
    eprintln!("people write until a snapshot has {} MiB …", options.mib);
    let bytes = fill(&prepared.0, options.mib * MIB).await.context("making the first hub's state")?;
    let system = System::start_prepared(prepared).await?;
    let sent = send(&system, own, options, bytes).await;
    system.stop().await?;
    sent
}

async fn send(system: &System, own: &Own, options: Options, bytes: u64) -> Result<Sent> {
    sleep(SETTLE).await;
    eprintln!("a new hub joins, and is sent {} MiB …", bytes / MIB);
    let folder = tempfile::Builder::new().prefix("loop-load-hub-").tempdir()?;
    let mut hub = NewHub::start(system, own, options, folder.path()).await?;
    let watched = hub.watch(system, bytes).await;
    // Without the other one's vote the first hub would not lead any more when it is stopped; nobody minds.
    hub.process.kill().await?;
    watched.with_context(|| format!("the new hub's log ends with\n{}", hub.log_end()))
}

/// Leaves a snapshot for the only hub, which has never run: the state of a group whose task log has so many bytes. The snapshot's size.
async fn fill(cluster: &LocalCluster, bytes: u64) -> Result<u64> {
    let snapshots = cluster.data_dir(Who::Hub(0)).join("snapshots");
    // A hub refuses a snapshot whose log is missing.
    log_store::open(LogStoreConfig::new(snapshots.with_file_name(LOG_FOLDER), Engine::Segment))?;
    let mut machine = Machine::open(&snapshots, Arc::new(Nobody), BOUNDS)?;
    machine.apply(writers::founding(FORUMS)).await?;
    let mut progress = Progress::new("MiB");
    let (mut written, mut newest, mut logged) = (0, 0, 0);
    while logged < bytes {
        machine.write(written..written + AT_ONCE, FORUMS).await?;
        written += AT_ONCE;
        machine.state.read(|state| {
            logged += state.records_after(newest).map(|record| record.encoded.len() as u64).sum::<u64>();
            newest = state.newest();
        });
        progress.set(logged / MIB, bytes / MIB);
        // Else this would never wait, and no signal would be heard.
        yield_now().await;
    }
    let [grpc_addr, http_addr, hub_addr] =
        [cluster.hub_grpc(0), cluster.hub_http(0), cluster.hub_link(0)].map(|at| at.to_string());
    machine.leave_to(HubNode { grpc_addr, http_addr, hub_addr, ..HubNode::default() }).await
}

/// A hub that is reached over a bad link.
struct NewHub {
    process: Child,
    link: Link,
    admin: Admin,
    /// Where its snapshots lie.
    snapshots: PathBuf,
    log: PathBuf,
}

impl NewHub {
    async fn start(system: &System, own: &Own, options: Options, folder: &Path) -> Result<Self> {
        let at = |port: &u16| format!("127.0.0.1:{port}");
        let free: Vec<String> = free_ports(5, &[])?.iter().map(at).collect();
        let [http, grpc, hubs, ops, near] = &free[..] else { bail!("five ports were asked for") };
        let every = Duration::try_from_secs_f64(options.break_every)?;
        let link = Link::lay(near.parse()?, hubs.parse()?, options.link_mib * MIB as f64, every)?;
        let first = system.hubs.first().context("no hub")?;
        let of_first = format!("{}={}/{}/{}", first.id, first.grpc, first.http, first.hubs);
        let id = first.id + 1;
        let (log, data) = (folder.join("log"), folder.join("data"));
        let said = File::create(&log)?;
        let program =
            LocalConfig { bin_dir: own.bin_dir.clone(), ..LocalConfig::new(folder) }.binary("loop-hub")?;
        let process = Command::new(program)
            .args(["--node-id", &id.to_string(), "--http-listen", http, "--grpc-listen", grpc])
            .args([
                "--hub-listen",
                hubs,
                "--ops-listen",
                ops,
                "--join",
                &first.hubs,
                "--log-engine",
                "segment",
            ])
            .args(["--cluster", &format!("{of_first},{id}={grpc}/{http}/{near}")])
            .arg("--data-dir")
            .arg(&data)
            .args(&own.hub_arg)
            .env("LOOP_HUB_JOIN_TOKEN", &system.secrets.join_token)
            .env("LOOP_HUB_ADMIN_TOKEN", &system.secrets.admin_token)
            .env("LOOP_HUB_GROUP_SECRET", &system.secrets.group_secret)
            .stdin(Stdio::null())
            .stdout(said.try_clone()?)
            .stderr(said)
            .kill_on_drop(true)
            .spawn()?;
        let admin = Admin::new(std::slice::from_ref(ops), Duration::from_secs(5))?;
        let admin = admin.with_token(system.secrets.admin_token.clone().into())?;
        Ok(Self { process, link, admin, snapshots: data.join("snapshots"), log })
    }

    /// Until it has applied what the first hub has by now, of which `bytes` are in a snapshot, and has nothing more to do.
    async fn watch(&mut self, system: &System, bytes: u64) -> Result<Sent> {
        let began_at = Instant::now();
        let wanted = system.admin().status().await?.applied_index;
        let (from, to) = (system.pids().0, vec![self.process.id().context("the new hub has ended")?]);
        let held = || [resident(&from), resident(&to)];
        let (mut idle, mut most, mut came) = (held(), held(), None);
        loop {
            let (now, here) = (held(), self.came());
            if here == 0 {
                idle[1] = now[1];
            }
            match came {
                None if here < bytes => most = [most[0].max(now[0]), most[1].max(now[1])],
                None => came = Some((began_at.elapsed(), self.link.breaks())),
                Some((came_in, breaks)) => {
                    let status = self.admin.status().await;
                    if status.is_ok_and(|status| status.applied_index >= wanted) {
                        let taken_in = began_at.elapsed() - came_in;
                        sleep(SETTLE).await;
                        let (above, hold) = ([most[0] - idle[0], most[1] - idle[1]], held());
                        let above_end = most_resident(&to) - hold[1];
                        return Ok(Sent { bytes, came_in, taken_in, breaks, above, above_end, hold });
                    }
                }
            }
            ensure!(self.process.try_wait()?.is_none(), "the new hub has ended by itself");
            ensure!(began_at.elapsed() < OVER_WITHIN, "the new hub lacks something after {OVER_WITHIN:?}");
            sleep(LOOK_EVERY).await;
        }
    }

    /// Bytes of snapshots that it has on its disk.
    fn came(&self) -> u64 {
        let files = fs::read_dir(&self.snapshots).into_iter().flatten().flatten();
        files.filter_map(|file| Some(file.metadata().ok()?.len())).max().unwrap_or(0)
    }

    fn log_end(&self) -> String {
        let log = fs::read_to_string(&self.log).unwrap_or_default();
        let lines: Vec<&str> = log.lines().collect();
        lines[lines.len().saturating_sub(12)..].join("\n")
    }
}
