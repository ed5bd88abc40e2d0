//! Makes the backups that operators download from the dashboard.

use std::{fs, io::Read, path::PathBuf, sync::Arc};

use bytes::Bytes;
use futures::{
    StreamExt,
    future::{Either, select},
    stream,
};
use loop_backup::{Download, OwnHub, Packed};
use loop_hub_edge::gateway::setup::BackupFile;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tonic::Status;

use super::thread::on_own_thread;
use crate::config::HubConfig;

/// While a backup is made, it is in this folder of the data folder. Hubs delete it, so it has a name that no operator uses.
const WORK_DIR: &str = ".loop-backup-in-progress";
const CHUNK_BYTES: u64 = 256 << 10;

/// Makes one download at a time.
pub(super) struct Downloads {
    work_dir: PathBuf,
    turn: Arc<Semaphore>,
}

impl Downloads {
    pub fn new(config: &HubConfig) -> Self {
        let work_dir = config.data_dir.join(WORK_DIR);
        // A hub that was killed during a backup has left it.
        let _ = fs::remove_dir_all(&work_dir);
        Self { work_dir, turn: Arc::new(Semaphore::new(1)) }
    }

    pub async fn make(&self, hub: OwnHub, now_ms: u64) -> Result<BackupFile, Status> {
        let turn = self.turn.clone().try_acquire_owned();
        let turn =
            turn.map_err(|_| Status::failed_precondition("another backup is being downloaded: wait for it"))?;
        tracing::info!("an operator downloads a backup");
        let work_dir = self.work_dir.clone();
        let (tell, told) = oneshot::channel();

        on_own_thread(async move || {
            let _turn = turn;
            run(Download { hub: &hub, work_dir: &work_dir, now_ms }, tell).await;
        })?;
        told.await.map_err(|_| Status::internal("the backup has ended without a result"))?
    }
}

/// Tells the browser's request of the file, and then feeds it. It stops when the browser leaves.
async fn run(download: Download<'_>, mut tell: oneshot::Sender<Result<BackupFile, Status>>) {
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
