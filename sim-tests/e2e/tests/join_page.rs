//! An invitation link: what its page is told about the code, what it offers to download, and a peer that joins by it.

use std::{fs, path::Path, process::Command};

use anyhow::{Context, Result};
use loop_proto::content::FILE_BYTES_MAX;
use loop_sim_tests::{
    browser,
    client::client,
    expect::eventually,
    installation::{Installation, PATIENCE},
};
use serde_json::{Value, json};

async fn invite(hub: &Installation, flags: &str) -> Result<String> {
    Ok(hub.done(&format!("invite {flags}")).await?["link"].as_str().context("no link")?.to_owned())
}

/// Asks as the page does.
async fn check(hub: &Installation, link: &str) -> Result<Value> {
    let (_, fragment) = link.split_once('#').context("no fragment")?;
    let answer = client(PATIENCE).post(format!("{}/join", hub.url)).body(fragment.to_owned()).send().await?;
    Ok(serde_json::from_slice(&answer.error_for_status()?.bytes().await?)?)
}

/// The names of the files that the page offers, each fetched and compared with the one in `folder`.
async fn offered(hub: &Installation, link: &str, folder: &Path) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for file in check(hub, link).await?["downloads"].as_array().context("no downloads")? {
        let url = format!("{}/{}", hub.url, file["path"].as_str().context("no path")?);
        let bytes = client(PATIENCE).get(url).send().await?.error_for_status()?.bytes().await?;
        let name = file["name"].as_str().context("no name")?;
        assert!(bytes == fs::read(folder.join(name))?, "{name}");
        let sum = String::from_utf8(Command::new("sha256sum").arg(folder.join(name)).output()?.stdout)?;
        assert_eq!(file["sha256"].as_str(), sum.split(' ').next());
        names.push(name.to_owned());
    }
    names.sort();
    Ok(names)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_leads_to_downloads_and_admits_one_peer() -> Result<()> {
    let hub = Installation::standalone().await?;
    let link = invite(&hub, "--owner ann").await?;
    assert!(link.starts_with(&format!("{}/join#127.0.0.1:", hub.url)), "{link}");
    let said = hub.hubctl("device invite Fay").await?;
    assert!(said.out.contains("no download of loop-device"), "{said:?}");

    // The image is published in pieces, and stays when a package is replaced.
    let folder = tempfile::tempdir()?;
    let at = |name: &str| folder.path().join(name);
    fs::File::create(at("loop-peer-small.ova"))?.set_len(FILE_BYTES_MAX + 1)?;
    fs::write(at("loop-peer_1_arm64.deb"), "old")?;
    fs::write(at("loop-device_1_amd64.deb"), "not for volunteers")?;
    hub.done(&format!("invite publish {}", folder.path().display())).await?;
    assert_eq!(offered(&hub, &link, folder.path()).await?, ["loop-peer-small.ova", "loop-peer_1_arm64.deb"]);
    let said = hub.hubctl("device invite Gil").await?;
    assert!(said.code == Some(0) && !said.out.contains("download"), "{said:?}");
    fs::write(at("loop-peer_2_arm64.deb"), "new")?;
    hub.done(&format!("invite publish {}", at("loop-peer_2_arm64.deb").display())).await?;
    assert_eq!(offered(&hub, &link, folder.path()).await?, ["loop-peer-small.ova", "loop-peer_2_arm64.deb"]);

    fs::File::create(at("loop-peer-small.ova"))?.set_len(200 << 30)?;
    let refused = hub.hubctl(&format!("invite publish {}", at("loop-peer-small.ova").display())).await?;
    assert!(refused.err.contains("too large"), "{refused:?}");

    for changed in [link.replace('#', "/#"), link.replace('#', "%23")] {
        let page = client(PATIENCE).get(changed).send().await?.error_for_status()?;
        assert_eq!(page.url().path(), "/join");
    }

    let (_, code) = link.rsplit_once('/').context("no code")?;
    let forged = check(&hub, &format!("#other.example;reboot/{code}")).await?;
    assert!(link.ends_with(&format!("#{}", forged["join_code"].as_str().context("no code")?)), "{forged}");

    let mut peer = Installation::peer()?;
    peer.start(&format!("--join-token {}", link.replace('#', "/?utm_source=mail%23")))?;
    eventually("used", PATIENCE, || async {
        anyhow::ensure!(check(&hub, &link).await?["state"] == "used", "{}", peer.log());
        Ok(())
    })
    .await;

    let expired = invite(&hub, "--owner bob --expires 1s").await?;
    let revoked = invite(&hub, "--owner cy").await?;
    hub.done("invite revoke c3").await?;
    hub.until("expired", "invite list", |said| said["codes"][1]["state"] == "expired").await;
    let for_hub = format!("#{}", hub.done("hub invite").await?["join_code"].as_str().context("no code")?);
    let archive = invite(&hub, "--archive-only").await?;
    let good = invite(&hub, "--owner <i>dee</i>").await?;
    let device = hub.done("device invite <i>Eve</i>").await?;
    let links = json!({"device": device["link"], "good": good, "archive": archive, "used": link, "expired": expired, "revoked": revoked,
        "unknown": format!("{}/join{for_hub}", hub.url)});
    browser::tell_standalone("join", &hub.url, &[("LOOP_LINKS", &links.to_string())]).await?;
    assert!(!hub.log().contains(code), "{}", hub.log());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn links_lead_into_a_folder_and_their_checks_are_limited() -> Result<()> {
    let mut hub = Installation::hub()?;
    hub.start("--standalone --await-restore --public-url https://example.org/chat/")?;
    let link = eventually("invited", PATIENCE, || invite(&hub, "--owner ann")).await;
    assert!(link.starts_with("https://example.org/chat/join#"), "{link}");

    // A proxy passes its folder on as `/api`.
    let status = async |from: &str| {
        let request = client(PATIENCE).post(format!("{}/api/join", hub.url)).header("x-forwarded-for", from);
        anyhow::Ok(request.body(link.clone()).send().await?.status().as_u16())
    };
    let statuses = futures::future::try_join_all((0..100).map(|_| status("192.0.2.1"))).await?;
    assert!(statuses.contains(&200) && statuses.contains(&429), "{statuses:?}");
    assert_eq!(status("192.0.2.2").await?, 200);
    Ok(())
}
