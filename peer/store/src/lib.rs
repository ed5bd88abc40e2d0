//! Keeps a peer's rows: the interface of a backend, the embedded backend on SQLite, and the files that these read and write.
//!
//! The peer above it knows tasks, cursors and epochs, but no row's meaning. This crate knows rows, but neither hubs nor epochs.

pub mod embedded;
pub mod message_keys;
pub mod saved_forums;
pub mod zone;

use std::{path::Path, time::Duration};

use bytes::Bytes;
use loop_atomjump::find::Sought;
pub use loop_atomjump::{Executed, Given};
pub use loop_proto::digest::Digest;
use loop_proto::{
    ids::{ForumId, HubTime, RequestId, TaskId},
    v1,
};
use tokio::sync::oneshot;

/// Encoded messages of one [`ForumPage`], bytes; a single larger one makes a page by itself.
pub const PAGE_BYTES_MAX: usize = 1 << 20;
/// A peer's log has these words when it can keep nothing more.
pub const DISK_FULL: &str = "the disk is full";
/// How often it is looked whether a disk that was full has room again.
pub const ROOM_EVERY: Duration = Duration::from_secs(1);

/// One request to execute.
#[derive(Clone, Debug)]
pub struct Work {
    /// Names the request, however often it is sent; `None`: its record does not say.
    pub id: Option<RequestId>,
    /// The forum whose task it is.
    pub forum: ForumId,
    /// What the client sent, decoded once; `None`: it cannot be read, and is refused.
    pub request: Option<v1::ClientRequest>,
    /// The session as committed at the task's place in the log; `None`: the request has none.
    pub session: Option<v1::SessionRecord>,
    /// What the log gave to it with its place.
    pub given: Given,
    /// The log's time. The only clock an execution sees.
    pub now: HubTime,
}

/// Which names of a forum are asked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Names {
    /// All, unless that would take long.
    AllIfFew,
    /// Those that look like this one.
    Like(String),
}

/// Some of a forum's messages, for whoever renders them. It is not looked at who may see which.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ForumPage {
    /// The forum's own row; only in a page that begins with the newest message.
    pub forum: Option<v1::ForumStored>,
    /// Its subscriptions, inactive ones too; likewise.
    pub subscriptions: Vec<v1::SubscriptionStored>,
    /// Active messages, newest first; by id, the lowest first, where that was asked for.
    pub messages: Vec<v1::MessageStored>,
    /// There are no further ones. A page that is full may be the last without saying so.
    pub complete: bool,
}

/// Facts of one record, to be applied.
#[derive(Clone, Debug)]
pub struct AppliedRecord {
    /// The record's place in the log.
    pub id: TaskId,
    /// The forum whose stream it is on; `None`: the directory.
    pub forum: Option<ForumId>,
    /// The task these facts close, whose pending execution they confirm.
    pub closes: Option<TaskId>,
    /// This peer has made them: of several executions of that task, the hubs have taken its own.
    pub is_own: bool,
    /// An encoded [`v1::Facts`].
    pub facts: Bytes,
    /// The forum's copy is still on its way: its rows are kept aside, in the same transaction, and go on top of the
    /// checkpoint when that is installed.
    pub staged: bool,
}

/// A forum this peer is getting, as the backend has it on disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Joining {
    /// Which forum.
    pub forum: ForumId,
    /// The record that invited this peer.
    pub invitation: TaskId,
    /// The installed checkpoint's position; `None`: none yet.
    pub installed: Option<u64>,
}

/// What a checkpoint is of.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Scope {
    /// One forum: its row, messages, subscriptions, the users concerned.
    Forum(ForumId),
    /// All users.
    Directory,
}

/// How far an export or install is, for whoever watches it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// Bytes of the file that are done.
    pub bytes_done: u64,
    /// All of them; 0: not known.
    pub bytes_total: u64,
}

/// Why a checkpoint was not installed. Refused, it has changed nothing. Otherwise the forum's rows may be half
/// exchanged: it counts as joining without a checkpoint still, and the next install makes it whole.
#[derive(Debug, thiserror::Error)]
pub enum InstallError {
    /// Damaged, or it contains what no checkpoint may: where, and what.
    #[error("line {line}: {reason}")]
    Refused {
        /// Line of the file, from 1; 0: the file as a whole.
        line: u64,
        /// What is wrong with it; never its content.
        reason: String,
    },
    /// Told to stop.
    #[error("cancelled")]
    Cancelled,
    /// Disk or database.
    #[error(transparent)]
    Backend(#[from] BackendError),
}

/// Why a backend could not do what it was asked.
#[derive(Clone, Debug, thiserror::Error)]
pub enum BackendError {
    /// Nothing was changed; the same call can succeed later, or on another peer.
    #[error("not now: {0}")]
    Unavailable(&'static str),
    /// Disk or database: the process must stop, loudly. A disk that is full is no such matter.
    #[error("{0}")]
    Fatal(String),
    /// What is kept is damaged: the process must stop as well, and may begin anew without it.
    #[error("{0}")]
    Damaged(String),
}

/// A peer's backend. Calls about one forum come from one caller at a time, in log order; reads may come beside them.
pub trait Backend: Send + Sync + 'static {
    /// The last record whose facts are on disk, as of the last completed flush. 0: none.
    fn durable_cursor(&self) -> u64;

    /// Resolves when [`Self::durable_cursor`] may have moved.
    fn durable_changed(&self) -> tokio::sync::watch::Receiver<u64>;

    /// Applies facts, in log order, and moves the cursor to `through`. Visible to reads on return; durable, facts and
    /// cursor in one transaction, when the cursor says so. Never blocks on the disk unless its queue is full.
    fn apply(&self, records: Vec<AppliedRecord>, through: u64) -> Result<(), BackendError>;

    /// Whether the disk is full, and so much waits for it that nothing more should be applied: that would wait, too.
    fn is_saturated(&self) -> bool;

    /// Executes a task on top of what is applied and of what was executed for this forum and is still pending.
    /// The result stays pending until [`Self::apply`] brings facts that close `task`.
    fn execute(&self, task: TaskId, work: &Work) -> Result<Executed, BackendError>;

    /// Whether [`Self::execute`] finds in memory what it usually needs of the forum. If not, [`Self::warm_up`] reads that.
    fn is_at_hand(&self, _forum: ForumId) -> bool {
        true
    }

    /// Whether the task is being executed beside this, so that [`Self::execute`] soon knows what comes of it.
    fn is_executing(&self, _forum: ForumId, _task: TaskId) -> bool {
        false
    }

    /// Drops the forum's pending executions: another peer's answers won.
    fn forget_pending(&self, forum: ForumId);

    /// Active messages of a forum from what is applied, newest first, at most `limit` and no more than
    /// [`PAGE_BYTES_MAX`] of them, but at least one. Only those strictly older than `before`, a time and an id; without it
    /// from the newest on, with the forum's own row and subscriptions. A forum of which there is nothing is an empty page,
    /// complete.
    fn forum_rows(
        &self,
        forum: ForumId,
        before: Option<(u64, u32)>,
        limit: usize,
    ) -> Result<ForumPage, BackendError>;

    /// As [`Self::forum_rows`], but it may leave out messages that do not have what is sought.
    fn search_candidates(
        &self,
        forum: ForumId,
        _sought: &Sought,
        before: Option<(u64, u32)>,
        limit: usize,
    ) -> Result<ForumPage, BackendError> {
        self.forum_rows(forum, before, limit)
    }

    /// Active messages of a forum from what is applied, of higher ids than `after`, the lowest first; bounded as
    /// [`Self::forum_rows`]. Nothing of the forum's own.
    fn forum_rows_by_id(&self, forum: ForumId, after: u32, limit: usize) -> Result<ForumPage, BackendError>;

    /// Who uses which name in the active messages older than `before`, by their first message; no more than [`PAGE_BYTES_MAX`] of them.
    /// It returns `None` if there are too many for [`Names::AllIfFew`].
    fn older_names(
        &self,
        _forum: ForumId,
        _before: (u64, u32),
        _which: &Names,
    ) -> Result<Option<Vec<v1::NameHolder>>, BackendError> {
        Err(BackendError::Unavailable("this backend does not list names"))
    }

    /// A user's row from what is applied.
    fn user(&self, id: u32) -> Result<Option<v1::UserStored>, BackendError>;

    /// Bytes on disk.
    fn disk_bytes(&self) -> u64;

    /// The forums whose passwords may have changed after a record, or `None` if this backend keeps no notes of that.
    fn passwords_changed_after(&self, _record: u64) -> Result<Option<Vec<u32>>, BackendError> {
        Ok(None)
    }

    /// About how many of these a forum takes.
    fn forum_bytes(&self, _forum: ForumId) -> Result<u64, BackendError> {
        Err(BackendError::Unavailable("this backend does not measure forums"))
    }

    /// Shrinks logs and free pages to about so many bytes each, and keeps them so. May wait for the disk.
    fn limit_slack(&self, _bytes: u64) {}

    /// Names the recovery that has lost the last records applied here. The next directory that is installed undoes their changes of
    /// older messages, in the transaction that moves the cursor.
    fn set_recovery(&self, _recovery: Option<v1::Recovery>) {}

    /// Fails if the database's file was deleted or replaced while it was open. May wait for the disk.
    fn check_disk(&self) -> Result<(), BackendError> {
        Ok(())
    }

    /// Reads the database as a start would, for about `within` at most. Returns whether the search index was damaged, and is built anew.
    ///
    /// After [`BackendError::Damaged`], the backend is of no more use. Any other error leaves it as it was.
    fn verify(&self, _within: std::time::Duration) -> Result<bool, BackendError> {
        Ok(false)
    }

    /// The forums on their way to this peer, as of the durable cursor.
    fn joining(&self) -> Result<Vec<Joining>, BackendError>;

    /// From here on the forum's records come staged. Queued like [`Self::apply`], in order with it. Ends another
    /// invitation; the forum's rows stay until a checkpoint replaces them.
    fn begin_joining(&self, forum: ForumId, invitation: TaskId) -> Result<(), BackendError>;

    /// What [`Self::begin_joining`] noted is over: the forum serves from here on, or no checkpoint comes. Then no message is missing that was
    /// there before, and what was staged goes on top. Queued like [`Self::apply`], which must follow.
    fn end_joining(&self, forum: ForumId) -> Result<(), BackendError>;

    /// This peer does not hold the forum any more: its rows, staged ones too, go, a few at a time. Queued likewise.
    fn drop_forum(&self, forum: ForumId) -> Result<(), BackendError>;

    /// The forum is gone, and there is no message in it by what the hubs know: as [`Self::drop_forum`]. But messages that are here
    /// all the same, imported by hand perhaps, stay as with [`Self::keep_forum`]. Queued likewise.
    fn drop_empty_forum(&self, forum: ForumId) -> Result<(), BackendError>;

    /// This peer does not hold the forum any more, and its rows stay: the log shows that nobody else may have them all. Queued
    /// likewise.
    fn keep_forum(&self, forum: ForumId) -> Result<(), BackendError>;

    /// Forums of which that is so, as of the durable cursor.
    fn forums_kept(&self) -> Result<Vec<ForumId>, BackendError>;

    /// Writes a copy that has everything through some position not below `at_least` and nothing after it, and says
    /// which. Blocks for as long as it takes, beside everything else; `at_least` must have been applied.
    fn export(
        &self,
        scope: Scope,
        at_least: u64,
        file: &Path,
        progress: &(dyn Fn(Progress) + Sync),
    ) -> Result<v1::CheckpointHeader, BackendError>;

    /// Reads a copy, checks it against `header`, makes it the forum's rows and puts what was staged after the copy's
    /// position on top. For the directory: adds the users, moves the cursor to the copy's position and, as the records
    /// in between are missing, closes every open invitation; the hubs invite anew. Blocks for as long as it takes,
    /// beside everything else; stops soon after `is_cancelled` says so. `Unavailable` without an open invitation, or
    /// with a checkpoint in place.
    fn install(
        &self,
        header: &v1::CheckpointHeader,
        file: &Path,
        progress: &(dyn Fn(Progress) + Sync),
        is_cancelled: &(dyn Fn() -> bool + Sync),
    ) -> Result<(), InstallError>;

    /// Takes into memory what the next writer would otherwise wait for. Blocks for as long as it takes, and [`Self::apply`] with it
    /// if that has a record of the forum.
    fn warm_up(&self, forum: ForumId) -> Result<(), BackendError>;

    /// The forum's digest with everything queued so far applied and nothing later. Queued like [`Self::apply`].
    fn audit(&self, forum: ForumId) -> Result<oneshot::Receiver<Digest>, BackendError>;

    /// Every forum of which there are rows or staged records.
    fn forums_on_disk(&self) -> Result<Vec<ForumId>, BackendError>;

    /// Whether plugins have a say in what is seen: they may take a message out of sight.
    fn may_hide(&self) -> bool {
        false
    }

    /// Takes the text that plugins have made of the message of the task that was just executed, if they have changed it.
    fn take_plugin_text(&self, _forum: ForumId) -> Option<String> {
        None
    }

    /// Whether browsers may ask scripts of plugins here.
    fn has_plugins(&self) -> bool {
        false
    }

    /// Has such a script answer. Of one that was asked comes what it has said, or nothing, if that is no good; of one that was not, no word.
    fn ask_plugin(&self, _: v1::PluginCall) -> oneshot::Receiver<Option<Bytes>> {
        oneshot::channel().1
    }

    /// Rids its files of the bytes of all rows that records up to `through`, which is on disk, have deleted or replaced. Blocks for as long
    /// as rewriting them takes. `Unavailable`: it is to be tried again.
    fn scrub(&self, _through: u64) -> Result<(), BackendError> {
        Err(BackendError::Unavailable("this backend cannot scrub its files"))
    }

    /// Compares its search index, if it has one, with a forum's messages. Returns whether the index was damaged, and is built anew.
    fn repair_index(&self, _forum: ForumId) -> Result<bool, BackendError> {
        Ok(false)
    }

    /// Flushes and closes. Nothing may be called after it.
    fn close(&self);
}
