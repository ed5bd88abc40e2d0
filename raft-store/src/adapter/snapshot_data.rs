//! A snapshot's bytes, where they lie on disk: it may be larger than the memory that a hub has to spare.

use std::{
    fmt,
    io::{self, Read, Write},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use bytes::Bytes;

use crate::{
    log_store::disk::{Dir, File, read_exact_at},
    raft_types::HubRaft,
};

/// A snapshot: its meta, and where the machine's bytes are.
pub type Snapshot = openraft::alias::SnapshotOf<HubRaft, SnapshotData>;

/// The bytes of a snapshot. Clones are the same ones, and stay readable when a newer snapshot has taken the place.
#[derive(Clone)]
pub struct SnapshotData {
    pub(super) file: Arc<TempFile>,
    /// Where they begin in the file.
    pub(super) start: u64,
    pub(super) len: u64,
    pub(super) crc32: u32,
}

impl SnapshotData {
    /// How many there are.
    pub fn size(&self) -> u64 {
        self.len
    }

    /// Their checksum.
    pub fn crc32(&self) -> u32 {
        self.crc32
    }

    /// Up to `max` bytes from `offset` on; none at the end.
    pub fn read(&self, offset: u64, max: usize) -> io::Result<Bytes> {
        let left = usize::try_from(self.len.saturating_sub(offset)).unwrap_or(usize::MAX);
        let mut piece = vec![0; max.min(left)];
        read_exact_at(&*self.file.file, &mut piece, self.start + offset)?;
        Ok(piece.into())
    }

    /// All of them from the first on.
    pub fn reader(&self) -> impl Read {
        io::BufReader::with_capacity(PIECE, FileReader { data: self.clone(), at: 0 })
    }
}

impl fmt::Debug for SnapshotData {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SnapshotData({} bytes)", self.len)
    }
}

/// Read from disk at once.
const PIECE: usize = 256 << 10;

struct FileReader {
    data: SnapshotData,
    at: u64,
}

impl Read for FileReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let left = usize::try_from(self.data.len - self.at).unwrap_or(usize::MAX);
        let most = buffer.len().min(left);
        let read = self.data.file.file.read_at(&mut buffer[..most], self.data.start + self.at)?;
        self.at += read as u64;
        Ok(read)
    }
}

/// One sync of a whole snapshot would hold up the log's syncs on the same disk for as long as it takes.
const BYTES_PER_SYNC: u64 = 4 << 20;

/// Writes to a file from `start` on, and sums up.
pub(super) struct FileWriter<'a> {
    pub file: &'a dyn File,
    pub start: u64,
    pub len: u64,
    pub hasher: crc32fast::Hasher,
}

impl<'a> FileWriter<'a> {
    pub fn new(file: &'a dyn File, start: u64) -> Self {
        Self { file, start, len: 0, hasher: crc32fast::Hasher::new() }
    }
}

impl Write for FileWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write_at(bytes, self.start + self.len)?;
        self.hasher.update(bytes);
        let before = self.len;
        self.len += bytes.len() as u64;
        if before / BYTES_PER_SYNC != self.len / BYTES_PER_SYNC {
            self.file.sync_data()?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// An open file that goes with its last user unless it was given a name to stay under.
pub(super) struct TempFile {
    dir: Arc<dyn Dir>,
    name: String,
    pub file: Arc<dyn File>,
    stays: AtomicBool,
}

impl TempFile {
    /// A new file, of a name that nobody has.
    pub fn create(dir: Arc<dyn Dir>, name: String) -> io::Result<Self> {
        let file = dir.create(&name)?;
        Ok(Self { dir, name, file, stays: AtomicBool::new(false) })
    }

    /// A file that is there to stay.
    pub fn open(dir: Arc<dyn Dir>, name: &str) -> io::Result<Self> {
        let file = dir.open(name)?;
        Ok(Self { dir, name: name.to_owned(), file, stays: AtomicBool::new(true) })
    }

    /// Puts the file, which is written and synced, in the place of `name`, at once or not at all, so that it lasts.
    pub fn stay_as(&self, name: &str) -> io::Result<()> {
        // A snapshot that is sent twice is installed twice.
        if !self.stays.swap(true, Ordering::Relaxed) {
            self.dir.rename(&self.name, name)?;
        }
        self.dir.sync()
    }
}

impl Drop for TempFile {
    fn drop(&mut self) {
        if !self.stays.load(Ordering::Relaxed) {
            // If it cannot be removed now it is when the folder is opened next.
            let _ = self.dir.remove(&self.name);
        }
    }
}
