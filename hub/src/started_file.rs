//! Keeps a server that has had data from starting as a new one, for example while its disk is not mounted.
//!
//! The *started file* lies outside the data folder. Its existence says that this machine has run a hub before.

use std::{fs, path::Path};

use anyhow::{Context, ensure};
use loop_hub::config::{Options, data_dir};
use loop_proto::hub_folder::{FORMAT_FILE, LOG_FOLDER};

/// Fails if a server would be founded in place of the one that has run here.
pub fn check(file: &Path, options: &Options) -> anyhow::Result<()> {
    let dir = data_dir(options);
    // A hub that joins gets its data from the others, and one that awaits a restore serves nobody before it has some.
    let gets_data =
        options.join_code.is_some() || options.join.is_some() || options.await_restore == Some(true);
    // The format file is written before the started file, so a first start that has failed can be repeated.
    let is_in_use = [FORMAT_FILE, LOG_FOLDER].iter().any(|name| dir.join(name).exists());
    ensure!(
        gets_data || is_in_use || !file.exists(),
        "a hub has run on this machine before, but {} has no data: check that its disk is mounted. If the data is lost, recover it, or \
         restore a backup with --await-restore. To begin a new, empty server, delete {}",
        dir.display(),
        file.display()
    );
    Ok(())
}

/// Notes that a hub has data on this machine.
pub fn note(file: &Path) -> anyhow::Result<()> {
    // A full disk must not keep the hub from starting again.
    if file.exists() {
        return Ok(());
    }
    let text = "While this file exists, loop-hub refuses to begin a new server in an empty data folder.\n";
    fs::write(file, text).with_context(|| format!("cannot write --started-file {}", file.display()))
}
