//! Keeps the list of academics' papers in a file, so that the hub still shows those of offline devices after a restart.
//!
//! The file is a cache: a device tells its papers whenever it connects. So a hub works on if it cannot read or write it.

use std::{
    fs,
    io::{self, ErrorKind},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use loop_devices::Door;
use loop_net::private_file;
use sha2::{Digest, Sha256};
use tokio::{sync::Mutex, task::spawn_blocking, time::sleep};
use tokio_util::sync::CancellationToken;

const FILE: &str = "device-papers.json";

/// Strangers can change the list all the time, and the disk also has the log. So a pause follows each write, longer for a long list.
const PAUSE: Duration = Duration::from_millis(250);
const BYTES_PER_MS: u64 = 100;

/// The papers as the file has them.
struct List {
    bytes: Vec<u8>,
    hash: [u8; 32],
}

impl List {
    fn of(door: &Door) -> Self {
        let bytes = door.papers_to_store();
        Self { hash: hash_of(&bytes), bytes }
    }
}

fn hash_of(bytes: &[u8]) -> [u8; 32] {
    Sha256::digest(bytes).into()
}

/// The file, and the directories whose papers it has.
pub struct DevicePapers {
    door: Door,
    path: PathBuf,
    /// Its lock orders the writes.
    stored: Mutex<Stored>,
}

struct Stored {
    /// This is the hash of the list that the file stands for.
    list: [u8; 32],
    /// This is the hash of the file's bytes, if there is a usable file.
    file: Option<[u8; 32]>,
}

impl DevicePapers {
    /// Gives the directories what the file has, and keeps it current until `shutdown`.
    pub fn open(door: Door, data_dir: &Path, shutdown: CancellationToken) -> Arc<Self> {
        let path = data_dir.join(FILE);
        let restored =
            fs::read(&path).and_then(|bytes| door.restore_papers(&bytes).map(|()| hash_of(&bytes)));
        let file = restored.as_ref().ok().copied();
        if let Some(error) = restored.err().filter(|error| error.kind() != ErrorKind::NotFound) {
            tracing::warn!(%error, "{FILE} cannot be read: the papers of offline devices are listed again when these connect");
        }

        let stored = Mutex::new(Stored { list: List::of(&door).hash, file });
        let papers = Arc::new(Self { door, path, stored });
        tokio::spawn(papers.clone().follow(shutdown));
        papers
    }

    async fn follow(self: Arc<Self>, shutdown: CancellationToken) {
        while shutdown.run_until_cancelled(self.door.changed()).await.is_some() {
            let size = {
                let mut stored = self.stored.lock().await;
                let door = self.door.clone();
                let Ok(list) = spawn_blocking(move || List::of(&door)).await else { return };
                self.write(list, &mut stored).await
            };
            shutdown.run_until_cancelled(sleep(PAUSE + Duration::from_millis(size / BYTES_PER_MS))).await;
        }
    }

    /// Stores the last changes of a hub that stops. It encodes them on the caller's thread, which serves nobody any more.
    pub async fn store_at_stop(&self) {
        let mut stored = self.stored.lock().await;
        self.write(List::of(&self.door), &mut stored).await;
    }

    /// Writes the file again if it is damaged, and returns whether that was so.
    pub async fn mend(&self) -> io::Result<bool> {
        let mut stored = self.stored.lock().await;
        let Some(expected) = stored.file else { return Ok(false) };
        let door = self.door.clone();
        let path = self.path.clone();
        let mend = move || {
            if fs::read(&path).is_ok_and(|bytes| hash_of(&bytes) == expected) {
                return Ok(None);
            }
            let list = List::of(&door);
            private_file::replace(&path, &list.bytes).map(|()| Some(list.hash))
        };
        let Some(hash) = spawn_blocking(mend).await?? else { return Ok(false) };
        *stored = Stored { list: hash, file: Some(hash) };
        Ok(true)
    }

    /// Writes the list if it has changed, and returns its size.
    async fn write(&self, List { bytes, hash }: List, stored: &mut Stored) -> u64 {
        let size = bytes.len() as u64;
        if stored.list != hash {
            let path = self.path.clone();
            let written = spawn_blocking(move || private_file::replace(&path, &bytes)).await;
            match written.unwrap_or_else(|error| Err(error.into())) {
                Ok(()) => *stored = Stored { list: hash, file: Some(hash) },
                Err(error) => {
                    tracing::warn!(%error, "{FILE} cannot be written: a restart would forget papers of offline devices")
                }
            }
        }
        size
    }
}
