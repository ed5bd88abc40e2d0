//! Addresses of hubs, and connections to them. Where an address begins with `https://`, a hub must prove to have that name, as to browsers.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    sync::Arc,
};

use loop_device_proto::addresses::is_public;
use rustls::{ClientConfig, RootCertStore, crypto::ring, pki_types::ServerName};
use rustls_native_certs::load_native_certs;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::{TcpStream, lookup_host},
    sync::OnceCell,
    task::spawn_blocking,
};
use tokio_rustls::TlsConnector;

const HTTPS: &str = "https://";
/// As at a hub.
const FOLDER_BYTES_MAX: usize = 128;
/// Made for the first hub that needs it: a machine has more than a hundred authorities.
static TLS: OnceCell<TlsConnector> = OnceCell::const_new();

/// Over which a hub is spoken to.
pub trait Connection: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Connection for T {}

/// `host:port` or `https://host:port`, with the folder of a proxy if there is one, out of that or of a URL as hubs print it.
/// `None`: it is no hub's address.
pub fn hub_address(text: &str) -> Option<String> {
    let (scheme, usual_port, rest) = match text.split_once("://") {
        Some(("https", rest)) => (HTTPS, ":443", rest),
        Some(("http", rest)) => ("", ":80", rest),
        _ => ("", "", text),
    };
    let rest = rest.trim_end_matches('/');
    let (rest, folder) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let is_name = |name: &str| {
        !matches!(name, "" | "." | "..")
            && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte))
    };
    if folder.len() > FOLDER_BYTES_MAX || !folder.split('/').skip(1).all(is_name) {
        return None;
    }
    let has_port = rest.rsplit(']').next().is_some_and(|end| end.contains(':'));
    let address = if has_port { rest.to_owned() } else { format!("{rest}{usual_port}") };
    let harmless = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_' | ':' | '[' | ']');
    let fine = address.rsplit_once(':').is_some_and(|(host, port)| {
        !host.is_empty() && host.len() <= 253 && port.parse::<u16>().is_ok_and(|port| port > 0)
    });
    (fine && address.chars().all(harmless)).then(|| format!("{scheme}{address}{folder}"))
}

/// The address of a hub of the same group, as the one at `by` has told it: `host:port`. It speaks HTTPS if `by` does.
pub fn of_group(by: &str, told: &str) -> Option<String> {
    hub_address(&format!("{}{told}", if by.starts_with(HTTPS) { HTTPS } else { "" }))
}

/// What follows the scheme.
pub fn location(address: &str) -> &str {
    address.strip_prefix(HTTPS).unwrap_or(address)
}

/// Whether a hub proves its name, and nobody on the way reads or changes what it says.
pub fn is_https(address: &str) -> bool {
    address.starts_with(HTTPS)
}

/// Connects to a hub; only `everywhere` also within this machine's own network. Answers where it is, too.
pub async fn dial(address: &str, everywhere: bool) -> io::Result<(IpAddr, Box<dyn Connection>)> {
    let authority = location(address).split('/').next().unwrap_or_default();
    let found = lookup_host(authority).await?;
    let found: Vec<SocketAddr> = found.filter(|found| everywhere || is_public(found.ip())).collect();
    let plain = TcpStream::connect(found.as_slice()).await?;
    plain.set_nodelay(true)?;
    let there = plain.peer_addr()?.ip();
    if !address.starts_with(HTTPS) {
        return Ok((there, Box::new(plain)));
    }
    let host = authority.rsplit_once(':').map_or(authority, |(host, _)| host);
    let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned()).map_err(io::Error::other)?;
    let tls = TLS.get_or_try_init(|| async { spawn_blocking(tls).await.map_err(io::Error::other)? }).await?;
    Ok((there, Box::new(tls.connect(name, plain).await?)))
}

/// Believes the authorities that this machine trusts.
#[expect(deprecated, reason = "it has no key exchange against quantum computers; what has one needs cmake")]
fn tls() -> io::Result<TlsConnector> {
    let mut known = RootCertStore::empty();
    known.add_parsable_certificates(load_native_certs().certs);
    if known.is_empty() {
        return Err(io::Error::other("this machine trusts no authority: install ca-certificates"));
    }
    let mut config = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?
        .with_root_certificates(known)
        .with_no_client_auth();
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(TlsConnector::from(Arc::new(config)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hub_is_named_by_host_and_port_or_by_its_url() {
        for (text, address) in [
            ("127.0.0.1:8080", "127.0.0.1:8080"),
            ("http://a.example:8080/", "a.example:8080"),
            ("http://a.example", "a.example:80"),
            ("https://a.example", "https://a.example:443"),
            ("https://a.example/our/chat/", "https://a.example:443/our/chat"),
            ("http://a.example/chat", "a.example:80/chat"),
            ("https://[2001:db8::1]", "https://[2001:db8::1]:443"),
        ] {
            assert_eq!(hub_address(text).as_deref(), Some(address));
            assert_eq!(hub_address(address).as_deref(), Some(address));
        }
        for wrong in [
            "a.example",
            "https://",
            "ftp://a.example:21",
            "https://a.example:99999",
            "https://a b",
            "https://a/b?c",
        ] {
            assert_eq!(hub_address(wrong), None, "{wrong}");
        }
        assert_eq!(of_group("https://a.example:443", "b.example:443").unwrap(), "https://b.example:443");
        assert_eq!(of_group("a.example:80", "b.example:80").unwrap(), "b.example:80");
    }

    #[tokio::test]
    async fn a_hub_elsewhere_does_not_make_this_machine_knock_in_its_own_network() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        assert!(dial(&address, false).await.is_err());
        assert!(dial(&address, true).await.is_ok_and(|(there, _)| there.is_loopback()));
    }
}
