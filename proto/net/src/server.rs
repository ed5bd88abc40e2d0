//! The accept loop of every port of a hub: how many connections, how long each may be silent, and how all of them end.
//!
//! Never knows what is asked and answered.

use std::{
    convert::Infallible,
    error::Error,
    io,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    pin::{Pin, pin},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    task::{Context, Poll, ready},
    time::Duration,
};

use bytes::Bytes;
use futures::future::join_all;
use http::{Request, Response, StatusCode};
use hyper::{
    body::{Body, Frame, Incoming, SizeHint},
    server::conn::{http1, http2},
    service::service_fn,
};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use loop_proto::overload::{Refusals, Resource};
use metrics::{counter, gauge};
use tokio::{
    io::AsyncWriteExt,
    sync::Semaphore,
    time::{sleep, timeout},
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::{
    callers::{ByHub, CameFrom, OverTls},
    channel::FRAME_BYTES,
    io::{Acceptor, BoxedConnection, Greeted, Handshake},
    peekable::Peekable,
    pipelining::Pipelining,
    places::{Place, Places},
    proxies::TrustedProxies,
    pulse::Pulse,
    timed_io::{Activity, InFlight, Patience, TimedIo},
    untaken::Untaken,
};

/// After an accept error, mostly too many open files, looking again at once would only burn the processor.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// Connections of a port that wait for a place, or are being told that there is none; beyond that they are just closed.
pub const TURNS_MAX: usize = 8;

/// How long such a connection may take to hear it.
const REFUSAL_TIME: Duration = Duration::from_secs(1);

/// How long an idle connection that makes room may take to hear it.
const LEAVES_WITHIN: Duration = Duration::from_millis(500);

/// Parts of an answer that goes on are counted from so many bytes on.
const LONG_PART: usize = 64 * 1024;

/// Longest list of headers of a gRPC call, bytes.
const GRPC_HEADERS_MAX: u32 = 16 * 1024;

/// How often a gRPC client must show that it is there, and how long it may take.
const KEEP_ALIVE: Duration = Duration::from_secs(5);

/// Calls on one connection that their caller has given up before anybody looked at them; with more of them it is closed. A hub gives up
/// twenty heartbeats a second while another one stands still, and is to find its connection again after that.
const GIVEN_UP_MAX: usize = 256;
/// The preface of HTTP/2 begins with this method, which no request of HTTP/1 may use.
const HTTP2_METHOD: &[u8] = b"PRI";

/// The settings of both versions of HTTP. A port chooses one by the first bytes of each connection.
///
/// The choice of `hyper_util` would drop a client whose HTTP/2 preface arrives in two packets.
pub struct Protocols {
    /// This serves every connection that does not begin with the preface of HTTP/2.
    pub http1: http1::Builder,
    /// This serves the others.
    pub http2: http2::Builder<TokioExecutor>,
}

impl Default for Protocols {
    fn default() -> Self {
        Self { http1: http1::Builder::new(), http2: http2::Builder::new(TokioExecutor::new()) }
    }
}

/// What a port allows.
#[derive(Clone, Debug)]
pub struct Limits {
    /// Its name in metrics and logs.
    pub port: &'static str,
    /// Most open connections.
    pub connections_max: usize,
    /// Most of them from one address, unless it is a proxy's.
    pub of_one_address_max: usize,
    /// Proxies, which speak for many, as whoever connects from this machine does.
    pub proxies: TrustedProxies,
    /// Most bytes of whole answers that clients have not taken; with more, whoever has most of them is cut off.
    pub untaken_bytes_max: usize,
    /// How long a client may take.
    pub patience: Patience,
    /// How long requests may go on after shutdown began.
    pub drain: Duration,
    /// What is said to whom there is no place for.
    pub refusal: &'static [u8],
}

/// HTTP/2 for gRPC: so many calls at once on a connection, and so many bytes of them on their way that nobody has taken yet.
pub fn grpc(streams_max: u32, window_bytes: u32) -> Protocols {
    let mut http = Protocols::default();
    http.http2
        .timer(TokioTimer::new())
        .max_concurrent_streams(streams_max)
        .max_header_list_size(GRPC_HEADERS_MAX)
        .max_pending_accept_reset_streams(GIVEN_UP_MAX)
        .initial_stream_window_size(window_bytes)
        .initial_connection_window_size(window_bytes)
        .max_frame_size(FRAME_BYTES)
        .keep_alive_interval(KEEP_ALIVE)
        .keep_alive_timeout(KEEP_ALIVE);
    http
}

/// Serves all of `acceptors` alike until `shutdown`, then stops accepting and lets running requests finish within [`Limits::drain`].
pub async fn serve<S, F, B>(
    acceptors: Vec<Box<dyn Acceptor>>,
    http: Protocols,
    limits: Limits,
    service: S,
    shutdown: CancellationToken,
) where
    S: Fn(Request<Incoming>) -> F + Send + Sync + 'static,
    F: Future<Output = Response<B>> + Send + 'static,
    B: Body<Data = Bytes> + Send + Unpin + 'static,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    serve_counting(acceptors, http, limits, service, shutdown, Refusals::default(), Resource::Connections)
        .await;
}

/// The same, and counts in `refusals` whom it turns away for lack of resources. `resource` stands for this port's connections.
pub async fn serve_counting<B, F>(
    acceptors: Vec<Box<dyn Acceptor>>,
    http: Protocols,
    limits: Limits,
    service: impl Fn(Request<Incoming>) -> F + Send + Sync + 'static,
    shutdown: CancellationToken,
    refusals: Refusals,
    resource: Resource,
) where
    F: Future<Output = Response<B>> + Send + 'static,
    B: Body<Data = Bytes> + Send + Unpin + 'static,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    let server = Arc::new(Server {
        places: Places::new(limits.connections_max, limits.of_one_address_max),
        turns: Arc::new(Semaphore::new(TURNS_MAX)),
        untaken: Arc::default(),
        connections: TaskTracker::new(),
        refusals,
        resource,
        http,
        limits,
        service,
        shutdown,
    });
    join_all(acceptors.into_iter().map(|acceptor| server.accept(acceptor))).await;
    server.drain().await;
}

/// Whoever has just connected.
struct Caller {
    io: BoxedConnection,
    from: SocketAddr,
    handshake: Option<Arc<dyn Handshake>>,
}

struct Server<S> {
    places: Arc<Places>,
    turns: Arc<Semaphore>,
    /// Bytes of answers that nobody has taken yet.
    untaken: Arc<AtomicUsize>,
    connections: TaskTracker,
    refusals: Refusals,
    resource: Resource,
    http: Protocols,
    limits: Limits,
    service: S,
    shutdown: CancellationToken,
}

impl<S, F, B> Server<S>
where
    S: Fn(Request<Incoming>) -> F + Send + Sync + 'static,
    F: Future<Output = Response<B>> + Send + 'static,
    B: Body<Data = Bytes> + Send + Unpin + 'static,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    async fn accept(self: &Arc<Self>, mut acceptor: Box<dyn Acceptor>) {
        let handshake = acceptor.handshake();
        loop {
            let accepted = tokio::select! {
                biased;
                () = self.shutdown.cancelled() => break,
                accepted = acceptor.accept() => accepted,
            };
            match accepted {
                Ok((io, from)) => self.admit(Caller { io, from, handshake: handshake.clone() }),
                Err(error) if is_of_one_connection(&error) => {}
                Err(error) => {
                    tracing::warn!(port = self.limits.port, %error, "cannot accept connections");
                    self.refusals.count(Resource::Sockets);
                    tokio::select! {
                        biased;
                        () = self.shutdown.cancelled() => break,
                        () = sleep(ACCEPT_PAUSE) => {}
                    }
                }
            }
        }
    }

    async fn drain(&self) {
        self.connections.close();
        // Each connection gives up by itself within the drain time; the second is for it to notice.
        let all = self.limits.drain + Duration::from_secs(1);
        if timeout(all, self.connections.wait()).await.is_err() {
            let (port, left) = (self.limits.port, self.connections.len());
            tracing::warn!(port, left, "connections did not end in time");
        }
    }

    fn admit(self: &Arc<Self>, caller: Caller) {
        let (server, from) = (self.clone(), self.counts_for(caller.from.ip()));
        if let Some(place) = self.places.take(from) {
            self.connections.spawn(server.connection(caller, place));
            return;
        }
        let Ok(turn) = self.turns.clone().try_acquire_owned() else { return self.found_no_place() };
        self.connections.spawn(async move {
            match server.places.take_from_the_idle(from).await {
                Some(place) => {
                    drop(turn);
                    server.connection(caller, place).await;
                }
                None => {
                    server.found_no_place();
                    // Before a handshake nothing that is said would be understood.
                    let refusal = if caller.handshake.is_none() { server.limits.refusal } else { &[] };
                    refuse(caller.io, refusal).await;
                }
            }
        });
    }

    /// The address from whose share a connection is taken: a proxy's is from nobody's, as one from this machine.
    fn counts_for(&self, from: IpAddr) -> IpAddr {
        if self.limits.proxies.include(from) { Ipv4Addr::LOCALHOST.into() } else { from }
    }

    /// While places are free, the caller's address has only used up its own share, which is no overload.
    fn found_no_place(&self) {
        if self.places.are_all_taken() {
            self.refusals.count(self.resource);
        }
        self.turned_away();
    }

    fn turned_away(&self) {
        counter!("loop_connections_turned_away_total", "port" => self.limits.port).increment(1);
    }

    /// The connection once HTTP can begin. Whoever has come has a place by then, may take as long as for a first byte, and makes
    /// room like everybody who is idle.
    async fn greet(&self, caller: Caller, activity: &Activity) -> Option<Greeted> {
        let Caller { io, from, handshake } = caller;
        let Some(handshake) = handshake else {
            return Some(Greeted { io, is_secure: false, is_hub: false });
        };
        tokio::select! {
            biased;
            () = self.shutdown.cancelled() => None,
            () = activity.is_to_leave() => None,
            greeted = timeout(self.limits.patience.first, handshake.greet(io, from)) => greeted.ok().flatten(),
        }
    }

    /// Waits until the client's first bytes show its version of HTTP. Returns `None` if the connection must end instead.
    async fn speaks_http2(&self, io: &mut Peekable<TimedIo>, activity: &Activity) -> Option<bool> {
        tokio::select! {
            biased;
            is_http2 = io.begins_with(HTTP2_METHOD) => is_http2.ok(),
            () = self.shutdown.cancelled() => None,
            () = activity.is_to_leave() => None,
        }
    }

    async fn connection(self: Arc<Self>, caller: Caller, place: Place) {
        let (activity, from, pulse) = (Arc::new(Activity::default()), caller.from, Pulse::default());
        // Below TLS, which gives nothing on before a whole record has come.
        let caller = Caller { io: pulse.on(caller.io), ..caller };
        self.places.seat(&activity);
        let kept = (place, Open::one_more(self.limits.port));
        let Some(Greeted { io, is_secure, is_hub }) = self.greet(caller, &activity).await else { return };
        let mut io = Peekable::new(TimedIo::new(io, activity.clone(), self.limits.patience, kept));
        let Some(speaks_http2) = self.speaks_http2(&mut io, &activity).await else { return };

        let pipelining = Pipelining::default();
        let service = service_fn(|mut request: Request<Incoming>| {
            request.extensions_mut().insert(CameFrom(from));
            request.extensions_mut().insert(pulse.clone());
            if is_secure {
                request.extensions_mut().insert(OverTls);
            }
            if is_hub {
                request.extensions_mut().insert(ByHub);
            }
            let (activity, request_in_flight) = (activity.clone(), activity.begin());
            let (server, must_yield) = (self.clone(), pipelining.must_yield(request.version()));
            async move {
                if must_yield {
                    tokio::task::yield_now().await;
                }
                let mut answer = (server.service)(request).await;
                if answer.status() == StatusCode::SWITCHING_PROTOCOLS {
                    activity.upgrade(answer.extensions_mut().remove());
                }
                Ok::<_, Infallible>(answer.map(|body| server.hand_over(body, activity, request_in_flight)))
            }
        });

        let io = TokioIo::new(io);
        if speaks_http2 {
            let connection = pin!(self.http.http2.serve_connection(io, service));
            self.drive(connection, http2::Connection::graceful_shutdown, &pipelining, &activity).await;
        } else {
            let connection = pin!(self.http.http1.serve_connection(io, service).with_upgrades());
            self.drive(connection, http1::UpgradeableConnection::graceful_shutdown, &pipelining, &activity)
                .await;
        }
    }

    /// Runs a connection until it ends, the port shuts down, or its place is needed.
    async fn drive<C: Future>(
        &self,
        mut connection: Pin<&mut C>,
        graceful_shutdown: fn(Pin<&mut C>),
        pipelining: &Pipelining,
        activity: &Activity,
    ) {
        // How a connection ended is the client's affair: garbage, resets and time-outs are everyday.
        let within = tokio::select! {
            _ = pipelining.drive(connection.as_mut()) => return,
            () = self.shutdown.cancelled() => self.limits.drain,
            () = activity.is_to_leave() => match activity.is_cut() {
                true => return,
                false => LEAVES_WITHIN,
            },
        };
        graceful_shutdown(connection.as_mut());
        let _ = timeout(within, connection).await;
    }

    /// An answer's body on its way to `client`.
    fn hand_over(&self, body: B, client: Arc<Activity>, request: InFlight) -> Answering<B> {
        let answering = Answering::new(body, request, (client, self.untaken.clone()));
        let is_too_much = self.untaken.load(Ordering::Relaxed) > self.limits.untaken_bytes_max;
        if is_too_much && self.places.cut_the_slowest() {
            self.refusals.count(Resource::Buffers);
            self.turned_away();
        }
        answering
    }
}

async fn refuse(mut io: BoxedConnection, refusal: &[u8]) {
    let _ = timeout(REFUSAL_TIME, async {
        io.write_all(refusal).await?;
        io.shutdown().await
    })
    .await;
}

/// The client went away between its arrival and our taking it.
fn is_of_one_connection(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset, NotConnected};
    matches!(error.kind(), ConnectionAborted | ConnectionRefused | ConnectionReset | NotConnected)
}

/// An open connection, as the gauge counts it.
struct Open(&'static str);

impl Open {
    fn one_more(port: &'static str) -> Self {
        gauge!("loop_connections", "port" => port).increment(1.0);
        Self(port)
    }
}

impl Drop for Open {
    fn drop(&mut self) {
        gauge!("loop_connections", "port" => self.0).decrement(1.0);
    }
}

/// The body of an answer. While it goes on and its end is not known, the client is not the one who is silent.
struct Answering<B> {
    body: B,
    request: Option<InFlight>,
    /// Where what nobody has taken is counted: for its client, and for all.
    counts: (Arc<Activity>, Arc<AtomicUsize>),
    /// What is there of it already, until it is handed on.
    untaken: Option<Untaken>,
}

impl<B: Body> Answering<B> {
    fn new(body: B, request: InFlight, counts: (Arc<Activity>, Arc<AtomicUsize>)) -> Self {
        let hint = body.size_hint();
        let bytes = usize::try_from(hint.lower()).unwrap_or_default();
        let untaken = (bytes > 0).then(|| counted(&counts, bytes));
        let goes_on = untaken.is_none() && hint.upper().is_none();
        Self { body, request: goes_on.then_some(request), counts, untaken }
    }
}

fn counted((client, all): &(Arc<Activity>, Arc<AtomicUsize>), bytes: usize) -> Untaken {
    Untaken::new(client.clone(), all.clone(), bytes)
}

impl<B: Body<Data = Bytes> + Unpin> Body for Answering<B> {
    type Data = Bytes;
    type Error = B::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, B::Error>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(cx));
        if frame.is_none() {
            self.request = None;
        }
        let untaken = self.untaken.take();
        let kept = |data: Bytes| {
            let is_long = data.len() >= LONG_PART;
            match untaken.or_else(|| is_long.then(|| counted(&self.counts, data.len()))) {
                Some(untaken) => untaken.on(data),
                None => data,
            }
        };
        Poll::Ready(frame.map(|frame| frame.map(|frame| frame.map_data(kept))))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use super::*;

    /// Goes on, a long part at a time; for so many bytes, if that is known.
    struct Parts(Option<u64>);

    impl Body for Parts {
        type Data = Bytes;
        type Error = Infallible;

        fn poll_frame(
            self: Pin<&mut Self>,
            _: &mut Context<'_>,
        ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
            Poll::Ready(Some(Ok(Frame::data(vec![0_u8; LONG_PART].into()))))
        }

        fn size_hint(&self) -> SizeHint {
            let mut hint = SizeHint::new();
            if let Some(most) = self.0 {
                hint.set_upper(most);
            }
            hint
        }
    }

    #[test]
    fn whoever_does_not_take_an_answer_that_has_an_end_is_the_one_who_is_silent() {
        let client = Arc::new(Activity::default());
        let answers = |most| Answering::new(Parts(most), client.begin(), (client.clone(), Arc::default()));
        let _file = answers(Some(1 << 30));
        assert!(client.is_idle());
        let _events = answers(None);
        assert!(!client.is_idle());
    }

    #[test]
    fn each_part_of_an_answer_that_goes_on_counts_until_it_is_taken() {
        let (client, all) = (Arc::new(Activity::default()), Arc::new(AtomicUsize::new(0)));
        let mut answering = Answering::new(Parts(None), client.begin(), (client.clone(), all.clone()));
        let mut part = || match Pin::new(&mut answering).poll_frame(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(Some(Ok(frame))) => frame.into_data().unwrap(),
            _ => panic!("it goes on"),
        };
        let (one, other) = (part(), part());
        assert_eq!(all.load(Ordering::Relaxed), 2 * LONG_PART);
        drop(one);
        assert_eq!(client.untaken().load(Ordering::Relaxed), LONG_PART);
        drop(other);
        assert_eq!(all.load(Ordering::Relaxed), 0);
    }
}
