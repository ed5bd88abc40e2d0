//! Keeps what the hubs have forgotten.
//!
//! A server that was recovered from its archive lacks the end of its log, and this peer's copies are about to be made equal to the
//! server's. What only they have is first saved in the folder `forgotten`, which stays until an operator discards it.

use std::{
    collections::BTreeSet,
    fs::{self, DirBuilder, File},
    io,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
    time::{Duration, UNIX_EPOCH},
};

use loop_proto::{archive, v1};

use crate::backend::{Backend, Scope};

/// The folder.
pub struct Forgotten {
    dir: PathBuf,
}

impl Forgotten {
    /// Inside the data folder.
    pub fn within(data_dir: &Path) -> Self {
        Self { dir: data_dir.join("forgotten") }
    }

    /// Whether anything is kept.
    pub fn exists(&self) -> bool {
        self.dir.exists()
    }

    /// Saves the forums with messages that `recovery` has lost, and the forums and files that have come since. It may be repeated.
    pub fn keep_lost_end(
        &self,
        backend: &dyn Backend,
        recovery: &v1::Recovery,
        remembered: &BTreeSet<u32>,
    ) -> anyhow::Result<()> {
        let dir = self.dir.join(format!("recovery-{}", recovery.epoch));
        for forum in backend.forums_on_disk()? {
            // A forum that has moved here in the lost end may be gone where the hubs look for it.
            let known_through = if remembered.contains(&forum.get()) { recovery.last_message } else { 0 };
            if !backend.forum_rows_by_id(forum, known_through, 1)?.messages.is_empty() {
                let file = make_folder(&dir)?.join(format!("{forum}.sql"));
                backend.export(Scope::Forum(forum), 0, &file, &|_| {})?;
            }
        }

        let since = UNIX_EPOCH + Duration::from_millis(recovery.at_ms);
        for file in fs::read_dir(self.dir.with_file_name("content")).into_iter().flatten() {
            let file = file?;
            if file.metadata()?.modified()? > since {
                fs::copy(file.path(), make_folder(&dir)?.join(file.file_name()))?;
            }
        }

        if dir.exists() {
            rustix::fs::syncfs(File::open(&dir)?)?;
            tracing::warn!(dir = %dir.display(), "the hubs were recovered without their last writes, which are kept here");
        }
        Ok(())
    }

    /// Moves a copy of the archive into a folder that `loop-hub recover --peer` can read.
    pub fn keep_archive(&self, copy: &Path) -> io::Result<()> {
        let mut names = (1..).map(|number| self.dir.join(format!("archive-{number}")));
        let dir = names.find(|name| !name.exists()).expect("the numbers do not end");
        fs::rename(copy, make_folder(&dir)?.join(archive::FOLDER))?;
        tracing::warn!(dir = %dir.display(), "this peer had an archive that the hubs do not know, which is kept here");
        Ok(())
    }

    /// Deletes all of it.
    pub fn discard(&self) -> io::Result<()> {
        remove_folder(&self.dir)
    }
}

fn make_folder(dir: &Path) -> io::Result<&Path> {
    DirBuilder::new().recursive(true).mode(0o700).create(dir).map(|()| dir)
}

/// Deletes a folder, if it is there.
pub fn remove_folder(dir: &Path) -> io::Result<()> {
    if dir.exists() { fs::remove_dir_all(dir) } else { Ok(()) }
}
