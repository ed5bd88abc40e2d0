//! Where the clock, chance and sockets come in.

use std::{
    io,
    net::SocketAddr,
    time::{SystemTime, UNIX_EPOCH},
};

use rand::Rng;
use tokio::net::TcpListener;

/// Milliseconds since 1970.
#[expect(clippy::disallowed_methods, reason = "here the real clock comes in")]
pub fn now_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

/// Bytes nobody can guess.
#[expect(clippy::disallowed_methods, reason = "here real chance comes in")]
pub fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    rand::rng().fill_bytes(&mut bytes);
    bytes
}

/// Listens.
#[expect(clippy::disallowed_methods, reason = "here real sockets come in")]
pub async fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    TcpListener::bind(address).await
}
