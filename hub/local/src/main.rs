//! `loop-local`: a whole system on this machine. Starts hubs and peers, watches over them, stops them on Ctrl-C.

mod back_off;
mod demo;
mod projection;

use std::{
    collections::BTreeMap,
    fmt::Display,
    io::{self, Write},
    path::PathBuf,
    process::ExitCode,
    time::Duration,
};

use clap::Parser;
use loop_local::{
    Launch, LocalCluster, LocalConfig, LocalError, NotRunning, Port, Stopped, Trouble, Who, needs_migration,
};
use loop_net::shell::shell_word;
use tokio::{
    signal::unix::{SignalKind, signal},
    time::{Instant, interval},
};

use back_off::BackOff;
use demo::{Control, Demo, SampleFolder};

/// How often it is looked whether what keeps a process from being started is over: a port that was taken, say.
const TRY_AGAIN: Duration = Duration::from_secs(2);

/// How often ended processes are looked for.
const WATCH_EVERY: Duration = Duration::from_millis(250);

/// A whole system on this machine: hubs and peers as real processes, with one data folder.
///
/// A second run with the same folder continues with its data. A process that ends by itself is restarted,
/// after 1 s at first and up to 30 s if it keeps ending. If one cannot run, the reason and the fix are
/// printed, and the others run without it. A hub that was removed from its group (`hubctl hub remove`), or
/// whose data is damaged, cannot come back: replace it with --replace-hub.
#[derive(Debug, Parser)]
#[command(name = "loop-local", version)]
struct Args {
    /// Folder for all data and logs
    #[arg(long, value_name = "DIR", default_value = "./data")]
    data_dir: PathBuf,
    /// HTTP port of the first hub; the next hubs use the next ports. 0: any free ports [default: 8080, or the
    /// port with which the data folder was created]
    #[arg(long, value_name = "PORT")]
    http_port: Option<u16>,
    /// Port for peers of the first hub; the next hubs use the next ports. Operators' ports are 100 above,
    /// ports between hubs 200 above. 0: any free ports [default: 9080, or the port with which the data folder
    /// was created]
    #[arg(long, value_name = "PORT")]
    grpc_port: Option<u16>,
    /// Number of hubs: 1, 3 or 5
    #[arg(long, default_value_t = 3)]
    hubs: u16,
    /// Number of peers
    #[arg(long, default_value_t = 3)]
    peers: u16,
    /// Simulate distance between hubs: their round-trip time in milliseconds, 0 to 2000. A proxy delays their
    /// traffic; it loses nothing, and refuses connections to a dead hub sooner than a real network would
    #[arg(long, value_name = "MS", default_value_t = 0, allow_negative_numbers = true, value_parser = milliseconds)]
    hub_rtt_ms: u64,
    /// Simulate distance between peers and hubs: their round-trip time in milliseconds, 0 to 2000
    #[arg(long, value_name = "MS", default_value_t = 0, allow_negative_numbers = true, value_parser = milliseconds)]
    peer_rtt_ms: u64,
    /// Storage engine of the hubs' Raft log: sled or segment
    #[arg(long, value_name = "ENGINE")]
    log_engine: Option<String>,
    /// Folder with more static files for the hubs to serve
    #[arg(long, value_name = "DIR")]
    static_dir: Option<PathBuf>,
    /// Replace this hub (2 for hub-2): removes it from the group for good, and starts a new one with a new
    /// number on the same ports, which gets all data from the others
    #[arg(long, value_name = "NUMBER")]
    replace_hub: Option<u64>,
    /// Folder with the programs loop-hub and loop-peer [default: next to this one]
    #[arg(long, value_name = "DIR")]
    bin_dir: Option<PathBuf>,
    /// Also serve a page with a guided tour, which can stop and start the processes. A new data folder gets a
    /// sample forum, a sample support desk and the archive, and its forums move within seconds
    #[arg(long)]
    demo: bool,
    /// Also start a MariaDB server, into which each hub writes its SQL projection. It needs the programs
    /// mariadbd and mariadb, opens no port, and keeps its files in a temporary folder
    #[arg(long)]
    projection: bool,
}

impl Args {
    fn config(&self) -> LocalConfig {
        LocalConfig {
            hubs: self.hubs,
            peers: self.peers,
            http: port(self.http_port),
            grpc: port(self.grpc_port),
            log_engine: self.log_engine.clone(),
            static_dir: self.static_dir.clone(),
            bin_dir: self.bin_dir.clone(),
            hub_rtt: Duration::from_millis(self.hub_rtt_ms),
            peer_rtt: Duration::from_millis(self.peer_rtt_ms),
            // These hubs listen on loopback only.
            env: vec![("LOOP_HUB_PUBLIC_METRICS".to_owned(), "true".to_owned())],
            ..LocalConfig::new(&self.data_dir)
        }
    }
}

fn milliseconds(text: &str) -> Result<u64, &'static str> {
    text.parse().map_err(|_| "expected a whole number of milliseconds, such as 150")
}

fn port(flag: Option<u16>) -> Port {
    match flag {
        None => Port::Usual,
        Some(0) => Port::Free,
        Some(first) => Port::From(first),
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let args = Args::parse();
    match run(&args).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            // Where nobody can read it the exit code says at least that something is wrong.
            let _ = writeln!(io::stderr(), "loop-local: {error}");
            ExitCode::FAILURE
        }
    }
}

async fn run(args: &Args) -> Result<(), LocalError> {
    let mut stop = std::pin::pin!(stop_signal());
    if needs_migration(&args.data_dir) {
        say(format_args!("{} is of release e4db57e: migrating it. Ctrl-C is safe", args.data_dir.display()));
    }
    let mut config = args.config();
    let samples = if args.demo { SampleFolder::claim(&args.data_dir)? } else { None };
    if samples.is_some() {
        SampleFolder::speed_up_moves(&mut config);
    }
    let start = async {
        let database = if args.projection { Some(projection::start(&mut config).await?) } else { None };
        let (cluster, launch) = LocalCluster::launch(config.clone(), args.replace_hub).await?;
        Ok::<_, LocalError>((database, cluster, launch))
    };
    let (mut database, mut cluster, launch) = tokio::select! {
        _ = &mut stop => return Ok(()), // what was started is killed as it is dropped
        started = start => started?,
    };
    if args.hub_rtt_ms > 0 || args.peer_rtt_ms > 0 {
        say(format_args!(
            "Simulated distance: a round trip takes {} ms between hubs, and {} ms between a peer and a hub. \
             Browsers and hubctl are not delayed.\n",
            args.hub_rtt_ms, args.peer_rtt_ms
        ));
    }
    let serve = async {
        let demo = if args.demo { start_demo(&cluster, &config, samples).await } else { None };
        let sql = match &mut database {
            Some(database) => Some(projection::describe(database, &cluster, &launch).await),
            None => None,
        };
        let query_is_shown = matches!(sql, Some(Ok(_)));
        let shown_hub = projection::shown_hub(&cluster, &launch).filter(|_| query_is_shown);
        announce(&cluster, &launch, demo.as_ref(), sql);
        tokio::join!(
            watch(&mut cluster, launch.troubles, demo.map(|demo| demo.control)),
            projection::watch(database.as_mut(), shown_hub),
        );
    };
    tokio::select! {
        name = &mut stop => say(format_args!("{name}: stopping")),
        () = serve => {}
    }
    cluster.stop_all(|name, stopped| say(format_args!("{name:<8} {}", told(stopped)))).await;
    if let Some(database) = database {
        say(format_args!("{:<8} {}", "mariadb", told(database.stop().await)));
    }
    Ok(())
}

/// Starts the demonstration. If that fails, the system runs without it.
async fn start_demo(
    cluster: &LocalCluster,
    config: &LocalConfig,
    samples: Option<SampleFolder>,
) -> Option<Demo> {
    let started = Demo::start(cluster, config, samples).await;
    started.inspect_err(|error| say(format_args!("The tour's page cannot be served: {error}\n"))).ok()
}

/// Resolves with the name of the first signal that asks this process to end.
async fn stop_signal() -> &'static str {
    let listen = |kind| signal(kind).expect("a running tokio runtime can listen to signals");
    let mut interrupt = listen(SignalKind::interrupt());
    let mut terminate = listen(SignalKind::terminate());
    let mut hangup = listen(SignalKind::hangup());
    tokio::select! {
        _ = interrupt.recv() => "interrupted",
        _ = terminate.recv() => "terminated",
        _ = hangup.recv() => "terminal closed",
    }
}

/// Prints a line. If that goes to a full disk nobody can read it, and all goes on.
fn say(line: impl Display) {
    let _ = writeln!(io::stdout(), "{line}");
}

fn announce(
    cluster: &LocalCluster,
    launch: &Launch,
    demo: Option<&Demo>,
    sql: Option<Result<String, LocalError>>,
) {
    for done in &launch.done {
        say(format_args!("{done}\n"));
    }
    for member in cluster.members() {
        let pid = member.pid.map_or_else(|| "-".to_owned(), |pid| pid.to_string());
        let addresses = match member.addresses {
            Some([http, grpc, ops]) => format!("http {http}  grpc {grpc}  ops {ops}"),
            None => "dials the hubs".to_owned(),
        };
        say(format_args!("{:<8} pid {pid:<8} {addresses:<64} log {}", member.name, member.log.display()));
    }
    for (_, trouble) in &launch.troubles {
        let again = if tried_again(trouble) { ". It is tried again" } else { "" };
        say(format_args!("\n{}{again}", words(cluster, trouble)));
    }
    match sql {
        Some(Ok(how_to_query)) => say(format_args!("\n{how_to_query}")),
        Some(Err(error)) => say(format_args!("\n{}: {error}", projection::BROKEN)),
        None => {}
    }
    let token = cluster.data_dir(Who::Hub(0)).with_file_name("admin-token");
    let (hub, token) = (cluster.hub_ops(0), token.display());
    say(format_args!(
        "\nFor hubctl: export LOOP_HUBCTL_HUB={hub} LOOP_HUBCTL_ADMIN_TOKEN=\"$(cat {token:?})\""
    ));
    match demo {
        Some(Demo { note: Some(note), .. }) => say(format_args!("{note}\n")),
        Some(_) => say(""),
        None => say(format_args!(
            "Hubs, peers and forums at a glance: http://{hub}/  (log in with what is in {token})"
        )),
    }
    if let Some(short) = &launch.short_of_disk {
        say(short);
    }
    match (&launch.unserved, launch.ready.first()) {
        (Some(unserved), _) => say(format_args!("{unserved}. Ctrl-C stops everything; the data stays")),
        (None, Some(at)) => {
            let front_page = format!("http://{}/", cluster.hub_http(*at));
            let link = demo.map_or(&front_page, |demo| &demo.link);
            say(format_args!("Open {link}  (Ctrl-C stops everything; the data stays)"));
        }
        (None, None) => {
            say("No hub serves yet; see the reasons above. Ctrl-C stops everything; the data stays");
        }
    }
}

/// A trouble with what to do about it.
fn words(cluster: &LocalCluster, trouble: &NotRunning) -> String {
    let command = trouble.hub.map(replacing).unwrap_or_default();
    trouble.words(cluster.way_back(&command))
}

/// The command that puts a new hub in the place of this one: this run's own, with one flag more.
fn replacing(id: u64) -> String {
    let mut command: Vec<String> = Vec::new();
    let mut arguments = std::env::args();
    while let Some(argument) = arguments.next() {
        match argument.as_str() {
            "--replace-hub" => drop(arguments.next()),
            other if other.starts_with("--replace-hub=") => {}
            other => command.push(shell_word(other)),
        }
    }
    format!("{} --replace-hub {id}", command.join(" "))
}

/// Whether it is not running and that may pass.
fn tried_again(trouble: &NotRunning) -> bool {
    trouble.trouble.may_pass() && !trouble.trouble.runs()
}

/// Starts again what ends, and carries out the tour's orders. Never returns.
async fn watch(cluster: &mut LocalCluster, troubles: Vec<(Who, NotRunning)>, mut tour: Option<Control>) {
    let mut ticks = interval(WATCH_EVERY);
    let mut ended = Ended::default();
    for (who, trouble) in troubles {
        if tried_again(&trouble) {
            ended.try_at(who, Instant::now() + TRY_AGAIN);
            ended.said(who, trouble);
        }
    }
    let mut unserved = cluster.unserved();
    loop {
        match &mut tour {
            Some(tour) => {
                if let Some(done) = tour.serve(cluster, &mut ticks).await {
                    say(done);
                }
            }
            None => _ = ticks.tick().await,
        }
        for (who, trouble) in cluster.take_ended() {
            tell_end(cluster, &mut ended, who, trouble);
        }
        for who in ended.due(Instant::now()) {
            match cluster.try_start(who) {
                Ok(()) => {
                    let member = cluster.member(who);
                    say(format_args!("{} started again, pid {}", member.name, member.pid.unwrap_or(0)));
                }
                Err(trouble) => tell_end(cluster, &mut ended, who, trouble),
            }
        }
        let now = cluster.unserved();
        match (&unserved, &now) {
            (None, Some(why)) => say(why),
            (Some(_), None) => say("enough hubs run again to serve"),
            _ => {}
        }
        unserved = now;
    }
}

/// Says why a process does not run, and has it started again if that can help. What keeps it from being started at all
/// is said once, however often it is tried.
fn tell_end(cluster: &LocalCluster, ended: &mut Ended, who: Who, trouble: NotRunning) {
    let text = words(cluster, &trouble);
    let is_news = ended.said(who, trouble.clone());
    match trouble.trouble {
        Trouble::CannotStart(_) => {
            ended.try_at(who, Instant::now() + TRY_AGAIN);
            if is_news {
                say(format_args!("{text}. It is tried again"));
            }
        }
        _ if trouble.trouble.may_pass() => {
            let wait = ended.note(who, Instant::now());
            say(format_args!("{text}. Again in {wait:?}"));
        }
        _ => {
            ended.forget(who);
            say(text);
        }
    }
}

/// Which processes wait for another start, how long each waits, and what was last said of it.
#[derive(Default)]
struct Ended {
    waits: BTreeMap<String, Wait>,
    said: BTreeMap<String, NotRunning>,
}

struct Wait {
    who: Who,
    due: Option<Instant>,
    back_off: BackOff,
}

impl Ended {
    fn wait(&mut self, who: Who, now: Instant) -> &mut Wait {
        let new = Wait { who, due: None, back_off: BackOff::new(now) };
        self.waits.entry(format!("{who:?}")).or_insert(new)
    }

    /// It could not be started: tried again then.
    fn try_at(&mut self, who: Who, at: Instant) {
        self.wait(who, at).due = Some(at);
    }

    /// A process ended `now`: how long until it is started again.
    fn note(&mut self, who: Who, now: Instant) -> Duration {
        let wait = self.wait(who, now);
        let next = wait.back_off.next_wait(now);
        wait.due = Some(now + next);
        next
    }

    /// Remembers what is said of a process. Whether that is news.
    fn said(&mut self, who: Who, trouble: NotRunning) -> bool {
        let before = self.said.insert(format!("{who:?}"), trouble.clone());
        before.is_none_or(|before| before != trouble)
    }

    /// It is not started again.
    fn forget(&mut self, who: Who) {
        self.waits.remove(&format!("{who:?}"));
    }

    /// Those to be started `now`.
    fn due(&mut self, now: Instant) -> Vec<Who> {
        let mut due = Vec::new();
        for wait in self.waits.values_mut() {
            if wait.due.is_some_and(|at| at <= now) {
                wait.due = None;
                wait.back_off.note_start(now);
                due.push(wait.who);
            }
        }
        due
    }
}

fn told(stopped: Stopped) -> String {
    match stopped {
        Stopped::WasNotRunning => "was not running".to_owned(),
        Stopped::Gracefully(status) if status.success() => "stopped".to_owned(),
        Stopped::Gracefully(status) => format!("stopped ({status})"),
        Stopped::Killed => "did not stop within 5 s and was killed".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_that_keeps_ending_waits_longer_each_time_and_a_steady_one_does_not() {
        let (mut ended, start) = (Ended::default(), Instant::now());
        let mut now = start;
        let mut waits = Vec::new();
        for _ in 0..7 {
            let wait = ended.note(Who::Peer(1), now);
            waits.push(wait.as_secs());
            assert_eq!(ended.due(now), []);
            now += wait;
            assert_eq!(ended.due(now), [Who::Peer(1)]);
            assert_eq!(ended.due(now), [], "it is told once");
        }
        assert_eq!(waits, [1, 2, 4, 8, 16, 30, 30]);
        assert_eq!(ended.note(Who::Peer(1), now + back_off::STEADY_AFTER), back_off::FIRST_WAIT);
    }

    #[test]
    fn the_command_line_holds_together() {
        use clap::CommandFactory;
        Args::command().debug_assert();
        let args = Args::parse_from(["loop-local", "--http-port", "0"]);
        assert_eq!((args.config().http, args.config().grpc), (Port::Free, Port::Usual));
    }
}
