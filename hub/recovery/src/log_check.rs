//! Copies the sled log of a running hub, and has [`crate::log_reader`] open the copy in another process, as a start would.

use std::{
    fs::{self, DirBuilder},
    io::{self, ErrorKind},
    os::unix::{fs::DirBuilderExt, process::ExitStatusExt},
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use futures::future::BoxFuture;
use loop_net::disk;
use loop_peer::folder_size::bytes_in;
use loop_raft_store::log_store::check::CopyReader;
use rustix::process::Signal;
use tokio::{process::Command, task::spawn_blocking, time::timeout};

use crate::log_reader::{ARGUMENT, FAILED, copy_folder};

/// This folder in the data folder has the copy, for as long as a check takes.
const FOLDER: &str = "log-check";
/// The hub goes on writing during a check, so the copy must leave this much of the disk free.
const SPARE_BYTES: u64 = 32 << 20;
/// A reader that takes longer is stuck on damage, and so would a start be.
const READ_WITHIN: Duration = Duration::from_secs(900);

/// A reader that ends by one of these was stopped from outside, for example for lack of memory. That says nothing about the log.
const OUTSIDE_SIGNALS: [Signal; 4] = [Signal::KILL, Signal::TERM, Signal::INT, Signal::HUP];

/// Checks copies of one hub's log, one at a time.
pub struct LogCheck {
    program: PathBuf,
    copy: PathBuf,
    min_free_bytes: u64,
}

impl LogCheck {
    /// Deletes a copy that a crash has left. `program` is `loop-hub`, which takes no messages with less than `min_free_bytes`.
    pub fn new(program: PathBuf, data_dir: &Path, min_free_bytes: u64) -> Self {
        let copy = data_dir.join(FOLDER);
        remove(&copy);
        Self { program, copy, min_free_bytes }
    }

    async fn run_reader(&self, stamp: u64) -> io::Result<bool> {
        let mut command = Command::new(&self.program);
        command.arg(ARGUMENT).arg("Sled").arg(&self.copy).arg(stamp.to_string());
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped()).kill_on_drop(true);
        let Ok(ended) = timeout(READ_WITHIN, command.spawn()?.wait_with_output()).await else {
            return Ok(false);
        };
        let ended = ended?;
        if OUTSIDE_SIGNALS.iter().any(|signal| ended.status.signal() == Some(signal.as_raw())) {
            return Err(io::Error::other(format!("the process that reads it was ended ({})", ended.status)));
        }
        if ended.status.code() == Some(FAILED.into()) {
            let said = String::from_utf8_lossy(&ended.stderr);
            return Err(io::Error::other(said.lines().last().unwrap_or_default().to_owned()));
        }
        Ok(ended.status.success())
    }
}

impl CopyReader for LogCheck {
    fn check_room(&self, log: &Path) -> io::Result<()> {
        let free = disk::free(self.copy.parent().unwrap_or(log))?;
        // The copy must not be what makes the hub refuse messages.
        let reserve = if free < self.min_free_bytes { 0 } else { self.min_free_bytes };
        let needed = bytes_in(log) + SPARE_BYTES + reserve;
        if free < needed {
            return Err(io::Error::other(format!(
                "a copy of it needs {} MiB of free disk space",
                needed >> 20
            )));
        }
        Ok(())
    }

    fn copy(&self, log: &Path) -> io::Result<Option<PathBuf>> {
        remove(&self.copy);
        DirBuilder::new().mode(0o700).create(&self.copy)?;
        match copy_folder(log, &self.copy) {
            Ok(None) => Ok(Some(self.copy.clone())),
            failed => {
                remove(&self.copy);
                failed.map(|_damage| None).map_err(|error| io::Error::other(format!("{error:#}")))
            }
        }
    }

    fn read(&self, stamp: u64) -> BoxFuture<'_, io::Result<bool>> {
        Box::pin(async move {
            let is_intact = self.run_reader(stamp).await;
            let copy = self.copy.clone();
            spawn_blocking(move || remove(&copy)).await?;
            is_intact
        })
    }
}

impl Drop for LogCheck {
    fn drop(&mut self) {
        // The hub may stop in the middle of a check.
        remove(&self.copy);
    }
}

fn remove(copy: &Path) {
    if let Some(error) = fs::remove_dir_all(copy).err().filter(|error| error.kind() != ErrorKind::NotFound) {
        tracing::warn!(%error, folder = %copy.display(), "cannot delete a copy of the Raft log");
    }
}
