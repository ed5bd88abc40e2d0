//! One process as a complete server, and its growth into a group.

use std::time::Duration;

use anyhow::{Context, Result};
use loop_proto::ids::ForumKey;
use loop_sim_tests::{
    client::{Commit, Visitor},
    expect::eventually,
    images::{fetch, share},
    installation::{Installation, PATIENCE},
    oracle::check_rows,
    replica,
    site::Person,
    writers::{Load, Promises, Writing},
};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tokio::time::sleep;

/// Each acknowledged message is once on one of these machines, and nothing else of the load is.
async fn assert_kept(machines: &[&Installation], load: &Load, promises: &Promises) {
    let has_all = |machine: &&Installation| {
        let rows = replica::messages(&machine.data_dir(), ForumKey::of_name(load.forum.as_bytes()));
        check_rows(&rows.map_err(|error| error.to_string())?, load, promises)
    };
    eventually("kept", PATIENCE, || async {
        let results: Vec<_> = machines.iter().map(has_all).collect();
        if results.iter().any(Result::is_ok) { Ok(()) } else { Err(format!("{results:?}")) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn standalone_keeps_what_it_acknowledged_when_killed() -> Result<()> {
    let mut hub = Installation::standalone().await?;
    assert!(hub.log().contains(&format!("<script src=\"{}/embed.js\"", hub.url)), "{}", hub.log());
    let status = hub.hubctl("status").await?;
    assert_eq!(
        (status.code, status.out.matches("would cost everything").count()),
        (Some(0), 1),
        "{status:?}"
    );

    let load = Load { messages: 60, pause: Duration::ZERO, ..Load::new("ajps_alone", "alone") };
    let mut writing = Writing::start(&load, &[hub.url.clone()]).await?;
    let image = share(&hub.url, &Visitor::arrive(&hub.url, "ajps_images").await?, 1).await?;
    for part in 1..=2 {
        writing.acked(part * load.total() / 3).await?;
        hub.kill().await?;
        hub.start("")?;
    }
    assert_kept(&[&hub], &load, &writing.finish().await?).await;
    eventually("shown", PATIENCE, || fetch(&hub.url, &image)).await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forum_is_opened_right_after_a_stall_that_has_parted_hub_and_anchor() -> Result<()> {
    let mut logs = String::new();
    // Each stall has its own hub. A second one could begin while the anchor is reconnecting, and use up the time that it gets for that.
    for _ in 0..3 {
        let hub = Installation::standalone().await?;
        let pid = hub.pid().and_then(|pid| Pid::from_raw(pid.cast_signed())).context("it does not run")?;
        kill_process(pid, Signal::STOP)?;
        sleep(Duration::from_secs(3)).await;
        kill_process(pid, Signal::CONT)?;
        Person::new(&hub.url, "Ann", 1)?.write("tea", "hello").await.with_context(|| hub.log())?;
        logs += &hub.log();
    }
    assert!(logs.contains("was silent"), "{logs}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn hub_is_admitted_only_by_an_unused_hub_code() -> Result<()> {
    let first = Installation::standalone().await?;
    let code =
        async |line| anyhow::Ok(first.done(line).await?["join_code"].as_str().context("no code")?.to_owned());
    let (for_peer, for_hub) = (code("invite --owner ann").await?, code("hub invite").await?);
    let refusal = async |code: &str| {
        let mut hub = Installation::hub()?;
        hub.start(&format!("--join-code {code}"))?;
        assert!(!hub.ended().await? && !hub.data_dir().join("group.toml").exists());
        anyhow::Ok(hub.log())
    };
    assert!(refusal(&for_peer).await?.contains("one for a peer admits no hub"));
    let mut second = Installation::hub()?;
    second.start(&format!("--join-code {for_hub}"))?;
    second.ready().await;
    assert!(refusal(&for_hub).await?.contains("was used already"));
    let too_long = first.hubctl("hub invite --expires 2h").await?;
    assert!(too_long.code != Some(0) && too_long.err.contains("an hour at most"), "{too_long:?}");
    Ok(())
}

fn is_anchored(status: &Value) -> bool {
    let health = &status["health"];
    health["forums_without_anchor"] == 0 && health["images_without_anchor"] == 0
}

/// Waits until two anchors serve each forum, and the anchors have two copies of so many files.
async fn wait_for_two_anchors(hub: &Installation, files: u64) -> Result<()> {
    // The first hub is gone.
    let anchors = |said: &Value, field: &str| -> Vec<Value> {
        let peers = said["peers"].as_array().into_iter().flatten();
        peers
            .filter(|peer| peer["anchor_of_hub"].as_u64() > Some(1))
            .map(|peer| peer[field].clone())
            .collect()
    };
    let ids = anchors(&hub.done("peers").await?, "peer");
    let is_on_two = |forum: &Value| {
        forum["replicas"].as_array().is_some_and(|all| all.iter().filter(|id| ids.contains(id)).count() >= 2)
    };
    hub.until("forums on two anchors", "forums", |said| {
        said["forums"].as_array().is_some_and(|all| all.iter().all(is_on_two))
    })
    .await;
    let copies = |said: &Value| anchors(said, "files").iter().filter_map(Value::as_u64).sum::<u64>();
    hub.until("files on two anchors", "peers", |said| copies(said) >= 2 * files).await;
    Ok(())
}

/// With the first machine gone, the group is one of three hubs with anchors. It spends a night without its volunteers and without one hub.
#[tokio::test(flavor = "multi_thread")]
async fn standalone_grows_into_a_group_that_needs_no_volunteer() -> Result<()> {
    let mut first = Installation::standalone().await?;
    let mut hubs = [Installation::hub()?, Installation::hub()?, Installation::hub()?];
    let urls: Vec<String> = [&first].into_iter().chain(&hubs).map(|hub| hub.url.clone()).collect();
    let (mut writings, mut images) = (Vec::new(), Vec::new());
    for number in 0..4 {
        let forum = format!("ajps_growth{number}");
        images.push(share(&first.url, &Visitor::arrive(&first.url, &forum).await?, number).await?);
        let load = Load {
            writers: 1,
            messages: u64::MAX,
            pause: Duration::from_millis(100),
            ..Load::new(&forum, "grows")
        };
        writings.push((Writing::start(&load, &urls).await?, load));
    }

    let mut volunteers = Vec::new();
    for owner in ["ann", "bob", "cy"] {
        volunteers.push(first.add_volunteer(owner).await?);
    }
    let holds_some = |peer: &Value| peer["forums"].as_u64() > Some(0);
    first
        .until("spread", "peers", |said| {
            said["peers"]
                .as_array()
                .is_some_and(|all| all.iter().filter(|peer| holds_some(peer)).count() >= 3)
        })
        .await;
    for hub in &mut hubs {
        first.add_hub(hub).await?;
    }
    let drained = tokio::time::timeout(PATIENCE, hubs[0].hubctl("peer drain anchor-h1 --watch")).await??;
    assert_eq!(drained.code, Some(0), "{drained:?}");
    hubs[0].done("hub remove h1 --yes").await?;
    assert!(first.ended().await?, "{}", first.log());
    hubs[0].until("anchored", "status", is_anchored).await;
    // An image has two files.
    wait_for_two_anchors(&hubs[0], 2 * images.len() as u64).await?;
    let mut written = Vec::new();
    for (writing, load) in writings {
        let promises = writing.stop().await?;
        println!(
            "{}: {} messages, longest gap {:?}, {:?}",
            load.forum,
            promises.acked.len(),
            promises.longest_gap(),
            promises.failure_kinds()
        );
        written.push((load, promises));
    }

    for machine in volunteers.iter_mut().chain(&mut hubs) {
        machine.kill().await?;
    }
    let [_, mut third, mut fourth] = hubs;
    third.start("")?;
    fourth.start("")?;
    let hubs = [&third, &fourth];
    for (((load, promises), image), hub) in written.iter().zip(&images).zip(hubs.iter().cycle()) {
        assert_kept(&hubs, load, promises).await;
        let visitor = eventually("read", PATIENCE, || Visitor::arrive(&hub.url, &load.forum)).await;
        let commit = Commit::new(1, "at night");
        eventually("written", PATIENCE, || visitor.commit(&hub.url, &commit)).await;
        eventually("shown", PATIENCE, || fetch(&hub.url, image)).await;
        eventually("shared", PATIENCE, || share(&hub.url, &visitor, 9)).await;
    }

    // This volunteer was only ever given the address of the first hub.
    volunteers[0].start("")?;
    let is_back = |peer: &Value| peer["name"] == "ann" && peer["connected_to_hub"].is_u64();
    let lists_it = |said: &Value| said["peers"].as_array().is_some_and(|all| all.iter().any(is_back));
    third.until("the volunteer is back", "peers", lists_it).await;
    Ok(())
}

#[tokio::test]
#[should_panic(expected = "(loop-hub) has died")]
async fn dead_hub_fails_its_test_at_once() {
    let mut hub = Installation::hub().unwrap();
    hub.start("--no-such-flag").unwrap();
    hub.ready().await;
}
