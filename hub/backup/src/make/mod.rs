//! `hubctl backup`: a copy of every forum and file in a folder, made while people write.
//!
//! The files of forums are what `loop-peer export` writes and `loop-peer import` reads. Their private messages are decrypted,
//! so a backup can be read without the key. It has the key all the same, for a recovery from the folders of peers.

pub mod files;
mod locks;
mod people;
pub mod report;
pub mod room;
mod steps;

use std::{
    collections::BTreeSet,
    fs::{self, DirBuilder},
    io::{self, Write},
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
    time::Duration,
};

use data_encoding::HEXLOWER;
use futures::{StreamExt, TryStreamExt, stream};
use loop_admin::{Admin, AdminError, CopyForm};
use loop_atomjump::encryption::MessageKey;
use loop_net::private_file;
use loop_peer_store::{embedded::decrypt_checkpoint_file, message_keys};
use loop_proto::{import_file::PEOPLE, v1};
use prost::Message;
use sha2::{Digest, Sha256};
use tokio::{task::spawn_blocking, time::sleep};

pub(crate) use self::steps::unwritable;
use self::{
    files::FileBackup,
    people::{SavedSites, save_sessions, tombstones_file, write_people},
    report::{BackupReport, Missing},
    steps::{AGAIN_AFTER, TRIES, create, patiently},
};
use crate::{
    folder::{
        CONTENTS, DETAILS, Kept, NextIds, Previous, SESSIONS, SUMS, TOMBSTONES, Verification, hash_of,
        index::INDEX,
    },
    options,
    progress::Progress,
};

/// Copies made at once. A peer gives four.
const AT_ONCE: usize = 3;

/// What is to be done.
pub struct NewBackup<'a> {
    /// Where to. New or empty.
    pub dir: &'a Path,
    /// Whether to copy what the asked hub has, because most others are lost.
    pub without_majority: bool,
    /// Unix time when it was begun, milliseconds.
    pub now_ms: u64,
    /// The callback that hears of each long step.
    pub progress: Progress,
}

/// What came of one forum.
enum Made {
    Kept(Kept),
    /// The previous backup had it as it is.
    Linked(Kept),
    Missing(Missing),
    /// It was closed meanwhile.
    Closed,
}

/// Why there is no copy.
enum Trouble {
    /// It cannot be written here.
    Here(AdminError),
    /// Nobody gives it.
    There(AdminError),
}

impl NewBackup<'_> {
    /// Does it; what came of it.
    pub async fn run(&self, admin: &Admin) -> Result<BackupReport, AdminError> {
        make_folder(self.dir)?;
        let group = group_of(admin, self.without_majority).await?;
        let previous = group.and_then(|group| Previous::beside(self.dir, group));
        // A hub answers this only once it has all that was acknowledged, so no forum below looks unchanged that is not.
        let is_current = !self.without_majority && FileBackup::published(admin, false).await.is_ok();
        let (forums, _) = admin.forums(None, u32::MAX).await?;
        let key = message_key(admin).await?;
        let mut report =
            self.copy_forums(admin, &forums, key.as_ref(), previous.as_ref().filter(|_| is_current)).await?;
        // The secrets may have been rotated meanwhile.
        let key = message_key(admin).await?;
        // After the copies: no forum is without a password or an image that it got meanwhile, and no number in them is above these.
        let sites = SavedSites::fetch(admin, self.dir).await?;
        let (accounts, forums) = patiently(async || admin.for_backup().await).await?;
        report.accounts = accounts.len();
        write_people(self.dir, accounts, &forums, sites).map_err(|error| unwritable(self.dir, &error))?;
        self.drop_closed(&mut report, &forums);
        let details = patiently(async || admin.details().await).await?;
        locks::set(self.dir, &mut report.forums, &forums, &details)
            .map_err(|error| unwritable(self.dir, &error))?;
        // After the accounts, so that no session is from before its account's password.
        report.sessions = save_sessions(admin, self.dir).await?;
        let tombstones = patiently(async || admin.tombstones().await).await?;
        let bounds = patiently(async || admin.bounds().await).await?.into_iter();
        report.bounds = bounds
            .filter(|bound| bound.value != bound.at_first)
            .map(|bound| (bound.name, bound.value))
            .collect();
        report.options = patiently(async || options::fetch(admin).await).await?;
        report.ids = NextIds::from(patiently(async || admin.ids().await).await?);
        let published = patiently(async || FileBackup::published(admin, self.without_majority).await).await;
        let images = patiently(async || FileBackup::images(admin, &forums).await).await;
        let mut entries = Vec::new();
        for (what, listed) in [("published files", published), ("images", images)] {
            match listed {
                Ok(listed) => entries.extend(listed),
                Err(error) => report.lacks.push(format!(
                    "there are no {what} in it, because no hub has listed them: {}",
                    in_a_line(&error)
                )),
            }
        }
        let files = FileBackup { dir: self.dir, previous: previous.as_ref(), progress: self.progress };
        let (files, index, sums) =
            files.save(admin, entries).await.map_err(|error| unwritable(self.dir, &error))?;
        report.group = group;
        report.files = files;
        report.previous = previous.map(|previous| previous.dir.display().to_string());
        report.note_lacks();
        let concluded = tombstones_file(tombstones).and_then(|tombstones| {
            let details = details.encode_to_vec();
            let files = [(TOMBSTONES, &tombstones[..]), (DETAILS, &details), (INDEX, &index)];
            let key = key.as_ref().map(message_keys::line);
            let key_file = key.as_ref().map(|line| (message_keys::FILE, line.as_bytes()));
            self.conclude(&report, key_file.into_iter().chain(files).collect(), sums)
        });
        concluded.map_err(|error| unwritable(self.dir, &error))?;
        Ok(report)
    }

    /// Takes out the forums that the hubs no longer list. Their passwords are not known, so they would be restored without.
    fn drop_closed(&self, report: &mut BackupReport, listed: &[v1::ForumInfo]) {
        let listed: BTreeSet<u32> = listed.iter().map(|forum| forum.forum_id).collect();
        for kept in report.forums.extract_if(.., |kept| !listed.contains(&kept.forum)) {
            // No checksum names it, so no restore reads it.
            let _ = fs::remove_file(self.dir.join(&kept.file));
            let why = "the hub that answered last does not know it".to_owned();
            report.missing.extend(self.without_majority.then_some(Missing { forum: kept.forum, why }));
        }
    }

    async fn copy_forums(
        &self,
        admin: &Admin,
        forums: &[v1::ForumInfo],
        key: Option<&MessageKey>,
        previous: Option<&Previous>,
    ) -> Result<BackupReport, AdminError> {
        let done = (self.progress)("copying forums", forums.len() as u64);
        let copies = stream::iter(forums).map(async |forum| {
            let linked = previous
                .filter(|_| forum.gap.is_none())
                .and_then(|previous| previous.link_forum(forum.forum_id, forum.newest_record, self.dir));
            let made = match linked {
                Some(kept) => Ok(Made::Linked(kept)),
                None => self.keep(admin, forum.forum_id, key).await,
            };
            done.add(1);
            made
        });
        let made: Vec<Made> = copies.buffer_unordered(AT_ONCE).try_collect().await?;
        drop(done);
        let mut report = BackupReport {
            folder: self.dir.display().to_string(),
            begun_at_ms: self.now_ms,
            with_gap: forums.iter().filter(|forum| forum.gap.is_some()).map(|forum| forum.forum_id).collect(),
            ..BackupReport::default()
        };
        for one in made {
            report.forums_unchanged += usize::from(matches!(one, Made::Linked(_)));
            match one {
                Made::Kept(one) | Made::Linked(one) => report.forums.push(one),
                Made::Missing(one) => report.missing.push(one),
                Made::Closed => {}
            }
        }
        report.forums.sort_by_key(|kept| kept.forum);
        report.missing.sort_by_key(|missing| missing.forum);
        Ok(report)
    }

    async fn keep(&self, admin: &Admin, forum: u32, key: Option<&MessageKey>) -> Result<Made, AdminError> {
        let (mut tries, mut damaged) = (0, None);
        let mut broke_off = false;
        let mut key = key.cloned();
        let made = loop {
            tries += 1;
            // A hub breaks off a copy with false subscribers or texts. A correction needs room on its disk, so it is not the first choice.
            let form = match key {
                _ if broke_off => CopyForm::Corrected,
                Some(_) => CopyForm::Stored,
                None => CopyForm::Plain,
            };
            match self.copy(admin, forum, key.as_ref(), form).await {
                Ok(kept) if kept.verification == Verification::Damaged && tries < TRIES => {
                    damaged = Some(kept);
                    // The copy may have rows from after a rotation.
                    key = message_key(admin).await?;
                    // Each copy may have damage of its own. If this fails, the next attempt still gets another peer's.
                    if !self.without_majority {
                        let _ = admin.check_forum(forum, true).await;
                    }
                }
                Ok(kept) => break Made::Kept(kept),
                Err(Trouble::Here(error)) => return Err(error),
                Err(Trouble::There(error)) if self.was_closed(&error) => break Made::Closed,
                Err(Trouble::There(error)) if tries == TRIES => {
                    break damaged.map_or_else(
                        || Made::Missing(Missing { forum, why: in_a_line(&error) }),
                        Made::Kept,
                    );
                }
                Err(Trouble::There(error)) => {
                    broke_off = matches!(error, AdminError::Unfinished(_));
                    sleep(AGAIN_AFTER).await;
                }
            }
        };
        // There is one only if the last attempt broke off.
        let _ = fs::remove_file(self.part(forum));
        if matches!(made, Made::Closed) {
            let _ = fs::remove_file(self.part(forum).with_extension(""));
        }
        Ok(made)
    }

    /// Whether a forum of which there is no copy is gone. Without a majority none can be closed: the hub that was asked knows less than
    /// the one that has listed it.
    fn was_closed(&self, error: &AdminError) -> bool {
        !self.without_majority && matches!(error, AdminError::NotFound(_))
    }

    /// Where a copy is until it is whole.
    fn part(&self, forum: u32) -> PathBuf {
        self.dir.join(format!("forum-{forum}.sql.part"))
    }

    async fn copy(
        &self,
        admin: &Admin,
        forum: u32,
        key: Option<&MessageKey>,
        form: CopyForm,
    ) -> Result<Kept, Trouble> {
        let mut copy = admin.open_copy(forum, self.without_majority, form).await.map_err(Trouble::There)?;
        let name = format!("forum-{forum}.sql");
        let (part, whole) = (self.part(forum), self.dir.join(&name));
        let here = |error: io::Error| Trouble::Here(unwritable(&part, &error));
        let mut file = create(&part).map_err(here)?;
        let (mut hash, mut bytes) = (Sha256::new(), 0);
        let verification = loop {
            let data = match copy.next().await {
                Ok(Some(data)) => data,
                Ok(None) if copy.is_verified() => break Verification::Fingerprints,
                Ok(None) if self.without_majority => break Verification::Unverified,
                Ok(None) => break compare_with_others(admin, &mut copy.header).await,
                Err(AdminError::Unequal(_)) => break Verification::Damaged,
                Err(error) => return Err(Trouble::There(error)),
            };
            file.write_all(&data).map_err(here)?;
            hash.update(&data);
            bytes += data.len() as u64;
        };
        if bytes != copy.header.bytes || hash.finalize()[..] != copy.header.sha256[..] {
            let why = "what has come is not what was promised".to_owned();
            return Err(Trouble::There(AdminError::Unfinished(why)));
        }
        let (header, is_plain) = decrypt_copy(part.clone(), copy.header, key).await.map_err(here)?;
        // The whole folder is synced once, after the images and before the checksums.
        fs::rename(&part, &whole).map_err(here)?;
        Ok(Kept {
            forum,
            file: name,
            bytes: header.bytes,
            sha256: HEXLOWER.encode(&header.sha256),
            messages: header.restored.unwrap_or(header.messages),
            record: header.cursor,
            digest: HEXLOWER.encode(&header.digest),
            verification: if is_plain { verification } else { Verification::Damaged },
            is_locked: false,
        })
    }

    /// Writes down what there is. A folder without that is of a backup that was interrupted.
    fn conclude(&self, report: &BackupReport, files: Vec<(&str, &[u8])>, mut sums: String) -> io::Result<()> {
        let contents = serde_json::to_string_pretty(report)? + "\n";
        sums.extend(report.forums.iter().map(|kept| format!("{}  {}\n", kept.sha256, kept.file)));
        for name in [SESSIONS, PEOPLE] {
            sums.push_str(&format!("{}  {name}\n", hash_of(&self.dir.join(name))?));
        }
        for (name, content) in files.into_iter().chain([(CONTENTS, contents.as_bytes())]) {
            private_file::replace(&self.dir.join(name), content)?;
            sums.push_str(&format!("{}  {name}\n", HEXLOWER.encode(&Sha256::digest(content)[..])));
        }
        private_file::replace(&self.dir.join(SUMS), sums.as_bytes())
    }
}

/// Returns the hubs' key of private messages, with its former ones.
async fn message_key(admin: &Admin) -> Result<Option<MessageKey>, AdminError> {
    let keys = patiently(async || admin.message_keys().await).await?;
    let mut keys = keys.iter().filter_map(|key| MessageKey::from_bytes(key));
    Ok(keys.next().map(|key| key.with_former(keys)))
}

/// Decrypts a forum's file. Returns its new header, and whether all of it is plain now. What is damaged stays as the peer has sent it.
async fn decrypt_copy(
    file: PathBuf,
    mut header: v1::CheckpointHeader,
    key: Option<&MessageKey>,
) -> io::Result<(v1::CheckpointHeader, bool)> {
    let Some(key) = key.cloned() else { return Ok((header, true)) };
    let decrypt = move || match decrypt_checkpoint_file(&file, &mut header, &[key]) {
        Ok(unreadable) => Ok((header, unreadable == 0)),
        Err(error) if error.kind() == io::ErrorKind::InvalidData => Ok((header, false)),
        Err(error) => Err(error),
    };
    spawn_blocking(decrypt).await?
}

/// Compares a copy that fingerprints do not cover with the forum's replicas.
async fn compare_with_others(admin: &Admin, header: &mut v1::CheckpointHeader) -> Verification {
    let forum = admin.forum(v1::show_forum_request::Which::ForumId(header.forum_id)).await;
    let is_outdated = !forum.is_ok_and(|forum| forum.newest_record <= header.cursor);
    let Ok(reply) = admin.verify_forum(header.forum_id).await else { return Verification::Unverified };
    let digests: Vec<_> =
        reply.replicas.iter().map(|copy| &copy.digest).filter(|digest| !digest.is_empty()).collect();
    let equal = digests.iter().filter(|digest| ***digest == header.digest).count();
    if equal > 1 && equal * 2 > digests.len() {
        // The comparison is itself a record, which must not make the forum look changed to the next backup.
        header.cursor = reply.record_id;
        return Verification::Compared;
    }
    // Replicas that agree with one another may have got a message since the copy was made.
    if digests.iter().all(|digest| *digest == if is_outdated { digests[0] } else { &header.digest }) {
        Verification::Unverified
    } else {
        Verification::Damaged
    }
}

/// A folder of the operator's own. What is in one already is not to be mixed with this.
pub(crate) fn make_folder(dir: &Path) -> Result<(), AdminError> {
    let made = DirBuilder::new().recursive(true).mode(0o700).create(dir);
    let first = made.and_then(|()| fs::read_dir(dir)).map_err(|error| unwritable(dir, &error))?.next();
    match first {
        None => Ok(()),
        Some(_) => Err(AdminError::Usage(format!(
            "there is something in {} already: name a folder that is new, for each backup another",
            dir.display()
        ))),
    }
}

fn in_a_line(error: &AdminError) -> String {
    match error {
        AdminError::Unreachable { tried } => {
            tried.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ")
        }
        _ => error.to_string(),
    }
}

/// A new group gets its id within a second. Only by that id does a restore know what the group has deleted since.
async fn group_of(admin: &Admin, without_majority: bool) -> Result<Option<u64>, AdminError> {
    for _ in 0..10 {
        let status = admin.status().await?;
        // It would pass for a complete backup, and take the place of real ones in a rotation.
        if !without_majority && status.health.as_ref().is_some_and(|health| health.awaits_restore) {
            let why = "no backup was made, because this server awaits a restore: see `hubctl status`";
            return Err(AdminError::Impossible(why.to_owned()));
        }
        if let Some(group) = status.group() {
            return Ok(Some(group));
        }
        sleep(Duration::from_millis(200)).await;
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[test]
    fn without_a_majority_a_forum_that_a_hub_does_not_know_is_missing_and_not_closed() {
        let was_closed = |without_majority| {
            let backup =
                NewBackup { dir: Path::new(""), without_majority, now_ms: 0, progress: crate::log_progress };
            backup.was_closed(&AdminError::NotFound("f12".into()))
        };
        assert!(was_closed(false) && !was_closed(true));
    }

    #[tokio::test(start_paused = true)]
    async fn hubs_that_are_away_for_a_moment_do_not_spoil_what_was_copied() {
        let asked = Cell::new(0);
        let answers_at_last = async || {
            asked.set(asked.get() + 1);
            if asked.get() < TRIES { Err(AdminError::Unreachable { tried: Vec::new() }) } else { Ok(7) }
        };
        assert_eq!(patiently(answers_at_last).await.unwrap(), 7);
        let refuses = async || Err::<(), _>(AdminError::NotFound(String::new()));
        assert_eq!(patiently(refuses).await.unwrap_err().exit_code(), 4);
    }

    #[test]
    fn a_backup_goes_into_a_folder_of_its_own() {
        let outer = tempfile::tempdir().unwrap();
        let dir = outer.path().join("new/one");
        make_folder(&dir).unwrap();
        make_folder(&dir).unwrap();
        create(&dir.join("forum-1.sql.part")).unwrap();
        let told = make_folder(&dir).unwrap_err();
        assert!(told.exit_code() == 2 && told.to_string().contains("is new"), "{told}");
        let told = make_folder(&dir.join("forum-1.sql.part")).unwrap_err();
        assert!(told.to_string().contains("cannot write"), "{told}");
    }
}
