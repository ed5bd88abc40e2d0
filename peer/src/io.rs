//! Everything the outside supplies to a peer: sockets, chance, the wall clock.
//!
//! The only place where the real ones are named, so that a simulation can hand in its own.

use std::{collections::BTreeSet, io, path::Path, sync::Arc};

use futures::future::BoxFuture;
use loop_net::{
    io::{BoxedConnection, connect},
    sizes::{ResourceUsage, TellSizes},
};
use parking_lot::Mutex;
use tokio::sync::oneshot;

/// How far a thread aside steps back; 19 is the most.
const NICE_ASIDE: i32 = 15;
/// Work on a copy of up to so many bytes keeps its priority. It takes a tenth of a second at most, but at a low priority it would take a
/// quarter of a minute on a busy machine, and a busy forum may wait for it.
const SHORT_BYTES: u64 = 1 << 20;

/// Bytes of a connection that the system keeps beside those on their way. By itself it takes up to a megabyte of a copy that is given. That
/// is many seconds' worth on a volunteer's line, and behind it HTTP/2 asks too late whether the hub is there.
#[cfg(target_os = "linux")]
const UNSENT_MAX: u32 = 64 << 10;

/// Where work that blocks is done.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Blocking {
    /// On a thread for such work.
    #[default]
    Thread,
    /// At once, by whoever asks: for a simulation, where nothing may run beside it.
    Inline,
}

impl Blocking {
    /// Runs `job` and gives what it gave; `None` if it panicked or the runtime is going down.
    pub async fn run<T: Send + 'static>(self, job: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        match self {
            Self::Inline => Some(job()),
            Self::Thread => tokio::task::spawn_blocking(job).await.ok(),
        }
    }

    /// Runs `job` on a copy of so many `bytes`. A long one gets a thread of low priority, so that visitors come first.
    ///
    /// On a busy machine such a thread stands still for seconds. So `job` must not hold a lock for long that a connection needs. Nor
    /// must it keep a read transaction open, because SQLite's write-ahead log grows with every post until that ends.
    pub async fn run_aside<T: Send + 'static>(
        self,
        bytes: u64,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> Option<T> {
        if self == Self::Inline || bytes <= SHORT_BYTES {
            return self.run(job).await;
        }
        let (tx, done) = oneshot::channel();
        let aside = move || {
            // On Linux this changes only the calling thread. A thread that cannot step back works as it is.
            let _ = rustix::process::nice(NICE_ASIDE);
            // Nobody waits any more if the receiver is gone.
            let _ = tx.send(job());
        };
        std::thread::Builder::new().name("copies".to_owned()).spawn(aside).ok()?;
        done.await.ok()
    }
}

/// What there is of a disk, bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskSpace {
    /// All of it.
    pub total: u64,
    /// What this process may still write.
    pub free: u64,
}

/// Says how full the disk is that a folder is on; `None`: unknown.
pub type LookAtDisk = dyn Fn(&Path) -> Option<DiskSpace> + Send + Sync;

/// What a peer takes from outside.
#[derive(Clone)]
pub struct Io {
    /// How hubs are reached, and the wall clock: by that unused files age, and hours are quiet.
    pub net: loop_net::io::Io,
    /// Bytes a hub may send on a stream before they are read; twice as many on a connection.
    pub window_bytes: u32,
    /// Which hub comes first, how long pauses are, and by which number hubs know this process. Secrets come from `net`.
    pub seed: [u8; 32],
    /// Where files are read and written.
    pub blocking: Blocking,
    /// Bytes of memory this process holds; 0: unknown. Told to the hubs.
    pub memory_bytes: Arc<dyn Fn() -> u64 + Send + Sync>,
    /// How full the disk of the data folder is.
    pub disk_space: Arc<LookAtDisk>,
    /// Told with every heartbeat how much this peer keeps in memory.
    pub sizes: Arc<TellSizes>,
}

impl Io {
    /// The machine's own.
    #[expect(clippy::disallowed_methods, reason = "here real chance comes in")]
    pub fn real() -> Self {
        Self {
            net: loop_net::io::Io::system().with_dial(Arc::new(dial)),
            window_bytes: 4 << 20,
            seed: rand::random(),
            blocking: Blocking::Thread,
            memory_bytes: Arc::new(|| loop_net::sizes::resident_bytes().unwrap_or(0)),
            disk_space: Arc::new(disk_space),
            sizes: log_the_large(),
        }
    }
}

fn dial(authority: String) -> BoxFuture<'static, io::Result<BoxedConnection>> {
    Box::pin(async move {
        let stream = connect(&authority).await?;
        // Whoever cannot bound it sends as well.
        #[cfg(target_os = "linux")]
        let _ = socket2::SockRef::from(&stream).set_tcp_notsent_lowat(UNSENT_MAX);
        Ok(Box::new(stream) as BoxedConnection)
    })
}

/// A volunteer has no metrics to look at: a line is logged when something becomes more than half full, and not again while it stays so.
fn log_the_large() -> Arc<TellSizes> {
    let told = Mutex::new(BTreeSet::new());
    Arc::new(move |sizes: &[ResourceUsage]| {
        let large = || sizes.iter().filter(|size| size.now > size.limit / 2);
        let before = std::mem::replace(&mut *told.lock(), large().map(|size| size.what).collect());
        for ResourceUsage { what, now, limit } in large().filter(|size| !before.contains(size.what)) {
            tracing::info!(what, now, limit, "more than half of the room for this is taken");
        }
    })
}

/// How many files this process may have open; `None`: any number.
pub fn open_files_max() -> Option<u64> {
    rustix::process::getrlimit(rustix::process::Resource::Nofile).current
}

/// The system's word.
pub fn disk_space(folder: &Path) -> Option<DiskSpace> {
    let disk = rustix::fs::statvfs(folder).ok()?;
    let bytes = |blocks: u64| blocks.saturating_mul(disk.f_frsize);
    Some(DiskSpace { total: bytes(disk.f_blocks), free: bytes(disk.f_bavail) })
}

#[cfg(test)]
mod tests {
    use rustix::process::getpriority_process;

    use super::*;

    fn nice() -> i32 {
        getpriority_process(None).unwrap()
    }

    #[tokio::test]
    async fn only_work_on_a_long_copy_leaves_the_processor_to_others() {
        let mine = nice();
        let then = async |blocking: Blocking, bytes| blocking.run_aside(bytes, nice).await.unwrap();
        assert_eq!(then(Blocking::Thread, SHORT_BYTES).await, mine);
        assert_eq!(then(Blocking::Thread, SHORT_BYTES + 1).await, (mine + NICE_ASIDE).min(19));
        assert_eq!(then(Blocking::Inline, SHORT_BYTES + 1).await, mine, "that is everybody's thread");
    }
}
