//! The little of a file system that the log and the snapshots need, as traits, so that a simulation can supply
//! a disk that loses what was not synced. Also the real one.
//!
//! Rule for users: a new or removed name lasts only after [`Dir::sync`]; bytes only after a sync of their file.

use std::{
    fs, io,
    os::unix::fs::{DirBuilderExt, FileExt, MetadataExt, OpenOptionsExt},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use loop_proto::folder_lock;
use parking_lot::Mutex;

/// One directory of files. Names are plain file names.
pub trait Dir: Send + Sync {
    /// Where it is, for messages.
    fn path(&self) -> &Path;
    /// The names of its files, in no order.
    fn list(&self) -> io::Result<Vec<String>>;
    /// A new, empty file. Fails if the name is taken.
    fn create(&self, name: &str) -> io::Result<Arc<dyn File>>;
    /// An existing file, to read and write.
    fn open(&self, name: &str) -> io::Result<Arc<dyn File>>;
    /// Removes a file.
    fn remove(&self, name: &str) -> io::Result<()>;
    /// Renames a file, replacing `to`, at once or not at all.
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;
    /// Makes the present set of names last.
    fn sync(&self) -> io::Result<()>;
    /// How long the next sync of a file takes, where that is for somebody else to wait: a simulated disk cannot hold
    /// up its caller. A real one does, and says zero.
    fn sync_takes(&self) -> Duration {
        Duration::ZERO
    }
    /// Returns whether the directory is still at its path, with the lock that keeps other users out.
    fn is_in_place(&self) -> bool {
        true
    }
    /// Makes the directory and its lock again, after somebody has deleted or moved them.
    fn restore(&self) -> io::Result<()> {
        Ok(())
    }
}

/// One open file.
pub trait File: Send + Sync {
    /// Its length in bytes.
    fn size(&self) -> io::Result<u64>;
    /// Reads up to `buffer.len()` bytes; 0 at the end.
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize>;
    /// Writes all of `bytes`, extending the file as needed.
    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;
    /// Cuts or extends with zeros.
    fn set_size(&self, size: u64) -> io::Result<()>;
    /// Extends with zeros to `size` and reserves the space, where the file system can.
    fn reserve(&self, size: u64) -> io::Result<()>;
    /// Makes contents last, and the length as far as reading them needs it.
    fn sync_data(&self) -> io::Result<()>;
    /// Makes contents and all metadata last.
    fn sync_all(&self) -> io::Result<()>;
    /// Returns the number that tells this file from a copy, if the disk has such numbers.
    fn inode(&self) -> Option<u64> {
        None
    }
    /// Makes the next reads come from the disk, and not from the system's cache.
    fn drop_cache(&self) {}
}

/// Returns whether `name` still leads to this open file. Otherwise the next start would not find what is written to it.
pub(crate) fn is_named(dir: &dyn Dir, name: &str, file: &dyn File) -> bool {
    dir.open(name).is_ok_and(|found| found.inode() == file.inode())
}

/// Does the same as [`is_named`] for a file of this machine.
pub(super) fn is_at(path: &Path, file: &fs::File) -> bool {
    matches!((fs::metadata(path), file.metadata()), (Ok(found), Ok(open)) if found.ino() == open.ino())
}

/// Does the same as [`File::drop_cache`] for a file of this machine.
pub(super) fn drop_cache(file: &fs::File) {
    // If the system refuses, a check still finds all damage that has passed through the cache.
    let _ = rustix::fs::fadvise(file, 0, None, rustix::fs::Advice::DontNeed);
}

/// Reads exactly `buffer.len()` bytes.
pub(crate) fn read_exact_at(file: &dyn File, mut buffer: &mut [u8], mut offset: u64) -> io::Result<()> {
    while !buffer.is_empty() {
        match file.read_at(buffer, offset)? {
            0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            n => {
                buffer = &mut buffer[n..];
                offset += n as u64;
            }
        }
    }
    Ok(())
}

/// Puts a file with the contents that `write` gives it in the place of `name`, at once or not at all, so that it lasts.
/// `new_name` is what it is called before; an unfinished one of that name goes.
pub fn replace(
    dir: &dyn Dir,
    new_name: &str,
    name: &str,
    write: impl FnOnce(&dyn File) -> io::Result<()>,
) -> io::Result<Arc<dyn File>> {
    if dir.list()?.iter().any(|found| found == new_name) {
        dir.remove(new_name)?;
    }
    let file = dir.create(new_name)?;
    write(&*file)?;
    file.sync_all()?;
    dir.rename(new_name, name)?;
    dir.sync()?;
    Ok(file)
}

/// A directory of this machine, locked against a second user for as long as it is open.
#[derive(Debug)]
pub struct RealDir {
    path: PathBuf,
    lock: Mutex<fs::File>,
}

/// The name of the lock file; it stays when the directory is closed.
pub const LOCK: &str = "lock";

/// Who may look into what is made here: its owner. People's addresses are in it, what their passwords are compared with, and messages that
/// are not for everybody. What is there keeps its rights.
const DIR_MODE: u32 = 0o700;
const FILE_MODE: u32 = 0o600;

impl RealDir {
    /// Opens the directory, making it and its parents where they are missing. `ResourceBusy` if it is in use.
    pub fn open(path: &Path) -> io::Result<Self> {
        Ok(Self { path: path.to_owned(), lock: Mutex::new(make_and_lock(path)?) })
    }
}

fn make_and_lock(path: &Path) -> io::Result<fs::File> {
    make_dirs(path)?;
    let mut options = fs::OpenOptions::new();
    options.create(true).truncate(false).write(true).mode(FILE_MODE);
    let lock = options.open(path.join(LOCK))?;
    match folder_lock::take(&lock) {
        Ok(()) => Ok(lock),
        Err(fs::TryLockError::WouldBlock) => Err(io::ErrorKind::ResourceBusy.into()),
        Err(fs::TryLockError::Error(error)) => Err(error),
    }
}

/// Makes a directory and its missing parents so that all of them last.
pub(super) fn make_dirs(path: &Path) -> io::Result<()> {
    if path.is_dir() {
        return Ok(());
    }
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    if let Some(parent) = parent {
        make_dirs(parent)?;
    }
    match fs::DirBuilder::new().mode(DIR_MODE).create(path) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
        _ => {}
    }
    sync_dir(parent.unwrap_or(Path::new(".")))
}

/// Makes the present names of a directory last.
pub(crate) fn sync_dir(path: &Path) -> io::Result<()> {
    fs::File::open(path)?.sync_all()
}

impl Dir for RealDir {
    fn path(&self) -> &Path {
        &self.path
    }

    fn list(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for item in fs::read_dir(&self.path)? {
            let item = item?;
            if let (true, Ok(name)) = (item.file_type()?.is_file(), item.file_name().into_string()) {
                names.push(name);
            }
        }
        Ok(names)
    }

    fn create(&self, name: &str) -> io::Result<Arc<dyn File>> {
        let mut options = fs::OpenOptions::new();
        options.read(true).write(true).create_new(true).mode(FILE_MODE);
        Ok(RealFile::new(options.open(self.path.join(name))?, &self.path))
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn File>> {
        let file = fs::OpenOptions::new().read(true).write(true).open(self.path.join(name))?;
        Ok(RealFile::new(file, &self.path))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        fs::remove_file(self.path.join(name))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        fs::rename(self.path.join(from), self.path.join(to))
    }

    fn sync(&self) -> io::Result<()> {
        sync_dir(&self.path)
    }

    fn is_in_place(&self) -> bool {
        is_at(&self.path.join(LOCK), &self.lock.lock())
    }

    fn restore(&self) -> io::Result<()> {
        if !self.is_in_place() {
            *self.lock.lock() = make_and_lock(&self.path)?;
        }
        Ok(())
    }
}

/// A file, and the directory that it was opened in.
struct RealFile(fs::File, PathBuf);

impl RealFile {
    fn new(file: fs::File, dir: &Path) -> Arc<Self> {
        // Keeps the contents if the file is deleted and another handle is dropped. Without locks, none is shrunk.
        let _ = file.lock_shared();
        Arc::new(Self(file, dir.to_owned()))
    }
}

impl Drop for RealFile {
    fn drop(&mut self) {
        loop_proto::unlinked::free_in_background(&self.0, &self.1);
    }
}

impl File for RealFile {
    fn size(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        loop {
            match self.0.read_at(buffer, offset) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                result => return result,
            }
        }
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.0.write_all_at(bytes, offset)
    }

    fn set_size(&self, size: u64) -> io::Result<()> {
        self.0.set_len(size)
    }

    fn reserve(&self, size: u64) -> io::Result<()> {
        use rustix::{
            fs::{FallocateFlags, fallocate},
            io::retry_on_intr,
        };
        match retry_on_intr(|| fallocate(&self.0, FallocateFlags::empty(), 0, size)) {
            Ok(()) => Ok(()),
            // Some file systems cannot; then appends extend the file, which only costs time.
            Err(rustix::io::Errno::OPNOTSUPP | rustix::io::Errno::NOSYS) => self.0.set_len(size),
            Err(error) => Err(error.into()),
        }
    }

    fn sync_data(&self) -> io::Result<()> {
        self.0.sync_data()
    }

    fn sync_all(&self) -> io::Result<()> {
        self.0.sync_all()
    }

    fn inode(&self) -> Option<u64> {
        self.0.metadata().ok().map(|metadata| metadata.ino())
    }

    fn drop_cache(&self) {
        drop_cache(&self.0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_has_one_user_at_a_time() {
        let temp = tempfile::tempdir().unwrap();
        let path = temp.path().join("a/b");
        let first = RealDir::open(&path).unwrap();
        assert_eq!(RealDir::open(&path).unwrap_err().kind(), io::ErrorKind::ResourceBusy);
        drop(first);
        RealDir::open(&path).unwrap();
    }

    #[test]
    fn a_check_for_a_running_hub_does_not_keep_one_from_starting() {
        let temp = tempfile::tempdir().unwrap();
        let check = fs::File::create(temp.path().join(LOCK)).unwrap();
        check.lock_shared().unwrap();
        let start = std::thread::spawn(move || RealDir::open(temp.path()).map(drop));
        std::thread::sleep(Duration::from_millis(50));
        drop(check);
        start.join().unwrap().unwrap();
    }

    #[test]
    fn what_a_hub_keeps_is_its_owners_only() {
        use std::os::unix::fs::PermissionsExt;
        let temp = tempfile::tempdir().unwrap();
        let (data, log) = (temp.path().join("data"), temp.path().join("data/log"));
        RealDir::open(&log).unwrap().create("f").unwrap();
        let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
        assert_eq!([mode(&data), mode(&log)], [0o700; 2]);
        assert_eq!([mode(&log.join("f")), mode(&log.join(LOCK))], [0o600; 2]);
    }

    #[test]
    fn removed_file_stays_whole_until_its_last_handle_is_dropped() {
        const SIZE: u64 = 32 << 20;
        let temp = tempfile::tempdir().unwrap();
        let dir = RealDir::open(temp.path()).unwrap();
        let (first, second) = (dir.create("f").unwrap(), dir.open("f").unwrap());
        let observer = fs::File::open(temp.path().join("f")).unwrap();
        let size_after_a_while = || {
            std::thread::sleep(Duration::from_millis(200));
            observer.metadata().unwrap().len()
        };
        first.set_size(SIZE).unwrap();
        dir.remove("f").unwrap();
        drop(first);
        assert_eq!(size_after_a_while(), SIZE);
        drop(second);
        assert!((0..150).any(|_| size_after_a_while() < SIZE));
    }

    #[test]
    fn a_reserved_file_reads_as_zeros() {
        let temp = tempfile::tempdir().unwrap();
        let dir = RealDir::open(temp.path()).unwrap();
        let file = dir.create("f").unwrap();
        file.reserve(8192).unwrap();
        assert_eq!(file.size().unwrap(), 8192);
        let mut bytes = [1; 16];
        read_exact_at(&*file, &mut bytes, 8176).unwrap();
        assert_eq!(bytes, [0; 16]);
        assert!(read_exact_at(&*file, &mut bytes, 8177).is_err());
    }
}
