//! A program that embeds a hub, invites a device and uses the archive's key, written against the libraries of release 0.3.0.
//! It must compile unchanged.

use std::{net::SocketAddr, path::Path, time::Duration};

use anyhow::{Result, ensure};
use loop_admin::Admin;
use loop_archive::{Cipher, RecoveryKey};
use loop_hub::{
    config::{HubConfig, Options},
    environment::Environment,
};
use loop_local::free_ports;
use loop_net::io::Io;
use loop_proto::v1;
use loop_raft_store::machine::level;
use metrics_exporter_prometheus::PrometheusBuilder;
use tokio_util::sync::CancellationToken;

/// The archive needs a secret that looks generated.
const GROUP_SECRET: &str = "323c8e5c5c737a3e26c7050a090ab04e90fb7156d1b47cd42c64a04ffb99b190";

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
        group_secret: Some(GROUP_SECRET.into()),
        ..Options::default()
    })?;
    let metrics = PrometheusBuilder::new().build_recorder().handle();
    let stop = CancellationToken::new();
    let hub = tokio::spawn(loop_hub::run::run(config, Environment::new(Io::system()), metrics, stop.clone()));

    let admin = Admin::new(&[ops.to_string()], Duration::from_secs(30))?;
    while !admin.status().await.is_ok_and(|status| status.level >= level::CIRCLE) {
        ensure!(!hub.is_finished(), "{:?}", hub.await);
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    invite_a_device(&admin).await?;
    use_the_recovery_key(&admin).await?;

    stop.cancel();
    hub.await??;
    Ok(())
}

async fn invite_a_device(admin: &Admin) -> Result<()> {
    let mut request = v1::DevicesRequest { subject: "Ann".into(), valid_ms: 3_600_000, ..Default::default() };
    request.set_action(v1::DeviceAction::Invite);

    let reply = admin.devices(request).await?;
    ensure!(reply.link.contains("/devices?invitation#"));
    Ok(())
}

async fn use_the_recovery_key(admin: &Admin) -> Result<()> {
    let reply = admin.archive(v1::archive_request::Action::Enable(true)).await?;
    let printed: RecoveryKey = reply.recovery_key.parse()?;
    let derived = RecoveryKey::of_group(&GROUP_SECRET.to_owned().into());

    let head = v1::ArchiveHead { epoch: 7, ..Default::default() };
    let sealed = Cipher::new(&derived).seal_head(&head);
    let opened = Cipher::new(&printed).open_head(&sealed)?;
    ensure!(opened == head);
    Ok(())
}
