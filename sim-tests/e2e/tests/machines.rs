//! Something is wrong with one machine: a hub's disk is full or fails, a peer's is full, or the clock of the leading hub jumps by a day.
//! It says so and what to do, people go on writing, and once that is mended the machine is as good as before.

use std::{
    fs,
    path::{Path, PathBuf},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use anyhow::{Result, ensure};
use loop_local::Who;
use loop_sim_tests::{
    client::{Commit, Visitor},
    expect::{self, eventually, unique},
    hubctl::ask,
    replica::open,
    stories::tell,
    system::System,
};
use tokio::{
    process::Command,
    time::{Instant, sleep},
};

const SOON: Duration = Duration::from_secs(30);
/// Between two messages: a hub may take seconds to end, and a list shows no more than a thousand.
const PAUSE: Duration = Duration::from_millis(50);
/// Longer than any test, and much shorter than a day.
const HOUR_S: u64 = 3_600;

/// What is wrong, with which machine.
#[derive(Clone, Copy, Debug)]
enum Trouble {
    LeaderFull,
    FollowerFull,
    LeaderFails,
    PeerFull,
    LeaderIsADayAhead,
}

const ALL: [Trouble; 5] = [
    Trouble::LeaderFull,
    Trouble::LeaderFails,
    Trouble::PeerFull,
    Trouble::LeaderIsADayAhead,
    Trouble::FollowerFull,
];

#[tokio::test(flavor = "multi_thread")]
async fn a_machine_with_a_bad_disk_or_clock_says_so_and_nobody_loses_anything() -> Result<()> {
    let tools = tempfile::tempdir()?;
    let library = library(tools.path()).await?.display().to_string();
    let mut system = System::start_with(|config| config.env.push(("LD_PRELOAD".to_owned(), library))).await?;
    let visitor = Visitor::arrive(&system.hub(0), &unique("ajps_machines_")).await?;
    let mut writer = Writer { visitor, written: 0 };
    writer.writes(&system.hub(0)).await;
    for trouble in ALL {
        tell(&format!("{trouble:?}"), befalls(&mut system, &mut writer, trouble)).await;
        for hub in system.hubs() {
            writer.is_shown_all(&hub).await?;
        }
    }
    system.assert_nobody_fell();
    Ok(())
}

/// Compiles what makes the trouble.
pub async fn library(folder: &Path) -> Result<PathBuf> {
    let (source, made) = (folder.join("trouble.c"), folder.join("trouble.so"));
    fs::write(&source, include_str!("trouble.c"))?;
    let mut compile = Command::new("cc");
    compile.args(["-O1", "-shared", "-fPIC", "-o"]).arg(&made).arg(&source).arg("-ldl");
    let compiled = compile.status().await?;
    ensure!(compiled.success(), "cc: {compiled}");
    Ok(made)
}

async fn befalls(system: &mut System, writer: &mut Writer, trouble: Trouble) -> Result<()> {
    let leader = system.leader().await?;
    let Who::Hub(leads) = leader else { panic!("a hub leads") };
    let follower = Who::Hub((leads + 1) % 3);
    match trouble {
        Trouble::LeaderFull => {
            a_hub_stops(system, writer, leader, "full", "the disk is full: free some").await
        }
        Trouble::FollowerFull => {
            a_hub_stops(system, writer, follower, "full", "the disk is full: free some").await
        }
        Trouble::LeaderFails => {
            a_hub_stops(system, writer, leader, "failing", "the disk may be failing. Start this hub again")
                .await
        }
        Trouble::PeerFull => a_peer_waits_for_room(system, writer).await,
        Trouble::LeaderIsADayAhead => a_clock_is_outvoted(system, writer, leads).await,
    }
}

/// Where it is said that something is wrong with a machine.
fn switch(system: &System, who: Who, what: &str) -> PathBuf {
    let folder = system.cluster.data_dir(who);
    folder.with_file_name(format!("{}.{what}", system.cluster.member(who).name))
}

/// What a process has said from this byte of its log on.
fn said(system: &System, who: Who, from: usize) -> Result<String> {
    let log = fs::read(system.cluster.member(who).log)?;
    Ok(String::from_utf8_lossy(log.get(from..).unwrap_or_default()).into_owned())
}

async fn a_hub_stops(
    system: &mut System,
    writer: &mut Writer,
    who: Who,
    what: &str,
    words: &str,
) -> Result<()> {
    let Who::Hub(at) = who else { panic!("a hub") };
    let (switch, from, other) =
        (switch(system, who, what), said(system, who, 0)?.len(), system.hub((at + 1) % 3));
    fs::write(&switch, "")?;
    let until = Instant::now() + SOON;
    while !system.cluster.take_exited().iter().any(|(ended, _)| *ended == who) {
        ensure!(Instant::now() < until, "{who:?} goes on");
        writer.writes(&other).await;
    }
    let said = said(system, who, from)?;
    ensure!(said.contains(words), "{who:?} has not said {words:?}:\n{said}");
    // sled syncs once more when it is dropped, and panics if that fails. By then the hub has said why it ends.
    let fell = said.lines().find(|line| line.contains("panicked at") && !line.contains("/sled-"));
    ensure!(fell.is_none(), "{who:?}: {fell:?}");
    fs::write(system.cluster.member(who).log, "")?;
    fs::remove_file(&switch)?;
    Ok(system.cluster.restart(who).await?)
}

/// What people write is with the hubs meanwhile.
async fn a_peer_waits_for_room(system: &mut System, writer: &mut Writer) -> Result<()> {
    let peer = system.replicas(writer.visitor.forum()).await?[0];
    let (switch, from) = (switch(system, peer, "full"), said(system, peer, 0)?.len());
    fs::write(&switch, "")?;
    let until = Instant::now() + SOON;
    while !said(system, peer, from)?.contains("waits in memory until there is room") {
        ensure!(Instant::now() < until, "{peer:?} does not notice");
        writer.writes(&system.hub(0)).await;
    }
    fs::remove_file(&switch)?;
    let system = &*system;
    eventually("written once there is room", SOON, || async {
        let rows = system.rows(peer, writer.visitor.forum())?;
        let there = rows.iter().filter(|row| row.active).count() as u64;
        ensure!(there == writer.written, "{there} of {} messages", writer.written);
        anyhow::Ok(())
    })
    .await;
    Ok(())
}

/// The log's time, by which messages are dated, is that of most hubs' clocks.
async fn a_clock_is_outvoted(system: &mut System, writer: &mut Writer, at: usize) -> Result<()> {
    let switch = switch(system, Who::Hub(at), "tomorrow");
    fs::write(&switch, "")?;
    let words = format!("the hubs' clocks differ, that of h{} is", at + 1);
    let system = &*system;
    let told = || async {
        let status = ask(system, (at + 1) % 3, "status").await.map_err(|error| error.to_string())?;
        expect::ensure(status.out.contains(&words), || status.out)
    };
    eventually("told", SOON, told).await;
    writer.writes(&system.hub(at)).await;
    let peer = system.replicas(writer.visitor.forum()).await?[0];
    eventually("with a peer", SOON, || async {
        let rows = system.rows(peer, writer.visitor.forum())?;
        ensure!(rows.iter().any(|row| row.text.ends_with(&writer.text())), "{rows:?}");
        anyhow::Ok(())
    })
    .await;
    let now_s = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs();
    let rows = open(&system.cluster.data_dir(peer))?;
    let newest = "SELECT MAX(date_when_shouted) FROM tbl_ssshout";
    let dated_s = u64::try_from(rows.query_row(newest, [], |row| row.get::<_, i64>(0))?)?;
    ensure!(dated_s.abs_diff(now_s) < HOUR_S, "a message of {now_s} is dated {dated_s}");
    Ok(fs::remove_file(&switch)?)
}

/// Somebody who writes all the time.
struct Writer {
    visitor: Visitor,
    written: u64,
}

impl Writer {
    fn text(&self) -> String {
        format!("message {}", self.written)
    }

    /// One more message, sent again until it is taken.
    async fn writes(&mut self, hub: &str) {
        self.written += 1;
        let text = self.text();
        let commit = Commit::new(self.written, &text);
        eventually("written", SOON, || self.visitor.commit(hub, &commit)).await;
        sleep(PAUSE).await;
    }

    /// Each is shown once, in the order in which they were written.
    async fn is_shown_all(&self, hub: &str) -> Result<()> {
        let shown = self.visitor.messages(hub, u32::try_from(self.written)? + 10).await?;
        let written = (1..=self.written).rev().map(|number| format!("message {number}"));
        let same = shown.len() as u64 == self.written
            && shown.iter().zip(written).all(|((_, shown), text)| shown.ends_with(&text));
        ensure!(same, "{hub} shows {shown:?} of {} messages", self.written);
        Ok(())
    }
}
