//! A whole storm on this machine: a server and clients in as many processes as they need, one broadcast, one tree, and the server's death.

use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use anyhow::{Context, Result, bail, ensure};
use loop_realtime::core::storm::order::TREE_LEAVES_MAX;
use serde_json::json;
use tokio::{
    io::AsyncWriteExt,
    process::Child,
    time::{Instant, sleep},
};

use crate::{
    machine,
    monitor::{Monitor, Status},
    progress::Progress,
    report::{Memory, Outcome, Row},
    server::{self, Server, start},
    users,
};

/// How often clients are counted.
const COUNT: Duration = Duration::from_millis(250);

/// Most time in which not one more client comes.
const STALLED: Duration = Duration::from_secs(60);

/// Share of the connections a process may have that a worker is planned for: the kernel spreads them by chance.
const WORKER_FILLED: f64 = 0.93;

/// Most processes of a server. So few files that it needs more are a mistake.
pub const WORKERS_MAX: u32 = 1_000;

/// What is wanted.
#[derive(Clone, Debug)]
pub struct Options {
    /// This program.
    pub program: PathBuf,
    /// Clients.
    pub sockets: usize,
    /// Of the tree; as many as there can be with nobody in it twice, if nothing else is wanted.
    pub leaves: Option<u32>,
    /// How often a silent one is asked whether it is there.
    pub ping_interval: Duration,
}

/// Runs it, and tells each step as it begins, and what came of it: a later one may fail.
pub async fn run(options: &Options, tell: impl Fn(&str)) -> Result<Outcome> {
    let Options { program, sockets, leaves, ping_interval } = options.clone();
    ensure!(sockets > 0, "--sockets must be above 0");
    let leaves = leaves.unwrap_or_else(|| leaves_for(sockets));
    let is_tree = leaves.is_power_of_two() && leaves <= TREE_LEAVES_MAX;
    ensure!(is_tree, "--leaves must be a power of two, {TREE_LEAVES_MAX} at most");
    machine::check(sockets)?;
    let (most, users_bytes) = (machine::connections_max(), users::measured(&program).await?);
    let workers = workers(sockets, most)?;
    tell(&format!("starting a server of {workers} processes …"));
    let mut options = server::Options { program: program.clone(), port: 0, workers, ping_interval };
    let mut server = Server::start(&options).await?;
    let (address, pids) = (SocketAddr::from(([127, 0, 0, 1], server.port())), server.pids());
    let story = async {
        let mut swarm = Swarm { monitor: Monitor::connect(address).await?, clients: Vec::new(), pids };
        let (connected, memory) = swarm.connect(&program, address, sockets, most, &tell).await?;
        tell(&connected.to_string());
        tell("poking everybody …");
        let broadcast = swarm.poke("broadcast", json!({"type": "broadcast", "pairs": "none"})).await?;
        tell(&broadcast.to_string());
        tell(&format!("poking a tree of {leaves} leaves …"));
        let tree = json!({"type": "tree", "treeLeaves": leaves, "pairs": "none"});
        let tree = swarm.poke(&format!("tree of {leaves} leaves"), tree).await?;
        tell(&tree.to_string());
        let (machine, rows) = (machine::describe()?, vec![connected, broadcast, tree]);
        anyhow::Ok((swarm, Outcome { machine, rows, memory, users_bytes }))
    };
    let (mut swarm, mut outcome) = beside(&mut server, story).await?;
    tell("killing the server, and starting it again …");
    let began = Instant::now();
    server.kill().await?;
    options.port = address.port();
    let mut server = Server::start(&options).await?;
    let back = async {
        swarm.monitor = Monitor::connect(address).await?;
        swarm.call_back().await?;
        swarm.count("back", sockets).await
    };
    let there = beside(&mut server, back).await?;
    let back = Row::of_connections("back after the server's death", sockets, there, began.elapsed());
    tell(&back.to_string());
    outcome.rows.push(back);
    Ok(outcome)
}

/// Does something while a server serves. Whatever was started is killed as it is dropped.
async fn beside<T>(server: &mut Server, story: impl Future<Output = Result<T>>) -> Result<T> {
    tokio::select! {
        told = story => told,
        failed = server.run() => match failed {
            Ok(()) => bail!("the server has ended"),
            Err(error) => Err(error),
        }
    }
}

/// Processes for so many connections, if each may have `most`.
fn workers(sockets: usize, most: usize) -> Result<u32> {
    let workers = (sockets as f64 / (most as f64 * WORKER_FILLED)).ceil().max(2.0);
    ensure!(
        workers <= f64::from(WORKERS_MAX),
        "a process may open too few files for {sockets} clients: raise `ulimit -n`"
    );
    Ok(workers as u32)
}

/// Leaves of the largest tree in which nobody is twice.
fn leaves_for(sockets: usize) -> u32 {
    1 << sockets.div_ceil(2).max(1).ilog2().min(TREE_LEAVES_MAX.ilog2())
}

struct Swarm {
    monitor: Monitor,
    clients: Vec<Child>,
    /// Of the server.
    pids: Vec<u32>,
}

impl Swarm {
    fn memory(&self) -> Result<Memory> {
        let sum = |pids: &mut dyn Iterator<Item = u32>| pids.map(machine::own_memory).sum::<Result<u64>>();
        Ok(Memory {
            server: sum(&mut self.pids.iter().copied())?,
            client: sum(&mut self.clients.iter().filter_map(Child::id))?,
            kernel: machine::kernel_memory()?,
        })
    }

    async fn connect(
        &mut self,
        program: &Path,
        server: SocketAddr,
        sockets: usize,
        most: usize,
        tell: &impl Fn(&str),
    ) -> Result<(Row, Memory)> {
        let processes = sockets.div_ceil(most);
        tell(&format!("connecting {sockets} clients of {processes} processes …"));
        let (before, began) = (self.memory()?, Instant::now());
        for process in 0..processes {
            // As many as there are for this one: none is left over.
            let count = sockets * (process + 1) / processes - sockets * process / processes;
            let arguments = format!("client --server {server} --count {count} --until-stdin-ends");
            let arguments: Vec<String> = arguments.split(' ').map(str::to_owned).collect();
            self.clients.push(start(program, &arguments, Stdio::null())?);
        }
        let there = self.count("connected", sockets).await?;
        let took = began.elapsed();
        let (after, each) =
            (self.memory()?, |after: u64, before: u64| after.saturating_sub(before) / there.max(1));
        let memory = Memory {
            server: each(after.server, before.server),
            client: each(after.client, before.client),
            kernel: each(after.kernel, before.kernel),
        };
        Ok((Row::of_connections("connected", sockets, there, took), memory))
    }

    /// Has clients connect again. They are told when all processes of the server take connections: the first of them would get too many.
    async fn call_back(&mut self) -> Result<()> {
        for client in &mut self.clients {
            client.stdin.as_mut().context("a pipe")?.write_all(b"\n").await?;
        }
        Ok(())
    }

    /// Waits until all are there, or no more come.
    async fn count(&mut self, what: &str, sockets: usize) -> Result<u64> {
        let (mut there, mut grown, mut progress) = (0, Instant::now(), Progress::new(what));
        while there < sockets && grown.elapsed() < STALLED {
            sleep(COUNT).await;
            for client in &mut self.clients {
                let ended = client.try_wait().context("a process of clients is gone")?;
                ensure!(ended.is_none(), "a process of clients has ended; what it said last stands above");
            }
            let now = self.monitor.status("none").await?.clients.unwrap_or_default();
            if now > there {
                (there, grown) = (now, Instant::now());
            }
            progress.set(there as u64, sockets as u64);
        }
        Ok(there.min(sockets) as u64)
    }

    async fn poke(&mut self, what: &str, order: serde_json::Value) -> Result<Row> {
        let began = Instant::now();
        let Status { ops, json, .. } = self.monitor.initiate(&order).await?;
        let sum = ops.into_iter().next().with_context(|| format!("the server refused: {json}"))?;
        Ok(Row { what: what.into(), sum, took: began.elapsed() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_machine_that_allows_few_files_is_not_filled_with_processes() {
        assert_eq!(workers(1_000_000, 20_000).unwrap(), 54);
        assert_eq!(workers(1, 20_000).unwrap(), 2);
        assert!(workers(5_000, 0).is_err() && workers(5_000, 1).is_err());
    }

    #[test]
    fn in_the_tree_nobody_needs_to_be_twice() {
        for (sockets, expected) in
            [(1, 1), (2, 1), (3, 2), (4, 2), (5, 2), (7, 4), (5_000, 2_048), (1_000_000, 262_144)]
        {
            assert_eq!(leaves_for(sockets), expected, "{sockets}");
            assert!(2 * expected as usize - 1 <= sockets);
        }
    }
}
