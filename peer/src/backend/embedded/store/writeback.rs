//! Sends a rewrite of the database to the disk while it is being made, instead of all at its end.
//!
//! One sync of hundreds of megabytes holds up every other sync on that disk, such as those of a hub on the same machine.

use std::{
    fs::File,
    sync::mpsc::{self, RecvTimeoutError},
    thread,
    time::Duration,
};

/// SQLite writes a few megabytes in this time.
const INTERVAL: Duration = Duration::from_millis(5);

/// Runs `work`, and syncs `files` again and again meanwhile. Durability does not depend on this: `work` syncs by itself.
pub fn sync_during<T>(files: &[&File], work: impl FnOnce() -> T) -> T {
    let (working, done) = mpsc::channel::<()>();
    thread::scope(|scope| {
        // Dropped with this closure, also in a panic, which ends the thread before the scope waits for it.
        let _working = working;
        let sync = move || {
            while done.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
                // SQLite hears of the same error at its own sync.
                let _ = files.iter().try_for_each(|file| file.sync_data());
            }
        };
        if let Err(error) = thread::Builder::new().name("writeback".into()).spawn_scoped(scope, sync) {
            tracing::debug!(%error, "the database is rewritten without early writeback");
        }
        work()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_of_the_work_ends_the_syncing_and_reaches_the_caller() {
        let file = tempfile::tempfile().unwrap();
        assert!(std::panic::catch_unwind(|| sync_during(&[&file], || panic!("the rewrite fails"))).is_err());
    }

    #[test]
    fn a_failing_sync_leaves_the_work_its_result() {
        let (pipe, _writer) = std::io::pipe().unwrap();
        let pipe = File::from(std::os::fd::OwnedFd::from(pipe));
        assert!(pipe.sync_data().is_err());
        let work = || {
            thread::sleep(INTERVAL * 4);
            7
        };
        assert_eq!(sync_during(&[&pipe], work), 7);
    }
}
