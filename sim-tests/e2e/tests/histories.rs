//! Servers that are recovered more than once, or elsewhere: diverged archives, refused peers, ids, addresses and secrets.

use std::{fs, path::Path};

use anyhow::{Context, Result, anyhow, ensure};
use loop_sim_tests::{
    client::client,
    damage::copy_folder,
    expect::eventually,
    images::{fetch, noise, upload},
    installation::{Installation, PATIENCE},
    site::Person,
};

use crate::{
    archive::{Key, lose, reports},
    lost_messages::{archive_now, await_archive},
};

/// Stops a peer once its archive is current, and copies its folder.
async fn save_copy(hub: &Installation, peer: &mut Installation, to: &Path) -> Result<()> {
    await_archive(hub, peer).await;
    peer.kill().await?;
    copy_folder(&peer.data_dir(), to)
}

#[tokio::test(flavor = "multi_thread")]
async fn after_an_abandoned_recovery_the_peer_is_reported_and_the_operator_chooses() -> Result<()> {
    let mut hub = Installation::standalone().await?;
    let folder = tempfile::tempdir()?;
    let [early, real, trial, old_hub, scrap] =
        ["early", "real", "trial", "hub", "scrap"].map(|name| folder.path().join(name));
    let key = Key::of(&hub).await?;
    let mut peer = hub.add_peer("--archive-only", "", None).await?;
    let ann = Person::new(&hub.url, "Ann", 1)?;
    ann.write("tea", "common").await?;
    save_copy(&hub, &mut peer, &early).await?;
    peer.start("")?;
    ann.write("tea", "for real").await?;
    save_copy(&hub, &mut peer, &real).await?;
    lose(&mut hub, &old_hub).await?;

    copy_folder(&early, &peer.data_dir())?;
    key.recover_from(&mut hub, &early).await?;
    peer.start("")?;
    let trial_id = ann.write("tea", "on trial").await?;
    save_copy(&hub, &mut peer, &trial).await?;
    peer.start("")?;
    eventually("the peer has stored the trial's position", PATIENCE, || async {
        let cursor = loop_peer::backend::embedded::Salvage::of_folder(&peer.data_dir()).cursor;
        cursor.filter(|cursor| *cursor > u64::from(u32::MAX)).context("not yet")
    })
    .await;
    lose(&mut hub, &scrap).await?;

    copy_folder(&old_hub, &hub.data_dir())?;
    hub.start("")?;
    reports(&hub, 5, "was refused").await;
    assert!(hub.log().contains("a peer was refused"));
    eventually("the doctor knows", PATIENCE, || async {
        let said = peer.run("doctor").await?;
        ensure!(said.code == Some(1) && said.out.contains("this peer was refused"), "{said:?}");
        Ok(())
    })
    .await;
    lose(&mut hub, &scrap).await?;

    let with_ancestor = format!("--peer {} --peer {}", early.display(), trial.display());
    let said = key.recover(&hub, &with_ancestor).await?;
    assert_eq!(said.code, Some(0), "{said:?}");
    fs::remove_dir_all(hub.data_dir())?;

    let all = format!("{with_ancestor} --peer {}", real.display());
    assert_eq!(key.recover(&hub, &format!("{all} --history 7")).await?.code, Some(1));
    let said = key.recover(&hub, &format!("{all} --accept-loss")).await?;
    assert!(said.code == Some(1) && said.err.matches("--history").count() == 2, "{said:?}");
    let (choice, _) =
        said.err.lines().find_map(|line| line.trim().split_once(": the original")).context("no choice")?;
    let said = key.recover(&hub, &format!("{all} {choice}")).await?;
    ensure!(said.code == Some(0) && hub.starts().await?, "{said:?}");
    assert!(ann.read("tea").await?.concat().contains("for real"));
    // The peer's position shows that there was another recovery, so the ids skip three cycles.
    assert!(ann.write("tea", "at last").await? > trial_id + (3 << 27));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_fullest_copy_brings_its_images_to_a_new_address() -> Result<()> {
    let mut hub = Installation::standalone().await?;
    let mut volunteer = hub.add_volunteer("vera").await?;
    let ann = Person::new(&hub.url, "Ann", 1)?;
    let url = upload(&hub.url, &ann.session, &noise(1)?).await.map_err(|told| anyhow!(told))?;
    ann.write("tea", &url).await?;
    let image = fetch("", &url).await?;
    hub.until("the volunteer has it", "peers", |said| said["peers"][1]["files"] == 2).await;
    let mut keeper = hub.add_peer("--archive-only", "", None).await?;
    let key = Key::of(&hub).await?;
    hub.until("two copies", "archive wait", |said| {
        (0..2).all(|at| said["copies"][at]["condition"] == "current")
    })
    .await;
    for program in [&mut hub, &mut volunteer, &mut keeper] {
        program.kill().await?;
    }

    // Of two copies that end together, the last one would otherwise be taken.
    let mut new = Installation::hub()?.with("--standalone");
    let copies =
        format!("--peer {} --peer {}/archive", keeper.data_dir().display(), volunteer.data_dir().display());
    let said = key.recover(&new, &copies).await?;
    ensure!(said.code == Some(0) && new.starts().await?, "{said:?}");
    let moved = url.replace(&hub.url, &new.url);
    let list =
        client(PATIENCE).get(format!("{}/search-chat.php?passcode=tea&callback=c", new.url)).send().await?;
    let list = list.text().await?;
    assert!(list.contains(&moved), "{list}");
    assert!(fetch("", &moved).await? == image, "{said:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_older_copy_lends_its_forums_or_is_named() -> Result<()> {
    let mut hub = Installation::standalone().await?;
    let folder = tempfile::tempdir()?;
    let scrap = folder.path().join("scrap");
    let mut holder = hub.add_volunteer("vera").await?;
    let mut keeper = hub.add_peer("--archive-only", "", None).await?;
    hub.until("all are here", "status", |said| said["connected_peers"] == 3).await;
    hub.done("peer pause p1").await?;
    let ann = Person::new(&hub.url, "Ann", 1)?;
    ann.write("tea", "in the rows").await?;
    let key = Key::of(&hub).await?;
    let early = archive_now(&hub, &keeper).await?;
    let early = early.path();
    ann.write("tea", "in the older log").await?;
    ann.write("cake", "only in the older log").await?;
    // This begins a new generation at the volunteer, which leaves both forums out.
    holder.kill().await?;
    fs::remove_dir_all(holder.data_dir().join("archive"))?;
    holder.start("")?;
    eventually("a new head", PATIENCE, || async { holder.data_dir().join("archive/head").metadata() }).await;
    ann.write("tea", "in both logs").await?;
    save_copy(&hub, &mut keeper, &scrap).await?;
    ann.write("tea", "in the newer log").await?;
    hub.done("archive wait").await?;
    lose(&mut hub, &scrap).await?;

    let newest = format!("--peer {}", holder.data_dir().display());
    let recover = async |flags: &str| {
        let said = key.recover(&hub, format!("{newest} {flags}").trim()).await?;
        fs::remove_dir_all(hub.data_dir()).map(|()| said).context("no data folder")
    };
    let said = recover("").await?;
    assert!(said.code == Some(3) && said.out.contains("f178, f179. The archive-only peer"), "{said:?}");
    let said = recover(&format!("--peer {}", keeper.data_dir().display())).await?;
    assert!(said.code == Some(0) && said.out.contains("2 forums with 5 messages"), "{said:?}");

    // The early copy ends before the newest one begins. Its age decides which is taken, and the report leads to the other.
    let first = recover(&format!("--peer {}", early.display())).await?;
    let choice = first.out.split('`').find(|part| part.starts_with("--history")).context("no choice")?;
    let second = recover(&format!("--peer {} {choice}", early.display())).await?;
    let mut both = [first, second];
    both.sort_by_key(|said| said.code);
    let [fuller, newer] = both;
    assert!(fuller.code == Some(0) && fuller.out.contains("1 forum with 1 message "), "{fuller:?}");
    assert!(fuller.out.contains("It has later writes"), "{fuller:?}");
    assert!(newer.code == Some(3) && newer.out.contains("f178. The archive from"), "{newer:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn two_recoveries_from_one_backup_give_out_different_ids() -> Result<()> {
    let mut hub = Installation::standalone().await?;
    let folder = tempfile::tempdir()?;
    let backup = folder.path().join("backup");
    let ann = Person::new(&hub.url, "Ann", 1)?;
    let mut last_id = ann.write("tea", "saved").await?;
    hub.done(&format!("backup {}", backup.display())).await?;
    for _ in 0..2 {
        hub.kill().await?;
        for name in ["log", "anchor"] {
            fs::remove_dir_all(hub.data_dir().join(name))?;
        }
        fs::write(hub.data_dir().join("snapshots/current.snapshot"), "rot")?;
        let said = hub.run(&format!("recover --backup {}", backup.display())).await?;
        ensure!(said.code == Some(3) && hub.starts().await?, "{said:?}");
        let id = ann.write("cake", "new").await?;
        assert!(id > last_id + 1000, "{id} follows {last_id}");
        last_id = id;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_group_secret_replaces_the_stored_one_when_the_hub_starts_with_it() -> Result<()> {
    const NEW: &str = "a-secret-that-has-not-leaked-to-anybody";
    let mut hub = Installation::standalone().await?;
    let file = hub.data_dir().join("group.toml");
    let before = fs::read_to_string(&file)?;
    assert_eq!(hub.run(&format!("--group-secret {NEW}")).await?.code, Some(1));
    hub.kill().await?;
    hub.run(&format!("--group-secret {NEW} --check")).await?;
    hub.run("--group-secret short").await?;
    assert_eq!(fs::read_to_string(&file)?, before);

    let mut hub = hub.with(&format!("--group-secret {NEW}"));
    ensure!(hub.starts().await?, "{}", hub.log());
    let old = before.lines().find_map(|line| line.strip_prefix("group-secret = ")).context("no secret")?;
    assert_eq!(fs::read_to_string(&file)?, before.replace(old.trim_matches('"'), NEW));
    assert!(fs::read_to_string(file.with_extension("replaced-1.toml"))?.contains(old));
    Ok(())
}
