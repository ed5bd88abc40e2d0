//! What the server's process and its workers say to one another: JSON, a line each, through pipes. A worker whose server is gone reads
//! to the end of its pipe, and ends.

use std::{cell::RefCell, io, time::Duration};

use loop_realtime::core::storm::{
    clients::ClientId,
    messages::{Poke, PokeId},
};
use serde::{Deserialize, Serialize};
use tokio::{
    io::{AsyncWrite, AsyncWriteExt},
    sync::Notify,
    time::sleep,
};

/// So many bytes may wait on their way to the server before clients are not heard for a while.
const CROWDED_BYTES: usize = 1024 * 1024;

/// Room for lines that stays.
pub const LINES_KEPT: usize = 64 * 1024;

/// From a worker.
#[derive(Debug, Serialize, Deserialize)]
pub enum Up {
    /// It takes connections.
    Ready,
    /// A client has entered.
    Enter(ClientId),
    /// It has left.
    Leave(ClientId),
    /// It has answered a poke: how late its clock was in milliseconds, and how long it took in microseconds.
    Answer(ClientId, PokeId, Option<f64>, u64),
    /// It wants somebody to be poked.
    Initiate(ClientId, Option<String>),
    /// It asks how things are.
    Request(ClientId, Option<String>),
    /// It has said its name.
    Name(ClientId, String),
    /// Somebody writes to somebody.
    Message(String),
}

/// To a worker.
#[derive(Debug, Serialize, Deserialize)]
pub enum Down {
    /// A client is to be poked.
    Poke(Poke),
    /// A monitor is to be told this.
    Status(ClientId, String),
    /// A client is to be sent this packet.
    Packet(ClientId, String),
    /// So is everybody who has said a name.
    List(String),
}

/// Puts a line behind others.
pub fn put(message: &impl Serialize, to: &mut Vec<u8>) {
    serde_json::to_writer(&mut *to, message).expect("writing to memory does not fail");
    to.push(b'\n');
}

/// Lines on their way. Whoever adds one never waits.
#[derive(Debug, Default)]
pub struct Outbox {
    lines: RefCell<Vec<u8>>,
    added: Notify,
}

impl Outbox {
    /// One more.
    pub fn put(&self, message: &impl Serialize) {
        put(message, &mut self.lines.borrow_mut());
        self.added.notify_one();
    }

    /// Whether whoever could make more should wait.
    pub fn is_crowded(&self) -> bool {
        self.lines.borrow().len() > CROWDED_BYTES
    }

    /// Waits until it is not.
    pub async fn room(&self) {
        while self.is_crowded() {
            sleep(Duration::from_millis(1)).await;
        }
    }

    /// Writes them, many at once, until nobody reads any more.
    pub async fn write(&self, mut to: impl AsyncWrite + Unpin) -> io::Result<()> {
        loop {
            self.added.notified().await;
            let lines = self.lines.take();
            to.write_all(&lines).await?;
        }
    }
}
