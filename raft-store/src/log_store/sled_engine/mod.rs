//! The log in sled 0.34.
//!
//! sled's own flush does not make anything durable (it starts writeback of the data, and no more); so after it we
//! sync sled's file through a descriptor of our own. A tree holds 65,536 indexes. Purged entries go with the next
//! compaction, or else as whole trees, since removing single keys costs seconds and memory. sled replays its own log
//! in order, so that what survives a crash is a prefix of what was done.

mod anew;
mod damage;
mod eviction;
mod frame;
mod generations;
mod guard;
mod successor;

use std::{
    collections::BTreeMap,
    fs,
    ops::Range,
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::RwLock;
use sled::{Db, IVec, Tree};

use self::{
    damage::corrupt,
    frame::{Damage, Decoder, Key, frame_key, last_key},
    guard::guarded,
};
use super::{
    disk::{drop_cache, is_at, make_dirs, sync_dir},
    engine::{EngineReader, LogEngine, Meta, Record, Recovered, decode_meta, encode_meta},
    error::{Corruption, LogError},
};

/// Indexes to a tree.
const TREE_INDEXES: u64 = 65_536;
/// Keys removed in one batch; larger ones stall writers and cost memory.
const REMOVES_MAX: usize = 64;

const META_TREE: &str = "meta";
const META_KEY: &str = "meta";
/// There while entries from the stored index on are being removed.
const TRUNCATE_KEY: &str = "truncate";
/// This key counts the calls of [`LogEngine::stamp`].
const STAMP_KEY: &str = "stamp";

/// Whether a log of this engine is in `dir`.
pub(super) fn exists(dir: &Path) -> bool {
    generations::list(dir).is_ok_and(|found| !found.is_empty())
}

fn tree_name(number: u64) -> String {
    format!("log-{number}")
}

/// The trees that hold entries, by number.
type Trees = Arc<RwLock<BTreeMap<u64, Tree>>>;

/// The writing half.
pub(super) struct SledEngine {
    dir: PathBuf,
    db: Db,
    /// sled's file, opened by us to sync it.
    file: fs::File,
    meta_tree: Tree,
    /// The next generation gets this copy, because the stored one may be damaged.
    meta: Meta,
    stamp: u64,
    trees: Trees,
    first_kept: u64,
    /// Where the next entry goes.
    next: u64,
    /// The file may still have the purged entries from this index on.
    first_stored: u64,
    dirty: bool,
    generation: u64,
    /// The highest one that was begun.
    last_generation: u64,
    cache_bytes: u64,
    successor: Option<Box<Successor>>,
    /// Whether the last call of `compact` allowed a compaction to begin.
    may_compact: bool,
    /// Whether a compaction has failed since the last purge.
    has_compaction_failed: bool,
    /// A write has met damage while there was a successor, which is the only one to be written to from then on.
    is_given_up: bool,
}

/// The next generation.
struct Successor {
    engine: SledEngine,
    /// It takes over once the entries below this index are purged.
    first: u64,
    /// `None`: it has all entries from `first` on, and gets each new one.
    backlog: Option<Backlog>,
}

/// What a compaction has yet to copy.
struct Backlog {
    from: u64,
    /// Bytes that were appended since its last step.
    appended: usize,
}

impl Successor {
    fn append(&mut self, records: &[Record]) -> Result<(), LogError> {
        match &mut self.backlog {
            Some(backlog) => {
                backlog.appended += records.iter().map(|record| record.bytes.len()).sum::<usize>()
            }
            None => self.engine.do_append(records)?,
        }
        Ok(())
    }

    fn truncate(&mut self, next: u64) -> Result<(), LogError> {
        if let Some(backlog) = &mut self.backlog {
            backlog.from = backlog.from.min(next);
        }
        self.engine.do_truncate(next)
    }
}

impl SledEngine {
    /// Opens the log in `dir`, which may be empty, and checks every entry.
    pub fn open(dir: &Path, cache_bytes: u64) -> Result<(Self, Recovered), LogError> {
        // With a simulated disk, nothing else makes the real directory.
        make_dirs(dir).map_err(LogError::io(dir, "make the directory"))?;
        let generation = generations::recover(dir).map_err(LogError::io(dir, "find sled's folder"))?;
        let db = open_db(dir, generation, cache_bytes)?;
        guarded(dir, || Self::load(dir, (generation, cache_bytes), db))
    }

    fn load(
        dir: &Path,
        (generation, cache_bytes): (u64, u64),
        db: Db,
    ) -> Result<(Self, Recovered), LogError> {
        let folder = generations::folder(dir, generation);
        let io = |what| LogError::io(dir, what);
        let file = fs::File::options().write(true).open(folder.join("db")).map_err(io("open sled's file"))?;
        let sled = |error| sled_error(dir, None, error);
        let meta_tree = db.open_tree(META_TREE).map_err(sled)?;
        let mut trees = BTreeMap::new();
        for name in db.tree_names() {
            let name = String::from_utf8_lossy(&name).into_owned();
            if let Some(number) = name.strip_prefix("log-").and_then(|number| number.parse().ok()) {
                trees.insert(number, db.open_tree(&name).map_err(sled)?);
            }
        }
        let trees = Arc::new(RwLock::new(trees));
        let mut engine = Self {
            dir: dir.to_owned(),
            db,
            file,
            meta_tree,
            meta: Meta::default(),
            stamp: 0,
            trees,
            first_kept: 0,
            next: 0,
            first_stored: 0,
            dirty: true,
            generation,
            last_generation: generation,
            cache_bytes,
            successor: None,
            may_compact: false,
            has_compaction_failed: false,
            is_given_up: false,
        };
        let recovered = engine.recover()?;
        engine.do_sync()?;
        sync_files(&folder).and_then(|()| sync_dir(dir)).map_err(io("sync the directory"))?;
        Ok((engine, recovered))
    }

    /// Finishes what a crash interrupted, then reads everything.
    fn recover(&mut self) -> Result<Recovered, LogError> {
        let meta = match self.meta_tree.get(META_KEY).map_err(|error| self.sled(error))? {
            None => Meta::default(),
            Some(bytes) => read_meta(&bytes).ok_or_else(|| self.damaged_meta())?,
        };
        if let Some(next) = self.meta_tree.get(TRUNCATE_KEY).map_err(|error| self.sled(error))? {
            let next = next.as_ref().try_into().map(u64::from_be_bytes).map_err(|_| self.damaged_meta())?;
            self.do_truncate(next)?;
        }
        let first = meta.first_kept();
        self.first_kept = first;
        let mut next = first;
        let reader = self.sled_reader();
        reader.walk(first..u64::MAX, |record| {
            next = record.index + 1;
            true
        })?;
        self.next = next;
        self.meta = meta.clone();

        let stamp = self.meta_tree.get(STAMP_KEY).map_err(|error| self.sled(error))?;
        self.stamp = stamp.and_then(|bytes| bytes.as_ref().try_into().ok()).map_or(0, u64::from_be_bytes);
        Ok(Recovered { meta, first, next, stamp: self.stamp })
    }

    fn damaged_meta(&self) -> LogError {
        LogError::Corrupt(Corruption {
            dir: self.dir.clone(),
            index: None,
            place: "vote and positions".into(),
            what: "they do not read back as written".into(),
        })
    }

    fn sled(&self, error: sled::Error) -> LogError {
        sled_error(&self.dir, None, error)
    }

    fn sled_reader(&self) -> SledReader {
        SledReader { dir: self.dir.clone(), trees: self.trees.clone() }
    }

    fn tree(&self, number: u64) -> Result<Tree, LogError> {
        if let Some(tree) = self.trees.read().get(&number) {
            return Ok(tree.clone());
        }
        let tree = self.db.open_tree(tree_name(number)).map_err(|error| self.sled(error))?;
        self.trees.write().insert(number, tree.clone());
        Ok(tree)
    }

    fn drop_tree(&self, number: u64) -> Result<(), LogError> {
        self.trees.write().remove(&number);
        self.db.drop_tree(tree_name(number)).map_err(|error| self.sled(error))?;
        Ok(())
    }

    /// Removes entries from `next` on from the tree they begin in: from the end backwards, and with the last batch
    /// the frame that `next` lies within is cut.
    fn truncate_tree(&self, tree: &Tree, next: u64) -> Result<(), LogError> {
        let sled = |error| self.sled(error);
        let mut batch = sled::Batch::default();
        let mut removes = 0;
        for key in tree.range(frame_key(next)..).keys().rev() {
            batch.remove(key.map_err(sled)?);
            removes += 1;
            if removes == REMOVES_MAX {
                tree.apply_batch(std::mem::take(&mut batch)).map_err(sled)?;
                removes = 0;
            }
        }
        if let Some((key, value)) = tree.range(..frame_key(next)).next_back().transpose().map_err(sled)?
            && let Some(Key::Frame(_)) = Key::parse(&key)
        {
            let mut kept = Vec::new();
            decode_one(&self.dir, &key, &value, &mut |record| {
                if record.index < next {
                    kept.push(record);
                }
            })?;
            frame::encode(&kept, |key, value| batch.insert(key, value));
        }
        tree.apply_batch(batch).map_err(sled)
    }
}

/// What the trait asks for, unguarded.
impl SledEngine {
    /// Runs a write to this generation. sled reads a page to change it, so a write can meet the very damage for which the log is
    /// moving to a successor. That must not end the log. A start refuses this generation anyway, because the mark is ahead of it.
    fn write(&mut self, write: impl FnOnce(&mut Self) -> Result<(), LogError>) -> Result<(), LogError> {
        if self.is_given_up {
            return Ok(());
        }
        self.dirty = true;
        let written = write(self);
        let is_moving = self.successor.as_ref().is_some_and(|successor| successor.backlog.is_none());
        self.is_given_up = is_moving && written.as_ref().is_err_and(is_damage);
        if self.is_given_up { Ok(()) } else { written }
    }

    fn do_append(&mut self, records: &[Record]) -> Result<(), LogError> {
        self.write(|engine| engine.insert(records))?;
        self.next = records.last().map_or(self.next, |last| last.index + 1);
        self.successor.as_mut().map_or(Ok(()), |successor| successor.append(records))
    }

    fn insert(&self, records: &[Record]) -> Result<(), LogError> {
        for records in records.chunk_by(|a, b| a.index / TREE_INDEXES == b.index / TREE_INDEXES) {
            let tree = self.tree(records[0].index / TREE_INDEXES)?;
            let mut put = Ok(());
            let mut written = Vec::new();
            if frame::has_parts(records) {
                let mut batch = sled::Batch::default();
                frame::encode(records, |key, value| {
                    written.push((IVec::from(key), value.len()));
                    batch.insert(key, value);
                });
                put = tree.apply_batch(batch);
            } else {
                // Frames are whole by themselves, and sled keeps their order. A batch costs a write to the disk of its own.
                frame::encode(records, |key, value| {
                    if put.is_ok() {
                        written.push((IVec::from(key), value.len()));
                        put = tree.insert(key, value).map(drop);
                    }
                });
            }
            put.map_err(|error| self.sled(error))?;
            for (key, value_bytes) in written {
                eviction::hasten(&tree, &key, value_bytes);
            }
        }
        Ok(())
    }

    fn do_truncate(&mut self, next: u64) -> Result<(), LogError> {
        self.dirty = true;
        let sled = |error| sled_error(&self.dir, None, error);
        // Removing takes several steps; the note lets a restart finish them.
        self.meta_tree.insert(TRUNCATE_KEY, &next.to_be_bytes()).map_err(sled)?;
        let home = next / TREE_INDEXES;
        let above: Vec<u64> = self.trees.read().range(home + 1..).map(|(number, _)| *number).collect();
        for number in above.into_iter().rev() {
            self.drop_tree(number)?;
        }
        let tree = self.trees.read().get(&home).cloned();
        if let Some(tree) = tree {
            self.truncate_tree(&tree, next)?;
        }
        self.meta_tree.remove(TRUNCATE_KEY).map_err(sled)?;
        self.next = self.next.min(next);
        self.successor.as_mut().map_or(Ok(()), |successor| successor.truncate(next))
    }

    fn do_save_meta(&mut self, meta: &Meta) -> Result<(), LogError> {
        self.first_kept = meta.first_kept();
        self.meta = meta.clone();
        self.write(|engine| {
            engine.meta_tree.insert(META_KEY, write_meta(meta)).map(drop).map_err(|error| engine.sled(error))
        })
    }

    fn do_sync(&mut self) -> Result<(), LogError> {
        if let Some(successor) = self.successor.as_mut().filter(|_| self.is_given_up) {
            successor.engine.do_save_meta(&self.meta)?;
            return successor.engine.do_sync();
        }
        if self.dirty {
            self.db.flush().map_err(|error| self.sled(error))?;
            self.file.sync_data().map_err(LogError::io(&self.dir, "sync sled's file"))?;
            self.dirty = false;
        }
        Ok(())
    }

    fn do_stamp(&mut self) -> Result<u64, LogError> {
        self.dirty = true;
        self.stamp += 1;
        match self.meta_tree.insert(STAMP_KEY, &self.stamp.to_be_bytes()).map_err(|error| self.sled(error)) {
            // The file then lacks this stamp, so the check finds the damage.
            Err(error) if is_damage(&error) => return Ok(self.stamp),
            inserted => inserted?,
        };
        self.do_sync()?;
        // A copy of the file follows, which must show what is on the disk.
        drop_cache(&self.file);
        Ok(self.stamp)
    }

    fn do_release(&mut self) -> Result<(), LogError> {
        self.switch_if_due()?;
        let has_failed = std::mem::take(&mut self.has_compaction_failed);
        // The switch to a successor deletes this whole database anyway.
        if self.successor.is_some() || (self.may_compact && !has_failed) {
            return Ok(());
        }
        self.drop_purged_trees()
    }

    /// This is the last resort, because sled reads a whole tree into memory to drop it, and writes wait meanwhile.
    fn drop_purged_trees(&mut self) -> Result<(), LogError> {
        let home = self.first_kept / TREE_INDEXES;
        let gone: Vec<u64> = self.trees.read().range(..home).map(|(number, _)| *number).collect();
        for number in gone {
            self.drop_tree(number)?;
            self.dirty = true;
        }
        Ok(())
    }
}

impl LogEngine for SledEngine {
    fn append(&mut self, records: &[Record]) -> Result<(), LogError> {
        guarded(&self.dir.clone(), || self.do_append(records))
    }

    fn truncate(&mut self, next: u64) -> Result<(), LogError> {
        guarded(&self.dir.clone(), || self.do_truncate(next))
    }

    fn save_meta(&mut self, meta: &Meta) -> Result<(), LogError> {
        guarded(&self.dir.clone(), || self.do_save_meta(meta))
    }

    fn flush(&mut self) -> Result<(), LogError> {
        // Staged writes sit in sled until the next sync; what is not waited for may be lost with the process.
        Ok(())
    }

    fn sync(&mut self) -> Result<(), LogError> {
        guarded(&self.dir.clone(), || self.do_sync())
    }

    fn release(&mut self) -> Result<(), LogError> {
        guarded(&self.dir.clone(), || self.do_release())
    }

    fn rotate(&mut self, next: u64) -> Result<(), LogError> {
        guarded(&self.dir.clone(), || self.do_rotate(next))
    }

    fn compact(&mut self, may_begin: bool) -> Result<bool, LogError> {
        guarded(&self.dir.clone(), || self.do_compact(may_begin))
    }

    fn is_in_place(&self) -> bool {
        !self.is_given_up && is_at(&generations::folder(&self.dir, self.generation).join("db"), &self.file)
    }

    fn stamp(&mut self) -> Result<u64, LogError> {
        guarded(&self.dir.clone(), || self.do_stamp())
    }

    fn reader(&self) -> Arc<dyn EngineReader> {
        Arc::new(self.sled_reader())
    }
}

/// The reading half.
struct SledReader {
    dir: PathBuf,
    trees: Trees,
}

impl SledReader {
    /// Gives the consecutive entries of `range` to `found` until it says no or there are no more. Entries missing
    /// before a later one, and damaged ones, are an error.
    fn walk(&self, range: Range<u64>, mut found: impl FnMut(Record) -> bool) -> Result<(), LogError> {
        let mut next = range.start;
        let mut go_on = range.start < range.end;
        let trees = self.trees.read().clone();
        for (number, tree) in trees.range(range.start / TREE_INDEXES..) {
            if !go_on {
                break;
            }
            let begin = self.first_key(tree, next.max(number * TREE_INDEXES))?;
            let mut decoder = Decoder::default();
            for item in tree.range(begin..) {
                let (key, value) = item.map_err(|error| sled_error(&self.dir, Some(next), error))?;
                eviction::hasten(tree, &key, value.len());
                let mut gap = None;
                self.decode(&mut decoder, &key, &value, &mut |record| {
                    if go_on && record.index >= next {
                        if record.index > next {
                            gap = Some((next, record.index - 1));
                        }
                        next = record.index + 1;
                        go_on = gap.is_none() && found(record) && next < range.end;
                    }
                })?;
                if let Some((from, to)) = gap {
                    return Err(corrupt(
                        &self.dir,
                        Some(from),
                        format!("entries {from} to {to} are missing"),
                    ));
                }
                if !go_on {
                    return Ok(());
                }
            }
            if let Some(index) = decoder.expected() {
                return Err(corrupt(&self.dir, Some(index), "its last part is missing".into()));
            }
        }
        Ok(())
    }

    /// The key at or before which entry `index` begins, if the tree has it.
    fn first_key(&self, tree: &Tree, index: u64) -> Result<IVec, LogError> {
        let before = tree.range(..=last_key(index)).next_back().transpose();
        let before = before.map_err(|error| sled_error(&self.dir, Some(index), error))?;
        Ok(match before.and_then(|(key, _)| Some((Key::parse(&key)?, key))) {
            // Parts of this very entry begin with the first; of an earlier one, nothing is wanted.
            Some((Key::Frame(_), key)) => key,
            _ => IVec::from(&frame_key(index)),
        })
    }

    fn decode(
        &self,
        decoder: &mut Decoder,
        key: &[u8],
        value: &[u8],
        found: &mut impl FnMut(Record),
    ) -> Result<(), LogError> {
        let Some(parsed) = Key::parse(key) else {
            return Err(corrupt(&self.dir, None, "a key is of another format".into()));
        };
        decoder
            .take(parsed, value, found)
            .map_err(|Damage(at, what)| corrupt(&self.dir, Some(at), what.into()))
    }
}

impl EngineReader for SledReader {
    fn read(&self, range: Range<u64>, max_bytes: usize) -> Result<Vec<Record>, LogError> {
        let mut records = Vec::new();
        let mut bytes = 0;
        let start = range.start;
        guarded(&self.dir, || {
            self.walk(range, |record| {
                bytes += record.bytes.len();
                let fits = bytes <= max_bytes || records.is_empty();
                if fits {
                    records.push(record);
                }
                fits
            })
        })
        .map_err(|error| name_entry(error, start))?;
        Ok(records)
    }
}

/// Decodes a single frame.
fn decode_one(dir: &Path, key: &[u8], value: &[u8], found: &mut impl FnMut(Record)) -> Result<(), LogError> {
    SledReader { dir: dir.to_owned(), trees: Trees::default() }.decode(
        &mut Decoder::default(),
        key,
        value,
        found,
    )
}

fn write_meta(meta: &Meta) -> Vec<u8> {
    let mut bytes = encode_meta(meta);
    let crc = crc32fast::hash(&bytes);
    bytes.extend(crc.to_be_bytes());
    bytes
}

fn read_meta(bytes: &[u8]) -> Option<Meta> {
    let (bytes, crc) = bytes.split_last_chunk::<4>()?;
    (crc32fast::hash(bytes) == u32::from_be_bytes(*crc)).then(|| decode_meta(bytes))?
}

fn open_db(dir: &Path, generation: u64, cache_bytes: u64) -> Result<Db, LogError> {
    let folder = generations::folder(dir, generation);
    anew::write_anew(&folder).map_err(LogError::io(dir, "write sled's files anew"))?;
    let config = sled::Config::new().path(folder).cache_capacity(cache_bytes).flush_every_ms(None);
    guarded(dir, || config.open().map_err(|error| sled_error(dir, None, error)))
}

/// Syncs all files of a directory, and their names: sled does neither when it makes them.
fn sync_files(dir: &Path) -> std::io::Result<()> {
    for item in fs::read_dir(dir)? {
        let item = item?;
        match item.file_type()? {
            kind if kind.is_dir() => sync_files(&item.path())?,
            _ => fs::File::open(item.path())?.sync_all()?,
        }
    }
    sync_dir(dir)
}

/// Names the entry being read where the damage itself does not.
fn name_entry(error: LogError, index: u64) -> LogError {
    match error {
        LogError::Corrupt(damage) => {
            LogError::Corrupt(Corruption { index: damage.index.or(Some(index)), ..damage })
        }
        error => error,
    }
}

/// Returns whether sled has read something else than it had written, as opposed to a write that the disk has refused.
fn is_damage(error: &LogError) -> bool {
    matches!(error, LogError::Corrupt(_) | LogError::Io { kind: std::io::ErrorKind::UnexpectedEof, .. })
}

fn sled_error(dir: &Path, index: Option<u64>, error: sled::Error) -> LogError {
    match error {
        sled::Error::Io(error) => LogError::io(dir, "use sled")(error),
        sled::Error::Corruption { .. } => corrupt(dir, index, "sled finds damage".into()),
        error => corrupt(dir, index, format!("sled gave up: {error}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns how many bytes this thread has read from files.
    fn bytes_read() -> u64 {
        let counts = fs::read_to_string("/proc/thread-self/io").unwrap();
        counts.lines().find_map(|line| line.strip_prefix("rchar: ")).unwrap().parse().unwrap()
    }

    /// Returns how many megabytes of the first tree are not in sled's cache.
    fn uncached_mb(engine: &SledEngine) -> u64 {
        let before = bytes_read();
        engine.tree(0).unwrap().iter().for_each(drop);
        (bytes_read() - before) / 1_000_000
    }

    #[test]
    fn sled_caches_at_most_10_of_24_megabytes_that_were_written_or_read() {
        let temp = tempfile::tempdir().unwrap();
        let (mut engine, _) = SledEngine::open(temp.path(), 1 << 20).unwrap();
        for index in 0..6200 {
            engine.append(&[Record { index, bytes: vec![7; 3900].into() }]).unwrap();
            // A hub syncs after each group of entries. Without that, a stalled disk leaves sled's cleaner
            // with a backlog of old pages, all of which it reads into the cache.
            if index % 100 == 0 {
                engine.sync().unwrap();
            }
        }
        engine.sync().unwrap();
        assert!(uncached_mb(&engine) >= 14);

        engine.sled_reader().walk(0..u64::MAX, |_| true).unwrap();
        assert!(uncached_mb(&engine) >= 14);
    }

    #[test]
    fn open_makes_a_missing_directory() {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path().join("hub/log");
        SledEngine::open(&dir, 1 << 20).unwrap();
        assert!(exists(&dir));
    }
}
