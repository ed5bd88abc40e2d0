//! The temporary hub, with which a repair turns a backup into a replicated state. It listens on random local ports.

use std::{net::SocketAddr, path::Path, time::Duration};

use anyhow::{Context, Result, bail};
use data_encoding::HEXLOWER;
use http::{Request, header::HOST};
use loop_backup::Backup;
use loop_hub_consensus::config::ConsensusConfig;
use loop_net::{io::Io, web_server::WebServer};
use metrics_exporter_prometheus::PrometheusBuilder;
use tokio::{
    runtime::Builder,
    time::{sleep, timeout},
};
use tokio_util::sync::CancellationToken;

use crate::{
    config::{HubConfig, LogEngineKind, Options},
    environment::Environment,
    run,
};

const READY_WITHIN: Duration = Duration::from_secs(120);
const READY_EVERY: Duration = Duration::from_millis(50);

/// This is the callback [`loop_hub_recovery::repair::TemporaryHub`] for the hub `like`.
pub fn restore(
    like: &HubConfig,
    dir: &Path,
    backup: Option<&Backup>,
) -> Result<(ConsensusConfig, Option<String>)> {
    // Dropping the runtime ends the hub's tasks, which closes its files.
    let runtime = Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(new_server(like, dir, backup))
}

async fn new_server(
    like: &HubConfig,
    dir: &Path,
    backup: Option<&Backup>,
) -> Result<(ConsensusConfig, Option<String>)> {
    let io = Io::system();
    let any = SocketAddr::from(([127, 0, 0, 1], 0));
    let held = [io.bind(any).await?, io.bind(any).await?, io.bind(any).await?];
    let [http, grpc, ops] = held.map(|listener| listener.local_addr());
    let secret = || HEXLOWER.encode(&io.random_id());
    let ops = ops?;
    let token = secret();
    let config = HubConfig::try_from(Options {
        standalone: Some(true),
        node_id: Some(like.hub_id.get()),
        data_dir: Some(dir.to_owned()),
        http_listen: Some(http?),
        grpc_listen: Some(grpc?),
        ops_listen: Some(ops),
        admin_token: Some(token.clone()),
        group_secret: Some(secret()),
        log_engine: Some(LogEngineKind::Segment),
        retained_records: Some(like.retained_records),
        memory_mib: Some(like.memory.bytes() >> 20),
        // Nobody reads messages here, and the reader of the backup needs that share of the budget.
        window_mib: Some(0),
        min_free_mib: Some(0),
        backup_keep: Some(0),
        ..Options::default()
    })?;

    let shutdown = CancellationToken::new();
    let metrics = PrometheusBuilder::new().build_recorder().handle();
    let mut hub =
        tokio::spawn(run::run(config.clone(), Environment::new(io.clone()), metrics, shutdown.clone()));
    let fill = async {
        timeout(READY_WITHIN, wait_until_ready(&io, ops))
            .await
            .context("a temporary hub does not get ready")?;
        match backup {
            Some(backup) => {
                backup.restore(ops.to_string(), token, io.now_ms()).await.context("cannot restore the backup")
            }
            None => Ok(None),
        }
    };
    let filled = tokio::select! {
        filled = fill => filled,
        ended = &mut hub => bail!("a temporary hub has ended: {:?}", ended?.map_err(|error| error.to_string())),
    };
    shutdown.cancel();
    hub.await??;
    Ok((config.consensus(), filled?))
}

async fn wait_until_ready(io: &Io, ops: SocketAddr) {
    let ask = async || {
        let connection = io.dial(ops.to_string()).await.ok()?;
        let mut server = WebServer::over(connection).await.ok()?;
        let request = Request::get("/readyz").header(HOST, "localhost").body(String::new()).ok()?;
        let response = server.ask(request).await.ok()?;
        response.status().is_success().then_some(())
    };
    while ask().await.is_none() {
        sleep(READY_EVERY).await;
    }
}
