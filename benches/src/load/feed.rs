//! Workload `feed`: what it costs a hub to have a thousand peers connected, and to send them the log. Each record is for the peers that
//! hold its forum, so the cost should follow the records that are sent, however many peers there are.
//!
//! The driver plays the peers: they only listen. What is committed is what `proposals` commits.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use anyhow::{Result, bail, ensure};
use bytes::Bytes;
use clap::Args;
use loop_proto::v1::{self, command::Body, outcome::Kind};
use loop_storm::machine;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::{
    Pace, Span, cpu,
    door::{self, Door},
    peer::{self, Identity, Listener},
    proposals::{self, Marks},
    system::{Own, System, random_bytes},
};

/// Copies of a forum.
const COPIES: usize = 3;
/// Forums of whose records each peer but those of the last size gets its share.
const FEW_FORUMS: usize = 100;
/// Forums opened at once.
const OPENED_AT_ONCE: usize = 256;
/// Raft entries between snapshots: there is to be none while it is measured.
const SNAPSHOT_ENTRIES: u64 = 100_000_000;
/// Milliseconds between heartbeats of hub and peers. Volunteers' are closer together, but nobody plays so many of them.
const HEARTBEAT_MS: u32 = 2000;
/// After so long without a record everybody has heard everything.
const QUIET: Duration = Duration::from_millis(500);
/// How long the last records may take.
const HEARD_WITHIN: Duration = Duration::from_secs(30);

/// How much of it.
#[derive(Args, Clone, Copy, Debug)]
pub struct Options {
    /// Peers that are connected in the end; each needs a file descriptor here and one at the hub
    #[arg(long, default_value_t = 1_000)]
    pub connected: usize,
    /// Forums that they hold in the end, three copies of each
    #[arg(long, default_value_t = 1_000)]
    pub held: usize,
}

/// One stretch of time.
#[derive(Clone, Copy, Debug)]
pub struct Row {
    connected: usize,
    forums: usize,
    /// Records committed in a second; 0: nobody has written.
    rate: f64,
    /// To how many peers each was sent.
    copies: usize,
    /// What the hub has used of a processor.
    cores: f64,
    /// What sending one record has taken of it, microseconds: what is committed for nobody is the measure.
    sending_us: Option<f64>,
}

/// The head of the table.
pub fn head() -> String {
    format!(
        "{:>9} {:>9} {:>10} {:>7} {:>8} {:>12} {:>18}",
        "peers", "forums", "records /s", "copies", "sent /s", "hub's cores", "µs a record sent"
    )
}

impl Row {
    /// One line of it.
    pub fn line(&self) -> String {
        let Self { connected, forums, rate, copies, cores, sending_us } = *self;
        let sending = sending_us.map_or_else(String::new, |us| format!("{us:.1}"));
        let sent = rate * copies as f64;
        format!("{connected:>9} {forums:>9} {rate:>10.0} {copies:>7} {sent:>8.0} {cores:>12.3} {sending:>18}")
    }

    /// One JSON object.
    pub fn json(&self) -> Value {
        json!({
            "connected": self.connected,
            "forums": self.forums,
            "rate": self.rate,
            "copies": self.copies,
            "cores": self.cores,
            "sending_us": self.sending_us,
        })
    }
}

/// Starts a hub and has ever more peers connect to it; `told` hears of each stretch of time.
pub async fn run(
    own: &Own,
    options: Options,
    rate: f64,
    span: Span,
    mut told: impl FnMut(&Row),
) -> Result<()> {
    let most = machine::connections_max();
    ensure!(
        (COPIES..=most).contains(&options.connected),
        "--connected must be {COPIES} to {most}, for which this process may open files"
    );
    ensure!(options.held > 0, "--held must be above 0");
    let system = System::start_with("sled", own, |config| {
        (config.hubs, config.peers) = (1, 0);
        let snapshots = ["--snapshot-entries".to_owned(), SNAPSHOT_ENTRIES.to_string()];
        let heartbeats = ["--peer-heartbeat-ms".to_owned(), HEARTBEAT_MS.to_string()];
        let still = ["--balance", "false"].map(str::to_owned);
        config.hub_args.extend([snapshots, heartbeats, still].concat());
    })
    .await?;
    let fed = feed(&system, options, (rate, span), &mut told).await;
    system.stop().await?;
    fed
}

async fn feed(
    system: &System,
    options: Options,
    pace: (f64, Span),
    told: &mut impl FnMut(&Row),
) -> Result<()> {
    system.set_bounds(&[("forums", 2 * options.held as u64 + 1_000)]).await?;
    let mut hall = Hall::open(system, pace).await?;
    let mut sizes = [options.connected / 100, options.connected / 10, options.connected].to_vec();
    sizes.retain(|size| *size >= COPIES);
    sizes.dedup();
    for size in sizes {
        let is_last = size == options.connected;
        eprintln!("{size} peers connect …");
        hall.grow(size).await?;
        let count = if is_last { options.held } else { FEW_FORUMS.min(options.held) };
        let forums = hall.open_forums(count, COPIES).await?;
        told(&hall.rest().await?);
        // What is for nobody shows what the rest costs.
        let nobody = hall.write(&hall.nobodys, 0, None).await?;
        told(&nobody);
        if is_last {
            let single = hall.open_forums(FEW_FORUMS, 1).await?;
            told(&hall.write(&single, 1, Some(&nobody)).await?);
        }
        told(&hall.write(&forums, COPIES, Some(&nobody)).await?);
    }
    Ok(())
}

/// The peers that listen, and what there is for them.
struct Hall<'a> {
    system: &'a System,
    rate: f64,
    span: Span,
    peers: Vec<u32>,
    listeners: Vec<Listener>,
    heard: Arc<AtomicU64>,
    /// A forum whose only peer never comes.
    nobodys: Vec<u32>,
    forums: usize,
}

impl<'a> Hall<'a> {
    async fn open(system: &'a System, (rate, span): (f64, Span)) -> Result<Self> {
        let nobody = peer::join(system, &Identity::new()).await?;
        let nobodys = open(&mut Door::open(system).await?, vec![vec![nobody]]).await?;
        let (peers, listeners, heard) = (Vec::new(), Vec::new(), Arc::default());
        Ok(Self { system, rate, span, peers, listeners, heard, nobodys, forums: 1 })
    }

    /// Until so many are there.
    async fn grow(&mut self, size: usize) -> Result<()> {
        let hub = &self.system.hubs[0].grpc;
        let cursor = self.system.newest().await?;
        while self.peers.len() < size {
            let identity = Identity::new();
            let peer = peer::join(self.system, &identity).await?;
            let listener = Listener::counting(hub, peer, &identity, cursor, self.heard.clone()).await?;
            self.listeners.push(listener);
            self.peers.push(peer);
        }
        Ok(())
    }

    /// Evenly on all who are there.
    async fn open_forums(&mut self, count: usize, copies: usize) -> Result<Vec<u32>> {
        let peers = &self.peers;
        let holder = |at: usize, copy: usize| peers[(at + copy * peers.len() / copies) % peers.len()];
        let holders = |at: usize| (0..copies).map(|copy| holder(at, copy)).collect::<Vec<u32>>();
        let holders = (0..count).map(holders).collect();
        let forums = open(&mut Door::open(self.system).await?, holders).await?;
        self.forums += forums.len();
        self.all_heard().await;
        Ok(forums)
    }

    /// Returns when nothing comes any more.
    async fn all_heard(&self) {
        let mut before = None;
        while before != Some(self.heard.load(Ordering::Relaxed)) {
            before = Some(self.heard.load(Ordering::Relaxed));
            sleep(QUIET).await;
        }
    }

    /// What the hub does while nobody writes.
    async fn rest(&self) -> Result<Row> {
        let (hubs, _) = self.system.pids();
        let (before, began_at) = (cpu::seconds(&hubs), Instant::now());
        sleep(self.span.warmup + self.span.measured).await;
        let cores = (cpu::seconds(&hubs) - before) / began_at.elapsed().as_secs_f64();
        Ok(Row { rate: 0.0, copies: 0, cores, sending_us: None, ..self.row() })
    }

    fn row(&self) -> Row {
        let (connected, forums) = (self.peers.len(), self.forums);
        Row { connected, forums, rate: self.rate, copies: 0, cores: 0.0, sending_us: None }
    }

    /// Commits marks in these forums, each of which so many of the peers hold. `nobody`: the result of the same without any of them.
    async fn write(&self, forums: &[u32], copies: usize, nobody: Option<&Row>) -> Result<Row> {
        let (hubs, _) = self.system.pids();
        let mut marks = Marks::new(Door::open(self.system).await?, forums.to_vec());
        let heard = self.heard.load(Ordering::Relaxed);
        let (before, began_at) = (cpu::seconds(&hubs), Instant::now());
        let figures = proposals::drive(&mut marks, Pace::Open(self.rate), 0, self.span).await?;
        let summary = figures.summary(self.span.measured);
        ensure!(summary.failures == 0, "{} of them failed: {:?}", summary.failures, summary.first_failure);
        let sent = marks.taken * copies as u64;
        while self.heard.load(Ordering::Relaxed) < heard + sent {
            ensure!(
                began_at.elapsed() < self.span.warmup + self.span.measured + HEARD_WITHIN,
                "not all was heard"
            );
            sleep(Duration::from_millis(5)).await;
        }
        let (used, took) = (cpu::seconds(&hubs) - before, began_at.elapsed().as_secs_f64());
        let more = nobody.map(|nobody| used - nobody.cores * took);
        let sending_us = more.filter(|_| sent > 0).map(|more| more.max(0.0) * 1e6 / sent as f64);
        Ok(Row { rate: marks.taken as f64 / took, copies, cores: used / took, sending_us, ..self.row() })
    }
}

/// Opens forums, each on these peers.
async fn open(door: &mut Door, holders: Vec<Vec<u32>>) -> Result<Vec<u32>> {
    let (count, mut sent) = (holders.len(), 0);
    let mut holders = holders.into_iter();
    let mut forums = Vec::with_capacity(count);
    while forums.len() < count {
        if sent < forums.len() + OPENED_AT_ONCE
            && let Some(replicas) = holders.next()
        {
            let key = Bytes::copy_from_slice(&random_bytes::<16>());
            let open = v1::OpenForum { key, replicas, ..Default::default() };
            door.send(sent as u64, door::encode(Body::OpenForum(open))).await?;
            sent += 1;
            continue;
        }
        match door.answer().await?.1.map_err(anyhow::Error::msg)? {
            Kind::ForumOpened(opened) => forums.push(opened.forum_id),
            other => bail!("opening a forum came to {other:?}"),
        }
    }
    Ok(forums)
}
