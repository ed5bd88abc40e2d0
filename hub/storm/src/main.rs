//! `loop-storm`: arguments, what is printed, and how it ends.

use std::{
    io::{Read, Write},
    net::{Ipv4Addr, SocketAddr},
    path::PathBuf,
    process::ExitCode,
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use clap::{CommandFactory, Parser, Subcommand, ValueEnum};
use loop_storm::{
    clients::Clients,
    monitor::{Monitor, Status},
    server::{self, Server},
    swarm, talk, users, visitors, worker,
};
use serde_json::json;
use tokio::{
    signal::unix::{SignalKind, signal},
    sync::{Notify, mpsc},
    task::LocalSet,
    time::timeout,
};
use tokio_util::sync::CancellationToken;

const PORT: u16 = 3020;

/// The exit code after Ctrl-C, as shells have it.
const INTERRUPTED: u8 = 130;

/// How long clients may take to notice that their server is dead. One that does not must not keep the others from the next one.
const LEFT_WITHIN: Duration = Duration::from_secs(30);

/// Load tests: how many chat visitors fit on your hub, and up to a million Socket.IO clients on this machine.
#[derive(Debug, Parser)]
#[command(
    name = "loop-storm",
    version,
    after_help = "How many visitors fit? On the hub's machine:\n  sudo loop-storm visitors\n\n\
                  Socket.IO, all at once:\n  loop-storm swarm --sockets 5000\n\nStep by step, each in a terminal:\n  \
                  loop-storm serve\n  loop-storm client --count 10 --log\n  loop-storm monitor broadcast\n\nAny Socket.IO \
                  client 4.x joins: io('http://127.0.0.1:3020/storm', {transports: ['websocket']})"
)]
struct Args {
    #[command(subcommand)]
    command: What,
}

#[derive(Debug, Subcommand)]
enum What {
    /// Find out how many chat visitors fit on your hub: add watchers and writers until delay or loss passes a limit
    ///
    /// Run it on the hub's machine, at a quiet time: real visitors feel it. The visitors write in a site of their own, which is removed
    /// at the end.
    Visitors(Box<visitors::Options>),
    /// Start a server and clients, poke all of them and a tree, kill the server, and print a table; fails if less than 99.99 % answer or
    /// come back
    Swarm {
        /// Clients
        #[arg(long, default_value_t = 5000)]
        sockets: usize,
        /// Leaves of the tree, a power of two; if left out, as many as there can be with nobody in it twice
        #[arg(long)]
        leaves: Option<u32>,
        /// Seconds between two pings to a silent client
        #[arg(long, default_value_t = 300, value_parser = clap::value_parser!(u64).range(1..=86_400))]
        ping_interval_s: u64,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Run a server for clients and monitors
    Serve {
        /// Where it listens on 127.0.0.1; 0: anywhere
        #[arg(long, default_value_t = PORT)]
        port: u16,
        /// Processes that hold connections: one for every 18,000 where a process may open 20,000 files
        #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u32).range(1..=i64::from(swarm::WORKERS_MAX)))]
        workers: u32,
        /// Seconds between two pings to a silent client
        #[arg(long, default_value_t = 300, value_parser = clap::value_parser!(u64).range(1..=86_400))]
        ping_interval_s: u64,
    },
    /// Connect clients that answer every poke
    Client {
        /// The server, on this machine
        #[arg(long, default_value_t = SocketAddr::from((Ipv4Addr::LOCALHOST, PORT)))]
        server: SocketAddr,
        /// How many
        #[arg(long, default_value_t = 1)]
        count: usize,
        /// Print each poke
        #[arg(long)]
        log: bool,
        /// End when whoever started this is gone, and come back to a new server when they say so by a line
        #[arg(long, hide = true)]
        until_stdin_ends: bool,
    },
    /// Have clients poked, or ask how things are
    Monitor {
        /// The server, on this machine
        #[arg(long, global = true, default_value_t = SocketAddr::from((Ipv4Addr::LOCALHOST, PORT)))]
        server: SocketAddr,
        /// Print the server's last `status` as JSON
        #[arg(long, global = true)]
        json: bool,
        /// Answers in that JSON one by one
        #[arg(long, global = true, value_enum, default_value_t = Pairs::Few)]
        pairs: Pairs,
        #[command(subcommand)]
        what: Ask,
    },
    /// Have users write to one another at a steady pace, and print how long each message took
    Talk {
        /// The server, on this machine
        #[arg(long, default_value_t = SocketAddr::from((Ipv4Addr::LOCALHOST, PORT)))]
        server: SocketAddr,
        /// Users
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=10_000))]
        users: u32,
        /// Messages a second
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=10_000))]
        rate: u32,
        /// How long
        #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=600))]
        seconds: u32,
    },
    #[command(hide = true)]
    Worker {
        #[arg(long)]
        index: u32,
        #[arg(long)]
        port: u16,
        #[arg(long)]
        ping_interval_ms: u64,
    },
    /// Print how many bytes a table of users takes
    #[command(hide = true)]
    Users,
    /// Write the manual pages into a folder
    #[command(hide = true)]
    ManPages { dir: PathBuf },
}

#[derive(Debug, Subcommand)]
enum Ask {
    /// Poke one client
    Unicast {
        /// Its socket.id; any client if left out
        #[arg(long)]
        to: Option<String>,
    },
    /// Poke all clients
    Broadcast,
    /// Poke one client, and two more after each answer
    Tree {
        /// A power of two; twice as many clients but one are poked
        #[arg(long, default_value_t = 8)]
        leaves: u32,
    },
    /// Ask how many clients there are, and how the last operations went
    Status,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Pairs {
    None,
    /// If they are no more than 10,000
    Few,
    All,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let Args { command } = Args::parse();
    let (tasks, stop) = (LocalSet::new(), CancellationToken::new());
    let cleans_up = matches!(command, What::Visitors(_));
    let given_up = async {
        if cleans_up {
            // A terminal that hangs up may say so twice, so only the first signal can be of that kind.
            let mut hangup =
                signal(SignalKind::hangup()).expect("a running tokio runtime can listen to signals");
            tokio::select! {
                () = stopped() => {}
                _ = hangup.recv() => {}
            }
            stop.cancel();
            tell(
                "\nStopping. Another Ctrl-C ends at once, and leaves the rest to `loop-storm visitors --clean`.",
            );
        }
        stopped().await;
    };
    let ran = tasks.run_until(async {
        tokio::select! {
            ran = run(command, &stop) => ran,
            // Processes that were started are killed as they are dropped.
            () = given_up => Ok(ExitCode::from(INTERRUPTED)),
        }
    });
    ran.await.unwrap_or_else(|error| {
        tell(&format!("loop-storm: {error:#}"));
        ExitCode::FAILURE
    })
}

/// `eprintln!` panics when its pipe or terminal is gone, as after Ctrl-C in a pipeline.
fn tell(line: &str) {
    let _ = writeln!(std::io::stderr(), "{line}");
}

async fn stopped() {
    let listen = |kind| signal(kind).expect("a running tokio runtime can listen to signals");
    let (mut interrupt, mut terminate) = (listen(SignalKind::interrupt()), listen(SignalKind::terminate()));
    tokio::select! {
        _ = interrupt.recv() => {}
        _ = terminate.recv() => {}
    }
}

async fn run(command: What, stop: &CancellationToken) -> Result<ExitCode> {
    let program = || std::env::current_exe().context("this program does not find itself");
    match command {
        What::Visitors(options) => visitors::run(&options, stop).await?,
        What::Swarm { sockets, leaves, ping_interval_s, json } => {
            let ping_interval = Duration::from_secs(ping_interval_s);
            let options = swarm::Options { program: program()?, sockets, leaves, ping_interval };
            let outcome = swarm::run(&options, |step| eprintln!("{step}")).await?;
            match json {
                true => println!("{}", outcome.json()),
                false => println!("\n{outcome}"),
            }
            ensure!(outcome.is_good(), "less than 99.99 % of the clients were there and answered");
        }
        What::Serve { port, workers, ping_interval_s } => {
            let ping_interval = Duration::from_secs(ping_interval_s);
            let mut server =
                Server::start(&server::Options { program: program()?, port, workers, ping_interval }).await?;
            println!("storms at http://127.0.0.1:{}/storm; Ctrl-C ends it", server.port());
            server.run().await?;
        }
        What::Client { server, count, log, until_stdin_ends } => {
            clients(server, count, log, until_stdin_ends).await?
        }
        What::Talk { server, users, rate, seconds } => {
            let talk::Outcome { due, arrived, took } =
                talk::run(&talk::Options { server, users, rate, seconds }).await?;
            let talk = format!("{arrived} of {due} messages arrived");
            println!(
                "{talk}; ms: p50 {:.2}, p90 {:.2}, p99 {:.2}, max {:.2}",
                took.p50, took.p90, took.p99, took.max
            );
            ensure!(arrived == due, "some messages were lost: ask for fewer with --rate");
        }
        What::Monitor { server, json, pairs, what } => return monitor(server, json, pairs, what).await,
        What::Worker { index, port, ping_interval_ms } => {
            let ping_interval = Duration::from_millis(ping_interval_ms);
            worker::run(worker::Options { index, port, ping_interval }).await?;
        }
        What::Users => println!("{}", users::bytes()?),
        What::ManPages { dir } => {
            clap_mangen::generate_to(Args::command(), &dir).with_context(|| dir.display().to_string())?;
        }
    }
    Ok(if stop.is_cancelled() { ExitCode::from(INTERRUPTED) } else { ExitCode::SUCCESS })
}

async fn clients(server: SocketAddr, count: usize, log: bool, until_stdin_ends: bool) -> Result<()> {
    let called = Notify::new();
    let stay = async {
        loop {
            let clients = Clients::new(server, until_stdin_ends, log);
            clients.connect(count).await?;
            if !until_stdin_ends {
                clients.enter().await?;
                println!("{count} clients are connected and answer; Ctrl-C ends them");
                return clients.stay_until_one_has_left().await;
            }
            // Whoever has started this asks the server how many are there.
            called.notified().await;
            let _ = timeout(LEFT_WITHIN, clients.stay_until_all_have_left()).await;
        }
    };
    tokio::select! {
        ended = stay => ended,
        () = stdin_ends(&called), if until_stdin_ends => Ok(()),
    }
}

/// Tells of each line that comes, until whoever started this is gone.
async fn stdin_ends(called: &Notify) {
    let (calls, mut heard) = mpsc::channel(1);
    std::thread::spawn(move || {
        // Lines are empty. An error is an end too.
        while matches!(std::io::stdin().read(&mut [0]), Ok(1..)) && calls.blocking_send(()).is_ok() {}
    });
    while heard.recv().await.is_some() {
        called.notify_one();
    }
}

async fn monitor(server: SocketAddr, as_json: bool, pairs: Pairs, what: Ask) -> Result<ExitCode> {
    let pairs = match (as_json, pairs) {
        (false, _) | (true, Pairs::None) => "none",
        (true, Pairs::Few) => "few",
        (true, Pairs::All) => "all",
    };
    let mut monitor = Monitor::connect(server).await?;
    let status = match what {
        Ask::Status => monitor.status(pairs).await?,
        Ask::Unicast { to } => monitor.initiate(&json!({"type": "unicast", "destId": to})).await?,
        Ask::Broadcast => monitor.initiate(&json!({"type": "broadcast", "pairs": pairs})).await?,
        Ask::Tree { leaves } => {
            monitor.initiate(&json!({"type": "tree", "treeLeaves": leaves, "pairs": pairs})).await?
        }
    };
    match as_json {
        true => println!("{}", status.json),
        false => print(&status),
    }
    let unicast = status.unicast.as_ref().and_then(|unicast| unicast.get("error"));
    let error = status.error.as_ref().or(unicast);
    if let Some(error) = error {
        eprintln!("loop-storm: {}", error["message"].as_str().unwrap_or("the server refuses this"));
        return Ok(ExitCode::FAILURE);
    }
    Ok(ExitCode::SUCCESS)
}

fn print(status: &Status) {
    if let Some(clients) = status.clients {
        println!("{clients} clients are connected");
    }
    for operation in &status.ops {
        let (name, rtt) = (&operation.r#type, operation.rtt);
        let (answered, all) = (operation.answered, operation.expected);
        print!("{name}: {answered} of {all} answered");
        if operation.missing > 0 {
            print!(", {} left or said nothing", operation.missing);
        }
        if answered > 0 {
            print!("; round trip ms: min {:.2}, p50 {:.2}, p90 {:.2}", rtt.min, rtt.p50, rtt.p90);
            print!(", p99 {:.2}, max {:.2}", rtt.p99, rtt.max);
        }
        println!();
        // A clock that is right is later by no more than the way there takes.
        if let Some(delay) =
            operation.ping_delay.filter(|delay| delay.min < -1.0 || delay.max > rtt.max + 1.0)
        {
            println!("  clocks differ: clients' are {} to {} ms ahead of the server's", delay.min, delay.max);
        }
    }
}
