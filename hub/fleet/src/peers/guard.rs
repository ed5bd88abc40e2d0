//! Who may call the service for peers: asked of a call's metadata, before anything of its body is read.
//!
//! Never logs or returns a token or a secret.

use std::{
    collections::BTreeMap,
    convert::Infallible,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use futures::{TryFutureExt, future::BoxFuture};
use http::{HeaderValue, Request, Response};
use http_body_util::{BodyExt, Limited};
use loop_hub_consensus::log::AgreedLog;
use loop_net::{callers::Fingerprint, join_code, pulse::Pulse, secret::Secret};
use loop_proto::{credentials, hello::TOO_OLD, ids::PeerId, overload::Resource};
use parking_lot::Mutex;
use tokio::time::timeout;
use tonic::{Status, body::Body, metadata::MetadataMap, server::NamedService};
use tower::Service;

use super::{
    joining::{Shown, known_code},
    lines::Lines,
};
use crate::{identity::identify, mesh::presence::Presence};

/// Longest request to join, bytes: three labels and a secret.
const JOIN_BYTES_MAX: usize = 4096;

/// How long whoever is not known yet may take to say what it asks.
pub const ASKS_WITHIN: Duration = Duration::from_secs(5);

/// Calls of one peer at once. An honest one has a stream for its work, gets two copies and gives four; after a broken connection
/// the hub may know of the old ones for some seconds.
const CALLS_MAX: usize = 16;

/// The service behind its guard.
#[derive(Clone)]
pub struct PeerGuard<S> {
    service: S,
    gate: Arc<Gate>,
}

struct Gate {
    log: AgreedLog,
    presence: Arc<Presence>,
    /// `None`: only join codes let anybody in.
    join_token: Option<Fingerprint>,
    calls_max: usize,
    calls: Mutex<Calls>,
}

/// Those that are open.
#[derive(Default)]
struct Calls {
    all: usize,
    by_peer: BTreeMap<PeerId, Lines>,
}

/// A call of a peer; over when dropped.
struct Call {
    gate: Arc<Gate>,
    peer: PeerId,
    /// Over what all calls of this peer come.
    lines: Lines,
    /// Over what this one does.
    on: Pulse,
}

impl Drop for Call {
    fn drop(&mut self) {
        let mut calls = self.gate.calls.lock();
        calls.all -= 1;
        self.lines.end(&self.on);
        if self.lines.calls() == 0 {
            calls.by_peer.remove(&self.peer);
        }
    }
}

impl<S> PeerGuard<S> {
    /// Lets peers call `service`, `calls_max` times at once, and whoever shows `join_token` or a join code become one.
    pub fn new(
        service: S,
        log: AgreedLog,
        presence: Arc<Presence>,
        join_token: Option<&Secret>,
        calls_max: usize,
    ) -> Self {
        let join_token = join_token.map(Fingerprint::of);
        Self {
            service,
            gate: Arc::new(Gate { log, presence, join_token, calls_max, calls: Mutex::default() }),
        }
    }
}

impl Gate {
    /// Notes whether a peer, or a machine that wants to become one, was let in. A refusal has its status among the headers.
    fn note_outcome(&self, claimed: Option<PeerId>, answer: &Response<Body>) {
        match (Status::from_header_map(answer.headers()), claimed) {
            (Some(status), _) => self.presence.refused.note(claimed, &status),
            (None, Some(peer)) => self.presence.refused.forget(peer),
            (None, None) => {}
        }
    }

    /// Only peers of the first release call without credentials in the metadata.
    async fn check_newcomer(&self, shown: &MetadataMap) -> Result<Shown, Status> {
        let shown = credentials::join_token(shown).ok_or_else(|| Status::permission_denied(TOO_OLD))?;
        if self.join_token.as_ref().is_some_and(|token| token.matches(&shown)) {
            return Ok(Shown::Token);
        }
        if let Some(code) = join_code::hash_of_token(&shown) {
            return known_code(&self.log, code).await;
        }
        Err(Status::permission_denied(match self.join_token {
            Some(_) => "this join token is not the hubs' one: ask their operator for it, or for a join code",
            None => "these hubs let nobody in by a token: ask their operator for a join code",
        }))
    }

    async fn check_peer(self: &Arc<Self>, shown: &MetadataMap, on: Pulse) -> Result<Call, Status> {
        let (id, secret) = credentials::peer(shown).ok_or_else(|| Status::unauthenticated(TOO_OLD))?;
        let peer = identify(&self.log, id, &secret).await?;
        let mut calls = self.calls.lock();
        if calls.all >= self.calls_max {
            self.log.refusals().count(Resource::PeerConnections);
            return Err(Status::resource_exhausted(
                "this hub has as many peers as it can have: try another one",
            ));
        }
        let lines = calls.by_peer.entry(peer).or_default().clone();
        if lines.calls() >= CALLS_MAX {
            return Err(Status::resource_exhausted(format!("{peer} has {CALLS_MAX} calls open already")));
        }
        lines.begin(on.clone());
        calls.all += 1;
        Ok(Call { gate: self.clone(), peer, lines, on })
    }
}

impl<S> Service<Request<Body>> for PeerGuard<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible> + Clone + Send + 'static,
    S::Future: Send,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response<Body>, Infallible>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.service.poll_ready(cx)
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        let (gate, mut service) = (self.gate.clone(), self.service.clone());
        let shown = MetadataMap::from_headers(request.headers().clone());
        let is_join = request.uri().path().ends_with("/Join");
        let is_work = request.uri().path().ends_with("/Work");
        let claimed = credentials::peer(&shown).filter(|_| is_work).and_then(|(id, _)| PeerId::new(id));
        let answering = async move {
            let asks_version = shown.contains_key(credentials::VERSION);
            if is_join {
                let shown = match gate.check_newcomer(&shown).await {
                    Ok(shown) => shown,
                    Err(refused) => return Ok(refused.into_http()),
                };
                request.extensions_mut().insert(shown);
                let (head, body) = request.into_parts();
                let asked = timeout(ASKS_WITHIN, Limited::new(body, JOIN_BYTES_MAX).collect()).await;
                let body = match asked {
                    Ok(Ok(asked)) => Body::new(asked),
                    Ok(Err(_)) => {
                        let why = "a request to join that broke off, or has more bytes than anybody needs";
                        return Ok(Status::invalid_argument(why).into_http());
                    }
                    Err(_) => return Ok(Status::deadline_exceeded("nothing was asked").into_http()),
                };
                let answer = service.call(Request::from_parts(head, body)).await?;
                return Ok(tell_version(answer, asks_version));
            }
            let on = request.extensions().get::<Pulse>().cloned().unwrap_or_default();
            let call = match gate.check_peer(&shown, on).await {
                Ok(call) => call,
                Err(refused) => return Ok(refused.into_http()),
            };
            request.extensions_mut().insert(call.peer);
            request.extensions_mut().insert(call.lines.clone());
            let answer = service.call(request).await?;
            Ok(tell_version(answer, asks_version).map(|body| {
                Body::new(body.map_frame(move |frame| {
                    let _until_the_last = &call;
                    frame
                }))
            }))
        };

        let gate = self.gate.clone();
        Box::pin(answering.inspect_ok(move |answer| {
            if is_join || is_work {
                gate.note_outcome(claimed, answer);
            }
        }))
    }
}

/// Says which version this hub runs, to whoever was let in and has asked.
fn tell_version(mut answer: Response<Body>, is_asked: bool) -> Response<Body> {
    if is_asked {
        let own = HeaderValue::from_static(env!("CARGO_PKG_VERSION"));
        answer.headers_mut().insert(credentials::VERSION, own);
    }
    answer
}

impl<S: NamedService> NamedService for PeerGuard<S> {
    const NAME: &'static str = S::NAME;
}
