//! A restore is whole: people stay who they were, visitors can be kept waiting, and a server in use gets only what it lacks.

use std::{fs, path::Path, process::Command};

use anyhow::{Context, Result, ensure};
use loop_sim_tests::{
    client::Visitor,
    conversation::Speaker,
    expect::eventually,
    history::write_import,
    images::{fetch, share},
    installation::{Installation, PATIENCE},
    site::Person,
};
use serde_json::{Value, json};

use crate::integrity::assert_exit;

const FORUM: &str = "ajps_tea";

pub async fn back_up(hub: &Installation, folder: &Path, name: &str) -> Result<String> {
    let backup = folder.join(name).display().to_string();
    hub.done(&format!("backup {backup}")).await?;
    Ok(backup)
}

pub async fn configure(owner: &Person, forum: &str, setting: (&str, &str)) -> Result<()> {
    let answer = owner
        .form("confirm.php", &[("passcode", forum), ("email-opt", &owner.email()), setting], &[])
        .await?;
    ensure!(answer.status == 200, "{answer:?}");
    Ok(())
}

/// How often a person sees each of these texts.
async fn seen<const N: usize>(person: &Person, forum: &str, texts: [&str; N]) -> Result<[usize; N]> {
    let shown = person.get("search-chat.php", &[("passcode", forum), ("records", "999")]).await?.body;
    Ok(texts.map(|text| shown.matches(text).count()))
}

async fn bound(hub: &Installation, name: &str) -> Result<Value> {
    let shown = hub.done("bounds show").await?;
    let bound = shown["bounds"].as_array().and_then(|all| all.iter().find(|bound| bound["name"] == name));
    Ok(bound.context("no such bound")?["value"].clone())
}

async fn wait_until_visitors_wait(hub: &Installation, words: &str) {
    eventually("awaiting a restore", PATIENCE, || async {
        let said = hub.hubctl("--json status").await?;
        let health = &said.json()?["health"];
        ensure!(
            said.code == Some(5) && health["quorum"] == true && health["awaits_restore"] == true,
            "{said:?}"
        );
        ensure!(said.out.contains(words) && said.json()?["connected_peers"] != 0, "{said:?}");
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn visitors_wait_for_the_restore_and_are_the_same_people_afterwards() -> Result<()> {
    let (old, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let owner = Person::with_account(&old.url, "Olga", 1).await?;
    let (ben, troll) = (Person::new(&old.url, "Ben", 2)?, Person::new(&old.url, "Troll", 3)?);
    ben.post("ajps_closed", "takes the first ids").await?;
    old.done("forum close f178 --yes").await?;
    owner.post(FORUM, "welcome").await?;
    owner.claim(FORUM).await?;
    let typo = ben.post(FORUM, "a typo").await?;
    troll.post(FORUM, "spam").await?;
    ben.say(FORUM, "to the troll", &[("whisper_to", &format!("192.1.2.3:{}", troll.user().await?))]).await?;
    owner.act("", FORUM, json!({"ban": {"user_id": troll.user().await?}})).await?;
    old.done("bounds set user-images=20000 sites=7 accounts=2000000").await?;
    let backup = back_up(&old, folder.path(), "backup").await?;
    assert!(!String::from_utf8_lossy(&fs::read(format!("{backup}/sessions.loop"))?).contains(&ben.session));

    let mut new = Installation::hub()?;
    new.start("--standalone --await-restore")?;
    wait_until_visitors_wait(&new, "`hubctl restore DIR`").await;
    new.done("bounds set accounts=3000000").await?;
    let early = ben.at(&new.url).say(FORUM, "is the chat down?", &[]).await?;
    assert_eq!((early.status, early.header("retry-after")), (503, "5"), "{early:?}");
    let by_grpc = Speaker::arrive(&new.url, FORUM).await.err().context("a program is served")?;
    assert!(by_grpc.to_string().contains("being restored"), "{by_grpc}");
    for (probe, status) in [("healthz", 200), ("readyz", 503)] {
        assert_eq!(ben.at(&new.url).get(probe, &[]).await?.status, status);
    }
    for service in ["socket.io/", "devices"] {
        let early = ben.at(&new.url).get(service, &[("EIO", "4"), ("transport", "polling")]).await?;
        assert!(early.status == 503 && early.body.contains("being restored"), "{early:?}");
    }
    assert_exit(&new, &format!("backup {backup}-empty"), 7, "awaits a restore").await?;
    new.done(&format!("restore {backup} --drill")).await?;

    assert_eq!(new.done("forum show --name ajps_tea").await?["forum"], 179);
    assert_eq!(new.done("ids").await?["next_message"], old.done("ids").await?["next_message"]);
    assert_eq!(new.done("accounts list").await?, old.done("accounts list").await?);
    let bounds =
        [bound(&new, "user-images").await?, bound(&new, "sites").await?, bound(&new, "accounts").await?];
    assert_eq!(bounds, [20_000, 7, 3_000_000]);
    assert_eq!(ben.at(&new.url).user().await?, ben.user().await?);
    let (owner, ben) = (owner.at(&new.url), ben.at(&new.url));
    assert_eq!(troll.at(&new.url).say(FORUM, "back", &[]).await?.verdict(), "BANNED");
    ben.get("de.php", &[("passcode", FORUM), ("mid", &typo.to_string())]).await?;
    let texts = ["a typo", "to the troll", "welcome"];
    assert_eq!([seen(&ben, FORUM, texts).await?, seen(&owner, FORUM, texts).await?], [[0, 1, 1], [0, 0, 1]]);

    // Whatever was decided here since stays.
    owner.act("", FORUM, json!({"unban": {"user_id": troll.user().await?}})).await?;
    owner.get("logout.php", &[]).await?;
    new.done("bounds set user-images=5").await?;
    new.kill().await?;
    new.start("")?;
    new.ready().await;
    let before = new.done("ids").await?;
    assert_eq!(new.done(&format!("restore {backup}")).await?["imported"], Value::Null);
    let after = new.done("ids").await?;
    assert!(["next_message", "next_user", "next_forum"].iter().all(|id| before[id] == after[id]), "{after}");
    assert_eq!(troll.at(&new.url).say(FORUM, "back", &[]).await?.verdict(), "shown");
    assert_ne!(owner.ask("", FORUM, &json!({"list_bans": {}})).await?.status, 200);
    assert_eq!((seen(&ben, FORUM, texts).await?, bound(&new, "user-images").await?), ([0, 1, 1], json!(5)));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn all_hubs_keep_visitors_out_of_an_interrupted_restore() -> Result<()> {
    let (old, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let ann = Person::new(&old.url, "Ann", 1)?;
    ann.post("ajps_first", "before the images").await?;
    let sharer = Visitor::arrive(&old.url, FORUM).await?;
    let images = [share(&old.url, &sharer, 1).await?, share(&old.url, &sharer, 2).await?];
    let backup = back_up(&old, folder.path(), "backup").await?;

    let (mut first, mut second) = (Installation::standalone().await?, Installation::hub()?);
    first.add_hub(&mut second).await?;
    first.kill().await?;
    first.start("--await-restore")?;
    wait_until_visitors_wait(&first, "until a backup is restored").await;
    first.done("bounds set images=1").await?;
    assert_exit(&first, &format!("restore {backup}"), 1, "images=").await?;
    second.kill().await?;
    second.start("")?;
    wait_until_visitors_wait(&second, "if it was interrupted").await;
    assert_eq!(ann.at(&second.url).say(FORUM, "is the chat down?", &[]).await?.status, 503);

    second.done("bounds set images=2").await?;
    second.done(&format!("restore {backup} --drill")).await?;
    assert_eq!(second.done("forum show --name ajps_tea").await?["forum"], 179);
    assert_eq!(ann.at(&second.url).user().await?, ann.user().await?);
    fetch(&second.url, &images[1]).await?;
    first.ready().await;
    assert_eq!(seen(&ann.at(&first.url), "ajps_first", ["before the images"]).await?, [1]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_later_backup_adds_its_messages_behind_its_password() -> Result<()> {
    let (old, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let (owner, ben) = (Person::with_account(&old.url, "Olga", 1).await?, Person::new(&old.url, "Ben", 2)?);
    owner.post("ajps_club", "public words").await?;
    owner.post(FORUM, "on monday").await?;
    for forum in ["ajps_club", FORUM] {
        owner.claim(forum).await?;
    }
    let regretted = ben.post(FORUM, "regretted").await?;
    let monday = back_up(&old, folder.path(), "monday").await?;
    configure(&owner, "ajps_club", ("setforumpassword", "open sesame")).await?;
    owner.post("ajps_club", "secret words").await?;
    let cleo = Person::new(&old.url, "Cleo", 3)?;
    ben.post(FORUM, "ben on tuesday").await?;
    let cleos = cleo.post(FORUM, "cleo on tuesday").await?;
    let image = share(&old.url, &Visitor::arrive(&old.url, FORUM).await?, 1).await?;
    let tuesday = back_up(&old, folder.path(), "tuesday").await?;

    let new = Installation::standalone().await?;
    new.done(&format!("restore {monday}")).await?;
    let [owner, ben, cleo] = [owner, ben, cleo].map(|person| person.at(&new.url));
    let dirk = Person::new(&new.url, "Dirk", 4)?;
    assert!(dirk.post(FORUM, "written since").await? <= cleos, "the later backup's ids are taken");
    ben.get("de.php", &[("passcode", FORUM), ("mid", &regretted.to_string())]).await?;
    assert_eq!(new.done(&format!("restore {tuesday}")).await?["imported"]["messages"], 4);
    for backup in [&tuesday, &monday] {
        assert_eq!(new.done(&format!("restore {backup}")).await?["imported"], Value::Null);
    }
    let texts = ["on monday", "regretted", "ben on tuesday", "cleo on tuesday", "written since"];
    assert_eq!(seen(&dirk, FORUM, texts).await?, [1, 0, 1, 1, 1]);
    assert_eq!(seen(&dirk, "ajps_club", ["secret words"]).await?, [0]);
    assert_eq!(seen(&owner, "ajps_club", ["public words", "secret words"]).await?, [1, 1]);
    owner.act("", FORUM, json!({"list_bans": {}})).await?;
    assert_ne!(cleo.user().await?, dirk.user().await?);
    let own =
        async |person: &Person| anyhow::Ok(person.act("", "", json!({"export_data": {}})).await?.to_string());
    assert!(own(&ben).await?.contains("ben on tuesday") && own(&cleo).await?.contains("cleo on tuesday"));
    assert!(!own(&dirk).await?.contains("tuesday"));
    fetch(&new.url, &image).await?;

    // In the other order and without tombstones, as in earlier releases, nobody can tell a message that was deleted from one that is missing.
    let other = Installation::standalone().await?;
    old.done(&format!("erase message {regretted} --name {FORUM} --yes")).await?;
    let wednesday = back_up(&old, folder.path(), "wednesday").await?;
    let sums = Path::new(&wednesday).join("SHA256SUMS");
    let listed = std::fs::read_to_string(&sums)?;
    let kept: String =
        listed.split_inclusive('\n').filter(|line| !line.contains("tombstones.loop")).collect();
    std::fs::write(sums, kept)?;
    std::fs::remove_file(Path::new(&wednesday).join("tombstones.loop"))?;
    other.done(&format!("restore {wednesday}")).await?;
    assert_exit(&other, &format!("restore {monday}"), 1, "a later backup").await?;
    assert_eq!(seen(&dirk.at(&other.url), FORUM, ["on monday", "regretted"]).await?, [1, 0]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn what_was_erased_between_two_backups_stays_out_in_either_order() -> Result<()> {
    const ASIDE: &str = "aside";
    let (old, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let (ann, ben) = (Person::new(&old.url, "Ann", 1)?, Person::with_account(&old.url, "Ben", 2).await?);
    // The lowest id, and the only message of its forum.
    let alone = ann.post(ASIDE, "alone").await?;
    ann.post(FORUM, "kept").await?;
    let regretted = ann.post(FORUM, "regretted").await?;
    ben.post(FORUM, "by ben").await?;
    // No newer backup lies beside it, so only the order of the restores tells what was erased.
    let monday = back_up(&old, folder.path(), "apart/monday").await?;
    ann.call(&format!("DELETE messages/{alone}?forum={ASIDE}"), "").await?;
    ann.call(&format!("DELETE messages/{regretted}?forum={FORUM}"), "").await?;
    old.done(&format!("erase user {} --yes", ben.user().await?)).await?;
    // No id was given out in between, so nothing but its time says that it is the later one.
    let night = back_up(&old, folder.path(), "night").await?;
    ann.post(FORUM, "on tuesday").await?;
    let tuesday = back_up(&old, folder.path(), "tuesday").await?;

    for order in [[&monday, &tuesday], [&night, &monday]] {
        let new = Installation::standalone().await?;
        for backup in order {
            new.done(&format!("restore {backup}")).await?;
        }
        let texts = ["kept", "regretted", "by ben", "on tuesday"];
        let expected = [1, 0, 0, order.contains(&&tuesday).into()];
        assert_eq!(seen(&ann.at(&new.url), FORUM, texts).await?, expected, "{order:?}");
        eventually("Ben's account to go", PATIENCE, || async {
            let accounts = new.done("accounts list").await?.to_string();
            ensure!(!accounts.contains("@"), "{accounts}");
            Ok(())
        })
        .await;
        assert_eq!(seen(&ann.at(&new.url), ASIDE, ["alone"]).await?, [0], "{order:?}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn its_own_backup_brings_back_a_closed_forum_and_undoes_no_decision() -> Result<()> {
    let (hub, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let (owner, troll) =
        (Person::with_account(&hub.url, "Olga", 1).await?, Person::new(&hub.url, "Troll", 2)?);
    for forum in [FORUM, "ajps_closed"] {
        owner.post(forum, "welcome").await?;
        owner.claim(forum).await?;
        troll.post(forum, "spam").await?;
        owner.act("", forum, json!({"ban": {"user_id": troll.user().await?}})).await?;
    }
    let site = owner.create_site(json!({})).await?;
    owner.post("ajps_left", "welcome").await?;
    owner.claim("ajps_left").await?;
    owner.act(&site, "ajps_left", json!({"add_forum": {}})).await?;
    let backup = back_up(&hub, folder.path(), "backup").await?;
    owner.act(&site, "ajps_left", json!({"remove_forum": {}})).await?;
    owner.act("", FORUM, json!({"unban": {"user_id": troll.user().await?}})).await?;
    hub.done("account reset olga@example.org").await?;
    hub.done("forum close --name ajps_closed --yes").await?;

    for added in [2, 0] {
        let restored = hub.done(&format!("restore {backup}")).await?;
        assert_eq!(["messages", "users", "accounts"].map(|what| &restored["imported"][what]), [added, 0, 0]);
    }
    assert_eq!(troll.act("", "ajps_left", json!({"status": {}})).await?["status"]["site"], "");
    assert_eq!(troll.say(FORUM, "sorry", &[]).await?.verdict(), "shown");
    assert_eq!(troll.say("ajps_closed", "back", &[]).await?.verdict(), "BANNED");
    assert_eq!(seen(&troll, "ajps_closed", ["welcome", "spam"]).await?, [1, 1]);
    assert_ne!(owner.ask("", FORUM, &json!({"list_bans": {}})).await?.status, 200);
    assert!(Person::with_account(&hub.url, "Olga", 1).await.is_err());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn early_visitors_cost_no_history_and_gain_none() -> Result<()> {
    let (old, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let (owner, ben) = (Person::with_account(&old.url, "Olga", 1).await?, Person::new(&old.url, "Ben", 2)?);
    for forum in [FORUM, "ajps_claimed", "ajps_locked"] {
        owner.post(forum, "true words").await?;
        owner.claim(forum).await?;
    }
    ben.say("ajps_claimed", "for olga", &[("whisper_to", &format!("192.1.2.3:{}", owner.user().await?))])
        .await?;
    configure(&owner, FORUM, ("setforumpassword", "open sesame")).await?;
    owner.act("", "ajps_locked", json!({"ban": {"user_id": ben.user().await?}})).await?;
    let site = owner.create_site(json!({})).await?;
    let backup = back_up(&old, folder.path(), "backup").await?;

    let new = Installation::standalone().await?;
    let (ben, stranger) = (ben.at(&new.url), Person::with_account(&new.url, "Eve", 3).await?);
    let squatter = Person::with_account(&new.url, "Olga", 4).await?;
    squatter.post(FORUM, "mine").await?;
    squatter.claim(FORUM).await?;
    squatter.create_site(json!({})).await?;
    ben.post(FORUM, "is the chat down?").await?;
    let early_user = ben.user().await?;
    for forum in ["ajps_claimed", "ajps_locked"] {
        stranger.post(forum, "mine").await?;
        stranger.claim(forum).await?;
    }
    configure(&stranger, "ajps_locked", ("setforumpassword", "hers alone")).await?;
    assert_exit(&new, &format!("restore {backup}"), 1, "`hubctl forum close f180`").await?;
    assert_eq!(seen(&stranger, "ajps_locked", ["true words"]).await?, [0]);
    assert_eq!(stranger.act("", "ajps_locked", json!({"list_bans": {}})).await?["bans"], json!([]));
    for early in [&ben, &stranger, &squatter] {
        assert_eq!(seen(early, FORUM, ["true words"]).await?, [0]);
        assert_eq!(seen(early, "ajps_claimed", ["true words", "for olga"]).await?, [1, 0]);
        assert!(early.inbox(&site).await.is_err());
        assert_ne!(early.ask("", "ajps_claimed", &json!({"list_bans": {}})).await?.status, 200);
    }
    assert_eq!(ben.user().await?, early_user);

    new.done("forum close f180 --yes").await?;
    new.done(&format!("restore {backup}")).await?;
    for owner in [owner.at(&new.url), Person::with_account(&new.url, "Olga", 1).await?] {
        owner.inbox(&site).await?;
        owner.act("", "ajps_claimed", json!({"list_bans": {}})).await?;
        assert_eq!(seen(&owner, FORUM, ["true words", "chat down"]).await?, [1, 1]);
        assert_eq!(seen(&owner, "ajps_claimed", ["for olga"]).await?, [1]);
        assert_eq!(seen(&owner, "ajps_locked", ["true words"]).await?, [1]);
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_in_batches_gives_each_forum_its_own_messages_and_skips_one_in_use() -> Result<()> {
    let hub = Installation::standalone().await?;
    let folder = tempfile::tempdir()?;
    let file = folder.path().join("old.loop");
    write_import(&file, &[1; 130])?;
    let ann = Person::new(&hub.url, "Ann", 1)?;
    ann.post("ajps_40", "written here").await?;

    let report = hub.done(&format!("import {}", file.display())).await?;
    for (total, expected) in [("forums", 129), ("messages", 129), ("forums_left_out", 1)] {
        assert_eq!(report["imported"][total], expected, "{total}");
    }
    assert_eq!(seen(&ann, "ajps_40", ["written here", "about w"]).await?, [1, 0]);
    assert_eq!(seen(&ann, "ajps_41", ["about w41,", "about w"]).await?, [1, 1]);
    assert_eq!(seen(&ann, "ajps_129", ["about w129,", "about w"]).await?, [1, 1]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forum_without_fingerprints_gets_only_what_it_lacks() -> Result<()> {
    let (old, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let file = folder.path().join("old.loop");
    // Above the bound, the hubs forget the first forum.
    write_import(&file, &[2, 3400, 3400, 3400])?;
    old.done("bounds set fingerprints=10000").await?;
    old.done(&format!("import {}", file.display())).await?;
    let monday = back_up(&old, folder.path(), "monday").await?;
    assert!(old.done("status").await?["health"]["backup_age_ms"].is_null(), "it is not verified");
    Person::new(&old.url, "Ann", 1)?.post("ajps_0", "on tuesday").await?;
    let tuesday = back_up(&old, folder.path(), "tuesday").await?;

    let new = Installation::standalone().await?;
    assert_eq!(new.done(&format!("restore {monday}")).await?["imported"]["messages"], 10_202);
    assert_eq!(bound(&new, "fingerprints").await?, 10_000);
    assert_eq!(new.done(&format!("restore {tuesday}")).await?["imported"]["messages"], 1);
    assert_eq!(Person::new(&new.url, "Ben", 2)?.read("ajps_0").await?.len(), 3);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_put_back_from_a_copy_gives_no_account_to_whoever_has_its_id_now() -> Result<()> {
    let (mut hub, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let copy = folder.path().join("copy");
    back_up(&hub, folder.path(), "named").await?;
    hub.kill().await?;
    ensure!(Command::new("cp").arg("-a").arg(hub.data_dir()).arg(&copy).status()?.success());
    hub.start("")?;
    hub.ready().await;
    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    let (user, _) = (owner.user().await?, owner.post(FORUM, "true words").await?);
    Person::new(&hub.url, "Ben", 2)?
        .say(FORUM, "for olga", &[("whisper_to", &format!("192.1.2.3:{user}"))])
        .await?;
    let backup = back_up(&hub, folder.path(), "backup").await?;
    hub.kill().await?;
    fs::remove_dir_all(hub.data_dir())?;
    ensure!(Command::new("cp").arg("-a").arg(&copy).arg(hub.data_dir()).status()?.success());
    hub.start("")?;
    hub.ready().await;

    let eve = Person::new(&hub.url, "Eve", 3)?;
    eve.post("ajps_other", "written since").await?;
    assert_eq!(eve.user().await?, user);
    for _ in 0..2 {
        hub.done(&format!("restore {backup}")).await?;
        assert_eq!(seen(&eve, FORUM, ["true words", "for olga"]).await?, [1, 0]);
        assert_eq!(seen(&owner, FORUM, ["true words", "for olga"]).await?, [1, 1]);
        assert_eq!(seen(&eve, "ajps_other", ["written since"]).await?, [1]);
    }
    Ok(())
}
