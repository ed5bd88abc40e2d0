//! Makes a backup as one tar file, which the dashboard hands to a browser.
//!
//! The backup's folder is packed into a file without a name. So no copy of the data outlasts the download, and an erasure misses none.

use std::{
    fs::{self, File},
    io::{self, Seek},
    path::Path,
    time::Duration,
};

use futures::future::{Either, select};
use loop_admin::{Admin, AdminError};
use loop_net::disk;
use tokio::time::sleep;

use crate::{
    make::{NewBackup, unwritable},
    progress::Counter,
};

/// This is the name of the backup's folder in the tar file.
const FOLDER: &str = "loop-backup";
const ANSWER_WITHIN: Duration = Duration::from_secs(15);
/// A backup writes less than this between two looks at the disk.
const SPARE_BYTES: u64 = 128 << 20;
const LOOK_AT_DISK_EVERY: Duration = Duration::from_millis(100);

/// What is to be done.
pub struct Download<'a> {
    /// This is the hub's address for operators.
    pub hub: String,
    /// This is the admin token, with the hubs' key if the connection needs TLS.
    pub token: String,
    /// The backup is made in this folder, which does not exist before or afterwards.
    pub work_dir: &'a Path,
    /// The hub takes no messages if its disk has less room than this.
    pub min_free_bytes: u64,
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
        let admin = Admin::new(std::slice::from_ref(&self.hub), ANSWER_WITHIN)?
            .with_token(self.token.clone().into())?;
        let _work_dir = WorkDir(self.work_dir);
        let dir = self.work_dir.join(FOLDER);
        let backup = NewBackup {
            dir: &dir,
            without_majority: false,
            now_ms: self.now_ms,
            progress: |_, _| Counter::new(drop),
        };

        let report = match select(Box::pin(self.until_disk_is_short()), Box::pin(backup.run(&admin))).await {
            Either::Left((error, _)) => return Err(error),
            Either::Right((report, _)) => report?,
        };
        if let Some(why) = report.problem() {
            return Err(AdminError::Unfinished(format!("{why}. `hubctl backup` saves all that can be read")));
        }
        let file = pack(self.work_dir).map_err(|error| unwritable(self.work_dir, &error))?;
        Ok(Packed { file, is_verified: report.verified })
    }

    async fn until_disk_is_short(&self) -> AdminError {
        let data_dir = self.work_dir.parent().unwrap_or(self.work_dir);
        while !disk::free(data_dir).is_ok_and(|free| free < self.min_free_bytes + SPARE_BYTES) {
            sleep(LOOK_AT_DISK_EVERY).await;
        }
        AdminError::Impossible(
            "the hub's disk has no room for a backup: free some space, or run `hubctl backup` with a folder on another disk".to_owned(),
        )
    }
}

/// Moves the backup into a tar file. Each file is deleted as soon as it is in there, so the disk needs room for only one copy.
fn pack(work_dir: &Path) -> io::Result<File> {
    let mut tar = tar::Builder::new(io::BufWriter::new(tempfile::tempfile_in(work_dir)?));
    let mut folders = vec![Path::new(FOLDER).to_owned()];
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
