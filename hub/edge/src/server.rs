//! HTTP for browsers: which versions of it, and what a client may take of time and room.

use std::{io, sync::Arc};

use futures::future::BoxFuture;
use http::Request;
use hyper::body::Incoming;
use hyper_util::rt::TokioTimer;
use loop_net::{
    io::Acceptor,
    server::{self, Limits, Protocols},
    timed_io::Patience,
};
use loop_proto::overload::Resource;
use tokio_util::sync::CancellationToken;
use tonic::Status;

use super::{
    answer::{self, Answer},
    config::HttpConfig,
    environment::Environment,
    gate::{self, Gate},
    mount::Mounts,
    programs,
    service::Edge,
};
use crate::gateway::{CallError, Gateway};

/// Room for a URL at its limit and the headers beside it.
const HEAD_BYTES_MAX: usize = 72 * 1024;

/// What is said to whom there is no place for.
const REFUSAL: &[u8] =
    b"HTTP/1.1 503 Service Unavailable\r\nRetry-After: 2\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";

/// Requests at once on one HTTP/2 connection. A program that follows all the forums that it may has room for 64 other calls.
const STREAMS_MAX: u32 = crate::programs::FOLLOWERS_MAX + 64;

/// Bytes in flight of one HTTP/2 body: a form at its limit in a few rounds.
const WINDOW_BYTES: u32 = 64 * 1024;

/// Serves HTTP on all of `acceptors` alike until `shutdown`, then stops accepting, lets running requests finish within
/// [`HttpConfig::drain_timeout`] and returns. Fails only at the start, if the folder of static files cannot be opened.
pub fn serve(
    acceptors: Vec<Box<dyn Acceptor>>,
    config: HttpConfig,
    gateway: Arc<dyn Gateway>,
    mounts: Mounts,
    env: Arc<dyn Environment>,
    shutdown: CancellationToken,
) -> BoxFuture<'static, io::Result<()>> {
    Box::pin(async move {
        let limits = limits("http", &config);
        let refusals = env.refusals();
        let door = Arc::new(Door {
            gate: config.gate.clone(),
            env: env.clone(),
            down: shutdown.clone(),
            edge: Edge::new(config, gateway, mounts, env, shutdown.clone())?,
        });
        let service = move |request| {
            let door = door.clone();
            // hyper keeps room for this future as long as the connection is open. Without the box, that is 5 KiB.
            Box::pin(async move { door.answer(request).await })
        };
        server::serve_counting(
            acceptors,
            protocols(),
            limits,
            service,
            shutdown,
            refusals,
            Resource::Connections,
        )
        .await;
        Ok(())
    })
}

/// The edge behind its gate.
struct Door {
    gate: Gate,
    env: Arc<dyn Environment>,
    down: CancellationToken,
    edge: Edge,
}

impl Door {
    async fn answer(&self, request: Request<Incoming>) -> Answer {
        let must_wait = !self.gate.is_open() && gate::waits(request.uri().path());
        if must_wait && !self.gate.opens_soon(&self.down).await {
            return answer::dated(refusal_at_gate(&request), self.env.unix_seconds());
        }
        self.edge.answer(request).await
    }
}

/// Returns the answer to a request that has waited at the gate in vain.
pub(crate) fn refusal_at_gate<B>(request: &Request<B>) -> Answer {
    const CLOSED: &str = "this server has not finished its start or its upgrade: try again soon";
    match programs::is_call(request) {
        true => Status::unavailable(CLOSED).into_http::<tonic::body::Body>().map(Into::into),
        false => answer::unserved(&CallError::NotNow(CLOSED)),
    }
}

/// What a port on which HTTP is spoken allows.
pub fn limits(port: &'static str, config: &HttpConfig) -> Limits {
    Limits {
        port,
        connections_max: config.connections_max,
        // A network behind one address has many browsers, but nobody alone keeps all others out.
        of_one_address_max: config.connections_max.div_ceil(2),
        proxies: config.trusted_proxies.clone(),
        untaken_bytes_max: config.untaken_bytes_max,
        patience: Patience {
            first: config.first_timeout,
            idle: config.idle_timeout,
            head: config.head_timeout,
            write: config.write_stall_timeout,
        },
        drain: config.drain_timeout,
        refusal: REFUSAL,
    }
}

/// Both versions of HTTP.
pub fn protocols() -> Protocols {
    let mut http = Protocols::default();
    http.http1
        .timer(TokioTimer::new())
        // Kept by `TimedIo`; and the clock of `Date` is ours.
        .header_read_timeout(None)
        .auto_date_header(false)
        .half_close(true)
        .max_buf_size(HEAD_BYTES_MAX);
    http.http2
        .timer(TokioTimer::new())
        .auto_date_header(false)
        .max_concurrent_streams(STREAMS_MAX)
        .max_header_list_size(HEAD_BYTES_MAX as u32)
        .initial_stream_window_size(WINDOW_BYTES)
        .initial_connection_window_size(4 * WINDOW_BYTES);
    http
}
