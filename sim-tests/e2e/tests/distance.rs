//! `loop-local` with simulated distance: the group survives restarts, a failover and a removal, and a data folder works with and
//! without the distance. Times are asserted only as lower bounds, which show that the delay is there.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use loop_admin::{Admin, AdminError};
use loop_proto::{ids::ForumKey, v1::show_forum_request::Which};
use loop_sim_tests::{
    client::Visitor,
    expect::{eventually, unique},
    hubctl::hubctl_showing,
    system::binary,
    writers::{Acked, Load, Writing},
};
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::{Child, Command};

pub const PATIENCE: Duration = Duration::from_secs(90);

/// A forum, and the posts that were acknowledged in it.
pub struct Conversation {
    forum: String,
    acked: Vec<Acked>,
}

impl Conversation {
    pub fn new() -> Self {
        Self { forum: unique("ajps_distance_"), acked: Vec::new() }
    }

    /// Starts a writer at each hub. A writer retries at the next hub if it gets no answer.
    pub async fn start_posting(&self, hubs: &[String], messages: u64) -> Writing {
        let load = Load {
            writers: hubs.len(),
            messages,
            answer_within: Duration::from_secs(15),
            give_up_after: PATIENCE,
            ..Load::new(&self.forum, &unique("m"))
        };
        eventually("serving visitors", PATIENCE, || Writing::start(&load, hubs)).await
    }

    /// Waits for the writers. Returns the time of their fastest post.
    pub async fn finish(&mut self, writing: Writing) -> Result<Duration> {
        let acked = writing.finish().await?.acked;
        let fastest = acked.iter().map(|post| post.acked - post.sent).min().context("no post")?;
        self.acked.extend(acked);
        Ok(fastest)
    }

    /// Each of these hubs acknowledges posts itself. Returns the time of the fastest one.
    pub async fn post_at_each(&mut self, hubs: &[String], messages: u64) -> Result<Duration> {
        let mut writings = Vec::new();
        for hub in hubs.chunks(1) {
            writings.push(self.start_posting(hub, messages).await);
        }
        let mut fastest = Duration::MAX;
        for writing in writings {
            fastest = fastest.min(self.finish(writing).await?);
        }
        Ok(fastest)
    }

    /// Each hub shows every acknowledged post once, under its id, and nothing else.
    pub async fn assert_shown_by(&self, hubs: &[String]) {
        let mut acked: Vec<&Acked> = self.acked.iter().collect();
        acked.sort_by_key(|post| std::cmp::Reverse(post.id));
        for hub in hubs {
            let read = || async { Visitor::arrive(hub, &self.forum).await?.messages(hub, 500).await };
            let shown = eventually("readable", PATIENCE, read).await;
            let same = shown.len() == acked.len()
                && shown
                    .iter()
                    .zip(&acked)
                    .all(|((id, text), post)| *id == post.id && text.contains(&post.text));
            assert!(same, "{hub} shows {shown:?} instead of {acked:?}");
        }
    }
}

/// The id of the leader, once one is known.
pub async fn leader(admin: &Admin) -> u64 {
    eventually("led", PATIENCE, || async { admin.status().await?.leader.context("no leader") }).await
}

/// A run of `loop-local` with three hubs.
struct Launcher {
    child: Child,
    folder: PathBuf,
}

impl Launcher {
    async fn start(folder: &Path, flags: &str) -> Result<Self> {
        let child = Command::new(binary("loop-local"))
            .arg("--data-dir")
            .arg(folder)
            .args(["--http-port", "0", "--grpc-port", "0"])
            .args(flags.split(' '))
            .stdin(Stdio::null())
            .stdout(File::create(folder.join("output"))?)
            .kill_on_drop(true)
            .spawn()?;
        let launcher = Self { child, folder: folder.to_owned() };
        let output = launcher.wait_for("Ctrl-C stops everything").await;
        ensure!(output.contains("Open http") && !output.contains("not ready"), "{output}");
        Ok(launcher)
    }

    fn output(&self) -> String {
        fs::read_to_string(self.folder.join("output")).expect("the launcher's output")
    }

    async fn wait_for(&self, text: &str) -> String {
        eventually(text, PATIENCE, || async {
            let output = self.output();
            if output.contains(text) { Ok(output) } else { Err(output) }
        })
        .await
    }

    /// The newest value that was printed for a hub after this word.
    fn field(&self, hub: u64, word: &str) -> String {
        let output = self.output();
        let mut lines = output.lines().rev().filter(|line| line.starts_with(&format!("hub-{hub} ")));
        let value = lines.find_map(|line| line.split_whitespace().skip_while(|other| *other != word).nth(1));
        value.unwrap_or_else(|| panic!("no {word} of hub {hub} in {output}")).to_owned()
    }

    fn urls(&self, hubs: &[u64]) -> Vec<String> {
        hubs.iter().map(|hub| format!("http://{}", self.field(*hub, "http"))).collect()
    }

    fn token(&self) -> Result<String> {
        Ok(fs::read_to_string(self.folder.join("admin-token"))?.trim().to_owned())
    }

    fn admin(&self) -> Result<Admin> {
        self.admin_at(&ALL)
    }

    fn admin_at(&self, hubs: &[u64]) -> Result<Admin> {
        let hubs: Vec<String> = hubs.iter().map(|hub| self.field(*hub, "ops")).collect();
        Ok(Admin::new(&hubs, Duration::from_secs(10))?.with_token(self.token()?.into())?)
    }

    /// Kills a hub, and waits until the launcher has started it again.
    async fn kill(&self, hub: u64) -> Result<()> {
        let pid = self.field(hub, "pid");
        kill_process(Pid::from_raw(pid.parse()?).context("a pid")?, Signal::KILL)?;
        eventually("started again", PATIENCE, || async {
            if self.field(hub, "pid") == pid { Err(self.output()) } else { Ok(()) }
        })
        .await;
        Ok(())
    }

    async fn stop(mut self) -> Result<()> {
        let pid = self.child.id().and_then(|pid| Pid::from_raw(pid.try_into().ok()?));
        kill_process(pid.context("it runs")?, Signal::INT)?;
        ensure!(self.child.wait().await?.success(), "{}", self.output());
        Ok(())
    }
}

const ALL: [u64; 3] = [1, 2, 3];

/// A data folder that stays, with its logs, unless the test closes it.
pub fn kept_folder() -> Result<tempfile::TempDir> {
    let folder = tempfile::Builder::new().prefix("loop-e2e-").disable_cleanup(true).tempdir()?;
    println!("data and logs are in {}", folder.path().display());
    Ok(folder)
}

/// A follower learns of a commit half a round trip after the leader has acknowledged it, and must not answer from before it.
async fn assert_operators_read_their_writes(launcher: &Launcher) -> Result<()> {
    let leader_id = leader(&launcher.admin()?).await;
    let (leader, follower) = (launcher.admin_at(&[leader_id])?, launcher.admin_at(&[leader_id % 3 + 1])?);
    let mut conversation = Conversation::new();
    conversation.post_at_each(&launcher.urls(&[leader_id]), 1).await?;
    let key = ForumKey::of_name(conversation.forum.as_bytes());
    let forum = follower.forum(Which::Key(key.0.to_vec().into())).await?.forum_id;

    leader.close_forum(forum).await?;
    let (shown, listed) = tokio::join!(follower.forum(Which::ForumId(forum)), follower.forums(None, 100));
    assert!(matches!(shown, Err(AdminError::NotFound(_))), "{shown:?}");
    assert!(listed?.0.iter().all(|other| other.forum_id != forum), "f{forum} is still listed");

    let peer = leader.peers().await?[0].peer_id;
    leader.trust_peer(peer, "Ann").await?;
    assert_eq!(follower.peers().await?[0].owner, "Ann");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn hubs_150_ms_apart_survive_restart_failover_and_removal() -> Result<()> {
    let folder = kept_folder()?;
    let launcher = Launcher::start(folder.path(), "--hub-rtt-ms 150 --peers 2").await?;
    let (admin, hubs) = (launcher.admin()?, launcher.urls(&ALL));
    let mut conversation = Conversation::new();
    let fastest = conversation.post_at_each(&hubs, 2).await?;
    assert!(fastest >= Duration::from_millis(150), "a post took only {fastest:?}");

    assert_operators_read_their_writes(&launcher).await?;

    for kills_leader in [false, true] {
        let mut writing = conversation.start_posting(&hubs, 4).await;
        writing.acked(1).await?;
        let leader = leader(&admin).await;
        launcher.kill(if kills_leader { leader } else { leader % 3 + 1 }).await?;
        conversation.finish(writing).await?;
        // The restarted hub can acknowledge a post only after it has caught up.
        conversation.post_at_each(&hubs, 1).await?;
        conversation.assert_shown_by(&hubs).await;
    }

    // The hardest case: a follower passes the question on to the leader, which must hand over first.
    let removed = leader(&admin).await;
    let remaining: Vec<u64> = ALL.into_iter().filter(|hub| *hub != removed).collect();
    let command = format!("--hub {} hub remove h{removed} --yes", launcher.field(remaining[0], "ops"));
    let said = hubctl_showing(Some(&launcher.token()?), &command.split(' ').collect::<Vec<_>>()).await?;
    assert_eq!(said.code, Some(0), "{said:?}");
    launcher.wait_for(&format!("hub-{removed} is not running: it was taken out")).await;
    conversation.post_at_each(&launcher.urls(&remaining), 2).await?;
    conversation.assert_shown_by(&launcher.urls(&remaining)).await;
    launcher.stop().await?;
    Ok(folder.close()?)
}

#[tokio::test(flavor = "multi_thread")]
async fn data_folder_works_with_and_without_distance() -> Result<()> {
    let folder = kept_folder()?;
    let mut conversation = Conversation::new();
    for flags in ["--peers 1", "--peers 1 --hub-rtt-ms 20 --peer-rtt-ms 400", "--peers 1"] {
        let launcher = Launcher::start(folder.path(), flags).await?;
        let (hubs, is_far) = (launcher.urls(&ALL), flags.contains("rtt"));
        assert_eq!(launcher.output().contains("Simulated distance"), is_far, "{}", launcher.output());
        conversation.post_at_each(&hubs, 1).await?;
        if is_far {
            // Only a write that the peer executes shows its distance.
            let command = format!("--hub {} bounds set drafting=0", launcher.field(1, "ops"));
            let said =
                hubctl_showing(Some(&launcher.token()?), &command.split(' ').collect::<Vec<_>>()).await?;
            assert_eq!(said.code, Some(0), "{said:?}");
            // The peer has learnt the hubs' addresses by now, and has to dial again.
            let peers = launcher.admin()?.peers().await?;
            launcher.kill(peers[0].connected_to.context("the peer is connected")?).await?;
            let fastest = conversation.post_at_each(&hubs, 2).await?;
            assert!(fastest >= Duration::from_millis(400), "the peer bypasses the proxy: {fastest:?}");
        }
        conversation.assert_shown_by(&hubs).await;
        launcher.stop().await?;
    }
    Ok(folder.close()?)
}
