//! Sends a rewrite of the database to the disk while it is being made, instead of all at its end.
//!
//! One sync of hundreds of megabytes holds up every other sync on that disk, such as those of a hub on the same machine.

use std::{
    fs::File,
    io,
    sync::mpsc::{self, RecvTimeoutError},
    thread,
    time::Duration,
};

/// SQLite writes a few megabytes in this time.
const INTERVAL: Duration = Duration::from_millis(5);

/// Runs `work`, and syncs `file` again and again meanwhile, and once more at the end. Fails if any sync has.
pub fn sync_during<T>(file: &File, work: impl FnOnce() -> T) -> io::Result<T> {
    let (working, done) = mpsc::channel::<()>();
    thread::scope(|scope| {
        let sync = move || {
            while done.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
                file.sync_data()?;
            }
            file.sync_all()
        };
        let syncing = thread::Builder::new().name("writeback".into()).spawn_scoped(scope, sync)?;
        let result = work();
        // Also dropped in a panic, which ends the thread before the scope waits for it.
        drop(working);
        syncing.join().expect("syncing does not panic").map(|()| result)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_of_the_work_ends_the_syncing_and_reaches_the_caller() {
        let file = tempfile::tempfile().unwrap();
        assert!(std::panic::catch_unwind(|| sync_during(&file, || panic!("the rewrite fails"))).is_err());
    }

    #[test]
    fn a_failing_sync_is_reported() {
        let (pipe, _writer) = std::io::pipe().unwrap();
        let pipe = File::from(std::os::fd::OwnedFd::from(pipe));
        assert!(sync_during(&pipe, || 7).is_err());
        assert_eq!(sync_during(&tempfile::tempfile().unwrap(), || 7).unwrap(), 7);
    }
}
