//! Puts the recovered files in the place of the damaged ones, so that an interruption at any point does no harm.
//!
//! All is prepared in `recovery.new`. Renaming that to `recovery` commits it: from then on no hub starts, and the next run finishes the
//! exchange. In the end the folder holds the old files, and is named `damaged-DATE`.

use std::{
    fs::{self, DirBuilder, File},
    io,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

use loop_proto::hub_folder::{ANCHOR_FOLDER, GROUP_FILE, LOG_FOLDER, RECOVERY_FOLDER, SNAPSHOT_FOLDER};

/// The pieces of the archive that were fetched so far.
pub const DOWNLOAD_FOLDER: &str = "recovery.download";
/// The configuration of a lost server, for its operator to read.
pub const FORMER_SETTINGS_FILE: &str = "former-settings.toml";
const PREPARING: &str = "recovery.new";
const NEW: &str = "new";
const SCRATCH: &str = "scratch";
const REPORT: &str = "report.txt";

/// A recovery that has changed nothing yet. Its files are deleted unless it is committed.
pub struct Preparation {
    dir: PathBuf,
    /// The data folder that is being made.
    pub new: PathBuf,
    /// For files that are of no use afterwards.
    pub scratch: PathBuf,
}

impl Preparation {
    /// Begins anew, whatever an interrupted run has prepared.
    pub fn begin(data_dir: &Path) -> io::Result<Self> {
        let dir = data_dir.join(PREPARING);
        if dir.exists() {
            fs::remove_dir_all(&dir)?;
        }
        let (new, scratch) = (dir.join(NEW), dir.join(SCRATCH));
        [&new, &scratch]
            .into_iter()
            .try_for_each(|dir| DirBuilder::new().recursive(true).mode(0o700).create(dir))?;
        Ok(Self { dir, new, scratch })
    }

    /// Makes the new files count. The report is kept for the run that finishes the exchange.
    pub fn commit(self, report: &str) -> io::Result<()> {
        fs::remove_dir_all(&self.scratch)?;
        fs::write(self.dir.join(REPORT), report)?;
        // One call for all files: a sync for each image would take hours for a million.
        rustix::fs::syncfs(File::open(&self.dir)?)?;
        rename(&self.dir, &self.dir.with_file_name(RECOVERY_FOLDER))
    }
}

impl Drop for Preparation {
    fn drop(&mut self) {
        // The next run deletes what is left. After a commit there is nothing.
        let _ = fs::remove_dir_all(&self.dir);
    }
}

/// Fails while a recovery has exchanged only some of the folder's files.
pub fn check_finished(data_dir: &Path) -> anyhow::Result<()> {
    anyhow::ensure!(
        !data_dir.join(RECOVERY_FOLDER).exists(),
        "`loop-hub recover` was interrupted in {}: run it again",
        data_dir.display()
    );
    // A hub would found a new server there.
    anyhow::ensure!(
        !data_dir.join(DOWNLOAD_FOLDER).exists(),
        "`loop-hub recover --key-file` has not finished in {}: run it again, or delete that folder",
        data_dir.display()
    );
    Ok(())
}

/// Finishes a committed recovery, if there is one. Returns its report, and the folder that has the old files.
pub fn finish(data_dir: &Path, date: &str) -> io::Result<Option<(String, PathBuf)>> {
    let dir = data_dir.join(RECOVERY_FOLDER);
    if !dir.exists() {
        return Ok(None);
    }
    for name in [GROUP_FILE, FORMER_SETTINGS_FILE, ANCHOR_FOLDER, SNAPSHOT_FOLDER, LOG_FOLDER] {
        let (new, current) = (dir.join(NEW).join(name), data_dir.join(name));
        if new.exists() {
            if current.exists() {
                rename(&current, &dir.join(name))?;
            }
            rename(&new, &current)?;
        }
    }
    if dir.join(NEW).exists() {
        fs::remove_dir(dir.join(NEW))?;
    }
    let report = fs::read_to_string(dir.join(REPORT))?;
    let numbered = (2..).map(|number| format!("damaged-{date}-{number}"));
    let mut names =
        std::iter::once(format!("damaged-{date}")).chain(numbered).map(|name| data_dir.join(name));
    let aside = names.find(|name| !name.exists()).expect("the numbers do not end");
    rename(&dir, &aside)?;
    Ok(Some((report, aside)))
}

/// Removes the folder that [`finish`] has returned, if there were no old files to put there.
pub fn remove_if_empty(aside: &Path) -> io::Result<()> {
    if fs::read_dir(aside)?.count() == 1 { fs::remove_dir_all(aside) } else { Ok(()) }
}

fn rename(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to)?;
    [from, to].into_iter().filter_map(Path::parent).try_for_each(|dir| File::open(dir)?.sync_all())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_exchange_that_was_interrupted_after_any_step_is_finished() {
        let names = [ANCHOR_FOLDER, SNAPSHOT_FOLDER, LOG_FOLDER];
        for steps_done in 0..=2 * names.len() {
            let temp = tempfile::tempdir().unwrap();
            let (data, prepared) = (temp.path(), Preparation::begin(temp.path()).unwrap());
            for name in names {
                fs::write(data.join(name), "old").unwrap();
                fs::write(prepared.new.join(name), "new").unwrap();
            }
            prepared.commit("the report").unwrap();
            let dir = data.join(RECOVERY_FOLDER);
            let steps = names
                .map(|name| [(data.join(name), dir.join(name)), (dir.join(NEW).join(name), data.join(name))]);
            steps.iter().flatten().take(steps_done).for_each(|(from, to)| fs::rename(from, to).unwrap());

            let (report, aside) = finish(data, "today").unwrap().unwrap();
            let read = |dir: &Path| names.map(|name| fs::read_to_string(dir.join(name)).unwrap());
            assert_eq!(
                (report.as_str(), read(data), read(&aside)),
                ("the report", ["new"; 3].map(String::from), ["old"; 3].map(String::from))
            );
            assert!(finish(data, "today").unwrap().is_none());
        }
    }
}
