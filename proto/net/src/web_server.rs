//! Asking a web server in HTTP/1.1, over any connection to it. Never knows what is asked, nor how long anybody waits for it.

use std::{
    error::Error,
    time::{Duration, UNIX_EPOCH},
};

use http::{HeaderMap, Request, Response, header::RETRY_AFTER};
use hyper::{
    body::{Body, Incoming},
    client::conn::http1,
};
use hyper_util::rt::TokioIo;
use tokio_util::task::AbortOnDropHandle;

use crate::io::{Connection, connect};

/// Connected for as long as there is this: answers are to be read before it goes.
pub struct WebServer<B> {
    sender: http1::SendRequest<B>,
    _connection: AbortOnDropHandle<()>,
}

impl<B> WebServer<B>
where
    B: Body + Send + 'static,
    B::Data: Send,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    /// The one at `host:port`, in plain text.
    pub async fn connect(address: &str) -> Result<Self, Box<dyn Error + Send + Sync>> {
        Ok(Self::over(connect(address).await?).await?)
    }

    /// The one at the other end of this connection.
    pub async fn over(connection: impl Connection) -> hyper::Result<Self> {
        let (sender, connection) = http1::handshake(TokioIo::new(connection)).await?;
        // Whatever ends it is seen by the sender.
        let connection = tokio::spawn(async move { drop(connection.await) });
        Ok(Self { sender, _connection: AbortOnDropHandle::new(connection) })
    }

    /// Its answer, of which the body has yet to come.
    pub async fn ask(&mut self, request: Request<B>) -> hyper::Result<Response<Incoming>> {
        self.sender.ready().await?;
        self.sender.send_request(request).await
    }
}

/// Reads `Retry-After`, which is a number of seconds or a date.
pub fn retry_after(headers: &HeaderMap, now_ms: u64) -> Option<Duration> {
    let text = headers.get(RETRY_AFTER)?.to_str().ok()?;
    if let Ok(seconds) = text.parse() {
        return Some(Duration::from_secs(seconds));
    }
    httpdate::parse_http_date(text).ok()?.duration_since(UNIX_EPOCH + Duration::from_millis(now_ms)).ok()
}

#[cfg(test)]
mod tests {
    use http::HeaderValue;

    use super::*;

    #[test]
    fn retry_after_is_seconds_or_a_date() {
        let read = |text| {
            retry_after(&HeaderMap::from_iter([(RETRY_AFTER, HeaderValue::from_static(text))]), 60_000)
        };
        assert_eq!(read("120"), Some(Duration::from_secs(120)));
        assert_eq!(read("Thu, 01 Jan 1970 00:10:00 GMT"), Some(Duration::from_secs(540)));
        assert_eq!(read("soon"), None);
    }
}
