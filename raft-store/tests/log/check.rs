//! A log that is damaged while it is open: the check finds that, and new files take the place of the old ones.

use std::{
    fs, io,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    sync::Arc,
};

use futures::future::BoxFuture;
use loop_raft_store::log_store::{Engine, LogStore, check::CopyReader, salvage};
use openraft::storage::RaftLogStorage;
use tempfile::TempDir;

use crate::{
    damage::{copy, files},
    support::{Change, ENGINES, Model, append, config, open},
};

/// Reads the copy in this process, where a panic of sled unwinds.
struct Copies(TempDir);

impl CopyReader for Copies {
    fn check_room(&self, _log: &Path) -> io::Result<()> {
        Ok(())
    }

    fn copy(&self, log: &Path) -> io::Result<Option<PathBuf>> {
        copy(log, self.0.path());
        Ok(Some(self.0.path().to_owned()))
    }

    fn read(&self, stamp: u64) -> BoxFuture<'_, io::Result<bool>> {
        let read = salvage::read_entries(&config(self.0.path(), Engine::Sled), stamp, &mut |_| {});
        Box::pin(async move { fs::remove_dir_all(self.0.path()).map(|()| read.is_ok()) })
    }
}

async fn is_intact(store: &LogStore) -> bool {
    let copies: Arc<dyn CopyReader> = Arc::new(Copies(tempfile::tempdir().unwrap()));
    store.is_intact(Some(&copies)).await.unwrap()
}

async fn write_and_vote(store: &mut LogStore, model: &mut Model) {
    let sizes = vec![300; 20];
    append(store, model.new_entries(&sizes)).await.unwrap();
    model.take(&Change::Append { sizes });
    store.save_vote(&model.next_vote()).await.unwrap();
    model.take(&Change::Vote);
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Harm {
    None,
    FlippedEntry,
    /// This hits the stamp or the meta of a check. No entry or vote is lost by that, but all later ones would be.
    FlippedEnd,
    Truncated,
    /// The log is larger than sled's cache, so that the stamp and later writes need pages that are lost.
    TruncatedLarge,
    DeletedFile,
    DeletedFolder,
    /// The open files are no longer those that have the names.
    ReplacedByCopy,
}

impl Harm {
    fn strike(self, dir: &Path) {
        let is_log =
            |path: &PathBuf| path.ends_with("db") || path.extension().is_some_and(|end| end == "seg");
        let path = files(dir).into_iter().rfind(is_log).unwrap();
        let bytes = fs::read(&path).unwrap();
        let file = fs::File::options().write(true).open(&path).unwrap();
        let flip = |at: usize| file.write_all_at(&[bytes[at] ^ 1], at as u64).unwrap();
        let in_entry =
            bytes.windows(7).enumerate().filter(|(_, found)| found == b"[t1 i9]").map(|(at, _)| at);
        match self {
            Self::None => {}
            Self::FlippedEntry => in_entry.for_each(flip),
            Self::FlippedEnd => flip(bytes.iter().rposition(|byte| *byte != 0).unwrap()),
            Self::Truncated => file.set_len(in_entry.min().unwrap() as u64).unwrap(),
            Self::TruncatedLarge => file.set_len(4096).unwrap(),
            Self::DeletedFile => fs::remove_file(&path).unwrap(),
            Self::DeletedFolder => fs::remove_dir_all(dir).unwrap(),
            Self::ReplacedByCopy => {
                fs::rename(dir, dir.with_extension("old")).unwrap();
                copy(&dir.with_extension("old"), dir);
            }
        }
    }
}

/// Returns what a start would find if the process were killed now, or `None` if it would refuse the log.
async fn after_kill(dir: &Path, engine: Engine, term: u64) -> Option<Model> {
    let killed = tempfile::tempdir().unwrap();
    copy(dir, killed.path());
    Model::of(&open(killed.path(), engine).ok()?, term).await.ok()
}

async fn harm_and_rewrite(engine: Engine, harm: Harm) {
    let case = format!("{engine:?}, {harm:?}");
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path().join("log");
    let mut store = open(&dir, engine).unwrap();
    let mut model = Model::new();
    write_and_vote(&mut store, &mut model).await;
    // The same vote again is a write that a start can do without.
    store.save_vote(&model.vote.unwrap()).await.unwrap();
    assert!(is_intact(&store).await && store.is_in_place().await.unwrap(), "{case}");

    if harm == Harm::TruncatedLarge {
        for _ in 0..80 {
            let sizes = vec![3900; 100];
            append(&mut store, model.new_entries(&sizes)).await.unwrap();
            model.take(&Change::Append { sizes });
        }
    }

    harm.strike(&dir);
    store.mend_folder().await.unwrap();
    assert_eq!(is_intact(&store).await, harm == Harm::None, "{case}");

    // A kill in the middle leaves everything, or a log that is refused for its damage.
    let first_new = store.rotate().await.unwrap();
    write_and_vote(&mut store, &mut model).await;
    match after_kill(&dir, engine, model.term).await {
        Some(found) => assert!(found == model, "{case}: a start would miss something"),
        None => assert_ne!(harm, Harm::None, "{case}"),
    }

    let count = first_new - model.first();
    store.purge(model.purge_id(count)).await.unwrap();
    model.take(&Change::Purge { count });
    store.release().await.unwrap();
    assert!(is_intact(&store).await && store.is_in_place().await.unwrap(), "{case}");
    assert!(after_kill(&dir, engine, model.term).await == Some(model), "{case}");
}

#[tokio::test]
async fn damage_to_an_open_log_is_found_and_new_files_have_the_vote_and_the_later_entries() {
    use Harm::{DeletedFile, DeletedFolder, FlippedEnd, FlippedEntry, ReplacedByCopy, Truncated};
    for engine in ENGINES {
        for harm in
            [Harm::None, FlippedEntry, FlippedEnd, Truncated, DeletedFile, DeletedFolder, ReplacedByCopy]
        {
            harm_and_rewrite(engine, harm).await;
        }
    }
    harm_and_rewrite(Engine::Sled, Harm::TruncatedLarge).await;
}
