//! Checks the hub's snapshot and log while it runs, and writes them again if they are damaged.
//!
//! A running hub has its state in memory, and does not read these files. Without a check, their damage would show only at the next start,
//! when the state in memory is gone. The hub's program runs the duty, because it has more files to check.

use std::{io, sync::Arc, time::Duration};

use loop_proto::{backoff::Backoff, problems::Action};
use loop_raft_store::log_store::{LogStore, check::CopyReader};
use tokio::time::sleep;

use super::{HubRaftNode, Scrubber};
use crate::{
    duties::{Duty, RunsOn},
    log::AgreedLog,
};

/// `hubctl check` and an orderly stop also ask for a pass.
pub const OWN_FILES: Duty = Duty {
    name: "hub-files",
    about: "checks the files that the hub needs to start again",
    runs_on: RunsOn::EveryHub,
    every: Duration::from_secs(3600),
    patience: Duration::from_secs(3600),
    remedy: Action::CheckHubs,
};

/// Raft writes a snapshot in the background. The file is read again after pauses that double, for about a minute in all.
const READS_MAX: u32 = 9;
const PAUSES: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(30));

/// The snapshot and the log of a running hub.
pub struct RaftFiles {
    /// This has the files, and can replace them.
    pub scrubber: Scrubber,
    /// Raft writes the new snapshot.
    pub raft: HubRaftNode,
    /// This knows whether the disk has room.
    pub log: AgreedLog,
    /// This reads a log in sled. A hub that is not a program of its own has none.
    pub copies: Option<Arc<dyn CopyReader>>,
}

impl RaftFiles {
    /// Returns whether one of the files or folders has been deleted or moved. This is cheap, because it reads neither entries nor state.
    pub async fn is_any_missing(&self) -> io::Result<bool> {
        Ok(!self.log_store()?.is_in_place().await? || !self.scrubber.snapshot.is_in_place().await?)
    }

    /// Makes the log's folder again, with its lock and its mark, if one of them is damaged. Returns whether that was so.
    pub async fn mend_log_folder(&self) -> io::Result<bool> {
        self.log_store()?.mend_folder().await
    }

    /// Does the same for the snapshot's folder.
    pub async fn mend_snapshot_folder(&self) -> io::Result<bool> {
        self.scrubber.snapshot.mend_folder().await
    }

    /// Returns whether a start would accept the snapshot.
    pub async fn is_snapshot_intact(&self) -> bool {
        // The error is dropped, because it advises replacing the hub, which is not needed while it runs.
        self.scrubber.snapshot.verify().await.is_ok()
    }

    /// Returns whether a start would find in the log all that was acknowledged. An error means that this is not known.
    pub async fn is_log_intact(&self) -> io::Result<bool> {
        self.log_store()?.is_intact(self.copies.as_ref()).await
    }

    /// Writes a new snapshot. This needs no leader.
    pub async fn rewrite_snapshot(&self) -> io::Result<()> {
        self.try_writing().await?;
        for read in 1..=READS_MAX {
            // Raft ignores the request while it builds an earlier snapshot, so it is repeated.
            self.scrubber.ask_for_snapshot(&self.raft).await.ok_or_else(stopped)?;
            sleep(PAUSES.after(read)).await;
            if self.is_snapshot_intact().await {
                return Ok(());
            }
        }
        Err(not_intact())
    }

    /// Replaces the log's entries by a new snapshot, and begins new files. The old ones stay until the new ones have everything,
    /// including the vote, so a crash meanwhile loses nothing that the damage has left. The snapshot must be intact.
    pub async fn rewrite_log(&self) -> io::Result<()> {
        self.try_writing().await?;
        self.log_store()?.try_writing().await.map_err(takes_no_file)?;
        self.scrubber.renew_files(&self.raft, &self.log).await.map_err(io::Error::other)?;
        if self.is_log_intact().await? { Ok(()) } else { Err(not_intact()) }
    }

    /// Raft stops the hub if it cannot write, and then the state in memory would be lost too.
    async fn try_writing(&self) -> io::Result<()> {
        if !self.log.has_disk_space() {
            return Err(io::Error::other("its disk has no room for a new one"));
        }
        self.scrubber.snapshot.try_writing().await.map_err(takes_no_file)
    }

    fn log_store(&self) -> io::Result<LogStore> {
        self.scrubber.log_store.upgrade().ok_or_else(stopped)
    }
}

fn stopped() -> io::Error {
    io::Error::other("Raft has stopped")
}

fn not_intact() -> io::Error {
    io::Error::other("the new one is not intact either")
}

fn takes_no_file(error: io::Error) -> io::Error {
    io::Error::other(format!("its folder takes no new file ({error})"))
}
