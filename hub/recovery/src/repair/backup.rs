//! A backup as a source for a recovery: of single rows, or of the replicated state.

use std::{fs::File, io::BufReader, path::Path};

use anyhow::{Context, Result, ensure};
use loop_backup::{Backup, ForumFile, hash_of};
use loop_hub_consensus::config::ConsensusConfig;
use loop_net::paths;
use loop_peer::backend::embedded::read_checkpoint_with_users;
use loop_proto::v1::fact::Kind as Row;

use crate::rebuild::{Merge, Source, key_of};

/// Makes a new standalone server in a folder, restores the backup into it if there is one, and stops it. Returns that server's
/// configuration, and what the restore has left out.
pub type TemporaryHub<'a> = &'a dyn Fn(&Path, Option<&Backup>) -> Result<(ConsensusConfig, Option<String>)>;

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
