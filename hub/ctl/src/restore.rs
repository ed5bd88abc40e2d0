//! `hubctl restore`: makes the forums and accounts of a backup part of a group, by the way of `hubctl import`. In a drill it also says
//! whether they are as they were.
//!
//! Only `loop-peer` reads the SQL of forums: it makes the file of them that hubs take.

use std::{
    collections::BTreeMap,
    ffi::OsStr,
    fs, io,
    path::{Path, PathBuf},
    process::Stdio,
};

use bytes::Bytes;
use loop_admin::{Admin, AdminError};
use loop_proto::{
    import_file::PEOPLE,
    v1::{self, fact::Kind as Row, import_part::Kind as Part, site_entry::Value},
};
use prost::Message;
use sha2::{Digest, Sha256};
use tokio::{process::Command, time::Instant};

use super::{
    backup::Backup,
    backup_files::{Entry, read_index},
    backup_folder::{self, Contents},
    check::check,
    folder,
    import::{group, import_with, open},
    restore_files::{FileRestore, count_differing},
    view::{CheckView, Compared, RestoredView},
};

/// What hubs take, beside the backup until they have all of it.
const FOR_HUBS: &str = "for-hubs.loop";
/// Where `loop-peer` works meanwhile.
const ROWS: &str = "rows";
/// Where a drill puts a backup of what was restored.
const AGAIN: &str = "again";

/// What is to be done.
pub struct Restore<'a> {
    /// The backup.
    pub dir: &'a Path,
    /// Whether all is compared afterwards.
    pub drill: bool,
    /// Unix time when it was begun, milliseconds.
    pub now_ms: u64,
    /// Whether somebody watches.
    pub watched: bool,
}

impl Restore<'_> {
    /// Does it; what came of it.
    pub async fn run(&self, admin: &Admin) -> Result<RestoredView, AdminError> {
        let begun = Instant::now();
        // What comes first may take long.
        group(admin).await?;
        backup_folder::verify(self.dir)?;
        let Contents { lacks, group, .. } = Contents::of(self.dir);
        // By this the hubs know which of its rows they have deleted since.
        let first = v1::ImportState { backup_of: Some(group.unwrap_or(0)), ..Default::default() };
        let first = Bytes::from(first.encode_to_vec());
        let index = read_index(self.dir)?;
        let has_files = index.is_some();
        let work = backup_folder::work_folder(self.dir).map_err(|error| {
            AdminError::Usage(format!(
                "the backup is read-only, and there is no temporary folder: {error}; name one in TMPDIR"
            ))
        })?;
        let damage =
            if admin.can_check().await? { check(admin, self.watched).await? } else { CheckView::default() };
        let progress = work.join(format!("{FOR_HUBS}.progress"));
        // A backup that was restored to its end is read once more if there is something to repair.
        if damage.lost() > 0 && !work.join(FOR_HUBS).exists() {
            let _ = fs::remove_file(&progress);
        }
        let (index, file) = (index.unwrap_or_default(), self.for_hubs(self.dir, &work).await?);
        let files = FileRestore::new(self.dir, &index, &damage.lost_files);
        let with_images = async |key: Bytes, state: Bytes| files.images_of(admin, &key, &state).await;
        let imported =
            import_with(admin, &file, self.watched, first.clone(), with_images).await?.without_forums();
        let images = if has_files { Some(files.other_images(admin, &first).await?) } else { None };
        files.published(admin).await?;
        let still_damaged = if damage.lost() > 0 { check(admin, self.watched).await?.lost() } else { 0 };
        let took_s = begun.elapsed().as_secs();
        let published = has_files.then(|| index.iter().filter(|entry| entry.image.is_none()).count());
        let compared = if self.drill { Some(self.compare(admin, &file, index).await?) } else { None };
        // Whoever may not delete it has it twice.
        let _ = fs::remove_file(&file);
        // The next attempt must not take this one for complete.
        if imported.is_incomplete() {
            let _ = fs::remove_file(&progress);
        }
        Ok(RestoredView { imported, images, published, lacks, still_damaged, took_s, compared })
    }

    /// The file for hubs of a backup. One that is there is whole, and of an attempt that was interrupted.
    async fn for_hubs(&self, backup: &Path, work: &Path) -> Result<PathBuf, AdminError> {
        let (file, rows, people) = (work.join(FOR_HUBS), work.join(ROWS), backup.join(PEOPLE));
        if file.exists() {
            return Ok(file);
        }
        self.loop_peer(&rows, &[OsStr::new("import"), backup.as_os_str()]).await?;
        let [export, with] = ["--for-hubs", "--people"].map(OsStr::new);
        let arguments = [OsStr::new("export"), export, file.as_os_str(), with, people.as_os_str()];
        self.loop_peer(&rows, &arguments).await?;
        // It is of no more use; the next attempt would make it anew.
        let _ = fs::remove_dir_all(&rows);
        Ok(file)
    }

    async fn loop_peer(&self, rows: &Path, arguments: &[&OsStr]) -> Result<(), AdminError> {
        // The hub's package has one of its own. The archive and cargo put both programs into one folder.
        let own = std::env::current_exe().unwrap_or_default();
        let near = ["../libexec/loop-hub/loop-peer", "loop-peer"].map(|path| own.with_file_name(path));
        let program = near.into_iter().find(|path| path.is_file()).unwrap_or_else(|| "loop-peer".into());
        let mut command = Command::new(program);
        command.args(arguments).arg("--data-dir").arg(rows).stdin(Stdio::null()).stdout(Stdio::null());
        // Whoever watches sees how far it is.
        command.stderr(if self.watched { Stdio::inherit() } else { Stdio::piped() }).kill_on_drop(true);
        let ended = async { command.spawn()?.wait_with_output().await }.await.map_err(|error| {
            AdminError::Usage(format!(
                "cannot run loop-peer, which reads backups: {error}. Install it here, too"
            ))
        })?;
        if ended.status.success() {
            return Ok(());
        }
        let said = String::from_utf8_lossy(&ended.stderr);
        let said = if self.watched { "see above" } else { said.trim() };
        Err(AdminError::Impossible(format!("loop-peer cannot make of the backup what hubs take: {said}")))
    }

    /// Backs up what was restored, and compares that with what was handed over.
    async fn compare(&self, admin: &Admin, given: &Path, files: Vec<Entry>) -> Result<Compared, AdminError> {
        let dir = given.with_file_name(AGAIN);
        // There is one if a drill was interrupted.
        let _ = fs::remove_dir_all(&dir);
        let backup =
            Backup { dir: &dir, without_majority: false, now_ms: self.now_ms, watched: self.watched };
        if let Some(why) = backup.run(admin).await?.problem() {
            return Err(AdminError::Unfinished(why));
        }
        let restored = self.for_hubs(&dir, &dir).await?;
        let read = |file: &Path| Seen::read(file).map_err(|error| folder::unreadable(file, &error));
        let given = read(given)?;
        let files_differing =
            count_differing(files, read_index(&dir)?.unwrap_or_default(), given.message_last);
        let compared = Compared { files_differing, ..given.compare(read(&restored)?) };
        let _ = fs::remove_dir_all(&dir);
        Ok(compared)
    }
}

/// What people see of the forums in a file for hubs, and who has an account there, as hashes.
#[derive(Default)]
struct Seen {
    accounts: Sha256,
    /// The highest id of a message.
    message_last: u32,
    /// By the keys of their names, each with its number in the file.
    forums: BTreeMap<Bytes, (u32, Sha256)>,
}

impl Seen {
    fn read(file: &Path) -> io::Result<Self> {
        let mut parts = open(file)?;
        let (mut seen, mut last) = (Self::default(), Bytes::new());
        while let Some(part) = parts.next_kind()? {
            match part {
                Part::Head(head) => seen.message_last = head.message_last,
                Part::Images(_) | Part::Peer(_) | Part::MigrationHead(_) | Part::Sessions(_) => {}
                Part::Sites(sites) => {
                    // The others expire, or go with forums that have nothing in them.
                    let lasts = |entry: &&v1::SiteEntry| {
                        matches!(entry.value, Some(Value::Site(_) | Value::Identity(_) | Value::Block(_)))
                    };
                    sites.entries.iter().filter(lasts).for_each(|entry| add(&mut seen.accounts, entry));
                }
                Part::Account(account) => add(&mut seen.accounts, &account),
                Part::Forum(v1::ImportForum { key, row }) => {
                    let v1::ForumStored { id, access, title, password_hash, .. } = row.unwrap_or_default();
                    let (number, sha) = seen.forums.entry(key.clone()).or_default();
                    *number = id;
                    add(sha, &v1::ForumStored { access, title, password_hash, ..Default::default() });
                    last = key;
                }
                Part::Rows(rows) => {
                    // Those of users are of no forum.
                    if let Some((_, sha)) = seen.forums.get_mut(&rows.forum_key) {
                        rows.rows.into_iter().for_each(|row| add(sha, &of_any_forum(row)));
                    }
                }
                Part::Owner(owner) => {
                    if let Some((_, sha)) = seen.forums.get_mut(&last) {
                        sha.update(owner.to_be_bytes());
                    }
                }
            }
        }
        Ok(seen)
    }

    /// What of this is not the same there.
    fn compare(self, mut there: Self) -> Compared {
        let forums = self.forums.len();
        let differs = |(key, (number, sha)): (Bytes, (u32, Sha256))| {
            let same = there.forums.remove(&key).is_some_and(|(_, there)| there.finalize() == sha.finalize());
            (!same).then_some(number)
        };
        let mut differing: Vec<u32> = self.forums.into_iter().filter_map(differs).collect();
        differing.sort_unstable();
        let accounts_differ = self.accounts.finalize() != there.accounts.finalize();
        Compared { forums, differing, accounts_differ, files_differing: 0 }
    }
}

fn add(sha: &mut Sha256, message: &impl Message) {
    sha.update(message.encode_length_delimited_to_vec());
}

/// The row without its forum's number, which each group gives by itself; and nobody is nobody, not number 0.
fn of_any_forum(row: v1::Fact) -> v1::Fact {
    let somebody = |id: Option<u32>| id.filter(|id| *id > 0);
    let kind = row.kind.map(|kind| match kind {
        Row::MessageStored(row) => {
            let (author_id, whisper_to_id) = (somebody(row.author_id), somebody(row.whisper_to_id));
            Row::MessageStored(v1::MessageStored { forum_id: 0, author_id, whisper_to_id, ..row })
        }
        Row::SubscriptionStored(row) => {
            Row::SubscriptionStored(v1::SubscriptionStored { forum_id: 0, ..row })
        }
        other => other,
    });
    v1::Fact { kind }
}

#[cfg(test)]
mod tests {
    use std::fs::File;

    use loop_proto::import_file::ImportWriter;

    use super::*;

    /// A file with one forum of this number, and what was said in it.
    fn seen(number: u32, text: &str, author_id: Option<u32>) -> Seen {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join(FOR_HUBS);
        let mut parts = ImportWriter::new(File::create(&file).unwrap()).unwrap();
        let key = Bytes::from_static(&[7; 16]);
        let row = Some(v1::ForumStored { id: number, ..Default::default() });
        let said =
            v1::MessageStored { id: 9, forum_id: number, text: text.into(), author_id, ..Default::default() };
        let rows = vec![v1::Fact { kind: Some(Row::MessageStored(said)) }];
        let account = v1::ImportAccount { user_id: 3, ..Default::default() };
        for kind in [
            Part::Account(account),
            Part::Forum(v1::ImportForum { key: key.clone(), row }),
            Part::Rows(v1::ImportRows { forum_key: key, rows }),
            Part::Owner(3),
        ] {
            parts.part(&v1::ImportPart { kind: Some(kind) }).unwrap();
        }
        parts.end().unwrap();
        Seen::read(&file).unwrap()
    }

    #[test]
    fn a_forum_is_the_same_under_another_number_and_another_one_with_another_text() {
        let same = seen(12, "hello", None).compare(seen(40, "hello", Some(0)));
        assert!(same.differing.is_empty() && !same.accounts_differ && same.forums == 1);
        let other = seen(12, "hello", None).compare(seen(40, "hallo", None));
        assert_eq!((other.differing, other.accounts_differ), (vec![12], false));
        let gone = seen(12, "hello", None).compare(Seen::default());
        assert!(gone.differing == [12] && gone.accounts_differ);
    }
}
