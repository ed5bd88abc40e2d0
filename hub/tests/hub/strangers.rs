//! Whoever has shown nothing takes no memory of a hub, and none of the places of others.

use std::{
    convert::Infallible,
    iter::repeat_n,
    net::SocketAddr,
    process::Stdio,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use futures::{
    StreamExt,
    future::join_all,
    stream::{self, FuturesUnordered},
};
use http::{Request, Version};
use http_body_util::StreamBody;
use hyper::body::Frame;
use hyper_util::rt::{TokioExecutor, TokioIo};
use loop_net::{
    join_code::{JoinCode, SECRET_BYTES},
    tls::GroupKey,
};
use loop_proto::{
    content::HASH_BYTES,
    credentials::{VERSION, with_join_token, with_peer},
    hello::TOO_OLD,
    v1::{self, peer_service_client::PeerServiceClient, peer_to_hub},
};
use tokio::{net::TcpStream, process::Command, time::timeout};
use tonic::Code;
use tonic_health::pb::{HealthCheckRequest, health_client::HealthClient};

use crate::lone_hub::{LoneHub, TOKEN, Volunteer, eventually, free_port, get};

const SOON: Duration = Duration::from_secs(20);
const MESSAGE: usize = 15 << 20;
const PIECE: usize = 16 << 10;

/// The beginning of a message of 15 MiB, of which the last byte never comes; `sent` counts what is taken.
fn half_a_message(
    sent: Arc<AtomicUsize>,
) -> StreamBody<impl futures::Stream<Item = Result<Frame<Bytes>, Infallible>>> {
    let head = [&[0][..], &u32::try_from(MESSAGE).unwrap().to_be_bytes()].concat();
    let pieces = repeat_n(Bytes::from_static(&[0; PIECE]), MESSAGE / PIECE - 1);
    let all = stream::iter([Bytes::from(head)].into_iter().chain(pieces)).inspect(move |piece| {
        sent.fetch_add(piece.len(), Ordering::Relaxed);
    });
    StreamBody::new(all.chain(stream::pending()).map(|piece| Ok(Frame::data(piece))))
}

#[tokio::test(flavor = "multi_thread")]
async fn large_messages_of_a_stranger_are_refused_before_they_are_read() {
    let folder = tempfile::tempdir().unwrap();
    let hub = LoneHub::start(folder.path()).await;
    let stream = TcpStream::connect(hub.grpc).await.unwrap();
    let (client, connection) =
        hyper::client::conn::http2::handshake(TokioExecutor::new(), TokioIo::new(stream)).await.unwrap();
    tokio::spawn(connection);
    let sent = Arc::new(AtomicUsize::new(0));
    let methods = ["Join", "Work", "FetchTasks", "FetchCheckpoint", "GiveCheckpoint", "Join"];
    let calls = (0..24).map(|at| {
        let request =
            Request::post(format!("http://{}/loop.p2p.v1.PeerService/{}", hub.grpc, methods[at % 6]))
                .version(Version::HTTP_2)
                .header("content-type", "application/grpc")
                .header("te", "trailers");
        let (mut client, body) = (client.clone(), half_a_message(sent.clone()));
        async move {
            let answer = timeout(SOON, client.send_request(request.body(body).unwrap())).await;
            let answer = answer.expect("answered although more is to come").unwrap();
            let code = Code::from_bytes(answer.headers()["grpc-status"].as_bytes());
            assert!(matches!(code, Code::Unauthenticated | Code::PermissionDenied), "{code:?}");
        }
    });
    join_all(calls).await;
    let sent = sent.load(Ordering::Relaxed);
    assert!(sent < 4 << 20, "{sent} bytes were taken");
    hub.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn who_shows_a_token_or_a_secret_is_who_it_says_and_has_so_many_calls() {
    let folder = tempfile::tempdir().unwrap();
    let hub = LoneHub::start(folder.path()).await;
    let attic = Volunteer::join(&hub, "attic").await;
    hub.told(200).await;
    let mut client = PeerServiceClient::new(hub.channel());
    let join = |name: String, token| {
        with_join_token(v1::JoinRequest { name, secret: vec![9; 32].into(), ..Default::default() }, token)
    };
    let refused = client.join(join("shed".into(), "a-token-for-volunteert")).await.unwrap_err();
    assert_eq!(refused.code(), Code::PermissionDenied, "{refused}");
    let code = JoinCode::new([7; SECRET_BYTES], GroupKey::of(b"another group's")).token();
    let refused = client.join(join("shed".into(), &code)).await.unwrap_err();
    assert!(
        refused.code() == Code::NotFound && refused.message().contains("this join code is unknown"),
        "{refused}"
    );
    let refused = client.join(join("x".repeat(1 << 20), TOKEN)).await.unwrap_err();
    assert_eq!(refused.code(), Code::InvalidArgument, "{refused}");
    // So `loop-peer doctor` asks whether a token is taken: without a secret nobody joins.
    let mut asks = with_join_token(v1::JoinRequest::default(), TOKEN);
    asks.metadata_mut().insert(VERSION, "0.0".parse().unwrap());
    let told = client.join(asks).await.unwrap_err();
    let (version, time) = (told.metadata().get(VERSION), told.metadata().get("date"));
    assert!(told.code() == Code::InvalidArgument && version.is_some() && time.is_some(), "{told:?}");

    let poll = || v1::FetchTasksRequest { after: 1 << 40, wait_ms: 30_000 };
    for (id, secret) in [(attic.id + 1, [5; 32]), (attic.id, [6; 32])] {
        let refused = client.fetch_tasks(with_peer(poll(), id, &secret)).await.unwrap_err();
        assert_eq!(refused.code(), Code::Unauthenticated, "{refused}");
    }
    // Its work stream is one of the sixteen.
    let polls = (0..20).map(|_| {
        let mut client = client.clone();
        async move { client.fetch_tasks(with_peer(poll(), attic.id, &[5; 32])).await }
    });
    // Polls that are taken keep their places until they are dropped, so only refusals come back.
    let mut polls: FuturesUnordered<_> = polls.collect();
    for _ in 0..5 {
        let refused = polls.next().await.unwrap().unwrap_err();
        assert_eq!(refused.code(), Code::ResourceExhausted, "{refused}");
    }
    let sixth = timeout(Duration::from_millis(300), polls.next()).await;
    assert!(sixth.is_err(), "{sixth:?}");
    drop(polls);
    hub.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_of_release_0_4_0_is_told_to_upgrade_and_is_served_once_it_has() {
    let folder = tempfile::tempdir().unwrap();
    let hub = LoneHub::start(folder.path()).await;
    let mut client = PeerServiceClient::new(hub.channel());
    let secret = [5; 32];
    let join = v1::JoinRequest { name: "attic".into(), secret: secret.to_vec().into(), ..Default::default() };
    let peer_id = eventually(|| {
        let mut client = client.clone();
        let request = with_join_token(join.clone(), TOKEN);
        async move {
            client.join(request).await.map(|reply| reply.into_inner().peer_id).map_err(|no| no.to_string())
        }
    })
    .await;
    let greeting = |hello| {
        let hello = v1::PeerToHub { kind: Some(peer_to_hub::Kind::Hello(hello)) };
        with_peer(stream::iter([hello]).chain(stream::pending()), peer_id, &secret)
    };
    let is_reported = async || {
        let notes = hub.admin().status().await.unwrap().health.unwrap().notes;
        notes.iter().any(|note| note.contains("attic") && note.contains(TOO_OLD))
    };

    let old = v1::Hello { version: "0.4.0".into(), ..v1::Hello::current() };
    let refusal = client.work(greeting(old)).await.unwrap_err();
    assert_eq!((refusal.code(), refusal.message()), (Code::FailedPrecondition, TOO_OLD));
    assert!(is_reported().await);

    let mut heard = client.work(greeting(v1::Hello::current())).await.unwrap().into_inner();
    let first = heard.message().await.unwrap().unwrap().kind;
    assert!(matches!(first, Some(v1::hub_to_peer::Kind::Welcome(_))), "{first:?}");
    assert!(!is_reported().await);
    drop(heard);
    hub.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_that_goes_by_another_name_and_network_since_is_known_by_them() {
    let folder = tempfile::tempdir().unwrap();
    let hub = LoneHub::start(folder.path()).await;
    let attic = Volunteer::join(&hub, "attic").await;
    let hello = v1::Hello { name: "cellar".into(), network: "home".into(), ..v1::Hello::current() };
    let hello = v1::PeerToHub { kind: Some(v1::peer_to_hub::Kind::Hello(hello)) };
    let says = stream::iter([hello]).chain(stream::pending());
    let _stays =
        PeerServiceClient::new(hub.channel()).work(with_peer(says, attic.id, &[5; 32])).await.unwrap();
    eventually(|| async {
        let peers = hub.admin().peers().await.map_err(|error| error.to_string())?;
        let known: Vec<_> = peers.iter().map(|peer| (peer.name.as_str(), peer.network.as_str())).collect();
        if known == [("cellar", "home")] { Ok(()) } else { Err(format!("{known:?}")) }
    })
    .await;
    hub.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn of_two_machines_with_one_folder_the_one_that_is_there_stays_until_it_is_gone() {
    let folder = tempfile::tempdir().unwrap();
    let hub = LoneHub::start(folder.path()).await;
    let attic = Volunteer::join(&hub, "attic").await;
    // So `loop-peer doctor` asks whether long calls get through: it is answered while more may come, and taken for no second machine.
    let status = v1::PeerToHub { kind: Some(v1::peer_to_hub::Kind::Status(v1::PeerStatus::default())) };
    let asks = stream::iter([status]).chain(stream::pending());
    let refused =
        PeerServiceClient::new(hub.channel()).work(with_peer(asks, attic.id, &[5; 32])).await.unwrap_err();
    assert_eq!(refused.code(), Code::InvalidArgument, "{refused}");
    assert!(!hub.admin().peers().await.unwrap()[0].copied);
    let first = attic.again(&hub, 1).await.expect("the one before did not say which process it is");
    let refused = attic.again(&hub, 2).await.err().expect("there are two of it");
    assert_eq!(refused.code(), Code::AlreadyExists, "{refused}");
    assert!(refused.message().contains("`loop-peer reset-identity`"), "{refused}");
    assert!(hub.admin().peers().await.unwrap()[0].copied);
    let again = attic.again(&hub, 1).await.expect("its connection was broken, and it is the same process");
    drop((first, again));
    attic.again(&hub, 2).await.expect("the first machine is gone");
    hub.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nobody_keeps_a_connection_busy_with_a_question_that_never_ends() {
    let folder = tempfile::tempdir().unwrap();
    let hub = LoneHub::start(folder.path()).await;
    let watched = HealthClient::new(hub.channel()).watch(HealthCheckRequest::default()).await;
    assert_eq!(watched.unwrap_err().code(), Code::Unimplemented);
    let request = Request::post(format!("http://{}/loop.p2p.v1.PeerService/Join", hub.grpc))
        .version(Version::HTTP_2)
        .header("content-type", "application/grpc")
        .header("te", "trailers");
    let request = with_join_token((), TOKEN)
        .into_parts()
        .0
        .into_headers()
        .iter()
        .fold(request, |request, (name, value)| request.header(name, value));
    let stream = TcpStream::connect(hub.grpc).await.unwrap();
    let (mut client, connection) =
        hyper::client::conn::http2::handshake(TokioExecutor::new(), TokioIo::new(stream)).await.unwrap();
    tokio::spawn(connection);
    let never = StreamBody::new(stream::pending::<Result<Frame<Bytes>, Infallible>>());
    let answer = timeout(SOON, client.send_request(request.body(never).unwrap())).await;
    let answer = answer.expect("answered although nothing was asked").unwrap();
    let code = Code::from_bytes(answer.headers()["grpc-status"].as_bytes());
    assert_eq!(code, Code::DeadlineExceeded);
    hub.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_that_reports_digests_without_end_is_held_back() {
    let folder = tempfile::tempdir().unwrap();
    let hub = LoneHub::start(folder.path()).await;
    let attic = Volunteer::join(&hub, "attic").await;
    let says = |kind| v1::PeerToHub { kind: Some(kind) };
    let hello = says(peer_to_hub::Kind::Hello(v1::Hello::current()));
    let digest = vec![0; HASH_BYTES].into();
    let report = v1::AuditReport { forum_id: 1, record_id: 1, digest, ..Default::default() };
    let reports = stream::iter(repeat_n(says(peer_to_hub::Kind::Audit(report)), 10_000));
    let says = stream::iter([hello]).chain(reports).chain(stream::pending());
    let _stays =
        PeerServiceClient::new(hub.channel()).work(with_peer(says, attic.id, &[5; 32])).await.unwrap();
    eventually(|| async {
        let held = hub.admin().held_back(10).await.map_err(|error| error.to_string())?;
        let is_held = held.peers.iter().any(|peer| peer.peer_id == attic.id && peer.refused > 0);
        if is_held { Ok(()) } else { Err(format!("{held:?}")) }
    })
    .await;
    hub.stop().await;
}

async fn connect_all(addr: SocketAddr, count: usize) -> Vec<TcpStream> {
    let mut open = Vec::with_capacity(count);
    for _ in 0..count {
        open.push(TcpStream::connect(addr).await.unwrap());
    }
    open
}

#[tokio::test(flavor = "multi_thread")]
async fn three_hundred_idle_connections_deafen_no_port_of_a_hub_that_may_open_256_files() {
    let folder = tempfile::tempdir().unwrap();
    let [http, grpc, ops] = [free_port().await, free_port().await, free_port().await];
    let mut hub = Command::new("sh")
        .args(["-c", "ulimit -n 256 && exec \"$0\" \"$@\"", env!("CARGO_BIN_EXE_loop-hub")])
        .args(["--node-id", "1", "--bootstrap", "--join-token", TOKEN, "--data-dir"])
        .arg(folder.path().join("data"))
        .args(["--http-listen", &http.to_string(), "--grpc-listen", &grpc.to_string()])
        .args(["--ops-listen", &ops.to_string()])
        .stdin(Stdio::null())
        .stderr(std::fs::File::create(folder.path().join("log")).unwrap())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let alive = async |addr| {
        let got = timeout(SOON, get(addr, "/healthz")).await.map_err(|_| "silent".to_owned())?;
        got.map_err(|error| error.to_string())
            .and_then(|(code, _)| if code == 200 { Ok(()) } else { Err(code.to_string()) })
    };
    eventually(|| alive(http)).await;
    let idle = [connect_all(http, 300).await, connect_all(grpc, 300).await];
    for addr in [http, ops] {
        eventually(|| alive(addr)).await;
    }
    let join = v1::JoinRequest { name: "attic".into(), secret: vec![5; 32].into(), ..Default::default() };
    eventually(|| async {
        let channel =
            tonic::transport::Endpoint::from_shared(format!("http://{grpc}")).unwrap().connect().await;
        let mut client = PeerServiceClient::new(channel.map_err(|error| format!("{error:?}"))?);
        client.join(with_join_token(join.clone(), TOKEN)).await.map(drop).map_err(|no| no.to_string())
    })
    .await;
    drop(idle);
    assert!(hub.try_wait().unwrap().is_none(), "it lives");
    let log = std::fs::read_to_string(folder.path().join("log")).unwrap();
    assert!(!log.contains("cannot accept") && !log.contains("Too many open files"), "{log}");
}
