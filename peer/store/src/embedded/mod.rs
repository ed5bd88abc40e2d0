//! The backend that needs nothing installed: AtomJump's endpoints in Rust over AtomJump's tables in SQLite.
//!
//! Owns which rows are in memory and in what order memory, queue and disk learn of a record. The endpoints are pure
//! functions over a view of this; they never write. Never knows hubs, epochs or cursors of others.

mod checkpoint;
mod directory;
mod forums;
mod joining;
mod names;
mod page;
mod recent;
mod record;
mod store;
mod unwritten;

use std::path::{Path, PathBuf};

use loop_atomjump::{
    Call, ForumWindow, Session, WriteView, execute, execute_refused, find::Sought, message_of,
};
use loop_proto::{
    ids::{ForumId, MessageId, TaskId},
    v1::{self, fact::Kind},
};
use parking_lot::Mutex;
use tokio::sync::{oneshot, watch};

use super::{
    AppliedRecord, Backend, BackendError, Digest, Executed, ForumPage, InstallError, Joining, Names,
    Progress, Scope, Work,
};
pub use checkpoint::NO_ROOM;
pub use checkpoint::{
    ForHubs, ImportFailure, ImportOptions, ImportOutcome, ImportReport, Imported, LeftOut, People,
    TextEncoding, UnknownEncoding, WatchImport, decrypt_checkpoint, decrypt_checkpoint_file, read_checkpoint,
    read_checkpoint_with_users, read_directory,
};
pub use checkpoint::{export_rows, set_checkpoint_lock};
use directory::Directory;
use forums::{ForumView, Forums};
use joining::JoiningForums;
pub use record::Decoded;
use record::Disposition;
pub use store::access_word;
pub use store::is_other_database;
use store::{Change, Store};
pub use store::{
    Rebuild, Salvage, Wholeness, WriteMode, is_format_1, is_in_use, look_over, remove_set_aside, set_aside,
    was_any_set_aside,
};
use unwritten::Overlay;

/// What a message of the usual length takes in a window.
const ROW_BYTES: u64 = 1000;

/// How an [`EmbeddedBackend`] works.
#[derive(Clone, Debug)]
pub struct EmbeddedConfig {
    /// Folder of the database; made if missing.
    pub dir: PathBuf,
    /// Newest messages kept in memory of a forum whose tasks are executed here; at least 1.
    pub window_messages: usize,
    /// Forums kept in memory; at least 1. Those with executions under way come on top.
    pub resident_forums_max: usize,
    /// Who writes to the database; anything but a thread is for simulations.
    pub writes: WriteMode,
}

impl EmbeddedConfig {
    /// The usual sizes: about 3 MB for each forum whose window is full.
    pub fn new(dir: impl Into<PathBuf>) -> Self {
        Self { dir: dir.into(), window_messages: 1000, resident_forums_max: 128, writes: WriteMode::Thread }
    }

    /// The same with no more forums in memory than usually fit into so many bytes.
    pub fn within(self, bytes: u64) -> Self {
        let forums = usize::try_from(bytes / ROW_BYTES).unwrap_or(usize::MAX) / self.window_messages.max(1);
        Self { resident_forums_max: forums.min(self.resident_forums_max), ..self }
    }
}

/// The result of a task, and the rows that it started from.
pub struct Draft {
    /// What it changes.
    pub executed: Executed,
    /// The forum's row.
    pub forum: Option<v1::ForumStored>,
    /// The message it changes, as it was; `None`: a new one, or none at all.
    pub before: Option<v1::MessageStored>,
}

/// AtomJump over SQLite.
pub struct EmbeddedBackend {
    store: Store,
    forums: Forums,
    directory: Directory,
    /// Held while records are applied, so that queue and memory take them in the same order.
    applying: Mutex<JoiningForums>,
    /// The recovery whose lost changes are undone when a directory is installed.
    recovery: Mutex<Option<v1::Recovery>>,
}

impl EmbeddedBackend {
    /// Opens or creates the data folder. Fails if it is in use, unreadable or from a newer version.
    pub fn open(config: EmbeddedConfig) -> Result<Self, BackendError> {
        let store = Store::open(&config.dir, config.writes)?;
        let joining = JoiningForums::new(&store.joining()?);
        Ok(Self {
            store,
            forums: Forums::new(config.window_messages.max(1), config.resident_forums_max.max(1)),
            directory: Directory::new(),
            applying: Mutex::new(joining),
            recovery: Mutex::default(),
        })
    }

    /// Lets a busy writer wait for larger transactions, which hubs expect only of an anchor.
    pub fn allow_gathering(&self) {
        self.store.allow_gathering();
    }

    /// Puts everything applied so far on disk, where no thread does it: see [`WriteMode::WhenTold`].
    pub fn commit_queued(&self) -> Result<(), BackendError> {
        self.store.commit_queued()
    }

    /// What is damaged, if that was found: nothing can be read or written any more. [`set_aside`] makes room for another database.
    pub fn damage(&self) -> Option<String> {
        match self.store.check() {
            Err(BackendError::Damaged(damage)) => Some(damage),
            _ => None,
        }
    }

    /// Waits until everything asked for so far is on disk: records, and the beginnings and ends of invitations.
    pub fn flush(&self) -> Result<(), BackendError> {
        self.store.flush()
    }

    /// Whether the forum's records are staged, because its checkpoint is still to come.
    pub fn is_staging(&self, forum: ForumId) -> bool {
        self.applying.lock().get(forum.get()).is_some_and(|open| open.installed.is_none())
    }

    /// Executes a task for whoever has a say in what comes of it. Nothing is pending by it before [`Self::hold`].
    pub fn draft(&self, task: TaskId, work: &Work) -> Result<Draft, BackendError> {
        self.store.check()?;
        let (forum, call) = (work.forum.get(), read(work));
        self.forums.write(&self.store, forum, |window| {
            window.drop_pending_from(task.get());
            let executed = self.executed(window, work, call.as_ref())?;
            let changed = executed.facts.first().and_then(message_of);
            let is_new = changed == work.given.message_id.map(MessageId::get);
            let before = match changed.filter(|_| !is_new) {
                Some(id) => ForumView::new(window, forum, &self.store).message(id)?,
                None => None,
            };
            let before = before.map(|row| row.message.clone());
            Ok(Draft { executed, forum: window.forum().cloned(), before })
        })
    }

    /// What was decided of the drafted task stays pending until [`Backend::apply`] brings facts that close it.
    pub fn hold(&self, forum: ForumId, task: TaskId, facts: &[v1::Fact]) -> Result<(), BackendError> {
        self.forums.write(&self.store, forum.get(), |window| {
            window.push_pending(task.get(), facts);
            Ok(())
        })
    }

    fn executed(
        &self,
        window: &mut ForumWindow,
        work: &Work,
        call: Option<&Call>,
    ) -> Result<Executed, BackendError> {
        let Some(call) = call else { return Ok(execute_refused()) };
        let (forum, session) = (work.forum.get(), Session::of(work.session.as_ref()));
        // The window forgets its names when they are too many, and then has room for this one.
        for _ in 0..2 {
            let view = ForumView::new(window, forum, &self.store);
            let executed = execute(call, session, &view);
            let unknown = view.unknown_name.into_inner();
            let Some(query) = unknown.and_then(|name| window.begin_name(&name)) else { return executed };
            let holders = self.older_names(work.forum, query.before, &Names::Like(query.name.clone()))?;
            window.take_name(&query, &holders.unwrap_or_default());
        }
        execute(call, session, &ForumView::new(window, forum, &self.store))
    }

    fn overlay(&self, forum: ForumId) -> Result<Overlay, BackendError> {
        self.store.check()?;
        self.forums.unwritten.overlay(&self.store, forum.get())
    }
}

/// The task's request; `None`: it is refused.
fn read(work: &Work) -> Option<Call> {
    let request = work.request.as_ref()?;
    Call::read(request, Some(work.forum), work.given, work.now).ok()
}

impl Backend for EmbeddedBackend {
    fn durable_cursor(&self) -> u64 {
        self.store.durable()
    }

    fn durable_changed(&self) -> watch::Receiver<u64> {
        self.store.durable_changed()
    }

    fn apply(&self, records: Vec<AppliedRecord>, through: u64) -> Result<(), BackendError> {
        let mut joining = self.applying.lock();
        // Everything is read before anything is changed: a record that cannot be read leaves no trace.
        let decode = |record: AppliedRecord| {
            let staged = record.staged;
            let record = Decoded::of(record)?;
            let disposition = joining.disposition(&record, staged)?;
            Ok((record, disposition))
        };
        let records = records.into_iter().map(decode).collect::<Result<Vec<_>, BackendError>>()?;
        let room = self.store.undo_room();
        let changes =
            records.iter().flat_map(|(record, disposition)| record.changes(*disposition, room)).collect();
        self.store.write(changes, through)?;
        let durable = self.store.durable();
        self.forums.unwritten.forget_through(durable);
        for (record, disposition) in records {
            if let Some(forum) = record.forum.filter(|_| disposition == Disposition::Apply) {
                self.forums.apply(forum, &record);
            }
            for fact in record.facts {
                if let Some(Kind::UserStored(user)) = fact.kind {
                    self.directory.apply_user(user, record.id, durable);
                }
            }
        }
        self.forums.set_applied_through(through);
        // What was staged for these is among their rows once these records are on disk, for which a forum that is read anew waits.
        joining.take_given_up().into_iter().for_each(|forum| self.forums.forget(forum));
        Ok(())
    }

    fn is_saturated(&self) -> bool {
        self.store.is_saturated()
    }

    fn execute(&self, task: TaskId, work: &Work) -> Result<Executed, BackendError> {
        self.store.check()?;
        let call = read(work);
        self.forums.write(&self.store, work.forum.get(), |window| {
            window.drop_pending_from(task.get());
            let executed = self.executed(window, work, call.as_ref())?;
            window.push_pending(task.get(), &executed.facts);
            Ok(executed)
        })
    }

    fn is_at_hand(&self, forum: ForumId) -> bool {
        self.forums.is_at_hand(forum.get())
    }

    fn forget_pending(&self, forum: ForumId) {
        self.forums.forget_pending(forum.get());
    }

    fn forum_rows(
        &self,
        forum: ForumId,
        before: Option<(u64, u32)>,
        limit: usize,
    ) -> Result<ForumPage, BackendError> {
        page::newest(&self.store, &self.overlay(forum)?, (forum.get(), before), None, limit)
    }

    fn search_candidates(
        &self,
        forum: ForumId,
        sought: &Sought,
        before: Option<(u64, u32)>,
        limit: usize,
    ) -> Result<ForumPage, BackendError> {
        page::newest(&self.store, &self.overlay(forum)?, (forum.get(), before), Some(&sought.text()), limit)
    }

    fn forum_rows_by_id(&self, forum: ForumId, after: u32, limit: usize) -> Result<ForumPage, BackendError> {
        page::by_id(&self.store, &self.overlay(forum)?, (forum.get(), after), limit)
    }

    fn older_names(
        &self,
        forum: ForumId,
        before: (u64, u32),
        which: &Names,
    ) -> Result<Option<Vec<v1::NameHolder>>, BackendError> {
        names::holders(&self.store, &self.overlay(forum)?, (forum.get(), before), which)
    }

    fn user(&self, id: u32) -> Result<Option<v1::UserStored>, BackendError> {
        self.store.check()?;
        self.directory.user(&self.store, id)
    }

    fn passwords_changed_after(&self, record: u64) -> Result<Option<Vec<u32>>, BackendError> {
        let mut notes = self.store.snapshot()?.passwords_changed()?;
        notes.retain(|_, changed| *changed > record);
        Ok(Some(notes.into_keys().collect()))
    }

    fn joining(&self) -> Result<Vec<Joining>, BackendError> {
        self.store.joining()
    }

    fn begin_joining(&self, forum: ForumId, invitation: TaskId) -> Result<(), BackendError> {
        let mut joining = self.applying.lock();
        let (forum, invitation) = (forum.get(), invitation.get());
        if joining.get(forum).is_none_or(|open| open.invitation != invitation) {
            self.store.write(vec![Change::BeginJoining { forum, invitation }], 0)?;
            joining.begin(forum, invitation);
            self.forums.forget(forum);
        }
        Ok(())
    }

    fn end_joining(&self, forum: ForumId) -> Result<(), BackendError> {
        let mut joining = self.applying.lock();
        if joining.get(forum.get()).is_some() {
            self.store.write(vec![Change::EndJoining(forum.get())], 0)?;
            joining.end(forum.get());
        }
        Ok(())
    }

    fn drop_forum(&self, forum: ForumId) -> Result<(), BackendError> {
        let mut joining = self.applying.lock();
        self.store.write(vec![Change::DropForum(forum.get())], 0)?;
        joining.end(forum.get());
        self.forums.forget(forum.get());
        Ok(())
    }

    fn drop_empty_forum(&self, forum: ForumId) -> Result<(), BackendError> {
        let mut joining = self.applying.lock();
        self.store.write(vec![Change::DropEmptyForum(forum.get())], 0)?;
        joining.end(forum.get());
        self.forums.forget(forum.get());
        Ok(())
    }

    fn keep_forum(&self, forum: ForumId) -> Result<(), BackendError> {
        self.store.write(vec![Change::KeepForum(forum.get())], 0)?;
        self.forums.forget(forum.get());
        Ok(())
    }

    fn forums_kept(&self) -> Result<Vec<ForumId>, BackendError> {
        self.store.kept()
    }

    fn export(
        &self,
        scope: Scope,
        at_least: u64,
        file: &Path,
        progress: &(dyn Fn(Progress) + Sync),
    ) -> Result<v1::CheckpointHeader, BackendError> {
        self.export_checkpoint(scope, at_least, file, progress)
    }

    fn install(
        &self,
        header: &v1::CheckpointHeader,
        file: &Path,
        progress: &(dyn Fn(Progress) + Sync),
        is_cancelled: &(dyn Fn() -> bool + Sync),
    ) -> Result<(), InstallError> {
        self.install_checkpoint(header, file, progress, is_cancelled)
    }

    fn warm_up(&self, forum: ForumId) -> Result<(), BackendError> {
        self.forums.write(&self.store, forum.get(), |_| Ok(()))
    }

    fn audit(&self, forum: ForumId) -> Result<oneshot::Receiver<Digest>, BackendError> {
        self.audit_forum(forum)
    }

    fn forums_on_disk(&self) -> Result<Vec<ForumId>, BackendError> {
        self.store.forums()
    }

    fn forum_bytes(&self, forum: ForumId) -> Result<u64, BackendError> {
        self.store.forum_bytes(forum.get())
    }

    fn set_recovery(&self, recovery: Option<v1::Recovery>) {
        *self.recovery.lock() = recovery;
    }

    fn check_disk(&self) -> Result<(), BackendError> {
        self.store.check_disk()
    }

    fn verify(&self, within: std::time::Duration) -> Result<bool, BackendError> {
        self.store.verify(within)
    }

    fn limit_slack(&self, bytes: u64) {
        self.store.limit_slack(bytes);
    }

    fn disk_bytes(&self) -> u64 {
        self.store.disk_bytes()
    }

    fn repair_index(&self, forum: ForumId) -> Result<bool, BackendError> {
        self.store.repair_index(forum.get())
    }

    fn scrub(&self, through: u64) -> Result<(), BackendError> {
        self.store.scrub(through)
    }

    fn close(&self) {
        self.store.close();
    }
}

#[cfg(test)]
mod misses;
#[cfg(test)]
mod tests;
