//! What a port puts up with: clients that never finish their greeting, that keep their place with nothing but frames, and more of
//! them than there are places.

use std::{
    future::pending,
    io,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use futures::future::BoxFuture;
use http::{Request, Response};
use hyper::body::{Body, Frame, Incoming};
use loop_net::{
    io::{Acceptor, BoxedConnection},
    server::{self, Limits},
    timed_io::Patience,
    tls::{Authority, HubTls, PlainText},
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex},
    sync::mpsc,
    time::{Instant, sleep, timeout},
};
use tokio_util::sync::CancellationToken;

const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
const SETTINGS: [u8; 9] = [0, 0, 0, 4, 0, 0, 0, 0, 0];
const SETTINGS_ACK: [u8; 9] = [0, 0, 0, 4, 1, 0, 0, 0, 0];
const HEADERS: u8 = 1;
const RESET: u8 = 3;
const PING: u8 = 6;
const GO_AWAY: u8 = 7;

/// Connections as the test makes them.
struct Door(mpsc::UnboundedReceiver<(DuplexStream, SocketAddr)>);

impl Acceptor for Door {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(BoxedConnection, SocketAddr)>> {
        Box::pin(async {
            match self.0.recv().await {
                Some((stream, from)) => Ok((Box::new(stream) as BoxedConnection, from)),
                None => pending().await,
            }
        })
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

/// An answer without anything in it.
struct Nothing;

impl Body for Nothing {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(
        self: std::pin::Pin<&mut Self>,
        _: &mut std::task::Context<'_>,
    ) -> std::task::Poll<Option<Result<Frame<Bytes>, io::Error>>> {
        std::task::Poll::Ready(None)
    }
}

fn limits(connections_max: usize) -> Limits {
    Limits {
        port: "test",
        connections_max,
        of_one_address_max: 2,
        proxies: "198.51.100.0/24".parse().unwrap(),
        untaken_bytes_max: usize::MAX,
        patience: Patience {
            first: Duration::from_secs(10),
            idle: Duration::from_secs(75),
            head: Duration::from_secs(10),
            write: Duration::from_secs(20),
        },
        drain: Duration::from_secs(1),
        refusal: b"full",
    }
}

struct Port(mpsc::UnboundedSender<(DuplexStream, SocketAddr)>, CancellationToken);

impl Port {
    /// A gRPC port with so many places, two of them for one address but a proxy's, 198.51.100.…
    fn open(connections_max: usize) -> Self {
        Self::open_on(connections_max, |door| Box::new(door))
    }

    fn open_on(connections_max: usize, socket: impl FnOnce(Door) -> Box<dyn Acceptor>) -> Self {
        let ((tx, rx), down) = (mpsc::unbounded_channel(), CancellationToken::new());
        let answer = |_: Request<Incoming>| async { Response::new(Nothing) };
        tokio::spawn(server::serve(
            vec![socket(Door(rx))],
            server::grpc(8, 65_535),
            limits(connections_max),
            answer,
            down.clone(),
        ));
        Self(tx, down)
    }

    fn connect(&self, from: &str) -> DuplexStream {
        let (client, server) = duplex(4096);
        self.take(server, from);
        client
    }

    /// Takes a connection on which something may have been said before.
    fn take(&self, server: DuplexStream, from: &str) {
        self.0.send((server, format!("{from}:5").parse().unwrap())).unwrap();
    }
}

impl Drop for Port {
    fn drop(&mut self) {
        self.1.cancel();
    }
}

/// Reads until the port hangs up; how long that took.
async fn let_go(client: &mut DuplexStream) -> Duration {
    let since = Instant::now();
    let mut all = Vec::new();
    let _reset =
        timeout(Duration::from_secs(600), client.read_to_end(&mut all)).await.expect("it is held for ever");
    since.elapsed()
}

#[tokio::test(start_paused = true)]
async fn who_never_finishes_the_greeting_is_let_go_and_leaves_the_place_to_others() {
    let port = Port::open(1);
    for greeting in [&PREFACE[..0], &PREFACE[..1], &PREFACE[..23]] {
        let mut client = port.connect("192.0.2.1");
        client.write_all(greeting).await.unwrap();
        let took = let_go(&mut client).await;
        assert!((9..12).contains(&took.as_secs()), "{took:?} after {} bytes", greeting.len());
    }
    let mut honest = port.connect("192.0.2.1");
    for packet in [&PREFACE[..2], &PREFACE[2..20], &PREFACE[20..], &SETTINGS] {
        honest.write_all(packet).await.unwrap();
        sleep(Duration::from_millis(100)).await;
    }
    assert_eq!(next_frame(&mut honest).await.map(|(kind, ..)| kind), Some(4), "settings come back");
}

#[tokio::test(start_paused = true)]
async fn who_never_finishes_a_handshake_is_let_go_and_makes_room_for_others_before() {
    let authority = Authority::of(&"the secret of a group".to_owned().into());
    let tls = HubTls::new(&authority, None, PlainText::OnThisMachine).unwrap();
    let port = Port::open_on(1, |door| tls.on_grpc(Box::new(door)));
    let begin = async || {
        let mut client = port.connect("192.0.2.1");
        client.write_all(&[0x16, 3, 1]).await.unwrap();
        client
    };
    let took = let_go(&mut begin().await).await;
    assert!((9..12).contains(&took.as_secs()), "{took:?}");
    let mut slow = begin().await;
    sleep(Duration::from_millis(10)).await;
    let _next = port.connect("192.0.2.2");
    assert!(let_go(&mut slow).await < Duration::from_secs(1));
}

#[tokio::test(start_paused = true)]
async fn a_frame_now_and_then_keeps_nobody_his_place() {
    let port = Port::open(8);
    let mut client = port.connect("192.0.2.1");
    client.write_all(&[PREFACE, &SETTINGS, &SETTINGS_ACK].concat()).await.unwrap();
    let since = Instant::now();
    let mut next_ping = since + Duration::from_secs(74);
    loop {
        let frame = tokio::select! {
            frame = next_frame(&mut client) => frame,
            () = tokio::time::sleep_until(next_ping) => {
                next_ping += Duration::from_secs(74);
                let _gone = client.write_all(&ping(0, &[7; 8])).await;
                continue;
            }
        };
        match frame {
            // It shows that it is there whenever it is asked.
            Some((PING, 0, body)) => drop(client.write_all(&ping(1, &body)).await),
            None | Some((GO_AWAY, ..)) => break,
            Some(_) => {}
        }
        assert!(since.elapsed() < Duration::from_secs(600), "it is held for ever");
    }
    assert!((74..80).contains(&since.elapsed().as_secs()), "{:?}", since.elapsed());
}

#[tokio::test(start_paused = true)]
async fn one_address_has_its_share_and_the_idle_make_room_for_others() {
    let port = Port::open(3);
    let _two = [port.connect("192.0.2.1"), port.connect("192.0.2.1")];
    let mut third = port.connect("192.0.2.1");
    sleep(Duration::from_millis(10)).await;
    assert!(let_go(&mut third).await < Duration::from_secs(1));
    let _last = port.connect("192.0.2.2");
    let mut honest = port.connect("192.0.2.3");
    honest.write_all(&[PREFACE, &SETTINGS].concat()).await.unwrap();
    assert_eq!(next_frame(&mut honest).await.map(|(kind, ..)| kind), Some(4), "somebody idle has left");
}

#[tokio::test(start_paused = true)]
async fn a_trusted_proxy_has_as_many_connections_as_there_are() {
    let port = Port::open(3);
    let mut visitors = [(); 3].map(|()| port.connect("198.51.100.1"));
    for visitor in &mut visitors {
        visitor.write_all(&[PREFACE, &SETTINGS].concat()).await.unwrap();
        assert_eq!(next_frame(visitor).await.map(|(kind, ..)| kind), Some(4));
    }
}

#[tokio::test(start_paused = true)]
async fn a_hub_that_stood_still_goes_on_with_whoever_has_given_up_on_it_meanwhile() {
    let port = Port::open(1);
    let (mut client, server) = duplex(1 << 16);
    let request = [0x83, 0x86, 0x84, 0x41, 1, b'x'];
    let begun_and_given_up = |call: u32| {
        let stream = (2 * call + 1).to_be_bytes();
        let (begun, given_up) = ([0, 0, 6, HEADERS, 4], [0, 0, 4, RESET, 0]);
        [begun.as_slice(), &stream, &request, &given_up, &stream, &[0, 0, 0, 8]].concat()
    };
    let calls: Vec<u8> = (0..200).flat_map(begun_and_given_up).collect();
    client.write_all(&[PREFACE, &SETTINGS, &calls, &ping(0, &[7; 8])].concat()).await.unwrap();
    port.take(server, "192.0.2.1");
    loop {
        match next_frame(&mut client).await.expect("the connection goes on") {
            (PING, 1, _) => break,
            (GO_AWAY, ..) => panic!("it has to begin anew"),
            _ => {}
        }
    }
}

#[tokio::test]
async fn pipelined_requests_leave_other_tasks_their_turn() {
    const REQUESTS: usize = 200;
    let served = Arc::new(AtomicUsize::new(0));
    let counter = served.clone();
    let answer = move |_: Request<Incoming>| {
        counter.fetch_add(1, Ordering::Relaxed);
        async { Response::new(Nothing) }
    };
    let (tx, rx) = mpsc::unbounded_channel();
    let port = Port(tx, CancellationToken::new());
    let protocol = server::Protocols::default();
    tokio::spawn(server::serve(vec![Box::new(Door(rx))], protocol, limits(1), answer, port.1.clone()));
    let (mut client, server) = duplex(1 << 20);
    client.write_all(&b"GET / HTTP/1.1\r\nHost: x\r\n\r\n".repeat(REQUESTS)).await.unwrap();
    port.take(server, "192.0.2.1");

    let observer = tokio::spawn(async move {
        let (mut seen, mut longest_run) = (0, 0);
        while seen < REQUESTS {
            tokio::task::yield_now().await;
            let now = served.load(Ordering::Relaxed);
            longest_run = longest_run.max(now - seen);
            seen = now;
        }
        longest_run
    });

    // The scheduler may run the connection last in one round and first in the next, with two requests each time.
    let longest_run = observer.await.unwrap();
    assert!(longest_run <= 4, "{longest_run} requests were served while another task waited");
}

fn ping(flags: u8, body: &[u8]) -> Vec<u8> {
    [&[0, 0, 8, PING, flags, 0, 0, 0, 0], body].concat()
}

/// Kind, flags and body of the next frame; `None`: the port has hung up.
async fn next_frame(client: &mut DuplexStream) -> Option<(u8, u8, Vec<u8>)> {
    let mut head = [0; 9];
    client.read_exact(&mut head).await.ok()?;
    let mut body = vec![0; usize::from(head[1]) << 8 | usize::from(head[2])];
    client.read_exact(&mut body).await.ok()?;
    Some((head[3], head[4], body))
}
