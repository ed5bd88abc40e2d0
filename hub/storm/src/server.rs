//! The server: one port, many worker processes that hold its connections, and the storm's rules in this process.

use std::{
    net::Ipv4Addr,
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use anyhow::{Context, Result, anyhow, bail, ensure};
use loop_realtime::core::storm::{
    clients::{Chance, ClientId},
    messages::PokeBack,
    order::Pairs,
    rules::Storm,
};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    net::TcpSocket,
    process::{Child, ChildStdin, ChildStdout, Command},
    sync::mpsc,
    time::{Instant, MissedTickBehavior, interval, timeout},
};

use crate::{
    chat::Chat,
    link::{self, Down, Up},
    machine,
    worker::shared_socket,
};

/// Messages of workers that wait here. More wait with them.
const WAITING_MAX: usize = 4096;

/// Pokes that go out before anything else is heard.
const POKES_AT_ONCE: usize = 4096;

/// Bytes for one worker before nothing else is heard: one message may go to many.
const LINES_MAX: usize = 8 << 20;

/// How often it is looked who has not answered.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// A worker that takes nothing for so long hangs.
const TAKES_WITHIN: Duration = Duration::from_secs(30);

/// How a server is started.
#[derive(Clone, Debug)]
pub struct Options {
    /// This program.
    pub program: PathBuf,
    /// Where it listens; 0: anywhere.
    pub port: u16,
    /// Processes that hold connections.
    pub workers: u32,
    /// How often a silent client is asked whether it is there.
    pub ping_interval: Duration,
}

struct Worker {
    /// Killed as it is dropped.
    process: Child,
    to: ChildStdin,
    /// On their way to it.
    lines: Vec<u8>,
}

/// A server whose workers take connections.
pub struct Server {
    port: u16,
    workers: Vec<Worker>,
    heard: mpsc::Receiver<Result<Up>>,
    storm: Storm,
    chat: Chat,
    began: Instant,
    chance: Chance,
    /// Kept, so that nobody else takes the port.
    _port: TcpSocket,
}

/// Starts this program again with other arguments. It is killed as it is dropped, and its input ends with this process.
pub fn start(program: &Path, arguments: &[String], output: Stdio) -> Result<Child> {
    let mut command = Command::new(program);
    command.args(arguments).stdin(Stdio::piped()).stdout(output).kill_on_drop(true);
    command.spawn().with_context(|| format!("{} cannot be started", program.display()))
}

/// A port that nobody listens at; it is shared from now on.
fn take_port(port: u16) -> Result<(u16, TcpSocket)> {
    // Another server would share it too, and get half of the clients.
    let alone = TcpSocket::new_v4()?;
    alone.set_reuseaddr(true)?;
    let taken = || format!("port {port} is taken: choose another one with --port, or 0 for any");
    alone.bind((Ipv4Addr::LOCALHOST, port).into()).with_context(taken)?;
    let port = alone.local_addr()?.port();
    drop(alone);
    Ok((port, shared_socket(port)?))
}

impl Server {
    /// Starts the workers, and waits until all of them take connections.
    pub async fn start(options: &Options) -> Result<Self> {
        ensure!(options.workers > 0, "--workers must be above 0");
        let (port, socket) = take_port(options.port)?;
        let (hears, heard) = mpsc::channel(WAITING_MAX);
        let mut workers = Vec::new();
        for index in 0..options.workers {
            let ping_ms = options.ping_interval.as_millis();
            let arguments = format!("worker --index {index} --port {port} --ping-interval-ms {ping_ms}");
            let arguments: Vec<String> = arguments.split(' ').map(str::to_owned).collect();
            let mut process = start(&options.program, &arguments, Stdio::piped())?;
            let (to, from) = (process.stdin.take(), process.stdout.take());
            tokio::spawn(hear(from.context("a pipe")?, hears.clone()));
            workers.push(Worker { process, to: to.context("a pipe")?, lines: Vec::new() });
        }
        let chance = Chance(machine::now_ms());
        let (storm, chat, began) = (Storm::default(), Chat::default(), Instant::now());
        let mut server = Self { port, workers, heard, storm, chat, began, chance, _port: socket };
        for _ in 0..options.workers {
            match server.next().await? {
                Up::Ready => {}
                // Others are ready before the last one is.
                early => server.take(early),
            }
        }
        Ok(server)
    }

    /// As when its machine fails. The port is free when this returns.
    pub async fn kill(mut self) -> Result<()> {
        for worker in &mut self.workers {
            worker.process.start_kill()?;
        }
        for worker in &mut self.workers {
            worker.process.wait().await?;
        }
        Ok(())
    }

    /// Where it listens.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Its processes, this one included.
    pub fn pids(&self) -> Vec<u32> {
        let workers = self.workers.iter().filter_map(|worker| worker.process.id());
        workers.chain([std::process::id()]).collect()
    }

    async fn next(&mut self) -> Result<Up> {
        self.heard.recv().await.unwrap_or_else(|| Err(anyhow!("all workers have ended")))
    }

    /// Serves until a worker fails.
    pub async fn run(&mut self) -> Result<()> {
        let mut look = interval(CHECK_INTERVAL);
        look.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut is_more = false;
        loop {
            tokio::select! {
                biased;
                _ = look.tick() => self.storm.expire(self.began.elapsed()),
                heard = self.heard.recv() => match heard {
                    Some(heard) => self.take(heard?),
                    None => bail!("all workers have ended"),
                },
                () = std::future::ready(()), if is_more => {}
            }
            for _ in 1..WAITING_MAX {
                if self.workers.iter().any(|worker| worker.lines.len() > LINES_MAX) {
                    break;
                }
                let Ok(heard) = self.heard.try_recv() else { break };
                self.take(heard?);
            }
            is_more = self.tell().await?;
        }
    }

    fn take(&mut self, heard: Up) {
        let (storm, chance) = (&mut self.storm, &mut self.chance);
        match heard {
            Up::Ready => {}
            Up::Enter(client) => storm.enter(client),
            Up::Leave(client) => {
                storm.leave(client);
                self.chat.leave(client);
            }
            Up::Answer(client, id, delay_ms, took_us) => {
                // A late one changes nothing.
                storm.answer(client, PokeBack { id, delay_ms }, Duration::from_micros(took_us));
            }
            Up::Initiate(monitor, order) => {
                storm.initiate(monitor, order.as_deref(), &mut |below| chance.below(below));
            }
            Up::Request(monitor, json) => storm.request_status(monitor, Pairs::read(json.as_deref())),
            Up::Name(client, name) => self.chat.identify(client, &name),
            Up::Message(json) => {
                let (to, packet) = self.chat.route(&json).unwrap_or_default();
                to.into_iter().for_each(|client| self.put(client, &Down::Packet(client, packet.clone())));
            }
        }
    }

    /// Hands workers what follows from what was heard. Whether there is more.
    async fn tell(&mut self) -> Result<bool> {
        let mut count = 0;
        let now = self.began.elapsed();
        while count < POKES_AT_ONCE {
            let chance = &mut self.chance;
            let Some(poke) = self.storm.next_poke(now, &mut |below| chance.below(below)) else { break };
            self.put(poke.client, &Down::Poke(poke));
            count += 1;
        }
        while let Some((monitor, status)) = self.storm.next_status() {
            self.put(monitor, &Down::Status(monitor, status));
        }
        if let Some(packet) = self.chat.list(now) {
            let list = Down::List(packet);
            self.workers.iter_mut().for_each(|worker| link::put(&list, &mut worker.lines));
        }
        for worker in self.workers.iter_mut().filter(|worker| !worker.lines.is_empty()) {
            let written = timeout(TAKES_WITHIN, worker.to.write_all(&worker.lines)).await;
            written.context("a worker hangs")?.context("a worker has ended")?;
            worker.lines.clear();
            worker.lines.shrink_to(link::LINES_KEPT);
        }
        Ok(count == POKES_AT_ONCE)
    }

    fn put(&mut self, client: ClientId, message: &Down) {
        let worker = usize::try_from(client.0 >> 32).ok().and_then(|index| self.workers.get_mut(index));
        if let Some(worker) = worker {
            link::put(message, &mut worker.lines);
        }
    }
}

/// Reads what a worker says, until it ends.
async fn hear(from: ChildStdout, hears: mpsc::Sender<Result<Up>>) {
    let mut lines = BufReader::with_capacity(link::LINES_KEPT, from);
    let mut line = Vec::new();
    loop {
        line.clear();
        let heard = match lines.read_until(b'\n', &mut line).await {
            Ok(1..) => serde_json::from_slice(&line).context("a worker speaks another language"),
            _ => Err(anyhow!("a worker has ended; what it said last stands above")),
        };
        let is_last = heard.is_err();
        if hears.send(heard).await.is_err() || is_last {
            return;
        }
    }
}
