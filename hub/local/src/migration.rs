//! Migrates a data folder of format 1 before it is started.
//!
//! A new system is filled by `loop-migrate` in a folder beside the old one. Only when that is verified do the two change
//! places, by renames that the next start completes if they are interrupted.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::Stdio,
};

use loop_proto::hub_folder::LOG_FOLDER;
use tokio::process::Command;

use super::{
    LocalCluster, LocalConfig, LocalError, Port, Who,
    files::{self, failed},
    format::{folders, needs_migration},
    layout::Layout,
    ports,
};

/// Endings of the folders beside the data folder: the new system while it is filled, the same when it is verified, and the
/// old system afterwards.
const UNFINISHED: &str = "migrating";
const VERIFIED: &str = "migrated";
const FORMER: &str = "format-1";

const SECRETS: [&str; 3] = ["join-token", "admin-token", "group-secret"];
const PEER_IDENTITY: &str = "identity.json";

/// Migrates the data folder if it needs that, and returns what to tell its owner.
pub(super) async fn migrate(config: &LocalConfig) -> Result<Option<String>, LocalError> {
    let data = resolve(&config.data_dir);
    let [unfinished, verified, former] =
        [UNFINISHED, VERIFIED, FORMER].map(|ending| data.with_added_extension(ending));
    let kept = format!("The old data is in {}: delete that when you no longer need it.", former.display());
    if verified.is_dir() && former.is_dir() && !files::has_content(&data) {
        rename(&verified, &data)?;
        return Ok(Some(format!("An interrupted migration was completed. {kept}")));
    }
    if !needs_migration(&data) {
        return Ok(None);
    }
    config.validate()?;
    let _lock = files::lock(&data)?;
    if former.exists() {
        return Err(LocalError::Migration(format!("{} is in the way: rename it", former.display())));
    }
    // The old release may have taken more messages since an earlier attempt.
    for stale in [&unfinished, &verified].into_iter().filter(|stale| stale.exists()) {
        fs::remove_dir_all(stale).map_err(failed("delete", stale))?;
    }
    let summary = fill(config, &data, &unfinished).await?;
    rename(&unfinished, &verified)?;
    rename(&data, &former)?;
    rename(&verified, &data)?;
    Ok(Some(format!("{summary}\n{kept}")))
}

/// Runs a new system in `new` until it has all data of `old`. Returns the summary of `loop-migrate`.
async fn fill(config: &LocalConfig, old: &Path, new: &Path) -> Result<String, LocalError> {
    let (hubs, mut peers) = (folders(old, "hub-"), folders(old, "peer-"));
    peers.retain(|peer| peer.join(PEER_IDENTITY).exists());
    let mut layout = Layout::of_format_1(&LocalConfig { data_dir: old.to_owned(), ..config.clone() })?;
    // Format 1 does not record its engine; only sled has this file.
    let is_sled = hubs.iter().any(|hub| hub.join(LOG_FOLDER).join("sled").exists());
    layout.engine.get_or_insert_with(|| if is_sled { "sled" } else { "segment" }.to_owned());
    layout.check_free()?;
    // Browsers that are still open must not write before the old ids are reserved.
    let taken = [&layout.http, &layout.grpc, &layout.ops, &layout.hub].map(Vec::as_slice).concat();
    let http = std::mem::replace(&mut layout.http, ports::free(config.hubs, &taken)?);
    layout.save(new)?;
    let identities = peers.iter().map(|peer| peer.join(PEER_IDENTITY));
    for file in SECRETS.iter().map(|name| old.join(name)).filter(|file| file.exists()).chain(identities) {
        let text = fs::read_to_string(&file).map_err(failed("read", &file))?;
        files::write_whole(&new.join(file.strip_prefix(old).expect("it was found in that folder")), &text)?;
    }

    let mut cluster = LocalCluster::prepare(LocalConfig {
        data_dir: new.to_owned(),
        http: Port::Usual,
        peers: config.peers.max(1),
        ..config.clone()
    })?;
    let summary = import(&mut cluster, &[hubs, peers].concat()).await;
    // Also after a failure: hubs that are only killed may still hold their ports when the next attempt begins.
    cluster.stop_all(|_, _| {}).await;
    let summary = summary?;
    cluster.layout.http = http;
    cluster.layout.save(new)?;
    Ok(summary)
}

/// Starts the new system, and imports these folders.
async fn import(cluster: &mut LocalCluster, sources: &[PathBuf]) -> Result<String, LocalError> {
    for at in 0..cluster.hub_count() {
        cluster.start_one(Who::Hub(at))?;
    }
    cluster.wait_listening().await?;
    // The old peers get their ids back before any peer can join.
    run_migrate(cluster, sources, &["--register-only"]).await?;
    for at in 0..cluster.peer_count() {
        cluster.start_one(Who::Peer(at))?;
    }
    let summary = run_migrate(cluster, sources, &[]).await?;
    cluster.note_begun(&(0..cluster.hub_count()).collect::<Vec<_>>())?;
    Ok(summary)
}

/// Runs `loop-migrate`, whose warnings and errors go to the terminal, and returns what it prints.
async fn run_migrate(
    cluster: &mut LocalCluster,
    sources: &[PathBuf],
    flags: &[&str],
) -> Result<String, LocalError> {
    let program = cluster.config.binary("loop-migrate")?;
    let child = Command::new(&program)
        .args(flags)
        .args(["--hub", &cluster.hub_ops_all().join(",")])
        .arg("--work-dir")
        .arg(cluster.config.data_dir.join("work"))
        .args(sources)
        .env("LOOP_HUBCTL_ADMIN_TOKEN", cluster.admin_token())
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .process_group(cluster.process_group())
        .kill_on_drop(true)
        .spawn()
        .map_err(failed("run", &program))?;
    let output = tokio::select! {
        output = child.wait_with_output() => output.map_err(failed("run", &program))?,
        // It would wait for a process that has ended.
        error = cluster.first_exit() => return Err(error),
    };
    if !output.status.success() {
        return Err(LocalError::Migration(format!("loop-migrate has failed ({})", output.status)));
    }
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// The real path of the data folder. Between two renames it does not exist, and a link to it dangles.
fn resolve(data_dir: &Path) -> PathBuf {
    let path: PathBuf = data_dir.components().collect();
    fs::canonicalize(&path)
        .or_else(|_| fs::read_link(&path).map(|target| path.with_file_name(target)))
        .unwrap_or(path)
}

/// Renames a folder, and waits until that is on disk.
fn rename(from: &Path, to: &Path) -> Result<(), LocalError> {
    fs::rename(from, to).map_err(failed("rename", from))?;
    let parent = to.join("..");
    File::open(&parent).and_then(|parent| parent.sync_all()).map_err(failed("sync", &parent))
}
