//! Backups have images and published files too, take over what is unchanged, and are checked before they are restored.

use std::{fs, os::unix::fs::MetadataExt, path::Path};

use anyhow::{Context, Result};
use loop_sim_tests::{
    client::{Visitor, client},
    expect::{eventually, unique},
    images::{fetch, share},
    installation::{Installation, PATIENCE},
};

/// A backup in which a file is damaged or missing is refused, and the file is named.
async fn assert_damage_is_refused(hub: &Installation, backup: &Path) -> Result<()> {
    let sums = fs::read_to_string(backup.join("SHA256SUMS"))?;
    for kind in ["content/", ".sql", "files.jsonl"] {
        let name = sums.lines().map(|line| &line[66..]).find(|name| name.contains(kind)).context(kind)?;
        let (path, aside) = (backup.join(name), backup.with_file_name("aside"));
        fs::rename(&path, &aside)?;
        for _missing_then_wrong in 0..2 {
            let said = hub.hubctl(&format!("restore --drill {}", backup.display())).await?;
            assert!(said.code != Some(0) && said.err.contains(name), "{said:?}");
            fs::write(&path, "other bytes")?;
        }
        fs::rename(&aside, &path)?;
    }
    for lacking in [".sql", "backup.json"] {
        let lines = sums.lines().filter(|line| !line.ends_with(lacking));
        fs::write(backup.join("SHA256SUMS"), lines.collect::<Vec<_>>().join("\n"))?;
        let said = hub.hubctl(&format!("restore {}", backup.display())).await?;
        assert!(said.code == Some(7) && said.err.contains(lacking), "{said:?}");
    }
    fs::write(backup.join("SHA256SUMS"), sums)?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_is_whole_incremental_and_verified() -> Result<()> {
    let (hub, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let root = folder.path().display();
    fs::create_dir(folder.path().join("site"))?;
    fs::write(folder.path().join("site/note.txt"), "published")?;
    hub.done(&format!("static publish {root}/site")).await?;
    let (ann, bob) = (Visitor::arrive(&hub.url, "ajps_a").await?, Visitor::arrive(&hub.url, "ajps_b").await?);
    let mut images = vec![share(&hub.url, &ann, 1).await?, share(&hub.url, &bob, 2).await?];
    // A group gets its id a moment after it is founded, and backups are told apart by that.
    let monday = eventually("named", PATIENCE, || async {
        let name = unique("monday");
        anyhow::ensure!(hub.done(&format!("backup {root}/{name}")).await?["group"].is_u64());
        Ok(name)
    })
    .await;
    images.push(share(&hub.url, &bob, 3).await?);
    let kept = hub.done(&format!("backup {root}/tuesday")).await?;
    assert_eq!([&kept["files"]["images"], &kept["files"]["published"]], [3, 1]);
    let tuesday = folder.path().join("tuesday");
    let linked = fs::read_dir(tuesday.join("content"))?.flatten();
    let linked = linked.filter(|file| file.metadata().is_ok_and(|file| file.nlink() >= 2)).count();
    assert!(linked >= 3 && kept["files"]["unchanged"] == linked, "{linked} files are linked: {kept:#}");
    // A new forum gets records of its own for a moment, while its copy is confirmed.
    eventually("taken over", PATIENCE, || async {
        let later = hub.done(&format!("backup {root}/{}", unique("later"))).await?;
        anyhow::ensure!(later["forums_unchanged"] == 2, "{later:#}");
        Ok(())
    })
    .await;
    fs::remove_dir_all(folder.path().join(monday))?;

    let other = Installation::standalone().await?;
    assert_damage_is_refused(&other, &tuesday).await?;
    assert_eq!(
        other.done(&format!("restore --drill {root}/tuesday")).await?["compared"]["files_differing"],
        0
    );
    for image in &images {
        assert_eq!(fetch(&other.url, image).await?, fetch(&hub.url, image).await?);
    }
    assert_eq!(
        client(PATIENCE).get(format!("{}/note.txt", other.url)).send().await?.text().await?,
        "published"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_brings_back_an_image_whose_peer_is_lost() -> Result<()> {
    let (mut hub, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let backup = folder.path().join("backup").display().to_string();
    let image = share(&hub.url, &Visitor::arrive(&hub.url, "ajps_lost").await?, 1).await?;
    hub.done(&format!("backup {backup}")).await?;
    hub.kill().await?;
    fs::remove_dir_all(hub.data_dir().join("anchor"))?;
    hub.start("")?;
    hub.until("a new anchor", "peers", |said| {
        said["peers"].as_array().is_some_and(|all| all.iter().any(|peer| peer["connected_to_hub"].is_u64()))
    })
    .await;
    assert!(fetch(&hub.url, &image).await.is_err());
    hub.hubctl(&format!("restore {backup}")).await?;
    fetch(&hub.url, &image).await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn image_limit_warns_then_refuses_with_the_reason() -> Result<()> {
    let hub = Installation::standalone().await?;
    hub.done("bounds set images=5").await?;
    let ann = Visitor::arrive(&hub.url, "ajps_limit").await?;
    let first = share(&hub.url, &ann, 0).await?;
    for number in 1..4 {
        share(&hub.url, &ann, number).await?;
    }
    eventually("warned", PATIENCE, || async {
        let said = hub.hubctl("status").await?;
        anyhow::ensure!(said.out.contains("4 of at most 5 images"), "{said:?}");
        Ok(())
    })
    .await;
    share(&hub.url, &ann, 4).await?;
    let refusal = share(&hub.url, &ann, 5).await.unwrap_err().to_string();
    assert!(refusal.contains("5 pictures, which is its limit"), "{refusal}");
    fetch(&hub.url, &first).await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn equal_images_are_restored_onto_a_slow_disk() -> Result<()> {
    let (old, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let backup = folder.path().join("backup").display().to_string();
    for _ in 0..2 {
        share(&old.url, &Visitor::arrive(&old.url, "ajps_same").await?, 1).await?;
    }
    old.done(&format!("backup {backup}")).await?;
    let mut new = Installation::hub()?.preloading(crate::machines::library(folder.path()).await?);
    new.start("--standalone")?;
    new.ready().await;
    fs::write(new.data_dir().with_extension("slow"), "")?;
    assert_eq!(new.done(&format!("restore --drill {backup}")).await?["images"], 2);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn every_hub_knows_the_last_verified_backup_also_after_a_restart() -> Result<()> {
    let (mut first, mut second) = (Installation::standalone().await?, Installation::hub()?);
    let folder = tempfile::tempdir()?;
    assert!(first.done("status").await?["health"]["backup_age_ms"].is_null());
    assert_eq!(first.done(&format!("backup {}/one", folder.path().display())).await?["verified"], true);
    assert!(fs::read_to_string(folder.path().join("one/backup.json"))?.contains("\"verified\": true"));
    first.kill().await?;
    first.start("")?;
    first.ready().await;
    first.add_hub(&mut second).await?;
    for hub in [&first, &second] {
        let said = hub.hubctl("status").await?;
        assert!(said.out.contains("backup    last verified"), "{said:?}");
    }
    Ok(())
}
