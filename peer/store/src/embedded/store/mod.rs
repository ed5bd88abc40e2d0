//! AtomJump's tables in SQLite: one writer, any number of readers, the cursor in the same transaction as the rows.
//!
//! Owns the files and what is durable. Never knows what a row means, nor which rows are in memory.

mod aside;
mod bulk_load;
mod change;
mod changes;
mod disk;
mod error;
mod facts;
mod files;
mod forum_size;
mod free_pages;
mod gathering;
mod index_damage;
mod joining;
mod name_index;
mod pages;
mod passwords;
mod readers;
mod rewrite;
mod rows;
mod salvage;
mod schema;
mod search_index;
mod search_tables;
mod snapshot;
mod undo;
mod upgrade;
mod vanished;
mod verification;
mod wholeness;
mod writeback;
mod writer;

use std::{
    fs::{self, File},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use loop_proto::{breakage::Bug, ids::ForumId, v1};
use parking_lot::Mutex;
use rusqlite::Connection;
use tokio::sync::watch;

use crate::{BackendError, ForumPage, Joining};
use bulk_load::DeferredIndexes;
use error::failed;
use files::{DATABASE, WAL, WAL_INDEX};
use readers::Readers;
use vanished::Inodes;
use writer::{Alarm, Writer};

pub use aside::{is_other_database, remove_set_aside, set_aside, was_any_set_aside};
pub use change::{Change, Touched};
pub use facts::{changes_of, read_facts};
pub use joining::StagedFacts;
pub use name_index::HolderQuery;
pub use passwords::note_for;
pub use rows::access_word;
pub use salvage::{Rebuild, Salvage};
pub use snapshot::{Scratch, Snapshot};
pub use wholeness::{Wholeness, is_format_1, is_in_use, look_over};
pub use writer::WriteMode;

/// The database of one peer.
pub struct Store {
    dir: PathBuf,
    writer: Writer,
    mode: WriteMode,
    readers: Arc<Readers>,
    /// Held while the folder is ours.
    lock: Mutex<Option<File>>,
    /// The record through which this process has last scrubbed the database. Locked during a rewrite.
    rewritten_at: Mutex<Option<u64>>,
    /// These are the files that the writer has open.
    inodes: Mutex<Inodes>,
}

impl Store {
    /// Opens or creates the database in `dir`. Refuses a folder another process uses, and one from a newer version.
    pub fn open(dir: &Path, mode: WriteMode) -> Result<Self, BackendError> {
        let fatal = |error: std::io::Error| files::refused(dir, &error);
        files::make_folder(dir).map_err(fatal)?;
        let lock = files::lock(dir)?;
        // First, because what was left may have filled the disk.
        snapshot::sweep(dir).map_err(fatal)?;
        // SQLite gives the files it makes beside this one the same rights.
        files::open_private(&dir.join(DATABASE)).map_err(fatal)?;
        let mut connection = writer::connect(&dir.join(DATABASE), mode)?;
        upgrade::on_open(&mut connection);
        let cursor = rows::cursor(&connection).map_err(failed)?;
        let writer = Writer::start(connection, cursor, mode)?;
        let (readers, lock) = (Arc::new(Readers::new(dir.join(DATABASE))), Mutex::new(Some(lock)));
        let inodes = Mutex::new(Inodes::of(dir).map_err(fatal)?);
        Ok(Self { dir: dir.to_owned(), inodes, writer, mode, readers, lock, rewritten_at: Mutex::default() })
    }

    /// Queues rows and the cursor, in order. Waits only while the queue is full.
    pub fn write(&self, changes: Vec<Change>, through: u64) -> Result<(), BackendError> {
        self.writer.write(changes, through)
    }

    /// Lets the writer gather larger transactions while it is busy. The cursor on disk then lags by up to [`ANCHOR_LAG_RECORDS`].
    ///
    /// [`ANCHOR_LAG_RECORDS`]: loop_proto::limits::ANCHOR_LAG_RECORDS
    pub fn allow_gathering(&self) {
        self.writer.allow_gathering();
    }

    /// Writes what is queued, where no thread does it.
    pub fn commit_queued(&self) -> Result<(), BackendError> {
        self.writer.commit_queued()
    }

    /// The last record on disk.
    pub fn durable(&self) -> u64 {
        *self.writer.durable().borrow()
    }

    /// Follows [`Self::durable`].
    pub fn durable_changed(&self) -> watch::Receiver<u64> {
        self.writer.durable()
    }

    /// Waits until the record is on disk. It must have been queued.
    pub fn wait_durable(&self, record: u64) -> Result<(), BackendError> {
        self.writer.wait(record)
    }

    /// Waits until everything queued so far is on disk.
    pub fn flush(&self) -> Result<(), BackendError> {
        self.writer.run(|_| Ok(()))
    }

    /// Whether the disk is full, and little more can wait for it.
    pub fn is_saturated(&self) -> bool {
        self.writer.is_saturated()
    }

    /// Fails once the writer has, or damage was found.
    pub fn check(&self) -> Result<(), BackendError> {
        self.writer.check()
    }

    /// Treats a database as damaged if it or its log was deleted or replaced. Returns `Unavailable` until its rows are saved.
    pub fn check_disk(&self) -> Result<(), BackendError> {
        // A rewrite replaces the file on purpose.
        let Some(_no_rewrite) = self.rewritten_at.try_lock() else { return Ok(()) };
        let Ok(found) = Inodes::of(&self.dir) else { return Ok(()) };
        if found.are_still(*self.inodes.lock()) {
            *self.inodes.lock() = found;
            self.renew_lock();
            return Ok(());
        }
        let dir = self.dir.clone();
        let give_up = move |connection: &mut Connection| Ok(vanished::give_up(connection, &dir));
        let damage = self.writer.run_alone(give_up, &|| {})?;
        self.noticed(Err(damage))
    }

    /// Locks the folder again if the lock's file was deleted, because a second process could start in it.
    fn renew_lock(&self) {
        if let Some(held) = &mut *self.lock.lock()
            && held.metadata().is_ok_and(|meta| meta.nlink() == 0)
            && let Ok(new) = files::lock(&self.dir)
        {
            *held = new;
        }
    }

    /// Reads the whole database by a new connection, for about `within` at most. Returns whether only the search index was damaged.
    pub fn verify(&self, within: Duration) -> Result<bool, BackendError> {
        let oldest = self.durable();
        let opened = {
            let _no_rewrite = self.rewritten_at.lock();
            verification::open(&self.dir)
        };
        let read = opened.and_then(|connection| verification::read_all(connection, &self.dir, within));
        let (damage, may_be_index) = match read {
            Ok(cursor) if (oldest..=self.writer.queued_through()).contains(&cursor) => {
                return self.writer.run_alone(verification::empty_log, &|| {}).map(|()| false);
            }
            Ok(cursor) => (format!("the database has the wrong cursor {cursor}"), false),
            Err(BackendError::Damaged(damage)) => (damage, true),
            Err(error) => return Err(error),
        };

        let dir = self.dir.clone();
        let repair = move |connection: &mut Connection| {
            let is_repaired = may_be_index
                && index_damage::discard(connection).is_ok()
                && verification::open(&dir).and_then(|new| verification::read_all(new, &dir, within)).is_ok();
            if is_repaired { Ok(true) } else { Err(verification::give_up(connection, &dir, damage)) }
        };
        self.writer.run_alone(repair, &|| {}).map_err(|error| match error {
            BackendError::Unavailable(why) => {
                BackendError::Fatal(format!("the database is damaged, and its rows cannot be saved: {why}"))
            }
            other => other,
        })
    }

    /// Passes on what came of reading. Damage that it tells of ends all use of the database.
    pub fn noticed<T>(&self, read: Result<T, BackendError>) -> Result<T, BackendError> {
        read.inspect_err(|error| self.writer.alarm().hear(error))
    }

    /// A forum's row, subscriptions and newest messages.
    pub fn load_forum(&self, forum: u32, messages: usize) -> Result<loop_atomjump::Rows, BackendError> {
        self.read(|connection| rows::load_forum(connection, forum, messages))
    }

    /// One message of a forum.
    pub fn message(&self, forum: u32, id: u32) -> Result<Option<v1::MessageStored>, BackendError> {
        self.read(|connection| rows::message(connection, forum, id))
    }

    /// Shows active messages older than `before`, newest first, at most `limit`, while `visit` says so.
    pub fn older(
        &self,
        forum: u32,
        before: (u64, u32),
        limit: usize,
        visit: &mut dyn FnMut(v1::MessageStored) -> bool,
    ) -> Result<(), BackendError> {
        self.read(|connection| rows::older(connection, (forum, before), limit, visit))
    }

    /// The same, and returns a page with the forum's row and its subscriptions.
    pub fn head_and_older(
        &self,
        forum: u32,
        before: (u64, u32),
        limit: usize,
        visit: &mut dyn FnMut(v1::MessageStored) -> bool,
    ) -> Result<ForumPage, BackendError> {
        self.noticed(self.read_at_once(|connection| {
            rows::older(connection, (forum, before), limit, visit)?;
            let subscriptions = rows::subscriptions(connection, forum)?;
            Ok(ForumPage { forum: rows::forum(connection, forum)?, subscriptions, ..ForumPage::default() })
        }))
    }

    /// As [`Self::older`], without messages that the search index rules out for these normalised words.
    pub fn candidates(
        &self,
        place: (u32, (u64, u32)),
        words: &str,
        limit: usize,
        visit: &mut dyn FnMut(v1::MessageStored) -> bool,
    ) -> Result<(), BackendError> {
        // A second attempt goes on below what the first one has shown.
        let ((forum, mut before), mut left) = (place, limit);
        self.read_index(|connection| {
            search_index::candidates(connection, (forum, before), words, left, &mut |row| {
                (before, left) = ((row.shouted_at_s, row.id), left - 1);
                visit(row)
            })
        })
    }

    /// Compares the search index with a forum's messages. Returns whether it was damaged, and is built anew.
    pub fn repair_index(&self, forum: u32) -> Result<bool, BackendError> {
        match self.read_at_once(|connection| index_damage::agrees(connection, forum)) {
            Ok(true) => Ok(false),
            Err(error) if !index_damage::may_explain(&error) => Err(error),
            _ => self.writer.run_alone(index_damage::discard, &|| {}).map(|()| true),
        }
    }

    /// Shows active messages of higher ids than `after`, the lowest first, at most `limit`, while `visit` says so.
    pub fn above(
        &self,
        forum: u32,
        after: u32,
        limit: usize,
        visit: &mut dyn FnMut(v1::MessageStored) -> bool,
    ) -> Result<(), BackendError> {
        self.read(|connection| rows::above(connection, (forum, after), limit, visit))
    }

    /// Returns at least the first ten authors of each spelling of the wanted names. `None`: they are too many.
    pub fn holders(&self, query: &HolderQuery<'_>) -> Result<Option<Vec<v1::NameHolder>>, BackendError> {
        let found = self.noticed(self.read_at_once(|connection| {
            name_index::exists(connection)?.then(|| name_index::holders(connection, query)).transpose()
        }));
        found?.ok_or(error::NO_ROOM)
    }

    /// A user.
    pub fn user(&self, id: u32) -> Result<Option<v1::UserStored>, BackendError> {
        self.read(|connection| rows::user(connection, id))
    }

    /// Forums that are not held any more and whose rows stay.
    pub fn kept(&self) -> Result<Vec<ForumId>, BackendError> {
        self.read(joining::kept)
    }

    /// The forums on their way here, as of the cursor on disk.
    pub fn joining(&self) -> Result<Vec<Joining>, BackendError> {
        self.read(joining::list)
    }

    /// What was staged for an invitation after a record, oldest first, as much as one transaction should take.
    pub fn staged_after(
        &self,
        (forum, invitation): (u32, u64),
        record: u64,
    ) -> Result<Vec<StagedFacts>, BackendError> {
        self.read(|connection| joining::staged_after(connection, (forum, invitation), record))
    }

    /// The forum a message of this id is in.
    pub fn forum_of_message(&self, id: u32) -> Result<Option<u32>, BackendError> {
        self.read(|connection| rows::forum_of_message(connection, id))
    }

    /// Every forum with rows or an open invitation, apart from those whose rows are going.
    pub fn forums(&self) -> Result<Vec<ForumId>, BackendError> {
        self.read(joining::forums)
    }

    /// Everything that is on disk now, unchanged for as long as it is looked at.
    pub fn snapshot(&self) -> Result<Snapshot, BackendError> {
        let _no_rewrite = self.rewritten_at.lock();
        let snapshot = readers::open(&self.dir.join(DATABASE)).and_then(Snapshot::begin);
        self.noticed(snapshot.map_err(|error| vanished::read_failed(&self.dir, error)))
    }

    /// Hands `look` what is on disk once everything queued so far is there, and nothing later. Not waited for; `look`
    /// does not hold up the writing, unless nothing may run beside it.
    pub fn look_after_queued(
        &self,
        look: impl FnOnce(Snapshot) -> Result<(), BackendError> + Send + 'static,
    ) -> Result<(), BackendError> {
        let dir = self.dir.clone();
        let (mode, alarm) = (self.mode, self.writer.alarm());
        self.writer.queue_job(Box::new(move |_| {
            // The snapshot is of this moment; what is written from here on is not in it.
            let snapshot = readers::open(&dir.join(DATABASE)).and_then(Snapshot::begin);
            let snapshot = snapshot.map_err(|error| vanished::read_failed(&dir, error))?;
            let look = move || look_at(snapshot, look, &alarm);
            match mode {
                WriteMode::WhenTold => look(),
                WriteMode::Thread => {
                    let thread = std::thread::Builder::new().name("store-look".to_owned());
                    // Whoever waits for what `look` finds learns of it by its absence.
                    if let Err(error) = thread.spawn(look) {
                        tracing::warn!(%error, "no thread to read the database with");
                    }
                }
            }
            Ok(())
        }))
    }

    /// Writes rows of a checkpoint over those that are there, or deletes some that it lacks.
    /// False: not for this invitation, nothing was written.
    pub fn install_rows(&self, forum: u32, invitation: u64, rows: Vec<Change>) -> Result<bool, BackendError> {
        self.writer.run(move |connection| {
            let awaited = awaits(connection, forum, invitation).map_err(failed)?;
            for row in rows.iter().filter(|_| awaited) {
                rows::write(connection, row).map_err(failed)?;
            }
            Ok(awaited)
        })
    }

    /// Writes what was staged through a record on top of the checkpoint. If nothing later is staged, the checkpoint of
    /// `cursor` is in place with it. Whether it is; `None`: not for this invitation, nothing was written.
    pub fn install_staged(
        &self,
        (forum, invitation): (u32, u64),
        cursor: u64,
        (through, changes): (u64, Vec<Change>),
    ) -> Result<Option<bool>, BackendError> {
        let write = move |connection: &Connection| {
            if !awaits(connection, forum, invitation)? {
                return Ok(None);
            }
            let drops = Bug::StagedFactsDropped.is_on();
            let staged = changes.iter().filter(|_| !drops);
            staged.into_iter().try_for_each(|change| rows::write(connection, change))?;
            let more = joining::has_staged_after(connection, (forum, invitation), through)?;
            if !more {
                joining::set_installed(connection, forum, cursor)?;
            }
            Ok(Some(!more))
        };
        self.writer.run(move |connection| write(connection).map_err(failed))
    }

    /// Makes the rows `walk` comes by those of `forums`, all in one transaction. `tick` is called now and then meanwhile.
    pub fn replace_forums(
        &self,
        forums: Vec<u32>,
        walk: impl FnOnce(&mut dyn FnMut(Change) -> Result<(), BackendError>) -> Result<(), BackendError>
        + Send
        + 'static,
        tick: &dyn Fn(),
    ) -> Result<(), BackendError> {
        let work = move |connection: &Connection| {
            for forum in forums {
                joining::keep_rows(connection, forum).map_err(failed)?;
                while joining::delete_some(connection, forum).map_err(failed)? > 0 {}
            }
            // The new messages may have the ids of those that are left of a dropped forum.
            while joining::discard_some(connection).map_err(failed)? {}
            let indexes = DeferredIndexes::defer(connection).map_err(failed)?;
            walk(&mut |row| rows::add(connection, &row).map(drop).map_err(failed))?;
            indexes.build(connection).map_err(failed)
        };
        self.writer.run_watched(work, tick)
    }

    /// A database of its own beside this one, with the same tables, gone when it is dropped.
    pub fn scratch(&self, name: &str) -> Result<Scratch, BackendError> {
        Scratch::create(&self.dir, name)
    }

    /// The path of a folder for temporary files. If it is left behind, the next start removes it.
    pub fn scratch_folder(&self, name: &str) -> PathBuf {
        self.dir.join(format!("{name}{}", snapshot::SCRATCH))
    }

    /// Rewrites the database, so that no file has a byte of what was deleted up to `through`. Writes wait meanwhile.
    ///
    /// `secure_delete` would not do: it misses what earlier releases have deleted, and the copies that SQLite leaves when it moves rows.
    pub fn scrub(&self, through: u64) -> Result<(), BackendError> {
        self.check_disk()?;
        let mut rewritten_at = self.rewritten_at.lock();
        if *rewritten_at < Some(through) {
            let (dir, readers, mode) = (self.dir.clone(), Arc::clone(&self.readers), self.mode);
            let work = move |connection: &mut Connection| {
                if joining::has_discards(connection).map_err(failed)? {
                    return Err(BackendError::Unavailable("rows are still being deleted"));
                }
                let clean_through = undo::forget_through(connection, through).map_err(failed)?;
                let rewrite = |connection: &mut Connection| {
                    search_index::purge(connection).map_err(failed)?;
                    rewrite::rewrite(connection, &dir, &readers, mode)
                };
                match rewrite(connection) {
                    Err(BackendError::Damaged(_)) => {
                        index_damage::discard(connection).and_then(|()| rewrite(connection))?
                    }
                    rewritten => rewritten?,
                }
                Ok(clean_through)
            };
            let rewritten = self.writer.run_alone(work, &|| {});
            if let Some(inodes) = Inodes::of(&self.dir).ok().filter(|inodes| inodes.has_database()) {
                *self.inodes.lock() = inodes;
            }
            *rewritten_at = Some(rewritten?);
        }
        Ok(())
    }

    /// About how many bytes a forum takes.
    pub fn forum_bytes(&self, forum: u32) -> Result<u64, BackendError> {
        self.read(|connection| forum_size::estimate(connection, forum))
    }

    /// How many bytes the earlier forms of messages may take.
    pub fn undo_room(&self) -> u64 {
        self.writer.slack().clamp(undo::BYTES_MIN, undo::BYTES_MAX)
    }

    /// Keeps the log and the free pages to about so many bytes each.
    pub fn limit_slack(&self, bytes: u64) {
        self.writer.set_slack(bytes);
        let size = |name: &str| fs::metadata(self.dir.join(name)).map_or(0, |meta| meta.len());
        if size(WAL).max(size(DATABASE).saturating_sub(self.writer.used_bytes())) > bytes {
            // Wakes the writer, which a reader may have kept from shrinking them. The next write reports a failure.
            let _ = self.writer.queue_job(Box::new(|_| Ok(())));
        }
    }

    /// Bytes of the database's files, without free pages: new rows fill those first.
    pub fn disk_bytes(&self) -> u64 {
        let size = |name: &str| fs::metadata(self.dir.join(name)).map_or(0, |meta| meta.len());
        size(DATABASE).min(self.writer.used_bytes()) + size(WAL) + size(WAL_INDEX)
    }

    /// Writes what is queued, stops the writer and leaves the folder. Dropping without this loses what is queued, never a part of it.
    pub fn close(&self) {
        // The last connection folds the log into the database, which a reader cannot.
        self.readers.close_idle();
        self.writer.close();
        drop(self.lock.lock().take());
    }

    /// Reads with the search index. If that fails, the index is given up, and the database only if it fails again.
    fn read_index<T>(
        &self,
        mut query: impl FnMut(&Connection) -> rusqlite::Result<T>,
    ) -> Result<T, BackendError> {
        match self.read_at_once(&mut query) {
            Err(error) if index_damage::may_explain(&error) => {
                self.writer.run_alone(index_damage::discard, &|| {})?;
                self.noticed(self.read_at_once(query))
            }
            read => read,
        }
    }

    /// Reads in one transaction, so that an index cannot go between two statements, and the files are locked only once.
    fn read_at_once<T>(
        &self,
        query: impl FnOnce(&Connection) -> rusqlite::Result<T>,
    ) -> Result<T, BackendError> {
        self.readers
            .read(|connection| query(&*connection.unchecked_transaction()?))
            .map_err(|error| vanished::read_failed(&self.dir, error))
    }

    fn read<T>(&self, query: impl FnOnce(&Connection) -> rusqlite::Result<T>) -> Result<T, BackendError> {
        self.noticed(self.readers.read(query).map_err(|error| vanished::read_failed(&self.dir, error)))
    }
}

fn look_at(snapshot: Snapshot, look: impl FnOnce(Snapshot) -> Result<(), BackendError>, alarm: &Alarm) {
    if let Err(error) = look(snapshot) {
        tracing::error!(%error, "rows that were to be looked at cannot be read");
        alarm.hear(&error);
    }
}

/// Whether the forum still waits for a checkpoint, and for one of this invitation.
fn awaits(connection: &Connection, forum: u32, invitation: u64) -> rusqlite::Result<bool> {
    let open = joining::open(connection, forum)?;
    Ok(open == Some((invitation, None)))
}

#[cfg(test)]
mod tests;
