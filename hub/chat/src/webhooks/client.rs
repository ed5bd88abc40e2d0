//! One POST to a webhook or a push service, over a connection of its own. It follows no redirect, and reads no body.

use std::{error::Error, net::SocketAddr, sync::Arc, time::Duration};

use bytes::Bytes;
use http::{
    HeaderMap, Request, StatusCode,
    header::{HOST, USER_AGENT},
};
use http_body_util::Full;
use ipnetwork::IpNetwork;
use loop_net::{
    io::Io,
    tls::Web,
    web_server::{WebServer, retry_after},
};
use tokio::{net::lookup_host, sync::OnceCell, task::spawn_blocking, time::timeout};
use url::{Position, Url};

use super::addresses::may_call;
use crate::outbox::Cause;

/// The specification recommends 15 to 30 seconds.
const ANSWER_WITHIN: Duration = Duration::from_secs(20);
/// So long one of several addresses may take to connect, as where IPv6 leads nowhere.
const CONNECTED_WITHIN: Duration = Duration::from_secs(5);

/// Owners read these, so none says whether a name exists in the operator's network.
#[derive(Debug, thiserror::Error)]
pub(super) enum PostError {
    #[error("its name has no public address")]
    NoAddress,
    #[error("no answer within {} seconds", ANSWER_WITHIN.as_secs())]
    Timeout,
    #[error("{0}")]
    Unreachable(Box<dyn Error + Send + Sync>),
    #[error("{0}")]
    Failed(Box<dyn Error + Send + Sync>),
}

impl PostError {
    /// A receiver that has got the request may have hung or crashed because of it.
    pub const fn cause(&self) -> Cause {
        match self {
            Self::NoAddress | Self::Unreachable(_) => Cause::Receiver,
            Self::Timeout | Self::Failed(_) => Cause::Unclear,
        }
    }
}

pub(super) struct Post {
    pub url: String,
    pub headers: Vec<(&'static str, String)>,
    pub body: Vec<u8>,
}

#[derive(Debug)]
pub(super) struct Answer {
    pub status: StatusCode,
    pub headers: HeaderMap,
    pub retry_after: Option<Duration>,
}

fn failed(error: impl Into<Box<dyn Error + Send + Sync>>) -> PostError {
    PostError::Failed(error.into())
}

pub(super) struct Client {
    io: Io,
    /// Loaded with the first webhook, which most hubs never have.
    web: OnceCell<Web>,
}

impl Client {
    pub fn new(io: Io) -> Self {
        let patient = io.clone();
        let io = io.with_dial(Arc::new(move |authority| {
            let io = patient.clone();
            Box::pin(async move { timeout(CONNECTED_WITHIN, io.dial(authority)).await? })
        }));
        Self { io, web: OnceCell::new() }
    }

    pub async fn post(
        &self,
        Post { url, headers, body }: Post,
        allowed: &[IpNetwork],
    ) -> Result<Answer, PostError> {
        let url = Url::parse(&url).map_err(failed)?;
        let request = Request::post(&url[Position::BeforePath..Position::AfterQuery])
            .header(HOST, &url[Position::BeforeHost..Position::AfterPort])
            .header(USER_AGENT, concat!("loop-hub/", env!("CARGO_PKG_VERSION")));
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, value));
        let request = request.body(Full::new(Bytes::from(body))).map_err(failed)?;
        let asked = async {
            let mut server = self.connect(&url, allowed).await?;
            let answer = server.ask(request).await.map_err(failed)?;
            Ok(Answer {
                status: answer.status(),
                headers: answer.headers().clone(),
                retry_after: retry_after(answer.headers(), self.io.now_ms()),
            })
        };
        timeout(ANSWER_WITHIN, asked).await.map_err(|_| PostError::Timeout)?
    }

    async fn connect(&self, url: &Url, allowed: &[IpNetwork]) -> Result<WebServer<Full<Bytes>>, PostError> {
        let (host, port) = url.host_str().zip(url.port_or_known_default()).ok_or(PostError::NoAddress)?;
        let is_https = url.scheme() == "https";
        let resolved = lookup_host(format!("{host}:{port}")).await.map_err(|_| PostError::NoAddress)?;
        let addresses: Vec<SocketAddr> =
            resolved.filter(|one| may_call(one.ip(), is_https, allowed)).collect();
        let mut error = PostError::NoAddress;
        for address in addresses {
            // The name is not resolved a second time, when it could lead elsewhere.
            let connected = match is_https {
                true => self.web().await?.dial_at(&self.io, host, address).await,
                false => self.io.dial(address.to_string()).await,
            };
            match connected {
                Ok(connection) => return WebServer::over(connection).await.map_err(failed),
                Err(cause) => error = PostError::Unreachable(cause.into()),
            }
        }
        Err(error)
    }

    async fn web(&self) -> Result<&Web, PostError> {
        let load = || spawn_blocking(|| Web::trusting(rustls_native_certs::load_native_certs().certs));
        self.web.get_or_try_init(load).await.map_err(failed)
    }
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpListener,
    };

    use super::*;

    #[tokio::test]
    async fn a_name_is_checked_after_resolving_and_a_redirect_is_not_followed() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let post = |url| Post { url, headers: Vec::new(), body: Vec::new() };
        for scheme in ["http", "https"] {
            let url = format!("{scheme}://localhost:{port}/");
            let refused = Client::new(Io::system()).post(post(url), &[]).await;
            assert!(matches!(refused, Err(PostError::NoAddress)), "{refused:?}");
        }
        let receiver = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut head = [0; 17];
            stream.read_exact(&mut head).await.unwrap();
            assert_eq!(&head, b"POST /allowed?a=1", "the refused ones have not connected");
            stream
                .write_all(b"HTTP/1.1 307 Moved\r\nlocation: /other\r\ncontent-length: 0\r\n\r\n")
                .await
                .unwrap();
            stream
        };
        let client = Client::new(Io::system());
        let allowed = ["127.0.0.1".parse().unwrap()];
        let url = format!("http://localhost:{port}/allowed?a=1#b");
        let (answer, _stream) = tokio::join!(client.post(post(url), &allowed), receiver);
        assert_eq!(answer.unwrap().status, StatusCode::TEMPORARY_REDIRECT);
    }
}
