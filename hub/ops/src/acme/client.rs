//! HTTPS requests to a certificate authority, each over a connection of its own.

use std::{error::Error as StdError, mem::take, pin::Pin, sync::Arc, time::Duration};

use bytes::Bytes;
use http::{
    HeaderValue, Request, Response,
    header::{HOST, USER_AGENT},
};
use http_body_util::{BodyExt, Limited};
use instant_acme::{BodyWrapper, BytesResponse, Error, HttpClient};
use loop_net::{
    io::Io,
    tls::Web,
    web_server::{WebServer, retry_after},
};
use parking_lot::Mutex;
use rustls_native_certs::load_native_certs;
use serde_json::Value;
use tokio::{task::spawn_blocking, time::timeout};

/// How long each of its answers may take.
const ANSWERS_WITHIN: Duration = Duration::from_secs(30);
/// Longest answer, bytes: a certificate with its chain has a few thousand.
const ANSWER_BYTES_MAX: usize = 1 << 20;

type BoxError = Box<dyn StdError + Send + Sync>;

/// Wraps an error that is not the ACME library's.
pub fn other(error: impl Into<BoxError>) -> Error {
    Error::Other(error.into())
}

/// The client for one attempt. Cheap to clone.
#[derive(Clone)]
pub struct Client {
    io: Io,
    web: Web,
    /// The ACME library does not report the `Retry-After` of an error, so it is recorded here.
    rate_limit: Arc<Mutex<Option<Duration>>>,
}

impl Client {
    /// Trusts the authorities that this machine trusts.
    pub async fn new(io: Io) -> Result<Self, Error> {
        let trusted = spawn_blocking(load_native_certs).await.map_err(other)?;
        if trusted.certs.is_empty() {
            return Err(other("this machine trusts no authority: install ca-certificates"));
        }
        Ok(Self { io, web: Web::trusting(trusted.certs), rate_limit: Arc::default() })
    }

    /// How long the authority wants to be left alone, if it has answered 429 or 503.
    pub fn rate_limit(&self) -> Option<Duration> {
        *self.rate_limit.lock()
    }

    /// Fetches a JSON document that needs no account. Also returns its `Retry-After`.
    pub async fn get(&self, url: &str) -> Result<(Value, Option<Duration>), Error> {
        let request = Request::get(url).header(USER_AGENT, concat!("loop-hub/", env!("CARGO_PKG_VERSION")));
        let answer = self.send(request.body(BodyWrapper::default())?).await?;
        if !answer.status().is_success() {
            return Err(other(format!("the authority answers {}", answer.status())));
        }
        Ok((serde_json::from_slice(answer.body())?, retry_after(answer.headers(), self.io.now_ms())))
    }

    async fn send(&self, request: Request<BodyWrapper<Bytes>>) -> Result<Response<Bytes>, Error> {
        let answered = timeout(ANSWERS_WITHIN, ask(&self.io, &self.web, request)).await;
        let answer = answered.map_err(|_| other("the authority does not answer"))?.map_err(other)?;
        if matches!(answer.status().as_u16(), 429 | 503) {
            *self.rate_limit.lock() =
                Some(retry_after(answer.headers(), self.io.now_ms()).unwrap_or_default());
        }
        Ok(answer)
    }
}

impl HttpClient for Client {
    fn request(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> Pin<Box<dyn Future<Output = Result<BytesResponse, Error>> + Send>> {
        let client = self.clone();
        Box::pin(async move {
            let (parts, body) = client.send(request).await?.into_parts();
            Ok(BytesResponse { parts, body: Box::new(body) })
        })
    }
}

async fn ask(
    io: &Io,
    web: &Web,
    mut request: Request<BodyWrapper<Bytes>>,
) -> Result<Response<Bytes>, BoxError> {
    let uri = take(request.uri_mut());
    let (Some(authority), Some(path)) = (uri.authority(), uri.path_and_query()) else {
        return Err("the authority has no address".into());
    };
    *request.uri_mut() = path.as_str().parse()?;
    request.headers_mut().insert(HOST, HeaderValue::from_str(authority.as_str())?);
    let connection =
        web.dial(io, authority.host(), authority.port_u16().unwrap_or(443)).await.map_err(Web::explain)?;
    let mut server = WebServer::over(connection).await?;
    let (parts, body) = server.ask(request).await?.into_parts();
    let body = Limited::new(body, ANSWER_BYTES_MAX).collect().await?.to_bytes();
    Ok(Response::from_parts(parts, body))
}
