//! Takes the lock file that gives one process a data folder.
//!
//! The owner holds an exclusive lock. Commands such as `status` and `doctor` take a shared lock for a moment to see whether
//! there is an owner, and that must not keep a program from starting.

use std::{
    fs::{File, TryLockError},
    thread,
    time::Duration,
};

const RETRIES: u32 = 500;
const RETRY_AFTER: Duration = Duration::from_millis(10);

/// Locks `file` exclusively. It waits some seconds for shared locks to end, and fails at once if another owner has the lock.
pub fn take(file: &File) -> Result<(), TryLockError> {
    for _ in 0..RETRIES {
        match file.try_lock() {
            Err(TryLockError::WouldBlock) => {}
            done => return done,
        }
        // Only an owner keeps out a shared lock.
        file.try_lock_shared()?;
        file.unlock().map_err(TryLockError::Error)?;
        thread::sleep(RETRY_AFTER);
    }
    file.try_lock()
}
