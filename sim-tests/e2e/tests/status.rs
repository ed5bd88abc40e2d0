//! The status is green only while visitors are served, and while the data is as safe as it says.

use std::{fs, os::unix::fs::symlink, time::Duration};

use anyhow::{Context, Result, ensure};
use loop_sim_tests::{
    expect::eventually,
    images::{noise, upload},
    installation::{Installation, PATIENCE},
    site::Person,
};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::integrity::{assert_exit, wait_for_confirmed_copies};

async fn health(hub: &Installation) -> Result<Value> {
    Ok(hub.hubctl("--json status").await?.json()?["health"].take())
}

/// Waits until the status has a problem of this kind, or has none.
pub async fn wait_for_problem(hub: &Installation, kind: &str, is_wanted: bool) {
    eventually(kind, PATIENCE, || async {
        sleep(Duration::from_millis(200)).await;
        let problems = health(hub).await?["problem_details"].take();
        let is_there = problems.as_array().context("no list")?.iter().any(|problem| problem["kind"] == kind);
        ensure!(is_there == is_wanted, "{problems}");
        Ok(())
    })
    .await;
}

async fn wait_for_words(hub: &Installation, words: &str) {
    eventually(words, PATIENCE, || async {
        sleep(Duration::from_millis(200)).await;
        let said = hub.hubctl("status").await?;
        ensure!(said.out.contains(words), "{said:?}");
        Ok(())
    })
    .await;
}

/// Checks that an image is refused, and that its sender is not told of a lack of disk space.
async fn assert_image_finds_no_storage(hub: &Installation) -> Result<()> {
    let sender = Person::new(&hub.url, "Ann", 3)?;
    let answer = sender.api_with("POST images", &[("content-type", "image/png")], noise(2)?).await?;
    ensure!(answer.status == 503 && answer.body.contains("cannot store this"), "{}", answer.body);
    Ok(())
}

async fn post(hub: &Installation, visitor: u16, forum: &str) -> Result<u16> {
    let message = json!({"forum": forum, "name": "Ann", "text": "Are you open?"});
    Ok(Person::new(&hub.url, "Ann", visitor)?.api("POST messages", message).await?.status)
}

fn signal(hub: &Installation, signal: Signal) -> Result<()> {
    let pid = Pid::from_raw(hub.pid().context("it does not run")?.try_into()?).context("no process")?;
    Ok(kill_process(pid, signal)?)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_makes_requests_fail_is_warned_of_and_status_names_them() -> Result<()> {
    let hub = Installation::standalone().await?;
    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    let made = owner.act("", "", json!({"create": {"name": "Bakery", "desk": true}})).await?;
    let desk = format!("{}/help", made["sites"][0]["id"].as_str().context("no id")?);
    let _volunteer = hub.add_volunteer("attic").await?;
    hub.until("two peers", "status", |status| status["connected_peers"] == 2).await;
    assert_eq!(post(&hub, 2, &desk).await?, 201);

    assert_exit(
        &hub,
        "peer pause p1",
        0,
        "warning: visitors now cannot begin a conversation at a support desk",
    )
    .await?;
    assert_eq!((post(&hub, 3, &desk).await?, post(&hub, 3, "tea").await?), (503, 201));
    assert!(upload(&hub.url, &Person::new(&hub.url, "Ann", 3)?.session, &noise(1)?).await.is_err());
    assert_image_finds_no_storage(&hub).await?;
    assert_exit(
        &hub,
        "status",
        5,
        "Partly. Visitors cannot begin a conversation at a support desk or share an image",
    )
    .await?;
    let problem = health(&hub).await?["problem_details"][0].take();
    assert_eq!(
        [&problem["kind"], &problem["urgency"], &problem["subject"], &problem["remedy"]["command"]],
        ["no_trusted_peer", "urgent", "p1", "hubctl peer resume p1"]
    );
    hub.done("peer resume p1").await?;
    assert_eq!(health(&hub).await?["refused"], json!([]));

    assert_exit(&hub, "bounds set forums=2", 0, "warning: visitors now cannot open a new forum").await?;
    assert_eq!((post(&hub, 4, "coffee").await?, post(&hub, 4, "tea").await?), (503, 201));
    let refusal = |request| json!({"request": request, "is_partial": false, "kind": "quota_full"});
    assert_eq!(health(&hub).await?["refused"], json!([refusal("new_forum"), refusal("conversation")]));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cost_of_a_loss_leaves_out_copies_that_would_not_survive_it() -> Result<()> {
    let mut hub = Installation::standalone().await?;
    post(&hub, 1, "tea").await?;
    let volunteer = hub.add_volunteer("attic").await?;
    wait_for_confirmed_copies(&hub, 2).await;
    // The status counts a copy only after its next walk over the forums.
    eventually("a status that counts the volunteer's copy", PATIENCE, || async {
        let cost = health(&hub).await?["cost_of_loss"].to_string();
        ensure!(!cost.contains("everything"), "{cost}");
        Ok(())
    })
    .await;

    // The peer runs on, and cannot write its database anywhere.
    fs::remove_dir_all(volunteer.data_dir())?;
    symlink("nowhere", volunteer.data_dir())?;
    wait_for_problem(&hub, "peer_without_database", true).await;
    assert_eq!(hub.done("forum show f178").await?["live"], json!([1]));
    wait_for_words(&hub, "would cost everything").await;
    hub.done("peer remove attic --yes").await?;
    wait_for_words(&hub, "would cost everything").await;

    hub.done("archive on").await?;
    let mut keeper = hub.add_peer("--archive-only", "--name keeper", None).await?;
    wait_for_words(&hub, "would cost the last few seconds").await;
    keeper.kill().await?;
    keeper.move_beside(&hub);
    keeper.start("")?;
    wait_for_words(&hub, "this same machine").await;
    assert!(!hub.hubctl("status").await?.out.contains("would cost the last few seconds"));
    hub.done("archive wait").await?;

    keeper.kill().await?;
    let killed_at = Instant::now();
    let has_recorded = |duty: &Value| {
        let age = duty["success_age_ms"].as_u64().map(Duration::from_millis);
        duty["name"] == "peer-facts" && age.is_some_and(|age| age * 2 < killed_at.elapsed())
    };
    hub.until("recorded", "duties", |said| {
        said["duties"].as_array().is_some_and(|all| all.iter().any(has_recorded))
    })
    .await;
    hub.kill().await?;
    hub.start("")?;
    hub.ready().await;
    wait_for_words(&hub, "would cost everything").await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hub_repairs_its_snapshot_and_raises_no_alarm_for_a_short_stall() -> Result<()> {
    let mut hub = Installation::standalone().await?;
    post(&hub, 1, "tea").await?;
    hub.done("erase wait").await?;
    let snapshot = hub.data_dir().join("snapshots/current.snapshot");
    let flip_a_bit = || -> Result<()> {
        let mut bytes = fs::read(&snapshot)?;
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        Ok(fs::write(&snapshot, bytes)?)
    };

    flip_a_bit()?;
    assert_exit(&hub, "check", 0, "All damage that was found is repaired").await?;
    assert_exit(&hub, "check", 0, "No damage was found").await?;
    assert_exit(&hub, "duties", 0, "hub-files on h1:").await?;
    assert_exit(&hub, "status", 0, "h1 repaired its files").await?;

    // A snapshot that cannot be written must not end the hub, whose memory has the only good state.
    let folder = hub.data_dir().join("snapshots");
    let aside = hub.data_dir().join("aside");
    fs::rename(&folder, &aside)?;
    fs::write(&folder, "a file in the folder's place")?;
    assert_exit(&hub, "check", 1, "could not start from it").await?;
    assert_exit(&hub, "status", 5, "Do not stop the hub").await?;
    fs::remove_file(&folder)?;
    hub.done("check").await?;
    wait_for_words(&hub, "all is well").await;

    signal(&hub, Signal::STOP)?;
    let resume = async {
        sleep(Duration::from_millis(2500)).await;
        signal(&hub, Signal::CONT)
    };
    tokio::try_join!(assert_exit(&hub, "status", 0, "all is well"), resume)?;

    flip_a_bit()?;
    signal(&hub, Signal::TERM)?;
    assert!(hub.ended().await?);
    assert!(hub.starts().await?, "{}", hub.log());
    assert_eq!(Person::new(&hub.url, "Ben", 2)?.read("tea").await?.len(), 1);

    // The hub writes this note when it has rebuilt its anchor's database from too little.
    hub.stop().await?;
    fs::write(hub.data_dir().join("anchor/incomplete"), "settings\n")?;
    assert!(hub.starts().await?, "{}", hub.log());
    wait_for_words(&hub, "--accept-loss").await;
    assert_exit(&hub, "check", 1, "perhaps settings").await
}

#[tokio::test(flavor = "multi_thread")]
async fn status_says_when_writes_fail_on_a_disk_with_free_bytes() -> Result<()> {
    let hub = Installation::standalone().await?;
    let says = async |words: &str| {
        eventually(words, PATIENCE, || async {
            let status = hub.hubctl("status").await?;
            ensure!(
                status.out.split_whitespace().collect::<Vec<_>>().join(" ").contains(words),
                "{status:?}"
            );
            Ok(())
        })
        .await;
    };
    says("all is well").await;

    // Permissions would not stop root, but a file in place of a folder does.
    let folders = ["snapshots", "anchor/content"].map(|name| hub.data_dir().join(name));
    for folder in &folders {
        fs::create_dir_all(folder)?;
        fs::rename(folder, folder.with_extension("aside"))?;
        fs::write(folder, "")?;
    }
    says("snapshots fail").await;
    says("cannot write to its data folder").await;
    assert_exit(&hub, "status", 5, "images").await?;
    assert_image_finds_no_storage(&hub).await?;
    let message = json!({"forum": "tea", "name": "Ann", "text": "Are you open?"});
    let answer = Person::new(&hub.url, "Ann", 3)?.api("POST messages", message).await?;
    assert!(answer.status == 503 && answer.body.contains("cannot store this"), "{}", answer.body);

    for folder in &folders {
        fs::remove_file(folder)?;
        fs::rename(folder.with_extension("aside"), folder)?;
    }
    says("all is well").await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_has_run_before_does_not_begin_anew_by_accident() -> Result<()> {
    let mut hub = Installation::hub()?.with("--standalone --public-url https://chat.example.org");
    assert!(hub.starts().await?);
    hub.kill().await?;

    fs::remove_dir_all(hub.data_dir())?;
    fs::create_dir(hub.data_dir())?;
    assert!(!hub.starts().await? && hub.log().contains("check that its disk is mounted"), "{}", hub.log());
    assert_eq!(fs::read_dir(hub.data_dir())?.count(), 0);

    fs::remove_file(hub.log().split_whitespace().last().context("the hub has said nothing")?)?;
    assert!(hub.starts().await?);
    assert_exit(&hub, "status", 0, "this server is new").await
}
