//! The newest snapshot, in a file.
//!
//! Layout: magic with version, length and checksum of the meta, the meta (an encoded `v1.SnapshotMeta`, which holds
//! length and checksum of the data), the data. Written beside the old one, synced, then renamed over it: at any
//! moment there is one whole snapshot or none.

use std::{
    fmt,
    io::{self, ErrorKind, Write},
    sync::Arc,
};

use loop_proto::v1;
use parking_lot::Mutex;
use prost::Message;

use super::snapshot_data::{FileWriter, Snapshot, SnapshotData, TempFile};
use crate::{
    log_store::{
        REPLACE,
        disk::{self, Dir, File, read_exact_at},
    },
    raft_codec::{snapshot_meta_from_proto, snapshot_meta_to_proto},
    raft_types::SnapshotMeta,
};

const NAME: &str = "current.snapshot";
const NEW_NAME: &str = "new.snapshot";
/// What every name ends with.
pub(super) const SUFFIX: &str = ".snapshot";
const MAGIC: &[u8; 8] = b"LOOPSNP\x01";
/// Magic, length and checksum of the meta.
const HEAD_BYTES: usize = 16;
/// A check holds so many bytes of the file in memory.
const VERIFIED_AT_ONCE: usize = 256 << 10;

/// The file, and how far what is in it reaches.
pub(super) struct SnapshotFile {
    dir: Arc<dyn Dir>,
    /// Held by whoever makes another snapshot the current one, for as long as that takes.
    turn: Mutex<()>,
    current: Mutex<Option<Snapshot>>,
}

impl SnapshotFile {
    /// Looks into the directory; removes what was not finished.
    pub fn open(dir: Arc<dyn Dir>) -> io::Result<Self> {
        for name in dir.list()?.iter().filter(|name| name.ends_with(SUFFIX) && *name != NAME) {
            dir.remove(name)?;
        }
        // The one found may have got its name in the moment the disk failed.
        dir.sync()?;
        let file = Self { dir, turn: Mutex::default(), current: Mutex::default() };
        if file.dir.list()?.iter().any(|name| name == NAME) {
            let found = file.read()?;
            *file.current.lock() = Some(found);
        }
        Ok(file)
    }

    /// An error that names the file and says what to do.
    pub fn unusable(&self, why: impl fmt::Display) -> io::Error {
        let dir = self.dir.path().display();
        let message = format!(
            "the snapshot {dir}/{NAME} is unusable: {why}. This hub must not serve from it. Keep {dir} and the log's \
             directory aside if you want to know why, and replace this hub: {REPLACE}"
        );
        io::Error::new(ErrorKind::InvalidData, message)
    }

    /// The current snapshot.
    pub fn current(&self) -> Option<Snapshot> {
        self.current.lock().clone()
    }

    /// How many bytes the current snapshot has; 0: there is none.
    pub fn size(&self) -> u64 {
        self.current.lock().as_ref().map_or(0, |current| current.snapshot.size())
    }

    /// Makes what `write` writes the current snapshot, unless the current one reaches further, and returns whichever it is.
    pub fn build(
        &self,
        meta: SnapshotMeta,
        write: impl FnOnce(&mut dyn Write) -> io::Result<()>,
    ) -> io::Result<Snapshot> {
        let _turn = self.turn.lock();
        if let Some(further) = self.current().filter(|current| current.meta.last_log_id > meta.last_log_id) {
            return Ok(further);
        }
        disk::replace(&*self.dir, NEW_NAME, NAME, |file| {
            // The longest that the meta can be: how many bytes follow is known when they are written.
            let room = snapshot_meta_to_proto(&meta, u64::MAX, u32::MAX).encoded_len() + 2;
            let mut writer = FileWriter::new(file, (HEAD_BYTES + room) as u64);
            write(&mut writer)?;
            let mut head = snapshot_meta_to_proto(&meta, writer.len, writer.hasher.finalize());
            head.padding = vec![0; room - 2 - head.encoded_len()].into();
            write_head(file, &head)
        })?;
        let snapshot = self.read()?;
        self.set_current(snapshot.clone());
        Ok(snapshot)
    }

    /// Makes one that lies whole in a file of its own the current snapshot, unless the current one reaches further.
    pub fn adopt(&self, snapshot: Snapshot) -> io::Result<()> {
        let _turn = self.turn.lock();
        if self.current().is_some_and(|current| current.meta.last_log_id > snapshot.meta.last_log_id) {
            return Ok(());
        }
        snapshot.snapshot.file.stay_as(NAME)?;
        self.set_current(snapshot);
        Ok(())
    }

    /// The disk frees the file of the one before with its last user, which can take long. Whoever applies a command must not wait for that.
    fn set_current(&self, snapshot: Snapshot) {
        let before = self.current.lock().replace(snapshot);
        drop(before);
    }

    /// Reads the file as the next start would, and compares it with its checksum.
    pub fn verify(&self) -> io::Result<()> {
        let found = {
            let _turn = self.turn.lock();
            let current = self.current();
            if current.is_none() && !self.dir.list()?.iter().any(|name| name == NAME) {
                return Ok(());
            }
            let found = self.read()?;
            if current.is_none_or(|current| current.meta.last_log_id != found.meta.last_log_id) {
                return Err(self.unusable("another snapshot has taken its place"));
            }
            found.snapshot
        };
        found.file.file.drop_cache();
        let mut hasher = crc32fast::Hasher::new();
        for offset in (0..found.size()).step_by(VERIFIED_AT_ONCE) {
            hasher.update(&found.read(offset, VERIFIED_AT_ONCE)?);
        }
        if hasher.finalize() == found.crc32() {
            Ok(())
        } else {
            Err(self.unusable("its checksum does not match"))
        }
    }

    /// Returns whether the folder and the file still have their names. This does not read the file.
    pub fn is_in_place(&self) -> bool {
        self.dir.is_in_place() && (self.current().is_none() || self.dir.open(NAME).is_ok())
    }

    /// Makes the folder and its lock again if they are gone, and returns whether that was so.
    pub fn mend_folder(&self) -> io::Result<bool> {
        if self.dir.is_in_place() {
            return Ok(false);
        }
        self.dir.restore().map(|()| true)
    }

    /// Fails if the folder takes no new file.
    pub fn try_writing(&self) -> io::Result<()> {
        TempFile::create(self.dir.clone(), format!("probe{SUFFIX}")).map(drop)
    }

    /// The one on disk.
    fn read(&self) -> io::Result<Snapshot> {
        match self.read_head(TempFile::open(self.dir.clone(), NAME)?) {
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => Err(self.unusable("it is cut short")),
            result => result,
        }
    }

    fn read_head(&self, file: TempFile) -> io::Result<Snapshot> {
        let size = file.file.size()?;
        let mut head = [0; HEAD_BYTES];
        read_exact_at(&*file.file, &mut head, 0)?;
        let number = |at: usize| u32::from_be_bytes([head[at], head[at + 1], head[at + 2], head[at + 3]]);
        let (meta_len, meta_crc) = (u64::from(number(8)), number(12));
        if !head.starts_with(MAGIC) {
            return Err(self.unusable("it is of another format"));
        }
        let start = HEAD_BYTES as u64 + meta_len;
        let Some(len) = size.checked_sub(start) else {
            return Err(self.unusable("it is cut short"));
        };
        let mut meta = vec![0; meta_len as usize];
        read_exact_at(&*file.file, &mut meta, HEAD_BYTES as u64)?;
        if crc32fast::hash(&meta) != meta_crc {
            return Err(self.unusable("the checksum of its meta does not match"));
        }
        let meta = v1::SnapshotMeta::decode(&meta[..]).map_err(|error| self.unusable(error))?;
        if meta.bytes != len {
            return Err(self.unusable(format!("it has {len} bytes instead of {}", meta.bytes)));
        }
        let data = SnapshotData { file: Arc::new(file), start, len, crc32: meta.crc32 };
        let meta = snapshot_meta_from_proto(&meta).map_err(|error| self.unusable(error))?;
        Ok(Snapshot { meta, snapshot: data })
    }
}

/// Where the data begins in a file with this meta.
pub(super) fn data_start(meta: &v1::SnapshotMeta) -> u64 {
    (HEAD_BYTES + meta.encoded_len()) as u64
}

/// Writes all that stands before the data.
pub(super) fn write_head(file: &dyn File, meta: &v1::SnapshotMeta) -> io::Result<()> {
    let meta = meta.encode_to_vec();
    let mut head = MAGIC.to_vec();
    head.extend((meta.len() as u32).to_be_bytes());
    head.extend(crc32fast::hash(&meta).to_be_bytes());
    head.extend(meta);
    file.write_at(&head, 0)
}

#[cfg(test)]
mod tests {
    use std::{
        io::Read,
        sync::{
            Weak,
            atomic::{AtomicBool, Ordering},
        },
    };

    use super::*;
    use crate::{
        log_store::disk::RealDir,
        raft_types::{LeaderId, LogId, StoredMembership},
    };

    fn meta(index: u64) -> SnapshotMeta {
        let last_log_id = Some(LogId::new(LeaderId { term: 1, node_id: 1 }, index));
        SnapshotMeta { last_log_id, last_membership: StoredMembership::default() }
    }

    fn open(path: &std::path::Path) -> io::Result<SnapshotFile> {
        SnapshotFile::open(Arc::new(RealDir::open(path).unwrap()))
    }

    fn build(file: &SnapshotFile, index: u64, data: &[u8]) -> Snapshot {
        file.build(meta(index), |out| out.write_all(data)).unwrap()
    }

    fn data(snapshot: &Snapshot) -> Vec<u8> {
        let mut bytes = Vec::new();
        snapshot.snapshot.reader().read_to_end(&mut bytes).unwrap();
        assert_eq!(snapshot.snapshot.size(), bytes.len() as u64);
        assert_eq!(snapshot.snapshot.crc32(), crc32fast::hash(&bytes));
        bytes
    }

    #[test]
    fn the_newest_snapshot_is_found_again_and_never_replaced_by_an_older_one() {
        let temp = tempfile::tempdir().unwrap();
        let file = open(temp.path()).unwrap();
        assert!(file.current().is_none());
        let five = build(&file, 5, b"five");
        let large = vec![9; 600_001];
        build(&file, 9, &large);
        assert_eq!(build(&file, 7, b"seven").meta, meta(9));
        assert_eq!(data(&five), b"five", "whoever sends it goes on with it");
        drop((file, five));
        // An interrupted write leaves this.
        std::fs::write(temp.path().join(NEW_NAME), b"half").unwrap();
        let file = open(temp.path()).unwrap();
        let found = file.current().unwrap();
        assert_eq!((&found.meta, data(&found) == large), (&meta(9), true));
        build(&file, 8, b"eight");
        assert_eq!(file.current().unwrap().meta, meta(9));
        assert!(!temp.path().join(NEW_NAME).exists());
    }

    #[test]
    fn a_damaged_head_or_short_snapshot_is_refused_with_what_to_do() {
        let temp = tempfile::tempdir().unwrap();
        build(&open(temp.path()).unwrap(), 5, b"some data");
        let path = temp.path().join(NAME);
        let whole = std::fs::read(&path).unwrap();
        for at in 0..whole.len() {
            let mut damaged = whole.clone();
            damaged[at] ^= 0x20;
            std::fs::write(&path, damaged).unwrap();
            let opened = open(temp.path());
            if at < whole.len() - 9 {
                let message = opened.err().unwrap().to_string();
                assert!(message.contains(NAME) && message.contains("aside"), "byte {at}: {message}");
            } else {
                assert!(opened.unwrap().verify().is_err(), "byte {at}");
            }
            std::fs::write(&path, &whole[..at]).unwrap();
            assert!(open(temp.path()).is_err(), "cut at {at}");
        }
        std::fs::write(&path, whole).unwrap();
        open(temp.path()).unwrap().verify().unwrap();
    }

    /// A file that notes, when it is let go, whether commands could be applied meanwhile.
    struct Watched {
        of: Weak<SnapshotFile>,
        was_free: Arc<AtomicBool>,
    }

    impl Drop for Watched {
        fn drop(&mut self) {
            let of = self.of.upgrade().unwrap();
            self.was_free.store(of.current.try_lock().is_some(), Ordering::Relaxed);
        }
    }

    impl File for Watched {
        fn size(&self) -> io::Result<u64> {
            Ok(0)
        }

        fn read_at(&self, _buffer: &mut [u8], _offset: u64) -> io::Result<usize> {
            Ok(0)
        }

        fn write_at(&self, _bytes: &[u8], _offset: u64) -> io::Result<()> {
            Ok(())
        }

        fn set_size(&self, _size: u64) -> io::Result<()> {
            Ok(())
        }

        fn reserve(&self, _size: u64) -> io::Result<()> {
            Ok(())
        }

        fn sync_data(&self) -> io::Result<()> {
            Ok(())
        }

        fn sync_all(&self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn commands_do_not_wait_until_the_file_of_the_snapshot_before_is_gone() {
        let temp = tempfile::tempdir().unwrap();
        let file = Arc::new(open(temp.path()).unwrap());
        let mut five = build(&file, 5, b"five");
        let was_free = Arc::new(AtomicBool::new(false));
        let mut watched = TempFile::open(file.dir.clone(), NAME).unwrap();
        watched.file = Arc::new(Watched { of: Arc::downgrade(&file), was_free: was_free.clone() });
        five.snapshot.file = Arc::new(watched);
        *file.current.lock() = Some(five);
        build(&file, 6, b"six");
        assert!(was_free.load(Ordering::Relaxed));
    }
}
