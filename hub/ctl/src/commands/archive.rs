//! `hubctl archive`: switches the archive, and waits for its copies.

use std::{
    io::{Read, Write},
    path::Path,
    time::Duration,
};

use loop_admin::AdminError;
use loop_archive::{Cipher, RecoveryKey};
use loop_proto::v1::{self, ArchiveCondition, archive_request::Action};
use tokio::time::{Instant, sleep};

use super::{archive_drill::Drill, environment::Run};
use crate::{
    args::archive::ArchiveCommand,
    view::{ArchiveView, DiscardedView, DrillView, DrilledCopy, RecoveryKeyView},
};

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// One complete copy is enough. The others get so much longer, because they are mostly only a moment behind.
const OTHERS_WITHIN: Duration = Duration::from_secs(10);
const DRILL_PATIENCE: Duration = Duration::from_secs(120);
/// A new generation may replace the one that a drill is reading.
const DRILL_ATTEMPTS: usize = 3;

fn is_written(copy: &v1::ArchiveCopy) -> bool {
    matches!(
        copy.condition(),
        ArchiveCondition::Starting | ArchiveCondition::Current | ArchiveCondition::Behind
    )
}

impl<I: Read, O: Write, E: Write> Run<I, O, E> {
    pub(super) async fn archive(&mut self, command: &ArchiveCommand) -> Result<(), AdminError> {
        match command {
            ArchiveCommand::On => {
                self.print(&RecoveryKeyView::from(self.admin.archive(Action::Enable(true)).await?))
            }
            ArchiveCommand::Off { yes } => {
                if !yes {
                    self.confirm("The peers delete their copies, so a lost server can no longer be recovered from them.", "off")?;
                }
                self.print_archive(self.admin.archive(Action::Enable(false)).await?).await
            }
            ArchiveCommand::Status => self.print_archive(self.admin.archive(None).await?).await,
            ArchiveCommand::Wait { patience } => {
                let until = Instant::now() + *patience;
                let index = self.admin.archive(None).await?.written_index;
                self.wait_for_copies(index, *patience).await?;
                let verdict = self.wait_until_safe(until).await;
                self.print_archive(self.admin.archive(None).await?).await?;
                verdict
            }
            ArchiveCommand::Drill { key_file, scratch } => {
                self.drill_archive(key_file, &scratch.clone().unwrap_or_else(std::env::temp_dir)).await
            }
            ArchiveCommand::Reclaim(args) => self.reclaim(args).await,
            ArchiveCommand::Discard { yes } => {
                if !yes {
                    self.confirm("This deletes the last copies of what a recovery has lost.", "discard")?;
                }
                self.print(&DiscardedView {
                    peers: self.admin.archive(Action::Discard(true)).await?.discarded,
                })
            }
        }
    }

    async fn print_archive(&mut self, reply: v1::ArchiveReply) -> Result<(), AdminError> {
        let view = ArchiveView::new(reply, &self.admin.peers().await?);
        self.print(&view)
    }

    /// Waits until the copies have this Raft entry. It asks again while the hubs restart or elect a leader.
    async fn wait_for_copies(
        &mut self,
        index: u64,
        patience: Duration,
    ) -> Result<v1::ArchiveReply, AdminError> {
        let mut until = Instant::now() + patience;
        loop {
            match self.admin.archive(None).await {
                Ok(reply) if reply.key_id.is_empty() => {
                    return Err(AdminError::Impossible(
                        "the archive is off: `hubctl archive on` switches it on".to_owned(),
                    ));
                }
                Ok(reply) if reply.copies.iter().any(|copy| copy.verified_index >= index) => {
                    until = until.min(Instant::now() + OTHERS_WITHIN);
                    let lags = |copy: &v1::ArchiveCopy| {
                        is_written(copy) && (copy.verified_index < index || copy.lacking > 0)
                    };
                    if !reply.copies.iter().any(lags) || Instant::now() >= until {
                        return Ok(reply);
                    }
                }
                reply if Instant::now() >= until => {
                    self.print_archive(reply?).await?;
                    return Err(AdminError::Unfinished(
                        "no peer has all of the archive: `hubctl status` says why".to_owned(),
                    ));
                }
                _ => {}
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits for the hubs' verdict that a loss would cost only seconds. A current copy alone may leave out what volunteers hold.
    async fn wait_until_safe(&self, until: Instant) -> Result<(), AdminError> {
        loop {
            let failure = match self.admin.overview().await {
                Ok(overview) if overview.is_safe => return Ok(()),
                Ok(overview) => {
                    AdminError::Unfinished(format!("no peer has a complete archive. {}", overview.loss))
                }
                Err(error) => error,
            };
            if Instant::now() >= until {
                return Err(failure);
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn drill_archive(&mut self, key_file: &Path, scratch: &Path) -> Result<(), AdminError> {
        let key = RecoveryKey::read(key_file)
            .map_err(|error| AdminError::Usage(format!("{}: {error}", key_file.display())))?;
        let status = self.admin.archive(None).await?;
        if !status.key_id.is_empty() && status.key_id != key.id() {
            return Err(AdminError::Unequal(
                "this is not the server's recovery key: `hubctl archive on` prints that".to_owned(),
            ));
        }

        let (cipher, mut view) = (Cipher::new(&key), DrillView::default());
        let copies = self.wait_for_copies(status.written_index, DRILL_PATIENCE).await?.copies;
        for copy in copies.iter().filter(|copy| copy.condition() == ArchiveCondition::Current) {
            view.copies.push(self.drill_copy(copy.peer_id, &cipher, scratch).await?);
        }
        self.print(&view)?;
        view.failure().map_or(Ok(()), Err)?;
        self.wait_until_safe(Instant::now() + OTHERS_WITHIN).await
    }

    async fn drill_copy(
        &mut self,
        peer: u32,
        cipher: &Cipher,
        scratch: &Path,
    ) -> Result<DrilledCopy, AdminError> {
        if !self.json {
            writeln!(self.env.err, "rebuilding from the copy on p{peer}")?;
        }
        for _ in 0..DRILL_ATTEMPTS {
            let mark = self.admin.archive(Action::Mark(true)).await?.mark.unwrap_or_default();
            self.wait_for_copies(mark.index, DRILL_PATIENCE).await?;
            if let Some(drilled) = (Drill { admin: &self.admin, peer, cipher, mark }).run(scratch).await? {
                return Ok(drilled);
            }
        }
        Err(AdminError::Unfinished(format!("the copy on p{peer} keeps changing while it is read: try again")))
    }
}
