//! Opens what an operator names as a backup: its folder, or the tar file that the dashboard has made of it.

use std::{
    fs::{self, DirEntry, File, Permissions},
    io,
    os::unix::fs::{MetadataExt, PermissionsExt},
    path::{Path, PathBuf},
};

use loop_admin::AdminError;
use tempfile::TempDir;

use super::{SUMS, unreadable};

/// This is the name of the backup's folder in a tar file.
pub const PACKED_FOLDER: &str = "loop-backup";
const UNPACKED_PREFIX: &str = ".loop-unpacked-";

/// A backup whose files can be read.
pub struct Source {
    /// The operator has named this folder or file.
    pub named: PathBuf,
    /// The backup's files are in this folder.
    pub dir: PathBuf,
    /// A tar file is unpacked here for as long as this value lives.
    _unpacked: Option<Unpacked>,
}

/// A temporary folder. Its lock tells it from one that an interrupted restore has left.
struct Unpacked {
    dir: TempDir,
    _lock: File,
}

impl Source {
    pub fn open(named: &Path) -> Result<Self, AdminError> {
        Self::open_only(named, |_| true)
    }

    /// Does the same, but unpacks only the files that are `wanted`.
    pub fn open_only(named: &Path, wanted: fn(&str) -> bool) -> Result<Self, AdminError> {
        if !named.is_file() {
            let inner = named.join(PACKED_FOLDER);
            let is_around = !named.join(SUMS).exists() && inner.join(SUMS).exists();
            let dir = if is_around { inner } else { named.to_owned() };
            return Ok(Self { named: named.to_owned(), dir, _unpacked: None });
        }

        let shown = named.display();
        let file = File::open(named).map_err(|error| unreadable(named, &error))?;
        if !is_packed_backup(named) {
            return Err(AdminError::Usage(format!(
                "{shown} is no backup: name a backup's folder, or the tar file from the dashboard. Unpack any other archive first"
            )));
        }
        let unpacked = private_folder_beside(named).map_err(|error| {
            AdminError::Usage(format!("there is no folder to unpack {shown} in: {error}. Name one in TMPDIR"))
        })?;
        unpack(file, unpacked.dir.path(), wanted).map_err(|error| {
            AdminError::Impossible(format!(
                "cannot unpack {shown}: {error}. The file is incomplete, or the disk has no room for a second copy. Nothing was \
                 restored"
            ))
        })?;
        let dir = unpacked.dir.path().join(PACKED_FOLDER);
        Ok(Self { named: named.to_owned(), dir, _unpacked: Some(unpacked) })
    }

    /// Lists the other backups in the same folder. Those of a third user do not count, because anybody could plant one.
    pub fn neighbours(&self) -> Vec<PathBuf> {
        let Ok(own) = fs::canonicalize(&self.named) else { return Vec::new() };
        let owner_of = |path: &Path| path.metadata().ok().map(|found| found.uid());
        let trusted = [owner_of(&own), Some(rustix::process::geteuid().as_raw())];
        let is_backup = |path: &Path| match path.extension() {
            Some(extension) if extension == "tar" && path.is_file() => is_packed_backup(path),
            _ => path.join(SUMS).exists() || path.join(PACKED_FOLDER).join(SUMS).exists(),
        };

        let entries = own.parent().and_then(|parent| fs::read_dir(parent).ok()).into_iter().flatten();
        let paths = entries.flatten().filter(|entry| !is_temporary(entry)).map(|entry| entry.path());
        paths.filter(|path| *path != own && trusted.contains(&owner_of(path)) && is_backup(path)).collect()
    }
}

fn is_packed_backup(file: &Path) -> bool {
    let first_name = || {
        let mut archive = tar::Archive::new(File::open(file).ok()?);
        let first = archive.entries().ok()?.next()?.ok()?;
        Some(first.path().ok()?.into_owned())
    };
    first_name().is_some_and(|name| name.starts_with(PACKED_FOLDER))
}

/// The file's own disk comes first, because the system's temporary folder may be in memory.
fn private_folder_beside(file: &Path) -> io::Result<Unpacked> {
    let beside = file.with_file_name(".");
    remove_leftovers(&beside);

    let mut builder = tempfile::Builder::new();
    builder.prefix(UNPACKED_PREFIX).permissions(Permissions::from_mode(0o700));
    let dir = builder.tempdir_in(beside).or_else(|_| builder.tempdir())?;
    let lock = File::open(dir.path())?;
    // A file system without locks only keeps its leftovers.
    let _ = lock.try_lock();
    Ok(Unpacked { dir, _lock: lock })
}

/// Removes what interrupted restores have unpacked in a folder, because it has private messages.
fn remove_leftovers(folder: &Path) {
    for entry in fs::read_dir(folder).into_iter().flatten().flatten().filter(is_temporary) {
        if File::open(entry.path()).is_ok_and(|dir| dir.try_lock().is_ok()) {
            // It may be another user's.
            let _ = fs::remove_dir_all(entry.path());
        }
    }
}

fn is_temporary(entry: &DirEntry) -> bool {
    entry.file_name().to_string_lossy().starts_with(UNPACKED_PREFIX)
}

fn unpack(file: File, to: &Path, wanted: fn(&str) -> bool) -> io::Result<()> {
    for entry in tar::Archive::new(file).entries_with_seek()? {
        let mut entry = entry?;
        let path = entry.path()?.into_owned();
        let name = path.strip_prefix(PACKED_FOLDER).ok().and_then(Path::to_str);
        if entry.header().entry_type().is_file() && name.is_some_and(wanted) {
            entry.unpack_in(to)?;
        }
    }
    Ok(())
}
