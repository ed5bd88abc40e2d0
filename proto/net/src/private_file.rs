//! Files that only their owner may read: secrets, and whatever has one in it. Old or new, never half.
//!
//! A program can also *keep* such a file: it remembers what the file should have, and can write that again after damage.

use std::{
    collections::BTreeMap,
    fs::{self, DirBuilder, File, OpenOptions, Permissions},
    io::{self, Read, Write},
    os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt},
    path::{Path, PathBuf},
    sync::{Arc, Weak},
};

use parking_lot::Mutex;

/// For their owner alone.
const MODE: u32 = 0o600;
/// The most that is read of one, bytes: none that this is for is nearly as long.
const BYTES_MAX: u64 = 64 * 1024;

/// What a kept file should have, or `None` if this process knows of no such file. Its lock orders the writes and the checks.
type Content = Mutex<Option<Vec<u8>>>;

/// The kept files of this process. [`replace`] and [`remove`] look here, so that no writer can forget to tell of a change.
static KEPT: Mutex<BTreeMap<PathBuf, Weak<Content>>> = Mutex::new(BTreeMap::new());

/// A small file that only this process changes, with [`replace`] or [`remove`]. Any other change is damage.
pub struct KeptFile {
    path: PathBuf,
    content: Arc<Content>,
}

impl KeptFile {
    /// Remembers what the file has now. It need not exist yet.
    pub fn new(path: PathBuf) -> Self {
        let content = Arc::new(Mutex::new(fs::read(&path).ok()));
        let mut kept = KEPT.lock();
        kept.retain(|_, content| content.strong_count() > 0);
        kept.insert(path.clone(), Arc::downgrade(&content));
        Self { path, content }
    }

    /// Returns where the file is.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns whether the file has what it should.
    pub fn is_intact(&self) -> bool {
        self.content.lock().as_ref().is_none_or(|content| has_content(&self.path, content))
    }

    /// Accepts somebody else's change, if `is_meant` says so of the former and the present content. Returns whether it did.
    pub fn accept_if(&self, is_meant: impl FnOnce(&[u8], &[u8]) -> bool) -> bool {
        let mut content = self.content.lock();
        let Ok(found) = fs::read(&self.path) else { return false };
        let is_accepted = content.as_ref().is_some_and(|former| is_meant(former, &found));
        if is_accepted {
            *content = Some(found);
        }
        is_accepted
    }

    /// Writes the file again with what it should have.
    pub fn rewrite(&self) -> io::Result<()> {
        self.content.lock().as_ref().map_or(Ok(()), |content| write(&self.path, content))
    }
}

fn has_content(path: &Path, content: &[u8]) -> bool {
    let mut found = Vec::new();
    let read = File::open(path).and_then(|file| file.take(content.len() as u64 + 1).read_to_end(&mut found));
    read.is_ok() && found == content
}

/// Makes a change after which the file has `content`, and remembers that if the file is kept.
fn change<T>(path: &Path, content: Option<&[u8]>, make: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
    let kept = KEPT.lock().get(path).and_then(Weak::upgrade);
    let Some(kept) = kept else { return make() };
    let mut remembered = kept.lock();
    let outcome = make()?;
    *remembered = content.map(<[u8]>::to_vec);
    Ok(outcome)
}

/// What is in the file; `None`: there is none. One that a copy by hand has opened to others is closed again.
pub fn read(path: &Path) -> io::Result<Option<String>> {
    let file = match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        file => file?,
    };
    if file.metadata()?.permissions().mode() & 0o077 != 0 {
        file.set_permissions(Permissions::from_mode(MODE))?;
    }
    let mut text = String::new();
    file.take(BYTES_MAX).read_to_string(&mut text)?;
    Ok(Some(text))
}

/// Gives the file this content. Its folder is made if there is none, for the same owner alone; on disk when this returns.
pub fn replace(path: &Path, content: &[u8]) -> io::Result<()> {
    change(path, Some(content), || write(path, content))
}

fn write(path: &Path, content: &[u8]) -> io::Result<()> {
    let folder = folder_of(path);
    DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
    let beside = path.with_extension("new");
    match fs::remove_file(&beside) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let mut file = OpenOptions::new().write(true).create_new(true).mode(MODE).open(&beside)?;
    file.write_all(content)?;
    file.sync_all()?;
    fs::rename(&beside, path)?;
    File::open(folder)?.sync_all()
}

/// Takes the file away for good. Whether there was one.
pub fn remove(path: &Path) -> io::Result<bool> {
    change(path, None, || unlink(path))
}

fn unlink(path: &Path) -> io::Result<bool> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
        removed => removed?,
    }
    File::open(folder_of(path))?.sync_all()?;
    Ok(true)
}

fn folder_of(path: &Path) -> &Path {
    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kept_file_follows_this_process_and_nobody_else() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("secret");
        fs::write(&path, "first").unwrap();
        let kept = KeptFile::new(path.clone());
        replace(&path, b"second").unwrap();
        assert!(kept.is_intact());

        for damaged in ["first", "secon", "second!", ""] {
            fs::write(&path, damaged).unwrap();
            assert!(!kept.is_intact(), "{damaged}");
            kept.rewrite().unwrap();
            assert_eq!(fs::read(&path).unwrap(), b"second");
        }

        remove(&path).unwrap();
        kept.rewrite().unwrap();
        assert!(kept.is_intact() && !path.exists());
    }
}
