//! Workload `meet`: what a browser costs the hub that introduces it to others, and how long an introduction takes.
//!
//! Owns the browsers: WebSockets that say what our page says, two in each forum. One of them waits already; the other one comes when it
//! is due. They connect to nobody: only the hub is measured, and what they offer one another is as long as a real offer.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use loop_storm::{
    frames::{self, Kind, Message},
    handshake, machine,
};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    task::JoinSet,
    time::{Instant, timeout_at},
};

use super::{
    Figures, Summary, at_once,
    cpu::resident,
    figures::millis,
    system::{System, unique},
};

/// Pairs that connect at a time.
const CONNECT_AT_ONCE: usize = 64;
/// How long an introduction may take.
const MET_WITHIN: Duration = Duration::from_secs(15);
/// Longest message of a hub, bytes.
const LONGEST: usize = 64 * 1024;
/// Characters of an offer with all addresses of a machine.
const OFFER: usize = 2000;

/// How much of everything.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// Browsers. Half of them wait for the others.
    pub browsers: usize,
    /// Introductions a second.
    pub rate: f64,
}

/// The results.
pub struct Met {
    browsers: usize,
    /// From when the second browser was to look for others until the first one has its answer.
    pub introductions: Summary,
    /// What each browser costs the hub, bytes of resident memory; none where the hub is not ours.
    pub bytes_each: Option<f64>,
}

impl Met {
    /// For people.
    pub fn line(&self) -> String {
        let Summary { count, p50, p99, max, failures, .. } = self.introductions;
        let bytes = self.bytes_each.map_or("?".to_owned(), |bytes| format!("{:.1}", bytes / 1024.0));
        format!(
            "{} browsers at a hub, {bytes} KiB of its memory each; {count} introductions: p50 {:.2} ms, p99 {:.2} ms, max {:.2} ms, \
             {failures} failed",
            self.browsers,
            millis(p50),
            millis(p99),
            millis(max)
        )
    }

    /// For programs.
    pub fn json(&self) -> Value {
        json!({
            "browsers": self.browsers,
            "introductions": self.introductions.json(),
            "bytes_each": self.bytes_each,
        })
    }
}

/// Has them all connect to the first hub, and then meet two by two.
pub async fn run(system: &System, Options { browsers, rate }: Options) -> Result<Met> {
    let most = machine::connections_max();
    ensure!(
        (2..=most).contains(&browsers),
        "--browsers must be 2 to {most}, for which this process may open files"
    );
    let hub = &system.hubs[0].http;
    let (hubs, _) = system.pids();
    let before = resident(&hubs);
    let pairs = arrive(hub, browsers / 2).await?;
    let browsers = 2 * pairs.len();
    let bytes_each = (!hubs.is_empty()).then(|| (resident(&hubs) - before) as f64 / browsers as f64);
    let began = Instant::now();
    let mut meeting = JoinSet::new();
    for (at, pair) in (0_u32..).zip(pairs) {
        let due = began + Duration::from_secs_f64(f64::from(at) / rate);
        let met = timeout_at(due + MET_WITHIN, pair.meet(due));
        meeting.spawn(async move { met.await.context("not introduced in time")? });
    }
    let mut figures = Figures::default();
    while let Some(met) = meeting.join_next().await {
        match met? {
            Ok(took) => figures.took(took),
            Err(error) => figures.failed(format!("{error:#}")),
        }
    }
    Ok(Met { browsers, introductions: figures.summary(began.elapsed()), bytes_each })
}

async fn arrive(hub: &str, count: usize) -> Result<Vec<Pair>> {
    let arriving = (0..count).map(|_| {
        let hub = hub.to_owned();
        async move { Pair::arrive(&hub).await }
    });
    at_once::run(CONNECT_AT_ONCE, arriving).await
}

/// Two who look at a forum that nobody else looks at.
struct Pair {
    waits: Browser,
    comes: Browser,
}

impl Pair {
    async fn arrive(hub: &str) -> Result<Self> {
        let forum = unique("load-met-");
        let mut waits = Browser::arrive(hub, &forum, "waits").await?;
        waits.says(&json!({ "action": "requesting_peers", "context_id": "a" })).await?;
        waits.is_told("waiting").await?;
        Ok(Self { waits, comes: Browser::arrive(hub, &forum, "comes").await? })
    }

    /// How long it takes, from when it is due.
    async fn meet(self, due: Instant) -> Result<Duration> {
        let Self { mut waits, mut comes } = self;
        tokio::try_join!(waits.idles(due), comes.idles(due))?;
        let description = |of: &str| json!({ "type": of, "sdp": "x".repeat(OFFER) });
        comes.says(&json!({ "action": "requesting_peers", "context_id": "b" })).await?;
        waits.is_told("requesting_offer").await?;
        let offer = description("offer");
        waits.says(&json!({ "action": "sending_offer", "context_id": "a", "offer": offer })).await?;
        comes.is_told("wait_for_offer").await?;
        comes.is_told("forwarding_offer").await?;
        let answer = description("answer");
        comes.says(&json!({ "action": "sending_answer", "context_id": "b", "answer": answer })).await?;
        waits.is_told("forwarding_answer").await?;
        Ok(due.elapsed())
    }
}

struct Browser {
    socket: TcpStream,
    unread: Vec<u8>,
}

impl Browser {
    async fn arrive(hub: &str, forum: &str, device: &str) -> Result<Self> {
        let mut socket = TcpStream::connect(hub).await.with_context(|| format!("connecting to {hub}"))?;
        socket.set_nodelay(true)?;
        let unread = handshake::ask(&mut socket, &format!("/assist?passcode={forum}")).await?;
        let mut browser = Self { socket, unread };
        browser.is_told("welcome").await?;
        browser.says(&json!({ "action": "i_am", "client_id": device })).await?;
        Ok(browser)
    }

    async fn says(&mut self, word: &Value) -> Result<()> {
        let mut frame = Vec::new();
        frames::put(Kind::Text, word.to_string().as_bytes(), true, &mut frame);
        Ok(self.socket.write_all(&frame).await?)
    }

    async fn is_told(&mut self, action: &str) -> Result<()> {
        let told = self.hears().await?;
        ensure!(told["action"] == action, "a browser is told {told} in place of {action}");
        Ok(())
    }

    /// Shows the hub until then that it is there.
    async fn idles(&mut self, until: Instant) -> Result<()> {
        match timeout_at(until, self.hears()).await {
            Ok(told) => bail!("a browser that waits is told {}", told?),
            Err(_) => Ok(()),
        }
    }

    async fn hears(&mut self) -> Result<Value> {
        loop {
            let (told, length) = match frames::first(&mut self.unread, false, LONGEST) {
                Ok(Some((Message::Text(text), length))) => (Some(serde_json::from_str(text)?), length),
                Ok(Some((Message::Ping(payload), length))) => {
                    let mut pong = Vec::new();
                    frames::put(Kind::Pong, payload, true, &mut pong);
                    self.socket.write_all(&pong).await?;
                    (None, length)
                }
                Ok(Some((Message::Pong, length))) => (None, length),
                Ok(Some((Message::Close, _))) | Err(frames::Refused) => {
                    bail!("the hub has ended a connection")
                }
                Ok(None) => {
                    let read = self.socket.read_buf(&mut self.unread).await?;
                    ensure!(read > 0, "the hub has ended a connection");
                    continue;
                }
            };
            self.unread.drain(..length);
            if let Some(told) = told {
                return Ok(told);
            }
        }
    }
}
