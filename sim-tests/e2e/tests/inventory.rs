//! What a removal leaves: nothing of a person, and nothing without an owner.

use anyhow::{Context, Result, anyhow, ensure};
use loop_sim_tests::{
    expect::eventually,
    history::write_import,
    images::{fetch, noise, upload},
    installation::PATIENCE,
    site::{PASSWORD, Person},
};
use serde_json::json;

use crate::{erasure::files_with, moderation::Site, sites::token};

#[tokio::test(flavor = "multi_thread")]
async fn a_reporters_words_and_a_removed_accounts_address_are_exported_and_erased() -> Result<()> {
    let site = Site::new(json!({})).await?;
    let Site { hub, ian, lan, forum, owner, id } = &site;
    // Lan has only read.
    let report =
        json!({"report": {"message_id": ian.write(forum, "hello").await?, "reason": "her-own-words"}});
    lan.act("", forum, report).await?;
    assert!(lan.act("", "", json!({"export_data": {}})).await?.to_string().contains("her-own-words"));
    lan.act("", "", json!({"erase_self": {}})).await?;
    assert_eq!(owner.inbox(id).await?[0]["text"], "hello", "the message still needs a moderator");

    let moderator = Person::with_account(&hub.url, "Mortimer", 3).await?;
    owner.invite(id, &moderator).await?;
    hub.done(&format!("account remove {} --yes", moderator.email())).await?;
    let refused = hub.hubctl(&format!("account remove {} --yes", owner.email())).await?;
    assert!(refused.code != Some(0) && refused.err.contains("hubctl site transfer"), "{refused:?}");
    hub.done("erase wait").await?;
    for needle in ["her-own-words", &moderator.email()] {
        assert_eq!(
            files_with(&hub.data_dir(), needle.as_bytes()),
            [""; 0].map(std::path::PathBuf::from),
            "{needle}"
        );
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_report_goes_with_the_message_that_an_operator_erases() -> Result<()> {
    let site = Site::new(json!({})).await?;
    let Site { hub, ian, lan, forum, owner, id } = &site;
    let ids = [ian.write(forum, "her street").await?, ian.write(forum, "rude").await?];
    for (message_id, reason) in ids.into_iter().zip(["it says her street", "it is rude"]) {
        lan.act("", forum, json!({"report": {"message_id": message_id, "reason": reason}})).await?;
    }
    hub.done(&format!("erase message {} --name {forum} --yes", ids[0])).await?;
    let reasons: Vec<_> = owner.inbox(id).await?.iter().map(|item| item["reason"].clone()).collect();
    assert_eq!(reasons, ["it is rude"]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ban_stays_with_the_address_that_its_account_gives_up() -> Result<()> {
    let site = Site::new(json!({})).await?;
    let ben = Person::with_account(&site.hub.url, "Ben", 3).await?;
    ben.write(&site.forum, "hello").await?;
    site.act(json!({"ban": {"user_id": ben.user().await?}})).await?;
    ben.act("", "", json!({"change_address": {"email": "spare@example.org", "password": PASSWORD}})).await?;
    let again = Person::with_account(&site.hub.url, "Ben", 4).await?;
    let post = json!({"forum": site.forum, "text": "I am back"});
    assert_eq!(again.api("POST messages", post).await?.status, 403);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_image_goes_with_the_last_of_any_number_of_messages() -> Result<()> {
    let site = Site::new(json!({"hold_words": ["casino"]})).await?;
    let Site { hub, ian, lan, forum, .. } = &site;
    let url = upload(&hub.url, &ian.session, &noise(1)?).await.map_err(|told| anyhow!(told))?;
    let mut ids = Vec::new();
    for number in 0..20 {
        ids.push(ian.write(forum, &format!("{number} {url}")).await?);
    }
    // Somebody else's held message keeps it for the whole forum, as earlier releases did for every image.
    lan.write(forum, &format!("casino {url}")).await?;
    site.act(json!({"dismiss_held": {}})).await?;
    for (at, id) in ids.iter().enumerate() {
        if at % 9 == 1 {
            hub.done("erase wait").await?;
        }
        assert!(fetch("", &url).await.is_ok(), "{} messages show it", 20 - at);
        assert_eq!(site.status_of(ian, &format!("DELETE messages/{id}"), "").await?, 200);
    }
    hub.done("erase wait").await?;
    assert!(fetch("", &url).await.is_err());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn traces_leave_messages_without_fingerprints() -> Result<()> {
    let (site, folder) = (Site::new(json!({})).await?, tempfile::tempdir()?);
    let Site { hub, ian, lan, forum, .. } = &site;
    let reply_to = ian.write(forum, "hello").await?;
    let reply =
        lan.call("POST messages", json!({"forum": forum, "text": "yes", "reply_to": reply_to})).await?["id"]
            .take();
    assert_eq!(site.status_of(ian, &format!("PUT messages/{reply}/reactions/👍"), "").await?, 200);
    // Above the bound, the hubs forget the quietest forum.
    let file = folder.path().join("other.loop");
    write_import(&file, &[3400, 3400, 3400])?;
    hub.done("bounds set fingerprints=10000").await?;
    hub.done(&format!("import {}", file.display())).await?;
    assert_eq!(site.status_of(lan, &format!("PATCH messages/{reply}"), json!({"text": "no"})).await?, 409);

    hub.done(&format!("erase user u{} --yes", ian.user().await?)).await?;
    hub.done("erase wait").await?;
    let rows = lan.read(forum).await?.concat();
    assert!(rows.contains("yes") && !rows.contains("Ian"), "{rows}");
    assert_eq!(site.messages().await?[0]["reactions"].as_array().map_or(0, Vec::len), 0);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_site_ends_its_sessions_of_single_sign_on() -> Result<()> {
    let site = Site::new(json!({})).await?;
    let key = site.act(json!({"show": {}})).await?["sites"][0]["keys"][0].clone();
    let mut sam = Person::new(&site.hub.url, "", 3)?;
    let reply = sam.act(&site.id, "", token(&key, json!({"sub": "42", "name": "Sam"}), 600)?).await?;
    reply["session"].as_str().context("no session")?.clone_into(&mut sam.session);
    let user = sam.user().await?;
    site.act(json!({"remove_site": {}})).await?;
    let refused = sam.api("POST messages", json!({"forum": "elsewhere", "text": "who am I?"})).await?;
    assert_eq!(refused.json()["code"], "SESSION_ENDED");
    sam.post("elsewhere", "who am I?").await?;
    assert_ne!(sam.user().await?, user);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_address_keeps_the_person_also_through_a_restore() -> Result<()> {
    let (site, folder) = (Site::new(json!({})).await?, tempfile::tempdir()?);
    let Site { hub, owner, id, forum, .. } = &site;
    owner.write(forum, "hello").await?;
    let (user, backup) = (owner.user().await?, folder.path().join("backup"));
    hub.done(&format!("backup {}", backup.display())).await?;
    let taken = Person::with_account(&hub.url, "Ben", 3).await?.email();
    for (email, password, status) in [
        ("olga@new.example", "a guess", 403),
        ("olga", PASSWORD, 400),
        (&taken, PASSWORD, 409),
        (" Olga@New.example", PASSWORD, 200),
    ] {
        let answer =
            owner.ask("", "", &json!({"change_address": {"email": email, "password": password}})).await?;
        assert_eq!(answer.status, status, "{email}: {answer:?}");
    }
    assert_eq!(owner.ask(id, "", &json!({"show": {}})).await?.status, 404, "her session has ended");
    hub.done(&format!("restore {}", backup.display())).await?;
    let mut owner = owner.clone();
    owner.log_in("olga@new.example").await?;
    assert_eq!(owner.user().await?, user);
    eventually("only the new address", PATIENCE, || async {
        let log = owner.act(id, "", json!({"list_log": {}})).await?.to_string();
        ensure!(log.contains("olga@new.example") && !log.contains("olga@example.org"), "{log}");
        Ok(())
    })
    .await;
    Ok(())
}
