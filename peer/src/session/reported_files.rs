//! Remembers the files that this peer has reported missing, also over a restart.
//!
//! Hubs take such a file off the list of those to keep. If it comes back, as on a disk that is mounted again, it may be the last copy.
//! So it is offered to the hubs, and is deleted only when they name it.

use std::{
    collections::BTreeSet,
    fs::{self, OpenOptions},
    io,
    os::unix::fs::{FileExt, OpenOptionsExt},
    path::{Path, PathBuf},
};

use loop_net::private_file;
use loop_proto::{
    archive::{hash_list, hashes},
    content::{ContentHash, HASH_BYTES},
};

/// It has one hash after the other, and lies outside the folder whose files vanish.
const FILE: &str = "missing-files";
/// So many hashes take 64 MiB on the disk.
const FILES_MAX: usize = 1 << 21;

/// The reported files that have been neither sent again nor deleted since.
#[derive(Default)]
pub struct ReportedFiles {
    path: PathBuf,
    files: BTreeSet<ContentHash>,
    /// The list on the disk differs from `files`.
    is_unsaved: bool,
}

impl ReportedFiles {
    pub fn load(data_dir: &Path) -> io::Result<Self> {
        let path = data_dir.join(FILE);
        let list = match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            list => list?,
        };
        Ok(Self { path, files: hashes(&list).collect(), is_unsaved: false })
    }

    pub fn contains(&self, hash: ContentHash) -> bool {
        self.files.contains(&hash)
    }

    /// Adds files, and waits for the disk. If that fails, [`Self::save`] tries again.
    pub fn add(&mut self, mut files: Vec<ContentHash>) {
        files.retain(|hash| self.files.len() < FILES_MAX && self.files.insert(*hash));
        if !files.is_empty()
            && let Err(error) = self.append(&files)
        {
            tracing::warn!(%error, "the list of missing files cannot be saved");
            self.is_unsaved = true;
        }
    }

    fn append(&self, files: &[ContentHash]) -> io::Result<()> {
        let list =
            OpenOptions::new().create(true).truncate(false).write(true).mode(0o600).open(&self.path)?;
        // A crash may have left a part of a hash at the end.
        let length = list.metadata()?.len();
        list.write_all_at(&hash_list(files), length - length % HASH_BYTES as u64)?;
        list.sync_all()
    }

    pub fn remove(&mut self, hash: ContentHash) {
        self.is_unsaved |= self.files.remove(&hash);
    }

    /// Writes the list even if it has not changed.
    pub fn save_again(&mut self) {
        self.is_unsaved = true;
        self.save();
    }

    /// Brings the list on the disk up to date, if it can.
    pub fn save(&mut self) {
        if !self.is_unsaved {
            return;
        }
        let files: Vec<_> = self.files.iter().copied().collect();
        self.is_unsaved = if files.is_empty() {
            private_file::remove(&self.path).is_err()
        } else {
            private_file::replace(&self.path, &hash_list(&files)).is_err()
        };
    }
}
