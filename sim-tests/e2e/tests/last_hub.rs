//! Of three hubs two are lost, disks and all. What the last one knows, and its peers have, begins a new group.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use loop_admin::Admin;
use loop_local::Who;
use loop_sim_tests::{
    client::{Commit, Visitor},
    expect::{eventually, unique},
    hubctl::done,
    images::{fetch, share},
    system::{ADMIN_TOKEN, System},
};

use crate::accounts::becomes;

const SOON: Duration = Duration::from_secs(30);

#[tokio::test(flavor = "multi_thread")]
async fn what_the_last_hub_has_becomes_a_new_group() -> Result<()> {
    let mut system = System::start().await?;
    let Who::Hub(leads) = system.leader().await? else { panic!("a hub leads") };
    let left = (leads + 1) % 3;
    let (hub, forum) = (system.hub(left), unique("ajps_rescued_"));
    let address = format!("{}@example.org", unique("ann"));
    let log_in = [("email-opt", address.as_str()), ("pd", "correct horse"), ("email_modified", "false")];
    let stranger = Visitor::arrive(&hub, &forum).await?;
    // A new group allows it as soon as its hubs know of one another that all of them can.
    let (_, ann) = eventually("an account", SOON, || becomes(&hub, &stranger, &log_in)).await;
    ann.commit(&hub, &Commit::new(1, "written before the fire")).await?;
    let image = share(&hub, &ann, 1).await?;
    eventually("both sizes on every peer", SOON, || async {
        let peers = done(&system, left, "peers").await?;
        ensure!((0..3).all(|at| peers["peers"][at]["files"] == 2), "{peers}");
        anyhow::Ok(())
    })
    .await;
    let Who::Peer(primary) = system.replicas(&forum).await?[0] else { panic!("peers hold forums") };
    // Without a majority, the last hub never learns that more was committed.
    let last = Admin::new(&[system.cluster.hub_ops(left).to_string()], SOON)?;
    let last = last.with_token(ADMIN_TOKEN.to_owned().into())?;
    eventually("applied by the last hub", SOON, || async {
        let open = last.status().await?.open_tasks;
        ensure!(open == 0, "{open} tasks are open");
        anyhow::Ok(())
    })
    .await;
    system.wait_for_disks().await?;

    for lost in (0..3).filter(|at| *at != left) {
        system.cluster.kill(Who::Hub(lost)).await?;
    }
    // A peer that has answered no task since it started, which is usual, cannot be given tasks without a majority.
    // The other peers go with the lost hubs, as their anchors would.
    for peer in 0..3 {
        system.cluster.kill(Who::Peer(peer)).await?;
    }
    system.cluster.start_one(Who::Peer(primary))?;
    let (name, own) = (format!("peer-{}", primary + 1), u64::try_from(left)? + 1);
    eventually("with the last hub", SOON, || async {
        let peers = done(&system, left, "peers").await?;
        let rows = peers["peers"].as_array().context("a list of peers")?;
        let is_there = rows.iter().any(|peer| peer["name"] == name && peer["connected_to_hub"] == own);
        ensure!(is_there, "{peers}");
        anyhow::Ok(())
    })
    .await;
    let folder = tempfile::tempdir()?;
    let rescued = folder.path().join("rescued").display().to_string();
    let kept = done(&system, left, &format!("backup {rescued} --without-majority")).await?;
    ensure!(kept["accounts"] == 1 && kept["forums"][0]["messages"] == 2, "{kept}");
    system.assert_nobody_fell();

    let mut other = System::start_with(|config| (config.hubs, config.peers) = (1, 1)).await?;
    done(&other, 0, &format!("restore {rescued}")).await?;
    let again = Visitor::arrive(&other.hub(0), &forum).await?;
    let (told, again) = becomes(&other.hub(0), &again, &log_in).await?;
    ensure!(told.starts_with("LOGGED_IN"), "{told}");
    let messages = again.messages(&other.hub(0), 25).await?;
    let has_text = messages.iter().any(|(_, text)| text.ends_with("written before the fire"));
    ensure!(messages.len() == 2 && has_text, "{messages:?}");
    fetch(&other.hub(0), &image).await?;
    other.assert_nobody_fell();
    Ok(())
}
