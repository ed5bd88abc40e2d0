//! Serves the ports for peers, hubs, operators and classic servers, each within limits of its own, so that a crowd on one
//! of them cannot block the others.
//!
//! The servers are boxed, so that they are compiled once, here.

use std::{collections::BTreeSet, net::IpAddr, sync::Arc, time::Duration};

use futures::{
    FutureExt,
    future::{BoxFuture, ready},
};
use http::{
    Request, Response, StatusCode,
    header::{DATE, ORIGIN},
};
use hyper::body::Incoming;
use loop_net::{
    callers::CameFrom,
    channel::WINDOW_BYTES,
    io::{Acceptor, Io},
    proxies::TrustedProxies,
    server::{self, Limits, Protocols},
    timed_io::Patience,
};
use loop_proto::{
    overload::{Refusals, Resource},
    v1,
};
use tokio_util::sync::CancellationToken;
use tonic::{
    Status,
    body::Body,
    service::{Routes, interceptor::InterceptedService},
};
use tower::Service;

use super::{
    config::HttpConfig,
    dates, gate,
    mount::Mount,
    operators::Operators,
    programs::{self, ForumRpc, accept_forum_key},
    server::{limits, protocols, refusal_at_gate},
};

/// Calls at once on one connection of a peer: those of its streams, and some that end.
pub const PEER_STREAMS_MAX: u32 = 32;
/// The same of a hub, which has copies of forums passed on as well.
pub const HUB_STREAMS_MAX: u32 = 256;
/// Bytes that may be on their way from a peer, or from a stranger, before anybody has looked at them.
const PEER_WINDOW_BYTES: u32 = 1 << 20;
/// Connections from one address, behind which may be a house full of volunteers.
const PEERS_OF_ONE_ADDRESS_MAX: usize = 64;

const GRPC_PATIENCE: Patience = Patience {
    first: Duration::from_secs(10),
    idle: Duration::from_secs(30),
    head: Duration::from_secs(10),
    write: Duration::from_secs(20),
};

type Answering = Box<dyn Fn(Request<Incoming>) -> BoxFuture<'static, Response<Body>> + Send + Sync>;

/// Lets only operators' calls through.
pub type OperatorCheck = Arc<dyn Fn(&tonic::Request<()>) -> Result<(), Status> + Send + Sync>;

/// A bound port that is not served yet.
pub struct Port {
    /// Its socket.
    pub acceptor: Box<dyn Acceptor>,
    /// Its limit of connections, and how long requests may go on after `down`.
    pub config: HttpConfig,
    /// Ends its server.
    pub down: CancellationToken,
}

impl Port {
    /// Serves peers, and whoever else `routes` are for; `streams_max` calls at once on one connection.
    pub fn serve_peers(self, streams_max: u32, routes: Routes, io: Io) -> BoxFuture<'static, ()> {
        let limits = Limits { of_one_address_max: PEERS_OF_ONE_ADDRESS_MAX, ..self.grpc_limits("peers") };
        let http = server::grpc(streams_max, PEER_WINDOW_BYTES);
        let service = dated(self.gated(answering(routes), gate::waits), io.clone());
        self.serve(http, limits, io.refusals().clone(), Resource::PeerConnections, service)
    }

    /// Serves other hubs.
    pub fn serve_hubs(self, routes: Routes, io: Io) -> BoxFuture<'static, ()> {
        let limits = self.grpc_limits("hubs");
        let http = server::grpc(HUB_STREAMS_MAX, WINDOW_BYTES);
        let service = dated(self.gated(answering(routes), gate::waits), io.clone());
        self.serve(http, limits, io.refusals().clone(), Resource::InternalConnections, service)
    }

    /// Serves operators: `routes` to hubctl, and what their other programs and their browsers ask.
    pub fn serve_operators(self, operators: Operators, routes: Routes) -> BoxFuture<'static, ()> {
        let refusals = operators.env.refusals();
        let (operators, grpc) = (Arc::new(operators), answering(routes));
        let service = move |request: Request<Incoming>| {
            if programs::is_call(&request) {
                return grpc(request);
            }
            let operators = operators.clone();
            async move { operators.answer(request).await.map(Body::new) }.boxed()
        };
        let limits = limits("operators", &self.config);
        let service = self.gated(Box::new(service), gate::operator_waits);
        self.serve(protocols(), limits, refusals, Resource::InternalConnections, service)
    }

    /// Serves servers of node-multi-server-chat, which come from `addresses`. Nobody else is answered, nor a browser on one of their machines,
    /// by which any page could come: what they say is believed.
    pub fn serve_classic(self, door: Arc<dyn Mount>, addresses: BTreeSet<IpAddr>) -> BoxFuture<'static, ()> {
        let service = move |request: Request<Incoming>| {
            let from = request.extensions().get::<CameFrom>().map(|CameFrom(from)| from.ip().to_canonical());
            let is_page = request.headers().contains_key(ORIGIN);
            let Some(from) = from.filter(|from| !is_page && addresses.contains(from)) else {
                let mut refused = Response::new(Body::empty());
                *refused.status_mut() = StatusCode::FORBIDDEN;
                return ready(refused).boxed();
            };
            let door = door.clone();
            async move { door.answer(request, from).await.map(Body::new) }.boxed()
        };
        let limits = limits("mesh", &self.config);
        // The listed servers have a few connections each, so a full port does not show that the hub is overloaded.
        self.serve(protocols(), limits, Refusals::default(), Resource::InternalConnections, Box::new(service))
    }

    /// Puts the gate before `service`, for the paths that `waits` names.
    fn gated(&self, service: Answering, waits: fn(&str) -> bool) -> Answering {
        let service = Arc::new(service);
        let gate = self.config.gate.clone();
        let down = self.down.clone();
        Box::new(move |request| {
            if gate.is_open() || !waits(request.uri().path()) {
                return service(request);
            }
            let service = service.clone();
            let gate = gate.clone();
            let down = down.clone();
            Box::pin(async move {
                match gate.opens_soon(&down).await {
                    true => service(request).await,
                    false => refusal_at_gate(&request).map(Body::new),
                }
            })
        })
    }

    fn grpc_limits(&self, port: &'static str) -> Limits {
        Limits {
            port,
            connections_max: self.config.connections_max,
            of_one_address_max: self.config.connections_max,
            proxies: TrustedProxies::default(),
            untaken_bytes_max: usize::MAX,
            patience: GRPC_PATIENCE,
            drain: self.config.drain_timeout,
            refusal: b"",
        }
    }

    fn serve(
        self,
        http: Protocols,
        limits: Limits,
        refusals: Refusals,
        resource: Resource,
        service: Answering,
    ) -> BoxFuture<'static, ()> {
        server::serve_counting(vec![self.acceptor], http, limits, service, self.down, refusals, resource)
            .boxed()
    }
}

fn answering(routes: Routes) -> Answering {
    let routes = routes.prepare();
    Box::new(move |request| routes.clone().call(request).map(|Ok(answer)| answer).boxed())
}

/// Dates answers by the hub's clock. hyper would use the machine's, and a simulation would then send other bytes in each run.
fn dated(service: Answering, io: Io) -> Answering {
    Box::new(move |request| {
        let (answered, io) = (service(request), io.clone());
        Box::pin(async move {
            let mut answer = answered.await;
            answer.headers_mut().insert(DATE, dates::header(io.now_ms() / 1000));
            answer
        })
    })
}

/// Adds gRPC reflection and, if given, the forums for operators. Reflection is guarded because a call of it may last for ever.
pub fn mount_for_operators(routes: Routes, forums: Option<ForumRpc>, check: OperatorCheck) -> Routes {
    let guard = move |request| check(&request).map(|()| request);
    let described = tonic_reflection::server::Builder::configure()
        .register_encoded_file_descriptor_set(v1::DESCRIPTORS)
        .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET);
    let described = described.build_v1().expect("our own descriptors can be read");
    let routes = routes.add_service(InterceptedService::new(described, guard.clone()));
    let Some(forums) = forums else { return routes };
    routes.add_service(InterceptedService::new(
        InterceptedService::new(forums.server(), accept_forum_key),
        guard,
    ))
}
