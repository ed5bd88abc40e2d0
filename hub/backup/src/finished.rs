//! A finished backup as a recovery uses it: the files of its forums, and a restore into a temporary hub.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use loop_admin::{Admin, AdminError};

use crate::{
    folder::{source::Source, verify_only},
    progress::log_progress,
    restore::Restore,
};

/// The hub is on this machine, whose disk may be failing and slow.
const ANSWER_WITHIN: Duration = Duration::from_secs(60);

/// A finished backup. Only its list of contents is verified, so that the rest of a damaged one can be used.
pub struct Backup {
    /// Its folder.
    pub dir: PathBuf,
    /// The group that it is of; `None`: its release did not note that.
    pub group: Option<u64>,
    /// Unix time when it was begun.
    pub begun_at_ms: u64,
    /// The hubs have checked every copy in it.
    pub is_verified: bool,
    /// The newest record in its forums. Accounts, passwords and sites were saved after it.
    pub forums_record: u64,
    /// The hubs' newest record when all of that was saved.
    pub last_record: u64,
    /// Its forums.
    pub forums: Vec<ForumFile>,
    source: Source,
}

/// The copy of one forum.
pub struct ForumFile {
    /// Where it is.
    pub path: PathBuf,
    /// What [`crate::hash_of`] gives while it is intact.
    pub sha256: String,
    /// The record through which it has everything.
    pub record: u64,
}

impl Backup {
    /// Reads the list of contents of a folder, or of a tar file from the dashboard.
    pub fn open(named: &Path) -> Result<Self, AdminError> {
        let source = Source::open(named)?;
        let dir = source.dir.clone();
        let (contents, _) = verify_only(&dir, log_progress, |_| false)?;
        let forums_record = contents.forums.iter().map(|kept| kept.record).max().unwrap_or(0);
        let forums = contents.forums.into_iter();
        Ok(Self {
            group: contents.group,
            begun_at_ms: contents.begun_at_ms,
            is_verified: contents.verified,
            forums_record,
            last_record: forums_record.max(contents.ids.next_task.saturating_sub(1)),
            forums: forums
                .map(|kept| ForumFile { path: dir.join(kept.file), sha256: kept.sha256, record: kept.record })
                .collect(),
            dir,
            source,
        })
    }

    /// Does what `hubctl restore` does, through the hub at `host:port`. Returns what was left out.
    pub async fn restore(
        &self,
        hub: String,
        token: String,
        now_ms: u64,
    ) -> Result<Option<String>, AdminError> {
        let admin = Admin::new(&[hub], ANSWER_WITHIN)?.with_token(token.into())?;
        let restore = Restore { dir: &self.source.named, drill: false, now_ms, progress: log_progress };
        Ok(restore.run_from(&self.source, &admin).await?.problem())
    }
}
