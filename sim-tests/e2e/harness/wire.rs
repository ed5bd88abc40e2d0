//! A wire between two processes on which somebody listens, as a packet capture does. Never knows what is said over it.

use std::{
    io,
    net::SocketAddr,
    sync::{Arc, Mutex},
};

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{
        TcpListener, TcpStream,
        tcp::{OwnedReadHalf, OwnedWriteHalf},
    },
};

/// The bytes of each direction of each connection. They are kept apart, so that no other bytes come between the parts of a text.
type Heard = Arc<Mutex<Vec<Vec<u8>>>>;

/// Whoever connects to where it begins speaks with whoever listens at its end.
pub struct Wire {
    /// Where it begins.
    pub addr: SocketAddr,
    heard: Heard,
}

impl Wire {
    /// One that ends there, whether somebody listens yet or not.
    pub async fn to(end: SocketAddr) -> io::Result<Self> {
        let begins = TcpListener::bind("127.0.0.1:0").await?;
        let (addr, heard) = (begins.local_addr()?, Heard::default());
        tokio::spawn(listen_in(begins, end, heard.clone()));
        Ok(Self { addr, heard })
    }

    /// All that has passed, both ways: what is text can be read.
    pub fn heard(&self) -> String {
        String::from_utf8_lossy(&self.heard.lock().expect("nobody panics with it").concat()).into_owned()
    }

    /// Whether these bytes have passed, either way.
    pub fn has(&self, bytes: &[u8]) -> bool {
        let streams = self.heard.lock().expect("nobody panics with it");
        streams.iter().any(|stream| memchr::memmem::find(stream, bytes).is_some())
    }
}

async fn listen_in(begins: TcpListener, end: SocketAddr, heard: Heard) {
    while let Ok((caller, _)) = begins.accept().await {
        let Ok(called) = TcpStream::connect(end).await else { continue };
        // Small pieces would wait for one another, and heartbeats with them.
        if caller.set_nodelay(true).and(called.set_nodelay(true)).is_err() {
            continue;
        }
        let ((from_caller, to_caller), (from_called, to_called)) = (caller.into_split(), called.into_split());
        tokio::spawn(pass_on(from_caller, to_called, heard.clone()));
        tokio::spawn(pass_on(from_called, to_caller, heard.clone()));
    }
}

async fn pass_on(mut from: OwnedReadHalf, mut to: OwnedWriteHalf, heard: Heard) -> io::Result<()> {
    let stream = {
        let mut streams = heard.lock().expect("nobody panics with it");
        streams.push(Vec::new());
        streams.len() - 1
    };
    let mut piece = vec![0; 16 << 10];
    loop {
        let read = from.read(&mut piece).await?;
        if read == 0 {
            return to.shutdown().await;
        }
        heard.lock().expect("nobody panics with it")[stream].extend(&piece[..read]);
        to.write_all(&piece[..read]).await?;
    }
}
