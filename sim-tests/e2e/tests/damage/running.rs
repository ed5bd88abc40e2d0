//! Harms each kind of file in the data folders of a hub and a peer while they run. After `hubctl check` and an orderly restart nothing is
//! lost, or the status has said beforehand what would be.
//!
//! The test finds the files itself, so it also covers one that is added later.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use loop_sim_tests::{
    damage::{Harm, History, Kept, copy_folder, post},
    hubctl::{Said, hubctl_showing},
    installation::{Installation, PATIENCE},
    part,
    site::Person,
};
use serde_json::Value;
use tempfile::TempDir;
use tokio::time::{Instant, sleep};

/// Each case posts here, between the harm and the check.
const FORUM: &str = "ajps_meanwhile";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Whose {
    Hub,
    Peer,
}

struct Case {
    whose: Whose,
    /// This is a path below the data folder, with `#` for the numbers and hashes in it.
    kind: String,
    harm: Harm,
}

impl Case {
    fn name(&self) -> String {
        format!("{:?} {} {:?}", self.whose, self.kind, self.harm)
    }

    /// A hub has all its own files in memory. What a peer or an anchor stores, it has only on its disk.
    fn may_lose(&self) -> bool {
        self.whose == Whose::Peer || self.kind.starts_with("anchor")
    }
}

fn kind_of(path: &Path) -> String {
    let is_number = |word: &str| {
        word.chars().all(|letter| letter.is_ascii_hexdigit())
            && word.chars().any(|letter| letter.is_ascii_digit())
    };
    let name_kind = |name: &str| {
        // The folders of images are named after two digits of a hash. `db` is sled's file.
        let is_prefix =
            name.len() == 2 && name != "db" && name.chars().all(|letter| letter.is_ascii_hexdigit());
        let words = name.split_inclusive(['-', '.', '_']).map(|piece| {
            let word = piece.trim_end_matches(['-', '.', '_']);
            if is_prefix || is_number(word) { piece.replacen(word, "#", 1) } else { piece.to_owned() }
        });
        words.collect::<String>()
    };
    Vec::from_iter(path.iter().map(|name| name_kind(&name.to_string_lossy()))).join("/")
}

/// Returns the last file or folder of each kind below `dir`.
fn walk(dir: &Path) -> Result<BTreeMap<String, PathBuf>> {
    let mut kinds = BTreeMap::<String, PathBuf>::new();
    let mut folders = vec![dir.to_owned()];
    while let Some(folder) = folders.pop() {
        for item in fs::read_dir(folder).into_iter().flatten() {
            let path = item?.path();
            if path.is_dir() {
                folders.push(path.clone());
            }
            let last = kinds.entry(kind_of(path.strip_prefix(dir)?)).or_default();
            *last = path.max(last.clone());
        }
    }
    Ok(kinds)
}

fn harms_of(path: &Path) -> &'static [Harm] {
    if !fs::metadata(path).is_ok_and(|found| found.is_file() && found.len() > 0) {
        return &[Harm::Deleted];
    }
    // This is SQLite's shared memory. The kernel kills a process whose mapped file shrinks.
    if path.to_string_lossy().ends_with("-shm") {
        return &[Harm::FlippedBit, Harm::Deleted];
    }
    &[Harm::FlippedBit, Harm::Truncated, Harm::Deleted]
}

/// Repeats an attempt until it succeeds. It returns the last failure, so that the other cases can still run.
async fn retry<T>(attempt: impl AsyncFn() -> Result<T>) -> Result<T> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let outcome = attempt().await;
        if outcome.is_ok() || Instant::now() > deadline {
            return outcome;
        }
        sleep(Duration::from_millis(300)).await;
    }
}

/// A standalone server and a volunteer that has a copy of everything.
struct Server {
    hub: Installation,
    peer: Installation,
    history: History,
    token: String,
    peer_ids: Vec<Value>,
    /// This has the folders `Hub` and `Peer` as they were before any harm.
    intact: TempDir,
}

impl Server {
    async fn start(engine: &str) -> Result<Self> {
        let intact = tempfile::tempdir()?;
        let mut hub = Installation::hub()?;
        hub.start(&format!("--standalone --log-engine {engine}"))?;
        hub.ready().await;
        let peer = hub.add_volunteer("vic").await?;
        let history = History::make(&hub, &intact.path().join("backup")).await?;
        hub.done("archive on").await?;
        hub.done("archive wait").await?;
        let token = fs::read_to_string(hub.data_dir().join("admin-token"))?.trim().to_owned();
        let mut server = Self { hub, peer, history, token, peer_ids: Vec::new(), intact };
        retry(async || server.check_is_well().await).await?;
        server.peer_ids = server.peer_ids().await?;

        server.peer.stop().await?;
        server.hub.stop().await?;
        for whose in [Whose::Hub, Whose::Peer] {
            copy_folder(&server.folder(whose), &server.intact_folder(whose))?;
        }
        Ok(server)
    }

    fn folder(&self, whose: Whose) -> PathBuf {
        if whose == Whose::Hub { self.hub.data_dir() } else { self.peer.data_dir() }
    }

    fn intact_folder(&self, whose: Whose) -> PathBuf {
        self.intact.path().join(format!("{whose:?}"))
    }

    /// Runs `hubctl` without the data folder, whose token or address may be damaged.
    async fn hubctl(&self, command: &str) -> Result<Said> {
        let address = self.hub.flag("--ops-listen").context("no address")?;
        hubctl_showing(Some(&self.token), &["--hub", address, command]).await
    }

    async fn peer_ids(&self) -> Result<Vec<Value>> {
        let said = self.hub.done("peers").await?;
        Ok(said["peers"].as_array().context("no peers")?.iter().map(|peer| peer["peer"].clone()).collect())
    }

    async fn check_is_well(&self) -> Result<()> {
        let status = self.hub.done("status").await?;
        ensure!(status["connected_peers"] == 2, "{status}");
        Ok(())
    }

    async fn start_both(&mut self) -> Result<()> {
        ensure!(self.hub.starts().await?, "the hub does not start: {}", self.hub.log());
        self.peer.start("")
    }

    /// Starts both programs on the folders that they had before any harm.
    async fn reset(&mut self) -> Result<()> {
        // After a failed case, either may have ended already.
        let _ = self.peer.kill().await;
        let _ = self.hub.kill().await;
        for whose in [Whose::Hub, Whose::Peer] {
            copy_folder(&self.intact_folder(whose), &self.folder(whose))?;
        }
        self.start_both().await?;
        retry(async || self.check_is_well().await).await
    }

    fn cases(&self) -> Result<Vec<Case>> {
        let mut cases = Vec::new();
        for whose in [Whose::Hub, Whose::Peer] {
            for (kind, path) in walk(&self.folder(whose))? {
                cases.extend(harms_of(&path).iter().map(|&harm| Case { whose, kind: kind.clone(), harm }));
            }
        }
        Ok(cases)
    }

    /// Returns how the case has ended.
    async fn survive(&mut self, case: &Case) -> Result<String> {
        let path = walk(&self.folder(case.whose))?.remove(&case.kind);
        let Some(path) = path.filter(|path| harms_of(path).contains(&case.harm)) else {
            return Ok("the file was only temporary".to_owned());
        };
        case.harm.strike_in_use(&path)?;
        let text = "written after the harm";
        post(&self.history.owner, FORUM, text).await?;

        let check = self.hubctl("check").await?;
        let status = self.hubctl("status").await?;
        let has_warned =
            status.code != Some(0) && ["damaged", "lost"].iter().any(|word| status.out.contains(word));
        self.peer.stop().await?;
        self.hub.stop().await?;
        self.start_both().await?;

        match retry(async || self.check_has_everything(text).await).await {
            Ok(()) => Ok("nothing is lost".to_owned()),
            Err(error) if has_warned && case.may_lose() => {
                Ok(format!("the status has warned of a loss: {error:#}\n{}", status.out))
            }
            Err(error) => Err(error.context(format!("before the restart: {check:?}\n{status:?}"))),
        }
    }

    async fn check_has_everything(&self, last_text: &str) -> Result<()> {
        self.check_is_well().await?;
        self.history.check(&self.hub.url, Kept::Everything).await?;
        self.history.check_secrets(&self.hub.url).await?;
        let texts = self.history.owner.read(FORUM).await?;
        ensure!(texts.len() == 1 && texts[0].ends_with(last_text), "{FORUM} has {texts:?}");
        let accounts = self.hub.done("accounts list").await?;
        ensure!(accounts["accounts"].as_array().map(Vec::len) == Some(1), "{accounts}");
        let peer_ids = self.peer_ids().await?;
        ensure!(peer_ids == self.peer_ids, "the peers are {peer_ids:?}");
        let token = fs::read_to_string(self.hub.data_dir().join("admin-token"))?;
        ensure!(token.trim() == self.token, "the admin token has changed");
        self.hub.done("check").await.map(drop)
    }
}

/// Runs the cases that are `wanted`: those whose name contains `CASE`, or else the selected one of so many `parts`.
async fn survive_all(engine: &str, parts: u64, wanted: impl Fn(&Case) -> bool) -> Result<()> {
    let mut server = Server::start(engine).await?;
    server.reset().await?;
    let all = server.cases()?.into_iter().filter(wanted);
    let cases = match std::env::var("CASE") {
        Ok(words) => all.filter(|case| case.name().contains(&words)).collect(),
        Err(_) => part::one_in(parts, all.collect()),
    };

    let mut failed = Vec::new();
    for (at, case) in cases.iter().enumerate() {
        if at > 0 {
            server.reset().await?;
        }
        match server.survive(case).await {
            Ok(how) => println!("running, {engine}: {}: {how}", case.name()),
            Err(error) => {
                println!("running, {engine}: {}: FAILED: {error:#}", case.name());
                failed.push(case.name());
            }
        }
    }
    ensure!(failed.is_empty(), "{failed:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_running_hub_and_peer_survive_damage_to_any_file() -> Result<()> {
    survive_all("sled", 37, |_| true).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_running_hub_survives_damage_to_a_log_of_segments() -> Result<()> {
    survive_all("segment", 7, |case| case.whose == Whose::Hub && case.kind.starts_with("log")).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hub_mends_its_log_and_secrets_on_a_check_by_itself_and_before_a_stop() -> Result<()> {
    let mut hub = Installation::standalone().await?;
    let dir = hub.data_dir();
    let secrets = fs::read(dir.join("group.toml"))?;
    let writer = Person::with_account(&hub.url, "Olga", 1).await?;

    post(&writer, FORUM, "after 002").await?;
    Harm::FlippedBit.strike_in_use(&dir.join("log/sled/db"))?;
    let check = hub.hubctl("check").await?;
    ensure!(check.code == Some(0) && check.out.contains("the Raft log was damaged"), "{check:?}");

    fs::remove_dir_all(dir.join("log"))?;
    fs::remove_file(dir.join("admin-token"))?;
    post(&writer, FORUM, "into a deleted log").await?;
    retry(async || {
        let repairs = hub.log().lines().filter(|line| line.contains(r#"file="Raft log""#)).count();
        ensure!(repairs == 2, "{}", hub.log());
        Ok(())
    })
    .await?;
    hub.done("status").await?;
    hub.kill().await?;
    ensure!(hub.starts().await?, "{}", hub.log());

    post(&writer, FORUM, "after 002, once more").await?;
    let log = walk(&dir)?.remove("log/sled-#/db").context("no log")?;
    Harm::FlippedBit.strike_in_use(&log)?;
    Harm::FlippedBit.strike_in_use(&dir.join("group.toml"))?;
    hub.stop().await?;
    ensure!(hub.starts().await?, "{}", hub.log());
    assert_eq!(writer.read(FORUM).await?.len(), 3);
    assert_eq!(fs::read(dir.join("group.toml"))?, secrets);
    retry(async || {
        let status = hub.hubctl("status").await?;
        ensure!(status.out.contains("group.undone-1.toml"), "{status:?}");
        Ok(())
    })
    .await
}
