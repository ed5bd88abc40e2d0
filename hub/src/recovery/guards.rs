//! Keeps a hub and a recovery from using a data folder that they would harm.

use std::{
    fs::{DirEntry, File},
    io,
    os::unix::fs::MetadataExt,
    path::Path,
};

use anyhow::{Context, Result, bail, ensure};
use loop_backup::DailyFolder;
use loop_hub_recovery::advice::{LOST_LOG, is_alone};
use loop_net::paths;
use loop_proto::hub_folder::{ANCHOR_FOLDER, LOG_FOLDER, OPS_ADDRESS_FILE, SNAPSHOT_FOLDER};
use loop_raft_store::log_store::disk::{LOCK, RealDir};

use crate::config::HubConfig;

/// Keeps hubs and other recoveries out of a data folder while it lives.
pub struct Lock {
    _folder: File,
    _log: Option<RealDir>,
}

impl Lock {
    /// Fails if the folder is in use, or is another user's.
    pub fn take(data_dir: &Path) -> Result<Self> {
        let shown = data_dir.display();
        let folder = File::open(data_dir)
            .map_err(|error| paths::explain(data_dir, &error))
            .with_context(|| format!("cannot open the data folder {shown}"))?;
        ensure!(
            folder.metadata()?.uid() == rustix::process::geteuid().as_raw(),
            "{shown} belongs to another user, who could not read the new files: run this as that user (`sudo -u loop-hub`)"
        );
        ensure!(folder.try_lock().is_ok(), "another recovery runs in {shown}");
        let log = data_dir.join(LOG_FOLDER);
        let log = match log.exists().then(|| RealDir::open(&log)).transpose() {
            Err(error) if error.kind() == io::ErrorKind::ResourceBusy => {
                bail!("a hub runs in {shown}: stop it first")
            }
            log => log?,
        };
        Ok(Self { _folder: folder, _log: log })
    }
}

/// Fails if a hub that is alone has a snapshot and no log. It would go on from the snapshot, and give ids out again.
pub fn check_has_log(config: &HubConfig) -> Result<()> {
    let [log, snapshots] = [LOG_FOLDER, SNAPSHOT_FOLDER].map(|name| config.data_dir.join(name));
    // A hub that was killed while it made the folder again may have left only the lock, and a file that it had not finished.
    let is_leftover = |item: io::Result<DirEntry>| {
        item.is_ok_and(|item| {
            item.file_name() == LOCK || item.path().extension().is_some_and(|end| end == "new")
        })
    };
    let is_empty = std::fs::read_dir(&log).map_or(!log.exists(), |mut items| items.all(is_leftover));
    ensure!(
        !(is_empty && snapshots.join("current.snapshot").exists() && is_alone(&config.consensus())),
        "the Raft log in {} is missing. {LOST_LOG}",
        log.display()
    );
    if is_empty {
        check_has_no_backup(config)?;
    }
    Ok(())
}

/// Fails if a hub that is alone has lost its log and snapshot, and has a daily backup. It would begin as a new server.
fn check_has_no_backup(config: &HubConfig) -> Result<()> {
    let dir = &config.backups.dir;
    // A folder of backups elsewhere may be left from an earlier installation, so the data folder must show that a hub has run in it.
    let has_run = dir.starts_with(&config.data_dir)
        || [ANCHOR_FOLDER, OPS_ADDRESS_FILE].iter().any(|name| config.data_dir.join(name).exists());
    if !has_run || config.await_restore || !is_alone(&config.consensus()) {
        return Ok(());
    }
    ensure!(
        DailyFolder::new(dir.clone()).list().is_empty(),
        "the Raft log and the snapshot in {} are missing, but {} has daily backups. {LOST_LOG}\n  \
         - To begin a new, empty server, move the backups away.",
        config.data_dir.display(),
        dir.display()
    );
    Ok(())
}

/// Fails while a recovery has exchanged only some of the folder's files.
pub fn check_finished(data_dir: &Path) -> Result<()> {
    loop_hub_recovery::check_finished(data_dir)
}
