//! A WebSocket that holds no buffer while nobody speaks. Bytes are read into one that all sockets of a thread share; only what has not
//! come to its end is kept, and what could not be sent at once.

use std::{cell::RefCell, future::poll_fn, io, net::Shutdown, rc::Rc};

use socket2::SockRef;
use tokio::{net::TcpStream, task::spawn_local};

use crate::frames::{self, Kind, Message};

/// A buffer that sockets share; each reads so many bytes at once.
pub const BUFFER_BYTES: usize = 64 * 1024;

/// Whoever has so much unread is not sent anything more.
const UNSENT_BYTES_MAX: usize = 64 * 1024;

/// Which side of the connection this is, and the longest message it takes.
#[derive(Clone, Copy, Debug)]
pub enum Side {
    /// Of a server: clients say little.
    Server,
    /// Of a client: a status of a million answers has tens of megabytes.
    Client,
}

impl Side {
    fn longest(self) -> usize {
        match self {
            Self::Server => 4 * 1024,
            Self::Client => 256 * 1024 * 1024,
        }
    }

    fn is_client(self) -> bool {
        matches!(self, Self::Client)
    }
}

/// The connection is of no use any more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ended;

/// One connection, and what its owner keeps with it.
#[derive(Debug)]
pub struct Socket<T> {
    /// The owner's.
    pub data: T,
    stream: TcpStream,
    side: Side,
    /// The beginning of a message.
    unread: RefCell<Vec<u8>>,
    /// Messages that are being sent.
    unsent: RefCell<Vec<u8>>,
}

/// Whoever has clients on this thread.
pub trait Owner<T> {
    /// What all of their sockets read into.
    fn buffer(&self) -> &RefCell<Vec<u8>>;

    /// A message has come. An error ends the connection.
    fn hear(&self, socket: &Rc<Socket<T>>, text: &str) -> Result<(), Ended>;

    /// A connection has ended.
    fn ended(&self);
}

/// All that there is of a client while nobody speaks to it. Kept small.
pub async fn stay<T: 'static>(owner: Rc<impl Owner<T>>, socket: Rc<Socket<T>>) {
    while socket.readable().await.is_ok() {
        if socket.read(&mut owner.buffer().borrow_mut(), |text| owner.hear(&socket, text)).is_err() {
            break;
        }
    }
    owner.ended();
}

impl<T: 'static> Socket<T> {
    /// A connection that has become a WebSocket, and what has come on it already.
    pub fn new(stream: TcpStream, side: Side, unread: Vec<u8>, data: T) -> Rc<Self> {
        Rc::new(Self { data, stream, side, unread: RefCell::new(unread), unsent: RefCell::default() })
    }

    /// Waits until there is something to read.
    pub async fn readable(&self) -> Result<(), Ended> {
        poll_fn(|context| self.stream.poll_read_ready(context)).await.map_err(|_| Ended)
    }

    /// Reads once, and hands over each message that has come to its end.
    pub fn read(
        self: &Rc<Self>,
        buffer: &mut [u8],
        mut hear: impl FnMut(&str) -> Result<(), Ended>,
    ) -> Result<(), Ended> {
        let count = match self.stream.try_read(buffer) {
            Ok(0) => return Err(Ended),
            Ok(count) => count,
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(()),
            Err(_) => return Err(Ended),
        };
        let mut kept = self.unread.take();
        let is_new = kept.is_empty();
        let bytes = match is_new {
            true => &mut buffer[..count],
            false => {
                kept.extend_from_slice(&buffer[..count]);
                &mut kept[..]
            }
        };
        let mut used = 0;
        let (from_client, longest) = (!self.side.is_client(), self.side.longest());
        while let Some((message, length)) =
            frames::first(&mut bytes[used..], from_client, longest).map_err(|_| Ended)?
        {
            used += length;
            match message {
                Message::Text(text) => hear(text)?,
                Message::Ping(payload) => self.write(Kind::Pong, payload)?,
                Message::Pong => {}
                Message::Close => return Err(Ended),
            }
        }
        // A long message is not copied each time a part of it comes.
        let rest = if used == 0 && !is_new { kept } else { bytes[used..].to_vec() };
        self.unread.replace(rest);
        Ok(())
    }

    /// Sends a text; it waits if the other side reads slowly. `Ended` if too much waits already.
    pub fn send(self: &Rc<Self>, text: &str) -> Result<(), Ended> {
        self.write(Kind::Text, text.as_bytes())
    }

    fn write(self: &Rc<Self>, kind: Kind, payload: &[u8]) -> Result<(), Ended> {
        let mut unsent = self.unsent.borrow_mut();
        if unsent.len() > UNSENT_BYTES_MAX {
            return Err(Ended);
        }
        let is_first = unsent.is_empty();
        frames::put(kind, payload, self.side.is_client(), &mut unsent);
        if is_first && !self.flush(&mut unsent)? {
            spawn_local(self.clone().flush_all());
        }
        Ok(())
    }

    /// Sends what can be sent now. Whether that was all.
    fn flush(&self, unsent: &mut Vec<u8>) -> Result<bool, Ended> {
        match self.stream.try_write(unsent) {
            Ok(count) if count == unsent.len() => {
                *unsent = Vec::new();
                return Ok(true);
            }
            Ok(count) => drop(unsent.drain(..count)),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            Err(_) => return Err(Ended),
        }
        Ok(false)
    }

    async fn flush_all(self: Rc<Self>) {
        while poll_fn(|context| self.stream.poll_write_ready(context)).await.is_ok() {
            match self.flush(&mut self.unsent.borrow_mut()) {
                Ok(false) => {}
                Ok(true) | Err(Ended) => return,
            }
        }
    }

    /// Ends the connection. Whoever waits on it learns that.
    pub fn end(self: &Rc<Self>) {
        // It may have ended already.
        let _ = self.write(Kind::Close, b"");
        let _ = SockRef::from(&self.stream).shutdown(Shutdown::Both);
    }
}
