//! What a volunteer sees and controls: `loop-peer status`, `leave`, and the monthly limit of traffic.

use std::{fs, time::Duration};

use anyhow::{Context, Result, anyhow, ensure};
use loop_sim_tests::{
    expect::eventually,
    images::{fetch, noise, upload},
    installation::{Installation, PATIENCE},
    site::Person,
    small_server::large_noise,
};
use serde_json::{Value, json};

use crate::{archive::Key, erasure::files_with};

/// The first status of which `holds` is true.
async fn status_when(peer: &Installation, what: &str, holds: impl Fn(&Value) -> bool) -> Value {
    eventually(what, PATIENCE, || async {
        let status = peer.run("status --json").await?.json()?;
        ensure!(holds(&status), "{status:#}");
        Ok(status)
    })
    .await
}

async fn operator_reads(hub: &Installation, text: &str) {
    eventually(text, PATIENCE, || async {
        let said = hub.hubctl("status").await?;
        ensure!(said.out.contains(text), "{said:?}");
        Ok(())
    })
    .await;
}

/// A hub without an anchor, so that everything depends on volunteers.
async fn bare_hub() -> Result<Installation> {
    let mut hub = Installation::hub()?;
    hub.start("--standalone --anchor false --replicas 2")?;
    // It gets ready only with its first peer.
    eventually("invitations", PATIENCE, || hub.done("invite list")).await;
    Ok(hub)
}

/// Shows an image in the forum `garden`, and returns its path.
async fn share(person: &Person, file: &[u8]) -> Result<String> {
    let url = upload(&person.hub, &person.session, file).await.map_err(|told| anyhow!(told))?;
    person.write("garden", &url).await?;
    Ok(url.replace(&person.hub, ""))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_volunteer_sees_their_part_and_leaves_once_others_have_everything() -> Result<()> {
    let hub = bare_hub().await?;
    let mut ann = hub.add_volunteer("ann").await?;
    status_when(&ann, "nothing to keep", |status| status["safe_to_switch_off"] == true).await;
    let person = Person::new(&hub.url, "Pat", 1)?;
    person.write("garden", "the roses are out").await?;
    let image = share(&person, &noise(1)?).await?;
    Key::of(&hub).await?;
    let needed =
        "not now: 1 forum, 2 files and the encrypted archive would be out of reach without this peer";
    let alone = status_when(&ann, "all is here alone", |status| status["switch_off"] == needed).await;
    assert_eq!(
        (&alone["safe_to_switch_off"], &alone["files"], &alone["leaving"]),
        (&json!(false), &json!(2), &Value::Null)
    );

    // A busy peer exchanges 500 bytes a second, and the second status takes 200.
    eventually("quiet after its work", PATIENCE, || async {
        let traffic = async || {
            ann.run("status --json").await?.json()?["traffic_month_bytes"].as_u64().context("no traffic")
        };
        let before = traffic().await?;
        tokio::time::sleep(Duration::from_secs(5)).await;
        let bytes = traffic().await? - before;
        ensure!(bytes < 1000, "{bytes} bytes in five seconds");
        Ok(())
    })
    .await;

    let stuck = ann.run("leave --no-wait").await?;
    let reason = "no other peer can take over 1 forum, 2 files and the encrypted archive";
    assert!(stuck.code == Some(1) && stuck.err.contains(reason), "{stuck:?}");

    let _others = (hub.add_volunteer("ben").await?, hub.add_volunteer("cleo").await?);
    status_when(&ann, "handed over", |status| status["leaving"] == "done").await;
    let left = ann.run("leave").await?;
    assert!(left.code == Some(0) && left.out.contains("Done"), "{left:?}");
    let before = status_when(&ann, "checked", |status| status["checks_passed"].as_u64() > Some(0)).await;
    assert!(before["safe_to_switch_off"] == true && before["served_bytes"].as_u64() > Some(0), "{before:#}");

    ann.kill().await?;
    let stopped = ann.run("status --json").await?.json()?;
    assert_eq!((&stopped["safe_to_switch_off"], &stopped["leaving"]), (&Value::Null, &json!("unknown")));
    fetch(&hub.url, &image).await?;
    hub.done("archive wait").await?;
    hub.done("verify f178").await?;
    ann.start("")?;
    let after = status_when(&ann, "back", |status| status["safe_to_switch_off"] == true).await;
    for total in ["online_ms", "checks_passed", "served_bytes", "traffic_month_bytes"] {
        assert!(after[total].as_u64() >= before[total].as_u64(), "{total}: {before:#} {after:#}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn volunteer_and_operator_are_told_when_no_peer_has_room_for_the_files() -> Result<()> {
    let hub = bare_hub().await?;
    let ann = hub.add_volunteer("ann").await?;
    let _full = hub.add_peer("--owner otto", "--content-mib 0", None).await?;
    status_when(&ann, "connected", |status| status["safe_to_switch_off"] == true).await;
    let pat = Person::new(&hub.url, "Pat", 1)?;
    upload(&hub.url, &pat.session, &noise(1)?).await.map_err(|told| anyhow!(told))?;

    let stuck = ann.run("leave").await?;
    assert!(stuck.code == Some(1) && stuck.err.contains("no other peer can take over 2 files"), "{stuck:?}");
    operator_reads(&hub, "is stuck: no other peer can take 2 files").await;
    let id = &ann.run("status --json").await?.json()?["peer_id"];
    let watched = hub.hubctl(&format!("peer drain p{id} --watch")).await?;
    assert!(watched.code == Some(7) && watched.err.contains("can take 2 files"), "{watched:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_volunteers_archive_does_not_replace_what_only_an_archive_only_peer_has() -> Result<()> {
    let hub = Installation::standalone().await?;
    let mut holder = hub.add_volunteer("vera").await?;
    share(&Person::new(&hub.url, "Pat", 1)?, &noise(1)?).await?;
    hub.until("the volunteer has it", "peers", |said| said["peers"][1]["files"] == 2).await;
    let _other = hub.add_peer("--owner otto", "--content-mib 0", None).await?;
    let backup = hub.add_peer("--archive-only", "", None).await?;
    Key::of(&hub).await?;
    hub.until("all keep the archive", "archive status", |said| {
        (0..3).all(|copy| said["copies"][copy]["condition"] == "current")
    })
    .await;
    for peer in [&holder, &backup] {
        status_when(peer, "either is enough", |status| status["safe_to_switch_off"] == true).await;
    }

    holder.kill().await?;
    status_when(&backup, "needed", |status| status["safe_to_switch_off"] == false).await;
    let stuck = backup.run("leave --no-wait").await?;
    assert!(stuck.code == Some(1) && stuck.err.contains("take over the encrypted archive"), "{stuck:?}");

    // The peer that waits for a successor still protects everything.
    share(&Person::new(&hub.url, "Sam", 2)?, &noise(2)?).await?;
    hub.done("archive wait").await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_archive_only_peer_with_the_last_good_copy_of_a_file_is_told_that_it_cannot_leave() -> Result<()> {
    let hub = bare_hub().await?;
    let holder = hub.add_volunteer("vera").await?;
    hub.ready().await;
    share(&Person::new(&hub.url, "Pat", 1)?, &noise(1)?).await?;
    let backup = hub.add_peer("--archive-only", "", None).await?;
    Key::of(&hub).await?;
    hub.until("both keep the archive", "archive status", |said| {
        (0..2).all(|copy| said["copies"][copy]["condition"] == "current")
    })
    .await;

    fs::remove_dir_all(holder.data_dir().join("content"))?;
    hub.hubctl("check").await?;
    operator_reads(&hub, "are damaged").await;
    backup.run("leave --no-wait").await?;
    operator_reads(&hub, "cannot be handed over: it may have the last good copy").await;
    let stuck = status_when(&backup, "told", |status| status["leaving"] == "stuck").await;
    assert!(stuck["safe_to_switch_off"] == false && stuck["archive_bytes"] != 0, "{stuck:#}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_archive_keeps_an_archive_only_peer_until_another_has_it() -> Result<()> {
    let hub = Installation::standalone().await?;
    let first = hub.add_peer("--archive-only", "", None).await?;
    Key::of(&hub).await?;
    status_when(&first, "needed", |status| status["safe_to_switch_off"] == false).await;
    let paused = hub.hubctl("peer pause p2").await?;
    assert!(paused.code != Some(0) && paused.err.contains("gets only the archive"), "{paused:?}");
    let stuck = first.run("leave --no-wait").await?;
    assert!(stuck.code == Some(1) && stuck.err.contains("take over the encrypted archive"), "{stuck:?}");
    let drained = hub.hubctl("peer drain p2").await?;
    assert!(drained.out.contains("keeps its copy of the archive"), "{drained:?}");
    let watched = hub.hubctl("peer drain p2 --watch").await?;
    assert!(watched.code == Some(7) && watched.err.contains("can take the archive"), "{watched:?}");
    Person::new(&hub.url, "Pat", 1)?.write("garden", "this reaches the archive all the same").await?;
    hub.done("archive wait").await?;

    let second = hub.add_peer("--archive-only", "", None).await?;
    status_when(&first, "handed over", |status| status["leaving"] == "done" && status["archive_bytes"] == 0)
        .await;
    assert_eq!(hub.hubctl("peer drain p2 --watch").await?.code, Some(0));
    let stays = status_when(&second, "needed", |status| status["safe_to_switch_off"] == false).await;
    assert_eq!(stays["leaving"], Value::Null);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn at_its_monthly_limit_a_peer_pauses_until_the_next_month_and_everybody_is_told() -> Result<()> {
    let hub = bare_hub().await?;
    let mut ann = hub.add_peer("--owner ann", "--max-traffic 100M", None).await?;
    status_when(&ann, "connected", |status| status["safe_to_switch_off"] == true).await;
    let person = Person::new(&hub.url, "Pat", 1)?;
    person.write("garden", "the roses are out").await?;
    let file = ann.data_dir().join("standing.json");
    let restart_with = async |ann: &mut Installation, field: &str, value: u64| {
        ann.kill().await?;
        let mut stored: Value = serde_json::from_slice(&fs::read(&file)?)?;
        *stored["traffic"].get_mut(field).context("no such field")? = value.into();
        fs::write(&file, stored.to_string())?;
        ann.start("")
    };

    restart_with(&mut ann, "bytes", 99 << 20).await?;
    operator_reads(&hub, "with the only reachable copies of 1 forums").await;
    let mut images = 0;
    while share(&person, &large_noise(images)?).await.is_ok() {
        images += 1;
        ensure!(images < 20, "a megabyte was left");
    }
    status_when(&ann, "paused", |status| status["paused_until_ms"].is_u64() && status["hub"].is_null()).await;
    operator_reads(&hub, "away at or near the monthly limit of traffic").await;
    let doctor = ann.run("doctor").await?;
    assert!(doctor.code == Some(1) && doctor.out.contains("paused until"), "{doctor:?}");

    ann.kill().await?;
    ann.start("")?;
    eventually("still paused", PATIENCE, || async { ann.log().find("paused until").context("not yet") })
        .await;
    restart_with(&mut ann, "ends_at_ms", 1).await?;
    status_when(&ann, "a new month", |status| {
        status["hub"].is_string() && status["paused_until_ms"].is_null()
    })
    .await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_volunteer_that_keeps_losing_its_files_gets_no_new_ones() -> Result<()> {
    const FILES: usize = 40;
    let hub = Installation::standalone().await?;
    let mut ann = hub.add_volunteer("ann").await?;
    status_when(&ann, "connected", |status| status["safe_to_switch_off"] == true).await;
    let folder = tempfile::tempdir()?;
    for number in 0..FILES {
        fs::write(folder.path().join(format!("{number}.txt")), format!("often lost {number}"))?;
    }
    let publish = format!("static publish {} --prefix /notes", folder.path().display());
    hub.done(&publish).await?;

    let dir = ann.data_dir();
    let is_over_quota = || hub.log().contains("missing files too often");
    for _ in 0..8 {
        eventually("it has all files, or has lost too many", PATIENCE, || async {
            let has_all = files_with(&dir, b"often lost").len() == FILES
                && hub.done("peers").await?["peers"][1]["files"] == FILES;
            ensure!(has_all || is_over_quota(), "{}", hub.log());
            Ok(())
        })
        .await;
        if is_over_quota() {
            break;
        }
        ann.kill().await?;
        files_with(&dir, b"often lost").into_iter().try_for_each(fs::remove_file)?;
        ann.start("")?;
    }
    assert!(is_over_quota(), "{}", hub.log());

    fs::write(folder.path().join("new.txt"), "published later")?;
    hub.done(&publish).await?;
    assert_eq!(files_with(&dir, b"published later").len(), 0);
    Ok(())
}
