//! A finished backup on disk: its checksums, and what a later backup can take over from it.

pub mod index;
pub mod source;
pub mod summary;

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File},
    io::{self, Read},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use data_encoding::HEXLOWER;
use loop_admin::AdminError;
use loop_net::paths;
use loop_peer_store::message_keys;
use loop_proto::{import_file::PEOPLE, v1};
use prost::Message;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::{options::SavedOptions, progress::Progress};

/// Hashes of all files, as `sha256sum --check` reads them. Written last.
pub const SUMS: &str = "SHA256SUMS";
/// What `hubctl backup` prints, as JSON.
pub const CONTENTS: &str = "backup.json";
/// The visitors' sessions.
pub const SESSIONS: &str = "sessions.loop";
/// The ids of what was deleted and erased. Backups of earlier releases have none.
pub const TOMBSTONES: &str = "tombstones.loop";
/// The details of forums and accounts, as one `Details` message. Backups of releases up to 0.4.0 have none.
pub const DETAILS: &str = "details.pb";

/// What is read of [`CONTENTS`]. Backups of earlier releases lack some of it.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Contents {
    /// The id of the group that it is of.
    pub group: Option<u64>,
    pub begun_at_ms: u64,
    pub verified: bool,
    pub forums: Vec<Kept>,
    /// These forums exist, but no peer has given a copy.
    pub missing: Vec<MissingForum>,
    /// What the backup said that it lacks.
    pub lacks: Vec<String>,
    /// The ids that its group would have given out next.
    pub ids: NextIds,
    /// The bounds that differ from a new group's, by name.
    pub bounds: BTreeMap<String, u64>,
    /// These are the cluster's options that the operator had set.
    pub options: SavedOptions,
    /// Its `message.key` is missing or damaged. Nothing in a backup needs that file.
    #[serde(skip)]
    pub has_lost_key: bool,
}

#[derive(Deserialize)]
pub struct MissingForum {
    pub forum: u32,
}

impl Contents {
    fn of(backup: &Path) -> io::Result<Self> {
        Ok(serde_json::from_slice(&fs::read(backup.join(CONTENTS))?)?)
    }
}

/// The ids that a group gives out next. A field is 0 if a backup does not have it.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct NextIds {
    /// The next message gets this id.
    pub next_message: u64,
    /// This is the limit of messages' ids.
    pub message_limit: u64,
    /// The next task gets this id.
    pub next_task: u64,
    /// The next user gets this id.
    pub next_user: u64,
    /// The next forum gets this id.
    pub next_forum: u64,
}

impl From<v1::IdsReply> for NextIds {
    fn from(ids: v1::IdsReply) -> Self {
        Self {
            next_message: ids.next_message_id,
            message_limit: ids.message_id_limit,
            next_task: ids.next_task_id,
            next_user: ids.next_user_id,
            next_forum: ids.next_forum_id,
        }
    }
}

/// A forum's copy.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Kept {
    /// The forum.
    pub forum: u32,
    /// Its file.
    pub file: String,
    /// How many bytes that has.
    pub bytes: u64,
    /// And their hash.
    pub sha256: String,
    /// How many messages are in it that will be restored: those that are deleted or unfinished are not.
    pub messages: u64,
    /// The record of the log through which it has everything.
    pub record: u64,
    /// The digest of the rows as peers store them, which `hubctl verify` shows.
    pub digest: String,
    /// How its messages were verified.
    #[serde(default)]
    pub verification: Verification,
    /// Not every visitor may read the forum, so its file keeps it shut on an AtomJump server.
    #[serde(default)]
    pub is_locked: bool,
}

impl Kept {
    /// Whether its messages are known to be what was written.
    pub const fn is_verified(&self) -> bool {
        matches!(self.verification, Verification::Fingerprints | Verification::Compared)
    }
}

/// What is known about the messages in a forum's copy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verification {
    /// They match the hubs' fingerprints.
    Fingerprints,
    /// Some have no fingerprint, and most copies of the forum equal this one.
    Compared,
    /// Some have no fingerprint, and there was no copy to compare with.
    #[default]
    Unverified,
    /// They contradict the fingerprints or other copies, and no peer sent better ones.
    Damaged,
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
            let contents = Contents::of(&dir).ok()?;
            let forums = contents.forums.into_iter().map(|kept| (kept.forum, kept)).collect();
            (contents.group == Some(group)).then_some(Self { dir, forums })
        })
    }

    /// Takes over the copy of a forum, if that was verified and has all records up to `newest_record`.
    pub fn link_forum(&self, forum: u32, newest_record: u64, to: &Path) -> Option<Kept> {
        let kept =
            self.forums.get(&forum).filter(|kept| kept.is_verified() && kept.record >= newest_record)?;
        self.link(&kept.file, &kept.sha256, to).then(|| kept.clone())
    }

    /// Puts a file into the backup `to`, if it is here and still has this hash. It is a hard link where the file system has them.
    pub fn link(&self, name: &str, sha256: &str, to: &Path) -> bool {
        let (from, to) = (self.dir.join(name), to.join(name));
        hash_of(&from).is_ok_and(|hash| hash == sha256)
            && (fs::hard_link(&from, &to).is_ok() || fs::copy(&from, &to).is_ok())
    }
}

/// Fails unless the backup is finished, and every file in it is as it was written. Returns its contents and the names of its files.
pub fn verify(backup: &Path, progress: Progress) -> Result<(Contents, BTreeSet<String>), AdminError> {
    verify_only(backup, progress, |_| true)
}

/// The same, but reads only [`CONTENTS`] and the files that are `wanted`.
pub fn verify_only(
    backup: &Path,
    progress: Progress,
    wanted: fn(&str) -> bool,
) -> Result<(Contents, BTreeSet<String>), AdminError> {
    let shown = backup.display();
    let sums = fs::read_to_string(backup.join(SUMS)).map_err(|error| {
        if error.kind() == io::ErrorKind::PermissionDenied {
            return AdminError::Usage(format!(
                "cannot read {shown}: {error}; only the user who made a backup may read it"
            ));
        }
        let why = paths::explain(&backup.join(SUMS), &error);
        AdminError::Usage(format!(
            "there is no finished backup in {shown}: name a folder that `hubctl backup` has written. {SUMS}: {why}"
        ))
    })?;
    let damaged = |name: &str, why: &str| {
        AdminError::Impossible(format!(
            "{name} in {shown} is damaged: {why}. Nothing was restored. Take that file from another copy of the backup; \
             `sha256sum --check {SUMS}` there lists all such"
        ))
    };
    let done = progress("verifying files", sums.lines().count() as u64);
    let mut names = BTreeSet::new();
    let mut has_lost_key = false;
    for line in sums.lines() {
        done.add(1);
        let (sha256, name) = line.split_once("  ").ok_or_else(|| damaged(SUMS, "a line names no file"))?;
        if name == message_keys::FILE {
            let file = backup.join(name);
            has_lost_key = match hash_of(&file) {
                Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
                    return Err(unreadable(&file, &error));
                }
                hash => !hash.is_ok_and(|hash| hash == sha256),
            };
        } else if name == CONTENTS || wanted(name) {
            let file = backup.join(name);
            let hash = hash_of(&file).map_err(|error| {
                if error.kind() == io::ErrorKind::PermissionDenied {
                    return unreadable(&file, &error);
                }
                damaged(name, &error.to_string())
            })?;
            if hash != sha256 {
                return Err(damaged(name, "its checksum is wrong"));
            }
        }
        names.insert(name.to_owned());
    }
    drop(done);
    let unlisted = |name: &str| damaged(SUMS, &format!("it does not list {name}"));
    // The contents are the last line, so a list that is cut off lacks them.
    if let Some(name) = [CONTENTS, PEOPLE].into_iter().find(|name| !names.contains(*name)) {
        return Err(unlisted(name));
    }
    let contents = Contents::of(backup).map_err(|error| damaged(CONTENTS, &error.to_string()))?;
    match contents.forums.iter().find(|kept| !names.contains(&kept.file)) {
        Some(kept) => Err(unlisted(&kept.file)),
        None => Ok((Contents { has_lost_key, ..contents }, names)),
    }
}

/// Reads the details of a backup. One of an earlier release has none.
pub fn read_details(backup: &Path) -> Result<v1::Details, AdminError> {
    let file = backup.join(DETAILS);
    match fs::read(&file).and_then(|bytes| Ok(v1::Details::decode(&bytes[..])?)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(v1::Details::default()),
        details => details.map_err(|error| unreadable(&file, &error)),
    }
}

/// The SHA-256 of a file, in hexadecimal digits.
pub fn hash_of(path: &Path) -> io::Result<String> {
    let (mut file, mut hash, mut buffer) = (File::open(path)?, Sha256::new(), [0; 16 << 10]);
    loop {
        match file.read(&mut buffer)? {
            0 => return Ok(HEXLOWER.encode(&hash.finalize()[..])),
            length => hash.update(&buffer[..length]),
        }
    }
}

/// What to say of a file or folder that cannot be read.
pub fn unreadable(at: &Path, error: &io::Error) -> AdminError {
    AdminError::Usage(format!("cannot read {}: {}", at.display(), paths::explain(at, error)))
}
