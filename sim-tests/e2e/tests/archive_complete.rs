//! An archive-only peer gets what volunteers hold too, and whatever no copy has is named.

use std::fs;

use anyhow::{Result, anyhow};
use loop_sim_tests::{
    images::{noise, upload},
    installation::Installation,
    site::Person,
    small_server::{ANCHOR_MIB, SmallServer, large_noise},
};

use crate::{
    archive::{Key, lose, reports},
    integrity::assert_exit,
};

async fn share_image(hub: &Installation, image: &[u8]) -> Result<String> {
    let ann = Person::new(&hub.url, "Ann", 1)?;
    let url = upload(&hub.url, &ann.session, image).await.map_err(|refusal| anyhow!(refusal))?;
    ann.write("tea", &url).await?;
    Ok(url.replace(&hub.url, ""))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_with_five_times_its_limit_returns_without_any_volunteer() -> Result<()> {
    let mut server = SmallServer::start().await?;
    let scrap = tempfile::tempdir()?;
    let written = server.fill(6).await?;
    let hub = &mut server.hub;
    hub.until("a forum has left the anchor", "peers", |said| said["peers"][0]["forums"].as_u64() < Some(6))
        .await;

    // The peer comes late, so it gets nothing from the log or from the anchor that only volunteers hold.
    let backup = hub.add_peer("--archive-only", "", None).await?;
    server.await_peers(7).await;
    let hub = &mut server.hub;
    let key = Key::of(hub).await?;
    hub.done("archive wait").await?;

    lose(hub, scrap.path()).await?;
    for volunteer in &mut server.volunteers {
        volunteer.kill().await?;
    }
    key.recover_from(hub, &backup.data_dir()).await?;
    hub.done("archive wait").await?;
    let mut bytes = 0;
    for forum in &written {
        bytes += forum.check(&hub.url).await?;
    }
    assert!(bytes >= 5 * (ANCHOR_MIB << 20), "{bytes}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn what_does_not_fit_on_an_archive_only_peer_is_named() -> Result<()> {
    let hub = Installation::standalone().await?;
    let _volunteer = hub.add_volunteer("vera").await?;
    for seed in 0..10 {
        share_image(&hub, &large_noise(seed)?).await?;
    }
    hub.until("the volunteer has them", "peers", |said| said["peers"][1]["files"] == 20).await;

    let _backup = hub.add_peer("--archive-only", "--max-disk 2M", None).await?;
    Key::of(&hub).await?;
    reports(&hub, 5, "the archive on p3 is incomplete: it has no room for").await;
    assert_exit(&hub, "archive wait --for 1s", 6, "as long as volunteers keep 20 files").await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_image_that_depends_on_an_offline_volunteer_is_named_before_and_after_its_loss() -> Result<()> {
    let mut hub = Installation::standalone().await?;
    let scrap = tempfile::tempdir()?;
    let mut holder = hub.add_volunteer("vera").await?;
    let path = share_image(&hub, &noise(1)?).await?;
    hub.until("the volunteer has it", "peers", |said| said["peers"][1]["files"] == 2).await;

    // The second volunteer keeps the archive, but takes no image.
    holder.kill().await?;
    let other = hub.add_peer("--owner otto", "--content-mib 0", None).await?;
    let key = Key::of(&hub).await?;
    hub.until("the archive is current", "archive status", |said| said["copies"][0]["condition"] == "current")
        .await;
    // The hub counts files in the background, which may take longer than the commands below wait.
    reports(&hub, 8, "the archive leaves out 2 files whose volunteers are offline").await;
    let drill = format!("archive drill --key-file {}", key.0.path().display());
    for command in ["archive wait --for 3s", &drill] {
        assert_exit(&hub, command, 6, "2 files whose volunteers are offline").await?;
    }

    lose(&mut hub, scrap.path()).await?;
    fs::remove_dir_all(holder.data_dir())?;
    key.recover_from(&mut hub, &other.data_dir()).await?;
    hub.done("peer remove p2 --yes").await?;
    assert_exit(&hub, "check", 1, &path).await?;
    hub.done(&format!("erase image {path} --yes")).await?;
    hub.done("archive wait").await?;
    hub.until("the alarm has ended", "status", |_| true).await;
    Ok(())
}
