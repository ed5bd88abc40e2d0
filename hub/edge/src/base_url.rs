//! How the browser reached us: scheme, host, port and folder, also through proxies.
//!
//! Ends up in pages and stored links, so that a host with anything but host characters is refused.

use std::borrow::Cow;

use http::{HeaderMap, Uri, header::HOST, request::Parts};
use loop_net::{callers::OverTls, forwarded::ProxyHeaders, proxies::TrustedProxies, tls::is_this_machine};

/// Longest authority, bytes: a DNS name of 253 and a port.
const AUTHORITY_BYTES_MAX: usize = 260;

/// Longest folder of a proxy, bytes. Peers accept base URLs of 256.
const FOLDER_BYTES_MAX: usize = 128;

/// The Host header is missing where it is needed, doubled or malformed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the Host header is missing or malformed")]
pub struct BadHost;

/// The authority the request was sent to.
pub fn authority<'a>(uri: &'a Uri, headers: &'a HeaderMap) -> Result<&'a str, BadHost> {
    let mut hosts = headers.get_all(HOST).iter();
    let host = match (hosts.next(), hosts.next()) {
        (Some(host), None) => host.to_str().map_err(|_| BadHost)?,
        (None, _) => uri.authority().map(|a| a.as_str()).ok_or(BadHost)?,
        (Some(_), Some(_)) => return Err(BadHost),
    };
    validated(host)
}

/// The authority in the browser's address bar, which a proxy may have replaced with the hub's.
pub fn public_authority<'a>(parts: &'a Parts, proxies: &'a TrustedProxies) -> Result<Cow<'a, str>, BadHost> {
    let proxy = ProxyHeaders::of(&parts.headers, &parts.extensions, proxies);
    let host = match proxy.and_then(|proxy| proxy.host()) {
        Some(host) => validated(host)?,
        None => authority(&parts.uri, &parts.headers)?,
    };
    let has_port = host.rsplit(']').next().is_some_and(|end| end.contains(':'));
    // A proxy behind one that ends TLS reports port 80 for HTTPS, so both default ports mean "none".
    Ok(match proxy.and_then(|proxy| proxy.port()).filter(|port| !has_port && !matches!(port, 0 | 80 | 443)) {
        Some(port) => format!("{host}:{port}").into(),
        None => host.into(),
    })
}

/// The folder under which a proxy shows the hub, such as `/loop-server`. It takes the place of `/api`.
pub fn public_folder(parts: &Parts, proxies: &TrustedProxies) -> Option<String> {
    let folder = ProxyHeaders::of(&parts.headers, &parts.extensions, proxies)?.prefix();
    let is_name = |name: &str| {
        !matches!(name, "" | "." | "..")
            && name.bytes().all(|b| b.is_ascii_alphanumeric() || b"-._".contains(&b))
    };
    (folder.len() <= FOLDER_BYTES_MAX && folder.strip_prefix('/')?.split('/').all(is_name)).then_some(folder)
}

fn validated(host: &str) -> Result<&str, BadHost> {
    let legal = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'-' | b'_' | b':' | b'[' | b']');
    let fits = !host.is_empty() && host.len() <= AUTHORITY_BYTES_MAX;
    if fits && host.bytes().all(legal) { Ok(host) } else { Err(BadHost) }
}

/// Whether the browser has come by HTTPS. A trusted proxy is believed what it says of that.
pub fn is_https(parts: &Parts, proxies: &TrustedProxies) -> bool {
    parts.extensions.get::<OverTls>().is_some()
        || ProxyHeaders::of(&parts.headers, &parts.extensions, proxies).is_some_and(|proxy| proxy.is_https())
}

/// Whether the request was sent to a host of its own name. Many programs answer as `localhost`, and most of them in plain text.
pub fn is_of_one_host(parts: &Parts) -> bool {
    authority(&parts.uri, &parts.headers).is_ok_and(|authority| !is_this_machine(authority))
}

/// Whether this is the host of AtomJump's fast reader, whose dialect differs.
pub fn is_fast_host(authority: &str) -> bool {
    authority.get(..5).is_some_and(|start| start.eq_ignore_ascii_case("fast."))
}

#[cfg(test)]
mod tests {
    use loop_net::callers::CameFrom;

    use super::*;

    fn of(host: &str) -> Result<String, BadHost> {
        let mut headers = HeaderMap::new();
        headers.insert(HOST, http::HeaderValue::from_bytes(host.as_bytes()).map_err(|_| BadHost)?);
        authority(&Uri::from_static("/"), &headers).map(str::to_owned)
    }

    #[test]
    fn a_host_is_host_characters_only() {
        assert_eq!(of("atomjump.com:8080").unwrap(), "atomjump.com:8080");
        assert_eq!(of("[::1]:8080").unwrap(), "[::1]:8080");
        for bad in ["", "a b", "a/b", "\"><script>", "a@b", "a'b"] {
            assert_eq!(of(bad), Err(BadHost), "{bad}");
        }
        assert_eq!(authority(&Uri::from_static("/"), &HeaderMap::new()), Err(BadHost));
    }

    #[test]
    fn the_scheme_is_forwarded_only_by_a_trusted_proxy_or_one_on_this_machine() {
        let from = |address: &str| {
            let forwarded = http::Request::builder().header("x-forwarded-proto", "https");
            let forwarded = forwarded.extension(CameFrom(address.parse().unwrap()));
            forwarded.body(()).unwrap().into_parts().0
        };
        let proxies = "192.0.2.0/28".parse().unwrap();
        let [trusted, other, here] =
            ["192.0.2.1:5000", "192.0.2.16:5000", "[::ffff:127.0.0.1]:5000"].map(from);
        assert!(is_https(&trusted, &proxies) && !is_https(&other, &proxies) && is_https(&here, &proxies));
        assert!(!is_https(&trusted, &TrustedProxies::default()));
    }

    #[test]
    fn this_machine_has_a_name_that_others_have_too() {
        let is_one = |host: &str| {
            let request = http::Request::builder().header("host", host).body(()).unwrap();
            is_of_one_host(&request.into_parts().0)
        };
        assert!(is_one("chat.example") && is_one("chat.example:8443"));
        for here in ["localhost", "localhost:8080", "127.0.0.1:8080", "[::1]:8080", ""] {
            assert!(!is_one(here), "{here}");
        }
    }

    #[test]
    fn fast_hosts() {
        assert!(is_fast_host("fast.atomjump.com"));
        assert!(!is_fast_host("fas"));
        assert!(!is_fast_host("breakfast.example"));
    }
}
