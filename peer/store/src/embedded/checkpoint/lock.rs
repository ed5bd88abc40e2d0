//! Marks a forum's checkpoint as closed or open, for whoever loads it into an AtomJump server.

use std::{
    fs::{self, File},
    io,
    path::Path,
};

use loop_proto::v1::{self, fact::Kind};

use super::{decrypt::decrypt_checkpoint, export::open, format::LOCK};

/// Replaces the file by one with or without the `LOCK`, and gives `header` its size and hash. Other links to the file keep the old one.
pub fn set_checkpoint_lock(
    file: &Path,
    header: &mut v1::CheckpointHeader,
    is_locked: bool,
) -> io::Result<()> {
    let mut lock = |mut row: Option<Kind>| {
        if let Some(Kind::ForumStored(forum)) = &mut row
            && is_locked
            && forum.password_hash.as_deref().is_none_or(str::is_empty)
        {
            forum.password_hash = Some(LOCK.to_owned());
        }
        Vec::from_iter(row)
    };
    let new = file.with_extension("locked");
    match decrypt_checkpoint(&mut File::open(file)?, open(&new)?, header, &[], &mut lock) {
        Ok(_) => fs::rename(&new, file),
        Err(error) => fs::remove_file(&new).and(Err(error)),
    }
}
