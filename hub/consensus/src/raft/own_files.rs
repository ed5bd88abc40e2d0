//! Checks the hub's snapshot and log while it runs, and writes them again if they are damaged.
//!
//! A running hub has its state in memory, and does not read these files. Without a check, their damage would show only at the next start,
//! when the state in memory is gone.

use std::time::Duration;

use futures::future::BoxFuture;
use loop_proto::problems::{Action, Urgency};
use tokio::time::sleep;

use super::{HubRaftNode, Scrubber};
use crate::{
    duties::{self, Duty, Failure, RunsOn, Work},
    log::AgreedLog,
};

/// `hubctl check` and an orderly stop also ask for a pass.
pub const OWN_FILES: Duty = Duty {
    name: "hub-files",
    about: "checks the hub's own snapshot and log",
    runs_on: RunsOn::EveryHub,
    every: Duration::from_secs(3600),
    patience: Duration::from_secs(3600),
    remedy: Action::CheckHubs,
};

/// Damage that could not be repaired is tried again this soon, because a crash meanwhile would cost the state.
const RETRY_AFTER: Duration = Duration::from_secs(10);
/// Raft writes a snapshot in the background. The files are read again after pauses that double, for about a minute in all.
const READS_MAX: u32 = 9;
const FIRST_PAUSE: Duration = Duration::from_millis(100);

/// A file, or a set of files, that the hub needs at its next start.
#[derive(Clone, Copy, PartialEq, Eq)]
enum File {
    Snapshot,
    Log,
}

impl File {
    const fn name(self) -> &'static str {
        match self {
            Self::Snapshot => "snapshot",
            Self::Log => "Raft log",
        }
    }
}

struct Check<'a> {
    scrubber: &'a Scrubber,
    raft: &'a HubRaftNode,
    log: &'a AgreedLog,
    has_failed: bool,
}

impl Scrubber {
    /// Checks the files for as long as the hub runs.
    #[doc(hidden)]
    pub async fn check_files(self, raft: HubRaftNode, log: AgreedLog) {
        let new_check = || Check { scrubber: &self, raft: &raft, log: &log, has_failed: false };
        duties::run(&OWN_FILES, &log, &raft, &|| Box::new(new_check())).await;
    }
}

impl Work for Check<'_> {
    fn pass(&mut self) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(async {
            let outcome = self.check_and_repair().await;
            self.has_failed = outcome.is_err();
            outcome
        })
    }

    fn pause(&self) -> Option<Duration> {
        // A tick of the wall clock would have all hubs read their disks at once.
        Some(if self.has_failed { RETRY_AFTER } else { OWN_FILES.every })
    }
}

impl Check<'_> {
    async fn check_and_repair(&self) -> Result<(), Failure> {
        for file in [File::Snapshot, File::Log] {
            if self.is_intact(file).await {
                continue;
            }
            let name = file.name();
            let unrepaired = |why: &str| {
                let sentence = format!(
                    "the hub's {name} is damaged or cannot be read, so the hub could not start from it: {why}. Do not stop the hub: run \
                     `hubctl backup DIR`, and check its disk"
                );
                Failure::alarm(Urgency::Urgent, sentence)
            };
            // The repair can take long, or wait for a leader.
            self.log.duties().report(&OWN_FILES, Err(unrepaired("it is being written again")));
            self.repair(file).await.map_err(|why| unrepaired(&why))?;

            tracing::error!(
                file = name,
                "a file of this hub was damaged, and has been written again from memory: check the disk"
            );
            self.log
                .duties()
                .note_finding(&OWN_FILES, format!("the {name} was damaged, and has been written again"));
        }
        Ok(())
    }

    async fn repair(&self, file: File) -> Result<(), String> {
        // Raft stops the hub if it cannot write, and then the state in memory would be lost too.
        if !self.log.has_disk_space() {
            return Err("its disk has no room for a new one".to_owned());
        }
        self.scrubber
            .snapshot
            .try_writing()
            .await
            .map_err(|error| format!("its folder takes no new file ({error})"))?;

        if file == File::Log {
            self.scrubber.renew_files(self.raft, self.log).await?;
        }
        for read in 0..READS_MAX {
            if file == File::Snapshot {
                // This needs no leader. Raft ignores the request while it builds an earlier snapshot, so it is repeated.
                self.scrubber.ask_for_snapshot(self.raft).await.ok_or("Raft has stopped")?;
            }
            sleep(FIRST_PAUSE * (1 << read)).await;
            if self.is_intact(file).await {
                return Ok(());
            }
        }
        Err("the new one is not intact either".to_owned())
    }

    /// The errors are dropped, because they advise replacing the hub, which is not needed while it runs.
    async fn is_intact(&self, file: File) -> bool {
        match (file, self.scrubber.log_store.upgrade()) {
            (File::Snapshot, _) => self.scrubber.snapshot.verify().await.is_ok(),
            (File::Log, Some(log_store)) => log_store.verify().await.is_ok(),
            (File::Log, None) => true,
        }
    }
}
