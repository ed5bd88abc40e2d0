//! Finds out whether a disk takes more data. `loop_proto::disk_space` decides how much free space is too little.

use std::{
    io::{self, Write},
    path::Path,
};

use loop_proto::disk_space;

/// How many bytes this process may still write to the disk that `path` is on: some of what is free may be root's alone.
pub fn free(path: &Path) -> io::Result<u64> {
    let disk = rustix::fs::statvfs(path)?;
    Ok(disk.f_bavail.saturating_mul(disk.f_frsize))
}

/// Writes a file without a name into a folder, and syncs it.
///
/// Free bytes say nothing of inodes, quotas, permissions, a read-only mount or a failing device. A real write meets all of them.
/// A missing folder is no failure, because a program makes its folders when it needs them.
pub fn try_write(folder: &Path) -> io::Result<()> {
    let mut file = match tempfile::tempfile_in(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        file => file?,
    };
    file.write_all(&[1; 4096])?;
    file.sync_data()
}

/// Says why a write has failed. The system's own words for a lack of inodes or quota send people looking for free bytes.
pub fn describe_failure(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::StorageFull => {
            "the disk has no bytes or no inodes left (`df` and `df -i` say which)".to_owned()
        }
        io::ErrorKind::QuotaExceeded => "the disk quota of the program's user is used up".to_owned(),
        _ => error.to_string(),
    }
}

/// Whether the disk that `folder` is on is short of space. Says so when it has become that, and when it is so no more. `what` is not taken
/// meanwhile, as "new messages".
pub fn is_short(folder: &Path, free: u64, kept_free: u64, was_short: bool, what: &str) -> bool {
    let is_short = disk_space::is_short(free, kept_free, was_short);
    let (folder, free_mib, kept_free_mib) = (folder.display(), free >> 20, kept_free >> 20);
    match (was_short, is_short) {
        (false, true) => tracing::warn!(
            free_mib,
            kept_free_mib,
            %folder,
            "short of disk space: no {what} are taken before there is more of it"
        ),
        (true, false) => tracing::info!(free_mib, "there is disk space again: {what} are taken"),
        _ => {}
    }
    is_short
}
