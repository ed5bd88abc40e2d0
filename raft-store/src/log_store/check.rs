//! Finds out whether a start would accept the files of a log that is open, and would find in them all that was acknowledged.
//!
//! The engine's caches would hide damage, so the files are opened again by name. Segments are read in place. sled locks and rewrites
//! its files, and ends the process that finds certain damage, so another process reads a copy of them.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
};

use futures::future::BoxFuture;
use tokio::sync::oneshot;

use super::{
    Engine, LogError, LogStore, Sink, SinkState,
    disk::Dir,
    engine::LogEngine,
    mark::{self, Acknowledged, Mark},
    segment,
    wal::Op,
};

/// Has another process read a copy of a log in sled. An error of its methods is no sign of damage.
pub trait CopyReader: Send + Sync {
    /// Fails if the disk has no room for a copy of the folder `log`.
    fn check_room(&self, log: &Path) -> io::Result<()>;
    /// Copies that folder, and returns the copy's path. `None` means that the disk cannot read the log.
    fn copy(&self, log: &Path) -> io::Result<Option<PathBuf>>;
    /// Returns whether [`super::salvage::read_entries`] accepts the copy with this stamp, and deletes the copy.
    fn read(&self, stamp: u64) -> BoxFuture<'_, io::Result<bool>>;
}

/// What the files must have.
#[derive(Clone, Copy)]
struct Expected {
    acknowledged: Acknowledged,
    stamp: u64,
}

/// Whether the log is written to while its files are read.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Writes {
    GoOn,
    Wait,
}

impl LogStore {
    /// Returns whether the folder, the mark and the files that are written to still have their names. This reads no entry.
    pub async fn is_in_place(&self) -> io::Result<bool> {
        let disk = self.inner.disk.clone();
        self.between_writes(move |engine, mark| {
            Ok(disk.is_in_place() && mark.is_intact(&*disk) && engine.is_in_place())
        })
        .await
    }

    /// Makes the folder, its lock and the mark again if one of them is damaged, and returns whether that was so.
    ///
    /// This comes before anything else is written into the folder. A start then refuses a log that is only half written again, and
    /// does not take it for a new one.
    pub async fn mend_folder(&self) -> io::Result<bool> {
        let disk = self.inner.disk.clone();
        let mend = move |mark: &mut Mark| {
            if disk.is_in_place() && mark.is_intact(&*disk) {
                return Ok(false);
            }
            disk.restore()?;
            mark.rewrite(&*disk).map(|()| true)
        };
        // The job itself succeeds, so that a folder which cannot be mended does not end the log.
        self.between_writes(move |_, mark| Ok(mend(mark))).await?
    }

    /// Fails if the folder takes no new file. A rotation would then end the log.
    pub async fn try_writing(&self) -> io::Result<()> {
        let disk = self.inner.disk.clone();
        self.between_writes(move |_, mark| Ok(mark.rewrite(&*disk))).await?
    }

    /// Returns whether a start would find all that was acknowledged. The log goes on after damage, so that it can be replaced.
    ///
    /// Without `copies`, the contents of a log in sled are not read.
    pub async fn is_intact(&self, copies: Option<&Arc<dyn CopyReader>>) -> io::Result<bool> {
        if !self.between_writes(|engine, _| Ok(engine.is_in_place())).await? {
            return Ok(false);
        }
        // Files that change while they are read can seem damaged. Writes have to wait only for the second opinion.
        Ok(self.read_files(copies, Writes::GoOn).await? || self.read_files(copies, Writes::Wait).await?)
    }

    async fn read_files(&self, copies: Option<&Arc<dyn CopyReader>>, writes: Writes) -> io::Result<bool> {
        match (self.inner.engine, copies) {
            (Engine::Segment, _) => {
                let disk = self.inner.disk.clone();
                self.with_files(writes, move |expected| are_segments_intact(&*disk, expected)).await
            }
            (Engine::Sled, Some(copies)) => self.read_copy(copies, writes).await,
            (Engine::Sled, None) => Ok(true),
        }
    }

    async fn read_copy(&self, copies: &Arc<dyn CopyReader>, writes: Writes) -> io::Result<bool> {
        // On a full disk, even the stamp would end the log.
        let copier = copies.clone();
        let dir = self.inner.dir.clone();
        self.work().run(move || copier.check_room(&dir)).await??;

        let copier = copies.clone();
        let dir = self.inner.dir.clone();
        let make_copy = move |expected: Expected| -> io::Result<Option<u64>> {
            let Some(copy) = copier.copy(&dir)? else { return Ok(None) };
            // The copied mark may be newer than the copied entries.
            fs::write(copy.join(mark::NAME), mark::encode(expected.acknowledged))?;
            Ok(Some(expected.stamp))
        };
        match self.with_files(writes, make_copy).await?? {
            Some(stamp) => copies.read(stamp).await,
            None => Ok(false),
        }
    }

    /// Stamps the files, and has `read` read them.
    async fn with_files<T: Send + 'static>(
        &self,
        writes: Writes,
        read: impl FnOnce(Expected) -> T + Send + 'static,
    ) -> io::Result<T> {
        if writes == Writes::Wait {
            return self.between_writes(move |engine, mark| stamp(engine, mark).map(read)).await;
        }
        let expected = self.between_writes(|engine, mark| stamp(engine, mark)).await?;
        self.work().run(move || read(expected)).await
    }

    /// Runs a job where the log is written, so that no write falls into it. An error of the job ends the log.
    async fn between_writes<T: Send + 'static>(
        &self,
        job: impl FnOnce(&mut dyn LogEngine, &mut Mark) -> Result<T, LogError> + Send + 'static,
    ) -> io::Result<T> {
        let (sender, outcome) = oneshot::channel();
        let op = Op::Run(Box::new(move |engine, mark| {
            // Whoever has asked may have given up.
            let _ = sender.send(job(engine, mark)?);
            Ok(())
        }));
        self.submit(|_| Ok(op))?;
        outcome.await.map_err(|_| io::Error::other("the Raft log has stopped"))
    }

    fn work(&self) -> Sink {
        match self.inner.sink {
            SinkState::Thread { .. } => Sink::Thread,
            SinkState::Inline(_) | SinkState::Task(_) => Sink::Inline,
        }
    }
}

fn stamp(engine: &mut dyn LogEngine, mark: &Mark) -> Result<Expected, LogError> {
    Ok(Expected { acknowledged: mark.acknowledged(), stamp: engine.stamp()? })
}

fn are_segments_intact(disk: &dyn Dir, expected: Expected) -> bool {
    segment::check(disk).is_ok_and(|found| {
        let has = Acknowledged { next: found.next, vote: found.meta.vote };
        found.stamp >= expected.stamp && mark::lacks(has, expected.acknowledged).is_none()
    })
}
