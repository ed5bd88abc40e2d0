//! A peer of `--plugin-peers` is the primary of the forums that it holds, so that its plugins see their messages.

use anyhow::{Context, Result, ensure};
use loop_local::Who;
use loop_sim_tests::{
    client::Visitor, expect::eventually, hubctl::ask, installation::PATIENCE, operator, system::System,
};

async fn has_forum(system: &System, peer: Who, forum: &str) {
    eventually("the primary", PATIENCE, || async {
        let holders = system.replicas(forum).await?;
        ensure!(holders[0] == peer, "{holders:?}");
        Ok(())
    })
    .await;
}

async fn status_says(system: &System, is_unfiltered: bool) {
    eventually("told", PATIENCE, || async {
        let said = ask(system, 0, "status").await?;
        ensure!(said.out.contains("no plugin sees") == is_unfiltered, "{said:?}");
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn plugin_peer_leads_its_forums_and_status_names_the_others() -> Result<()> {
    let mut system = System::start_with(|config| {
        config.hubs = 1;
        config.hub_args = ["--replicas", "2", "--plugin-peers", "p3"].map(str::to_owned).into();
    })
    .await?;
    let peers = system.admin()?.peers().await?;
    let name = &peers.iter().find(|peer| peer.peer_id == 3).context("p3")?.name;
    let with_plugins = Who::Peer(name["peer-".len()..].parse::<usize>()? - 1);
    let forums = ["ajps_a", "ajps_b", "ajps_c", "ajps_d"];
    for forum in forums {
        Visitor::open(&system.hub(0), forum).await?;
    }
    for forum in forums {
        let holders = system.replicas(forum).await?;
        if !holders.contains(&with_plugins) {
            status_says(&system, true).await;
            let id = operator::start_move(&system, forum, holders[0], with_plugins).await?;
            operator::settled(&system, forum, id).await;
        }
        has_forum(&system, with_plugins, forum).await;
    }
    status_says(&system, false).await;

    system.cluster.kill(with_plugins).await?;
    status_says(&system, true).await;
    system.cluster.start_all().await?;
    for forum in forums {
        has_forum(&system, with_plugins, forum).await;
    }
    Ok(())
}
