//! Copies of a forum, or of the directory, as files: written from a snapshot, read by an allow-list, installed whole.
//!
//! Owns the file's format and what may be in one. Never knows how a file comes from one peer to another.

mod decrypt;
mod digest;
mod dump;
mod export;
mod for_hubs;
mod format;
mod import;
mod install;
mod lexer;
mod lock;
mod losses;
mod people;
mod reader;
mod rows;
mod staging;
mod values;

use std::{collections::BTreeSet, path::Path};

use loop_proto::{ids::ForumId, v1};
use tokio::sync::oneshot;

use super::{EmbeddedBackend, joining::Invited, store::Change};
use crate::{BackendError, Digest, InstallError, Progress, Scope};
pub use decrypt::{decrypt_checkpoint, decrypt_checkpoint_file};
pub use dump::{ImportOptions, TextEncoding, UnknownEncoding};
pub use export::NO_ROOM;
pub use export::export_rows;
pub use for_hubs::ForHubs;
pub use import::{ImportFailure, ImportOutcome, ImportReport, Imported, WatchImport};
use install::{Watcher, check_bytes, length, refused};
pub use lock::set_checkpoint_lock;
pub use losses::LeftOut;
pub use people::People;
use reader::Content;
pub use rows::{read_checkpoint, read_checkpoint_with_users, read_directory};

impl EmbeddedBackend {
    /// The forum of this id that has rows here, or the one whose name hashes to this key.
    pub fn forum_of_key(&self, passcode: &str) -> Result<Option<ForumId>, BackendError> {
        Ok(self.store.snapshot()?.forum_of_key(passcode)?.and_then(ForumId::new))
    }

    /// The forums whose copies are still on their way: some of their rows may be missing.
    pub fn unfinished_forums(&self) -> Result<BTreeSet<ForumId>, BackendError> {
        let open = self.store.joining()?.into_iter().filter(|joining| joining.installed.is_none());
        Ok(open.map(|joining| joining.forum).collect())
    }

    /// All other forums that have rows here.
    pub fn whole_forums(&self) -> Result<Vec<ForumId>, BackendError> {
        let unfinished = self.unfinished_forums()?;
        Ok(self.store.forums()?.into_iter().filter(|forum| !unfinished.contains(forum)).collect())
    }

    pub(super) fn export_checkpoint(
        &self,
        scope: Scope,
        at_least: u64,
        file: &Path,
        progress: &(dyn Fn(Progress) + Sync),
    ) -> Result<v1::CheckpointHeader, BackendError> {
        self.store.wait_durable(at_least)?;
        let rows = self.store.snapshot()?;
        let written = rows.cursor().and_then(|cursor| export::export(&rows, scope, cursor, file, progress));
        self.store.noticed(written)
    }

    pub(super) fn install_checkpoint(
        &self,
        header: &v1::CheckpointHeader,
        file: &Path,
        progress: &(dyn Fn(Progress) + Sync),
        is_cancelled: &(dyn Fn() -> bool + Sync),
    ) -> Result<(), InstallError> {
        let watcher = Watcher { progress, is_cancelled, bytes: length(file)? };
        let forum = (header.forum_id > 0).then_some(header.forum_id);
        let invited = forum.map(|forum| self.invited(forum, header.cursor)).transpose()?;
        check_bytes(file, header, &watcher)?;
        let content = forum.map_or(Content::Directory, |forum| Content::Forum(Some(forum)));
        let proven = self.prove(file, content, header.messages, &watcher)?;
        if proven.marks.begin != Some((header.forum_id, header.cursor)) {
            return Err(refused("the file's first line does not say what was announced"));
        }
        if proven.digest.messages != header.messages || proven.digest.sha256[..] != header.digest[..] {
            return Err(refused("the rows are not those that were announced: count or digest differ"));
        }
        let Some((forum, invited)) = forum.zip(invited) else {
            return self.install_directory(&proven, header.cursor, &watcher);
        };
        self.exchange(&proven, forum, invited.invitation, &watcher)?;
        self.exchange_staged(forum, invited.invitation, header.cursor, &watcher)?;
        self.applying.lock().installed(forum, invited.invitation, header.cursor);
        self.forget(Some(forum));
        progress(Progress { bytes_done: watcher.bytes, bytes_total: watcher.bytes });
        Ok(())
    }

    /// The forum's open invitation, if a checkpoint of `cursor` can be installed for it.
    fn invited(&self, forum: u32, cursor: u64) -> Result<Invited, InstallError> {
        match self.applying.lock().get(forum) {
            None => Err(BackendError::Unavailable("the forum has no open invitation").into()),
            Some(Invited { installed: Some(_), .. }) => {
                Err(BackendError::Unavailable("the forum has its checkpoint already").into())
            }
            Some(invited) if cursor < invited.invitation => Err(refused(
                "the checkpoint is older than the invitation: records in between would be missing",
            )),
            Some(invited) => Ok(invited),
        }
    }

    fn install_directory(
        &self,
        proven: &install::VerifiedCheckpoint,
        cursor: u64,
        watcher: &Watcher<'_>,
    ) -> Result<(), InstallError> {
        let is_ahead = cursor > self.store.durable().max(self.forums.applied_through());
        self.add_users(proven, is_ahead, watcher)?;
        let mut joining = self.applying.lock();
        // Records of forums on their way here are skipped with the rest. The hubs invite anew.
        let mut changes = if is_ahead { vec![Change::EndAllJoining] } else { Vec::new() };
        let recovery = self.recovery.lock().take().filter(|_| is_ahead);
        changes.extend(recovery.map(Change::RollBack));
        self.store.write(changes, cursor)?;
        if is_ahead {
            joining.clear();
        }
        self.forums.set_applied_through(cursor);
        drop(joining);
        self.store.wait_durable(cursor)?;
        if recovery.is_some() {
            for forum in self.store.forums()? {
                self.forums.forget(forum.get());
            }
            self.forums.unwritten.forget_through(cursor);
        }
        self.forget(None);
        Ok(())
    }

    pub(super) fn audit_forum(&self, forum: ForumId) -> Result<oneshot::Receiver<Digest>, BackendError> {
        let (done, receiver) = oneshot::channel();
        self.store.look_after_queued(move |rows| {
            let digest = digest::digest::<BackendError>(&rows, Scope::Forum(forum), || Ok(()))?;
            // Whoever asked may have gone.
            let _ = done.send(digest);
            Ok(())
        })?;
        Ok(receiver)
    }

    /// Rows were written past memory.
    fn forget(&self, forum: Option<u32>) {
        if let Some(forum) = forum {
            self.forums.forget(forum);
        }
        self.directory.forget_durable(self.store.durable());
    }
}

#[cfg(test)]
mod tests;
