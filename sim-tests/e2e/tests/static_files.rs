//! Published files on real processes: served through every hub, kept through `kill -9` of everything, never wrong.

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use loop_local::Who;
use loop_proto::pieces::PIECE_BYTES;
use loop_sim_tests::{expect::eventually, hubctl, stories::tell, system::System};

/// How long a hub may take to hear of what another one has committed, or a peer to come back.
const SOON: Duration = Duration::from_secs(20);

/// One file of several pieces and a small one.
fn site(system: &System) -> Result<(PathBuf, String)> {
    let folder = system.folder().join("site");
    let large: String = (0..100_000).map(|line| format!("line {line};\n")).collect();
    fs::create_dir_all(folder.join("js"))?;
    fs::write(folder.join("js/large.js"), &large)?;
    fs::write(folder.join("small.css"), "p { margin: 0 }")?;
    Ok((folder, large))
}

/// A film of many pieces, of which the first two are alike.
fn film(folder: &Path, text: &str) -> Result<Vec<u8>> {
    let film = [&vec![0; 2 * PIECE_BYTES][..], text.repeat(8).as_bytes()].concat();
    fs::write(folder.join("talk.mp4"), &film)?;
    Ok(film)
}

/// Waits until hub `at` gives the end of the film, and all of it.
async fn plays(system: &System, at: usize, film: &[u8]) {
    let url = format!("{}/talk.mp4", system.hub(at));
    for from in [film.len() - PIECE_BYTES - 5, 0] {
        eventually("played", SOON, || async {
            let asked = reqwest::Client::new().get(&url).header("range", format!("bytes={from}-"));
            let part = asked.send().await?.error_for_status()?;
            let status = part.status().as_u16();
            let bytes = part.bytes().await?;
            assert!(status == 206 && bytes == film[from..], "hub {} is wrong from {from} on", at + 1);
            Ok::<_, reqwest::Error>(())
        })
        .await;
    }
}

async fn get(system: &System, hub: usize, path: &str) -> Result<(u16, String)> {
    let answer = reqwest::get(format!("{}{path}", system.hub(hub))).await?;
    Ok((answer.status().as_u16(), answer.text().await?))
}

/// Waits until hub `at` serves it. Whatever it answers before that is no other file.
async fn serves(system: &System, at: usize, path: &str, body: &str) {
    eventually("served", SOON, || async {
        match get(system, at, path).await.map_err(|error| error.to_string())? {
            (200, got) => {
                assert!(got == body, "hub {} serves wrong bytes for {path}", at + 1);
                Ok(())
            }
            (status, _) => Err(format!("status {status}")),
        }
    })
    .await;
}

/// Times this hub has asked a peer for a published file.
async fn asked(system: &System, hub: usize) -> Result<u64> {
    let metrics = reqwest::get(format!("{}/metrics", system.ops(hub))).await?.text().await?;
    let line = metrics.lines().find(|line| line.starts_with("loop_content_asked_total"));
    line.map_or(Ok(0), |line| line.rsplit(' ').next().unwrap_or_default().parse().context("a number"))
}

fn everybody(system: &System) -> Vec<Who> {
    let hubs = (0..system.cluster.hub_count()).map(Who::Hub);
    hubs.chain((0..system.cluster.peer_count()).map(Who::Peer)).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_damaged_is_never_shown_and_published_files_outlive_kill_9_of_everything() -> Result<()> {
    let mut system = System::start().await?;
    tell("what is damaged on a peer's disk is noticed there", damaged_on_disks(&mut system)).await;
    tell("a published folder is served through every hub", served_everywhere(&mut system)).await;
    system.assert_nobody_fell();
    Ok(())
}

/// Finds the file of a peer's content folder that holds this text, once it has its final name.
fn file_with(folder: &Path, text: &str) -> Result<PathBuf> {
    let mut files = fs::read_dir(folder)?.flatten().map(|entry| entry.path());
    let has_text = |file: &Path| fs::read(file).is_ok_and(|bytes| bytes == text.as_bytes());
    files.find(|file| file.extension().is_none() && has_text(file)).context("no file has the text")
}

/// Leaves nothing published.
async fn damaged_on_disks(system: &mut System) -> Result<()> {
    let (folder, large) = site(system)?;
    hubctl::done(system, 0, &format!("static publish {}", folder.display())).await?;
    let mut stored = Vec::new();
    for peer in 0..3 {
        // Publishing does not wait for a slow peer, which gets its copy afterwards.
        let content = system.cluster.data_dir(Who::Peer(peer)).join("content");
        stored.push(eventually("each peer has it", SOON, || async { file_with(&content, &large) }).await);
    }
    let mut flipped = fs::read(&stored[0])?;
    flipped[1_000_000] ^= 1;
    let damage_two = || stored[..2].iter().try_for_each(|file| fs::write(file, &flipped));
    damage_two()?;
    for at in 0..3 {
        serves(system, at, "/js/large.js", &large).await;
    }
    // Running hubs repair the two from the third.
    system.cluster.stop_all(|_, _| {}).await;
    damage_two()?;
    fs::write(&stored[2], "nothing of it is left")?;
    system.cluster.start_all().await?;
    for at in 0..3 {
        eventually("all three have noticed", SOON, || async {
            let (status, body) = get(system, at, "/js/large.js").await.map_err(|error| error.to_string())?;
            assert_eq!((status, body.as_str()), (503, ""), "better nothing than wrong bytes");
            let left = stored.iter().filter(|file| file.exists()).count();
            if left == 0 { Ok(()) } else { Err(format!("{left} are left")) }
        })
        .await;
    }
    let peers = hubctl::done(system, 0, "peers").await?;
    let breaches =
        peers["peers"].as_array().context("peers")?.iter().filter(|peer| peer["breaches"] != 0).count();
    ensure!(breaches == 0, "who notices it lies to nobody: {peers}");
    hubctl::done(system, 0, "static remove /js/large.js").await?;
    hubctl::done(system, 0, &format!("static publish {}", folder.display())).await?;
    serves(system, 1, "/js/large.js", &large).await;
    for path in ["/js/large.js", "/small.css"] {
        hubctl::done(system, 0, &format!("static remove {path}")).await?;
    }
    Ok(())
}

/// Everything is killed meanwhile.
async fn served_everywhere(system: &mut System) -> Result<()> {
    let (folder, large) = site(system)?;
    let film = film(&folder, &large)?;
    let told = hubctl::done(system, 0, &format!("static publish {}", folder.display())).await?;
    ensure!(told["changed"].as_array().map(Vec::len) == Some(3), "{told}");
    serves(system, 2, "/js/large.js", &large).await;
    plays(system, 2, &film).await;
    serves(system, 1, "/small.css", "p { margin: 0 }").await;

    for at in 0..3 {
        let before = asked(system, at).await?;
        for number in 0..20 {
            ensure!(get(system, at, &format!("/js/{number}.js")).await?.0 == 404);
        }
        ensure!(asked(system, at).await? == before, "peers were asked for what is not published");
    }

    for who in everybody(system) {
        system.cluster.kill(who).await?;
    }
    system.cluster.start_all().await?;
    for at in 0..3 {
        serves(system, at, "/js/large.js", &large).await;
        ensure!(asked(system, at).await? > 0, "hub {} had it from a peer", at + 1);
    }
    eventually("on three connected peers", SOON, || async {
        let list = hubctl::done(system, 1, "static list").await.map_err(|error| error.to_string())?;
        if list["files"][0]["peers_connected"] == 3 { Ok(()) } else { Err(list.to_string()) }
    })
    .await;
    plays(system, 0, &film).await;
    hubctl::done(system, 1, "static remove /talk.mp4").await?;
    let list = hubctl::done(system, 1, "static list").await?;
    ensure!(list["files"].as_array().map(Vec::len) == Some(2), "nothing is left of the film: {list}");
    Ok(())
}
