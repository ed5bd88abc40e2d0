//! A backup as a source for a recovery: of single rows, or of the replicated state.

use std::{
    fs::File,
    io::BufReader,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result, ensure};
use loop_backup::{Backup, DailyFolder, ForumFile, hash_of};
use loop_hub_consensus::config::ConsensusConfig;
use loop_net::paths;
use loop_peer::backend::embedded::read_checkpoint_with_users;
use loop_proto::{
    hub_folder::ANCHOR_FOLDER,
    sites::Scope,
    v1::{self, fact::Kind as Row},
};
use loop_raft_store::machine::{
    HubState,
    sites::{Entry, Value},
};

use crate::{
    commands,
    config::RecoveryConfig,
    rebuild::{Merge, Source, key_of},
    site_notes::SiteNotes,
};

/// Makes a new standalone server in a folder, restores the backup into it if there is one, and stops it. Returns that server's
/// configuration, and what the restore has left out.
pub type TemporaryHub<'a> = &'a dyn Fn(&Path, Option<&Backup>) -> Result<(ConsensusConfig, Option<String>)>;

/// Finds the hub's newest intact daily backup. Its log may be lost or founded anew, so the anchor says which server it is.
pub fn newest_daily(config: &RecoveryConfig) -> Result<Option<PathBuf>> {
    let folder = DailyFolder::new(config.backup_dir.clone());
    let noted = SiteNotes::load(&config.hub.data_dir.join(ANCHOR_FOLDER)).map(|notes| notes.group);
    if let Some(group) = noted.filter(|group| *group != 0) {
        return Ok(folder.newest_intact(group));
    }
    let all = folder.list();
    let Some(group) = all.iter().find_map(|daily| daily.summary.group) else { return Ok(None) };
    ensure!(
        !all.iter().any(|daily| daily.is_foreign(group)),
        "{} has the backups of several servers: name the right one with --backup",
        folder.path().display()
    );
    Ok(folder.newest_intact(group))
}

/// Lets the status know of this backup. A state that comes from it, or from before it, has no note of it.
pub fn note_date(backup: &Backup, state: &mut HubState) -> Result<()> {
    let known = state.sites().backups();
    if !backup.is_verified || known.verified_at_ms >= backup.begun_at_ms {
        return Ok(());
    }
    let noted = v1::BackupState { verified_at_ms: backup.begun_at_ms, ..known };
    commands::store_entry(state, &Entry::of(Scope::GROUP, Value::Backups(noted)))
}

/// Adds the forums of which rows are lacking. Users have other ids in the backup of another group, so of that only messages
/// count, by their fingerprints.
pub fn add_rows(backup: &Backup, merge: &mut Merge<'_>, is_own: bool) -> Result<()> {
    for ForumFile { path, sha256, record, .. } in &backup.forums {
        let damaged = || format!("{} is damaged: take it from another copy of the backup", path.display());
        if let Err(error) = paths::open(path, u64::MAX) {
            ensure!(error.kind() != std::io::ErrorKind::PermissionDenied, "cannot read the backup: {error}");
        }
        let rows = || {
            anyhow::Ok(read_checkpoint_with_users(BufReader::new(File::open(path).with_context(damaged)?)))
        };
        let own_row = rows()?.map_while(Result::ok).find_map(|row| match row {
            Row::ForumStored(row) => key_of(&row),
            _ => None,
        });
        if own_row.is_some_and(|key| !merge.lacks_rows_of(key)) {
            continue;
        }
        ensure!(hash_of(path).with_context(damaged)? == *sha256, damaged());
        let mut source = Source {
            cursor: *record,
            is_replica: false,
            has_all_messages: true,
            has_all_subscriptions: true,
            forums: Default::default(),
        };
        for row in rows()? {
            let row = row.with_context(damaged)?;
            if is_own || matches!(row, Row::MessageStored(_)) {
                merge.add(&mut source, row)?;
            }
        }
        merge.end_source(&source);
    }
    Ok(())
}
