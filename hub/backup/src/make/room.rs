//! Makes a backup on a hub's own disk, which it must not fill, because the hub takes no messages then.

use std::{
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    time::Duration,
};

use futures::future::{Either, select};
use loop_admin::{Admin, AdminError};
use loop_net::disk;
use tokio::time::sleep;

use super::{NewBackup, report::BackupReport};
use crate::{progress::Counter, sizes::unshared_bytes};

const ANSWER_WITHIN: Duration = Duration::from_secs(15);
/// A backup writes less than this between two checks of the disk.
const SPARE_BYTES: u64 = 128 << 20;
/// However large an anchor is, it gives nothing away while it can grow by so much.
pub const ANCHOR_ROOM_MAX: u64 = 5 << 30;
const CHECK_DISK_EVERY: Duration = Duration::from_millis(100);

/// A hub that backs itself up. It asks its own port for operators, as `hubctl backup` would.
#[derive(Clone)]
pub struct OwnHub {
    /// This is the hub's address for operators.
    pub address: String,
    /// This is the admin token, with the hubs' key if the connection needs TLS.
    pub token: String,
    /// The hub takes no messages if its disk has less room than this.
    pub min_free_bytes: u64,
    /// This is the folder of the hub's anchor. It does not exist if the hub has none.
    pub anchor_dir: PathBuf,
}

impl OwnHub {
    pub(crate) fn connect(&self) -> Result<Admin, AdminError> {
        Admin::new(std::slice::from_ref(&self.address), ANSWER_WITHIN)?.with_token(self.token.clone().into())
    }

    /// A backup in `dir` stops when its disk has less room than this.
    pub(crate) fn reserve_bytes(&self, dir: &Path) -> u64 {
        self.min_free_bytes.saturating_add(SPARE_BYTES + self.anchor_room_bytes(dir))
    }

    /// Returns the room that the anchor needs on the disk of `dir`, which need not exist yet.
    pub(crate) fn anchor_room_bytes(&self, dir: &Path) -> u64 {
        let disk_of = |path: &Path| path.metadata().ok().map(|found| found.dev());
        let disk = dir.ancestors().find_map(disk_of);
        if disk != disk_of(&self.anchor_dir) {
            return 0;
        }
        room_for_anchor(unshared_bytes(vec![self.anchor_dir.clone()]))
    }
}

/// Returns by how much an anchor of this size must be able to grow. With less room, it takes fewer forums, and then evicts some.
pub fn room_for_anchor(used_bytes: u64) -> u64 {
    used_bytes.min(ANCHOR_ROOM_MAX)
}

/// Makes a backup in `dir`. Returns `None` if it has stopped because less than `reserve_bytes` were free.
pub async fn back_up_within(
    admin: &Admin,
    dir: &Path,
    now_ms: u64,
    reserve_bytes: u64,
) -> Result<Option<BackupReport>, AdminError> {
    let backup = NewBackup { dir, without_majority: false, now_ms, progress: |_, _| Counter::new(drop) };
    let until_short = async {
        while !disk::free(dir).is_ok_and(|free| free < reserve_bytes) {
            sleep(CHECK_DISK_EVERY).await;
        }
    };
    // The backup goes first, because it makes the folder whose disk is checked.
    match select(Box::pin(backup.run(admin)), Box::pin(until_short)).await {
        Either::Left((report, _)) => report.map(Some),
        Either::Right(_) => Ok(None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_running_backup_stops_when_the_disk_is_short() {
        let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let admin = Admin::new(&[silent.local_addr().unwrap().to_string()], ANSWER_WITHIN).unwrap();
        let folder = tempfile::tempdir().unwrap();
        let made = back_up_within(&admin, &folder.path().join("new"), 0, u64::MAX).await;
        assert!(made.unwrap().is_none());
    }
}
