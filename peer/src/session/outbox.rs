//! What waits to be sent on a work stream, and its bounds.

use loop_net::queue::{Gone, Queue};
use loop_proto::v1;
use tokio_stream::Stream;

/// Messages that may wait.
const MESSAGES_MAX: usize = 1024;
/// Kilobytes that may wait; a single message of any size passes when nothing else waits.
const KILOBYTES_MAX: u32 = 64 * 1024;

/// The sending side of a work stream. Cheap to clone.
#[derive(Clone)]
pub struct Outbox(Queue<v1::PeerToHub>);

impl Outbox {
    /// An outbox and the stream tonic sends from it.
    pub fn new() -> (Self, impl Stream<Item = v1::PeerToHub> + Send + 'static) {
        let (queue, waiting) = Queue::new(MESSAGES_MAX, KILOBYTES_MAX);
        (Self(queue), waiting)
    }

    /// What waits to be sent, and the most that may.
    pub fn held(&self) -> [(&'static str, (usize, usize)); 2] {
        [
            ("messages", (self.0.waiting(), MESSAGES_MAX)),
            ("kilobytes", (self.0.kilobytes_waiting(), KILOBYTES_MAX as usize)),
        ]
    }

    /// Queues a message, waiting for room.
    pub async fn send(&self, kind: v1::peer_to_hub::Kind) -> Result<(), Gone> {
        self.0.send(v1::PeerToHub { kind: Some(kind) }).await
    }
}
