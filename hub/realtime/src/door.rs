//! HTTP at `/socket.io/`: cross-origin rules, bounds of bodies and sessions, and what clients 1.x do to text. The rest is Engine.IO's.

use std::{error::Error, net::IpAddr, sync::Arc, time::Duration};

use bytes::Bytes;
use engineioxide::{
    TransportType,
    config::EngineIoConfig,
    service::{EngineIoService, NotFoundService},
};
use http::{
    HeaderMap, HeaderName, HeaderValue, Method, Request, Response, StatusCode,
    header::{
        ACCESS_CONTROL_ALLOW_CREDENTIALS, ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS,
        ACCESS_CONTROL_ALLOW_ORIGIN, ACCESS_CONTROL_MAX_AGE, ACCESS_CONTROL_REQUEST_HEADERS, CACHE_CONTROL,
        CONTENT_LENGTH, CONTENT_TYPE, ORIGIN, RETRY_AFTER, SEC_WEBSOCKET_KEY, VARY,
    },
    request::Parts,
};
use http_body_util::{BodyExt, Full, Limited};
use hyper::{body::Body, service::Service, upgrade::OnUpgrade};
use hyper_util::rt::TokioIo;
use loop_net::callers::FromThisMachine;
use loop_proto::v1;
use tokio::time::{sleep, timeout};

use crate::{
    clients::Clients,
    core::{
        payload::{Coding, Payload},
        query::{Query, id_at},
        unread::{HOLDING_BYTES, WITH_RESERVE_BYTES_MAX},
        users::ConnectionId,
    },
    gateway::Realtime,
    packets::Packets,
    sessions::{Origin, Tag},
    throttle::{Throttle, Throttled},
};

/// Where clients look for it.
const PATH: &str = "/socket.io";

/// Bytes of packets in one answer to a polling request, which is held until it is read. More than any packet: Engine.IO holds back
/// the one that does not fit until the next request.
const ANSWER_BYTES_MAX: u64 = 192 * 1024;

/// What clients 1.x and 2.x call a body with binary packets, and Engine.IO any other.
const BINARY: &str = "application/octet-stream";
const TEXT: &str = "text/plain; charset=UTF-8";

/// A WebSocket's key has 24 characters.
const WEBSOCKET_KEY_BYTES_MAX: usize = 64;

/// No site can allow a longer origin.
const ORIGIN_BYTES_MAX: usize = 300;

/// Longest packet of a server of the original, bytes: all its users, some 100,000.
const SERVER_BYTES_MAX: usize = 8 << 20;

/// Bytes a WebSocket reads at once; each connection holds so many.
const READ_BUFFER_BYTES: usize = 1024;

/// A change to a WebSocket waits so long for a moment in which no packet is held back, and looks so often. Else the client goes on polling.
const UPGRADE_WITHIN: Duration = Duration::from_secs(10);
const UPGRADE_RETRY: Duration = Duration::from_millis(20);

type Answer = Response<Full<Bytes>>;

/// Serves `/socket.io/`. Cheap to clone.
#[derive(Clone)]
pub struct Door {
    realtime: Arc<Realtime>,
    engine: EngineIoService<Clients, NotFoundService>,
    body_bytes_max: usize,
}

impl Door {
    /// The door to a gateway.
    pub fn new(realtime: Arc<Realtime>) -> Self {
        let body_bytes_max = realtime.settings().body_bytes_max;
        Self::build(Clients { realtime, are_servers: false }, body_bytes_max)
    }

    /// That for servers of the original. Whoever comes through it is believed.
    pub fn for_servers(realtime: Arc<Realtime>) -> Self {
        Self::build(Clients { realtime, are_servers: true }, SERVER_BYTES_MAX)
    }

    fn build(clients: Clients, body_bytes_max: usize) -> Self {
        let realtime = clients.realtime.clone();
        let settings = realtime.settings();
        let config = EngineIoConfig::builder()
            .req_path(PATH)
            .ping_interval(settings.ping_interval)
            .ping_timeout(settings.ping_timeout)
            // Lists do not wait there: of those a client gets the newest.
            .max_buffer_size(WITH_RESERVE_BYTES_MAX / HOLDING_BYTES)
            // It bounds requests as well.
            .max_payload(ANSWER_BYTES_MAX.max(body_bytes_max as u64))
            .ws_read_buffer_size(READ_BUFFER_BYTES)
            .ws_max_message_size(body_bytes_max)
            .ws_max_frame_size(body_bytes_max)
            .transports([TransportType::Polling, TransportType::Websocket])
            .build();
        let engine = EngineIoService::with_config(Arc::new(clients), config);
        Self { realtime, engine, body_bytes_max }
    }

    /// Answers one request. `from`: its client's address, where its sessions are counted.
    pub async fn answer<B>(&self, request: Request<B>, from: Option<IpAddr>) -> Answer
    where
        B: Body<Data = Bytes, Error: Into<Box<dyn Error + Send + Sync>>> + Send,
    {
        let (parts, body) = request.into_parts();
        let mut answer = match parts.method {
            Method::OPTIONS => preflight(&parts.headers),
            _ if from.is_some() && !self.serves(&parts) => {
                explained(StatusCode::FORBIDDEN, "Socket.IO is closed on this server".to_owned())
            }
            Method::GET | Method::POST => self.pass_on(&parts, body, from).await,
            _ => refusal(StatusCode::METHOD_NOT_ALLOWED),
        };
        allow_origin(&parts.headers, answer.headers_mut());
        answer
    }

    /// Where the open mode is closed, only clients that may sign on to a site are served. They say so after their session has begun.
    fn serves(&self, parts: &Parts) -> bool {
        let is_engine3 = || Query::read(parts.uri.query().unwrap_or_default()).is_engine3();
        self.realtime.is_open_for(&parts.extensions) || !is_engine3() && self.realtime.has_sites()
    }

    /// Answers a polling request that has come to another hub.
    pub async fn poll(&self, request: v1::PassPollRequest) -> v1::PassPollReply {
        let v1::PassPollRequest { post, address, binary, body } = request;
        let method = if post { Method::POST } else { Method::GET };
        let mut request = Request::builder().method(method).uri(address);
        if binary {
            request = request.header(CONTENT_TYPE, BINARY);
        }
        let answer = match request.body(Full::new(body)) {
            Ok(request) => {
                let (parts, body) = request.into_parts();
                self.pass_on(&parts, body, None).await
            }
            Err(_) => refusal(StatusCode::BAD_REQUEST),
        };
        let (head, body) = answer.into_parts();
        let Ok(body) = body.collect().await;
        let (status, binary) = (head.status.as_u16().into(), is_binary(&head.headers));
        v1::PassPollReply { status, binary, body: body.to_bytes() }
    }

    /// Has the hub that has this session answer. A WebSocket is not passed on: a client that cannot change to one goes on polling.
    async fn ask_other<B>(&self, hub: u64, parts: &Parts, query: Query<'_>, body: B) -> Answer
    where
        B: Body<Data = Bytes, Error: Into<Box<dyn Error + Send + Sync>>> + Send,
    {
        if !query.is_polling() {
            return refusal(StatusCode::BAD_REQUEST);
        }
        let body = match self.read(body).await {
            Ok(body) => body,
            Err(status) => return self.body_refusal(status),
        };
        let (post, binary) = (parts.method == Method::POST, is_binary(&parts.headers));
        let request = v1::PassPollRequest { post, address: query.address(PATH), binary, body };
        let Some(reply) = self.realtime.others().poll(hub, request).await else {
            return refusal(StatusCode::SERVICE_UNAVAILABLE);
        };
        let status = u16::try_from(reply.status).ok().and_then(|status| StatusCode::from_u16(status).ok());
        let mut answer = Response::new(Full::new(reply.body));
        *answer.status_mut() = status.unwrap_or(StatusCode::BAD_GATEWAY);
        let kind = HeaderValue::from_static(if reply.binary { BINARY } else { TEXT });
        answer.headers_mut().insert(CONTENT_TYPE, kind);
        answer
    }

    async fn pass_on<B>(&self, parts: &Parts, body: B, from: Option<IpAddr>) -> Answer
    where
        B: Body<Data = Bytes, Error: Into<Box<dyn Error + Send + Sync>>> + Send,
    {
        let settings = self.realtime.settings();
        let query = Query::read(parts.uri.query().unwrap_or_default());
        if let Some(hub) = query.hub().filter(|hub| *hub != settings.own_hub) {
            return self.ask_other(hub, parts, query, body).await;
        }
        let newcomer = from.filter(|_| query.begins());
        let seat = newcomer.and_then(|from| (settings.seats)(from));
        let has_all = newcomer.is_some() && seat.is_none();
        if has_all || query.begins() && !self.realtime.make_room() {
            let mut answer = refusal(StatusCode::SERVICE_UNAVAILABLE);
            answer.headers_mut().insert(RETRY_AFTER, HeaderValue::from_static("5"));
            return answer;
        }
        let session = query.session().and_then(|sid| self.realtime.session_of(sid));
        let packets = match parts.method == Method::POST {
            true => match self.packets(parts, query, body).await {
                Ok(payload) => {
                    Packets::new(payload, Throttle::new(self.realtime.clone(), Tag::shared(session)))
                }
                Err(status) => return self.body_refusal(status),
            },
            false => Packets::default(),
        };
        let Ok(mut request) = bare(parts, query, packets) else { return refusal(StatusCode::BAD_REQUEST) };
        if let Some((seat, from)) = seat.zip(from) {
            // Engine.IO keeps the first request for as long as its session.
            request.extensions_mut().insert(seat);
            request.extensions_mut().insert(from);
            if parts.extensions.get::<FromThisMachine>().is_some() {
                request.extensions_mut().insert(FromThisMachine);
            }
            if let Some(origin) = parts.headers.get(ORIGIN) {
                let origin = origin.to_str().ok().filter(|origin| origin.len() <= ORIGIN_BYTES_MAX);
                request.extensions_mut().insert(Origin(origin.unwrap_or("null").to_owned()));
            }
        }
        let (first, packets) = request.into_parts();
        let upgrade = parts.extensions.get::<OnUpgrade>().map(|upgrade| (upgrade.clone(), first.clone()));
        // Neither this service nor the one inside of it fails.
        let Ok(answer) = self.engine.call(Request::from_parts(first, packets)).await;
        let (mut head, body) = answer.into_parts();
        let Ok(body) = body.collect().await;
        let mut body = body.to_bytes();
        if let Some((upgrade, first)) = upgrade.filter(|_| head.status == StatusCode::SWITCHING_PROTOCOLS) {
            tokio::spawn(self.clone().serve_websocket(upgrade, first, session));
        } else if let Some(id) =
            session.filter(|_| parts.method == Method::GET && head.status == StatusCode::OK)
        {
            self.realtime.polled(id, (ANSWER_BYTES_MAX as usize).saturating_sub(body.len()));
        }
        let told = query.begins().then(|| as_told(&body, settings.own_hub, self.body_bytes_max));
        if let Some(told) = told.flatten() {
            head.headers.insert(CONTENT_LENGTH, HeaderValue::from(told.len()));
            body = told.into();
        }
        Response::from_parts(head, Full::new(body))
    }

    /// Hands Engine.IO the connection whose request it has accepted, behind a throttle. `session` is set if the client has polled so far.
    async fn serve_websocket(self, upgrade: OnUpgrade, mut request: Parts, session: Option<ConnectionId>) {
        let Ok(connection) = upgrade.await else { return };
        let safe_moment = async {
            while session.is_some_and(|id| !self.realtime.begin_upgrade(id)) {
                sleep(UPGRADE_RETRY).await;
            }
        };
        if timeout(UPGRADE_WITHIN, safe_moment).await.is_err() {
            return;
        }

        let tag = Tag::shared(session);
        request.extensions.insert(tag.clone());
        let stream = Throttled::new(TokioIo::new(connection), Throttle::new(self.realtime.clone(), tag));
        // This fails only for a request that Engine.IO cannot read, and it has read this one before.
        let _ = self.engine.call((stream, Request::from_parts(request, ()))).into_inner();
    }

    /// A polling request's packets, within bounds and with their text mended.
    async fn packets<B>(
        &self,
        parts: &Parts,
        query: Query<'_>,
        body: B,
    ) -> Result<Option<Payload>, StatusCode>
    where
        B: Body<Data = Bytes, Error: Into<Box<dyn Error + Send + Sync>>> + Send,
    {
        let body = self.read(body).await?;
        let coding = match (query.is_engine3(), is_binary(&parts.headers)) {
            (false, _) => Coding::Separated,
            (true, false) => Coding::Counted,
            (true, true) => Coding::CountedBytes,
        };
        Ok(Payload::read(body, coding))
    }

    /// The answer to a body that was not read. Socket.IO clients pass its text on with their transport error.
    fn body_refusal(&self, status: StatusCode) -> Answer {
        if status != StatusCode::PAYLOAD_TOO_LARGE {
            return refusal(status);
        }
        explained(status, format!("the limit is {} bytes in a request", self.body_bytes_max))
    }

    /// A body, if it is short enough and comes in time.
    async fn read<B>(&self, body: B) -> Result<Bytes, StatusCode>
    where
        B: Body<Data = Bytes, Error: Into<Box<dyn Error + Send + Sync>>> + Send,
    {
        let settings = self.realtime.settings();
        let limited = Limited::new(body, self.body_bytes_max);
        let read = timeout(settings.body_within, limited.collect()).await;
        let read = read.map_err(|_| StatusCode::REQUEST_TIMEOUT)?;
        Ok(read.map_err(|_| StatusCode::PAYLOAD_TOO_LARGE)?.to_bytes())
    }
}

/// A request of only what Engine.IO reads. It keeps its request for as long as the session lasts, and every header of a hyper
/// request holds on to the whole buffer it was read into; cookies are nobody's business there.
fn bare<B>(parts: &Parts, query: Query<'_>, body: B) -> http::Result<Request<B>> {
    let mut request = Request::builder().method(parts.method.clone()).uri(query.address(PATH));
    if is_binary(&parts.headers) {
        request = request.header(CONTENT_TYPE, BINARY);
    }
    if let Some(key) = parts.headers.get(SEC_WEBSOCKET_KEY).filter(|key| key.len() <= WEBSOCKET_KEY_BYTES_MAX)
    {
        request = request.header(SEC_WEBSOCKET_KEY, key.as_bytes().to_vec());
    }
    request.body(body)
}

fn is_binary(headers: &HeaderMap) -> bool {
    headers.get(CONTENT_TYPE).is_some_and(|kind| kind == BINARY)
}

/// The first packet of a session as its client is told it: with an id that leads to its hub, and with the longest body that is taken,
/// by which clients 4.x divide what they send. Engine.IO knows one limit for both ways, and holds back what is above it.
fn as_told(packet: &[u8], hub: u64, bytes_max: usize) -> Option<String> {
    let packet = std::str::from_utf8(packet).ok()?;
    // To clients 1.x and 2.x its length is told before it.
    let counted = packet.split_once(':').filter(|(count, _)| count.bytes().all(|byte| byte.is_ascii_digit()));
    let opened = counted.map_or(packet, |(_, opened)| opened);
    let (id, rest) = opened.strip_prefix("0{\"sid\":\"")?.split_once('"')?;
    let (before, after) = rest.split_once("\"maxPayload\":")?;
    let after = after.trim_start_matches(|c: char| c.is_ascii_digit());
    let told = format!("0{{\"sid\":\"{}\"{before}\"maxPayload\":{bytes_max}{after}", id_at(id, hub));
    Some(if counted.is_some() { format!("{}:{told}", told.chars().count()) } else { told })
}

fn refusal(status: StatusCode) -> Answer {
    let mut answer = Response::new(Full::new(Bytes::new()));
    *answer.status_mut() = status;
    answer
}

fn explained(status: StatusCode, why: String) -> Answer {
    let mut answer = refusal(status).map(|_| Full::from(why));
    answer.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(TEXT));
    answer
}

/// Any page may connect, as with the original server. Nothing here knows a cookie: a page gets no more by it than a program does. A
/// site checks the origin when a client signs on, so that the page can read why it is refused.
fn allow_origin(request: &HeaderMap, answer: &mut HeaderMap) {
    if let Some(origin) = request.get(ORIGIN) {
        answer.insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone());
        answer.insert(ACCESS_CONTROL_ALLOW_CREDENTIALS, HeaderValue::from_static("true"));
    }
    answer.insert(VARY, HeaderValue::from_static("Origin"));
    answer.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    answer.insert(HeaderName::from_static("x-content-type-options"), HeaderValue::from_static("nosniff"));
}

fn preflight(request: &HeaderMap) -> Answer {
    let mut answer = refusal(StatusCode::NO_CONTENT);
    let headers = answer.headers_mut();
    headers.insert(ACCESS_CONTROL_ALLOW_METHODS, HeaderValue::from_static("GET, POST, OPTIONS"));
    headers.insert(ACCESS_CONTROL_MAX_AGE, HeaderValue::from_static("600"));
    if let Some(wanted) = request.get(ACCESS_CONTROL_REQUEST_HEADERS) {
        headers.insert(ACCESS_CONTROL_ALLOW_HEADERS, wanted.clone());
    }
    answer
}

#[cfg(test)]
#[path = "door_tests.rs"]
mod tests;
