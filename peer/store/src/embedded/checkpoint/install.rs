//! Reads a checkpoint into a scratch database, proves it, and makes it the forum's rows.
//!
//! Until it is proven nothing of the forum is touched. Then the rows are exchanged in short transactions between those
//! of the log, so that other forums never wait long; until the last of them the forum has no checkpoint on record, and
//! after a crash in between it gets another one. None may ever come, and what was here before may be all that is left of
//! the forum: so rows that the checkpoint lacks go only when all of its own are there. What was staged is deleted only
//! after that last transaction: the next checkpoint may be older than this.

use std::{
    fs::{self, File},
    io::Read,
    path::Path,
    sync::atomic::{AtomicU64, Ordering},
};

use data_encoding::HEXLOWER;
use loop_proto::{ids::ForumId, v1};
use sha2::{Digest as _, Sha256};

use super::{
    super::{
        EmbeddedBackend,
        record::staged_changes,
        store::{Change, Scratch, Snapshot},
    },
    digest::digest,
    lexer::Stop,
    reader::{Content, Marks, Reader},
};
use crate::{BackendError, Digest, InstallError, Progress, Scope};

/// Rows and bytes of one transaction: some ten milliseconds.
const SLICE_ROWS: usize = 1000;
const SLICE_BYTES: usize = 1 << 20;
/// Whether to stop is asked after so many rows.
const ASK_ROWS: u64 = 256;

/// What is wrong with a file without a forum.
pub const NO_FORUM: &str = "the file has no row of a forum";
/// What is wrong with a message that would replace another forum's.
pub const ANOTHERS: &str = "a message whose id belongs to another forum's";

/// Scratch databases of one process have names of their own: one attempt may end while the next has begun.
static ATTEMPT: AtomicU64 = AtomicU64::new(0);

/// Is shown each message first, and may refuse the file for it.
type Check<'a, R> = dyn FnMut(&Reader<R>, &v1::MessageStored) -> Result<(), InstallError> + 'a;

/// Whoever waits: told of progress, asked whether to go on.
pub struct Watcher<'a> {
    /// Told how far it is.
    pub progress: &'a (dyn Fn(Progress) + Sync),
    /// Asked now and then.
    pub is_cancelled: &'a (dyn Fn() -> bool + Sync),
    /// Bytes of the file.
    pub bytes: u64,
}

impl Watcher<'_> {
    /// Stops if told so.
    pub fn check(&self) -> Result<(), InstallError> {
        if (self.is_cancelled)() { Err(InstallError::Cancelled) } else { Ok(()) }
    }

    /// `part` of `whole` of one half is done. Reading is the first half, writing the second.
    pub fn tell(&self, is_second: bool, part: u64, whole: u64) {
        let half = self.bytes / 2;
        let share = u128::from(half) * u128::from(part.min(whole)) / u128::from(whole.max(1));
        let before = if is_second { self.bytes - half } else { 0 };
        let bytes_done = before + u64::try_from(share).unwrap_or(half);
        (self.progress)(Progress { bytes_done, bytes_total: self.bytes });
    }
}

/// What a file had, in a scratch database.
pub struct VerifiedCheckpoint {
    rows: Scratch,
    /// The users its forum concerns; all users of the directory's.
    pub users: Vec<u32>,
    /// What it says of itself.
    pub marks: Marks,
    /// The digest of its rows.
    pub digest: Digest,
}

impl VerifiedCheckpoint {
    /// Rows that [`each_row`] comes by, about.
    fn rows_count(&self) -> u64 {
        self.users.len() as u64 + self.digest.messages
    }
}

/// The rows of `forums` and of `users`, which both ascend. What else there is is left there.
pub(super) fn each_row<E: From<BackendError>>(
    rows: &Snapshot,
    (forums, users): (&[u32], &[u32]),
    visit: &mut dyn FnMut(Change) -> Result<(), E>,
) -> Result<(), E> {
    for forum in forums {
        if let Some(row) = rows.forum(*forum)? {
            visit(Change::Forum(row))?;
        }
        for row in rows.subscriptions(*forum)? {
            visit(Change::Subscription(row))?;
        }
    }
    rows.each_user(users, |user| visit(Change::NewUser(user)))?;
    let visit = |message| visit(Change::Message(message));
    match forums {
        [forum] => rows.each_message(*forum, visit),
        _ => rows.each_message_of_all(forums, visit),
    }
}

/// Whether the rows that came are those of which a file of ours speaks at its end.
pub fn check_end(reader: &Reader<impl Read>, digest: &Digest) -> Result<(), InstallError> {
    if let Some((messages, announced)) = &reader.marks().end
        && (*messages, announced) != (digest.messages, &HEXLOWER.encode(&digest.sha256))
    {
        reader.refuse("the rows are not those the end speaks of: count or digest differ")?;
    }
    Ok(())
}

/// Bytes of a file.
pub fn length(file: &Path) -> Result<u64, InstallError> {
    let meta = fs::metadata(file).map_err(|error| {
        BackendError::Fatal(format!("cannot read the checkpoint {}: {error}", file.display()))
    })?;
    Ok(meta.len())
}

/// A refusal of the file as a whole.
pub fn refused(reason: impl Into<String>) -> InstallError {
    InstallError::Refused { line: 0, reason: reason.into() }
}

impl From<Stop> for InstallError {
    fn from(stop: Stop) -> Self {
        match stop {
            Stop::Refused { line, reason } => Self::Refused { line, reason: reason.into_owned() },
            Stop::Io(error) => BackendError::Fatal(format!("cannot read the checkpoint: {error}")).into(),
        }
    }
}

/// Whether the file is the one that was announced, to the byte.
pub fn check_bytes(
    file: &Path,
    header: &v1::CheckpointHeader,
    watcher: &Watcher<'_>,
) -> Result<(), InstallError> {
    if watcher.bytes != header.bytes {
        let (has, wanted) = (watcher.bytes, header.bytes);
        return Err(refused(format!("the file has {has} bytes, {wanted} were announced")));
    }
    let mut reader = open(file)?;
    let mut sha = Sha256::new();
    let mut buffer = vec![0; 256 << 10];
    loop {
        watcher.check()?;
        match reader.read(&mut buffer).map_err(Stop::Io)? {
            0 => break,
            read => sha.update(&buffer[..read]),
        }
    }
    if sha.finalize()[..] != header.sha256[..] {
        return Err(refused("the file's SHA-256 is not the announced one"));
    }
    Ok(())
}

/// Opens a file to be read.
pub fn open(file: &Path) -> Result<File, InstallError> {
    File::open(file).map_err(|error| {
        BackendError::Fatal(format!("cannot read the checkpoint {}: {error}", file.display())).into()
    })
}

impl EmbeddedBackend {
    /// Reads the file into a scratch database: every row is allowed, none comes twice, none is another forum's.
    pub(super) fn prove(
        &self,
        file: &Path,
        content: Content,
        messages_max: u64,
        watcher: &Watcher<'_>,
    ) -> Result<VerifiedCheckpoint, InstallError> {
        let mut reader = Reader::new(open(file)?, content);
        let mut messages = 0_u64;
        let (rows, _) = self.read_rows(&mut reader, watcher, &mut |reader, message| {
            messages += 1;
            if messages > messages_max {
                reader.refuse(format!("more messages than the {messages_max} that were announced"))?;
            }
            if self.is_anothers(message)? {
                reader.refuse(ANOTHERS)?;
            }
            Ok(())
        })?;
        let scope = match (content, reader.forum().and_then(ForumId::new)) {
            (Content::Directory, _) => Scope::Directory,
            (Content::Forum(_), Some(forum)) => Scope::Forum(forum),
            (Content::Forum(_), None) => return Err(refused(NO_FORUM)),
        };
        let users = match scope {
            Scope::Forum(forum) => rows.users_of(forum.get())?,
            Scope::Directory => rows.user_ids()?,
        };
        let digest = digest(&rows, scope, || watcher.check())?;
        check_end(&reader, &digest)?;
        Ok(VerifiedCheckpoint { rows, users, marks: reader.marks().clone(), digest })
    }

    /// Reads all rows into a scratch database, which has no key twice, and says how many there are. `check` is shown each message first.
    pub(super) fn read_rows<R: Read>(
        &self,
        reader: &mut Reader<R>,
        watcher: &Watcher<'_>,
        check: &mut Check<'_, R>,
    ) -> Result<(Scratch, u64), InstallError> {
        let rows = self.new_scratch()?;
        let mut count = 0_u64;
        while let Some(row) = reader.next_row()? {
            count += 1;
            if count.is_multiple_of(ASK_ROWS) {
                watcher.check()?;
                watcher.tell(false, reader.offset(), watcher.bytes);
            }
            if let Change::Message(message) = &row {
                check(reader, message)?;
            }
            if !rows.add(&row)? {
                reader.refuse("a row whose key is there twice")?;
            }
        }
        Ok((rows, count))
    }

    /// An empty scratch database with a name of its own.
    pub(super) fn new_scratch(&self) -> Result<Scratch, BackendError> {
        self.store.scratch(&format!("checkpoint-{}", ATTEMPT.fetch_add(1, Ordering::Relaxed)))
    }

    /// Ids are unique over all forums: whether this row would take the place of another forum's.
    pub(super) fn is_anothers(&self, message: &v1::MessageStored) -> Result<bool, BackendError> {
        let is_taken = || {
            let forum = self.store.forum_of_message(message.id)?;
            Ok(forum.is_some_and(|forum| forum != message.forum_id))
        };
        if !is_taken()? {
            return Ok(false);
        }
        // The order to drop that forum may still wait in the writer's queue.
        self.store.flush()?;
        is_taken()
    }

    /// Exchanges the forum's rows for these, while the invitation is open and has no checkpoint. At no moment a message is missing that was
    /// here before and is in the checkpoint.
    pub(super) fn exchange(
        &self,
        proven: &VerifiedCheckpoint,
        forum: u32,
        invitation: u64,
        watcher: &Watcher<'_>,
    ) -> Result<(), InstallError> {
        let (mut slice, mut bytes, mut done) = (Vec::new(), 0, 0_u64);
        let mut write = |slice: &mut Vec<Change>| {
            watcher.check()?;
            done += slice.len() as u64;
            if !self.store.install_rows(forum, invitation, std::mem::take(slice))? {
                return Err(closed());
            }
            watcher.tell(true, done, proven.rows_count());
            Ok(())
        };
        each_row::<InstallError>(&proven.rows, (&[forum], &proven.users), &mut |row| {
            bytes += weight(&row);
            slice.push(row);
            if slice.len() >= SLICE_ROWS || bytes >= SLICE_BYTES {
                bytes = 0;
                write(&mut slice)?;
            }
            Ok(())
        })?;
        write(&mut slice)?;
        let (messages, subscribers) = self.left_over(&proven.rows, forum)?;
        for some in messages.chunks(SLICE_ROWS) {
            write(&mut some.iter().map(|id| Change::MessageRemoved(*id, forum)).collect())?;
        }
        for some in subscribers.chunks(SLICE_ROWS) {
            write(&mut some.iter().map(|user| Change::SubscriptionRemoved(forum, *user)).collect())?;
        }
        Ok(())
    }

    /// The messages and subscribers that the forum has here and not in a checkpoint, whose own are here already.
    fn left_over(&self, checkpoint: &Snapshot, forum: u32) -> Result<(Vec<u32>, Vec<u32>), BackendError> {
        let here = self.store.snapshot()?;
        let subscribers = |rows: &Snapshot| -> Result<Vec<u32>, BackendError> {
            Ok(rows.subscriptions(forum)?.into_iter().map(|row| row.user_id).collect())
        };
        let without = |mut ids: Vec<u32>, known: &[u32]| {
            ids.retain(|id| known.binary_search(id).is_err());
            ids
        };
        Ok((
            without(here.message_ids(forum)?, &checkpoint.message_ids(forum)?),
            without(subscribers(&here)?, &subscribers(checkpoint)?),
        ))
    }

    /// Puts what was staged after the checkpoint's cursor on top; with the last of it the checkpoint is in place.
    pub(super) fn exchange_staged(
        &self,
        forum: u32,
        invitation: u64,
        cursor: u64,
        watcher: &Watcher<'_>,
    ) -> Result<(), InstallError> {
        let mut through = cursor;
        loop {
            watcher.check()?;
            let staged = self.store.staged_after((forum, invitation), through)?;
            let mut changes = Vec::new();
            for record in staged {
                through = record.record;
                changes.extend(staged_changes(record.record, forum, &record.facts)?);
            }
            let done = self.store.install_staged((forum, invitation), cursor, (through, changes))?;
            if done.ok_or_else(closed)? {
                return Ok(());
            }
        }
    }

    /// Adds users; `replace`: whatever there is of them is older.
    pub(super) fn add_users(
        &self,
        proven: &VerifiedCheckpoint,
        replace: bool,
        watcher: &Watcher<'_>,
    ) -> Result<(), InstallError> {
        let (mut done, whole) = (0, proven.users.len() as u64);
        for some in proven.users.chunks(SLICE_ROWS) {
            watcher.check()?;
            let mut changes = Vec::new();
            proven.rows.each_user(some, |user| {
                changes.push(if replace { Change::User(user) } else { Change::NewUser(user) });
                Ok::<_, BackendError>(())
            })?;
            self.store.write(changes, 0)?;
            done += some.len() as u64;
            watcher.tell(true, done, whole);
        }
        Ok(())
    }
}

/// The forum was dropped, invited anew, or has its checkpoint already.
fn closed() -> InstallError {
    BackendError::Unavailable("the invitation this checkpoint is for is not open").into()
}

/// Bytes of a row, about.
fn weight(row: &Change) -> usize {
    match row {
        Change::Message(message) => message.text.len() + message.html.len(),
        _ => 0,
    }
}
