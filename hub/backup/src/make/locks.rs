//! Keeps closed forums shut if somebody loads a backup's SQL into AtomJump. Only the hubs know which forums are closed, so the
//! copies that peers send do not say it.

use std::{collections::BTreeSet, io, path::Path};

use data_encoding::HEXLOWER;
use loop_peer_store::embedded::set_checkpoint_lock;
use loop_proto::v1;

use crate::folder::Kept;

/// Rewrites the files in `dir` whose lock is not as the hubs' `forums` and `details` say.
pub fn set(
    dir: &Path,
    files: &mut [Kept],
    forums: &[v1::ForumInfo],
    details: &v1::Details,
) -> io::Result<()> {
    let closed_keys: BTreeSet<_> =
        details.forums.iter().filter(|forum| forum.is_closed).map(|forum| &forum.key).collect();
    let is_closed = |forum: &&v1::ForumInfo| closed_keys.contains(&forum.key);
    let closed: BTreeSet<u32> = forums.iter().filter(is_closed).map(|forum| forum.forum_id).collect();

    for kept in files {
        let is_locked = closed.contains(&kept.forum);
        if kept.is_locked == is_locked {
            continue;
        }
        let mut header =
            v1::CheckpointHeader { forum_id: kept.forum, cursor: kept.record, ..Default::default() };
        match set_checkpoint_lock(&dir.join(&kept.file), &mut header, is_locked) {
            // The backup reports a damaged copy, and keeps it as the peer has sent it.
            Err(error) if error.kind() == io::ErrorKind::InvalidData => continue,
            written => written?,
        }
        kept.bytes = header.bytes;
        kept.sha256 = HEXLOWER.encode(&header.sha256);
        kept.is_locked = is_locked;
    }
    Ok(())
}
