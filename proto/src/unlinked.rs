//! Returns the space of a large deleted file to the file system, a piece at a time.
//!
//! Closing such a file frees all of it in one transaction of the file system. Every sync on that disk waits for it,
//! for a quarter of a second at 400 MB where freed blocks are discarded.

use std::{
    fs::File,
    io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::Mutex,
    thread,
    time::Duration,
};

const STEP_BYTES: u64 = 8 << 20;
/// Lets the syncs of other files through between two steps.
const PAUSE: Duration = Duration::from_millis(10);

/// Files that are deleted together take turns, or their steps would add up.
static TURN: Mutex<()> = Mutex::new(());

/// Shrinks `file` in a thread if it is large and has no name left. It must be open for writing, and was in `dir`.
///
/// Other handles that still need the contents must hold a [file lock](File::lock_shared), which the thread waits for.
pub fn free_in_background(file: &File, dir: &Path) {
    if !file.metadata().is_ok_and(|meta| meta.nlink() == 0 && meta.len() > STEP_BYTES) {
        return;
    }
    // After any failure, the file's last close frees what is left.
    let Ok(file) = file.try_clone() else { return };
    let dir = PathBuf::from(dir);
    let _ = thread::Builder::new().name("free-file".into()).spawn(move || shrink(&file, &dir));
}

fn shrink(file: &File, dir: &Path) -> io::Result<()> {
    file.lock()?;
    // A crash must not bring the name back for a file that has lost its end.
    File::open(dir)?.sync_all()?;
    let _turn = TURN.lock();
    let mut length = file.metadata()?.len();
    while length > STEP_BYTES {
        length -= STEP_BYTES;
        file.set_len(length)?;
        file.sync_all()?;
        thread::sleep(PAUSE);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    const LENGTH: u64 = 3 * STEP_BYTES + 5;

    fn large_file(dir: &Path) -> File {
        let file = File::create(dir.join("large")).unwrap();
        file.set_len(LENGTH).unwrap();
        file
    }

    fn length_after_a_while(file: &File) -> u64 {
        thread::sleep(PAUSE * 20);
        file.metadata().unwrap().len()
    }

    #[test]
    fn file_with_another_name_keeps_its_contents() {
        let dir = tempfile::tempdir().unwrap();
        let file = large_file(dir.path());
        fs::hard_link(dir.path().join("large"), dir.path().join("backup")).unwrap();
        fs::remove_file(dir.path().join("large")).unwrap();
        free_in_background(&file, dir.path());
        assert_eq!(length_after_a_while(&file), LENGTH);
    }

    #[test]
    fn deleted_file_shrinks_once_its_reader_has_left() {
        let dir = tempfile::tempdir().unwrap();
        let file = large_file(dir.path());
        let reader = File::open(dir.path().join("large")).unwrap();
        reader.lock_shared().unwrap();
        fs::remove_file(dir.path().join("large")).unwrap();
        free_in_background(&file, dir.path());
        assert_eq!(length_after_a_while(&file), LENGTH);

        drop(reader);
        assert!((0..150).any(|_| length_after_a_while(&file) == 5));
    }
}
