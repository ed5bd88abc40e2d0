//! Notices when the database, files or pieces of the archive vanish under a running peer, and when files return. Sends nothing.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use tokio::{
    sync::mpsc,
    time::{Instant, sleep},
};

use super::{content::Content, download::CheckpointTransfer};
use crate::backend::BackendError;

/// A pause of so many times its length follows each check, within bounds that let hubs learn of a loss in a minute.
const PAUSE_FACTOR: u32 = 200;
const PAUSE_MIN: Duration = Duration::from_secs(5);
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// Checks until `transfer` ends. A lost database is reported to `broken`, which makes the peer start over.
///
/// The returned flag is set while the database is gone, and its rows cannot be saved. The peer must not start over then.
pub fn start(
    transfer: &CheckpointTransfer,
    content: Content,
    broken: mpsc::Sender<String>,
) -> Arc<AtomicBool> {
    let lacks_database = Arc::<AtomicBool>::default();
    let is_unsaved = Arc::clone(&lacks_database);
    let backend = Arc::clone(&transfer.backend);
    let check = move || {
        content.store.check_folder();
        content.archive.check_disk();
        let checked = backend.check_disk();
        is_unsaved.store(matches!(checked, Err(BackendError::Unavailable(_))), Ordering::Relaxed);
        if let Err(error @ (BackendError::Fatal(_) | BackendError::Damaged(_))) = checked {
            // If the channel is full, the session is ending already.
            let _ = broken.try_send(error.to_string());
        }
    };

    let blocking = transfer.io.blocking;
    transfer.jobs.spawn(transfer.ending.clone().run_until_cancelled_owned(async move {
        let mut pause = PAUSE_MIN;
        loop {
            sleep(pause).await;
            let began_at = Instant::now();
            blocking.run(check.clone()).await;
            pause = (began_at.elapsed() * PAUSE_FACTOR).clamp(PAUSE_MIN, PAUSE_MAX);
        }
    }));
    lacks_database
}
