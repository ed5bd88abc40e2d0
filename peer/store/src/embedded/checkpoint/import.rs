//! Forums from outside the group: a checkpoint, or the dump of a server with all that were on it. They become rows of this folder, and
//! nobody else hears of it.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use loop_proto::ids::ForumId;

use super::{
    super::{
        EmbeddedBackend,
        store::{Change, Snapshot},
    },
    digest::digest,
    dump::{DumpFiles, ImportOptions},
    format::Table,
    install::{Watcher, each_row},
    losses::{LeftOut, Losses, Party, has_something_to_lose, names},
    people::account,
    staging::{FileFailure, Staged, plan},
};
use crate::{BackendError, Digest, InstallError, Progress, Scope, zone::Zone};

const NO_FORUM_ROW: &str = "tbl_layer has no row of their forum";
const IN_NO_FORUM: &str = "no imported forum has a message or a subscription of these users";
const ADDRESS_TAKEN: &str =
    "these users are in no imported forum, and another account has their address, whatever its case";

/// A forum that was taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Imported {
    /// Which.
    pub forum: ForumId,
    /// The digest of its rows, and how many messages there are.
    pub digest: Digest,
    /// Users it concerns.
    pub users: u64,
}

/// What came of a file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ImportReport {
    /// The forums that are in the folder now, by number.
    pub forums: Vec<Imported>,
    /// What is not.
    pub left_out: Vec<LeftOut>,
    /// Whether it is the dump of a server, whose dates are local.
    pub is_dump: bool,
}

/// The result of importing a file, a folder or an archive.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ImportOutcome {
    /// How many files were read.
    pub files: usize,
    /// The forums that are in the data folder now.
    pub forums: Vec<Imported>,
    /// What is not, with the file that it is in.
    pub left_out: Vec<(PathBuf, LeftOut)>,
    /// What may have been read otherwise than the operator expects, with its file.
    pub warnings: Vec<(PathBuf, String)>,
    /// Whether one of the files is the dump of a server, whose dates are local.
    pub has_dump: bool,
}

/// Why an import has stopped.
#[derive(Debug)]
pub struct ImportFailure {
    /// The file or folder that was being read.
    pub file: PathBuf,
    /// What went wrong.
    pub error: InstallError,
    /// How many forums had been imported before.
    pub forums_done: usize,
}

impl ImportFailure {
    /// Says what went wrong and what has been changed, for an operator.
    pub fn describe(&self) -> String {
        let file = self.file.display();
        let what = match &self.error {
            InstallError::Refused { line: 0, reason } => format!("{file}: {reason}"),
            InstallError::Refused { line, reason } => format!("{file}, line {line}: {reason}"),
            error => error.to_string(),
        };
        match self.forums_done {
            0 => format!("{what}. Nothing was changed"),
            done => {
                format!("{what}. {done} forums are done; once that is mended run this again, which is safe")
            }
        }
    }
}

/// Returns why a dump with these warnings might not be imported as it was meant.
fn objection(warnings: &BTreeSet<String>, options: &ImportOptions) -> Option<String> {
    if options.is_zone_unknown {
        return Some(
            "the dates in a dump are local, so name its server's time zone, as in --time-zone Europe/Berlin"
                .to_owned(),
        );
    }
    (options.refuses_warnings && !warnings.is_empty()).then(|| {
        let warnings = Vec::from_iter(warnings.iter().map(String::as_str)).join("; ");
        format!("{warnings}. To import it all the same, add --accept-warnings")
    })
}

/// Whoever watches an import.
pub trait WatchImport: Sync {
    /// How far it is with the whole file.
    fn progress(&self, progress: Progress);
    /// A forum is checked, after `done` of `all`. They are written together once the last one is.
    fn forum(&self, forum: ForumId, done: usize, all: usize);
}

/// Nobody.
impl WatchImport for () {
    fn progress(&self, _: Progress) {}
    fn forum(&self, _: ForumId, _: usize, _: usize) {}
}

impl EmbeddedBackend {
    /// Makes rows of this folder of a file that comes from outside the group: a checkpoint, or a dump by MariaDB's own tool, whose dates
    /// are `zone`'s. Ids stay as they are, and so do users that are known. A forum is taken whole or not at all, also if the process ends
    /// meanwhile; the same file again gives the same rows. Only for a peer that is not running.
    pub fn import(
        &self,
        file: &Path,
        zone: Zone,
        watch: &dyn WatchImport,
    ) -> Result<ImportReport, InstallError> {
        let options = ImportOptions { zone, ..ImportOptions::default() };
        let outcome = self.import_with(file, &options, watch).map_err(|failure| failure.error)?;
        let left_out = outcome.left_out.into_iter().map(|(_, left)| left).collect();
        Ok(ImportReport { forums: outcome.forums, left_out, is_dump: outcome.has_dump })
    }

    /// Like [`Self::import`], with more options and with warnings. `from` is a file, a folder or an archive.
    pub fn import_with(
        &self,
        from: &Path,
        options: &ImportOptions,
        watch: &dyn WatchImport,
    ) -> Result<ImportOutcome, ImportFailure> {
        let mut outcome = ImportOutcome::default();
        match self.import_files(from, options, watch, &mut outcome) {
            Ok(()) => Ok(outcome),
            Err(FileFailure { file, error }) => {
                Err(ImportFailure { file, error, forums_done: outcome.forums.len() })
            }
        }
    }

    fn import_files(
        &self,
        from: &Path,
        options: &ImportOptions,
        watch: &dyn WatchImport,
        outcome: &mut ImportOutcome,
    ) -> Result<(), FileFailure> {
        let list = DumpFiles::list(from, self.store.scratch_folder("unpacked"))?;
        outcome.files = list.files.len();
        let (bytes_total, mut before) = (list.files.iter().map(|file| file.bytes).sum(), 0);
        let (batches, schema) = plan(from, &list.files, options);
        for batch in batches {
            let progress = |part: Progress| {
                watch.progress(Progress { bytes_done: before + part.bytes_done, bytes_total });
            };
            let bytes = batch.files.iter().map(|file| file.bytes).sum();
            let watcher = Watcher { progress: &progress, is_cancelled: &|| false, bytes };
            let mut staged = self.stage(&batch, schema.clone(), options, &watcher)?;
            outcome.has_dump |= !staged.notes.is_empty();
            for (file, notes) in std::mem::take(&mut staged.notes) {
                if let Some(reason) = objection(&notes.warnings, options) {
                    return Err(FileFailure { file, error: InstallError::Refused { line: 0, reason } });
                }
                outcome.warnings.extend(notes.warnings.into_iter().map(|warning| (file.clone(), warning)));
                for ((table, reason), rows) in notes.left_out {
                    let (table, line) = (table.map(Table::name), Some(rows.line));
                    let names = names(&staged.rows.lock(), rows.parties)
                        .map_err(|error| FileFailure { file: file.clone(), error: error.into() })?;
                    let left = LeftOut { forum: None, table, rows: rows.count, line, reason, names };
                    outcome.left_out.push((file.clone(), left));
                }
            }
            self.take_all(&staged, batch.name, (watch, &watcher), outcome)
                .map_err(|error| FileFailure { file: batch.name.to_owned(), error: error.into() })?;
            before += bytes;
        }
        Ok(())
    }

    /// Takes the staged forums that have no obstacle. `name` is their file or folder.
    fn take_all(
        &self,
        dump: &Staged,
        name: &Path,
        (watch, watcher): (&dyn WatchImport, &Watcher<'_>),
        outcome: &mut ImportOutcome,
    ) -> Result<(), BackendError> {
        let named = |left| (name.to_owned(), left);
        if dump.strays > 0 {
            let rows = dump.rows.lock();
            let mut strays = Losses::default();
            let forums = rows.forums_of_stray_messages()?.into_iter().map(Party::Forum);
            strays.add(Table::Message, NO_FORUM_ROW, dump.strays, forums);
            outcome.left_out.extend(strays.named(&rows)?.into_iter().map(named));
        }
        let (mut taken, mut concerned) = (Vec::new(), BTreeSet::new());
        let forums = dump.forums.iter().filter_map(|forum| ForumId::new(*forum));
        for (done, forum) in forums.enumerate() {
            watch.forum(forum, done, dump.forums.len());
            let digest = digest::<BackendError>(&dump.rows.lock(), Scope::Forum(forum), || Ok(()))?;
            if let Some(reason) = self.obstacle(forum.get(), dump)? {
                let (rows, reason) = (digest.messages, reason.into());
                let names = names(&dump.rows.lock(), [Party::Forum(forum.get())])?;
                outcome.left_out.push(named(LeftOut {
                    forum: Some(forum),
                    table: None,
                    rows,
                    line: None,
                    reason,
                    names,
                }));
                continue;
            }
            let users = dump.rows.lock().users_of(forum.get())?;
            taken.push(Imported { forum, digest, users: users.len() as u64 });
            concerned.extend(users);
        }
        let (accounts, left_out) = sort_other_users(&dump.rows.lock(), &concerned)?;
        // An import that takes no forum changes nothing.
        if !taken.is_empty() {
            concerned.extend(accounts);
        }
        let forums = taken.iter().map(|imported| imported.forum.get()).collect();
        self.take(forums, concerned.into_iter().collect(), dump, watcher)?;
        outcome.forums.extend(taken);
        outcome.left_out.extend(left_out.into_iter().map(named));
        Ok(())
    }

    /// Why a forum cannot be taken.
    fn obstacle(&self, forum: u32, dump: &Staged) -> Result<Option<&'static str>, BackendError> {
        if self.applying.lock().get(forum).is_some() {
            return Ok(Some("the group is sending this forum to this peer"));
        }
        let (here, there) = (self.store.load_forum(forum, 0)?.forum, dump.rows.lock().forum(forum)?);
        if here.zip(there).is_some_and(|(here, there)| here.passcode != there.passcode) {
            return Ok(Some("another forum has this number here"));
        }
        let is_clashing = dump.clashing.contains(&forum);
        Ok(is_clashing.then_some("one of its messages has the number of another forum's here"))
    }

    /// Replaces the rows of `forums` with those of the dump, in one transaction. `forums` and `users` ascend.
    ///
    /// Messages are written in the order of their ids. A server's forums are interleaved, so writing one forum after the other would
    /// rewrite a page of the table for each message.
    fn take(
        &self,
        forums: Vec<u32>,
        users: Vec<u32>,
        dump: &Staged,
        watcher: &Watcher<'_>,
    ) -> Result<(), BackendError> {
        let written = Arc::new(AtomicU64::new(0));
        let (rows, wanted, done) = (Arc::clone(&dump.rows), forums.clone(), Arc::clone(&written));
        let walk = move |write: &mut dyn FnMut(Change) -> Result<(), BackendError>| {
            each_row(&rows.lock(), (&wanted, &users), &mut |row| {
                done.fetch_add(1, Ordering::Relaxed);
                write(row)
            })
        };
        let tick = || watcher.tell(true, written.load(Ordering::Relaxed), dump.count);
        self.store.replace_forums(forums.clone(), walk, &tick)?;
        for forum in forums {
            self.forget(Some(forum));
        }
        Ok(())
    }
}

/// Returns which users besides the `concerned` ones are taken because they have an account, and what is left out.
///
/// An address can have only one account here, and one that was never used must not displace one with messages.
fn sort_other_users(
    rows: &Snapshot,
    concerned: &BTreeSet<u32>,
) -> Result<(Vec<u32>, Vec<LeftOut>), BackendError> {
    let (used, others): (Vec<u32>, Vec<u32>) =
        rows.user_ids()?.into_iter().partition(|id| concerned.contains(id));
    let mut addresses = BTreeSet::new();
    rows.each_user(&used, |user| {
        addresses.extend(account(&user).and_then(Result::ok).map(|account| account.email));
        Ok::<_, BackendError>(())
    })?;

    let mut accounts = Vec::new();
    let mut losses = Losses::default();
    rows.each_user(&others, |user| {
        let party = Party::User(user.id);
        match account(&user).and_then(Result::ok).map(|account| addresses.insert(account.email)) {
            Some(true) => accounts.push(user.id),
            Some(false) => losses.add_one(Table::User, ADDRESS_TAKEN, party),
            None => losses.add(Table::User, IN_NO_FORUM, 1, has_something_to_lose(&user).then_some(party)),
        }
        Ok::<_, BackendError>(())
    })?;
    Ok((accounts, losses.named(rows)?))
}
