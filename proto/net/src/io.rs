//! Sockets, the wall clock and chance.
//!
//! Owns the only place where the real ones are made, so that the simulation can hand in its own and run the code
//! that ships. Never knows what is said over a connection.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    sync::Arc,
    time::{Duration, SystemTime},
};

use futures::future::BoxFuture;
use loop_proto::{overload::Refusals, time::millis};
use parking_lot::Mutex;
use rand::{Rng, SeedableRng, rngs::StdRng};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::{TcpListener, TcpStream},
    time::timeout,
};

use crate::outgoing_proxy::OutgoingProxy;

/// How long a connection may take, with the TLS on it. From a machine that has no power or is out of reach nothing comes back: TCP would
/// wait for two minutes, and TLS for ever. Most callers are less patient.
const CONNECTED_WITHIN: Duration = Duration::from_secs(10);

/// A byte stream to a client, a peer or another hub.
pub trait Connection: AsyncRead + AsyncWrite + Send + Unpin + 'static {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin + 'static> Connection for T {}

/// A connection of whatever kind the outside made.
pub type BoxedConnection = Box<dyn Connection>;

/// A bound listening socket.
pub trait Acceptor: Send + 'static {
    /// The next connection and where it comes from.
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(BoxedConnection, SocketAddr)>>;

    /// The address bound, with the port the system chose if it was asked for port 0.
    fn local_addr(&self) -> io::Result<SocketAddr>;

    /// What comes on its connections before HTTP; `None`: nothing.
    fn handshake(&self) -> Option<Arc<dyn Handshake>> {
        None
    }
}

/// What comes on a connection before HTTP.
pub trait Handshake: Send + Sync {
    /// The connection after it; `None`: it has ended. Takes as long as the other side does.
    fn greet(&self, io: BoxedConnection, from: SocketAddr) -> BoxFuture<'static, Option<Greeted>>;
}

/// A connection on which HTTP begins.
pub struct Greeted {
    /// What is left of it.
    pub io: BoxedConnection,
    /// Nobody between here and the client can read it.
    pub is_secure: bool,
    /// The client has proved to be a hub of this one's group.
    pub is_hub: bool,
}

type Bind = dyn Fn(SocketAddr) -> BoxFuture<'static, io::Result<Box<dyn Acceptor>>> + Send + Sync;
type Dial = dyn Fn(String) -> BoxFuture<'static, io::Result<BoxedConnection>> + Send + Sync;

/// What the outside supplies. Cheap to clone.
#[derive(Clone)]
pub struct Io {
    bind: Arc<Bind>,
    dial: Arc<Dial>,
    wall_clock_ms: Arc<dyn Fn() -> u64 + Send + Sync>,
    rng: Arc<Mutex<StdRng>>,
    refusals: Refusals,
    machine: Option<u64>,
    outgoing_proxy: Option<Arc<OutgoingProxy>>,
}

impl Io {
    /// An outside made of parts; the simulation's way in.
    pub fn new(
        bind: Arc<Bind>,
        dial: Arc<Dial>,
        wall_clock_ms: Arc<dyn Fn() -> u64 + Send + Sync>,
        rng: StdRng,
    ) -> Self {
        Self {
            bind,
            dial,
            wall_clock_ms,
            rng: Arc::new(Mutex::new(rng)),
            refusals: Refusals::default(),
            machine: None,
            outgoing_proxy: None,
        }
    }

    /// The machine's own sockets, clock and entropy.
    #[expect(clippy::disallowed_methods, reason = "this is where the real outside is made")]
    pub fn system() -> Self {
        let bind = |addr| {
            let bound: BoxFuture<'static, io::Result<Box<dyn Acceptor>>> = Box::pin(async move {
                let listener = TcpListener::bind(addr).await?;
                Ok(Box::new(TcpAcceptor(listener)) as Box<dyn Acceptor>)
            });
            bound
        };
        let dial = |authority: String| {
            let dialled: BoxFuture<'static, io::Result<BoxedConnection>> =
                Box::pin(async move { Ok(Box::new(connect(&authority).await?) as BoxedConnection) });
            dialled
        };
        let wall_clock_ms =
            || millis(SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default());
        let rng = StdRng::from_rng(&mut rand::rng());
        let io = Self::new(Arc::new(bind), Arc::new(dial), Arc::new(wall_clock_ms), rng);
        Self { machine: crate::machine::own(), ..io }
    }

    /// The same outside with another way to connect.
    pub fn with_dial(self, dial: Arc<Dial>) -> Self {
        Self { dial, ..self }
    }

    /// Makes connections to other people's web servers try this proxy first.
    #[must_use]
    pub fn with_outgoing_proxy(self, proxy: OutgoingProxy) -> Self {
        Self { outgoing_proxy: Some(Arc::new(proxy)), ..self }
    }

    pub(crate) fn outgoing_proxy(&self) -> Option<&OutgoingProxy> {
        self.outgoing_proxy.as_deref()
    }

    /// Returns the counts of what this machine has refused for lack of resources.
    pub const fn refusals(&self) -> &Refusals {
        &self.refusals
    }

    /// Returns the id that all processes on this machine share, if it is known.
    pub const fn machine(&self) -> Option<u64> {
        self.machine
    }

    /// Binds a listening socket.
    pub async fn bind(&self, addr: SocketAddr) -> io::Result<Box<dyn Acceptor>> {
        (self.bind)(addr).await
    }

    /// Connects to `host:port`, or gives up.
    pub async fn dial(&self, authority: String) -> io::Result<BoxedConnection> {
        let dialled = timeout(CONNECTED_WITHIN, (self.dial)(authority)).await;
        dialled.unwrap_or_else(|_| Err(io::Error::new(io::ErrorKind::TimedOut, "nothing answers there")))
    }

    /// Unix time, milliseconds. May jump; what is written to the log never falls (see `machine`).
    pub fn now_ms(&self) -> u64 {
        (self.wall_clock_ms)()
    }

    /// Sixteen random bytes, for request ids.
    pub fn random_id(&self) -> [u8; 16] {
        let mut id = [0; 16];
        self.fill_random(&mut id);
        id
    }

    /// Fills `bytes` with what nobody can guess: session ids are made of it.
    pub fn fill_random(&self, bytes: &mut [u8]) {
        self.rng.lock().fill_bytes(bytes);
    }

    /// A random number below `bound`, which is not zero.
    pub fn random_below(&self, bound: usize) -> usize {
        usize::try_from(self.rng.lock().next_u64() % bound.max(1) as u64).unwrap_or(0)
    }
}

/// A connection of this machine's own to `host:port`.
pub async fn connect(authority: &str) -> io::Result<TcpStream> {
    let stream = TcpStream::connect(authority).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

/// Returns the address that stands for all of this machine's: those of IPv4, and those of IPv6 if one socket can have both.
pub fn all_addresses() -> IpAddr {
    // Connecting a UDP socket sends nothing. It fails if the socket is for IPv6 only.
    let both = UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0)).and_then(|socket| {
        socket.connect((Ipv4Addr::LOCALHOST.to_ipv6_mapped(), socket.local_addr()?.port()))
    });
    if both.is_ok() { Ipv6Addr::UNSPECIFIED.into() } else { Ipv4Addr::UNSPECIFIED.into() }
}

/// A TCP socket that accepts.
pub struct TcpAcceptor(pub TcpListener);

impl Acceptor for TcpAcceptor {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(BoxedConnection, SocketAddr)>> {
        Box::pin(async move {
            let (stream, from) = self.0.accept().await?;
            // Requests and answers are small and wait for one another: Nagle adds 40 ms to every tenth of them.
            stream.set_nodelay(true)?;
            // A socket for both families reports an IPv4 client with an IPv6 address.
            let from = match from.ip().to_canonical() {
                ip if ip.is_ipv4() => SocketAddr::new(ip, from.port()),
                _ => from,
            };
            Ok((Box::new(stream) as BoxedConnection, from))
        })
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.0.local_addr()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn whoever_says_nothing_is_given_up() {
        let io = Io::system().with_dial(Arc::new(|_: String| {
            let dialled: BoxFuture<'static, io::Result<BoxedConnection>> = Box::pin(std::future::pending());
            dialled
        }));
        let error = io.dial("silent:1".into()).await.err().expect("nobody is there");
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
    }
}
