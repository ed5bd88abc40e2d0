//! A hub that is a group by itself, as it ships, on real sockets; and volunteers' peers that only say that they are there.

#![allow(missing_docs)]

use std::{
    net::{Ipv4Addr, SocketAddr},
    path::Path,
    sync::{Arc, OnceLock},
    time::Duration,
};

use loop_admin::Admin;
use loop_hub::{
    SECONDS,
    config::{HubConfig, Options},
    environment::Environment,
    run::{self, HubError},
};
use loop_net::io::Io;
use loop_proto::{
    credentials::{with_join_token, with_peer},
    v1::{self, hub_to_peer, peer_service_client::PeerServiceClient, peer_to_hub, rows_request},
};
use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    sync::mpsc,
    task::JoinHandle,
    time::{Instant, sleep, timeout},
};
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::{CancellationToken, DropGuard};
use tonic::{Request, Status, transport::Channel};

pub const TOKEN: &str = "a-token-for-volunteers";
pub const ADMIN_TOKEN: &str = "0123456789-operators";
/// As hubs have it by default.
const HEARTBEAT: Duration = Duration::from_millis(250);
/// More than anything here takes, on a machine that does other things too.
pub const WITHIN: Duration = Duration::from_secs(20);

pub struct LoneHub {
    pub http: SocketAddr,
    pub grpc: SocketAddr,
    pub ops: SocketAddr,
    admin: Admin,
    /// Also stops the hub when a test panics. Otherwise the runtime would wait for the thread of its anchor for ever.
    shutdown: DropGuard,
    life: JoinHandle<Result<(), HubError>>,
}

/// What measures collect: one for the process, as in the program.
pub fn metrics() -> PrometheusHandle {
    static METRICS: OnceLock<PrometheusHandle> = OnceLock::new();
    let install = || PrometheusBuilder::new().set_buckets(&SECONDS).unwrap().install_recorder().unwrap();
    METRICS.get_or_init(install).clone()
}

/// Not one of those that the system gives to outgoing connections, which could take it before the hub does.
pub async fn free_port() -> SocketAddr {
    (Ipv4Addr::LOCALHOST, loop_local::free_ports(1, &[]).unwrap()[0]).into()
}

impl LoneHub {
    /// On the data in `dir`, which is made if there is none. A hub that has ended in this process a moment ago may still
    /// hold on to it.
    pub async fn start(dir: &Path) -> Self {
        Self::start_in(dir, Environment::new(Io::system())).await
    }

    /// The same with what the test supplies.
    pub async fn start_in(dir: &Path, env: Environment) -> Self {
        Self::start_with(Options::default(), dir, env).await
    }

    /// The same with these options beside the usual ones.
    pub async fn start_with(options: Options, dir: &Path, env: Environment) -> Self {
        eventually(|| async {
            let mut hub = Self::begin(options.clone(), dir, env.clone()).await;
            let admin = hub.admin();
            tokio::select! {
                ended = &mut hub.life => Err(format!("{ended:?}")),
                () = answering(&admin) => Ok(hub),
            }
        })
        .await
    }

    async fn begin(options: Options, dir: &Path, env: Environment) -> Self {
        let (http, grpc, ops) = (free_port().await, free_port().await, free_port().await);
        let options = options.or(Options {
            node_id: Some(1),
            data_dir: Some(dir.to_owned()),
            http_listen: Some(http),
            grpc_listen: Some(grpc),
            ops_listen: Some(ops),
            bootstrap: Some(true),
            join_token: Some(TOKEN.into()),
            admin_token: Some(ADMIN_TOKEN.into()),
            // What is to be told after that time is to be told in a test.
            peer_grace_s: Some(1),
            // A volunteer does not connect again, so a stall of the machine must not look like its silence.
            peer_heartbeat_ms: Some(2_000),
            ..Options::default()
        });
        let shutdown = CancellationToken::new();
        let config = HubConfig::try_from(options).unwrap();
        let admin = admin_at(grpc);
        let life = tokio::spawn(run::run(config, env, metrics(), shutdown.clone()));
        Self { http, grpc, ops, admin, shutdown: shutdown.drop_guard(), life }
    }

    pub async fn stop(self) {
        drop(self.shutdown);
        self.life.await.unwrap().unwrap();
    }

    pub fn channel(&self) -> Channel {
        Channel::from_shared(format!("http://{}", self.grpc)).unwrap().connect_lazy()
    }

    pub fn admin(&self) -> Admin {
        self.admin.clone()
    }

    /// Status and body of `GET path`; status 0: no answer.
    pub async fn get(&self, path: &str) -> (u16, String) {
        let got = timeout(WITHIN, get(self.http, path)).await;
        got.ok().and_then(Result::ok).unwrap_or_default()
    }

    /// The same where operators ask.
    pub async fn ask(&self, path: &str) -> (u16, String) {
        let got = timeout(WITHIN, get(self.ops, path)).await;
        got.ok().and_then(Result::ok).unwrap_or_default()
    }

    /// Sends a message to a forum and does not wait for what comes of it.
    pub fn post(&self, forum: &str, number: u32) {
        let (http, path) = (self.http, hello(forum, number));
        tokio::spawn(async move {
            let _ = get(http, &path).await;
        });
    }

    /// Waits until `/readyz` has this status for operators, and returns what it says then.
    pub async fn told(&self, status: u16) -> String {
        eventually(|| async {
            let (got, body) = self.ask("/readyz").await;
            if got == status { Ok(body) } else { Err(format!("{got} {body}")) }
        })
        .await
    }
}

/// What a browser asks for that says hello in a forum.
pub fn hello(forum: &str, number: u32) -> String {
    format!(
        "/index.php?action=ssshout&passcode={forum}&remoteapp=true&ses=session{number:020}&cs=21633478&typing=off\
         &msg_id={number}&message=hello&callback=jQuery1_1"
    )
}

/// Resolves when a hub answers there, which it does once its data is open.
pub async fn listening(grpc: SocketAddr) {
    answering(&admin_at(grpc)).await;
}

/// Returns an operator's client for the hub at this address.
pub fn admin_at(addr: SocketAddr) -> Admin {
    Admin::new(&[addr.to_string()], WITHIN).unwrap().with_token(ADMIN_TOKEN.to_owned().into()).unwrap()
}

async fn answering(admin: &Admin) {
    while admin.status().await.is_err() {
        sleep(Duration::from_millis(20)).await;
    }
}

/// All that is answered to a request, which ends the connection.
pub async fn exchange(addr: SocketAddr, request: &str) -> std::io::Result<String> {
    let mut stream = TcpStream::connect(addr).await?;
    stream.write_all(request.as_bytes()).await?;
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).await?;
    Ok(String::from_utf8_lossy(&answer).into_owned())
}

pub async fn get(addr: SocketAddr, path: &str) -> std::io::Result<(u16, String)> {
    let request = format!("GET {path} HTTP/1.1\r\nHost: {addr}\r\nConnection: close\r\n\r\n");
    let answer = exchange(addr, &request).await?;
    let status = answer.split(' ').nth(1).and_then(|status| status.parse().ok()).unwrap_or(0);
    let body = answer.split_once("\r\n\r\n").map(|(_, body)| body.to_owned()).unwrap_or_default();
    Ok((status, body))
}

/// Asks until it is so; panics with what was last in the way.
pub async fn eventually<T, F>(mut ask: impl FnMut() -> F) -> T
where
    F: Future<Output = Result<T, String>>,
{
    let deadline = Instant::now() + WITHIN;
    loop {
        match ask().await {
            Ok(found) => return found,
            Err(last) => assert!(Instant::now() < deadline, "not within {WITHIN:?}: {last}"),
        }
        sleep(Duration::from_millis(20)).await;
    }
}

/// What a volunteer answers to what a hub asks for.
pub type Answers = Arc<dyn Fn(rows_request::Kind) -> Option<v1::RowsReply> + Send + Sync>;

/// What a volunteer does with the records that it is sent.
pub type OnRecords = Box<dyn Fn(v1::RecordBatch) + Send + Sync>;

/// A peer that is connected and answers nothing but what it was given to answer. Dropped, it is gone.
pub struct Volunteer {
    pub id: u32,
    /// Copies that it was asked for.
    pub exports: mpsc::UnboundedReceiver<v1::ExportRequest>,
    secret: Vec<u8>,
    said: JoinHandle<()>,
    heard: JoinHandle<()>,
}

impl Volunteer {
    pub async fn join(hub: &LoneHub, name: &str) -> Self {
        Self::join_with(hub, name, Arc::new(|_| None)).await
    }

    pub async fn join_with(hub: &LoneHub, name: &str, answers: Answers) -> Self {
        Self::join_as(hub, name, v1::Hello::current(), answers, Box::new(drop)).await
    }

    pub async fn join_as(
        hub: &LoneHub,
        name: &str,
        hello: v1::Hello,
        answers: Answers,
        on_records: OnRecords,
    ) -> Self {
        let secret = vec![name.len() as u8; 32];
        let join = v1::JoinRequest { name: name.into(), secret: secret.clone().into(), ..Default::default() };
        let peer_id = eventually(|| {
            let (mut client, join) = (PeerServiceClient::new(hub.channel()), join.clone());
            async move {
                Ok(client
                    .join(with_join_token(join, TOKEN))
                    .await
                    .map_err(|no| no.to_string())?
                    .into_inner()
                    .peer_id)
            }
        })
        .await;
        Self::connect(hub, (peer_id, secret), hello, answers, on_records).await.unwrap()
    }

    /// Another process of this volunteer, or why the hub does not take it.
    pub async fn again(&self, hub: &LoneHub, run_id: u64) -> Result<Self, Status> {
        let hello = v1::Hello { run_id, ..v1::Hello::current() };
        Self::connect(hub, (self.id, self.secret.clone()), hello, Arc::new(|_| None), Box::new(drop)).await
    }

    async fn connect(
        hub: &LoneHub,
        (peer_id, secret): (u32, Vec<u8>),
        hello: v1::Hello,
        answers: Answers,
        on_records: OnRecords,
    ) -> Result<Self, Status> {
        let (tx, rx) = mpsc::channel(8);
        tx.send(v1::PeerToHub { kind: Some(peer_to_hub::Kind::Hello(hello)) }).await.unwrap();
        // A later version may say what this hub does not know, and stays all the same.
        tx.send(v1::PeerToHub { kind: None }).await.unwrap();
        let mut client = PeerServiceClient::new(hub.channel());
        let mut incoming =
            client.work(with_peer(ReceiverStream::new(rx), peer_id, &secret)).await?.into_inner();
        let replies = tx.clone();
        let (asked_for, exports) = mpsc::unbounded_channel();
        let heard = tokio::spawn(async move {
            while let Ok(Some(v1::HubToPeer { kind })) = incoming.message().await {
                if let Some(hub_to_peer::Kind::Records(batch)) = kind {
                    on_records(batch);
                    continue;
                }
                if let Some(hub_to_peer::Kind::Export(asked)) = kind {
                    // Most tests do not look.
                    let _ = asked_for.send(asked);
                    continue;
                }
                let Some(hub_to_peer::Kind::Rows(v1::RowsRequest { id, kind: Some(kind), .. })) = kind else {
                    continue;
                };
                let Some(reply) = answers(kind) else { continue };
                let kind = Some(peer_to_hub::Kind::Rows(v1::RowsReply { id, ..reply }));
                if replies.send(v1::PeerToHub { kind }).await.is_err() {
                    return;
                }
            }
        });
        let said = tokio::spawn(async move {
            loop {
                let status =
                    v1::PeerToHub { kind: Some(peer_to_hub::Kind::Status(v1::PeerStatus::default())) };
                if tx.send(status).await.is_err() {
                    return;
                }
                sleep(HEARTBEAT).await;
            }
        });
        Ok(Self { id: peer_id, exports, secret, said, heard })
    }

    /// A call of its own beside its stream.
    pub fn calls<T>(&self, message: T) -> Request<T> {
        with_peer(message, self.id, &self.secret)
    }
}

impl Drop for Volunteer {
    fn drop(&mut self) {
        self.said.abort();
        self.heard.abort();
    }
}
