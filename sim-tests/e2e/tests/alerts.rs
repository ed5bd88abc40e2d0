//! The alerts and the board in a real Prometheus: what they show of a system that is well and has something to do, and which alerts fire when
//! a peer lies, a mail server refuses, there is no more room, and hubs and peers are killed. Three are tried by `hub/tests/alerts.yml` alone, on
//! numbers that are made up: a disk that will be full in days; a wrong clock, which all processes here have in common; and forums that lack
//! messages, whose metric `gaps.rs` looks at.

use std::{
    fs,
    io::{self, Write},
    path::Path,
    time::Duration,
};

use anyhow::{Context, Result, bail, ensure};
use loop_local::{Who, free_ports};
use loop_sim_tests::{
    bystander::Bystander,
    client::{Commit, Visitor, client, query},
    expect::{self, eventually, unique},
    hostile::{self, Attempt, Victim},
    operator::{outsiders, settled, start_move},
    system::System,
};
use serde_json::Value;
use tempfile::NamedTempFile;
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    net::{TcpListener, TcpStream},
    process::{Child, Command},
    time::{Instant, sleep},
};

const ALERTS: &str = include_str!("../../../hub/monitoring/alerts.yml");
const BOARD: &str = include_str!("../../../hub/monitoring/board.json");

/// What the board asks for that nobody gives cause for while all is well.
const NEVER_WHEN_WELL: &str = "loop_connections_turned_away_total";
/// All that fire, but for the one that foretells days: it has seen seconds.
const FIRING: &str = "ALERTS{alertstate=\"firing\", alertname!=\"LoopDiskFillsUp\"}";

/// Who is killed, one after the other, and what must be said of it.
const FAULTS: [(&[Who], &[&str]); 3] = [
    (&[Who::Hub(2)], &["LoopHubSilent", "LoopNoSpareHub"]),
    (&[Who::Peer(1), Who::Peer(2), Who::Peer(3)], &["LoopPeersAway", "LoopForumsLackCopies"]),
    (&[Who::Peer(0)], &["LoopForumsUnreadable", "LoopHubNotReady", "LoopNobodyServes"]),
];

/// For how long no alert may fire while all is well: longer than alerts wait here.
const QUIET: Duration = Duration::from_secs(10);
/// How long Prometheus may take to see something.
const SEEN_WITHIN: Duration = Duration::from_secs(60);
/// The longest that a hub or Prometheus may take to answer.
const SLOWEST: Duration = Duration::from_secs(30);

/// What a hub is told to keep free of its disk, MiB: more than any has.
const MORE_THAN_THERE_IS_MIB: u64 = 1_000_000_000;
/// More mails than may be refused in an hour without a word.
const MAILS: usize = 5;

#[tokio::test(flavor = "multi_thread")]
async fn alerts_are_silent_while_all_is_well_and_each_fault_is_shown_by_its_own() -> Result<()> {
    // What hubs are told here can be changed: each reads it when it is started.
    let mut settings = NamedTempFile::new()?;
    let mail_server = TcpListener::bind("127.0.0.1:0").await?;
    writeln!(settings, "smtp-url = \"smtp://{}\"", mail_server.local_addr()?)?;
    writeln!(
        settings,
        "mail-from = \"chat@example.org\"\npublic-url = \"https://chat.example\"\nserve = \"anybody\""
    )?;
    tokio::spawn(refuse_mail(mail_server));
    let mut system = System::start_with(|config| {
        let file = settings.path().display().to_string();
        config.peers = 4;
        config.hub_args.extend(["--peer-grace-s", "5", "--config", &file].map(str::to_owned));
    })
    .await?;
    let mut prometheus = Prometheus::start(&system).await?;
    let somebody = Bystander::start(&system.hubs()).await?;
    a_forum_is_moved_and_somebody_refused(&system).await?;
    for (title, asked) in board()? {
        eventually(&format!("shown ({title}: {asked})"), SEEN_WITHIN, || async {
            let found = prometheus.ask(&asked).await.map_err(|error| error.to_string())?;
            expect::ensure(!found.is_empty(), || "no data".to_owned())
        })
        .await;
    }
    prometheus.until_quiet().await;
    somebody.assert_undisturbed().await?;
    println!("the board shows everything, and no alert fires");

    a_peer_lies(&system).await?;
    mail_is_refused(&system).await?;
    there_is_no_room_for_another_forum(&system).await?;
    told(
        &prometheus,
        &["LoopPeerBrokeRule", "LoopMailRefused", "LoopNearlyFull", "LoopStatusReportsProblems"],
    )
    .await;

    writeln!(settings, "min-free-mib = {MORE_THAN_THERE_IS_MIB}")?;
    system.cluster.restart(Who::Hub(2)).await?;
    let (hub, visitor) = (system.hub(2), Visitor::arrive(&system.hub(0), &unique("ajps_alerts_")).await?);
    tokio::select! {
        () = goes_on_writing(&visitor, &hub) => {}
        () = told(&prometheus, &["LoopDiskShort", "LoopAnswersFail"]) => {}
    }

    for (gone, alerts) in FAULTS {
        for who in gone {
            system.cluster.kill(*who).await?;
        }
        println!("{gone:?} are killed");
        told(&prometheus, alerts).await;
    }
    // It would go on writing into the folder that is removed now.
    prometheus.process.kill().await?;
    system.assert_nobody_fell();
    Ok(())
}

/// Waits until these fire.
async fn told(prometheus: &Prometheus, alerts: &[&str]) {
    eventually("told by alerts", SEEN_WITHIN, || async {
        let fire = prometheus.fire().await.map_err(|error| error.to_string())?;
        let silent = alerts.iter().filter(|alert| !fire.iter().any(|name| name == *alert));
        let silent: Vec<_> = silent.collect();
        expect::ensure(silent.is_empty(), || format!("{silent:?} are silent, and {fire:?} fire"))
    })
    .await;
    println!("these fire: {alerts:?}");
}

/// It says that it has more on its disk than there can be, until it is let in no more.
async fn a_peer_lies(system: &System) -> Result<()> {
    let options = hostile::Options {
        hub: system.cluster.hub_grpc(0).to_string(),
        token: system.cluster.join_token().to_owned(),
        name: "hostile".to_owned(),
        owner: "nobody".to_owned(),
        secret: [7; 32],
        attempt: Attempt::Cursor,
        victim: Victim::default(),
    };
    hostile::run(options, |event| println!("{event:?}")).await
}

/// Whoever signs up is sent one.
async fn mail_is_refused(system: &System) -> Result<()> {
    let hub = system.hub(0);
    eventually("an account", SEEN_WITHIN, || signs_up(&hub)).await;
    for _ in 0..MAILS {
        signs_up(&hub).await.map_err(anyhow::Error::msg)?;
    }
    Ok(())
}

async fn signs_up(hub: &str) -> Result<(), String> {
    let (session, address) = (unique("session"), format!("{}@example.org", unique("ann")));
    let form = [
        ("callback", "cb"),
        ("ses", session.as_str()),
        ("email-opt", address.as_str()),
        ("pd", "correct horse"),
    ];
    let asked = client(SLOWEST).get(format!("{hub}/confirm.php?{}", query(&form))).send().await;
    let told = asked.map_err(|error| error.to_string())?.text().await.map_err(|error| error.to_string())?;
    expect::ensure(told.contains("NEW_USER"), || told)
}

/// A mail server that takes none.
async fn refuse_mail(server: TcpListener) {
    while let Ok((hub, _)) = server.accept().await {
        // Whoever hangs up has been told.
        let _ = refuse_mails_of(BufReader::new(hub)).await;
    }
}

async fn refuse_mails_of(mut hub: BufReader<TcpStream>) -> io::Result<()> {
    hub.write_all(b"220 here\r\n").await?;
    let mut line = String::new();
    while hub.read_line(&mut line).await? > 0 {
        let answer = if line.starts_with("EHLO") { "250 here\r\n" } else { "550 not from you\r\n" };
        hub.write_all(answer.as_bytes()).await?;
        line.clear();
    }
    Ok(())
}

async fn there_is_no_room_for_another_forum(system: &System) -> Result<()> {
    let admin = system.admin()?;
    let forums = admin.status().await?.forums;
    admin.change_bounds(vec![("forums".to_owned(), forums)]).await?;
    Ok(())
}

/// At a hub that takes nothing.
async fn goes_on_writing(visitor: &Visitor, hub: &str) {
    loop {
        // That it is refused is what is to be seen.
        let _ = visitor.commit(hub, &Commit::new(1, "hello")).await;
        sleep(Duration::from_millis(100)).await;
    }
}

/// So that there are bytes of copies to be shown, and an answer that says no.
async fn a_forum_is_moved_and_somebody_refused(system: &System) -> Result<()> {
    let forum = unique("ajps_alerts_");
    let visitor = Visitor::open(&system.hub(0), &forum).await?;
    visitor.commit(&system.hub(0), &Commit::new(1, "hello")).await?;
    let (from, to) = (system.replicas(&forum).await?[0], outsiders(system, &forum).await?[0]);
    let id = start_move(system, &forum, from, to).await?;
    settled(system, &forum, id).await;
    let nothing = client(SLOWEST).get(format!("{}/nothing-there", system.hub(0))).send().await?;
    ensure!(nothing.status().as_u16() == 404, "{nothing:?}");
    Ok(())
}

/// What the board asks, each with its title.
fn board() -> Result<Vec<(String, String)>> {
    let board: Value = serde_json::from_str(BOARD)?;
    let panels = board["panels"].as_array().context("a board has panels")?;
    let mut asked = Vec::new();
    for panel in panels {
        for target in panel["targets"].as_array().into_iter().flatten() {
            let words = |value: &Value| value.as_str().unwrap_or_default().to_owned();
            asked.push((words(&panel["title"]), words(&target["expr"]).replace("$__rate_interval", "10s")));
        }
    }
    asked.retain(|(_, asked)| !asked.contains(NEVER_WHEN_WELL));
    ensure!(asked.len() > 10, "{asked:?}");
    Ok(asked)
}

/// One that asks all hubs every second.
struct Prometheus {
    at: String,
    /// When it had seen all hubs.
    since: Instant,
    process: Child,
}

impl Prometheus {
    /// With our alerts, which wait for seconds where they would wait for minutes.
    async fn start(system: &System) -> Result<Self> {
        let folder = system.folder().join("prometheus");
        fs::create_dir(&folder)?;
        let hurried = |line: &str| match line.split_once("for: ") {
            Some((indent, _)) if indent.trim().is_empty() => format!("{indent}for: 3s\n"),
            _ => format!("{line}\n"),
        };
        fs::write(folder.join("alerts.yml"), ALERTS.lines().map(hurried).collect::<String>())?;
        let hubs = system.for_operators().join("\", \"").replace("http://", "");
        let config = format!(
            "global: {{ scrape_interval: 1s, scrape_timeout: 1s, evaluation_interval: 1s }}\n\
             rule_files: [alerts.yml]\n\
             scrape_configs: [{{ job_name: loop, static_configs: [{{ targets: [\"{hubs}\"] }}] }}]\n"
        );
        fs::write(folder.join("prometheus.yml"), config)?;
        let port = free_ports(1, &[])?[0];
        let process = Self::begin(&folder, port)
            .context("prometheus does not start: scripts/install-tools.sh installs Debian's package")?;
        let at = format!("http://127.0.0.1:{port}");
        let prometheus = Self { at, since: Instant::now(), process };
        eventually("seen by Prometheus", SEEN_WITHIN, || async {
            let up = prometheus.ask("count(up == 1) == 3").await.map_err(|error| error.to_string())?;
            expect::ensure(!up.is_empty(), || "not all hubs are up".to_owned())
        })
        .await;
        Ok(Self { since: Instant::now(), ..prometheus })
    }

    fn begin(folder: &Path, port: u16) -> std::io::Result<Child> {
        Command::new("prometheus")
            .arg("--config.file=prometheus.yml")
            .arg("--storage.tsdb.path=data")
            .arg(format!("--web.listen-address=127.0.0.1:{port}"))
            .arg("--log.level=error")
            .current_dir(folder)
            .kill_on_drop(true)
            .spawn()
    }

    /// The series that it finds.
    async fn ask(&self, asked: &str) -> Result<Vec<Value>> {
        let url = format!("{}/api/v1/query?{}", self.at, query(&[("query", asked)]));
        let told = client(SLOWEST).get(url).send().await?.text().await?;
        let mut told: Value = serde_json::from_str(&told).with_context(|| told.clone())?;
        ensure!(told["status"] == "success", "{asked}: {told}");
        match told["data"]["result"].take() {
            Value::Array(series) => Ok(series),
            other => bail!("{asked}: {other}"),
        }
    }

    /// The alerts that fire now.
    async fn fire(&self) -> Result<Vec<String>> {
        self.alerts(FIRING).await
    }

    /// Waits until no alert has fired for a while, which never comes if a rule is wrong. One may fire for a moment: Prometheus asks nobody in
    /// its first seconds, and a busy machine can later hold up a hub for the few seconds that alerts wait here.
    async fn until_quiet(&self) {
        let recent = format!("count_over_time({FIRING}[{}s])", QUIET.as_secs());
        eventually("quiet", SEEN_WITHIN, || async {
            let fired = self.alerts(&recent).await.map_err(|error| error.to_string())?;
            expect::ensure(fired.is_empty() && self.since.elapsed() >= QUIET, || {
                format!("all is well, and these have fired: {fired:?}")
            })
        })
        .await;
    }

    async fn alerts(&self, of: &str) -> Result<Vec<String>> {
        let found = self.ask(&format!("count by (alertname) ({of})")).await?;
        Ok(found.iter().filter_map(|one| one["metric"]["alertname"].as_str()).map(str::to_owned).collect())
    }
}
