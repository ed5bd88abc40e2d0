//! Only an outdated copy is left of two forums. Operators are told so, and when the other copy returns, outdated itself by then, the hubs
//! merge both.

use std::{ops::Range, time::Duration};

use anyhow::{Result, ensure};
use loop_local::Who;
use loop_proto::v1::PeerState;
use loop_sim_tests::{
    client::{Commit, Visitor, client, sid},
    expect::{self, eventually, unique},
    hubctl::{ask, done},
    operator::{peer_id, set_peer_state, verify},
    site::Person,
    system::System,
};
use serde_json::json;

/// Away first, and all that is left then.
const OLD: Who = Who::Peer(0);
/// Has everything until it is removed.
const NEW: Who = Who::Peer(1);
/// Has no forum. It gives the users to whoever comes back.
const BESIDES: Who = Who::Peer(2);

/// Records in the log up to which the test writes. Hubs refuse messages at twice the bound of 100, and one writer can get there before the
/// peers have told what is on their disks.
const KEPT_MAX: u64 = 180;

const SOON: Duration = Duration::from_secs(90);

#[tokio::test(flavor = "multi_thread")]
async fn two_copies_that_each_lack_messages_are_merged_unless_an_operator_has_given_these_up() -> Result<()> {
    let mut system = System::start_with(|config| {
        config.hubs = 1;
        config.hub_args.extend(["--replicas", "2", "--peer-grace-s", "600"].map(str::to_owned));
    })
    .await?;
    let hub = system.hub(0);
    set_peer_state(&system, BESIDES, PeerState::Paused).await?;
    eventually("a short log", SOON, || done(&system, 0, "bounds set records=100")).await;
    let merged = Visitor::arrive(&hub, &unique("ajps_merged_")).await?;
    let given_up = Visitor::arrive(&hub, &unique("ajps_given_up_")).await?;
    let mut written = write(&system, &merged, 0..3).await?;
    write(&system, &given_up, 0..1).await?;
    system.wait_for_disks().await?;

    system.cluster.kill(OLD).await?;
    merged.hide(&hub, written.remove(1), false).await?;
    write(&system, &given_up, 1..3).await?;
    written.extend(write(&system, &merged, 3..64).await?);
    let typed = sid(&merged.type_first_key(&hub, 1000).await?);
    the_log_moves_on(&system).await?;
    system.cluster.kill(NEW).await?;
    system.cluster.restart(OLD).await?;
    the_last_complete_copies_are_removed(&system, [&merged, &given_up]).await?;
    assert_eq!(shown(&merged, &hub).await?, written[..2], "what was deleted meanwhile is not shown again");

    // The serving copy has seen neither of these two messages.
    merged.commit(&hub, &Commit { shout_id: typed, ..Commit::new(1000, "typed before the gap") }).await?;
    merged.hide(&hub, written.pop().expect("the newest"), false).await?;
    written.extend(typed);
    written.extend(write(&system, &merged, 64..124).await?);
    the_log_moves_on(&system).await?;
    a_loss_is_accepted(&system, &given_up).await?;
    set_peer_state(&system, NEW, PeerState::Active).await?;
    system.cluster.restart(NEW).await?;
    for visitor in [&merged, &given_up] {
        eventually("two equal copies", SOON, || async {
            let forum = system.forum(visitor.forum()).await?;
            ensure!(forum.gap.is_none() && forum.live.len() == 2, "{forum:?}");
            verify(&system, visitor.forum()).await
        })
        .await;
    }
    assert_eq!(shown(&merged, &hub).await?, written);
    assert_eq!(shown(&given_up, &hub).await?.len(), 2, "one from before the loss, and one from after it");
    eventually("all is well", SOON, || done(&system, 0, "status")).await;
    let evidence = done(&system, 0, "evidence").await?;
    assert_eq!(evidence["cases"], json!([]), "a gap is not the fault of the peers that have it");
    system.assert_nobody_fell();
    Ok(())
}

/// Sends messages with these numbers; their ids.
async fn write(system: &System, visitor: &Visitor, numbers: Range<u64>) -> Result<Vec<u64>> {
    let (hub, admin, mut ids) = (system.hub(0), system.admin()?, Vec::new());
    for number in numbers {
        eventually("room in the log", SOON, || async {
            let status = admin.status().await?;
            ensure!(status.newest_task - status.trimmed_through < KEPT_MAX, "it is not trimmed yet");
            Ok(())
        })
        .await;
        let answer = visitor.commit(&hub, &Commit::new(number + 1, &format!("message {number}"))).await?;
        ids.push(sid(&answer).expect("an id"));
    }
    Ok(ids)
}

/// What a download has, which comes from a peer and not from the hub's window.
async fn shown(visitor: &Visitor, hub: &str) -> Result<Vec<u64>> {
    let url = format!("{hub}/download.php?uniqueFeedbackId={}&format=json", visitor.forum());
    let all: serde_json::Value = client(SOON).get(url).send().await?.error_for_status()?.json().await?;
    let rows = all["res"].as_array().into_iter().flatten();
    Ok(rows.filter_map(|row| row["id"].as_u64().or_else(|| row["id"].as_str()?.parse().ok())).collect())
}

/// Writes in another forum until the log has nothing of what there is now.
async fn the_log_moves_on(system: &System) -> Result<()> {
    let newest = system.admin()?.status().await?.newest_task;
    let filler = Visitor::arrive(&system.hub(0), &unique("ajps_filler_")).await?;
    let mut number = 0;
    while system.admin()?.status().await?.trimmed_through < newest {
        write(system, &filler, number..number + 1).await?;
        number += 1;
    }
    let forum = system.forum(filler.forum()).await?.forum_id;
    done(system, 0, &format!("forum close f{forum} --yes")).await.map(drop)
}

async fn the_last_complete_copies_are_removed(system: &System, visitors: [&Visitor; 2]) -> Result<()> {
    let new = peer_id(system, NEW).await?;
    eventually("a warning", SOON, || async {
        let asked =
            ask(system, 0, &format!("peer remove p{new}")).await.map_err(|error| error.to_string())?;
        expect::ensure(asked.err.contains("THE ONLY COPY KNOWN TO BE UP TO DATE of 2 forums"), || {
            format!("{asked:?}")
        })
    })
    .await;
    done(system, 0, &format!("peer remove p{new} --yes")).await?;
    for (visitor, missing) in visitors.into_iter().zip([61, 2]) {
        let forum = system.forum(visitor.forum()).await?.forum_id;
        eventually("counted", SOON, || async {
            let gap = done(system, 0, &format!("forum show f{forum}")).await?["gap"].take();
            ensure!((&gap["missing"], &gap["donors"]) == (&json!(missing), &json!([new])), "{gap}");
            Ok(())
        })
        .await;
    }
    eventually("told", SOON, || async {
        let status = ask(system, 0, "status").await?;
        let words = status.out.split_whitespace().collect::<Vec<_>>().join(" ");
        ensure!(status.code == Some(5) && words.contains("lack some of what was written"), "{status:?}");
        let metrics = client(SOON).get(format!("{}/metrics", system.ops(0))).send().await?.text().await?;
        ensure!(metrics.contains("\nloop_forums_with_gap 2\n"), "no gaps in the metrics");
        Ok(())
    })
    .await;
    Ok(())
}

async fn a_loss_is_accepted(system: &System, visitor: &Visitor) -> Result<()> {
    let forum = system.forum(visitor.forum()).await?.forum_id;
    let folder = tempfile::tempdir()?;
    let backup = ask(system, 0, &format!("backup {}", folder.path().join("short").display())).await?;
    assert!(backup.code != Some(0) && backup.err.contains("may lack messages"), "{backup:?}");
    let asked = ask(system, 0, &format!("forum accept-loss f{forum}")).await?;
    assert!(asked.code == Some(2) && asked.err.contains("without 2 messages for ever"), "{asked:?}");
    let accepted = done(system, 0, &format!("forum accept-loss f{forum} --yes")).await?;
    assert_eq!(accepted["gap"]["missing"], 2);
    assert_eq!(system.forum(visitor.forum()).await?.gap, None);
    let id = write(system, visitor, 3..4).await?[0];
    let mut author = Person::new(&system.hub(0), "", 1)?;
    visitor.session().clone_into(&mut author.session);
    eventually("an edit of a new message", SOON, || {
        let line = format!("PATCH messages/{id}?forum={}", visitor.forum());
        let author = author.clone();
        async move { author.call(&line, json!({"text": "edited"})).await }
    })
    .await;
    Ok(())
}
