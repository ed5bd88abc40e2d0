//! A program that embeds a hub and uses typed messages, written against the libraries of release 0.2.0. It must compile unchanged.

use std::{net::SocketAddr, path::Path, time::Duration};

use anyhow::{Result, ensure};
use loop_admin::Admin;
use loop_atomjump::{Message, post::Post};
use loop_hub::{
    config::{HubConfig, Options},
    environment::Environment,
};
use loop_local::free_ports;
use loop_net::io::Io;
use loop_proto::{ids::ForumKey, sites::Scope, v1};
use loop_raft_store::machine::{HubState, level, sites::SiteRole};
use metrics_exporter_prometheus::PrometheusBuilder;
use tokio_util::sync::CancellationToken;

pub async fn main(folder: &Path) -> Result<()> {
    let ports = free_ports(3, &[])?;
    let [http, grpc, ops] = [0, 1, 2].map(|at| SocketAddr::from(([127, 0, 0, 1], ports[at])));
    let config = HubConfig::try_from(Options {
        node_id: Some(1),
        data_dir: Some(folder.join("hub")),
        http_listen: Some(http),
        grpc_listen: Some(grpc),
        ops_listen: Some(ops),
        bootstrap: Some(true),
        join_token: Some("a-token-for-volunteers".into()),
        ..Options::default()
    })?;
    let (metrics, stop) = (PrometheusBuilder::new().build_recorder().handle(), CancellationToken::new());
    let hub = tokio::spawn(loop_hub::run::run(config, Environment::new(Io::system()), metrics, stop.clone()));

    let admin = Admin::new(&[ops.to_string()], Duration::from_secs(30))?;
    while !admin.status().await.is_ok_and(|status| status.level >= level::OUTBOX) {
        ensure!(!hub.is_finished(), "{:?}", hub.await);
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    ensure!(admin.copy_forum(999, false).await.is_err());
    stop.cancel();
    hub.await??;
    use_without_a_hub()
}

fn use_without_a_hub() -> Result<()> {
    let post = Post::new("Ann", "tea");
    ensure!(post.check().is_ok() && !post.is_private() && post.shown_name("") == "Ann");
    let row = v1::MessageStored { author_name: "Ann".into(), text: "tea".into(), ..Default::default() };
    ensure!(Message::from_row(&row).author.name == "Ann" && Message::from_row(&row).reply_to().is_none());

    let (state, site) = (HubState::new(Default::default()), Scope::new_site([1; 16]));
    ensure!(state.site_role(site, "") == SiteRole::Visitor && !state.is_of_team(site, ""));
    ensure!(state.scope_of(ForumKey::of_name(b"tea")).is_none() && !state.sites().is_desk(site));
    Ok(())
}
