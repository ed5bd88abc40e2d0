//! A drill: backs up what was restored, and compares that with the backup.

use std::{collections::BTreeMap, fs, os::unix::fs::DirBuilderExt, path::Path};

use bytes::Bytes;
use loop_admin::{Admin, AdminError};
use loop_atomjump::anonymize;
use loop_proto::v1::{self, fact::Kind as Row, import_part::Kind as Part, site_entry::Value};
use prost::Message;
use sha2::{Digest, Sha256};

use super::{files::count_differing, newer::Newer, reader::BackupReader, report::Compared};
use crate::{
    folder::index::{Entry, read_index},
    make::NewBackup,
    progress::Progress,
};

/// Compares the group with the backup in `dir`, whose index is `files`.
pub async fn compare(
    admin: &Admin,
    (dir, given, files): (&Path, &BackupReader, Vec<Entry>),
    now_ms: u64,
    progress: Progress,
) -> Result<Compared, AdminError> {
    // In a folder of its own, so that it takes nothing over from a backup beside it.
    let name = format!("hubctl-drill-{now_ms}-{}", std::process::id());
    let mut places = [dir.join(&name), std::env::temp_dir().join(&name)].into_iter();
    let work =
        places.find(|work| fs::DirBuilder::new().mode(0o700).create(work).is_ok()).ok_or_else(|| {
            AdminError::Usage(
                "the backup is read-only, and there is no temporary folder: name one in TMPDIR".to_owned(),
            )
        })?;
    let compared = async {
        let again = work.join("again");
        if let Some(why) =
            (NewBackup { dir: &again, without_majority: false, now_ms, progress }).run(admin).await?.problem()
        {
            return Err(AdminError::Unfinished(why));
        }
        let restored = Seen::read(&BackupReader::open(&again, &Newer::default(), progress)?)?;
        let files_differing =
            count_differing(files, read_index(&again)?.unwrap_or_default(), given.head.message_last);
        Ok(Compared { files_differing, ..Seen::read(given)?.compare(restored) })
    };
    let compared = compared.await;
    // It is of no more use.
    let _ = fs::remove_dir_all(&work);
    compared
}

/// What people see of the forums in a backup, and who has an account there, as hashes.
#[derive(Default)]
struct Seen {
    accounts: Sha256,
    /// By the keys of their names, each with its number in the backup.
    forums: BTreeMap<Bytes, (u32, Sha256)>,
    /// The forum whose pieces come.
    last: Bytes,
}

impl Seen {
    fn read(backup: &BackupReader) -> Result<Self, AdminError> {
        let mut seen = Self::default();
        let read = backup.read(&mut |part| {
            seen.add(part);
            Ok(())
        });
        read.map_err(|error| AdminError::Unfinished(format!("cannot read a backup to its end: {error}")))?;
        Ok(seen)
    }

    fn add(&mut self, part: Part) {
        match part {
            Part::Sites(sites) => {
                // The others expire, or go with forums that have nothing in them.
                let lasts = |entry: &&v1::SiteEntry| {
                    matches!(entry.value, Some(Value::Site(_) | Value::Identity(_) | Value::Block(_)))
                };
                sites.entries.iter().filter(lasts).for_each(|entry| add(&mut self.accounts, entry));
            }
            // An account that has no date in the backup gets one when it is restored.
            Part::Account(account) => {
                add(&mut self.accounts, &v1::ImportAccount { opened_at_ms: 0, ..account })
            }
            Part::Forum(v1::ImportForum { key, row }) => {
                let v1::ForumStored { id, access, title, password_hash, .. } = row.unwrap_or_default();
                let (number, sha) = self.forums.entry(key.clone()).or_default();
                *number = id;
                add(sha, &v1::ForumStored { access, title, password_hash, ..Default::default() });
                self.last = key;
            }
            Part::Rows(rows) => {
                // Those of users are of no forum.
                if let Some((_, sha)) = self.forums.get_mut(&rows.forum_key) {
                    rows.rows.into_iter().for_each(|row| add(sha, &of_any_forum(row)));
                }
            }
            Part::Owner(owner) => {
                if let Some((_, sha)) = self.forums.get_mut(&self.last) {
                    sha.update(owner.to_be_bytes());
                }
            }
            _ => {}
        }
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
        Row::MessageStored(mut row) => {
            // A restore does this to the messages of an old backup.
            anonymize::message(&mut row);
            // It also drops the sentiment of private ones, which follows from their text.
            row.sentiment = None;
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
    use super::*;

    /// A backup with one forum of this number, and what was said in it.
    fn seen(number: u32, text: &str, author_id: Option<u32>) -> Seen {
        let mut seen = Seen::default();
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
            seen.add(kind);
        }
        seen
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
