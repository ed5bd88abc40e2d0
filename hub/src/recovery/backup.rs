//! A backup as a source for a recovery: of single rows, or of the replicated state.
//!
//! For the state, hubctl's library restores the backup into a temporary hub that listens on random local ports.

use std::{fs::File, io::BufReader, net::SocketAddr, path::Path, time::Duration};

use anyhow::{Context, Result, bail, ensure};
use data_encoding::HEXLOWER;
use loop_hubctl::backups::{Backup, ForumFile, hash_of};
use loop_net::{io::Io, paths};
use loop_peer::backend::embedded::read_checkpoint_with_users;
use loop_proto::v1::fact::Kind as Row;
use metrics_exporter_prometheus::PrometheusBuilder;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    time::{sleep, timeout},
};
use tokio_util::sync::CancellationToken;

use crate::{
    config::{HubConfig, LogEngineKind, Options},
    environment::Environment,
    rebuild::{Merge, Source, key_of},
    run,
};

const READY_WITHIN: Duration = Duration::from_secs(120);
const READY_EVERY: Duration = Duration::from_millis(50);

/// Adds the forums of which rows are lacking. Users have other ids in the backup of another group, so of that only messages
/// count, by their fingerprints.
pub fn add_rows(backup: &Backup, merge: &mut Merge<'_>, is_own: bool) -> Result<()> {
    for ForumFile { path, sha256, record, .. } in &backup.forums {
        let damaged = || format!("{} is damaged: take it from another copy of the backup", path.display());
        if let Err(error) = paths::open(path, u64::MAX) {
            ensure!(error.kind() != std::io::ErrorKind::PermissionDenied, "cannot read the backup: {error}");
        }
        let rows = || {
            anyhow::Ok(read_checkpoint_with_users(BufReader::new(File::open(path).with_context(damaged)?)))
        };
        let own_row = rows()?.map_while(Result::ok).find_map(|row| match row {
            Row::ForumStored(row) => key_of(&row),
            _ => None,
        });
        if own_row.is_some_and(|key| !merge.lacks_rows_of(key)) {
            continue;
        }
        ensure!(hash_of(path).with_context(damaged)? == *sha256, damaged());
        let mut source = Source {
            cursor: *record,
            has_all_messages: true,
            has_all_subscriptions: true,
            forums: Default::default(),
        };
        for row in rows()? {
            let row = row.with_context(damaged)?;
            if is_own || matches!(row, Row::MessageStored(_)) {
                merge.add(&mut source, row)?;
            }
        }
        merge.end_source(&source);
    }
    Ok(())
}

/// Makes a new standalone server in `dir`, restores the backup into it if there is one, and stops it. Returns its configuration, and
/// what the restore has left out.
pub async fn new_server(
    like: &HubConfig,
    dir: &Path,
    backup: Option<&Backup>,
) -> Result<(HubConfig, Option<String>)> {
    let io = Io::system();
    let any = SocketAddr::from(([127, 0, 0, 1], 0));
    let held = [io.bind(any).await?, io.bind(any).await?, io.bind(any).await?];
    let [http, grpc, ops] = held.map(|listener| listener.local_addr());
    let secret = || HEXLOWER.encode(&io.random_id());
    let (ops, token) = (ops?, secret());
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
        min_free_mib: Some(0),
        ..Options::default()
    })?;
    let (shutdown, metrics) = (CancellationToken::new(), PrometheusBuilder::new().build_recorder().handle());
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
    Ok((config, filled?))
}

async fn wait_until_ready(io: &Io, ops: SocketAddr) {
    let ask = async || {
        let (mut connection, mut status) = (io.dial(ops.to_string()).await.ok()?, [0; 12]);
        connection.write_all(b"GET /readyz HTTP/1.1\r\nhost: localhost\r\n\r\n").await.ok()?;
        connection.read_exact(&mut status).await.ok()?;
        status.ends_with(b"200").then_some(())
    };
    while ask().await.is_none() {
        sleep(READY_EVERY).await;
    }
}
