//! Runs a backup on a thread of its own, because it reads and hashes files, which must not delay the hub's threads.

use std::{io, thread};

use tokio::runtime::Builder;

/// Visitors get the processor before a backup does.
const NICENESS: i32 = 10;

/// Starts the job. If its thread gets no runtime, the job is dropped.
pub(super) fn on_own_thread(job: impl AsyncFnOnce() + Send + 'static) -> io::Result<()> {
    let run = move || {
        // On Linux, this changes only the calling thread and those that it starts.
        let _ = rustix::process::nice(NICENESS);
        match Builder::new_current_thread().enable_all().build() {
            Ok(runtime) => runtime.block_on(job()),
            Err(error) => tracing::error!(%error, "a backup cannot begin"),
        }
    };
    thread::Builder::new().name("backup".to_owned()).spawn(run).map(drop)
}
