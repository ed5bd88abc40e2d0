//! An older backup brings back nothing that a newer one beside it knows to be erased or revoked, as a folder or as a tar file.

use std::{fs, path::Path};

use anyhow::{Context, Result};
use loop_sim_tests::{
    client::Visitor,
    images::{fetch, share},
    installation::Installation,
    site::Person,
};
use reqwest::Method;
use serde_json::json;

use crate::{
    daily_backups::dashboard,
    erasure::files_with,
    integrity::assert_exit,
    restores::{back_up, configure},
    subscribers::subscribe_quietly,
};

async fn download(hub: &Installation, file: &Path) -> Result<()> {
    let answer = dashboard(hub, Method::POST, "backup").await?.error_for_status()?;
    Ok(fs::write(file, answer.bytes().await?)?)
}

async fn sees(person: &Person, forum: &str, text: &str) -> Result<bool> {
    Ok(person.api(&format!("GET messages?forum={forum}"), "").await?.body.contains(text))
}

async fn wants_replies(person: &Person, forum: &str) -> Result<bool> {
    let status = person.act("", forum, json!({"status": {}})).await?;
    status["status"]["mail"]["topics"]["replies"].as_bool().with_context(|| status.to_string())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_erasures_and_revocations_of_a_newer_backup_apply() -> Result<()> {
    let old = Installation::standalone().await?;
    let folder = tempfile::tempdir()?;
    let owner = Person::with_account(&old.url, "Olga", 1).await?;
    let erased = Person::with_account(&old.url, "Zebulon", 2).await?;
    let reset = Person::with_account(&old.url, "Rita", 3).await?;
    let troll = Person::new(&old.url, "Troll", 4)?;
    let site = owner.create_site(json!({})).await?;
    let chat = format!("{site}/chat");
    let bot = owner.create_bot(&site, "Helper", "write").await?;
    erased.write(&chat, "1 Example Road").await?;
    troll.write(&chat, "spam").await?;
    let regretted = owner.write(&chat, "regretted").await?;
    owner.write("closed", "lost by mistake").await?;
    owner.post("ajps_club", "once public").await?;
    owner.claim("ajps_club").await?;
    let image = share(&old.url, &Visitor::arrive(&old.url, "ajps_images").await?, 1).await?;
    subscribe_quietly(&owner, "garden").await?;
    subscribe_quietly(&owner, "kitchen").await?;
    let monday = folder.path().join("monday.tar");
    download(&old, &monday).await?;

    old.done(&format!("erase user {} --yes", erased.email())).await?;
    old.done(&format!("erase message {regretted} --name {chat} --yes")).await?;
    old.done(&format!("erase image {image} --yes")).await?;
    old.done(&format!("account reset {}", reset.email())).await?;
    old.done("forum close --name closed --yes").await?;
    let bot_user = owner.act(&site, "", json!({"show": {}})).await?["sites"][0]["bots"][0]["user_id"].take();
    owner.act(&site, "", json!({"revoke_bot": {"user_id": bot_user}})).await?;
    owner.act(&site, "", json!({"ban": {"user_id": troll.user().await?}})).await?;
    configure(&owner, "ajps_club", ("setforumpassword", "open sesame")).await?;
    owner.get("confirm.php", &[("unsub", "garden"), ("uid", &owner.user().await?.to_string())]).await?;
    owner.act(&site, "", json!({"set_topics": {}})).await?;
    let tuesday = back_up(&old, folder.path(), "tuesday").await?;

    for flags in ["", " --drill"] {
        let new = Installation::standalone().await?;
        assert_exit(&new, &format!("restore {}{flags}", monday.display()), 0, "the newer backup tuesday")
            .await?;
        if flags.is_empty() {
            assert_eq!(files_with(&new.data_dir(), b"Example Road").len(), 0, "no disk has got it");
        } else {
            new.done("erase wait").await?;
        }
        let stranger = Person::new(&new.url, "Sam", 5)?;
        assert!(sees(&stranger, &chat, "spam").await? && sees(&stranger, "closed", "lost by mistake").await?);
        for (forum, text) in [(&*chat, "Example Road"), (&chat, "regretted"), ("ajps_club", "once public")] {
            assert!(!sees(&stranger, forum, text).await?, "{text}");
        }
        assert!(fetch(&new.url, &image).await.is_err());
        assert!(!new.done("accounts list").await?.to_string().contains(&erased.email()));
        assert!(bot.at(&new.url).write(&chat, "beep").await.is_err());
        assert!(troll.at(&new.url).write(&chat, "again").await.is_err());
        assert!(Person::with_account(&new.url, "Rita", 6).await.is_err());
        assert!(
            !reset.at(&new.url).act("", "", json!({"export_data": {}})).await?.to_string().contains("rita@")
        );
        owner.at(&new.url).inbox(&site).await?;

        // The owner has left one of two forums, and wants no mail from the site.
        assert!(!wants_replies(&owner.at(&new.url), &chat).await?);
        let restored = tempfile::tempdir()?;
        back_up(&new, restored.path(), "restored").await?;
        assert_eq!(files_with(restored.path(), b",'inactive','none')").len(), 1);
        assert_eq!(files_with(restored.path(), b",'active','none')").len(), 1);
    }

    // A restore does not pass in silence over a newer backup that it cannot read, nor over half a download.
    let new = Installation::standalone().await?;
    let bytes = fs::read(&monday)?;
    let half = folder.path().join("half");
    fs::write(&half, &bytes[..bytes.len() / 2])?;
    assert_ne!(new.hubctl(&format!("restore {}", half.display())).await?.code.context("killed")?, 0);
    fs::create_dir(folder.path().join(".loop-unpacked-by-a-killed-restore"))?;
    for file in ["tombstones.loop", "backup.json"] {
        fs::write(Path::new(&tuesday).join(file), "damaged")?;
        assert_exit(&new, &format!("restore {}", monday.display()), 1, "because it is damaged: repeat them")
            .await?;
    }
    assert_eq!(fs::read_dir(folder.path())?.count(), 3, "nothing is left of the unpacked files");
    Ok(())
}
