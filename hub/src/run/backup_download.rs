//! Makes the backups that operators download from the dashboard. The hub asks its own port for operators, as `hubctl backup` would.

use std::{fs, io::Read, net::SocketAddr, sync::Arc, thread};

use bytes::Bytes;
use futures::{
    FutureExt, StreamExt,
    future::{Either, select},
    stream,
};
use loop_backup::{Download, Packed};
use loop_hub_edge::gateway::setup::{BackupFile, MakeBackup};
use loop_net::io::Io;
use tokio::{
    runtime::Builder,
    sync::{Semaphore, mpsc, oneshot},
};
use tonic::Status;

use super::{parts::Parts, welcome::reachable};
use crate::config::HubConfig;

/// While a backup is made, it is in this folder of the data folder. Hubs delete it, so it has a name that no operator uses.
const WORK_DIR: &str = ".loop-backup-in-progress";
const CHUNK_BYTES: u64 = 256 << 10;

/// What one backup needs.
#[derive(Clone)]
struct Job {
    config: Arc<HubConfig>,
    hub: SocketAddr,
    token: String,
    io: Io,
}

/// Returns what makes one backup at a time. `bound` is the address of the port for operators.
pub(super) fn maker(parts: &Parts, bound: SocketAddr) -> Box<MakeBackup> {
    // A hub that was killed during a backup has left it.
    let _ = fs::remove_dir_all(parts.config.data_dir.join(WORK_DIR));

    let hub = reachable(bound);
    let key = parts.env.tls().map(|tls| tls.key()).filter(|_| !hub.ip().is_loopback());
    let token = parts.config.admin_token.expose();
    let token = key.map_or_else(|| token.to_owned(), |key| key.behind(token));
    let job = Job { config: parts.config.clone(), hub, token, io: parts.env.io.clone() };
    let turn = Arc::new(Semaphore::new(1));
    Box::new(move || make(job.clone(), turn.clone()).boxed())
}

async fn make(job: Job, turn: Arc<Semaphore>) -> Result<BackupFile, Status> {
    let turn = turn
        .try_acquire_owned()
        .map_err(|_| Status::failed_precondition("another backup is being downloaded: wait for it"))?;
    tracing::info!("an operator downloads a backup");
    let (tell, told) = oneshot::channel();

    // A backup reads and hashes files, which must not delay the hub's own threads.
    thread::Builder::new().spawn(move || {
        let _turn = turn;
        match Builder::new_current_thread().enable_all().build() {
            Ok(runtime) => runtime.block_on(job.run(tell)),
            Err(error) => drop(tell.send(Err(error.into()))),
        }
    })?;
    told.await.map_err(|_| Status::internal("the backup has ended without a result"))?
}

impl Job {
    /// Tells the browser's request of the file, and then feeds it. It stops when the browser leaves.
    async fn run(self, mut tell: oneshot::Sender<Result<BackupFile, Status>>) {
        let download = Download {
            hub: self.hub.to_string(),
            token: self.token,
            work_dir: &self.config.data_dir.join(WORK_DIR),
            min_free_bytes: self.config.min_free_bytes,
            now_ms: self.io.now_ms(),
        };
        let made = match select(Box::pin(download.run()), Box::pin(tell.closed())).await {
            Either::Left((made, _)) => made.map_err(|error| Status::failed_precondition(error.to_string())),
            Either::Right(_) => return,
        };
        let (packed, size) = match made.and_then(|packed| Ok((packed.file.metadata()?.len(), packed))) {
            Ok((size, packed)) => (packed, size),
            Err(error) => return drop(tell.send(Err(error))),
        };

        let (chunks, mut received) = mpsc::channel(1);
        let bytes = stream::poll_fn(move |cx| received.poll_recv(cx)).boxed();
        if tell.send(Ok(BackupFile { size, bytes, is_verified: packed.is_verified })).is_ok() {
            feed(&packed, &chunks).await;
        }
    }
}

/// Sends the whole file, or returns `None`. The browser knows its size, so it notices if the end is missing.
async fn feed(packed: &Packed, chunks: &mpsc::Sender<Bytes>) -> Option<()> {
    loop {
        let mut chunk = Vec::new();
        if (&packed.file).take(CHUNK_BYTES).read_to_end(&mut chunk).ok()? == 0 {
            return Some(());
        }
        chunks.send(chunk.into()).await.ok()?;
    }
}
