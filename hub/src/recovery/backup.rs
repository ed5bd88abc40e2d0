//! A backup as a source for a recovery: of single rows, or of the replicated state.
//!
//! The state comes from `hubctl restore`, which restores the backup into a temporary hub that listens on random local ports.

use std::{
    fs::{self, File},
    io::{BufReader, Read},
    net::SocketAddr,
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use anyhow::{Context, Result, bail, ensure};
use data_encoding::HEXLOWER;
use loop_net::io::Io;
use loop_peer::backend::embedded::read_checkpoint_with_users;
use loop_proto::v1::fact::Kind as Row;
use metrics_exporter_prometheus::PrometheusBuilder;
use serde_json::Value;
use sha2::{Digest, Sha256};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    process::Command,
    time::{sleep, timeout},
};
use tokio_util::sync::CancellationToken;

use crate::{
    config::{HubConfig, LogEngineKind, Options},
    environment::Environment,
    rebuild::{Merge, Source, key_of},
    run,
};

const CONTENTS: &str = "backup.json";
const READY_WITHIN: Duration = Duration::from_secs(120);
const READY_EVERY: Duration = Duration::from_millis(50);

/// A finished backup.
pub struct Backup {
    pub dir: PathBuf,
    /// The group that it is of; `None`: its release did not note that.
    pub group: Option<u64>,
    pub begun_at_ms: u64,
    forums: Vec<ForumFile>,
}

/// The file of one forum.
struct ForumFile {
    file: String,
    sha256: String,
    record: u64,
}

impl Backup {
    pub fn open(dir: &Path) -> Result<Self> {
        let sums = fs::read_to_string(dir.join("SHA256SUMS")).with_context(|| {
            format!("there is no finished backup in {} that this user can read", dir.display())
        })?;
        let path = dir.join(CONTENTS);
        ensure!(sums.contains(&format!("{}  {CONTENTS}", hash_of(&path)?)), "{} is damaged", path.display());
        let contents: Value = serde_json::from_slice(&fs::read(&path)?)?;
        let copy = |kept: &Value| {
            let (file, sha256) = (kept["file"].as_str()?.to_owned(), kept["sha256"].as_str()?.to_owned());
            Some(ForumFile { file, sha256, record: kept["record"].as_u64()? })
        };
        let forums = contents["forums"].as_array().and_then(|forums| forums.iter().map(copy).collect());
        Ok(Self {
            dir: dir.to_owned(),
            group: contents["group"].as_u64(),
            begun_at_ms: contents["begun_at_ms"].as_u64().unwrap_or(0),
            forums: forums.with_context(|| format!("{} does not list the forums", path.display()))?,
        })
    }

    /// A record that the hubs had applied when accounts and passwords were saved, which is done after the forums.
    pub fn newest_record(&self) -> u64 {
        self.forums.iter().map(|copy| copy.record).max().unwrap_or(0)
    }

    /// Adds the forums of which rows are lacking. Users have other ids in the backup of another group, so of that only messages
    /// count, by their fingerprints.
    pub fn add_to(&self, merge: &mut Merge<'_>, is_own: bool) -> Result<()> {
        for ForumFile { file, sha256, record } in &self.forums {
            let path = self.dir.join(file);
            let damaged =
                || format!("{} is damaged: take it from another copy of the backup", path.display());
            let rows = || {
                anyhow::Ok(read_checkpoint_with_users(BufReader::new(
                    File::open(&path).with_context(damaged)?,
                )))
            };
            let own_row = rows()?.map_while(Result::ok).find_map(|row| match row {
                Row::ForumStored(row) => key_of(&row),
                _ => None,
            });
            if own_row.is_some_and(|key| !merge.lacks_rows_of(key)) {
                continue;
            }
            ensure!(hash_of(&path)? == *sha256, damaged());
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
}

/// The SHA-256 of a file, in hexadecimal digits.
pub fn hash_of(path: &Path) -> Result<String> {
    let unreadable = || format!("cannot read {}", path.display());
    let (mut file, mut hash, mut buffer) =
        (File::open(path).with_context(unreadable)?, Sha256::new(), vec![0; 64 << 10]);
    loop {
        match file.read(&mut buffer).with_context(unreadable)? {
            0 => return Ok(HEXLOWER.encode(&hash.finalize())),
            length => hash.update(&buffer[..length]),
        }
    }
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
            Some(backup) => restore(&backup.dir, ops, &token).await,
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

async fn restore(backup: &Path, ops: SocketAddr, token: &str) -> Result<Option<String>> {
    let beside =
        std::env::current_exe().map(|own| own.with_file_name("hubctl")).ok().filter(|path| path.is_file());
    let mut command = Command::new(beside.unwrap_or_else(|| "hubctl".into()));
    command.args(["--hub", &ops.to_string(), "restore", "--"]).arg(backup);
    // The operator's own settings must not lead hubctl to another hub.
    command.env_remove("LOOP_HUBCTL_DATA_DIR").env("LOOP_HUBCTL_ADMIN_TOKEN", token);
    let ended = command.stdin(Stdio::null()).kill_on_drop(true).output().await;
    let ended = ended.context("cannot run hubctl, which restores backups: install it beside loop-hub")?;
    let said = String::from_utf8_lossy(&ended.stderr).trim().to_owned();
    // A restore that has reached its end prints its totals, also if it has left something out.
    ensure!(!ended.stdout.is_empty(), "cannot restore {}: {said}", backup.display());
    Ok((!ended.status.success()).then_some(said))
}
