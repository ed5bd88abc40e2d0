//! The HTTP proxy through which a machine reaches the web, as the variables `HTTPS_PROXY` and `NO_PROXY` name it.

use std::{
    ffi::{OsStr, OsString},
    fmt, io,
};

use bytes::Bytes;
use http::{
    Request, Uri,
    header::{HOST, PROXY_AUTHORIZATION},
};
use http_body_util::Empty;
use hyper::{client::conn::http1, upgrade::Upgraded};
use hyper_util::{
    client::proxy::matcher::{Intercept, Matcher},
    rt::TokioIo,
};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_util::task::AbortOnDropHandle;

const UNUSABLE: &str =
    "HTTPS_PROXY is ignored, because it is no address such as http://user:password@proxy.example:3128";

/// A proxy, and the hosts that are reached without it.
pub struct OutgoingProxy {
    exceptions: Matcher,
    proxy: Intercept,
}

impl OutgoingProxy {
    /// Reads the variables, in either case. An error is a sentence for the operator.
    pub fn from_variables(
        variable: &dyn Fn(&OsStr) -> Option<OsString>,
    ) -> Result<Option<Self>, &'static str> {
        let read = |names: [&str; 2]| {
            let mut values = names.into_iter().filter_map(|name| variable(name.as_ref())?.into_string().ok());
            values.find(|value| !value.is_empty())
        };
        let Some(url) = read(["https_proxy", "HTTPS_PROXY"]) else { return Ok(None) };

        let proxy = Matcher::builder()
            .https(url.clone())
            .build_lossy()
            .intercept(&Uri::from_static("https://example.org"));
        let proxy = proxy.filter(|proxy| proxy.uri().scheme_str() == Some("http")).ok_or(UNUSABLE)?;
        let exceptions = Matcher::builder()
            .https(url)
            .no(read(["no_proxy", "NO_PROXY"]).unwrap_or_default())
            .build_lossy();
        Ok(Some(Self { exceptions, proxy }))
    }

    /// Returns whether `NO_PROXY` leaves this host to the proxy.
    pub(crate) fn serves(&self, host: &str) -> bool {
        format!("https://{host}").parse().is_ok_and(|uri| self.exceptions.intercept(&uri).is_some())
    }

    /// Asks for a tunnel to `host:port`, over a connection to the proxy.
    pub(crate) async fn tunnel(
        &self,
        connection: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
        authority: &str,
    ) -> io::Result<TokioIo<Upgraded>> {
        let connection = TokioIo::new(connection);
        let (mut sender, connection) = http1::handshake(connection).await.map_err(io::Error::other)?;
        let _driver = AbortOnDropHandle::new(tokio::spawn(connection.with_upgrades()));

        let mut request = Request::connect(authority).header(HOST, authority);
        if let Some(login) = self.proxy.basic_auth() {
            request = request.header(PROXY_AUTHORIZATION, login);
        }
        let request = request.body(Empty::<Bytes>::new()).map_err(io::Error::other)?;
        let answer = sender.send_request(request).await.map_err(io::Error::other)?;
        if !answer.status().is_success() {
            return Err(io::Error::other(format!("the proxy answers {}", answer.status())));
        }
        Ok(TokioIo::new(hyper::upgrade::on(answer).await.map_err(io::Error::other)?))
    }
}

/// Shows the proxy's `host:port`, without its password.
impl fmt::Display for OutgoingProxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let uri = self.proxy.uri();
        write!(f, "{}:{}", uri.host().unwrap_or_default(), uri.port_u16().unwrap_or(80))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(proxy: &str) -> Result<Option<OutgoingProxy>, &'static str> {
        OutgoingProxy::from_variables(&|name| match name.to_str()? {
            "HTTPS_PROXY" => Some(proxy.into()),
            "no_proxy" => Some(".shop.example, 10.0.0.0/8".into()),
            _ => None,
        })
    }

    #[test]
    fn the_usual_variables_are_understood() {
        for url in ["http://ann:secret@proxy.example:3128/", "proxy.example:3128"] {
            let proxy = read(url).unwrap().unwrap();
            assert_eq!(proxy.to_string(), "proxy.example:3128");
            assert_eq!(
                ["example.org", "hooks.shop.example", "10.1.2.3"].map(|host| proxy.serves(host)),
                [true, false, false]
            );
        }
        assert!(read("").unwrap().is_none());
        assert!(read("socks5://proxy.example:1080").is_err());
    }
}
