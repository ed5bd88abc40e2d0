//! The comparison for commits: a PHP that does what AtomJump's `index.php` does with MariaDB (`benches/php/index.php`), in eight workers
//! of php-fpm, and our hubs with each log engine. The same number of writers, turn by turn in one run.
//!
//! What differs favours the PHP: it is asked without a web server in between, does less than the original does, and MariaDB syncs its
//! log once a second.

use std::{
    fmt::Write as _,
    fs,
    path::{Path, PathBuf},
    process::Stdio,
    sync::Arc,
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use tempfile::TempDir;
use tokio::{
    net::UnixStream,
    process::{Child, Command},
    time::{Instant, sleep},
};

use super::{
    Figures, Pace, Span,
    clients::{self, Client},
    fastcgi,
    http_write::{self, Through},
    mariadb::MariaDb,
    node::{self, Forum, Node},
    report::{self, Row},
    stop::stop,
    suite::{Bench, Told},
    system::{Own, System},
    visitor::inside,
};

/// The systems' names.
const PHP: &str = "php";
const ENGINES: [&str; 2] = ["sled", "segment"];

/// Writers at once: as one person has it, and as it is under load.
const WRITERS: [usize; 2] = [1, 32];

/// Forums that ours are spread over.
const FORUMS: usize = 16;

/// The PHP's, and messages in each before. MariaDB sorts all messages of a forum for each answer: among so many forums none becomes long
/// while it is measured.
const PHP_FORUMS: usize = 1_000;
const MESSAGES: usize = 60;

/// Processes that execute PHP.
const WORKERS: usize = 8;

/// How long php-fpm may take to start.
const START_WITHIN: Duration = Duration::from_secs(60);

/// Longest answer, bytes.
const ANSWER_BYTES_MAX: usize = 1 << 20;

/// Longest wait for php-fpm to end.
const STOP_TIMEOUT: Duration = Duration::from_secs(1);

/// What is called with the answer.
const CALLBACK: &str = "jQuery1110123456789";

/// A running php-fpm and its MariaDB. Dropped, they are killed and their data is deleted.
struct Php {
    server: Child,
    socket: PathBuf,
    database: MariaDb,
    _folder: TempDir,
}

impl Php {
    async fn start() -> Result<Self> {
        let messages: Vec<String> =
            (0..MESSAGES).map(|at| format!("Message {at}, as long as people write")).collect();
        let forum = |at| Forum { name: forum_name(at), messages: messages.clone() };
        let database = node::filled(&(0..PHP_FORUMS).map(forum).collect::<Vec<_>>());
        let folder = tempfile::Builder::new().prefix("loop-load-php-").tempdir()?;
        let (socket, settings) = (folder.path().join("socket"), folder.path().join("fpm.conf"));
        // Who starts it as somebody else than root is told that user and group do not matter.
        let text = format!(
            "[global]\nerror_log = {}\n[www]\nuser = root\ngroup = root\nlisten = {}\nlisten.backlog = 511\npm = static\n\
             pm.max_children = {WORKERS}\n",
            folder.path().join("log").display(),
            socket.display()
        );
        fs::write(&settings, text)?;
        let mut server = Command::new(program()?)
            .args(["--nodaemonize", "--allow-to-run-as-root", "--fpm-config"])
            .arg(&settings)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .kill_on_drop(true)
            .spawn()
            .context("php-fpm cannot be started")?;
        let until = Instant::now() + START_WITHIN;
        while UnixStream::connect(&socket).await.is_err() {
            let log = || fs::read_to_string(folder.path().join("log")).unwrap_or_default();
            ensure!(
                server.try_wait()?.is_none() && Instant::now() < until,
                "php-fpm does not start: {}",
                log()
            );
            sleep(Duration::from_millis(20)).await;
        }
        Ok(Self { server, socket, database, _folder: folder })
    }

    /// The processes that execute PHP, and the database.
    fn pids(&self) -> (Vec<u32>, Vec<u32>) {
        let workers = self.server.id().map_or_else(Vec::new, |pid| {
            let children = fs::read_to_string(format!("/proc/{pid}/task/{pid}/children")).unwrap_or_default();
            children.split_whitespace().filter_map(|child| child.parse().ok()).collect()
        });
        (workers, self.database.pid().into_iter().collect())
    }

    async fn run(&self, writers: usize, span: Span) -> Result<Figures> {
        let (script, socket) = (here().join("index.php"), self.socket.clone());
        let place = Arc::new(Place { script, socket, database: self.database.socket() });
        let clients = (0..writers).map(|at| Writer {
            place: place.clone(),
            session: Node::session(at),
            first: at * PHP_FORUMS / writers,
            written: 0,
        });
        Ok(clients::run(clients.collect(), Pace::Closed, span).await.1)
    }
}

impl Drop for Php {
    fn drop(&mut self) {
        stop(&mut self.server, STOP_TIMEOUT);
    }
}

fn forum_name(at: usize) -> String {
    format!("load-forum-{at}")
}

fn here() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("php")
}

/// Its name has its version in it.
fn program() -> Result<PathBuf> {
    let mut programs = fs::read_dir("/usr/sbin")?.flatten().map(|entry| entry.path());
    let found = programs.find(|path| path.to_string_lossy().starts_with("/usr/sbin/php-fpm"));
    found.context("there is no php-fpm; scripts/install-tools.sh bench installs it")
}

/// Where everything is.
struct Place {
    script: PathBuf,
    socket: PathBuf,
    database: PathBuf,
}

struct Writer {
    place: Arc<Place>,
    session: String,
    /// The forum that it begins with. Each message goes to the next one.
    first: usize,
    written: usize,
}

impl Writer {
    async fn post(&mut self) -> Result<()> {
        self.written += 1;
        let Self { place, session, first, written } = self;
        let forum = forum_name((*first + *written) % PHP_FORUMS);
        let query = format!(
            "callback={CALLBACK}_{written}&action=ssshout&lat=&lon=&whisper_to=&whisper_site=&your_name=&passcode={forum}\
             &remoteapp=true&units=mi&short_code=&public_to=&volume=1.00&ses={session}&cs=21633478&typing=off&shout_id=\
             &msg_id={written}&message=Message+{written}+of+{session}%2C+as+long+as+people+write&email=&phone=&_={written}"
        );
        let (script, database) = (place.script.to_string_lossy(), place.database.to_string_lossy());
        let params = [
            ("GATEWAY_INTERFACE", "CGI/1.1"),
            ("SERVER_PROTOCOL", "HTTP/1.1"),
            ("REQUEST_METHOD", "GET"),
            ("SCRIPT_FILENAME", &*script),
            ("SCRIPT_NAME", "/index.php"),
            ("REQUEST_URI", "/index.php"),
            ("QUERY_STRING", query.as_str()),
            ("REMOTE_ADDR", "127.0.0.1"),
            ("SOCKET", &*database),
        ];
        let stream = UnixStream::connect(&place.socket).await?;
        let (status, body) = fastcgi::ask(stream, &params, b"", ANSWER_BYTES_MAX).await?;
        ensure!(status == 200, "status {status}: {}", String::from_utf8_lossy(&body));
        let answer: Value = serde_json::from_slice(inside(&body, CALLBACK, *written as u64)?)?;
        ensure!(answer["sid"].as_u64() > Some(0), "a commit's answer has no sid");
        Ok(())
    }
}

impl Client for Writer {
    async fn call(&mut self) -> Result<(), String> {
        self.post().await.map_err(|error| format!("{error:#}"))
    }
}

fn workload(writers: usize) -> String {
    format!("commit, {writers} at a time")
}

/// Lets all take turns, so many times.
pub async fn run(own: &Own, rounds: usize, span: Span, told: Told<'_>) -> Result<()> {
    eprintln!("starting MariaDB and php-fpm …");
    let php = Php::start().await?;
    for round in 1..=rounds {
        for engine in ENGINES {
            eprintln!("round {round}: starting 3 hubs and 3 peers, log engine {engine} …");
            let system = System::start(engine, own).await?;
            let measured = ours(&system, (engine, round), span, &mut *told).await;
            measured.and(system.stop().await)?;
        }
        let mut bench = Bench::of(PHP, round, span, php.pids(), &mut *told);
        for writers in WRITERS {
            bench.run(workload(writers), php.run(writers, span)).await?;
        }
    }
    Ok(())
}

async fn ours(system: &System, (engine, round): (&str, usize), span: Span, told: Told<'_>) -> Result<()> {
    let mut bench = Bench::of(engine, round, span, system.pids(), told);
    for writers in WRITERS {
        let arrived = http_write::arrive(system, Through::One, writers, FORUMS).await?;
        bench.run(workload(writers), arrived.write(Pace::Closed, span)).await?;
    }
    Ok(())
}

/// Rates and latencies over the rounds, and how they compare.
pub fn summary(rows: &[Row]) -> String {
    let mut text = report::medians(rows);
    text.push_str("\nratios round by round: of rates; of median latencies\n");
    for engine in ENGINES {
        for workload in WRITERS.map(workload) {
            let of = |value: fn(&Row) -> f64| report::ratios(rows, &workload, (engine, PHP), value);
            let rate = of(|row| row.summary.rate);
            let p50 = of(|row| row.summary.p50.as_secs_f64());
            if let (Some(rate), Some(p50)) = (rate, p50) {
                // Writing to a String cannot fail.
                let _ = writeln!(
                    text,
                    "{workload:<26} {engine:>8} : {PHP} {:>22} {:>22}",
                    rate.text(),
                    p50.text()
                );
            }
        }
    }
    text
}
