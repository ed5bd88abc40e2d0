//! A program that embeds a hub and asks it questions, written against the libraries of release eed0c6ca. It must compile unchanged.

use std::{net::SocketAddr, path::Path, time::Duration};

use anyhow::{Result, ensure};
use clap::Parser;
use loop_admin::{Admin, AdminError};
use loop_hub::{
    config::{HubConfig, Options},
    environment::Environment,
};
use loop_hubctl::{Args, Command, ImportedView, Release};
use loop_local::{LocalCluster, LocalConfig, LocalError, free_ports};
use loop_net::io::Io;
use loop_proto::{ids::ForumKey, v1::show_forum_request::Which};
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
    while !admin.status().await.is_ok_and(|status| status.level == loop_raft_store::machine::level::KNOWN) {
        ensure!(!hub.is_finished(), "{:?}", hub.await);
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    ensure!(admin.peers().await?.is_empty() && admin.forums(None, 10).await?.0.is_empty());
    ensure!(admin.forum(Which::Key(ForumKey::of_name(b"tea").0.to_vec().into())).await.is_err());
    let imported: Result<ImportedView, AdminError> =
        loop_hubctl::import(&admin, &folder.join("none"), false).await;
    ensure!(imported.is_err());
    stop.cancel();
    hub.await??;
    use_without_a_hub(folder)
}

fn use_without_a_hub(folder: &Path) -> Result<()> {
    let args = Args::try_parse_from(["hubctl", "--compat", "6f0cca18", "status"])?;
    let format = args.compat.map(|release| match release {
        Release::Format1 => 1,
        Release::Format2 => 2,
    });
    ensure!(format == Some(2) && matches!(args.command, Command::Status));

    let without_hubs = LocalConfig { hubs: 0, ..LocalConfig::on_free_ports(folder.join("local")) };
    let prepared: Result<LocalCluster, LocalError> = LocalCluster::prepare(without_hubs);
    ensure!(prepared.is_err());

    let flags = loop_peer::config::Flags { config: Some(folder.join("none")), ..Default::default() };
    ensure!(loop_peer::config::Config::read(flags, "attic").is_err());
    ensure!(loop_atomjump::is_harmless("tea") && !loop_atomjump::is_harmless("<script>"));
    Ok(())
}
