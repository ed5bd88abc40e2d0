//! Moves the log into the next generation, which is the only way to make sled give up bytes: its file never shrinks.
//!
//! For a scrub, the successor gets the new entries, and takes over once the older ones are purged. For a compaction, it gets copies of the
//! entries that are left after a purge, a few between two writes, and takes over when it has all. So no write waits for a long copy.

use std::io;

use super::{Backlog, SledEngine, Successor, generations, open_db};
use crate::log_store::{engine::EngineReader, error::LogError};

/// A smaller file is not worth a compaction.
const COMPACTED_BYTES_MIN: u64 = 16 << 20;
/// What one step of a compaction copies, beyond what was appended since the last one.
const STEP_BYTES: usize = 1 << 20;

impl SledEngine {
    pub(super) fn do_rotate(&mut self, first: u64) -> Result<(), LogError> {
        self.begin_successor(first, None)
    }

    /// Whether there are more steps. The log does not need a compaction, so one that fails is given up until more is purged.
    pub(super) fn do_compact(&mut self, may_begin: bool) -> Result<bool, LogError> {
        if self.may_compact && !may_begin && self.successor.is_none() {
            // The disk has become short, so no compaction will free the room of these trees.
            self.drop_purged_trees()?;
        }
        self.may_compact = may_begin;

        match self.copy_some(may_begin) {
            Ok(true) => Ok(true),
            Ok(false) => self.switch_if_due().map(|()| false),
            Err(error) => {
                tracing::warn!(%error, "the log cannot be compacted now");
                self.first_stored = self.first_kept;
                // What cannot be deleted now goes with the next attempt, or the next start.
                let _ = self.abandon_successor();
                self.has_compaction_failed = true;
                Ok(false)
            }
        }
    }

    /// Begins a compaction if more than half of the file's entries are purged, or copies some. Whether there are more to copy.
    fn copy_some(&mut self, may_begin: bool) -> Result<bool, LogError> {
        let (first, end, reader) = (self.first_kept, self.next, self.sled_reader());
        let Some(successor) = &mut self.successor else {
            let is_due = may_begin
                && first.saturating_sub(self.first_stored) > end.saturating_sub(first)
                && self.file.metadata().is_ok_and(|file| file.len() >= COMPACTED_BYTES_MIN);
            if is_due {
                self.begin_successor(first, Some(Backlog { from: first, appended: 0 }))?;
            }
            return Ok(is_due);
        };
        let Some(backlog) = successor.backlog.take() else { return Ok(false) };
        let records = reader.read(backlog.from.max(first)..end, STEP_BYTES + backlog.appended)?;
        successor.engine.do_append(&records)?;
        successor.engine.do_sync()?;
        let from = records.last().map(|last| last.index + 1).filter(|from| *from < end);
        successor.backlog = from.map(|from| Backlog { from, appended: 0 });
        Ok(successor.backlog.is_some())
    }

    fn abandon_successor(&mut self) -> io::Result<()> {
        let abandoned = self.successor.take();
        let deleted = generations::recover(&self.dir).map(drop);
        abandoned.into_iter().for_each(|successor| successor.engine.close_in_background());
        deleted
    }

    fn begin_successor(&mut self, first: u64, backlog: Option<Backlog>) -> Result<(), LogError> {
        // An earlier successor has entries that must go too. It may still write to its folder, so the number is not used again.
        self.last_generation += 1;
        let generation = self.last_generation;
        self.abandon_successor()
            .and_then(|()| generations::begin(&self.dir, generation))
            .map_err(LogError::io(&self.dir, "begin a new database"))?;
        let db = open_db(&self.dir, generation, self.cache_bytes)?;
        let (engine, _) = Self::load(&self.dir, (generation, self.cache_bytes), db)?;
        self.successor = Some(Box::new(Successor { engine, first, backlog }));
        Ok(())
    }

    /// Goes on in the next generation and deletes this one, if that has all entries that are not purged.
    pub(super) fn switch_if_due(&mut self) -> Result<(), LogError> {
        let is_due = |next: &mut Box<Successor>| next.backlog.is_none() && next.first <= self.first_kept;
        let Some(successor) = self.successor.take_if(is_due) else { return Ok(()) };
        let mut next = successor.engine;
        next.may_compact = self.may_compact;
        (next.first_stored, next.next) = (successor.first, self.next);
        next.do_save_meta(&self.meta)?;
        next.do_sync()?;
        generations::commit(&self.dir, next.generation)
            .map_err(LogError::io(&self.dir, "switch to the new database"))?;

        // Readers share the map of trees, so the new engine keeps that one.
        std::mem::swap(&mut *self.trees.write(), &mut *next.trees.write());
        std::mem::swap(&mut self.trees, &mut next.trees);
        std::mem::replace(self, next).close_in_background();
        Ok(())
    }

    /// Closes a deleted generation, which no write should wait for.
    fn close_in_background(self) {
        // sled holds a lock on its file for as long as it uses it.
        loop_proto::unlinked::free_in_background(&self.file, &self.dir);
        drop(std::thread::Builder::new().name("raft-log-close".into()).spawn(move || drop(self)));
    }
}

#[cfg(test)]
mod tests {
    use std::{ops::Range, path::Path};

    use loop_proto::v1::LogId;

    use super::{super::TREE_INDEXES, *};
    use crate::log_store::engine::{LogEngine, Meta, Record};

    const CACHE_BYTES: u64 = 1 << 20;

    fn purge_below(engine: &mut SledEngine, first: u64) {
        let purged = Some(LogId { index: first - 1, ..LogId::default() });
        engine.save_meta(&Meta { purged, ..Meta::default() }).unwrap();
        engine.sync().unwrap();
        engine.release().unwrap();
    }

    fn records(indexes: Range<u64>, term: u8) -> Vec<Record> {
        indexes.map(|index| Record { index, bytes: [term, index as u8].repeat(5000).into() }).collect()
    }

    /// 20 MB, of which the entries from 1,600 on are left.
    fn mostly_purged(dir: &Path) -> SledEngine {
        let (mut engine, _) = SledEngine::open(dir, CACHE_BYTES).unwrap();
        engine.append(&records(0..2000, 1)).unwrap();
        purge_below(&mut engine, 900);
        assert!(!engine.compact(true).unwrap(), "less than half is purged");
        purge_below(&mut engine, 1600);
        engine
    }

    fn all(engine: &SledEngine) -> Vec<Record> {
        engine.reader().read(engine.first_kept..u64::MAX, usize::MAX).unwrap()
    }

    #[test]
    fn a_compaction_shrinks_the_file_and_keeps_what_is_written_meanwhile() {
        let temp = tempfile::tempdir().unwrap();
        let mut engine = mostly_purged(temp.path());
        assert!(!engine.compact(false).unwrap() && engine.compact(true).unwrap());
        assert!((0..2).all(|_| engine.compact(false).unwrap()), "one that has begun goes on");
        // Among what has been copied.
        engine.truncate(1700).unwrap();
        engine.append(&records(1700..2100, 2)).unwrap();
        purge_below(&mut engine, 1650);
        // How often sled writes a page depends on its threads, so only the two sizes are compared.
        let stored = |engine: &SledEngine| {
            (engine.reader().read(0..1, 0).is_ok(), engine.file.metadata().unwrap().len())
        };
        let (had_purged, old_bytes) = stored(&engine);
        while engine.compact(true).unwrap() {}
        engine.append(&records(2100..2101, 2)).and_then(|()| engine.sync()).unwrap();

        let expected = [records(1650..1700, 1), records(1700..2101, 2)].concat();
        assert!(all(&engine) == expected && !engine.compact(true).unwrap());
        assert_eq!(generations::list(temp.path()).unwrap(), [1]);
        let (has_purged, new_bytes) = stored(&engine);
        assert!(had_purged && !has_purged && new_bytes < old_bytes, "{old_bytes} bytes, then {new_bytes}");
        drop(engine);
        assert!(all(&SledEngine::open(temp.path(), CACHE_BYTES).unwrap().0) == expected);
    }

    #[test]
    fn a_compaction_that_fails_leaves_the_log_working() {
        let temp = tempfile::tempdir().unwrap();
        let mut engine = mostly_purged(temp.path());
        std::fs::create_dir(temp.path().join("sled-1.unfinished")).unwrap();
        assert!(!engine.compact(true).unwrap() && !engine.compact(true).unwrap());
        engine.append(&records(2000..2001, 1)).unwrap();
        purge_below(&mut engine, 1900);
        while engine.compact(true).unwrap() {}
        assert!(all(&engine) == records(1900..2001, 1));
        assert_eq!(generations::list(temp.path()).unwrap(), [2]);
    }

    #[test]
    fn a_restart_or_a_scrub_in_a_compaction_loses_nothing() {
        let temp = tempfile::tempdir().unwrap();
        let mut engine = mostly_purged(temp.path());
        assert!((0..2).all(|_| engine.compact(true).unwrap()));
        drop(engine);
        let (mut engine, _) = SledEngine::open(temp.path(), CACHE_BYTES).unwrap();
        assert!(all(&engine) == records(1600..2000, 1));

        assert!((0..2).all(|_| engine.compact(true).unwrap()));
        engine.rotate(2000).and_then(|()| engine.append(&records(2000..2001, 1))).unwrap();
        assert!(!engine.compact(true).unwrap() && all(&engine) == records(1600..2001, 1));
        purge_below(&mut engine, 2000);
        assert!(all(&engine) == records(2000..2001, 1));
        assert_eq!(generations::list(temp.path()).unwrap(), [2]);
    }

    #[test]
    fn purged_trees_are_dropped_only_while_no_compaction_may_begin() {
        let temp = tempfile::tempdir().unwrap();
        let (mut engine, _) = SledEngine::open(temp.path(), CACHE_BYTES).unwrap();
        engine.append(&records(TREE_INDEXES - 1..TREE_INDEXES + 1, 1)).unwrap();
        for (may_begin, trees) in [(true, 2), (false, 1)] {
            assert!(!engine.compact(may_begin).unwrap());
            purge_below(&mut engine, TREE_INDEXES);
            assert_eq!(engine.trees.read().len(), trees);
            assert!(all(&engine) == records(TREE_INDEXES..TREE_INDEXES + 1, 1));
        }
    }

    #[test]
    fn purge_during_a_scrub_leaves_old_trees_to_the_switch() {
        let temp = tempfile::tempdir().unwrap();
        let (mut engine, _) = SledEngine::open(temp.path(), CACHE_BYTES).unwrap();
        let record = |index| Record { index, bytes: "entry".into() };
        let trees = |engine: &SledEngine| engine.trees.read().keys().copied().collect::<Vec<_>>();
        engine.append(&[record(TREE_INDEXES - 1), record(TREE_INDEXES)]).unwrap();
        engine.rotate(TREE_INDEXES + 1).unwrap();
        engine.append(&[record(TREE_INDEXES + 1)]).unwrap();

        purge_below(&mut engine, TREE_INDEXES);
        assert_eq!(trees(&engine), [0, 1]);

        purge_below(&mut engine, TREE_INDEXES + 1);
        assert_eq!((trees(&engine), generations::list(temp.path()).unwrap()), (vec![1], vec![1]));
    }
}
