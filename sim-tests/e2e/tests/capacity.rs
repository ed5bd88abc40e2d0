//! Disk limits hold, and volunteers carry what the anchor cannot.

use std::fs;

use anyhow::{Result, anyhow, ensure};
use loop_sim_tests::{
    client::client,
    expect::eventually,
    images::{fetch, noise, upload},
    installation::{Installation, PATIENCE},
    site::Person,
    small_server::{ANCHOR_MIB, SmallServer, VOLUNTEER_MIB, await_within, disk_bytes, large_noise},
};
use serde_json::json;

use crate::erasure::files_with;

#[tokio::test(flavor = "multi_thread")]
async fn a_small_server_carries_twenty_times_its_limit() -> Result<()> {
    let mut server = SmallServer::start().await?;
    let (url, anchor) = (server.hub.url.clone(), server.hub.data_dir().join("anchor"));
    server.hub.done("confine forum secret").await?;
    let person = Person::new(&url, "Ian", 500)?;
    let secret = upload(&url, &person.session, &noise(1)?).await.map_err(|told| anyhow!(told))?;
    person.write("secret", &format!("hushhush {secret}")).await?;

    let written = server.fill(20).await?;
    await_within(&anchor, ANCHOR_MIB).await;
    let only_at_volunteers = |status: &serde_json::Value| status["storage"]["volunteer_only_bytes"].as_u64();
    server
        .hub
        .until("all is well", "status", |status| only_at_volunteers(status) > Some((19 * ANCHOR_MIB) << 20))
        .await;
    let secret = fetch("", &secret).await?;
    for folder in server.volunteers.iter().map(Installation::data_dir) {
        await_within(&folder, VOLUNTEER_MIB).await;
        assert!(files_with(&folder, &secret).is_empty() && files_with(&folder, b"hushhush").is_empty());
    }

    for off in 0..server.volunteers.len() {
        server.volunteers[off].kill().await?;
        // The hub forgets what it has cached.
        server.hub.kill().await?;
        ensure!(server.hub.starts().await?);
        server.await_peers(5).await;
        let mut bytes = 0;
        for forum in &written {
            bytes += forum.check(&url).await?;
        }
        assert!(bytes >= (20 * ANCHOR_MIB) << 20, "only {bytes} bytes were written");
        server.volunteers[off].start("")?;
    }

    eventually("an image that is in demand is back on the anchor", PATIENCE, || async {
        ensure!(!files_with(&anchor, &fetch(&url, &written[3].images[1]).await?).is_empty(), "not yet");
        Ok(())
    })
    .await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_of_what_only_volunteers_have_is_restored_on_a_server_as_small() -> Result<()> {
    let (old, folder) = (SmallServer::start().await?, tempfile::tempdir()?);
    let written = old.fill(2).await?;
    old.hub.done(&format!("backup {}/b", folder.path().display())).await?;
    drop(old);

    let new = SmallServer::start().await?;
    new.hub.done(&format!("restore {}/b", folder.path().display())).await?;
    for forum in &written {
        forum.check(&new.hub.url).await?;
    }
    await_within(&new.hub.data_dir().join("anchor"), ANCHOR_MIB).await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_server_warns_then_refuses_and_goes_on_with_volunteers() -> Result<()> {
    let mut hub = Installation::hub()?;
    hub.start("--standalone --anchor-disk-mib 2")?;
    hub.ready().await;
    let person = Person::new(&hub.url, "Ann", 1)?;
    let post = json!({"forum": "tea", "text": "chrysanthemum ".repeat(250)});
    let first = person.write("tea", "first").await?;
    for seed in 0..5 {
        let url =
            upload(&hub.url, &person.session, &large_noise(seed)?).await.map_err(|told| anyhow!(told))?;
        person.write("tea", &url).await?;
    }
    for problem in ["disk space is running out", "no room for new images, and messages in 1 forums"] {
        eventually(problem, PATIENCE, || async {
            person.api("POST messages", &post).await?;
            let said = hub.hubctl("--json status").await?;
            ensure!(
                said.code != Some(0) && said.out.contains(problem) && said.out.contains("two owners"),
                "{said:?}"
            );
            Ok(())
        })
        .await;
    }
    eventually("a message is refused", PATIENCE, || async {
        let answer = person.api("POST messages", &post).await?;
        ensure!(answer.status == 503 && answer.body.contains("disk space"), "{}", answer.status);
        Ok(())
    })
    .await;
    let image = large_noise(9)?;
    assert!(upload(&hub.url, &person.session, &image).await.is_err_and(|told| told.contains("has room")));
    assert_eq!(
        person.api_with("POST images", &[("content-type", "image/jpeg")], image.clone()).await?.status,
        503
    );
    person.call(&format!("DELETE messages/{first}?forum=tea"), "").await?;
    await_within(&hub.data_dir().join("anchor"), 2).await;

    let _volunteers = [hub.add_volunteer("ann").await?, hub.add_volunteer("ben").await?];
    hub.until("all is well", "status", |_| true).await;
    person.call("POST messages", &post).await?;
    upload(&hub.url, &person.session, &image).await.map_err(|told| anyhow!(told))?;
    hub.done("peer drain p1").await?;
    upload(&hub.url, &person.session, &noise(1)?).await.map_err(|told| anyhow!(told))?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_volunteer_keeps_its_limit_and_shrinks_when_that_is_lowered() -> Result<()> {
    let hub = Installation::standalone().await?;
    let mut small = hub.add_peer("--owner sam", "--name sam --max-disk 6M", None).await?;
    let volunteers = vec![hub.add_volunteer("ann").await?];
    let mut server = SmallServer { hub, volunteers };
    server.await_peers(3).await;

    // All of it is offered to both volunteers.
    let (written, folder) = (server.fill(4).await?, small.data_dir());
    assert!(disk_bytes(&server.hub.data_dir().join("anchor")) > 7 << 20);
    let parts = || ["loop.sqlite3", "content"].map(|name| disk_bytes(&folder.join(name)));
    // Images reach volunteers some seconds after their messages.
    eventually("the volunteer is nearly full", PATIENCE, || async {
        let now = parts();
        ensure!(disk_bytes(&folder) > 4 << 20 && now[1] > 2 << 20, "it has only {now:?}");
        Ok(())
    })
    .await;
    await_within(&folder, 6).await;
    let before = parts();

    server.volunteers.push(server.hub.add_volunteer("ben").await?);
    small.kill().await?;
    let mut small = small.without("--max-disk 6M");
    small.start("--max-disk 2M")?;
    await_within(&folder, 2).await;
    eventually("both forums and images have left", PATIENCE, || async {
        let now = parts();
        ensure!(now[0] < before[0] && now[1] < before[1], "{before:?} have become {now:?}");
        Ok(())
    })
    .await;
    for forum in &written {
        forum.check(&server.hub.url).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_images_are_called_offline_and_do_not_block_the_eviction_of_others() -> Result<()> {
    let mut hub = Installation::hub()?;
    hub.start("--standalone --anchor-disk-mib 2")?;
    hub.ready().await;
    let person = Person::new(&hub.url, "Ann", 1)?;
    let share = async |seed: u64| {
        let url =
            upload(&person.hub, &person.session, &large_noise(seed)?).await.map_err(|told| anyhow!(told))?;
        person.write("tea", &url).await?;
        anyhow::Ok(url)
    };
    let oldest = share(0).await?;
    for seed in 1..5 {
        share(seed).await?;
    }
    hub.kill().await?;
    fs::remove_dir_all(hub.data_dir().join("anchor/content"))?;
    ensure!(hub.starts().await?);

    let _volunteers =
        [hub.add_volunteer("ann").await?, hub.add_volunteer("ben").await?, hub.add_volunteer("cy").await?];
    // The anchor alone has no room for the next images.
    hub.until("the volunteers have come", "peers", |said| {
        let peers = said["peers"].as_array().into_iter().flatten();
        peers.filter(|peer| peer["connected_to_hub"] == 1).count() == 4
    })
    .await;
    for seed in 5..20 {
        share(seed).await?;
    }
    let answer = client(PATIENCE).get(oldest).send().await?;
    assert!(answer.status() == 503 && answer.headers()["loop-reason"] == "offline", "{answer:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_keeps_the_images_of_a_forum_that_is_confined_now_from_volunteers() -> Result<()> {
    let (old, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let person = Person::new(&old.url, "Ann", 1)?;
    let url = upload(&old.url, &person.session, &noise(1)?).await.map_err(|told| anyhow!(told))?;
    person.write("tea", &url).await?;
    let (path, image) = (url.replace(&old.url, ""), fetch("", &url).await?);
    old.done(&format!("backup {}/b", folder.path().display())).await?;
    drop(old);

    let hub = Installation::standalone().await?;
    let volunteers = vec![hub.add_volunteer("ann").await?];
    let new = SmallServer { hub, volunteers };
    new.await_peers(2).await;
    new.hub.done("confine forum tea").await?;
    new.hub.done(&format!("restore {}/b", folder.path().display())).await?;
    assert_eq!(fetch(&new.hub.url, &path).await?, image);
    assert!(files_with(&new.volunteers[0].data_dir(), &image).is_empty());
    Ok(())
}
