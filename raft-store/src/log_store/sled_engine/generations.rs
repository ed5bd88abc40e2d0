//! The folders of sled's databases: `sled`, then `sled-1`, `sled-2` and so on.
//!
//! sled keeps the bytes of removed keys for as long as it likes, so a scrub or a compaction moves the log into a new database. That one counts from the
//! moment when the file `sled-N.unfinished` beside it is gone.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use crate::log_store::disk::sync_dir;

const NAME: &str = "sled";

/// The folder of one generation.
pub(super) fn folder(dir: &Path, generation: u64) -> PathBuf {
    dir.join(if generation == 0 { NAME.to_owned() } else { format!("{NAME}-{generation}") })
}

fn marker(dir: &Path, generation: u64) -> PathBuf {
    folder(dir, generation).with_extension("unfinished")
}

/// The generations that have a folder.
pub(super) fn list(dir: &Path) -> io::Result<Vec<u64>> {
    let generation = |name: &str| match name.strip_prefix(NAME)? {
        "" => Some(0),
        number => number.strip_prefix('-')?.parse().ok(),
    };
    let names: Vec<_> = fs::read_dir(dir)?.map(|item| Ok(item?.file_name())).collect::<io::Result<_>>()?;
    Ok(names.iter().filter_map(|name| generation(name.to_str()?)).collect())
}

/// The generation that counts. Deletes what an interrupted scrub has left of others.
pub(super) fn recover(dir: &Path) -> io::Result<u64> {
    let finished = list(dir)?.into_iter().filter(|generation| !marker(dir, *generation).exists());
    let current = finished.max().unwrap_or(0);
    remove_others(dir, current)?;
    Ok(current)
}

/// Marks a generation as unfinished, before its folder is made.
pub(super) fn begin(dir: &Path, generation: u64) -> io::Result<()> {
    fs::File::create(marker(dir, generation))?;
    sync_dir(dir)
}

/// Makes a generation whose files are synced the one that counts.
pub(super) fn commit(dir: &Path, generation: u64) -> io::Result<()> {
    fs::remove_file(marker(dir, generation))?;
    sync_dir(dir)?;
    remove_others(dir, generation)
}

fn remove_others(dir: &Path, current: u64) -> io::Result<()> {
    for generation in list(dir)?.into_iter().filter(|generation| *generation != current) {
        fs::remove_dir_all(folder(dir, generation))?;
        sync_dir(dir)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_generation_counts_only_once_it_is_committed() {
        let temp = tempfile::tempdir().unwrap();
        let make = |generation| fs::create_dir(folder(temp.path(), generation)).unwrap();
        make(0);
        begin(temp.path(), 1).unwrap();
        make(1);
        assert_eq!((recover(temp.path()).unwrap(), list(temp.path()).unwrap()), (0, vec![0]));

        begin(temp.path(), 1).unwrap();
        make(1);
        // The crash comes before the old folder is deleted.
        fs::remove_file(marker(temp.path(), 1)).unwrap();
        assert_eq!((recover(temp.path()).unwrap(), list(temp.path()).unwrap()), (1, vec![1]));
    }
}
