//! A site's settings: who changes them, what visitors learn of them, and which copies of a server have them.

use std::fs;

use anyhow::{Context, Result, ensure};
use loop_sim_tests::{
    expect::eventually,
    installation::{Installation, PATIENCE},
    site::Person,
};
use serde_json::{Value, json};

use crate::{
    archive::{Key, lose},
    desks::create_desk,
    restores::back_up,
};

const IMAGE: &[u8] = include_bytes!("../../../hub/web/missing.png");

async fn upload(person: &Person) -> Result<Value> {
    let answer = person.api_with("POST images", &[], IMAGE).await?;
    ensure!(answer.status == 201, "{answer:?}");
    Ok(answer.json()["url"].take())
}

async fn change(person: &Person, site: &str, settings: Value) -> Result<u16> {
    Ok(person.api("PATCH settings", json!({"site": site, "settings": settings})).await?.status)
}

async fn settings(person: &Person, site: &str) -> Result<Value> {
    person.call(&format!("GET settings?site={site}"), "").await
}

async fn appearance(hub: &Installation, site: &str) -> Result<Value> {
    Person::new(&hub.url, "Ann", 9)?.call(&format!("GET appearance?site={site}&with_logo=true"), "").await
}

/// Returns a desk that has every kind of setting, with its owner.
async fn branded_desk(hub: &Installation) -> Result<(Person, String)> {
    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    let site = create_desk(&owner).await?;
    let all = json!({
        "color": "#ffcc00", "logo": upload(&owner).await?, "time_zone": "Europe/Berlin", "hours": {"values": ["mon 9-17"]},
        "saved_replies": [{"shortcut": "hi", "text": "Only the team knows this."}],
    });
    ensure!(change(&owner, &site, all).await? == 200);
    Ok((owner, site))
}

#[tokio::test(flavor = "multi_thread")]
async fn each_role_changes_its_own_settings_and_released_actions_keep_the_others() -> Result<()> {
    let hub = Installation::standalone().await?;
    let (owner, site) = branded_desk(&hub).await?;
    let (moderator, visitor) =
        (owner.create_bot(&site, "Max", "moderate").await?, Person::new(&hub.url, "Eve", 2)?);
    let reply = |shortcut: &str| json!({"saved_replies": [{"shortcut": shortcut, "text": "Hello"}]});

    let (first, second) =
        tokio::join!(change(&moderator, &site, reply("a")), change(&owner, &site, reply("b")));
    assert_eq!((first?, second?), (200, 200));
    assert_eq!(change(&moderator, &site, json!({"color": "#000000"})).await?, 403);
    assert_eq!(change(&visitor, &site, reply("c")).await?, 404);
    assert_eq!(visitor.api(&format!("GET settings?site={site}"), "").await?.status, 404);
    assert_eq!(change(&owner, &site, json!({"logo": upload(&visitor).await?})).await?, 404);
    assert_eq!(change(&owner, &site, json!({"logo": "data:image/jpeg;base64,AAAA"})).await?, 404);
    assert_eq!(change(&owner, &site, json!({"greeting": "Lost", "color": "yellow"})).await?, 400);

    owner.act(&site, "", json!({"configure": {"name": "Tea"}})).await?;
    let all = settings(&owner, &site).await?;
    assert_eq!((&all["color"], &all["greeting"]), (&json!("#ffcc00"), &json!("")));
    assert_eq!(all["saved_replies"].as_array().map(Vec::len), Some(3));
    assert_eq!(change(&owner, &site, all.clone()).await?, 200);
    assert_eq!(settings(&owner, &site).await?, all);
    assert!(!appearance(&hub, &site).await?.to_string().contains("Only the team"));

    // An operator who erases the image erases the logo too.
    let url = upload(&owner).await?;
    hub.done(&format!("erase image {} --yes", url.as_str().context("no URL")?)).await?;
    assert_eq!(appearance(&hub, &site).await?["logo"], "");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn settings_survive_each_kind_of_copy_and_go_with_their_site() -> Result<()> {
    let (mut hub, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let (owner, site) = branded_desk(&hub).await?;
    let (saved, backup) = (settings(&owner, &site).await?, back_up(&hub, folder.path(), "backup").await?);
    assert!(saved["logo"].as_str().is_some_and(|logo| logo.starts_with("data:image/jpeg")), "{saved}");

    let other = Installation::standalone().await?;
    other.done(&format!("restore {backup}")).await?;
    assert_eq!(settings(&owner.at(&other.url), &site).await?, saved);

    // A change after the backup outlasts its restore, and the loss of the log.
    assert_eq!(change(&owner, &site, json!({"color": ""})).await?, 200);
    let changed = settings(&owner, &site).await?;
    hub.done(&format!("restore {backup}")).await?;
    hub.done("erase wait").await?;
    hub.kill().await?;
    for lost in ["log", "snapshots"] {
        fs::remove_dir_all(hub.data_dir().join(lost))?;
    }
    hub.run(&format!("recover --backup {backup}")).await?;
    ensure!(hub.starts().await?, "{}", hub.log());
    assert_eq!(eventually("served", PATIENCE, || settings(&owner, &site)).await, changed);

    // The second server is lost, and comes back from its archive.
    let mut hub = other;
    let (owner, key) = (owner.at(&hub.url), Key::of(&hub).await?);
    let mut peer = hub.add_volunteer("bob").await?;
    hub.done("archive wait").await?;
    lose(&mut hub, &folder.path().join("lost")).await?;
    peer.kill().await?;
    key.recover_from(&mut hub, &peer.data_dir()).await?;
    assert_eq!(eventually("served", PATIENCE, || settings(&owner, &site)).await, saved);

    owner.act(&site, "", json!({"remove_site": {}})).await?;
    let left = appearance(&hub, &site).await?;
    assert_eq!((&left["color"], &left["logo"]), (&json!(""), &json!("")));
    Ok(())
}
