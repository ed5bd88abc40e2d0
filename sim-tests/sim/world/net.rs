//! The simulated network as hubs, peers and browsers get it: turmoil's sockets, with everything sent going into the
//! trace. A machine may be made to read or send slowly, to lose its connections, or to be refused where others are not.
//!
//! Who connects is told what a real network tells: that nobody listens, by a machine that goes on without the process; and nothing at all
//! where a link is cut or a machine has no power. One on which a hub has stopped by itself says nothing either: turmoil passes it over.

use std::{
    io,
    net::SocketAddr,
    pin::{Pin, pin},
    sync::{
        Arc,
        atomic::{AtomicU32, AtomicU64, AtomicUsize, Ordering},
    },
    task::{Context, Poll, ready},
    time::Duration,
};

use futures::{future::BoxFuture, poll};
use loop_net::io::{Acceptor, BoxedConnection};
use parking_lot::Mutex;
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    time::{Sleep, sleep},
};
use turmoil::net::{TcpListener, TcpStream};

use super::{derive, trace::Trace};

/// Where every hub serves browsers.
pub const HTTP_PORT: u16 = 8080;
/// Where every hub serves hubs and peers.
pub const GRPC_PORT: u16 = 9080;
/// Where every hub serves operators' programs; hubctl asks where hubs and peers do.
pub const OPS_PORT: u16 = 9180;
/// How long anything takes from one machine to the next while nothing is wrong: at least, and at most.
pub const LATENCY_MIN: Duration = Duration::from_millis(1);
/// See [`LATENCY_MIN`].
pub const LATENCY_MAX: Duration = Duration::from_millis(20);

/// How long it is waited before a lost attempt to connect is repeated. TCP waits for a second at first; the shorter, the shorter runs are.
const SENT_AGAIN_AFTER: Duration = Duration::from_millis(200);

/// How long a slow reader waits before it reads on.
const SIP_EVERY: Duration = Duration::from_millis(10);
/// Most that a slow reader reads at once, bytes.
const SIP_MAX: usize = 1024;
/// Most that leaves a machine at once that sends slowly, bytes.
const PACKET_MAX: usize = 1400;

/// What a line with a bandwidth sends without making the sender wait, as a socket's buffer does.
const BUFFERED: Duration = Duration::from_millis(20);

/// The quality of a machine's line while nothing is wrong. The default is perfect.
#[derive(Clone, Copy, Debug, Default)]
pub struct Line {
    /// What all its connections together send; 0: no limit.
    pub bytes_per_s: u32,
    /// How many of a thousand writes are lost. turmoil never resends, so a loss is the pause that TCP would make.
    pub loss_per_mille: u64,
    /// That pause.
    pub resend_after: Duration,
}

/// One host's way to the network. Clones are the same way.
#[derive(Clone)]
pub struct Net {
    /// The host's number, for the trace.
    host: u64,
    trace: Trace,
    state: Arc<State>,
}

#[derive(Default)]
struct State {
    /// Counts the host's connections.
    connections: AtomicU64,
    /// Connections before this one are broken.
    hung_up: AtomicU64,
    /// Bytes each connection reads in 10 ms; 0: as many as there are.
    sip: AtomicUsize,
    /// Bytes that all its connections together send in a second; 0: as many as there are.
    uplink: AtomicU32,
    line: Mutex<Line>,
    /// When all that they have sent has left, in simulated time.
    left_at: Mutex<Duration>,
    /// The host that refuses this one.
    refused_by: Mutex<Option<String>>,
    /// The bytes that are looked for in all that it reads, and whether they have come.
    watched: Mutex<Option<(&'static [u8], bool)>>,
}

impl State {
    /// How long it takes until so many bytes more have left the machine; `None`: no time.
    fn sends(&self, bytes: usize) -> Option<Duration> {
        let uplink = self.uplink.load(Ordering::Relaxed);
        let (rate, buffered) =
            if uplink > 0 { (uplink, Duration::ZERO) } else { (self.line.lock().bytes_per_s, BUFFERED) };
        if rate == 0 {
            return None;
        }
        let now = turmoil::sim_elapsed().unwrap_or_default();
        let mut left_at = self.left_at.lock();
        *left_at = now.max(*left_at) + Duration::from_secs_f64(bytes as f64 / f64::from(rate));
        (*left_at - now).checked_sub(buffered)
    }
}

impl Net {
    /// For the host of this number.
    pub fn new(host: u64, trace: Trace) -> Self {
        Self { host, trace, state: Arc::default() }
    }

    fn wrap(&self, stream: TcpStream) -> Socket {
        let serial = self.state.connections.fetch_add(1, Ordering::Relaxed);
        let (trace, state, label) = (self.trace.clone(), self.state.clone(), self.host << 32 | serial);
        Socket {
            stream,
            trace,
            state,
            serial,
            label,
            pause: None,
            sending: None,
            writes: 0,
            tail: Vec::new(),
        }
    }

    /// Each of its connections reads this many bytes in 10 ms from now on; 0: as many as there are.
    pub fn read_slowly(&self, bytes: usize) {
        self.state.sip.store(bytes.min(SIP_MAX), Ordering::Relaxed);
    }

    /// All its connections together send this many bytes in a second from now on; 0: as many as there are.
    pub fn send_slowly(&self, bytes: u32) {
        self.state.uplink.store(bytes, Ordering::Relaxed);
    }

    /// Its line is like this from now on.
    pub fn set_line(&self, line: Line) {
        *self.state.line.lock() = line;
    }

    /// Breaks the connections it has; noticed at the next thing sent.
    pub fn hang_up(&self) {
        self.state.hung_up.store(self.state.connections.load(Ordering::Relaxed), Ordering::Relaxed);
    }

    /// From now on this host, if any, refuses the connections of this one.
    pub fn refuse(&self, by: Option<String>) {
        *self.state.refused_by.lock() = by;
    }

    /// Looks for these bytes in all that it reads from now on.
    pub fn watch_for(&self, marker: &'static [u8]) {
        *self.state.watched.lock() = Some((marker, false));
    }

    /// Whether they have come.
    pub fn has_read_marker(&self) -> bool {
        self.state.watched.lock().is_some_and(|(_, has_come)| has_come)
    }

    /// Connects to `host:port`. Takes for ever where nothing arrives.
    pub async fn dial(&self, authority: &str) -> io::Result<Socket> {
        let (host, _) = authority.rsplit_once(':').unwrap_or((authority, ""));
        if self.state.refused_by.lock().as_deref() == Some(host) {
            return Err(io::ErrorKind::ConnectionRefused.into());
        }
        let stream = loop {
            let mut connecting = pin!(TcpStream::connect(authority));
            // turmoil says at once that it has dropped what was sent; whoever refuses has to be reached first. Only a link that is cut
            // meanwhile looks like a refusal.
            let at_once = poll!(connecting.as_mut());
            match at_once {
                Poll::Ready(Err(lost)) if lost.kind() == io::ErrorKind::ConnectionRefused => {}
                Poll::Ready(connected) => break connected?,
                Poll::Pending => break connecting.await?,
            }
            sleep(SENT_AGAIN_AFTER).await;
        };
        Ok(self.wrap(stream))
    }

    /// Binds a port of this host.
    pub async fn bind(&self, addr: SocketAddr) -> io::Result<Box<dyn Acceptor>> {
        let listener = TcpListener::bind(addr).await?;
        Ok(Box::new(Listening { listener, net: self.clone() }))
    }
}

struct Listening {
    listener: TcpListener,
    net: Net,
}

impl Acceptor for Listening {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(BoxedConnection, SocketAddr)>> {
        Box::pin(async move {
            let (stream, from) = self.listener.accept().await?;
            Ok((Box::new(self.net.wrap(stream)) as BoxedConnection, from))
        })
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }
}

/// A connected socket.
pub struct Socket {
    stream: TcpStream,
    trace: Trace,
    state: Arc<State>,
    serial: u64,
    label: u64,
    /// Of a slow reader, until it reads on.
    pause: Option<Pin<Box<Sleep>>>,
    /// On a slow line, until what was written has left.
    sending: Option<Pin<Box<Sleep>>>,
    writes: u64,
    /// The last bytes that were read, because a marker may come in two parts.
    tail: Vec<u8>,
}

impl Socket {
    fn note_read(&mut self, bytes: &[u8]) {
        if let Some((marker, has_come)) = &mut *self.state.watched.lock() {
            self.tail.extend(bytes);
            *has_come |= memchr::memmem::find(&self.tail, marker).is_some();
            self.tail.drain(..self.tail.len().saturating_sub(marker.len()));
        }
    }

    fn check(&self) -> io::Result<()> {
        match self.serial < self.state.hung_up.load(Ordering::Relaxed) {
            true => Err(io::ErrorKind::ConnectionReset.into()),
            false => Ok(()),
        }
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.check()?;
        let sip = self.state.sip.load(Ordering::Relaxed);
        if sip == 0 {
            let before = buf.filled().len();
            ready!(Pin::new(&mut self.stream).poll_read(cx, buf))?;
            self.note_read(&buf.filled()[before..]);
            return Poll::Ready(Ok(()));
        }
        if let Some(pause) = &mut self.pause {
            ready!(pause.as_mut().poll(cx));
            self.pause = None;
        }
        let mut bytes = [0; SIP_MAX];
        let mut few = ReadBuf::new(&mut bytes[..sip.min(buf.remaining())]);
        ready!(Pin::new(&mut self.stream).poll_read(cx, &mut few))?;
        self.note_read(few.filled());
        buf.put_slice(few.filled());
        self.pause = Some(Box::pin(sleep(SIP_EVERY)));
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Socket {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.check()?;
        if let Some(sending) = &mut self.sending {
            ready!(sending.as_mut().poll(cx));
            self.sending = None;
        }
        let is_slow = self.state.uplink.load(Ordering::Relaxed) > 0;
        let bytes = if is_slow { &bytes[..bytes.len().min(PACKET_MAX)] } else { bytes };
        let written = Pin::new(&mut self.stream).poll_write(cx, bytes);
        if let Poll::Ready(Ok(count)) = written {
            self.writes += 1;
            let line = *self.state.line.lock();
            let is_next_lost = line.loss_per_mille > 0
                && derive(self.label, "loss", self.writes) % 1000 < line.loss_per_mille;
            let pause = self.state.sends(count).max(is_next_lost.then_some(line.resend_after));
            self.sending = pause.map(|time| Box::pin(sleep(time)));
            self.trace.bytes(self.label, &bytes[..count]);
        }
        written
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use tokio::{io::AsyncWriteExt, time::timeout};

    use super::*;

    /// Reads whatever it is sent.
    async fn listen() -> turmoil::Result {
        let listener = TcpListener::bind("0.0.0.0:80").await?;
        loop {
            let (mut stream, _) = listener.accept().await?;
            tokio::spawn(async move { tokio::io::copy(&mut stream, &mut tokio::io::sink()).await });
        }
    }

    #[test]
    fn all_connections_of_a_machine_share_its_line() {
        let mut sim = turmoil::Builder::new().build();
        sim.host("there", listen);
        sim.client("here", async {
            let net = Net::new(1, Trace::new(false));
            let send = async || net.dial("there:80").await?.write_all(&[0; 10_000]).await;
            send().await?;
            assert!(turmoil::elapsed() < Duration::from_millis(500));
            net.send_slowly(10_000);
            let began = turmoil::elapsed();
            let (one, other) = tokio::join!(send(), send());
            one.and(other)?;
            let took = turmoil::elapsed() - began;
            // The last packet of each is on its way.
            assert!((1700..2500).contains(&took.as_millis()), "{took:?}");
            Ok(())
        });
        sim.run().unwrap();
    }

    #[test]
    fn a_machine_without_the_process_refuses_and_one_that_is_cut_off_or_has_no_power_says_nothing() {
        let mut sim = turmoil::Builder::new().build();
        sim.host("there", std::future::pending::<turmoil::Result>);
        sim.host("off", std::future::pending::<turmoil::Result>);
        sim.client("here", async {
            let net = Net::new(1, Trace::new(false));
            let dial = async |authority: &str| {
                let dialled = timeout(Duration::from_secs(1), net.dial(authority)).await;
                dialled.map(|dialled| dialled.err().map(|error| error.kind())).ok()
            };
            let refused = Some(Some(io::ErrorKind::ConnectionRefused));
            assert_eq!(dial("there:80").await, refused);
            assert_eq!(dial("off:80").await, None);
            turmoil::partition("here", "there");
            assert_eq!(dial("there:80").await, None);
            turmoil::repair("here", "there");
            assert_eq!(dial("there:80").await, refused);
            Ok(())
        });
        sim.crash("off");
        sim.run().unwrap();
    }
}
