//! A finished backup on disk: its checksums, and what a later backup can take over from it.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, Read},
    os::unix::fs::{DirBuilderExt, MetadataExt},
    path::{Path, PathBuf},
};

use data_encoding::HEXLOWER;
use loop_admin::AdminError;
use serde::Deserialize;
use sha2::{Digest, Sha256};

use super::view::{Kept, Verification};

/// Hashes of all files, as `sha256sum --check` reads them. Written last.
pub const SUMS: &str = "SHA256SUMS";
/// What `hubctl backup` prints, as JSON.
pub const CONTENTS: &str = "backup.json";

/// What is read of [`CONTENTS`]. Backups of earlier releases lack some of it.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Contents {
    /// The id of the group that it is of.
    pub group: Option<u64>,
    forums: Vec<Kept>,
    /// What the backup said that it lacks.
    pub lacks: Vec<String>,
}

impl Contents {
    /// Empty if the file cannot be read: whoever needs more checks the checksums first.
    pub fn of(backup: &Path) -> Self {
        let text = fs::read(backup.join(CONTENTS)).unwrap_or_default();
        serde_json::from_slice(&text).unwrap_or_default()
    }
}

/// The newest finished backup of the same group.
pub struct Previous {
    /// Its folder.
    pub dir: PathBuf,
    forums: BTreeMap<u32, Kept>,
}

impl Previous {
    /// Looks among the folders beside `dir`. Only those of the same user count: others could plant one.
    pub fn beside(dir: &Path, group: u64) -> Option<Self> {
        let dir = fs::canonicalize(dir).ok()?;
        let owner = fs::metadata(&dir).ok()?.uid();
        let finished = |sibling: PathBuf| {
            let sums = fs::metadata(sibling.join(SUMS)).ok()?;
            let is_own = fs::metadata(&sibling).ok()?.uid() == owner && sums.uid() == owner;
            is_own.then_some((sums.modified().ok()?, sibling))
        };
        let mut siblings: Vec<_> =
            fs::read_dir(dir.parent()?).ok()?.filter_map(|entry| finished(entry.ok()?.path())).collect();
        siblings.sort_unstable();
        siblings.into_iter().rev().find_map(|(_, dir)| {
            let contents = Contents::of(&dir);
            let forums = contents.forums.into_iter().map(|kept| (kept.forum, kept)).collect();
            (contents.group == Some(group)).then_some(Self { dir, forums })
        })
    }

    /// Takes over the copy of a forum, if that was verified and has all records up to `newest_record`.
    pub fn link_forum(&self, forum: u32, newest_record: u64, to: &Path) -> Option<Kept> {
        let is_verified =
            |kept: &&Kept| matches!(kept.verification, Verification::Fingerprints | Verification::Compared);
        let kept = self.forums.get(&forum).filter(is_verified).filter(|kept| kept.record >= newest_record)?;
        self.link(&kept.file, &kept.sha256, to).then(|| kept.clone())
    }

    /// Puts a file into the backup `to`, if it is here and still has this hash. It is a hard link where the file system has them.
    pub fn link(&self, name: &str, sha256: &str, to: &Path) -> bool {
        let (from, to) = (self.dir.join(name), to.join(name));
        hash_of(&from).is_ok_and(|hash| hash == sha256)
            && (fs::hard_link(&from, &to).is_ok() || fs::copy(&from, &to).is_ok())
    }
}

/// Fails unless the backup is finished, and every file in it is as it was written.
pub fn verify(backup: &Path) -> Result<(), AdminError> {
    let shown = backup.display();
    let sums = fs::read_to_string(backup.join(SUMS)).map_err(|error| {
        if error.kind() == io::ErrorKind::PermissionDenied {
            return AdminError::Usage(format!(
                "cannot read {shown}: {error}; only the user who made a backup may read it"
            ));
        }
        AdminError::Usage(format!(
            "there is no finished backup in {shown}: name a folder that `hubctl backup` has written"
        ))
    })?;
    for (sha256, name) in sums.lines().filter_map(|line| line.split_once("  ")) {
        let why = match hash_of(&backup.join(name)) {
            Ok(hash) if hash == sha256 => continue,
            Ok(_) => "its checksum is wrong".to_owned(),
            Err(error) => error.to_string(),
        };
        return Err(AdminError::Impossible(format!(
            "{name} in {shown} is damaged: {why}. Nothing was restored. Take that file from another copy of the backup; \
             `sha256sum --check {SUMS}` there lists all such"
        )));
    }
    Ok(())
}

/// Where a restore keeps its own files: in the backup, or in a private temporary folder if that is read-only. It is the same for each
/// attempt, so that an interrupted one continues.
pub fn work_folder(backup: &Path) -> io::Result<PathBuf> {
    if rustix::fs::access(backup, rustix::fs::Access::WRITE_OK).is_ok() {
        return Ok(backup.to_owned());
    }
    let folder = std::env::temp_dir().join(format!("hubctl-restore-{}", hash_of(&backup.join(SUMS))?));
    fs::DirBuilder::new().recursive(true).mode(0o700).create(&folder)?;
    if fs::symlink_metadata(&folder)?.uid() != rustix::process::geteuid().as_raw() {
        return Err(io::Error::other(format!("{} belongs to another user", folder.display())));
    }
    Ok(folder)
}

fn hash_of(path: &Path) -> io::Result<String> {
    let (mut file, mut hash, mut buffer) = (File::open(path)?, Sha256::new(), [0; 16 << 10]);
    loop {
        match file.read(&mut buffer)? {
            0 => return Ok(HEXLOWER.encode(&hash.finalize()[..])),
            length => hash.update(&buffer[..length]),
        }
    }
}
