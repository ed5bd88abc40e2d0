//! Adapters that keep the released interface for backups working. The crate `loop-backup` does the work.

use std::{
    io,
    path::{Path, PathBuf},
};

use loop_admin::AdminError;

/// Returns the SHA-256 of a file, in hexadecimal digits.
pub fn hash_of(path: &Path) -> io::Result<String> {
    loop_backup::hash_of(path)
}

/// A finished backup. Only its list of contents is verified, so that the rest of a damaged one can be used.
#[non_exhaustive]
pub struct Backup {
    /// Its folder.
    pub dir: PathBuf,
    /// The group that it is of; `None`: its release did not note that.
    pub group: Option<u64>,
    /// Unix time when it was begun.
    pub begun_at_ms: u64,
    /// The newest record in its forums. Accounts, passwords and sites were saved after it.
    pub forums_record: u64,
    /// The hubs' newest record when all of that was saved.
    pub last_record: u64,
    /// Its forums.
    pub forums: Vec<ForumFile>,
}

/// The copy of one forum.
#[non_exhaustive]
pub struct ForumFile {
    /// Where it is.
    pub path: PathBuf,
    /// What [`hash_of`] gives while it is intact.
    pub sha256: String,
    /// The record through which it has everything.
    pub record: u64,
}

impl Backup {
    /// Reads the list of contents.
    pub fn open(dir: &Path) -> Result<Self, AdminError> {
        let loop_backup::Backup { dir, group, begun_at_ms, forums_record, last_record, forums, .. } =
            loop_backup::Backup::open(dir)?;
        let convert = |loop_backup::ForumFile { path, sha256, record }| ForumFile { path, sha256, record };
        let forums = forums.into_iter().map(convert).collect();
        Ok(Self { dir, group, begun_at_ms, forums_record, last_record, forums })
    }

    /// Does what `hubctl restore` does, through the hub at `host:port`. Returns what was left out.
    pub async fn restore(
        &self,
        hub: String,
        token: String,
        now_ms: u64,
    ) -> Result<Option<String>, AdminError> {
        loop_backup::Backup::open(&self.dir)?.restore(hub, token, now_ms).await
    }
}
