//! Dialling servers of others, which are known by their names and the authorities that this machine trusts.

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use rustls::{
    ClientConfig,
    pki_types::{CertificateDer, ServerName},
};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

use super::{
    provider::{HTTP1, provider},
    trust::{Trust, in_words},
};
use crate::io::{BoxedConnection, Io};

/// A proxy that hangs must leave time for the direct way.
const THROUGH_PROXY_WITHIN: Duration = Duration::from_secs(8);

/// Dials them. Cheap to clone.
#[derive(Clone)]
pub struct Web {
    connector: TlsConnector,
}

impl Web {
    /// Knows those for which one of `authorities` vouches. Machines have some that cannot be read: these are left out.
    pub fn trusting(authorities: impl IntoIterator<Item = CertificateDer<'static>>) -> Self {
        Self::with(Trust::new(authorities.into_iter().collect()))
    }

    /// Accepts any certificate. That is only for a connection which would otherwise be made in plain text (RFC 7435).
    pub fn trusting_anybody() -> Self {
        Self::with(Trust::in_anybody())
    }

    fn with(trust: Arc<Trust>) -> Self {
        let mut config = ClientConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .expect("the provider has what TLS needs")
            .dangerous()
            .with_custom_certificate_verifier(trust)
            .with_no_client_auth();
        config.alpn_protocols = vec![HTTP1.to_vec()];
        Self { connector: TlsConnector::from(Arc::new(config)) }
    }

    /// A connection to `host`, over which HTTP/1.1 is spoken.
    pub async fn dial(&self, io: &Io, host: &str, port: u16) -> io::Result<BoxedConnection> {
        self.reach(io, host, &format!("{host}:{port}")).await
    }

    /// Does the same at an address that the caller has checked. Not even a proxy resolves the name again, when it could lead elsewhere.
    pub async fn dial_at(&self, io: &Io, host: &str, address: SocketAddr) -> io::Result<BoxedConnection> {
        self.reach(io, host, &address.to_string()).await.map_err(Self::explain)
    }

    /// Encrypts a connection to `host` over which another protocol than HTTP is spoken. An error is a sentence.
    pub async fn encrypt(&self, host: &str, plain: BoxedConnection) -> io::Result<BoxedConnection> {
        let connecting = self.connector.with_alpn(Vec::new()).connect(name_of(host)?, plain);
        Ok(Box::new(connecting.await.map_err(Self::explain)?))
    }

    /// Tries the proxy, and then the direct way. Released hubs ignore a proxy, so some have one that does not reach their receivers.
    async fn reach(&self, io: &Io, host: &str, authority: &str) -> io::Result<BoxedConnection> {
        let directly = async || self.handshake(host, io.dial(authority.to_owned()).await?).await;
        let Some(proxy) = io.outgoing_proxy().filter(|proxy| proxy.serves(host)) else {
            return directly().await;
        };

        let tunnelled = async {
            let tunnel = proxy.tunnel(io.dial(proxy.to_string()).await?, authority).await?;
            self.handshake(host, Box::new(tunnel)).await
        };
        let why = match timeout(THROUGH_PROXY_WITHIN, tunnelled).await.unwrap_or_else(|late| Err(late.into()))
        {
            Ok(connection) => return Ok(connection),
            Err(why) => Self::explain(why),
        };
        directly().await.map_err(|error| {
            io::Error::other(format!("through the proxy: {why}; without it: {}", Self::explain(error)))
        })
    }

    async fn handshake(&self, host: &str, plain: BoxedConnection) -> io::Result<BoxedConnection> {
        Ok(Box::new(self.connector.connect(name_of(host)?, plain).await?))
    }

    /// Turns an error of [`Self::dial`] into a sentence. That function returns rustls's own errors, because programs match on them.
    pub fn explain(error: io::Error) -> io::Error {
        error.get_ref().and_then(|inner| inner.downcast_ref()).map(in_words).unwrap_or(error)
    }
}

fn name_of(host: &str) -> io::Result<ServerName<'static>> {
    ServerName::try_from(host.trim_matches(['[', ']']).to_owned()).map_err(io::Error::other)
}
