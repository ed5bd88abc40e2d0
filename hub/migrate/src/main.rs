//! `loop-migrate`: copies the data of release `e4db57e` (format 1) into a new group of hubs.
//!
//! This package is the only code that knows format 1. It reads copies of the old folders and never changes them. The new
//! group gets the data through the same interface as an import, and the result is verified against its peers' digests.

mod group;
mod history;
mod hub_data;
mod import_file;
mod peer_data;
mod php_session;
mod wire;

use std::{
    fs::{self, DirBuilder},
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
    process::ExitCode,
    time::{Duration, UNIX_EPOCH},
};

use anyhow::{Context, Result, bail, ensure};
use clap::Parser;
use indicatif::{ProgressBar, ProgressStyle};
use loop_admin::Admin;
use loop_atomjump::encryption::MessageKey;
use loop_backup::Counter;
use loop_net::{doctor::is_locked, private_file};
use loop_proto::hub_folder::LOG_FOLDER;
use loop_raft_store::log_store::disk;

use crate::peer_data::PeerData;

/// How long a hub may take to answer.
const TIMEOUT: Duration = Duration::from_secs(15);

/// Marks a work folder as this program's own, because it is deleted in the end. Its date is that of the first attempt.
const WORK_MARK: &str = "made-by-loop-migrate";

/// Copies the data of release e4db57e (format 1) into a new group of hubs, and verifies it.
///
/// Stop the old hubs, and start new hubs with empty data folders. Messages, users, forums and peers
/// keep their ids, and visitors keep their sessions. The old folders are only read. If this is interrupted,
/// run it again: it continues.
#[derive(Parser)]
#[command(name = "loop-migrate", version)]
struct Args {
    /// Data folders of the old hubs, of a majority at least, and of old peers. Peers' folders are needed only
    /// for forums whose beginning the hubs have forgotten; an error names these
    #[arg(value_name = "DIR", required = true)]
    folders: Vec<PathBuf>,
    /// Address of a new hub for operators (its --ops-listen); may be repeated
    #[arg(
        long = "hub",
        value_name = "HOST:PORT",
        env = "LOOP_HUBCTL_HUB",
        value_delimiter = ',',
        default_value = "127.0.0.1:9180"
    )]
    hubs: Vec<String>,
    /// The new hubs' admin token, as for hubctl
    #[arg(long, value_name = "TOKEN", env = "LOOP_HUBCTL_ADMIN_TOKEN", hide_env_values = true)]
    admin_token: Option<String>,
    /// Folder for temporary copies and for the progress. It needs twice the space of the old folders, and is
    /// deleted in the end
    #[arg(long, value_name = "DIR", default_value = "./loop-migrate-work")]
    work_dir: PathBuf,
    /// Only check the old folders and register the old peers, so that these can connect
    #[arg(long)]
    register_only: bool,
    /// Go on although folders of hubs or peers are missing. Messages that only these had are lost
    #[arg(long, env = "LOOP_MIGRATE_ACCEPT_LOSS")]
    accept_loss: bool,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    match migrate(Args::parse()).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("loop-migrate: {error:#}");
            ExitCode::FAILURE
        }
    }
}

async fn migrate(args: Args) -> Result<()> {
    let mut admin = Admin::new(&args.hubs, TIMEOUT)?;
    if let Some(token) = args.admin_token {
        admin = admin.with_token(token.into())?;
    }
    let (hubs, peers) = classify(&args.folders)?;
    let (copies, begun_s) = prepare_work_dir(&args.work_dir)
        .with_context(|| format!("cannot use the work folder {}", args.work_dir.display()))?;
    let history = hub_data::read_newest(&hubs, &copies, args.accept_loss).await?;
    let open = |(at, dir): (usize, &&Path)| {
        PeerData::open(dir, &copies.join(format!("peer-{at}")), &history)
            .with_context(|| format!("cannot read the peer's folder {}", dir.display()))
    };
    let peers: Vec<PeerData> = peers.iter().enumerate().map(open).collect::<Result<_>>()?;
    let file = args.work_dir.join("format-1.loop");
    let write_file = |key| import_file::write(&file, &history, &peers, begun_s, args.accept_loss, key);
    // This finds what is wrong with the old data before any hub is asked.
    write_file(None)?;

    group::register_peers(&admin, &history).await?;
    if args.register_only {
        return Ok(());
    }
    group::wait_for_peers(&admin, &history).await?;
    let keys = admin.message_keys().await?;
    let contents = write_file(keys.first().and_then(|key| MessageKey::from_bytes(key)))?;
    loop_backup::import(&admin, &file, progress_bar).await?;
    // Drafts change the digests, so a later attempt with the same group must not compare them again.
    let group_id = admin.status().await?.group().unwrap_or_default();
    let verified = args.work_dir.join(format!("verified-{group_id:016x}"));
    if !verified.exists() {
        group::verify(&admin, &contents).await?;
        private_file::replace(&verified, b"")?;
    }
    group::restore_drafts(&admin, &contents).await?;
    group::restore_settings(&admin, &history, &contents).await?;
    fs::remove_dir_all(&args.work_dir)
        .with_context(|| format!("cannot delete {}", args.work_dir.display()))?;
    println!("{contents}");
    Ok(())
}

/// Draws a bar if standard error is a terminal.
fn progress_bar(step: &'static str, total: u64) -> Counter {
    let style = ProgressStyle::with_template("{msg} {bar:30} {percent} % {eta}").expect("a valid template");
    let bar = ProgressBar::new(total).with_style(style).with_message(step);
    Counter::new(move |pieces| bar.inc(pieces))
}

/// Splits folders into those of hubs and those of peers.
fn classify(folders: &[PathBuf]) -> Result<(Vec<&Path>, Vec<&Path>)> {
    let (mut hubs, mut peers, mut seen) = (Vec::new(), Vec::new(), Vec::new());
    for dir in folders {
        let real = fs::canonicalize(dir).with_context(|| format!("cannot find {}", dir.display()))?;
        // A folder that counted twice could pass for a majority.
        ensure!(!seen.contains(&real), "{} is named twice", dir.display());
        seen.push(real);
        let lock = if dir.join(LOG_FOLDER).is_dir() {
            hubs.push(dir.as_path());
            dir.join(LOG_FOLDER).join(disk::LOCK)
        } else if dir.join(peer_data::IDENTITY).is_file() {
            peers.push(dir.as_path());
            // An upgraded peer may run: it has renamed the old database, and leaves it alone.
            if peer_data::renamed_database(dir)?.is_some() {
                continue;
            }
            dir.join(peer_data::LOCK)
        } else {
            bail!("{} is the data folder of neither a hub nor a peer", dir.display());
        };
        ensure!(!is_locked(&lock)?, "{} is in use: stop the program that runs on it", dir.display());
    }
    Ok((hubs, peers))
}

/// Creates the work folder if it is missing. Returns an empty folder for copies in it, and when the migration has begun.
fn prepare_work_dir(dir: &Path) -> Result<(PathBuf, u64)> {
    // The copies contain private messages and sessions.
    DirBuilder::new().recursive(true).mode(0o700).create(dir)?;
    let is_ours = dir.join(WORK_MARK).exists() || fs::read_dir(dir)?.next().is_none();
    ensure!(is_ours, "it contains other files; name a new folder with --work-dir");
    let mark = dir.join(WORK_MARK);
    if !mark.exists() {
        fs::write(&mark, "")?;
    }
    let begun_s = fs::metadata(&mark)?.modified()?.duration_since(UNIX_EPOCH)?.as_secs();
    let copies = dir.join("copies");
    if copies.exists() {
        fs::remove_dir_all(&copies)?;
    }
    DirBuilder::new().mode(0o700).create(&copies)?;
    Ok((copies, begun_s))
}
