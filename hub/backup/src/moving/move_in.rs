//! `hubctl move-in`: converts the dump of an AtomJump server, imports it, and adopts its images.
//!
//! A *journal* in the work folder notes each finished step, so the same command goes on after an interruption. The converted file has
//! private messages and password hashes, and is deleted as soon as the hubs have it.

use std::{
    collections::BTreeSet,
    fs::{self, DirBuilder},
    io,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
    time::SystemTime,
};

use loop_admin::{Admin, AdminError};
use loop_net::private_file;
use loop_peer_store::embedded::ImportOptions;
use loop_proto::{
    ids::ForumKey,
    v1::{self, import_part::Kind as Part},
};
use serde::{Deserialize, Serialize};
use tokio::task::spawn_blocking;

use super::{
    convert::{Findings, convert},
    images::{AdoptionReport, ImageFiles, adopt_images},
    losses::{Loss, full_list},
};
use crate::{
    folder::unreadable,
    import::{group, import, open, report::ImportReport},
    make::unwritable,
    progress::Progress,
};

const JOURNAL: &str = "journal.json";
const CONVERTED: &str = "moving.loop";
/// An import notes here how much of the converted file the hubs have.
const IMPORT_PROGRESS: &str = "moving.loop.progress";
/// This has the names of all who lose something, if they are too many to print.
const LOSSES: &str = "losses.txt";
const SCRATCH: &str = "converting";

/// What is to be done.
pub struct MoveIn<'a> {
    /// This is a file, a folder or an archive with the old server's SQL.
    pub dump: &'a Path,
    /// This is the old server's folder `images/im`.
    pub images: Option<&'a Path>,
    /// These say how the dump is read.
    pub options: ImportOptions,
    /// The operator has read the warnings about the dump, and wants it imported all the same.
    pub accepts_warnings: bool,
    /// The journal and the converted file are kept here.
    pub work_dir: &'a Path,
    /// The callback that hears of each long step.
    pub progress: Progress,
}

/// What `hubctl move-in` shows.
#[derive(Debug, Serialize)]
pub struct MoveInReport {
    /// This is what the hubs have taken.
    pub rows: ImportReport,
    /// An earlier run has imported the rows, so this one has only repeated its report.
    pub imported_earlier: bool,
    /// This is what the conversion has left out or doubted.
    #[serde(flatten)]
    pub findings: Findings,
    /// This is unset if no folder of images was named.
    pub images: Option<AdoptionReport>,
    /// Messages may show images that have not come over yet.
    pub awaits_images: bool,
    /// This file has all names of `findings.losses`. There is none if the report prints them all.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub losses_file: Option<PathBuf>,
    /// These forums of the dump have come over, in this run or an earlier one, and are still here.
    #[serde(skip)]
    pub forum_keys: Vec<ForumKey>,
}

impl MoveInReport {
    /// Returns why the result needs the operator's attention.
    pub fn problem(&self) -> Option<String> {
        if self.rows.is_incomplete() {
            return Some(
                "the hubs have left out forums, accounts or messages: the report says which, and why"
                    .to_owned(),
            );
        }
        self.images.as_ref().and_then(AdoptionReport::problem)
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Journal {
    /// This identifies the dump and the options of the conversion.
    source: String,
    findings: Findings,
    /// The group with this id has all rows.
    imported_into: Option<u64>,
    /// The operator sees this only after the images, which may fail or be interrupted.
    rows: ImportReport,
    has_images: bool,
    start: Option<Start>,
}

/// What is noted before the first row is sent. Afterwards, imported forums and accounts look like any others.
#[derive(Serialize, Deserialize)]
struct Start {
    group: u64,
    /// This was the highest id of a forum in that group. An imported forum gets a higher one, even if it replaces an empty forum.
    newest_forum: u32,
    /// These are the keys of the dump's forums, in hex.
    keys: BTreeSet<String>,
    /// These accounts of the dump had the address of a confirmed account in that group.
    merged_accounts: Option<Loss>,
}

impl Journal {
    /// Returns the keys of those forums that have come from the dump.
    fn imported_among(&self, forums: &[v1::ForumInfo]) -> Vec<ForumKey> {
        let reported: BTreeSet<u32> = self.rows.forums.iter().map(|taken| taken.forum).collect();
        // The hubs' report lacks the forums of an interrupted run, and its length is limited.
        let is_complete = self.rows.forums_opened() == Some(reported.len() as u64);
        let start = self.start.as_ref().filter(|_| !is_complete);
        let imported = |forum: &v1::ForumInfo| {
            let key = ForumKey::from_bytes(&forum.key)?;
            let is_new = start.is_some_and(|start| {
                forum.forum_id > start.newest_forum && start.keys.contains(&key.to_hex())
            });
            (is_new || reported.contains(&forum.forum_id)).then_some(key)
        };
        forums.iter().filter_map(imported).collect()
    }
}

impl MoveIn<'_> {
    /// Does the steps that are left.
    pub async fn run(&self, admin: &Admin) -> Result<MoveInReport, AdminError> {
        let source = self.source()?;
        if let Some(dir) = self.images {
            fs::read_dir(dir).map_err(|error| unreadable(dir, &error))?;
        }
        let group = group(admin).await?;

        let mut journal = self.read_journal()?;
        let is_imported = journal.imported_into == Some(group);
        if is_imported && journal.source != source {
            return Err(AdminError::Usage(format!(
                "{} says that this server has imported another dump, or this one with other options. To repeat the move, first close its \
                 forums and remove its accounts, and then delete that file. To import a second server, name another --work-dir",
                self.work_dir.join(JOURNAL).display()
            )));
        }
        if !is_imported {
            if journal.source != source || !self.work_dir.join(CONVERTED).exists() {
                journal = self.convert(source).await?;
            }
            self.check_warnings(&journal.findings)?;
            let (forums, _) = admin.forums(None, u32::MAX).await?;
            let file = self.work_dir.join(CONVERTED);
            let (keys, accounts) = forums_and_accounts(&file).map_err(|error| unreadable(&file, &error))?;
            self.check_existing_forums(&forums, &keys)?;
            if journal.start.as_ref().is_none_or(|start| start.group != group) {
                let newest_forum = forums.iter().map(|forum| forum.forum_id).max().unwrap_or(0);
                let keys = keys.into_iter().map(ForumKey::to_hex).collect();
                let (accounts_here, _) = admin.accounts(u32::MAX, true).await?;
                let merged_accounts = Loss::of_merged_accounts(&accounts, &accounts_here);
                journal.start = Some(Start { group, newest_forum, keys, merged_accounts });
                self.write_journal(&journal)?;
            }
            journal.rows = import(admin, &file, self.progress).await?;
            journal.imported_into = Some(group);
            self.write_journal(&journal)?;
        }
        self.remove(CONVERTED)?;
        self.remove(IMPORT_PROGRESS)?;

        let mut images = None;
        if let Some(dir) = self.images {
            let report = adopt_images(admin, ImageFiles::Folder(dir), self.progress).await?;
            journal.has_images = report.problem().is_none();
            self.write_journal(&journal)?;
            images = Some(report);
        }
        let awaits_images = !journal.has_images;
        let (forums, _) = admin.forums(None, u32::MAX).await?;
        let forum_keys = journal.imported_among(&forums);
        let Journal { rows, mut findings, start, .. } = journal;
        if let Some(merged) = start.and_then(|start| start.merged_accounts) {
            findings.left_out.push(merged.what.clone());
            findings.losses.push(merged);
        }
        let losses_file = self.write_losses(&findings)?;
        Ok(MoveInReport {
            rows,
            imported_earlier: is_imported,
            findings,
            images,
            awaits_images,
            losses_file,
            forum_keys,
        })
    }

    /// Writes the names of all who lose something, if they are too many to print, and returns the file's path.
    fn write_losses(&self, findings: &Findings) -> Result<Option<PathBuf>, AdminError> {
        let Some(list) = full_list(&findings.losses) else { return Ok(None) };
        let file = self.work_dir.join(LOSSES);
        private_file::replace(&file, list.as_bytes()).map_err(|error| unwritable(&file, &error))?;
        Ok(Some(file))
    }

    fn source(&self) -> Result<String, AdminError> {
        let (bytes, changed_at) = size_and_time(self.dump).map_err(|error| unreadable(self.dump, &error))?;
        Ok(format!("{bytes} bytes, changed at {changed_at:?}, {:?}", self.options))
    }

    /// Converts the dump, and begins a new journal.
    async fn convert(&self, source: String) -> Result<Journal, AdminError> {
        let made = DirBuilder::new().recursive(true).mode(0o700).create(self.work_dir);
        made.map_err(|error| unwritable(self.work_dir, &error))?;
        // The old journal must not vouch for a file that is half written.
        self.remove(JOURNAL)?;
        self.remove(LOSSES)?;

        let dump = self.dump.to_owned();
        let options = self.options.clone();
        let work_dir = self.work_dir.to_owned();
        let progress = self.progress;
        let converting = spawn_blocking(move || {
            convert(&dump, &options, &work_dir.join(SCRATCH), &work_dir.join(CONVERTED), progress)
        });
        let findings = converting.await.map_err(io::Error::other)??;

        let journal = Journal { source, findings, ..Journal::default() };
        self.write_journal(&journal)?;
        Ok(journal)
    }

    /// An import is hard to take back, so the operator decides about a doubtful dump first.
    fn check_warnings(&self, findings: &Findings) -> Result<(), AdminError> {
        if findings.warnings.is_empty() || self.accepts_warnings {
            return Ok(());
        }
        let warnings: String = findings.warnings.iter().map(|warning| format!("\n- {warning}")).collect();
        Err(AdminError::Impossible(format!(
            "nothing was imported, because the dump may have been read wrongly. Correct it or the options, or add \
             --accept-warnings:{warnings}"
        )))
    }

    /// A second import of a server skips its forums, but would bring back the accounts that have been erased since.
    fn check_existing_forums(
        &self,
        forums: &[v1::ForumInfo],
        keys: &BTreeSet<ForumKey>,
    ) -> Result<(), AdminError> {
        let has_begun = self.work_dir.join(IMPORT_PROGRESS).exists();
        if has_begun || self.accepts_warnings {
            return Ok(());
        }
        let used = forums.iter().filter(|forum| forum.messages_finished > 0);
        let existing = used
            .filter_map(|forum| ForumKey::from_bytes(&forum.key))
            .filter(|key| keys.contains(key))
            .count();
        if existing == 0 {
            return Ok(());
        }
        Err(AdminError::Impossible(format!(
            "nothing was imported, because {existing} of the dump's forums have messages here already. If this dump was imported \
             before, a second import would bring back erased accounts: `hubctl adopt-images DIR` adds only images. To skip these \
             forums and import the rest, add --accept-warnings"
        )))
    }

    fn read_journal(&self) -> Result<Journal, AdminError> {
        let file = self.work_dir.join(JOURNAL);
        match fs::read(&file).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Journal::default()),
            read => read.map_err(|error| unreadable(&file, &error)),
        }
    }

    fn write_journal(&self, journal: &Journal) -> Result<(), AdminError> {
        let file = self.work_dir.join(JOURNAL);
        let json = serde_json::to_vec_pretty(journal).map_err(io::Error::from)?;
        private_file::replace(&file, &json).map_err(|error| unwritable(&file, &error))
    }

    fn remove(&self, name: &str) -> Result<(), AdminError> {
        let file = self.work_dir.join(name);
        match fs::remove_file(&file) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(unwritable(&file, &error)),
            _ => Ok(()),
        }
    }
}

/// Returns the keys of the forums in a converted file, and its accounts.
fn forums_and_accounts(file: &Path) -> io::Result<(BTreeSet<ForumKey>, Vec<v1::ImportAccount>)> {
    let mut parts = open(file)?;
    let mut keys = BTreeSet::new();
    let mut accounts = Vec::new();
    while let Some(part) = parts.next_kind()? {
        match part {
            Part::Forum(forum) => keys.extend(ForumKey::from_bytes(&forum.key)),
            Part::Account(account) => accounts.push(account),
            _ => {}
        }
    }
    Ok((keys, accounts))
}

/// Returns the size of a dump and the time of its last change. Those of a folder follow from the files in it.
fn size_and_time(dump: &Path) -> io::Result<(u64, SystemTime)> {
    let own = fs::metadata(dump)?;
    if !own.is_dir() {
        return Ok((own.len(), own.modified()?));
    }
    let mut bytes = 0;
    let mut changed_at = SystemTime::UNIX_EPOCH;
    for entry in fs::read_dir(dump)? {
        // A folder inside it may be the work folder, which changes with each run.
        if let Some(file) = fs::metadata(entry?.path()).ok().filter(fs::Metadata::is_file) {
            bytes += file.len();
            changed_at = changed_at.max(file.modified()?);
        }
    }
    Ok((bytes, changed_at))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_forums_that_came_from_the_dump_count_as_imported() {
        let key = |name: &str| ForumKey::of_name(name.as_bytes());
        let here = [(1, "refused"), (2, "tea"), (3, "a visitor's"), (4, "coffee")].map(|(forum_id, name)| {
            v1::ForumInfo { forum_id, key: key(name).0.to_vec().into(), ..Default::default() }
        });
        let imported = |forums: u64, reported: &[u32]| {
            let keys = ["refused", "tea", "coffee"].map(|name| key(name).to_hex()).into();
            let start = Some(Start { group: 7, newest_forum: 1, keys, merged_accounts: None });
            let mut journal = Journal { start, ..Journal::default() };
            journal.rows.add(v1::ImportTotals { forums, ..Default::default() }, String::new(), 0);
            for &forum_id in reported {
                journal
                    .rows
                    .add_forum(Some(v1::ImportedForum { forum_id, title: String::new() }), usize::MAX);
            }
            journal.imported_among(&here)
        };
        assert!(imported(2, &[2, 4]) == [key("tea"), key("coffee")]);
        assert!(
            imported(2, &[4]) == [key("tea"), key("coffee")],
            "an interrupted run has imported the first"
        );
        assert!(imported(1, &[2]) == [key("tea")], "a visitor has opened the second during the import");
    }
}
