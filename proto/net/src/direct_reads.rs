//! A shortcut by which a hub reads pages from the anchor in its own process, without protobuf and HTTP/2.
//!
//! The anchor's work stream stays the usual way. Whatever the shortcut does not take at once is asked on that stream.

use std::sync::Arc;

use loop_proto::v1;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

/// So many reads may wait for the anchor's thread.
pub const WAITING_MAX: usize = 1024;

/// One request for rows. The anchor declines it by dropping it.
pub struct DirectRead {
    /// The request, as the work stream would carry it.
    pub request: v1::RowsRequest,
    /// Takes the answer.
    pub reply: oneshot::Sender<v1::RowsReply>,
}

/// The place where a hub and its anchor meet. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct DirectReads(Arc<Mutex<Option<Listener>>>);

#[derive(Debug)]
struct Listener {
    run_id: u64,
    reads: mpsc::Sender<DirectRead>,
}

impl DirectReads {
    /// Receives the reads for the peer that has greeted its hub with `run_id`, until the receiver is dropped.
    pub fn listen(&self, run_id: u64) -> mpsc::Receiver<DirectRead> {
        let (reads, receiver) = mpsc::channel(WAITING_MAX);
        *self.0.lock() = Some(Listener { run_id, reads });
        receiver
    }

    /// Asks the peer with this `run_id`. Returns `None` if it is not in this process, is too busy, or declines.
    pub async fn ask(&self, run_id: u64, request: &v1::RowsRequest) -> Option<v1::RowsReply> {
        let (reply, answer) = oneshot::channel();
        {
            let listener = self.0.lock();
            let listener = listener.as_ref().filter(|listener| listener.run_id == run_id)?;
            listener.reads.try_send(DirectRead { request: request.clone(), reply }).ok()?;
        }
        answer.await.ok()
    }
}
