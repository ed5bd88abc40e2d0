//! A server on a real socket with a scripted cluster behind it, and a client that shows every byte.

#![allow(missing_docs)]

use std::{
    collections::BTreeMap,
    io,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use futures::{
    future::{BoxFuture, ready},
    stream::{self, StreamExt},
};
use loop_atomjump::{Answer, options};
use loop_hub_edge::{
    Environment, HttpConfig, Mounts,
    gateway::{
        self, AccountAction, AccountReply, AccountRequest, Asker, Attachment, CallError, Change, Downloaded,
        Files, FollowedLink, Forums, Gateway, Hosting, Identified, Invitation, InvitationCode, LinkOutcome,
        MessageError, Published, Query, Read, Reply, ScriptOutput, Sent, SiteCall, SiteError, SiteQuery,
        UploadError, write::Write,
    },
    serve,
};
use loop_net::io::{Acceptor, BoxedConnection, TcpAcceptor};
use loop_proto::{
    bots::BotToken,
    content::{ContentHash, type_of},
    exposure::Exposure,
    php_params::Params,
    session::IdempotencyKey,
    uploads::UploadName,
    v1::{self, Endpoint},
};
use parking_lot::Mutex;
use sha2::{Digest, Sha256};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex},
    net::{TcpListener, TcpStream},
    sync::mpsc,
    task::JoinHandle,
    time::timeout,
};
use tokio_util::sync::CancellationToken;

/// What a test's cluster was asked.
#[derive(Clone)]
pub struct Asked {
    pub request: v1::ClientRequest,
    pub asker: Asker,
    pub params: Params,
    pub write: Option<Arc<Write>>,
    pub within: Duration,
}

impl Asked {
    pub fn endpoint(&self) -> Endpoint {
        self.request.endpoint()
    }

    fn of(asker: Asker, script: gateway::Script, within: Duration) -> Self {
        let gateway::Script { endpoint, params, query, form } = script;
        let request = v1::ClientRequest { query, form, ..asker.client.request(endpoint) };
        Self { request, asker, params, write: None, within }
    }
}

/// What a test's cluster tells.
pub type Told = Answer;

type Script = dyn Fn(&Asked) -> Result<Told, CallError> + Send + Sync;

/// A published file, and what comes of asking peers for it.
#[derive(Clone)]
pub struct Held {
    pub file: Published,
    pub bytes: Result<Bytes, CallError>,
}

/// A cluster that answers by script, after a delay.
pub struct Scripted {
    script: Box<Script>,
    pub delay: Mutex<Duration>,
    pub ready: std::sync::atomic::AtomicBool,
    pub peers: std::sync::atomic::AtomicBool,
    pub asked: Mutex<Vec<Asked>>,
    pub files: Mutex<BTreeMap<String, Held>>,
    /// Whether this hub has not heard of any of them.
    pub behind: std::sync::atomic::AtomicBool,
    pub is_recovered: std::sync::atomic::AtomicBool,
    /// How often a file has counted as read.
    pub file_reads: AtomicU64,
    /// Paths of files that peers were asked for.
    pub fetched: Mutex<Vec<String>>,
    /// Pictures that were sent, each with its session.
    pub uploads: Mutex<Vec<(String, Bytes)>>,
    /// The keys under which sessions go on.
    pub next: Mutex<Vec<String>>,
}

impl Scripted {
    async fn serve(&self, asked: Asked) -> Result<Told, CallError> {
        self.asked.lock().push(asked.clone());
        let delay = *self.delay.lock();
        tokio::time::sleep(delay).await;
        (self.script)(&asked)
    }
}

/// A download with this body is streamed, and then fails.
pub const BREAKS_OFF: &[u8] = b"the first part";

fn downloaded(answer: Answer) -> Downloaded {
    if answer.body != BREAKS_OFF {
        return Downloaded::Whole(answer);
    }
    let failure = async {
        tokio::time::sleep(Duration::from_millis(100)).await;
        Err(CallError::NoPeer)
    };
    let parts = stream::iter([Ok(Bytes::from(answer.body))]).chain(stream::once(failure)).boxed();
    Downloaded::Streamed { content_type: answer.content_type, parts }
}

impl Forums for Scripted {
    fn read(&self, read: Read, within: Duration) -> BoxFuture<'_, Result<Reply, MessageError>> {
        Box::pin(async move {
            let Query::Script(script, output) = read.query else { return Err(CallError::NoPeer.into()) };
            let told = self.serve(Asked::of(read.asker, script, within)).await?;
            Ok(match output {
                ScriptOutput::Rendered | ScriptOutput::Search => Reply::Answer(told),
                ScriptOutput::Download => Reply::Downloaded(downloaded(told)),
                ScriptOutput::Changes(through) => {
                    let first = Change::List { through: through.unwrap_or(0) + 1, json: told.body.into() };
                    Reply::Changes(stream::iter([first]).chain(stream::pending()).boxed())
                }
                ScriptOutput::Plugin(path) => {
                    self.fetched.lock().push(path);
                    Reply::Bytes(told.body.into())
                }
            })
        })
    }

    fn write_and_show(
        &self,
        write: Write,
        script: gateway::Script,
        within: Duration,
    ) -> BoxFuture<'_, Result<Answer, CallError>> {
        let asker = Asker { client: write.client.clone(), forum: Some(write.forum.clone()) };
        Box::pin(self.serve(Asked { write: Some(Arc::new(write)), ..Asked::of(asker, script, within) }))
    }

    fn account(&self, request: AccountRequest, _: Duration) -> BoxFuture<'_, Identified> {
        // Whoever gives a password is logged in.
        let goes_on_as_next = matches!(&request.action, AccountAction::Options(options::Asked::Options(form), _) if !form.password.is_empty());
        if goes_on_as_next {
            self.next.lock().push(request.next_session_id);
        }
        let reply = Ok(AccountReply::Outcome(options::Outcome::NewUser(None)));
        Box::pin(ready(Identified { reply, goes_on_as_next }))
    }

    fn write(&self, _: Write, _: Duration) -> BoxFuture<'_, Result<Sent, MessageError>> {
        Box::pin(ready(Err(CallError::NoPeer.into())))
    }

    fn site(&self, _: SiteCall, _: SiteQuery, _: Duration) -> BoxFuture<'_, Result<Reply, SiteError>> {
        Box::pin(ready(Err(CallError::NoPeer.into())))
    }

    fn follow_link(&self, _: FollowedLink, _: Duration) -> BoxFuture<'_, Result<LinkOutcome, CallError>> {
        Box::pin(ready(Ok(LinkOutcome::Void)))
    }

    fn authenticate(
        &self,
        _: BotToken,
        _: Duration,
    ) -> BoxFuture<'_, Result<Option<v1::BotRight>, CallError>> {
        Box::pin(ready(Ok(None)))
    }

    fn appearance(&self, _: &[u8], _: bool) -> Option<v1::Appearance> {
        None
    }
}

impl Files for Scripted {
    fn is_restricted(&self, _: UploadName) -> bool {
        false
    }

    fn is_private(&self, _: UploadName) -> bool {
        false
    }

    fn has_image(&self, path: &str) -> bool {
        self.files.lock().contains_key(path)
    }

    fn published(&self, path: &str) -> Option<Published> {
        self.file_reads.fetch_add(1, Ordering::Relaxed);
        let is_behind = self.behind.load(Ordering::Relaxed);
        self.files.lock().get(path).filter(|_| !is_behind).map(|held| held.file.clone())
    }

    fn uploaded<'a>(
        &'a self,
        path: &'a str,
        _: Duration,
    ) -> BoxFuture<'a, Result<Option<Published>, CallError>> {
        let held = self.files.lock().get(path).cloned();
        Box::pin(async move { held.map(|held| held.bytes.map(|_| held.file)).transpose() })
    }

    fn upload<'a>(
        &'a self,
        session: &'a str,
        sent: Attachment,
        _: Option<IdempotencyKey>,
        _: Duration,
    ) -> BoxFuture<'a, Result<String, UploadError>> {
        let (Attachment::Picture(sent) | Attachment::Document { file: sent, .. }) = sent;
        let is_picture = sent.starts_with(b"JPEG");
        self.uploads.lock().push((session.to_owned(), sent));
        let delay = *self.delay.lock();
        Box::pin(async move {
            tokio::time::sleep(delay).await;
            if is_picture {
                Ok("/images/im/upl414-7.jpg".into())
            } else {
                Err(UploadError::refused("no <i>"))
            }
        })
    }

    fn content<'a>(&'a self, file: &'a Published, _: Duration) -> BoxFuture<'a, Result<Bytes, CallError>> {
        self.fetched.lock().push(file.path.clone());
        let held = self.files.lock().get(&file.path).cloned().expect("a file that is published");
        let delay = *self.delay.lock();
        Box::pin(async move {
            tokio::time::sleep(delay).await;
            held.bytes
        })
    }
}

impl Gateway for Scripted {
    fn is_recovered(&self) -> bool {
        self.is_recovered.load(Ordering::Relaxed)
    }

    fn awaits_restore(&self) -> bool {
        false
    }

    fn hosting(&self, _: bool) -> Hosting {
        Hosting { has_sites: false, is_sites_only: false }
    }

    fn exposure(&self) -> Exposure {
        Exposure::UNKNOWN
    }

    fn framing_origins(&self, _: &[u8]) -> Vec<String> {
        Vec::new()
    }

    fn link_back(&self, _: &str) -> Option<String> {
        None
    }

    fn invitation(&self, _: InvitationCode, _: Duration) -> BoxFuture<'_, Result<Invitation, CallError>> {
        Box::pin(ready(Ok(Invitation::default())))
    }

    fn diagnose(&self) -> (v1::HealthReport, v1::Diagnosis) {
        (self.health(), v1::Diagnosis::default())
    }

    fn health(&self) -> v1::HealthReport {
        let (ready, peers) = (self.ready.load(Ordering::Relaxed), self.peers.load(Ordering::Relaxed));
        let problems = [(!ready, "no majority"), (!peers, "no peer")];
        let problems = problems.iter().filter(|(is, _)| *is).map(|(_, why)| (*why).to_owned()).collect();
        v1::HealthReport { ready, quorum: ready, problems, ..Default::default() }
    }

    fn hub_http_addrs(&self) -> Vec<String> {
        vec!["127.0.0.1:8080".into(), "127.0.0.1:8081".into(), "127.0.0.1:8082".into()]
    }
}

/// JSON for a callback, with the endpoint's own content type.
pub fn json(body: &str) -> Result<Told, CallError> {
    Ok(Answer::jsonp("", body.into()))
}

/// The usual cluster: reads are empty.
pub fn usual(asked: &Asked) -> Result<Told, CallError> {
    match asked.endpoint() {
        Endpoint::ChatPage => Ok(Answer::html("<!doctype html>page".into())),
        Endpoint::HideMessage | Endpoint::MessageButtons => json("\"\""),
        _ => Ok(Answer { session_at: Some(17), ..Answer::jsonp("", br#"{"res":[],"ses":""}"#.into()) }),
    }
}

struct Fixed(AtomicU64);

impl Environment for Fixed {
    fn fill_random(&self, bytes: &mut [u8]) {
        for byte in bytes {
            *byte = (self.0.fetch_add(0x9e37, Ordering::Relaxed) >> 3) as u8;
        }
    }

    fn unix_seconds(&self) -> u64 {
        1_795_232_963
    }
}

/// Holds every request that is sent before the server reads, but no body of megabytes.
const PIPE_BYTES: usize = 256 * 1024;

/// Accepts connections in memory, which all come from this machine.
struct PipeAcceptor(mpsc::UnboundedReceiver<DuplexStream>);

impl Acceptor for PipeAcceptor {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(BoxedConnection, SocketAddr)>> {
        Box::pin(async move {
            let Some(pipe) = self.0.recv().await else { return std::future::pending().await };
            Ok((Box::new(pipe) as BoxedConnection, self.local_addr()?))
        })
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(SocketAddr::from(([127, 0, 0, 1], 0)))
    }
}

pub struct Server {
    pub addr: SocketAddr,
    pub cluster: Arc<Scripted>,
    pub shutdown: CancellationToken,
    pub served: JoinHandle<io::Result<()>>,
    /// Takes new connections, if the server has no socket.
    pipes: Option<mpsc::UnboundedSender<DuplexStream>>,
}

impl Server {
    /// Publishes a file, and says what comes of asking peers for it. Its hash.
    pub fn publish(&self, path: &str, bytes: Result<&'static str, CallError>) -> ContentHash {
        let body = bytes.as_deref().unwrap_or("lost");
        let hash = ContentHash(Sha256::digest(body).into());
        let (size, kind) = (body.len() as u64, type_of(path));
        let file = Published { path: path.to_owned(), hash, size, kind };
        let held = Held { file, bytes: bytes.map(|bytes| Bytes::from_static(bytes.as_bytes())) };
        self.cluster.files.lock().insert(path.to_owned(), held);
        hash
    }

    /// Paths of files that peers were asked for.
    pub fn fetched(&self) -> Vec<String> {
        self.cluster.fetched.lock().clone()
    }
}

pub async fn start(
    config: HttpConfig,
    script: impl Fn(&Asked) -> Result<Told, CallError> + Send + Sync + 'static,
) -> Server {
    start_with(Mounts::default(), config, script).await
}

pub async fn start_with(
    mounts: Mounts,
    config: HttpConfig,
    script: impl Fn(&Asked) -> Result<Told, CallError> + Send + Sync + 'static,
) -> Server {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    start_on(Box::new(TcpAcceptor(listener)), mounts, config, script)
}

/// A server without a socket, for tests under the paused clock: that clock does not wait for bytes in a socket.
pub async fn start_in_memory(
    config: HttpConfig,
    script: impl Fn(&Asked) -> Result<Told, CallError> + Send + Sync + 'static,
) -> Server {
    let (pipes, accepted) = mpsc::unbounded_channel();
    let server = start_on(Box::new(PipeAcceptor(accepted)), Mounts::default(), config, script);
    Server { pipes: Some(pipes), ..server }
}

fn start_on(
    acceptor: Box<dyn Acceptor>,
    mounts: Mounts,
    config: HttpConfig,
    script: impl Fn(&Asked) -> Result<Told, CallError> + Send + Sync + 'static,
) -> Server {
    let addr = acceptor.local_addr().unwrap();
    let cluster = Arc::new(Scripted {
        script: Box::new(script),
        delay: Mutex::new(Duration::ZERO),
        ready: true.into(),
        peers: true.into(),
        asked: Mutex::new(Vec::new()),
        files: Mutex::default(),
        behind: false.into(),
        is_recovered: false.into(),
        file_reads: 0.into(),
        fetched: Mutex::default(),
        uploads: Mutex::default(),
        next: Mutex::default(),
    });
    let shutdown = CancellationToken::new();
    let env = Arc::new(Fixed(AtomicU64::new(1)));
    let served = tokio::spawn(serve(vec![acceptor], config, cluster.clone(), mounts, env, shutdown.clone()));
    Server { addr, cluster, shutdown, served, pipes: None }
}

pub async fn start_usual() -> Server {
    start(HttpConfig::default(), usual).await
}

/// An answer, taken apart.
#[derive(Debug)]
pub struct Response {
    pub status: u16,
    pub headers: Vec<(String, String)>,
    pub body: Vec<u8>,
}

impl Response {
    pub fn all(&self, name: &str) -> Vec<&str> {
        self.headers.iter().filter(|(n, _)| n.eq_ignore_ascii_case(name)).map(|(_, v)| v.as_str()).collect()
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        self.all(name).first().copied()
    }

    pub fn text(&self) -> &str {
        std::str::from_utf8(&self.body).unwrap()
    }
}

/// A connection of a client.
pub struct Client(pub BoxedConnection);

impl Client {
    pub async fn connect(addr: SocketAddr) -> Self {
        Self(Box::new(TcpStream::connect(addr).await.unwrap()))
    }

    pub async fn send(&mut self, bytes: &[u8]) {
        self.0.write_all(bytes).await.unwrap();
    }

    /// Reads one answer. `None`: the server closed without one.
    pub async fn answer(&mut self, is_head: bool) -> Option<Response> {
        let mut bytes = Vec::new();
        let end = loop {
            if let Some(end) = bytes.windows(4).position(|w| w == b"\r\n\r\n") {
                break end;
            }
            if self.more(&mut bytes).await == 0 {
                return None;
            }
        };
        let head = String::from_utf8(bytes[..end].to_vec()).unwrap();
        let mut lines = head.split("\r\n");
        let status = lines.next().unwrap().split(' ').nth(1).unwrap().parse().unwrap();
        let headers: Vec<(String, String)> = lines
            .map(|line| line.split_once(": ").map(|(n, v)| (n.to_owned(), v.to_owned())).unwrap())
            .collect();
        let length = headers.iter().find(|(n, _)| n.eq_ignore_ascii_case("content-length"));
        let length = length.filter(|_| !is_head && status != 304).map_or(0, |(_, v)| v.parse().unwrap());
        let mut body = bytes.split_off(end + 4);
        while body.len() < length {
            if self.more(&mut body).await == 0 {
                break;
            }
        }
        Some(Response { status, headers, body })
    }

    pub async fn more(&mut self, bytes: &mut Vec<u8>) -> usize {
        let read = self.0.read_buf(bytes);
        timeout(Duration::from_secs(20), read).await.expect("an answer in time").unwrap_or(0)
    }

    pub async fn exchange(&mut self, request: &str) -> Response {
        self.send(request.as_bytes()).await;
        self.answer(request.starts_with("HEAD")).await.expect("an answer")
    }
}

impl Server {
    pub async fn connect(&self) -> Client {
        let Some(pipes) = &self.pipes else { return Client::connect(self.addr).await };
        let (near, far) = duplex(PIPE_BYTES);
        pipes.send(far).unwrap();
        Client(Box::new(near))
    }

    pub async fn request(&self, method: &str, path: &str, headers: &[(&str, &str)], body: &[u8]) -> Response {
        let mut head = format!("{method} {path} HTTP/1.1\r\n");
        if !headers.iter().any(|(name, _)| name.eq_ignore_ascii_case("host")) {
            head.push_str(&format!("Host: {}\r\n", self.addr));
        }
        for (name, value) in headers {
            head.push_str(&format!("{name}: {value}\r\n"));
        }
        if !body.is_empty() {
            head.push_str(&format!("Content-Length: {}\r\n", body.len()));
        }
        head.push_str("\r\n");
        let mut client = self.connect().await;
        client.send(head.as_bytes()).await;
        client.send(body).await;
        client.answer(method == "HEAD").await.expect("an answer")
    }

    pub async fn get(&self, path: &str) -> Response {
        self.request("GET", path, &[], b"").await
    }

    pub fn asked(&self) -> Vec<Asked> {
        self.cluster.asked.lock().clone()
    }

    pub fn last_asked(&self) -> Asked {
        self.asked().pop().expect("the cluster was asked")
    }

    pub async fn stop(self) {
        self.shutdown.cancel();
        self.served.await.unwrap().unwrap();
    }
}
