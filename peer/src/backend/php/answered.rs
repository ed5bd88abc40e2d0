//! Which tasks this peer has answered last, and the hubs have taken it: the PHP's mails about them may go.
//!
//! It is for a peer that is killed when its own rows are on disk, and AtomJump's tables not written yet: hubs do not send those records
//! again. Nothing is synced, because the scripts that wait to send mails end with the machine, too.

use std::{
    fs::{self, File, OpenOptions},
    io,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
};

use loop_proto::ids::TaskId;

pub(super) const FILE: &str = "answered";
/// Places for tasks, which follow from their numbers: more than are decided on while AtomJump's tables are written once.
const PLACES: u64 = 512;
const PLACE_BYTES: u64 = 8;

/// The file in the peer's folder.
#[derive(Clone)]
pub struct Answered {
    path: PathBuf,
    /// Open since the first task.
    file: Arc<OnceLock<File>>,
}

impl Answered {
    /// Made with the first task.
    pub fn within(dir: &Path) -> Self {
        Self { path: dir.join(FILE), file: Arc::default() }
    }

    /// Notes one, in the place of another from before.
    pub fn note(&self, task: TaskId) -> io::Result<()> {
        let file = match self.file.get() {
            Some(file) => file,
            None => {
                let file = OpenOptions::new().write(true).create(true).truncate(false).open(&self.path)?;
                self.file.get_or_init(|| file)
            }
        };
        file.write_all_at(&task.get().to_le_bytes(), task.get() % PLACES * PLACE_BYTES)
    }

    /// Those that are still known, up to this record. Later ones hubs tell of again, or they are another group's.
    pub fn through(&self, record: u64) -> Vec<TaskId> {
        let bytes = fs::read(&self.path).unwrap_or_default();
        let (places, _) = bytes.as_chunks::<8>();
        let tasks = places.iter().filter_map(|place| TaskId::new(u64::from_le_bytes(*place)));
        tasks.filter(|task| task.get() <= record).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_tasks_are_known_and_no_later_ones() {
        let dir = tempfile::tempdir().unwrap();
        let answered = Answered::within(dir.path());
        assert!(answered.through(u64::MAX).is_empty());
        for task in [7, 8, 7 + PLACES, 2000] {
            answered.note(TaskId::new(task).unwrap()).unwrap();
        }
        let through = |record| -> Vec<u64> {
            Answered::within(dir.path()).through(record).into_iter().map(TaskId::get).collect()
        };
        assert_eq!(through(2000), [7 + PLACES, 8, 2000]);
        assert_eq!(through(1999), [7 + PLACES, 8]);
    }
}
