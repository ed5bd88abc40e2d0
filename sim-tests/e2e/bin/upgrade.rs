//! A rolling upgrade, as the operators' guide describes it: hubs and peers of 1.0.0 or later become those that were built last, one by
//! one, while people write. Old and new hubs lead in turn. One hub goes back, as it may while another one is old.

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context, Result};
use clap::Parser;
use futures::future::try_join_all;
use loop_local::{LocalConfig, Member};
use loop_raft_store::machine::level;
use loop_sim_tests::{
    client::{Commit, Visitor, sid},
    conversation::{check_conversation, converse},
    expect::{ensure, eventually, unique},
    hubctl::ask,
    operator, oracle,
    system::System,
    texts::{check_all, post_all, random_texts},
    writers::{Load, Writing},
};

/// How long the group may take after each of them until nothing is wrong with it.
const WELL_WITHIN: Duration = Duration::from_secs(60);

/// Snapshots are this frequent, so that each version opens and receives those of the other.
const SNAPSHOT_ENTRIES: u64 = 100;

/// Starts three hubs and three peers of another version, and replaces them one by one while eight people write. Fails if a message is lost,
/// doubled or in another place than was promised, or if the group does not use in the end what came with this version.
#[derive(Parser)]
struct Args {
    /// Folder with loop-hub and loop-peer of that version.
    #[arg(long, value_name = "DIR")]
    from: PathBuf,
    /// The hubs' log engine.
    #[arg(long, default_value = "sled", value_parser = ["sled", "segment"])]
    log_engine: String,
}

#[tokio::main]
async fn main() -> Result<()> {
    let Args { from, log_engine } = Args::parse();
    let built = LocalConfig::new("").binary("loop-hub")?;
    let installed = tempfile::tempdir()?;
    install(&from, installed.path())?;
    let mut system = System::start_with(|config| {
        config.bin_dir = Some(installed.path().to_owned());
        config.log_engine = Some(log_engine);
        config.hub_args.push(format!("--snapshot-entries={SNAPSHOT_ENTRIES}"));
    })
    .await?;
    // The writers go on until they are stopped.
    let load = Load {
        messages: u64::MAX,
        pause: Duration::from_millis(60),
        ..Load::new(&unique("ajps_upgrade_"), "upgrade")
    };
    let mut writing = Writing::start(&load, &system.hubs()).await?;
    writing.acked(3 * SNAPSHOT_ENTRIES).await?;
    let snapshot = system.folder().join("hub-1/snapshots/current.snapshot");
    eventually("an old hub has a snapshot", WELL_WITHIN, || async {
        ensure(snapshot.exists(), || format!("{} is missing", snapshot.display()))
    })
    .await;

    let members = system.cluster.members();
    let (hubs, peers) = members.split_at(system.hubs().len());
    let old = from.as_path();
    let new = built.parent().context("a program is in a folder")?;
    // After the first, third and fifth step, the restarted hub is the only one of its version. So it follows an old leader, then
    // a new one, and then an old one again.
    for (hub, version) in [(0, new), (1, new), (2, old), (1, old), (0, new), (1, new), (2, new)] {
        install(version, installed.path())?;
        restart_as_follower(&mut system, &hubs[hub], &mut writing).await?;
    }
    eventually("all that this version knows is used", WELL_WITHIN, || async {
        let status = ask(&system, 0, "--json status").await.and_then(|said| said.json());
        let status = status.map_err(|error| error.to_string())?;
        ensure(status["feature_level"] == level::KNOWN, || format!("{status:#}"))
    })
    .await;
    // First old peers alone, then beside new ones.
    let mut written = Vec::new();
    for (seed, peer) in (0..).zip(peers) {
        written.push(write_hard_texts(&system, seed).await?);
        starts_anew(&mut system, peer).await?;
    }
    for (forum, texts) in &written {
        check_all(&system.hub(1), forum, texts).await?;
        operator::verify(&system, forum).await?;
        check_conversation(&system.hub(2), &format!("{forum}_talk")).await?;
        operator::verify(&system, &format!("{forum}_talk")).await?;
    }
    let promises = writing.stop().await?;
    let sent = Load { writers: 1, messages: promises.acked.len() as u64, ..load };
    oracle::check(&system, &sent, &promises).await?;
    println!("{} messages, all there; longest gap {:?}", promises.acked.len(), promises.longest_gap());
    system.assert_nobody_fell();
    Ok(())
}

/// Writes long, unusual and repeated texts. They must be whole in every copy, and no peer may be suspended for them.
async fn write_hard_texts(system: &System, seed: u64) -> Result<(String, Vec<String>)> {
    let (forum, mut texts) = (unique("ajps_rules_"), random_texts(seed, 12));
    texts.extend(["ok", "ok", "ok", "café"].map(str::to_owned));
    post_all(&system.hub(0), &forum, &texts).await?;
    check_all(&system.hub(2), &forum, &texts).await?;
    operator::verify(system, &forum).await?;
    write_alike_at_once(&system.hub(0)).await?;
    converse([&system.hub(0), &system.hub(1)], &format!("{forum}_talk")).await?;
    for peer in system.admin()?.peers().await? {
        anyhow::ensure!(peer.breaches == 0 && peer.suspended_ms == 0, "a peer was blamed: {peer:?}");
    }
    Ok((forum, texts))
}

/// These messages differ only at their ends. No peer may take them for repetitions.
async fn write_alike_at_once(hub: &str) -> Result<()> {
    let visitor = Visitor::arrive(hub, &unique("ajps_alike_")).await?;
    let texts = ["", " 1", " 2", " 3"].map(|end| "y".repeat(503) + end);
    let mut commits = Vec::new();
    for (msg_id, text) in (1..).zip(&texts) {
        let shout_id = sid(&visitor.type_first_key(hub, msg_id).await?);
        commits.push(Commit { shout_id, ..Commit::new(msg_id, text) });
    }
    try_join_all(commits[1..].iter().map(|commit| visitor.commit(hub, commit))).await?;
    visitor.commit(hub, &commits[0]).await?;
    let shown = visitor.messages(hub, 25).await?;
    let is_shown = |text: &String| shown.iter().any(|(_, html)| html.ends_with(text));
    anyhow::ensure!(texts.iter().all(is_shown), "{shown:?}");
    Ok(())
}

/// Restarts a hub, and returns when people have written with another hub as its leader.
async fn restart_as_follower(system: &mut System, hub: &Member, writing: &mut Writing) -> Result<()> {
    // On a busy machine, the restarted hub may win an election.
    for _ in 0..3 {
        starts_anew(system, hub).await?;
        let leader = system.leader().await?;
        writing.acked_more(50).await?;
        if leader != hub.who && system.leader().await? == leader {
            return Ok(());
        }
    }
    anyhow::bail!("{} has not followed one leader for 50 messages", hub.name)
}

/// Stops one and starts it as the program that is installed now; the group must be well then.
async fn starts_anew(system: &mut System, member: &Member) -> Result<()> {
    system.cluster.stop(member.who).await;
    system.cluster.start_one(member.who)?;
    system.cluster.wait_ready().await?;
    let system = &*system;
    eventually("well", WELL_WITHIN, || async {
        let status = ask(system, 0, "status").await.map_err(|error| error.to_string())?;
        ensure(status.code == Some(0), || status.out)
    })
    .await;
    println!("{} is another one", member.name);
    Ok(())
}

/// Puts the programs of one folder into the place of those in another, as packages do: what runs goes on with the file that it has.
fn install(from: &Path, to: &Path) -> Result<()> {
    for name in ["loop-hub", "loop-peer"] {
        let (old, new) = (from.join(name), to.join("new"));
        fs::copy(&old, &new).with_context(|| old.display().to_string())?;
        fs::rename(&new, to.join(name))?;
    }
    Ok(())
}
