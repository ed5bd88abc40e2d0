//! Checks that a program can get at everything in its data folder.

use std::{
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use loop_proto::hub_folder::{
    ANCHOR_FOLDER, FORMAT_FILE, GROUP_FILE, IDENTITY, JOIN_STRING, LOG_FOLDER, RECOVERY_FOLDER,
    SNAPSHOT_FOLDER,
};
use rustix::{fs::Access, process::getuid};

use super::obstacle::{
    Need, Obstacle, check_access, check_mount_point, check_way, nearest, not_a_folder, probably_meant,
    user_name,
};

/// What one program keeps in its data folder. Other entries are not checked, because people put their own files there.
#[derive(Debug)]
pub struct DataFolder {
    /// The program's name without `loop-`.
    program: &'static str,
    /// The entry that shows that the program has run here.
    marker: &'static str,
    /// Entries whose files are changed in place, and so must be writable.
    changed: &'static [&'static str],
    /// Entries whose files are only read or replaced.
    replaced: &'static [&'static str],
    /// The entry that is the data folder of a built-in peer.
    peer: Option<&'static str>,
}

/// The data folder of `loop-hub`.
pub const HUB: DataFolder = DataFolder {
    program: "hub",
    marker: LOG_FOLDER,
    changed: &[LOG_FOLDER],
    replaced: &[GROUP_FILE, FORMAT_FILE, JOIN_STRING, SNAPSHOT_FOLDER, RECOVERY_FOLDER],
    peer: Some(ANCHOR_FOLDER),
};

/// The data folder of `loop-peer`.
pub const PEER: DataFolder = DataFolder {
    program: "peer",
    marker: "identity.json",
    changed: &["lock", "loop.sqlite3", "loop.sqlite3-wal", "loop.sqlite3-shm"],
    replaced: &[
        "identity.json",
        "signing-key",
        "hubs",
        "hubs-key",
        "sites",
        "images",
        "missing-files",
        "content",
        "archive",
        "checkpoints",
        "forgotten",
    ],
    peer: None,
};

/// The data folder of `loop-device`.
pub const DEVICE: DataFolder = DataFolder {
    program: "device",
    marker: "device.sqlite3",
    changed: &["device.sqlite3", "device.sqlite3-wal", "page-url"],
    replaced: &["key", "papers"],
    peer: None,
};

impl DataFolder {
    /// Fails if anything but damage keeps this process from the data. A folder that does not exist yet passes, if it can be made.
    pub fn check(&self, dir: &Path, need: Need) -> Result<(), Obstacle> {
        let dir = if dir.as_os_str().is_empty() { Path::new(".") } else { dir };
        self.check_within(dir, need, dir)
    }

    fn check_within(&self, dir: &Path, need: Need, tree: &Path) -> Result<(), Obstacle> {
        check_way(dir)?;
        if !dir.exists() {
            return if need == Need::Write { self.check_creatable(dir) } else { Ok(()) };
        }
        if !dir.is_dir() {
            return Err(not_a_folder(dir));
        }

        let wanted = if need == Need::Write { Access::READ_OK | Access::WRITE_OK } else { Access::READ_OK };
        let of_folders = wanted | Access::EXEC_OK;
        check_access(dir, of_folders, Some(tree))?;
        for (names, of_files) in [(self.changed, wanted), (self.replaced, Access::READ_OK)] {
            for path in names.iter().map(|name| dir.join(name)).filter(|path| path.symlink_metadata().is_ok())
            {
                check_mount_point(&path)?;
                check_all(path, of_folders, of_files, tree)?;
            }
        }

        // Stray files below a mount point must not pass for the disk's contents.
        if !self.has_data(dir) {
            check_way(&dir.join(self.marker))?;
        }
        let peer = self.peer.map(|name| dir.join(name)).filter(|path| path.symlink_metadata().is_ok());
        peer.map_or(Ok(()), |peer| PEER.check_within(&peer, need, tree))
    }

    fn check_creatable(&self, dir: &Path) -> Result<(), Obstacle> {
        check_access(nearest(dir), Access::WRITE_OK, None).map_err(|obstacle| {
            Obstacle::new(
                format!("{} does not exist and cannot be made, because {}", dir.display(), obstacle.cause),
                format!("{}. Otherwise make it, so that this user can write there", self.where_to_look(dir)),
            )
        })
    }

    fn has_data(&self, dir: &Path) -> bool {
        let marker = dir.join(self.marker);
        fs::read_dir(&marker).map_or(marker.exists(), |mut entries| entries.next().is_some())
    }

    /// Says where to look for the data if the folder has none. That is no error by itself, because every first start is like this.
    pub fn absence(&self, dir: &Path) -> Option<Obstacle> {
        if self.has_data(dir) {
            return None;
        }
        let cause = if dir.exists() {
            format!("{} has no `{}` of a {}", dir.display(), self.marker, self.program)
        } else {
            format!("{} does not exist", dir.display())
        };
        Some(Obstacle::new(cause, self.where_to_look(dir)))
    }

    fn where_to_look(&self, dir: &Path) -> String {
        let program = self.program;
        let packaged = PathBuf::from(format!("/var/lib/loop-{program}"));
        let meant = probably_meant(dir, |other| self.has_data(other))
            .or_else(|| self.has_data(&packaged).then_some(packaged));
        let hint = meant.map(|other| format!(" (did you mean {}?)", other.display())).unwrap_or_default();
        format!(
            "if the {program} has run before, check the folder's name{hint}, and that its disk is mounted"
        )
    }

    /// Returns a warning if root is about to write into another user's folder. Containers do that on purpose, so it is no error.
    pub fn root_warning(&self, dir: &Path) -> Option<String> {
        let owner = fs::metadata(dir).ok()?.uid();
        (getuid().is_root() && owner != 0).then(|| {
            format!(
                "this {} runs as root, but {} belongs to {}, who will need `chown -R` to use the new files",
                self.program,
                dir.display(),
                user_name(owner)
            )
        })
    }
}

/// Checks a file, or a folder with all that is in it. Only `top` may be a link to a folder, so the walk always ends.
fn check_all(top: PathBuf, of_folders: Access, of_files: Access, tree: &Path) -> Result<(), Obstacle> {
    if !top.is_dir() {
        return check_access(&top, of_files, Some(tree));
    }
    let mut folders = vec![top];
    while let Some(folder) = folders.pop() {
        check_access(&folder, of_folders, Some(tree))?;
        for entry in fs::read_dir(&folder).into_iter().flatten().flatten() {
            let name = entry.file_name();
            if !entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                if let Some(wanted) = access_to(&name.to_string_lossy(), of_files) {
                    check_access(&entry.path(), wanted, Some(tree))?;
                }
            } else if name != "lost+found" {
                folders.push(entry.path());
            }
        }
    }
    Ok(())
}

/// Returns how much of the `usual` access a file needs, or `None` for a stray file such as `db.bak`.
fn access_to(name: &str, usual: Access) -> Option<Access> {
    // The log's identity and sled's snapshots are never changed in place.
    if name == IDENTITY || name.starts_with("snap.") {
        return Some(Access::READ_OK);
    }
    let is_ours =
        name.rsplit_once('.').is_none_or(|(_, ending)| ["seg", "snapshot", "sql"].contains(&ending));
    is_ours.then_some(usual)
}
