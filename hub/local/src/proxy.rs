//! A TCP proxy that makes a server on this machine look far away. It knows nothing of the protocols that it carries.
//!
//! Data and closes take half a round trip in each direction, and a new connection carries nothing for its first round
//! trip. The proxy listens only while its target does, so dialling a dead target fails with "connection refused".
//!
//! It is faster than a real network in two ways. The local kernel answers `connect`, so both success and refusal are
//! immediate. And there is no loss, jitter or slow start.

use std::{
    io,
    net::SocketAddr,
    num::NonZeroU64,
    thread::{self, JoinHandle},
    time::Duration,
};

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{
        TcpListener, TcpSocket, TcpStream,
        tcp::{ReadHalf, WriteHalf},
    },
    runtime::Builder,
    sync::{Semaphore, mpsc, watch},
    task::{JoinSet, spawn_blocking},
    time::{Instant, MissedTickBehavior, interval, sleep, sleep_until},
};

/// The proxy's port opens and closes at most this long after the target's.
const PROBE_EVERY: Duration = Duration::from_millis(5);
/// The end of a delay that a thread sleeps.
const TIMER_SLACK: Duration = Duration::from_millis(2);

const CHUNK_BYTES_MAX: usize = 64 << 10;
/// Bytes in flight in one direction of a connection. At a round trip of 300 ms, this allows over 100 MB a second.
const WINDOW_BYTES: usize = 16 << 20;
/// Each chunk counts this much more against the window, so that tiny chunks cannot use unbounded memory.
const CHUNK_OVERHEAD_BYTES: usize = 64;

/// The network that a [`DelayProxy`] simulates.
#[derive(Clone, Copy, Debug, Default)]
pub struct LinkProfile {
    /// Round-trip time.
    pub rtt: Duration,
    /// Bandwidth of each direction of each connection; `None`: unlimited.
    pub bytes_per_second: Option<NonZeroU64>,
}

/// A running proxy. Dropping it closes its port and its connections.
pub struct DelayProxy {
    /// Each change ends all connections. Dropping the sender ends the proxy.
    disconnects: Option<watch::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl DelayProxy {
    /// Forwards connections from `listen` to `target`, which must be an address of this machine.
    ///
    /// The proxy has its own thread, so that a busy caller adds no delay. While `listen` is in use, it keeps trying.
    pub fn start(listen: SocketAddr, target: SocketAddr, profile: LinkProfile) -> io::Result<Self> {
        let (disconnects, receiver) = watch::channel(());
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let run = move || runtime.block_on(serve(listen, target, profile, receiver));
        let thread = thread::Builder::new().name("delay-proxy".to_owned()).spawn(run)?;
        Ok(Self { disconnects: Some(disconnects), thread: Some(thread) })
    }

    /// Closes all current connections at once. New ones are still accepted.
    pub fn disconnect_all(&self) {
        if let Some(disconnects) = &self.disconnects {
            disconnects.send_replace(());
        }
    }
}

impl Drop for DelayProxy {
    fn drop(&mut self) {
        self.disconnects = None;
        if let Some(thread) = self.thread.take() {
            // The port is free once the thread has ended. A panic there has been printed already.
            let _ = thread.join();
        }
    }
}

#[expect(clippy::disallowed_methods, reason = "the proxy stands in for the network between real processes")]
async fn serve(
    listen: SocketAddr,
    target: SocketAddr,
    profile: LinkProfile,
    mut disconnects: watch::Receiver<()>,
) {
    let mut listener: Option<TcpListener> = None;
    let mut connections = JoinSet::new();
    let mut probes = interval(PROBE_EVERY);
    probes.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            // A disconnect must not hit a connection that was opened after it.
            biased;
            changed = disconnects.changed() => match changed {
                Ok(()) => connections.abort_all(),
                Err(_) => return,
            },
            _ = probes.tick() => match is_listening(target) {
                Ok(false) => listener = None,
                Ok(true) if listener.is_none() => listener = TcpListener::bind(listen).await.ok(),
                // A probe that fails, for lack of file descriptors say, tells nothing about the target.
                Ok(true) | Err(_) => {}
            },
            Some(_) = connections.join_next() => {}
            // After an error, the next probe wakes the loop to accept again.
            Some(client) = accept(listener.as_ref()) => {
                connections.spawn(relay(client, target, profile));
            }
        }
    }
}

async fn accept(listener: Option<&TcpListener>) -> Option<TcpStream> {
    listener?.accept().await.ok().map(|(client, _)| client)
}

/// Probes with `bind`, because the target would notice a connection, and a frozen target's backlog would fill up.
///
/// With `SO_REUSEADDR`, Linux refuses the bind only if a socket listens there. The probe itself never listens, so it
/// does not get in the way of a target that starts at that moment with the same option, as tokio's listeners do.
fn is_listening(target: SocketAddr) -> io::Result<bool> {
    let socket = if target.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.set_reuseaddr(true)?;
    match socket.bind(target) {
        Ok(()) => Ok(false),
        Err(error) if error.kind() == io::ErrorKind::AddrInUse => Ok(true),
        Err(error) => Err(error),
    }
}

/// Carries one connection until both directions have ended.
async fn relay(mut client: TcpStream, target: SocketAddr, profile: LinkProfile) -> io::Result<()> {
    // The TCP handshake.
    sleep(profile.rtt).await;
    let mut server = TcpStream::connect(target).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let ((from_client, to_client), (from_server, to_server)) = (client.split(), server.split());
    // An error in one direction must not discard what is in flight in the other.
    let (up, down) =
        tokio::join!(forward(from_client, to_server, profile), forward(from_server, to_client, profile));
    up.and(down)
}

/// Carries one direction. Reading goes on while earlier chunks wait, so the delay does not limit throughput.
async fn forward(mut from: ReadHalf<'_>, mut to: WriteHalf<'_>, profile: LinkProfile) -> io::Result<()> {
    let window = Semaphore::new(WINDOW_BYTES);
    let (sender, mut in_flight) = mpsc::unbounded_channel();
    let read = async {
        let (mut buffer, mut total, began) = (vec![0; CHUNK_BYTES_MAX], 0, Instant::now());
        loop {
            // An empty chunk stands for the close. A reset is passed on as a close, too.
            let length = from.read(&mut buffer).await.unwrap_or(0);
            let cost = u32::try_from(length + CHUNK_OVERHEAD_BYTES).expect("a chunk is small");
            let permit = window.acquire_many(cost).await.expect("the window is never closed");
            let chunk = (Instant::now() + profile.rtt / 2, buffer[..length].to_vec(), permit);
            if sender.send(chunk).is_err() || length == 0 {
                return Ok(());
            }
            total += length;
            if let Some(rate) = profile.bytes_per_second {
                sleep_until(began + Duration::from_secs_f64(total as f64 / rate.get() as f64)).await;
            }
        }
    };
    let write = async {
        while let Some((due, bytes, _permit)) = in_flight.recv().await {
            sleep_precisely_until(due).await;
            if bytes.is_empty() {
                break;
            }
            to.write_all(&bytes).await?;
        }
        to.shutdown().await
    };
    tokio::try_join!(read, write).map(drop)
}

/// tokio's timers fire up to two milliseconds late, which would count as the product's latency.
async fn sleep_precisely_until(due: Instant) {
    if let Some(early) = due.checked_sub(TIMER_SLACK).filter(|early| *early > Instant::now()) {
        sleep_until(early).await;
    }
    if due > Instant::now() {
        // It fails only when the runtime ends.
        let _ = spawn_blocking(move || thread::sleep(due.duration_since(Instant::now()))).await;
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::timeout;

    use super::*;
    use crate::ports::{free, loopback};

    const RTT: Duration = Duration::from_millis(200);
    const DELAYED: LinkProfile = LinkProfile { rtt: RTT, bytes_per_second: None };
    const PATIENCE: Duration = Duration::from_secs(20);

    /// A proxy, its address, and its target.
    async fn start(profile: LinkProfile) -> (DelayProxy, SocketAddr, TcpListener) {
        let ports = free(2, &[]).unwrap();
        let (listen, target) = (loopback(ports[0]), loopback(ports[1]));
        let server = TcpListener::bind(target).await.unwrap();
        let proxy = DelayProxy::start(listen, target, profile).unwrap();
        until_listening(listen, true).await;
        (proxy, listen, server)
    }

    async fn until_listening(address: SocketAddr, wanted: bool) {
        let waiting = async {
            while is_listening(address).unwrap() != wanted {
                sleep(PROBE_EVERY).await;
            }
        };
        timeout(PATIENCE, waiting).await.unwrap();
    }

    async fn connect(listen: SocketAddr, server: &TcpListener) -> (TcpStream, TcpStream) {
        (TcpStream::connect(listen).await.unwrap(), server.accept().await.unwrap().0)
    }

    #[tokio::test]
    async fn handshake_data_and_close_are_delayed() {
        let (_proxy, listen, server) = start(DELAYED).await;
        let began = Instant::now();
        let (mut near, mut far) = connect(listen, &server).await;
        near.write_u8(1).await.unwrap();
        assert_eq!(far.read_u8().await.unwrap(), 1);
        assert!(began.elapsed() >= RTT + RTT / 2);

        let began = Instant::now();
        near.shutdown().await.unwrap();
        assert_eq!(far.read(&mut [0]).await.unwrap(), 0);
        assert!(began.elapsed() >= RTT / 2);

        let began = Instant::now();
        far.write_u8(2).await.unwrap();
        assert_eq!(near.read_u8().await.unwrap(), 2, "a half-closed connection carries the answer");
        assert!(began.elapsed() >= RTT / 2);
    }

    #[tokio::test]
    async fn transfer_is_pipelined_and_in_order() {
        let (_proxy, listen, server) = start(DELAYED).await;
        let (mut near, mut far) = connect(listen, &server).await;
        // One chunk at a time, this would take 51 s.
        let sent = (0..=250).collect::<Vec<u8>>().repeat(2 * WINDOW_BYTES / 251);
        let send = async {
            near.write_all(&sent).await?;
            near.shutdown().await
        };
        let mut received = Vec::new();
        let both = async { tokio::try_join!(send, far.read_to_end(&mut received)) };
        timeout(PATIENCE, both).await.unwrap().unwrap();
        assert!(received == sent);
    }

    #[tokio::test]
    async fn sender_blocks_when_receiver_does_not_read() {
        let (_proxy, listen, server) = start(LinkProfile::default()).await;
        let (mut near, _far) = connect(listen, &server).await;
        let (mebibyte, mut sent) = (vec![0; 1 << 20], 0);
        while let Ok(written) = timeout(Duration::from_millis(500), near.write_all(&mebibyte)).await {
            written.unwrap();
            sent += mebibyte.len();
            // The kernel buffers some MiB for each of the four sockets.
            assert!(sent < 8 * WINDOW_BYTES, "the proxy buffers without a limit");
        }
    }

    #[tokio::test]
    async fn connections_are_refused_while_target_is_down() {
        let (_proxy, listen, server) = start(DELAYED).await;
        let target = server.local_addr().unwrap();
        drop((connect(listen, &server).await, server));
        until_listening(listen, false).await;
        let refused = TcpStream::connect(listen).await.unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::ConnectionRefused);

        let server = TcpListener::bind(target).await.unwrap();
        until_listening(listen, true).await;
        let (mut near, mut far) = connect(listen, &server).await;
        near.write_u8(1).await.unwrap();
        assert_eq!(far.read_u8().await.unwrap(), 1);
    }

    #[tokio::test]
    async fn disconnect_ends_old_connections_and_new_ones_keep_the_bandwidth_limit() {
        let slow = LinkProfile { bytes_per_second: NonZeroU64::new(1 << 20), ..LinkProfile::default() };
        let (proxy, listen, server) = start(slow).await;
        let (mut near, mut far) = connect(listen, &server).await;
        proxy.disconnect_all();
        assert!(near.read_u8().await.is_err() && far.read_u8().await.is_err());

        let began = Instant::now();
        let (mut near, mut far) = connect(listen, &server).await;
        tokio::spawn(async move { near.write_all(&vec![0; 1 << 18]).await });
        assert_eq!(far.read_to_end(&mut Vec::new()).await.unwrap(), 1 << 18);
        assert!(began.elapsed() >= Duration::from_millis(250));
    }
}
