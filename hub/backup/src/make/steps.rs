//! The steps that all parts of a backup share: asking the hubs again, and writing a private file.

use std::{
    fs::{File, OpenOptions},
    io,
    os::unix::fs::OpenOptionsExt,
    path::Path,
    time::Duration,
};

use loop_admin::AdminError;
use tokio::time::sleep;

/// How often hubs are asked for something before it is given up, and how long it is waited between.
pub(super) const TRIES: u32 = 3;
pub(super) const AGAIN_AFTER: Duration = Duration::from_secs(2);

/// Asks again if nobody answers: what was copied before is of no use without this.
pub(super) async fn patiently<T>(ask: impl AsyncFn() -> Result<T, AdminError>) -> Result<T, AdminError> {
    for _ in 1..TRIES {
        match ask().await {
            Err(AdminError::Unreachable { .. }) => sleep(AGAIN_AFTER).await,
            done => return done,
        }
    }
    ask().await
}

/// An empty file that only its owner may read: everything is in it that was said.
pub(super) fn create(path: &Path) -> io::Result<File> {
    OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path)
}

pub(crate) fn unwritable(path: &Path, error: &io::Error) -> AdminError {
    AdminError::Usage(format!("cannot write {}: {error}", path.display()))
}
