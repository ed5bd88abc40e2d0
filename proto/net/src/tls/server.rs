//! How connections begin on a port that speaks TLS: with a handshake or, where that will do, in plain text. Whoever else speaks
//! plain text gets one answer, which says what to do.

use std::{convert::Infallible, future::ready, io, net::SocketAddr, sync::Arc};

use futures::future::BoxFuture;
use http::{Request, Response, StatusCode, header::CONTENT_TYPE};
use hyper::{body::Incoming, service::service_fn};
use hyper_util::{
    rt::{TokioExecutor, TokioIo},
    server::conn::auto,
};
use rustls::ServerConfig;
use tokio_rustls::TlsAcceptor;
use tonic::{Status, body::Body};

use super::plain_text::PlainText;
use crate::{
    io::{Acceptor, BoxedConnection, Greeted, Handshake},
    peekable::Peekable,
};

/// The first byte of a handshake. No version of HTTP begins with it.
const HANDSHAKE: u8 = 0x16;

/// How connections begin.
pub struct Server {
    tls: TlsAcceptor,
    plain_text: PlainText,
    refusal: &'static str,
}

impl Server {
    /// By `config`. Whoever speaks plain text although that will not do is told `refusal`.
    pub fn new(config: ServerConfig, plain_text: PlainText, refusal: &'static str) -> Self {
        Self { tls: TlsAcceptor::from(Arc::new(config)), plain_text, refusal }
    }

    /// `acceptor`, whose connections begin so.
    pub fn on(self, acceptor: Box<dyn Acceptor>) -> Box<dyn Acceptor> {
        Box::new(Guarded { acceptor, server: Arc::new(self) })
    }
}

impl Handshake for Server {
    fn greet(&self, io: BoxedConnection, from: SocketAddr) -> BoxFuture<'static, Option<Greeted>> {
        let (tls, refusal) = (self.tls.clone(), self.refusal);
        let may_be_plain = self.plain_text.will_do_from(from.ip());
        Box::pin(async move {
            let mut io = Peekable::new(io);
            if io.begins_with(&[HANDSHAKE]).await.ok()? {
                let io = tls.accept(io).await.ok()?;
                // Nobody is asked for a certificate but by hubs for one of their group, and none other is taken.
                let is_hub = io.get_ref().1.peer_certificates().is_some();
                return Some(Greeted { io: Box::new(io), is_secure: true, is_hub });
            }
            if may_be_plain {
                return Some(Greeted { io: Box::new(io), is_secure: false, is_hub: false });
            }
            refuse(io, refusal).await;
            None
        })
    }
}

/// Answers whatever is asked with `why`.
async fn refuse(io: Peekable<BoxedConnection>, why: &'static str) {
    let answer =
        service_fn(move |request: Request<Incoming>| ready(Ok::<_, Infallible>(refusal(&request, why))));
    // Whether it listens is its own affair.
    let _ = auto::Builder::new(TokioExecutor::new()).serve_connection(TokioIo::new(io), answer).await;
}

fn refusal<B>(request: &Request<B>, why: &str) -> Response<Body> {
    let kind = request.headers().get(CONTENT_TYPE);
    if kind.is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc")) {
        return Status::failed_precondition(why).into_http();
    }
    let mut answer = Response::new(Body::new(format!("{why}\n")));
    *answer.status_mut() = StatusCode::BAD_REQUEST;
    answer
}

/// A socket whose connections begin as `server` says.
struct Guarded {
    acceptor: Box<dyn Acceptor>,
    server: Arc<Server>,
}

impl Acceptor for Guarded {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(BoxedConnection, SocketAddr)>> {
        self.acceptor.accept()
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.acceptor.local_addr()
    }

    fn handshake(&self) -> Option<Arc<dyn Handshake>> {
        Some(self.server.clone())
    }
}
