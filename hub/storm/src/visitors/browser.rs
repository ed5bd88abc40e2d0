//! The way to a hub's port for browsers, and one visitor's requests over it.
//!
//! A hub counts rates and connections by address, and believes a proxy on its own machine. So each visitor states an address of its own
//! as a proxy would, and meets the same limits as a person. No limit is switched off.

use std::{
    io,
    net::{Ipv4Addr, SocketAddr, UdpSocket},
    rc::Rc,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use anyhow::{Context, Result, anyhow};
use bytes::Bytes;
use data_encoding::HEXLOWER;
use futures::FutureExt;
use http::{Method, Request, Response, Uri};
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use loop_net::{
    io::{BoxedConnection, Io},
    tls::Web,
    web_server::WebServer,
};
use serde_json::Value;
use tokio::{
    net::{TcpSocket, lookup_host},
    time::timeout,
};

use super::judgement::Trouble;
use crate::machine;

/// As in the chat page.
const ANSWER_WITHIN: Duration = Duration::from_secs(20);
const ANSWER_BYTES_MAX: usize = 1 << 20;

/// 198.18.0.0/15 is set aside for benchmarks (RFC 2544), so no real visitor shares an address with ours.
const FIRST_ADDRESS: Ipv4Addr = Ipv4Addr::new(198, 18, 0, 0);
const ADDRESSES: u32 = 1 << 17;

/// Where visitors go.
pub(super) struct Target {
    url: Uri,
    address: SocketAddr,
    tls: Option<Web>,
    /// Where in their network the visitors' addresses begin. The hub still counts what the last storm has sent from its own.
    offset: u32,
    /// Dials `address`, whatever it is asked for.
    pub io: Io,
}

impl Target {
    /// The hub at this URL.
    pub async fn at(url: &Uri) -> Result<Self> {
        Self::first_of(url, resolve(url).await?).await
    }

    /// The hub that names `host:port` as its address, with TLS if it speaks that. One on this machine is reached over loopback if
    /// possible, because only there does it believe the visitors' addresses.
    pub async fn named(authority: &str, is_here: bool) -> Result<Self> {
        let url = |scheme| format!("{scheme}://{authority}").parse::<Uri>();
        let (secure, plain) = (url("https")?, url("http")?);
        let here = is_here.then(|| SocketAddr::from((Ipv4Addr::LOCALHOST, port(&secure))));
        let resolved = resolve(&secure).await.or_else(|error| here.map(|_| Vec::new()).ok_or(error))?;
        let addresses: Vec<SocketAddr> = here.into_iter().chain(resolved).collect();
        match Self::first_of(&secure, addresses.clone()).await {
            Err(error) if matches!(tls_error(&error), Some(rustls::Error::InvalidMessage(_))) => {
                Self::first_of(&plain, addresses).await
            }
            found => found,
        }
    }

    async fn first_of(url: &Uri, addresses: Vec<SocketAddr>) -> Result<Self> {
        let tls = (url.scheme_str() == Some("https"))
            .then(|| Web::trusting(rustls_native_certs::load_native_certs().certs));
        let mut last = anyhow!("it has no address");
        for address in addresses {
            let count = AtomicUsize::new(0);
            let dial = move |_: String| connect(address, count.fetch_add(1, Ordering::Relaxed)).boxed();
            let io = Io::system().with_dial(Arc::new(dial));
            let offset = io.random_below(ADDRESSES as usize) as u32;
            let target = Self { url: url.clone(), address, tls: tls.clone(), offset, io };
            match timeout(ANSWER_WITHIN, target.dial()).await.unwrap_or_else(|late| Err(late.into())) {
                Ok(_) => return Ok(target),
                // Whoever has answered says more than an address at which nobody listens.
                Err(_) if tls_error(&last).is_some() => {}
                Err(error) => last = error.into(),
            }
        }
        let remedy = match tls_error(&last) {
            Some(rustls::Error::InvalidCertificate(_)) => "for an authority of your own, set SSL_CERT_FILE",
            _ => "give its address for browsers with --url",
        };
        Err(last.context(format!("the hub is not reached at {url} ({remedy})")))
    }

    /// Without a slash at its end.
    pub fn url(&self) -> String {
        self.url.to_string().trim_end_matches('/').to_owned()
    }

    pub const fn is_loopback(&self) -> bool {
        self.address.ip().is_loopback()
    }

    /// Only an address of one's own can be bound.
    pub fn is_on_this_machine(&self) -> bool {
        UdpSocket::bind((self.address.ip(), 0)).is_ok()
    }

    /// A session id or a password.
    pub fn secret(&self) -> String {
        HEXLOWER.encode(&self.io.random_id())
    }

    async fn dial(&self) -> io::Result<BoxedConnection> {
        match &self.tls {
            Some(tls) => tls.dial(&self.io, self.url.host().unwrap_or_default(), self.address.port()).await,
            None => self.io.dial(String::new()).await,
        }
    }
}

fn port(url: &Uri) -> u16 {
    url.port_u16().unwrap_or(if url.scheme_str() == Some("https") { 443 } else { 80 })
}

async fn resolve(url: &Uri) -> Result<Vec<SocketAddr>> {
    let host = url.host().unwrap_or_default();
    let found = lookup_host(format!("{host}:{}", port(url))).await;
    Ok(found.with_context(|| format!("{host} is not found: give the hub's address with --url"))?.collect())
}

fn tls_error(error: &anyhow::Error) -> Option<&rustls::Error> {
    error.downcast_ref::<io::Error>()?.get_ref()?.downcast_ref()
}

async fn connect(to: SocketAddr, count: usize) -> io::Result<BoxedConnection> {
    let socket = if to.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    // One address has ports for only 28,000 connections.
    if to.is_ipv4() && to.ip().is_loopback() {
        socket.bind(machine::source(std::process::id(), count).into())?;
    }
    let stream = socket.connect(to).await?;
    stream.set_nodelay(true)?;
    // After an orderly close, the hub would keep a watcher's place until a second write fails, and the next storm would lack it.
    stream.set_zero_linger()?;
    Ok(Box::new(stream))
}

/// One connection of a visitor, which is opened again when it has ended.
pub(super) struct Browser {
    target: Rc<Target>,
    address: Ipv4Addr,
    pub session: String,
    /// With it, a write that comes after the site's removal is refused. Empty: none is stated.
    pub site: String,
    server: Option<WebServer<Full<Bytes>>>,
}

impl Browser {
    /// That of the visitor with this number.
    pub fn new(target: &Rc<Target>, number: u32, site: &str) -> Self {
        let address = Ipv4Addr::from_bits(FIRST_ADDRESS.to_bits() + (target.offset + number) % ADDRESSES);
        Self {
            target: target.clone(),
            address,
            session: target.secret(),
            site: site.to_owned(),
            server: None,
        }
    }

    /// Calls a route of `/api/v1`, by POST if there is a body. It goes on in the session that the answer names.
    pub async fn call(&mut self, route: &str, body: Option<Value>) -> Result<Value, Trouble> {
        let answer = in_time(async { json(self.ask(route, body).await?).await }).await?;
        if let Some(session) = answer["session"].as_str().filter(|session| !session.is_empty()) {
            session.clone_into(&mut self.session);
        }
        Ok(answer)
    }

    /// Opens a stream, which lasts as long as this browser.
    pub async fn open(&mut self, route: &str) -> Result<Incoming, Trouble> {
        Ok(in_time(self.ask(route, None)).await?.into_body())
    }

    async fn ask(&mut self, route: &str, body: Option<Value>) -> Result<Response<Incoming>, Trouble> {
        let request = self.request(route, body).map_err(|error| Trouble::Unexpected(error.to_string()))?;
        // A hub closes idle connections. A browser then sends its request again, on a new one.
        let reused = match &mut self.server {
            Some(server) => server.ask(request.clone()).await.ok(),
            None => None,
        };
        let answer = match reused {
            Some(answer) => answer,
            None => {
                let connection = self.target.dial().await.map_err(|error| Trouble::of_connecting(&error))?;
                let server = self.server.insert(WebServer::over(connection).await.map_err(unserved)?);
                server.ask(request).await.map_err(unserved)?
            }
        };
        if answer.status().is_success() {
            return Ok(answer);
        }
        let status = answer.status().as_u16();
        let problem = json(answer).await.unwrap_or_default();
        let field = |name| problem[name].as_str().unwrap_or_default();
        Err(Trouble::of_refusal(status, field("code"), field("detail")))
    }

    fn request(&self, route: &str, body: Option<Value>) -> http::Result<Request<Full<Bytes>>> {
        let url = &self.target.url;
        let mut request = Request::builder()
            .uri(format!("{}/api/v1/{route}", url.path().trim_end_matches('/')))
            .header("host", url.authority().map_or("", |authority| authority.as_str()))
            .header("x-forwarded-for", self.address.to_string())
            .header("loop-session", &self.session);
        if !self.site.is_empty() {
            request = request.header("loop-site", &self.site);
        }
        if body.is_some() {
            request = request.method(Method::POST).header("content-type", "application/json");
        }
        request.body(body.map(|body| body.to_string().into()).unwrap_or_default())
    }
}

async fn in_time<T>(request: impl Future<Output = Result<T, Trouble>>) -> Result<T, Trouble> {
    timeout(ANSWER_WITHIN, request)
        .await
        .map_err(|_| unserved(format!("no answer within {ANSWER_WITHIN:?}")))?
}

async fn json(answer: Response<Incoming>) -> Result<Value, Trouble> {
    let body = Limited::new(answer.into_body(), ANSWER_BYTES_MAX).collect().await.map_err(unserved)?;
    serde_json::from_slice(&body.to_bytes())
        .map_err(|_| Trouble::Unexpected("an answer is not JSON, so this is no hub".to_owned()))
}

fn unserved(error: impl ToString) -> Trouble {
    Trouble::Unserved(error.to_string())
}
