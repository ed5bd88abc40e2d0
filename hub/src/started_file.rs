//! Keeps a server that has had data from starting as a new one, for example while its disk is not mounted.
//!
//! The *started file* lies outside the data folder. Its existence says that this machine has run a hub before. Unless
//! `--started-file` names it, a public server has one for its data folder among its user's state files.

use std::{
    env, fs,
    path::{self, Path, PathBuf},
};

use anyhow::{Context, ensure};
use data_encoding::HEXLOWER;
use loop_hub::config::{Options, data_dir};
use loop_proto::hub_folder::{FORMAT_FILE, LOG_FOLDER};
use sha2::{Digest, Sha256};

/// Returns where a server's started file is by default. There is no such place if it would vanish with the data.
#[expect(clippy::disallowed_methods, reason = "the XDG specification names the folder by a variable")]
pub fn default_for(options: &Options) -> Option<PathBuf> {
    let state_home = env::var_os("XDG_STATE_HOME").map(PathBuf::from).filter(|folder| folder.is_absolute());
    let state_home = state_home.or_else(|| Some(env::home_dir()?.join(".local/state")))?;
    let dir: PathBuf = path::absolute(data_dir(options)).ok()?.components().collect();
    // The default data folder depends on the working directory, so the same command can miss its data.
    let hash = match (&options.data_dir, &options.domain) {
        (None, Some(domain)) => Sha256::digest(domain),
        _ => Sha256::digest(dir.as_os_str().as_encoded_bytes()),
    };
    let file = state_home.join("loop-hub").join(format!("started-{}", HEXLOWER.encode(&hash[..8])));
    (!file.starts_with(dir)).then_some(file)
}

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
        "a hub has run on this machine before, but {} has no data: check that its disk is mounted, and that you start the hub in \
         its usual directory. If the data is lost, recover it, or restore a backup with --await-restore. To begin a new, empty \
         server, delete {}",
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
    let written = file.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| fs::write(file, text));
    written.with_context(|| format!("cannot write --started-file {}", file.display()))
}

/// Gives a public server its default started file. A user without a home can still run a hub, so a failure is only logged.
pub fn note_by_default(options: &Options) {
    let file = default_for(options).context("give --started-file a path outside the data folder");
    if let Err(error) = file.and_then(|file| note(&file)) {
        tracing::warn!("this hub would take a missing data folder for a first start: {error:#}");
    }
}
