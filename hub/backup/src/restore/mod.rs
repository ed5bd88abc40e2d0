//! `hubctl restore`: makes a backup part of a group, in the order in which each part needs the one before.

mod bounds;
mod drill;
pub mod files;
mod later;
mod newer;
mod reader;
pub mod report;
mod sender;
mod unsubscribed;

use std::{collections::BTreeSet, path::Path, sync::Arc};

use bytes::Bytes;
use data_encoding::HEXLOWER;
use loop_admin::{Admin, AdminError};
use loop_atomjump::encryption::MessageKey;
use loop_peer_store::message_keys;
use loop_proto::v1;
use tokio::time::Instant;

use self::{
    files::FileRestore,
    later::{ForumAccess, Side},
    newer::Newer,
    reader::BackupReader,
    report::RestoreReport,
    sender::Sender,
};
use crate::{
    check::{CheckReport, check},
    folder::{
        index::{Entry, read_index},
        source::Source,
    },
    import::{group, patiently},
    progress::Progress,
};

/// How many of the differences a refusal names.
const CONFLICTS_SHOWN: usize = 10;

/// What is to be done.
pub struct Restore<'a> {
    /// This is the backup's folder, or its tar file.
    pub dir: &'a Path,
    /// Whether all is compared afterwards.
    pub drill: bool,
    /// Unix time when it was begun, milliseconds.
    pub now_ms: u64,
    /// The callback that hears of each long step.
    pub progress: Progress,
}

impl Restore<'_> {
    /// Does it; what came of it.
    pub async fn run(&self, admin: &Admin) -> Result<RestoreReport, AdminError> {
        // Unpacking may take long, so a hub that does not answer is reported first.
        group(admin).await?;
        self.run_from(&Source::open(self.dir)?, admin).await
    }

    pub(crate) async fn run_from(&self, source: &Source, admin: &Admin) -> Result<RestoreReport, AdminError> {
        let begun = Instant::now();
        let dir = &*source.dir;
        let own = group(admin).await?;
        let newer = Newer::beside(source);
        let backup = Arc::new(BackupReader::open(dir, &newer, self.progress)?);
        let index = read_index(dir)?;
        let is_own = backup.group == Some(own);
        let has_files = index.is_some();
        let index = without_blocked(index.unwrap_or_default(), &newer);
        let mut sender = Sender::new(admin, &backup, self.drill)?;
        let withdrawal = self.follow(admin, &backup, sender.survey(backup.head).await?).await?;
        let (damage, intact) = self.find_damage(admin).await?;
        let files =
            FileRestore::new(admin, dir, &index, &damage.lost_files, &backup.image_dates, self.progress)
                .await?;

        // A server that is in use keeps its key, which its own backups have.
        let is_new = admin.status().await?.forums == 0;
        if is_new && !newer.message_keys.is_empty() {
            offer_keys(admin, &newer.message_keys).await?;
        } else if is_new && !backup.has_lost_key {
            offer_keys(admin, &message_keys::of_folder(dir)?).await?;
        }
        sender.begin(&backup, withdrawal).await?;
        // What has been erased since reaches no peer. Only a drill restores it first, to compare all of the backup.
        if !self.drill {
            sender.send_tombstones(&newer.tombstones).await?;
        }
        let (first, is_repeated) = (sender.first_state(), sender.is_repeated());
        // Bounds that the group has had before were changed on purpose.
        let here = if is_own || is_repeated { Vec::new() } else { admin.bounds().await? };
        let (mut before, mut after) = bounds::changes(&backup.bounds, here);
        // A lower bound has room for the backup alone, and cannot be set once more is kept.
        if is_new {
            before.append(&mut after);
        }
        let mut refused = bounds::set(admin, before).await?;
        sender.send_all(&backup, &files, &intact, self.progress).await?;
        let images = if has_files { Some(files.other_images(admin, &first).await?) } else { None };
        files.published(admin).await?;
        refused.extend(bounds::set(admin, after).await?);
        // A drill sends no mail, so it must not fail for lack of the password.
        if !self.drill {
            refused.extend(crate::options::restore(admin, &backup.options).await?);
        }
        sender.send_details(&backup.details).await?;
        let mut imported = sender.end().await?;

        if is_repeated && !is_own {
            imported.note_if_nothing_was_missing();
        }
        let still_damaged = if damage.lost() > 0 { check(admin, self.progress).await?.lost() } else { 0 };
        let took_s = begun.elapsed().as_secs();
        let published = has_files.then(|| index.iter().filter(|entry| entry.image.is_none()).count());
        let compared = match self.drill {
            true => Some(drill::compare(admin, (dir, &backup, index), self.now_ms, self.progress).await?),
            false => None,
        };
        if self.drill && !newer.tombstones.is_empty() {
            let mut sender = Sender::new(admin, &backup, true)?;
            sender.begin(&backup, v1::Withdrawal::default()).await?;
            sender.send_tombstones(&newer.tombstones).await?;
        }
        // The backup's own server knows what has happened since.
        if !is_own {
            imported.notes.extend(newer.name.as_deref().map(follows_newer));
            refused.extend(newer.unread);
        }
        let lacks = backup.lacks.clone();
        Ok(RestoreReport { imported, images, published, lacks, refused, still_damaged, took_s, compared })
    }

    /// Refuses a later backup that cannot be merged with an earlier one. Returns what the group must give up for it.
    async fn follow(
        &self,
        admin: &Admin,
        backup: &BackupReader,
        survey: v1::ImportReply,
    ) -> Result<v1::Withdrawal, AdminError> {
        if survey.earlier.is_empty() {
            return Ok(v1::Withdrawal::default());
        }
        let ((accounts, forums), restored) =
            (admin.for_backup().await?, BTreeSet::from_iter(survey.restored_forums));
        let forums = forums.into_iter().filter(|forum| restored.contains(&forum.forum_id)).map(|forum| {
            let v1::ForumPeople { owner, has_password, .. } = forum.people.unwrap_or_default();
            (forum.key, ForumAccess { id: forum.forum_id, owner, has_password })
        });
        let here = Side {
            forums: forums.collect(),
            entries: admin.site_entries().await?.into_iter().flat_map(|page| page.entries).collect(),
            accounts: accounts.into_iter().map(|account| (account.email, account.user_id)).collect(),
            sessions: admin
                .sessions()
                .await?
                .into_iter()
                // No backup can have those that began after it.
                .filter(|one| one.created_at_s <= backup.made_at_ms / 1000)
                .map(|one| (one.id, one.user_id))
                .collect(),
            ..Side::default()
        };
        later::compare(&here, &backup.side(), &survey.earlier, self.now_ms / 1000).map_err(|conflicts| {
            AdminError::Unequal(format!(
                "an earlier backup was restored here, and this one cannot be merged with it. They differ in: {}. Nothing was \
                 restored. Start anew: restore only this backup, into a new server with an empty data folder and --await-restore. \
                 That one will lack what was written here since",
                Vec::from_iter(conflicts.into_iter().take(CONFLICTS_SHOWN)).join("; ")
            ))
        })
    }

    /// Checks what the group has, which costs nothing in a new one. Also returns the keys of the forums that need no repair.
    async fn find_damage(&self, admin: &Admin) -> Result<(CheckReport, BTreeSet<Bytes>), AdminError> {
        let found = check(admin, self.progress).await?;
        let (forums, _) = admin.forums(None, u32::MAX).await?;
        let intact = forums.into_iter().filter(|forum| found.intact.contains(&forum.forum_id));
        let intact = intact.map(|forum| forum.key).collect();
        Ok((found, intact))
    }
}

/// Offers a new server the key of private messages, which comes before its former keys.
async fn offer_keys(admin: &Admin, keys: &[MessageKey]) -> Result<(), AdminError> {
    let Some((newest, former)) = keys.split_first() else { return Ok(()) };
    let former = Vec::from_iter(former.iter().map(|key| key.as_bytes().to_vec().into()));
    patiently(true, || admin.offer_message_keys(newest.as_bytes(), former.clone())).await
}

/// Leaves out the images that have been erased since the backup.
fn without_blocked(mut index: Vec<Entry>, newer: &Newer) -> Vec<Entry> {
    let blocked: BTreeSet<String> = newer.blocked_files().map(|hash| HEXLOWER.encode(hash)).collect();
    index.retain(|entry| {
        entry.image.is_none() || entry.blobs().all(|(_, blob)| !blocked.contains(&blob.sha256))
    });
    index
}

fn follows_newer(name: &str) -> String {
    format!(
        "the newer backup {name} lies beside this one, so what was erased or revoked until then stays so, and passwords are as they \
         were then. To get exactly the older state, move this backup into a folder of its own, and restore it into a new server"
    )
}
