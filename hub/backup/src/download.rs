//! Makes a backup as one tar file, which the dashboard hands to a browser.
//!
//! The backup's folder is packed into a file without a name. So no copy of the data outlasts the download, and an erasure misses none.

use std::{
    fs::{self, File},
    io::{self, Seek},
    path::Path,
};

use loop_admin::AdminError;

use crate::{
    folder::source::PACKED_FOLDER,
    make::{
        room::{OwnHub, back_up_within},
        unwritable,
    },
};

const NO_ROOM: &str = "the hub's disk has no room for a backup: free some space, or run `hubctl backup` with a folder on another disk";

/// What is to be done.
pub struct Download<'a> {
    /// This hub makes the backup.
    pub hub: &'a OwnHub,
    /// The backup is made in this folder, which does not exist before or afterwards.
    pub work_dir: &'a Path,
    /// Unix time when it was begun, milliseconds.
    pub now_ms: u64,
}

/// A complete backup that has not been handed over yet.
pub struct Packed {
    /// This is the tar file, positioned at its start.
    pub file: File,
    /// The hubs have checked every copy in it.
    pub is_verified: bool,
}

/// Removes its folder, also if the future that owns it is dropped.
struct WorkDir<'a>(&'a Path);

impl Drop for WorkDir<'_> {
    fn drop(&mut self) {
        // The hub's next start tries again.
        let _ = fs::remove_dir_all(self.0);
    }
}

impl Download<'_> {
    /// Makes the backup. One that lacks something is an error, because a browser could not show that beside the file.
    pub async fn run(&self) -> Result<Packed, AdminError> {
        let admin = self.hub.connect()?;
        let _work_dir = WorkDir(self.work_dir);
        let dir = self.work_dir.join(PACKED_FOLDER);

        let made = back_up_within(&admin, &dir, self.now_ms, self.hub.reserve_bytes(self.work_dir)).await?;
        let report = made.ok_or_else(|| AdminError::Impossible(NO_ROOM.to_owned()))?;
        if let Some(why) = report.problem() {
            return Err(AdminError::Unfinished(format!("{why}. `hubctl backup` saves all that can be read")));
        }
        let file = pack(self.work_dir).map_err(|error| unwritable(self.work_dir, &error))?;
        Ok(Packed { file, is_verified: report.verified })
    }
}

/// Moves the backup into a tar file. Each file is deleted as soon as it is in there, so the disk needs room for only one copy.
fn pack(work_dir: &Path) -> io::Result<File> {
    let mut tar = tar::Builder::new(io::BufWriter::new(tempfile::tempfile_in(work_dir)?));
    let mut folders = vec![Path::new(PACKED_FOLDER).to_owned()];
    while let Some(folder) = folders.pop() {
        tar.append_dir(&folder, work_dir.join(&folder))?;
        for entry in fs::read_dir(work_dir.join(&folder))? {
            let entry = entry?;
            let name = folder.join(entry.file_name());
            if entry.file_type()?.is_dir() {
                folders.push(name);
            } else {
                tar.append_file(&name, &mut File::open(entry.path())?)?;
                fs::remove_file(entry.path())?;
            }
        }
    }
    let mut file = tar.into_inner()?.into_inner()?;
    file.rewind()?;
    Ok(file)
}
