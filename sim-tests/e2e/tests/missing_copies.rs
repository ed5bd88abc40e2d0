//! Data that vanishes from a peer's disk stops counting, and comes back.

use std::{fs, time::UNIX_EPOCH};

use anyhow::{Result, anyhow, ensure};
use loop_sim_tests::{
    expect::eventually,
    images::{fetch, noise, upload},
    installation::{Installation, PATIENCE},
    site::Person,
};

/// Waits until Ann and Ben hold so many files. Either of them may have joined first.
async fn await_files(hub: &Installation, files: [u64; 2]) {
    hub.until("the files of both peers", "peers", |said| {
        let peers = [&said["peers"][0], &said["peers"][1]];
        ["ann", "ben"]
            .into_iter()
            .zip(files)
            .all(|(name, held)| peers.iter().any(|peer| peer["name"] == name && peer["files"] == held))
    })
    .await;
}

async fn await_forum(peer: &Installation) {
    eventually("the forum is on its disk", PATIENCE, || async {
        let status = peer.run("status --json").await?.json()?;
        ensure!(status["forums"] == 1, "{status:#}");
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_deleted_on_a_volunteer_does_not_count_until_it_is_back() -> Result<()> {
    let mut hub = Installation::hub()?;
    hub.start("--standalone --anchor false --replicas 2")?;
    eventually("invitations", PATIENCE, || hub.done("invite list")).await;
    let mut ann = hub.add_volunteer("ann").await?;
    let mut ben = hub.add_volunteer("ben").await?;
    hub.ready().await;
    // The forum must begin on both peers, because Ann later gets it back from Ben.
    hub.until("both are connected", "peers", |said| {
        (0..2).all(|at| said["peers"][at]["connected_to_hub"] == 1)
    })
    .await;
    let person = Person::new(&hub.url, "Pat", 1)?;
    let image = upload(&hub.url, &person.session, &noise(1)?).await.map_err(|told| anyhow!(told))?;
    person.write("garden", &image).await?;
    await_files(&hub, [2, 2]).await;
    await_forum(&ann).await;
    await_forum(&ben).await;

    // Ann's files vanish while she runs, and nobody is there to send them again.
    ben.kill().await?;
    fs::remove_dir_all(ann.data_dir().join("content"))?;
    await_files(&hub, [0, 2]).await;
    assert!(ann.log().contains("files are missing"));
    ben.start("--max-disk 10G")?;
    fs::remove_file(ann.data_dir().join("loop.sqlite3"))?;
    await_forum(&ann).await;
    await_files(&hub, [2, 2]).await;
    assert!(ann.log().contains("loop.sqlite3 or its log is missing"));
    for file in fs::read_dir(ben.data_dir().join("content"))? {
        let file = file?;
        assert_eq!(fs::read(ann.data_dir().join("content").join(file.file_name()))?, fs::read(file.path())?);
    }
    let mut ben = ben.without("--max-disk 10G");
    assert!(ben.run("status").await?.out.contains("used of 10.0 GB"));

    // Ben's files vanish while he is off.
    ann.kill().await?;
    ben.kill().await?;
    let unmounted = ben.data_dir().join("unmounted");
    fs::rename(ben.data_dir().join("content"), &unmounted)?;
    ben.start("")?;
    await_files(&hub, [2, 0]).await;

    // They return, too old to be spared as new uploads, and Ann never does.
    ben.kill().await?;
    for file in fs::read_dir(&unmounted)? {
        fs::File::open(file?.path())?.set_modified(UNIX_EPOCH)?;
    }
    // An attempt to send them again may have made a new folder.
    let _ = fs::remove_dir_all(ben.data_dir().join("content"));
    fs::rename(&unmounted, ben.data_dir().join("content"))?;
    ben.start("")?;
    await_files(&hub, [2, 2]).await;
    eventually("the image", PATIENCE, || fetch("", &image)).await;
    Ok(())
}
