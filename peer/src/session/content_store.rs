//! Published files on this machine's disk, each under the hash of its bytes. Owns the folder, how much may be in it, and
//! that nothing leaves it whose hash is wrong. Everything here waits for the disk; never knows paths or hubs.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, DirBuilder, File, OpenOptions},
    io::{self, Read},
    ops::{Bound, RangeBounds},
    os::unix::fs::{DirBuilderExt, FileExt, MetadataExt, OpenOptionsExt},
    path::{Path, PathBuf},
    sync::atomic::{AtomicU64, Ordering},
    time::{Duration, UNIX_EPOCH},
};

use loop_proto::{
    content::{ContentHash, FILE_BYTES_MAX},
    disk_space::images_level,
    uploads::is_picture,
};
use parking_lot::Mutex;
use rustix::fs::{Timespec, Timestamps, UTIME_NOW, UTIME_OMIT, futimens};
use sha2::{Digest, Sha256};
use tokio::time::Instant;

use super::{decode::ContentPiece, reported_files::ReportedFiles};

/// Files on their way at once; the one begun first makes room.
const PARTS_MAX: usize = 64;
/// On a full disk only so many are kept, because the others may have been abandoned.
const PARTS_WHEN_FULL: usize = 4;
/// One part in as many of the room is for what operators publish: whoever shares pictures cannot use it up.
const RESERVED: u64 = 4;
/// File systems give out space in blocks of this size.
const BLOCK_BYTES: u64 = 4096;
/// A file that nobody counts on stays so long: it may just have been stored or asked for, and be published in a moment.
const SPARED_MS: u64 = 3_600_000;
/// Missing files that wait to be reported. The hubs' next list brings up any others again.
const MISSING_MAX: usize = 1 << 20;
/// One check of the folder reads about so many bytes of files that have appeared there.
const ADOPTED_BYTES_MAX: u64 = 256 << 20;

/// Why a piece is not taken.
#[derive(Debug, thiserror::Error)]
pub enum NotKept {
    /// It would be more than `--content-mib`, or than pictures may have of it.
    #[error("no room: --content-mib")]
    Full,
    /// It does not follow what has come of the file.
    #[error("not the next piece")]
    OutOfOrder,
    /// All bytes have come, and they are not those of the hash.
    #[error("the bytes are not those of the hash")]
    WrongHash,
    /// The disk's reason.
    #[error("disk: {0}")]
    Disk(#[from] io::Error),
}

/// The folder.
pub struct ContentStore {
    dir: PathBuf,
    bytes_max: u64,
    image_bytes_max: u64,
    inside: Mutex<Inside>,
    /// What [`Inside`] adds up to, for those who may not wait for the disk.
    bytes: AtomicU64,
    /// The unused ends of the files' last blocks.
    padding: AtomicU64,
    /// Files that should be here and are not, until somebody takes note. This lock is never held while the disk is used.
    missing: Mutex<BTreeSet<ContentHash>>,
    /// The same for files that were reported missing, and are here again.
    returned: Mutex<BTreeSet<ContentHash>>,
}

#[derive(Default)]
struct Inside {
    whole: BTreeMap<ContentHash, u64>,
    /// What these add up to. There may be millions.
    whole_bytes: u64,
    /// Begun and not whole, oldest first, with the size each will have.
    parts: Vec<(ContentHash, u64)>,
    /// The files of the newest release, with its mark.
    marked: BTreeMap<ContentHash, u64>,
    /// Whole files that are not released, and until when.
    leased: BTreeMap<ContentHash, Instant>,
    reported: ReportedFiles,
    /// Files that have appeared with wrong bytes. They are read again only when their size or time of change differs.
    rejected: BTreeMap<ContentHash, (u64, i64, i64)>,
}

impl Inside {
    /// Somebody is about to count on this file.
    fn claim(&mut self, hash: ContentHash, lease: bool) {
        self.marked.remove(&hash);
        if lease && self.whole.contains_key(&hash) {
            self.leased.insert(hash, Instant::now() + Duration::from_millis(SPARED_MS));
        }
    }

    fn bytes(&self) -> u64 {
        self.whole_bytes + self.parts.iter().map(|(_, size)| size).sum::<u64>()
    }

    fn add(&mut self, hash: ContentHash, size: u64) {
        self.whole_bytes = self.whole_bytes + size - self.whole.insert(hash, size).unwrap_or(0);
    }
}

impl ContentStore {
    /// Finds what is there. The folder is made when the first file comes.
    pub fn open(data_dir: &Path, bytes_max: u64) -> io::Result<Self> {
        let dir = data_dir.join("content");
        let mut inside = Inside { reported: ReportedFiles::load(data_dir)?, ..Inside::default() };
        let entries = match fs::read_dir(&dir) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            entries => Some(entries?),
        };
        for entry in entries.into_iter().flatten() {
            let entry = entry?;
            let name = entry.file_name();
            let name = name.to_str().unwrap_or_default();
            if let Some(hash) = ContentHash::from_hex(name) {
                inside.add(hash, entry.metadata()?.len());
            } else if name.ends_with(".part") {
                fs::remove_file(entry.path())?;
            }
        }
        let (bytes, padding) = (AtomicU64::new(inside.bytes()), AtomicU64::new(0));
        padding.store(inside.whole.values().copied().map(padding_of).sum(), Ordering::Relaxed);
        let image_bytes_max = bytes_max - bytes_max.div_ceil(RESERVED);
        let returned = inside.whole.keys().copied().filter(|hash| inside.reported.contains(*hash)).collect();
        Ok(Self {
            dir,
            bytes_max,
            image_bytes_max,
            inside: Mutex::new(inside),
            bytes,
            padding,
            missing: Mutex::default(),
            returned: Mutex::new(returned),
        })
    }

    /// The same in a peer with this disk limit; 0: none. Where files may use all of it, images end where hubs expect it.
    pub fn within(self, limit: u64) -> Self {
        if (1..=self.bytes_max).contains(&limit) {
            Self { image_bytes_max: images_level(limit), ..self }
        } else {
            self
        }
    }

    /// What [`Self::bytes`] take on the disk.
    pub fn disk_bytes(&self) -> u64 {
        self.bytes() + self.padding.load(Ordering::Relaxed)
    }

    /// Whether a file is among [`Self::bytes`], whole or begun.
    pub fn counts(&self, hash: ContentHash) -> bool {
        let inside = self.inside.lock();
        inside.whole.contains_key(&hash) || inside.parts.iter().any(|(begun, _)| *begun == hash)
    }

    /// Marks files, or deletes those that nobody has asked to keep since they got this mark.
    pub fn release(&self, hashes: Vec<ContentHash>, mark: u64, delete: bool) -> io::Result<()> {
        if !delete {
            self.inside.lock().marked = hashes.into_iter().map(|hash| (hash, mark)).collect();
            return Ok(());
        }
        for hash in hashes {
            let mut inside = self.inside.lock();
            let is_leased = inside.leased.get(&hash).is_some_and(|until| Instant::now() < *until);
            if inside.marked.get(&hash) == Some(&mark) && !is_leased {
                self.drop_whole(&mut inside, hash)?;
            }
        }
        Ok(())
    }

    /// Bytes in the folder, and those that are on their way into it.
    pub fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Bytes of shared images that still fit.
    pub fn image_room(&self) -> u64 {
        self.image_bytes_max.saturating_sub(self.bytes())
    }

    /// The file, if it is there and its bytes are still those of the hash. A damaged one goes.
    pub fn read(&self, hash: ContentHash) -> Option<Vec<u8>> {
        self.inside.lock().whole.get(&hash)?;
        let mut bytes = Vec::new();
        let read = self.read_unchecked(hash, &mut bytes);
        match &read {
            Ok(_) if is(&bytes, hash) => return Some(bytes),
            // It may be as good as ever: this process has too many files open, or the disk a bad moment.
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                tracing::warn!(%hash, %error, "a published file cannot be read now");
                return None;
            }
            _ => {}
        }
        tracing::warn!(%hash, ?read, "a published file is damaged on this disk and goes: hubs get it from another peer");
        if let Err(error) = self.drop_whole(&mut self.inside.lock(), hash) {
            tracing::warn!(%hash, %error, "it cannot be removed");
        }
        self.note_missing(hash);
        None
    }

    fn read_unchecked(&self, hash: ContentHash, bytes: &mut Vec<u8>) -> io::Result<usize> {
        File::open(self.path(hash))?.take(FILE_BYTES_MAX + 1).read_to_end(bytes)
    }

    /// Takes in the files that have appeared in the folder, and forgets those that have vanished.
    pub fn check_folder(&self) {
        self.inside.lock().reported.save();

        // Counting names is much cheaper than looking up each file.
        let entries = fs::read_dir(&self.dir).into_iter().flatten().map_while(Result::ok);
        let hashes = entries.filter_map(|entry| ContentHash::from_hex(entry.file_name().to_str()?));
        let is_known = |hash: &ContentHash| self.inside.lock().whole.contains_key(hash);
        let mut budget = ADOPTED_BYTES_MAX;
        let found = hashes.filter(|hash| is_known(hash) || self.adopt(*hash, &mut budget)).count();
        if found == self.inside.lock().whole.len() {
            return;
        }

        for hash in std::iter::successors(self.next_after(None), |hash| self.next_after(Some(*hash))) {
            let mut inside = self.inside.lock();
            if inside.whole.contains_key(&hash) && matches!(self.path(hash).try_exists(), Ok(false)) {
                self.forget(&mut inside, hash);
                self.note_missing(hash);
            }
        }
    }

    /// Returns whether an unknown file was taken in. One with wrong bytes is left alone, because somebody may still be copying it.
    fn adopt(&self, hash: ContentHash, budget: &mut u64) -> bool {
        let Ok(metadata) = fs::metadata(self.path(hash)) else { return false };
        let version = (metadata.len(), metadata.ctime(), metadata.ctime_nsec());
        if self.inside.lock().rejected.get(&hash) == Some(&version) {
            return false;
        }

        let mut bytes = Vec::new();
        if *budget == 0 || self.read_unchecked(hash, &mut bytes).is_err() {
            return false;
        }
        let size = bytes.len() as u64;
        *budget = budget.saturating_sub(size);
        if !is(&bytes, hash) {
            self.inside.lock().rejected.insert(hash, version);
            return false;
        }

        let mut inside = self.inside.lock();
        inside.rejected.remove(&hash);
        self.add_whole(&mut inside, hash, size);
        if inside.reported.contains(hash) {
            self.returned.lock().insert(hash);
        }
        true
    }

    /// Notes which of the files that hubs count on are not here.
    pub fn compare_with(&self, kept: &BTreeSet<ContentHash>) {
        let inside = self.inside.lock();
        for hash in kept.iter().filter(|hash| !inside.whole.contains_key(hash)) {
            self.note_missing(*hash);
        }
    }

    /// Takes up to `most` of the files that were found missing or damaged. Does not wait for the disk.
    pub fn take_missing(&self, most: usize) -> Vec<ContentHash> {
        let mut missing = self.missing.lock();
        std::iter::from_fn(|| missing.pop_first()).take(most).collect()
    }

    /// Notes files before they are reported missing, so that they are kept if they return.
    pub fn note_reported(&self, files: Vec<ContentHash>) {
        self.inside.lock().reported.add(files);
    }

    /// Writes the list of the reported files again, in case it was damaged.
    pub fn save_reported(&self) {
        self.inside.lock().reported.save_again();
    }

    /// Takes up to `most` of the reported files that are here again. Does not wait for the disk.
    pub fn take_returned(&self, most: usize) -> Vec<ContentHash> {
        let mut returned = self.returned.lock();
        std::iter::from_fn(|| returned.pop_first()).take(most).collect()
    }

    fn note_missing(&self, hash: ContentHash) {
        self.returned.lock().remove(&hash);
        let mut missing = self.missing.lock();
        if missing.len() < MISSING_MAX {
            missing.insert(hash);
        }
    }

    /// Takes a piece; whether the file is whole now. A piece without data at the beginning of a file only asks.
    pub fn keep(&self, piece: &ContentPiece) -> Result<bool, NotKept> {
        let ContentPiece { hash, size, offset, ref data, ref path, lease } = *piece;
        self.inside.lock().claim(hash, lease);
        if offset == 0 && self.has(hash)? {
            return Ok(true);
        }
        let mut inside = self.inside.lock();
        // Two uploads of the same bytes share one part, and either may finish it.
        if offset > 0 && inside.whole.contains_key(&hash) && !inside.parts.contains(&(hash, size)) {
            return Ok(true);
        }
        let bytes_max = if is_picture(path) { self.image_bytes_max } else { self.bytes_max };
        if offset == 0
            && !(size <= bytes_max && inside.parts.contains(&(hash, size)) && self.part(hash).exists())
        {
            self.begin(&mut inside, hash, size, bytes_max)?;
        }
        let through = offset + data.len() as u64;
        let begun = inside.parts.contains(&(hash, size));
        if !begun || through > size || fs::metadata(self.part(hash))?.len() < offset {
            return Err(NotKept::OutOfOrder);
        }
        OpenOptions::new().write(true).open(self.part(hash))?.write_all_at(data, offset)?;
        if through < size {
            return Ok(false);
        }
        self.finish(&mut inside, hash, size).map(|()| true)
    }

    /// The file with the next higher hash; without one, the first.
    pub fn next_after(&self, hash: Option<ContentHash>) -> Option<ContentHash> {
        let above = (hash.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded);
        self.inside.lock().whole.range(above).next().map(|(hash, _)| *hash)
    }

    /// Puts a whole file there.
    pub fn put(&self, hash: ContentHash, bytes: Vec<u8>) -> Result<(), NotKept> {
        let size = bytes.len() as u64;
        let piece =
            ContentPiece { hash, size, offset: 0, data: bytes.into(), path: String::new(), lease: false };
        self.keep(&piece).map(drop)
    }

    /// Removes files in `range` that are not among `kept`, those that have just come excepted. How many.
    ///
    /// A file that was reported missing is offered to the hubs instead, because they do not know that it is here.
    pub fn retain(
        &self,
        kept: &BTreeSet<ContentHash>,
        range: impl RangeBounds<ContentHash>,
        now_ms: u64,
    ) -> io::Result<usize> {
        let others: Vec<_> = {
            let inside = self.inside.lock();
            let others = inside.whole.range(range).filter(|(hash, _)| !kept.contains(hash));
            let (returned, others): (Vec<_>, Vec<_>) =
                others.map(|(hash, _)| *hash).partition(|hash| inside.reported.contains(*hash));
            self.returned.lock().extend(returned);
            others.into_iter().map(|hash| (hash, SPARED_MS)).collect()
        };
        self.remove(others, now_ms)
    }

    /// Removes each of these files, whole or begun, unless it has come, or been asked for, within so many milliseconds. How many.
    pub fn remove(&self, files: Vec<(ContentHash, u64)>, now_ms: u64) -> io::Result<usize> {
        let mut removed = 0;
        for (hash, spared_ms) in files {
            let mut inside = self.inside.lock();
            let is_old = |path: PathBuf| {
                let modified = fs::metadata(path).and_then(|meta| meta.modified()).ok();
                let since = modified.and_then(|at| at.duration_since(UNIX_EPOCH).ok()).unwrap_or_default();
                spared_ms == 0 || u128::from(now_ms).saturating_sub(since.as_millis()) > u128::from(spared_ms)
            };
            if let Some(at) =
                inside.parts.iter().position(|(begun, _)| *begun == hash && is_old(self.part(hash)))
            {
                loop_net::private_file::remove(&self.part(hash))?;
                inside.parts.remove(at);
                self.count(&inside);
            }
            if inside.whole.contains_key(&hash) && is_old(self.path(hash)) {
                self.drop_whole(&mut inside, hash)?;
                removed += 1;
            }
        }
        Ok(removed)
    }

    /// Whether the whole file is there. If so it is as good as new: whoever asks is about to count on it.
    fn has(&self, hash: ContentHash) -> io::Result<bool> {
        if self.read(hash).is_none() {
            return Ok(false);
        }
        let inside = self.inside.lock();
        if !inside.whole.contains_key(&hash) {
            return Ok(false);
        }
        let now = |tv_nsec| Timespec { tv_sec: 0, tv_nsec };
        let times = Timestamps { last_access: now(UTIME_OMIT), last_modification: now(UTIME_NOW) };
        futimens(File::open(self.path(hash))?, &times)?;
        Ok(true)
    }

    fn begin(
        &self,
        inside: &mut Inside,
        hash: ContentHash,
        size: u64,
        bytes_max: u64,
    ) -> Result<(), NotKept> {
        inside.parts.retain(|(begun, _)| *begun != hash);
        let is_full = |inside: &Inside| inside.bytes().saturating_add(size) > bytes_max;
        while inside.parts.len() >= if is_full(inside) { PARTS_WHEN_FULL } else { PARTS_MAX } {
            let (oldest, _) = inside.parts.remove(0);
            loop_net::private_file::remove(&self.part(oldest))?;
        }
        self.count(inside);
        if is_full(inside) {
            // What had come of it is not counted any more. Mostly there is nothing.
            let _ = fs::remove_file(self.part(hash));
            return Err(NotKept::Full);
        }
        DirBuilder::new().recursive(true).mode(0o700).create(&self.dir)?;
        OpenOptions::new().create(true).truncate(true).write(true).mode(0o600).open(self.part(hash))?;
        inside.parts.push((hash, size));
        self.count(inside);
        Ok(())
    }

    /// All bytes have come.
    fn finish(&self, inside: &mut Inside, hash: ContentHash, size: u64) -> Result<(), NotKept> {
        inside.parts.retain(|(begun, _)| *begun != hash);
        let named = self.name(hash);
        if named.is_ok() {
            self.add_whole(inside, hash, size);
            inside.reported.remove(hash);
        } else {
            // Nobody would count it, under either name.
            let _ = fs::remove_file(self.part(hash));
            if !inside.whole.contains_key(&hash) {
                let _ = fs::remove_file(self.path(hash));
            }
        }
        self.count(inside);
        named
    }

    /// A file gets its name once its hash is right and it is on disk.
    fn name(&self, hash: ContentHash) -> Result<(), NotKept> {
        let part = self.part(hash);
        if !is(&fs::read(&part)?, hash) {
            return Err(NotKept::WrongHash);
        }
        File::open(&part)?.sync_all()?;
        fs::rename(&part, self.path(hash))?;
        Ok(File::open(&self.dir)?.sync_all()?)
    }

    fn add_whole(&self, inside: &mut Inside, hash: ContentHash, size: u64) {
        if !inside.whole.contains_key(&hash) {
            self.padding.fetch_add(padding_of(size), Ordering::Relaxed);
        }
        inside.add(hash, size);
        self.missing.lock().remove(&hash);
        self.count(inside);
    }

    fn forget(&self, inside: &mut Inside, hash: ContentHash) {
        let size = inside.whole.remove(&hash).unwrap_or(0);
        inside.whole_bytes -= size;
        inside.leased.remove(&hash);
        self.padding.fetch_sub(padding_of(size), Ordering::Relaxed);
        self.count(inside);
    }

    fn drop_whole(&self, inside: &mut Inside, hash: ContentHash) -> io::Result<()> {
        self.forget(inside, hash);
        match fs::remove_file(self.path(hash)) {
            Ok(()) => inside.reported.remove(hash),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }

    fn count(&self, inside: &Inside) {
        self.bytes.store(inside.bytes(), Ordering::Relaxed);
    }

    fn path(&self, hash: ContentHash) -> PathBuf {
        self.dir.join(hash.to_string())
    }

    fn part(&self, hash: ContentHash) -> PathBuf {
        self.dir.join(format!("{hash}.part"))
    }
}

fn padding_of(size: u64) -> u64 {
    size.next_multiple_of(BLOCK_BYTES) - size
}

/// Whether these bytes have this hash.
pub fn is(bytes: &[u8], hash: ContentHash) -> bool {
    Sha256::digest(bytes)[..] == hash.0
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    fn hash_of(bytes: &[u8]) -> ContentHash {
        ContentHash(Sha256::digest(bytes).into())
    }

    fn piece(whole: &[u8], offset: usize, data: &[u8]) -> ContentPiece {
        let (hash, size) = (hash_of(whole), whole.len() as u64);
        let data = data.to_vec().into();
        ContentPiece { hash, size, offset: offset as u64, data, path: "/x".into(), lease: false }
    }

    fn store(bytes_max: u64) -> (tempfile::TempDir, ContentStore) {
        let dir = tempfile::tempdir().unwrap();
        let store = ContentStore::open(dir.path(), bytes_max).unwrap();
        (dir, store)
    }

    #[test]
    fn an_erased_file_goes_although_only_its_beginning_had_come() {
        let ((_dir, store), hash) = (store(100), hash_of(b"whole"));
        store.keep(&piece(b"whole", 0, b"who")).unwrap();
        store.remove(vec![(hash, 1000)], 0).unwrap();
        assert!(store.part(hash).exists(), "it is being uploaded again");
        store.remove(vec![(hash, 0)], 0).unwrap();
        assert_eq!((store.part(hash).exists(), store.bytes()), (false, 0));
    }

    #[test]
    fn a_file_comes_in_pieces_is_read_again_and_is_its_owners_only() {
        let (dir, store) = store(100);
        assert!(!dir.path().join("content").exists(), "nothing came, nothing is made");
        assert!(!store.keep(&piece(b"whole", 0, b"")).unwrap(), "it is not there, and would be taken");
        assert!(!store.keep(&piece(b"whole", 0, b"who")).unwrap());
        assert_eq!(store.read(hash_of(b"whole")), None);
        assert!(store.keep(&piece(b"whole", 3, b"le")).unwrap());
        assert!(store.keep(&piece(b"whole", 0, b"")).unwrap(), "it is there");
        assert!(store.keep(&piece(b"", 0, b"")).unwrap(), "an empty file is one");
        let path = store.path(hash_of(b"whole"));
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o600);
        let again = ContentStore::open(dir.path(), 100).unwrap();
        assert_eq!((again.read(hash_of(b"whole")).unwrap(), again.bytes()), (b"whole".to_vec(), 5));
    }

    #[test]
    fn wrong_bytes_and_pieces_out_of_order_are_not_kept() {
        let (_dir, store) = store(100);
        store.keep(&piece(b"whole", 0, b"")).unwrap();
        assert!(matches!(store.keep(&piece(b"whole", 0, b"wrong")), Err(NotKept::WrongHash)));
        assert!(matches!(
            store.keep(&piece(b"whole", 3, b"le")),
            Err(NotKept::Disk(_) | NotKept::OutOfOrder)
        ));
        store.keep(&piece(b"whole", 0, b"who")).unwrap();
        assert!(matches!(store.keep(&piece(b"whole", 4, b"e")), Err(NotKept::OutOfOrder)));
        assert!(matches!(store.keep(&piece(b"whole", 3, b"lex")), Err(NotKept::OutOfOrder)));
        assert_eq!(store.read(hash_of(b"whole")), None);
        assert!(store.keep(&piece(b"whole", 3, b"le")).unwrap());
    }

    #[test]
    fn two_uploads_of_the_same_file_both_succeed() {
        let (_dir, store) = store(100);
        let pieces: [(_, &[u8]); 6] = [(0, b""), (0, b"who"), (0, b""), (0, b"wh"), (3, b"le"), (2, b"ole")];
        let kept = pieces.map(|(offset, data)| store.keep(&piece(b"whole", offset, data)).unwrap());
        assert_eq!(kept, [false, false, false, false, true, true]);
        assert_eq!((store.read(hash_of(b"whole")), store.bytes()), (Some(b"whole".to_vec()), 5));
    }

    #[test]
    fn what_the_disk_does_not_keep_in_the_end_takes_no_room_there() {
        let (dir, store) = store(100);
        store.keep(&piece(b"whole", 0, b"who")).unwrap();
        fs::create_dir(store.path(hash_of(b"whole"))).unwrap();
        assert!(matches!(store.keep(&piece(b"whole", 3, b"le")), Err(NotKept::Disk(_))));
        assert_eq!(fs::read_dir(dir.path().join("content")).unwrap().count(), 1, "the folder in its place");
    }

    #[test]
    fn a_file_that_has_its_name_and_is_not_counted_goes_when_it_is_refused() {
        let (dir, store) = store(100);
        store.keep(&piece(b"whole", 0, b"")).unwrap();
        // As it is when the folder cannot be synced after the file got its name.
        fs::write(store.path(hash_of(b"whole")), "whole").unwrap();
        assert!(matches!(store.keep(&piece(b"whole", 0, b"wrong")), Err(NotKept::WrongHash)));
        assert_eq!(fs::read_dir(dir.path().join("content")).unwrap().count(), 0);
    }

    #[test]
    fn a_file_that_was_damaged_on_disk_is_noticed_goes_and_is_taken_again() {
        let (_dir, store) = store(100);
        store.put(hash_of(b"whole"), b"whole".to_vec()).unwrap();
        fs::write(store.path(hash_of(b"whole")), "whoLe").unwrap();
        assert_eq!(store.read(hash_of(b"whole")), None);
        assert_eq!(store.bytes(), 0);
        assert!(!store.path(hash_of(b"whole")).exists());
        store.put(hash_of(b"whole"), b"whole".to_vec()).unwrap();
        assert!(store.read(hash_of(b"whole")).is_some());
    }

    #[test]
    fn bytes_are_bounded_those_on_their_way_too_and_what_was_begun_and_left_makes_room() {
        let (dir, store) = store(20);
        store.put(hash_of(b"0123456789"), b"0123456789".to_vec()).unwrap();
        assert!(matches!(store.keep(&piece(b"01234567890", 0, b"")), Err(NotKept::Full)));
        for n in 0..10u8 {
            store.keep(&piece(&[n; 2], 0, &[n])).unwrap();
        }
        assert!(store.bytes() <= 20);
        assert_eq!(fs::read_dir(dir.path().join("content")).unwrap().count(), 1 + 5, "as many as fit");
        let again = ContentStore::open(dir.path(), 20).unwrap();
        assert_eq!(again.bytes(), 10, "parts do not outlive the process");
        assert!(
            ContentStore::open(dir.path(), 0).unwrap().keep(&piece(b"x", 0, b"x")).is_err(),
            "0: keeps none"
        );
    }

    #[test]
    fn pictures_leave_room_for_what_is_published() {
        let (_dir, store) = store(20);
        let picture = |number: u8| ContentPiece {
            path: "/images/im/new.jpg".into(),
            ..piece(&[number; 5], 0, &[number; 5])
        };
        let taken = (0..4).map(|number| store.keep(&picture(number)).is_ok());
        assert_eq!(taken.collect::<Vec<_>>(), [true, true, true, false]);
        assert!(store.keep(&piece(b"a page", 0, b"")).is_err(), "there are five bytes");
        assert!(store.keep(&piece(b"page", 0, b"page")).unwrap());
    }

    #[test]
    fn what_had_come_of_a_file_goes_when_there_is_no_room_for_it_as_a_picture() {
        let (dir, store) = store(20);
        let page = piece(&[1; 18], 0, &[1]);
        assert!(!store.keep(&page).unwrap());
        let picture = ContentPiece { path: "/images/im/new.jpg".into(), ..page };
        assert!(matches!(store.keep(&picture), Err(NotKept::Full)));
        assert_eq!((store.bytes(), fs::read_dir(dir.path().join("content")).unwrap().count()), (0, 0));
    }

    #[test]
    fn a_file_that_somebody_was_told_is_here_stays_as_long_as_a_new_one() {
        let (_dir, store) = store(100);
        let hash = hash_of(b"old");
        store.put(hash, b"old".to_vec()).unwrap();
        let modified = || fs::metadata(store.path(hash)).unwrap().modified().unwrap();
        let now_ms = u64::try_from(modified().duration_since(UNIX_EPOCH).unwrap().as_millis()).unwrap();
        let long_ago = UNIX_EPOCH + std::time::Duration::from_secs(1);
        File::options().append(true).open(store.path(hash)).unwrap().set_modified(long_ago).unwrap();
        assert!(store.keep(&piece(b"old", 0, b"")).unwrap());
        assert_eq!(store.retain(&BTreeSet::new(), .., now_ms).unwrap(), 0, "it is published in a moment");
        assert!(store.read(hash).is_some());
    }

    #[test]
    fn what_nobody_counts_on_goes_after_a_while() {
        let (_dir, store) = store(100);
        let (kept, other) = (hash_of(b"kept"), hash_of(b"other"));
        store.put(kept, b"kept".to_vec()).unwrap();
        store.put(other, b"other".to_vec()).unwrap();
        let wanted = BTreeSet::from([kept]);
        let modified = fs::metadata(store.path(other)).unwrap().modified().unwrap();
        let came_ms = u64::try_from(modified.duration_since(UNIX_EPOCH).unwrap().as_millis()).unwrap();
        assert_eq!(
            store.retain(&wanted, .., came_ms + SPARED_MS).unwrap(),
            0,
            "it may be published in a moment"
        );
        assert_eq!(store.retain(&wanted, .., came_ms + SPARED_MS + 1000).unwrap(), 1);
        assert!(store.read(kept).is_some() && store.read(other).is_none());
    }

    #[test]
    fn a_reported_file_that_returns_is_offered_and_stays_until_the_hubs_name_it() {
        let (dir, store) = store(100);
        let hash = hash_of(b"whole");
        store.put(hash, b"whole".to_vec()).unwrap();
        fs::remove_file(store.path(hash)).unwrap();
        store.check_folder();
        store.note_reported(store.take_missing(9));

        fs::write(store.path(hash), "who").unwrap();
        store.check_folder();
        assert!(!store.counts(hash) && store.path(hash).exists(), "it is still being copied");
        let mut budget = 9;
        store.adopt(hash, &mut budget);
        assert_eq!(budget, 9, "the same wrong bytes were read again");
        fs::write(store.path(hash), "whole").unwrap();
        store.check_folder();
        assert_eq!((store.take_returned(9), store.bytes()), (vec![hash], 5));

        let restarted = ContentStore::open(dir.path(), 100).unwrap();
        assert_eq!(restarted.take_returned(9), [hash]);
        assert_eq!(restarted.retain(&BTreeSet::new(), .., u64::MAX).unwrap(), 0);
        assert_eq!(restarted.take_returned(9), [hash], "the first offer may have been lost");
        assert_eq!(restarted.remove(vec![(hash, SPARED_MS)], u64::MAX).unwrap(), 1);
        restarted.check_folder();
        assert!(!dir.path().join("missing-files").exists());
    }

    #[test]
    fn a_release_spares_what_is_claimed_meanwhile() {
        let dir = tempfile::tempdir().unwrap();
        let store = ContentStore::open(dir.path(), 100).unwrap();
        let files = [b"a", b"b", b"c"].map(|bytes| piece(bytes, 0, bytes));
        files.iter().for_each(|file| assert!(store.keep(file).unwrap()));
        let hashes = files.each_ref().map(|file| file.hash);
        store.keep(&ContentPiece { lease: true, ..piece(b"c", 0, b"") }).unwrap();

        store.release(hashes.into(), 1, false).unwrap();
        store.release(hashes.into(), 2, true).unwrap();
        assert_eq!(store.disk_bytes(), 3 * BLOCK_BYTES, "that is another leader's mark");
        store.keep(&piece(b"b", 0, b"")).unwrap();
        store.release(hashes.into(), 1, true).unwrap();
        assert_eq!(hashes.map(|hash| store.read(hash).is_some()), [false, true, true]);
        assert_eq!(store.disk_bytes(), 2 * BLOCK_BYTES);
    }
}
