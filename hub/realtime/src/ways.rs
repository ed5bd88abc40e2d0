//! The ways to servers of node-multi-server-chat that can be reached, and when they have connected to this gateway.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, watch};

/// Events that may wait for one of them, and their bytes. Senders are slowed down long before.
const WAITING_MAX: usize = 16_384;
const WAITING_BYTES_MAX: usize = 16 << 20;

/// An event that waits for one of them.
pub struct Outgoing {
    pub event: String,
    /// Its id in the ledger. A bounce has none.
    pub id: Option<u64>,
    _room: OwnedSemaphorePermit,
}

struct Way {
    queue: mpsc::Sender<Outgoing>,
    free_bytes: Arc<Semaphore>,
}

/// All of them, by their numbers.
#[derive(Default)]
pub struct Ways {
    open: Mutex<BTreeMap<u64, Way>>,
    /// How often one of them has connected.
    came: watch::Sender<u64>,
}

/// An open way, until this is dropped.
pub struct Open<'a>(&'a Ways, u64);

impl Ways {
    /// Opens the way to one of them, and answers with what is to go there.
    pub fn open(&self, server: u64) -> (Open<'_>, mpsc::Receiver<Outgoing>) {
        let (queue, waiting) = mpsc::channel(WAITING_MAX);
        self.open
            .lock()
            .insert(server, Way { queue, free_bytes: Arc::new(Semaphore::new(WAITING_BYTES_MAX)) });
        (Open(self, server), waiting)
    }

    /// Hands an event to the way to one of them. `false`: there is none, or too much waits for it.
    pub fn send(&self, server: u64, event: String, id: Option<u64>) -> bool {
        let open = self.open.lock();
        let Some(way) = open.get(&server) else { return false };
        let bytes = u32::try_from(event.len()).unwrap_or(u32::MAX);
        let Ok(room) = way.free_bytes.clone().try_acquire_many_owned(bytes) else { return false };
        way.queue.try_send(Outgoing { event, id, _room: room }).is_ok()
    }

    /// Whether there is a way to one of them.
    pub fn is_open(&self, server: u64) -> bool {
        self.open.lock().contains_key(&server)
    }

    /// One of them has connected.
    pub fn came(&self) {
        self.came.send_modify(|times| *times += 1);
    }

    /// Follows that.
    pub fn follow(&self) -> watch::Receiver<u64> {
        self.came.subscribe()
    }
}

impl Drop for Open<'_> {
    fn drop(&mut self) {
        self.0.open.lock().remove(&self.1);
    }
}
