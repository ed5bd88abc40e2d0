//! Workload `overload`: what people notice while others ask for many times as much as they do, from one address and from many, and while
//! connections are held that say nothing, or half of something.
//!
//! Owns who attacks, and in which order. Hubs hold back who asks too much, as they do elsewhere. Everybody is on this machine, so those who
//! attack come as if through a proxy here, which says their addresses.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::Args;
use data_encoding::BASE64_NOPAD;
use loop_storm::machine;
use serde_json::{Value, json};
use tokio::{
    io::AsyncWriteExt,
    net::TcpStream,
    task::JoinSet,
    time::{Instant, sleep, timeout},
};

use super::{
    Figures, Summary, at_once,
    cpu::resident,
    crowd::{Crowd, Pace, Phase},
    figures::millis,
    grpc, seconds,
    system::{System, unique},
};

/// As many connections of browsers has a hub that may open 1,024 files.
pub const PLACES: &str = "580";
/// What has piled up when somebody comes or goes is not counted.
const SETTLES: Duration = Duration::from_secs(1);
/// How often hubs are asked whether they can be reached.
const ASK_EVERY: Duration = Duration::from_millis(100);
/// Connections that are begun at once, and how long one may take.
const CONNECT_AT_ONCE: usize = 64;
const CONNECTED_WITHIN: Duration = Duration::from_secs(5);
/// Requests and calls that are never ended, of either kind at each hub.
const HALF: usize = 100;
/// A byte more of each in this time.
const DRIPS_EVERY: Duration = Duration::from_millis(500);
/// Most bytes of a frame of HTTP/2 where nobody has agreed on more.
const FRAME_BYTES: usize = 16 * 1024;
/// Forums of people, and those of who attacks.
const FORUMS: usize = 8;

/// How much of everything.
#[derive(Args, Clone, Copy, Debug)]
pub struct Options {
    /// People who write, and as many who read
    #[arg(long, default_value_t = 64)]
    pub people: u32,
    /// Their messages a second
    #[arg(long, default_value_t = 16.0)]
    pub writes: f64,
    /// Their reads a second
    #[arg(long, default_value_t = 200.0)]
    pub reads: f64,
    /// How many times as much others ask
    #[arg(long, default_value_t = 10.0)]
    pub times: f64,
    /// From how many addresses they do, if not from one
    #[arg(long, default_value_t = 1000)]
    pub addresses: u32,
    /// Connections that say nothing
    #[arg(long, default_value_t = 10_000)]
    pub idle: usize,
    /// Seconds measured of each part
    #[arg(long, default_value = "8", value_parser = seconds)]
    pub part: Duration,
}

/// What was seen of one part.
pub struct Seen {
    /// What people noticed.
    pub people: Phase,
    /// Their answers, as a share of those when they were alone.
    pub goodput: f64,
    /// What became of what others asked.
    pub others: Option<Phase>,
    /// Whether hubs answer operators, and take connections on the port of peers.
    pub reached: Summary,
    /// Peers that are connected at the end.
    pub peers: u64,
    /// Times that hubs have voted.
    pub elections: u64,
    /// Memory of all hubs, bytes.
    pub resident: i64,
}

/// The head of the table that [`Seen::line`] fills.
pub fn head() -> String {
    format!(
        "{:<24} {:>8} {:>9} {:>9} {:>7} {:>9} {:>9} {:>9} {:>6} {:>9} {:>7}",
        "beside people",
        "goodput",
        "write p99",
        "read p99",
        "failed",
        "attackers",
        "refused",
        "gRPC max",
        "peers",
        "elections",
        "MiB"
    )
}

impl Seen {
    fn of_others(&self, count: fn(&Summary) -> u64) -> u64 {
        self.others.as_ref().map_or(0, |others| count(&others.writes) + count(&others.reads))
    }

    /// For people.
    pub fn line(&self) -> String {
        let Phase { name, writes, reads, .. } = &self.people;
        let gone = if self.reached.failures > 0 { "!" } else { "" };
        format!(
            "{name:<24} {:>6.1} % {:>9.1} {:>9.1} {:>7} {:>9} {:>9} {:>8.1}{gone:1} {:>6} {:>9} {:>7.1}",
            self.goodput * 100.0,
            millis(writes.p99),
            millis(reads.p99),
            writes.failures + reads.failures,
            self.of_others(|summary| summary.count),
            self.of_others(|summary| summary.failures),
            millis(self.reached.max),
            self.peers,
            self.elections,
            self.resident as f64 / f64::from(1 << 20)
        )
    }

    /// For programs.
    pub fn json(&self) -> Value {
        json!({
            "people": self.people.json(),
            "goodput": self.goodput,
            "others": self.others.as_ref().map(Phase::json),
            "reached": self.reached.json(),
            "peers": self.peers,
            "elections": self.elections,
            "resident_bytes": self.resident,
        })
    }
}

/// People come, and others beside them, one kind after the other; `told` hears of each part as it ends.
pub async fn run(system: &System, options: Options, mut told: impl FnMut(&Seen)) -> Result<()> {
    let Options { people, writes, reads, times, addresses, idle, .. } = options;
    let most = machine::connections_max();
    let needed = idle + 2 * (people + addresses) as usize + 2 * HALF * system.hubs.len();
    ensure!(needed <= most, "this process may open {most} files, and needs {needed}: take a smaller --idle");
    let forums = |prefix: &str| (0..FORUMS).map(|_| unique(prefix)).collect::<Vec<_>>();
    let crowd = Crowd::gather(system, &forums("load-people-"), Pace { people, writes, reads }).await?;
    let mut parts = Parts { system, crowd, part: options.part, alone: None };
    told(&parts.watch("nobody", None).await?);

    let pace = Pace { people: addresses, writes: writes * times, reads: reads * times };
    let one = |_: u32| Some("198.51.100.1".to_owned());
    let many = |at: u32| {
        let [.., high, low] = at.to_be_bytes();
        Some(format!("203.{high}.{low}.1"))
    };
    let others = forums("load-others-");
    let attack = Crowd::gather_from(system, &others, pace, one).await?;
    told(&parts.watch("one address", Some(&attack)).await?);
    attack.send_home().await;
    let attack = Crowd::gather_from(system, &others, pace, many).await?;
    told(&parts.watch("many addresses", Some(&attack)).await?);
    attack.send_home().await;

    let silent = connect(system, idle).await?;
    told(&parts.watch("idle connections", None).await?);
    drop(silent);
    let mut halves = JoinSet::new();
    for hub in &system.hubs {
        let head = format!("GET /search-chat.php?passcode=x HTTP/1.1\r\nHost: {}\r\nX-Slow: ", hub.http);
        let call = half_a_call(&hub.grpc, &system.secrets.join_token)?;
        for _ in 0..HALF {
            halves.spawn(drip(hub.http.clone(), head.clone().into_bytes()));
            halves.spawn(drip(hub.grpc.clone(), call.clone()));
        }
    }
    told(&parts.watch("half-sent requests", None).await?);
    halves.shutdown().await;
    parts.crowd.send_home().await;
    Ok(())
}

/// People, while others come and go.
struct Parts<'a> {
    system: &'a System,
    crowd: Crowd,
    part: Duration,
    /// What people were answered when nobody else was there.
    alone: Option<u64>,
}

impl Parts<'_> {
    async fn watch(&mut self, beside: &'static str, others: Option<&Crowd>) -> Result<Seen> {
        sleep(SETTLES).await;
        let admin = self.system.admin();
        let term = admin.status().await?.term;
        // What was seen until now belongs to nobody.
        for crowd in others.into_iter().chain([&self.crowd]) {
            crowd.forget();
        }
        let began = Instant::now();
        let mut reached = Figures::default();
        for hub in self.system.hubs.iter().cycle() {
            let asked = Instant::now();
            let answered = async {
                grpc::connect(&hub.grpc).await?;
                anyhow::Ok(admin.status().await?)
            };
            match answered.await {
                Ok(_) => reached.answered(asked),
                Err(error) => reached.failed(format!("{error:#}")),
            }
            if began.elapsed() >= self.part {
                break;
            }
            sleep(ASK_EVERY).await;
        }
        let took = began.elapsed();
        let people = self.crowd.nonempty_phase(beside).await;
        let others = others.map(|others| others.phase(beside));
        let each_second = (people.writes.rate + people.reads.rate) as u64;
        let alone = *self.alone.get_or_insert(each_second);
        let status = admin.status().await?;
        Ok(Seen {
            people,
            goodput: each_second as f64 / alone.max(1) as f64,
            others,
            reached: reached.summary(took),
            peers: status.connected_peers,
            elections: status.term.saturating_sub(term),
            resident: resident(&self.system.pids().0),
        })
    }
}

/// So many connections over all hubs, of which nobody makes any use. One that is not taken is none that is held.
async fn connect(system: &System, count: usize) -> Result<Vec<TcpStream>> {
    let connecting = (0..count).map(|at| {
        let hub = system.hubs[at % system.hubs.len()].http.clone();
        async move {
            match timeout(CONNECTED_WITHIN, TcpStream::connect(hub)).await {
                Ok(Ok(taken)) => anyhow::Ok(Some(taken)),
                _ => Ok(None),
            }
        }
    });
    let held = at_once::run(CONNECT_AT_ONCE, connecting).await?;
    Ok(held.into_iter().flatten().collect())
}

/// Says this, and then a byte now and then. Whoever is cut off begins anew.
async fn drip(authority: String, start: Vec<u8>) {
    loop {
        if let Ok(mut stream) = TcpStream::connect(&authority).await
            && stream.write_all(&start).await.is_ok()
        {
            while stream.write_all(b"x").await.is_ok() {
                sleep(DRIPS_EVERY).await;
            }
        }
        sleep(DRIPS_EVERY).await;
    }
}

/// The beginning of a volunteer's call as it is on the wire, HTTP/2 and all: it has the right token, and announces a message of a megabyte.
fn half_a_call(authority: &str, token: &str) -> Result<Vec<u8>> {
    const SETTINGS: u8 = 4;
    const HEADERS: u8 = 1;
    const END_HEADERS: u8 = 4;
    const DATA: u8 = 0;
    let token = BASE64_NOPAD.encode(token.as_bytes());
    // By their numbers in HPACK's table: POST, http, a path, an authority, a content type. What follows has no number.
    let mut headers = vec![0x83, 0x86];
    let named: [(&[u8], &str); 3] = [
        (&[0x04], "/loop.p2p.v1.PeerService/Join"),
        (&[0x01], authority),
        (&[0x0f, 0x10], "application/grpc"),
    ];
    for (name, value) in named {
        headers.extend(name);
        put_text(&mut headers, value)?;
    }
    for (name, value) in [("te", "trailers"), ("loop-join-token-bin", token.as_str())] {
        headers.push(0);
        put_text(&mut headers, name)?;
        put_text(&mut headers, value)?;
    }
    let mut call = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
    begin_frame(&mut call, (SETTINGS, 0, 0), 0);
    begin_frame(&mut call, (HEADERS, END_HEADERS, 1), headers.len());
    call.extend(headers);
    begin_frame(&mut call, (DATA, 0, 1), FRAME_BYTES);
    // The message is not compressed, and has so many bytes.
    call.extend([0, 0, 0x10, 0, 0]);
    Ok(call)
}

fn put_text(out: &mut Vec<u8>, text: &str) -> Result<()> {
    let length = u8::try_from(text.len()).ok().filter(|length| *length < 127);
    out.push(length.context("a header that is too long")?);
    out.extend(text.as_bytes());
    Ok(())
}

fn begin_frame(out: &mut Vec<u8>, (kind, flags, stream): (u8, u8, u32), bytes: usize) {
    let [_, length @ ..] = (bytes as u32).to_be_bytes();
    out.extend(length);
    out.extend([kind, flags]);
    out.extend(stream.to_be_bytes());
}
