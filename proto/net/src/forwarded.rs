//! What trusted proxies report about an HTTP client: its address, and the URL that it has requested.
//!
//! Each fact comes from its `X-Forwarded-*` header, or else from `Forwarded` (RFC 7239). Most proxies set only
//! the former and pass the latter on from the client, so `Forwarded` must never win.

use std::net::{IpAddr, Ipv4Addr};

use http::{
    Extensions, HeaderMap, Request, Version,
    header::{CONNECTION, FORWARDED, HOST, HeaderName},
};

use crate::{callers::CameFrom, proxies::TrustedProxies, tls::is_this_machine};

/// Returns whether a client on this machine has sent a request, and no proxy has forwarded it.
///
/// Any trace of a proxy counts, whether or not that proxy is trusted. A tunnel that leaves no trace shows in the host's name.
pub fn is_from_this_machine<B>(request: &Request<B>) -> bool {
    let headers = request.headers();
    let connected = request.extensions().get::<CameFrom>();
    let is_loopback = connected.is_some_and(|CameFrom(from)| from.ip().to_canonical().is_loopback());
    let host = headers.get(HOST).and_then(|host| host.to_str().ok()).or_else(|| request.uri().host());
    // With a bare `proxy_pass`, nginx adds no header of its own and names the hub as the host. Only this combination gives it away.
    let is_bare_nginx = request.version() == Version::HTTP_10
        && headers.get(CONNECTION).is_some_and(|value| value == "close");
    is_loopback
        && host.is_none_or(names_this_machine)
        && !is_bare_nginx
        && !headers.keys().any(is_set_by_proxies)
}

/// Returns the host and port of a URL.
pub fn authority(url: &str) -> Option<&str> {
    let (_, rest) = url.split_once("://")?;
    rest.split(['/', '?', '#']).next()
}

/// Returns whether a page is one of the server at `base_url`. A proxy may show the server in a folder of a website.
pub fn is_below(page: &str, base_url: &str) -> bool {
    let [page, base] = [page, base_url].map(|url| url.split_once("://").map_or(url, |(_, rest)| rest));
    let base = base.strip_suffix("/api").unwrap_or(base);
    page.strip_prefix(base).is_some_and(|rest| rest.is_empty() || rest.starts_with(['/', '?', '#']))
}

fn names_this_machine(host: &str) -> bool {
    // AtomJump's sample URLs name its own hosts. A browser cannot come through a tunnel by these.
    let name = host.split(':').next().unwrap_or_default();
    is_this_machine(host) || host == "[::1]" || name == "atomjump.com" || name.ends_with(".atomjump.com")
}

fn is_set_by_proxies(name: &HeaderName) -> bool {
    let name = name.as_str();
    name.starts_with("x-forwarded-") || matches!(name, "forwarded" | "via" | "x-real-ip" | "cf-connecting-ip")
}

/// The browser's address. Each proxy on the way names last in `X-Forwarded-For` from where it was asked. So it is the last address that is
/// no trusted proxy's; what is before that are the browser's own words.
pub fn address(headers: &HeaderMap, extensions: &Extensions, proxies: &TrustedProxies) -> IpAddr {
    walk(headers, extensions, proxies).0
}

/// The client's address, and how many trusted proxies have added an entry to the list of addresses.
fn walk(headers: &HeaderMap, extensions: &Extensions, proxies: &TrustedProxies) -> (IpAddr, usize) {
    let connected = extensions.get::<CameFrom>();
    let mut from =
        connected.map_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED), |CameFrom(from)| from.ip().to_canonical());
    if !proxies.include(from) {
        return (from, 0);
    }
    let mut hops = 0;
    for node in entries(headers, "x-forwarded-for", "for").into_iter().rev() {
        hops += 1;
        let Some(before) = node.and_then(node_address) else { break };
        from = before.to_canonical();
        if !proxies.include(from) {
            break;
        }
    }
    (from, hops)
}

/// Parses `192.0.2.1`, `2001:db8::1` or `[2001:db8::1]`. The first and the last may have a port, also an obfuscated one.
fn node_address(node: &str) -> Option<IpAddr> {
    let without_port = || match node.strip_prefix('[') {
        Some(rest) => rest.split_once(']')?.0.parse().ok(),
        None => node.split_once(':')?.0.parse().ok().map(IpAddr::V4),
    };
    node.parse().ok().or_else(without_port)
}

/// The headers of a request that a trusted proxy has sent.
#[derive(Clone, Copy, Debug)]
pub struct ProxyHeaders<'a> {
    headers: &'a HeaderMap,
    extensions: &'a Extensions,
    proxies: &'a TrustedProxies,
}

impl<'a> ProxyHeaders<'a> {
    /// Returns `None` unless the connection comes from a trusted proxy.
    pub fn of(
        headers: &'a HeaderMap,
        extensions: &'a Extensions,
        proxies: &'a TrustedProxies,
    ) -> Option<Self> {
        let CameFrom(from) = extensions.get()?;
        proxies.include(from.ip()).then_some(Self { headers, extensions, proxies })
    }

    /// Whether the client has used TLS to reach the first proxy. Traefik reports `wss` for WebSockets.
    pub fn is_https(&self) -> bool {
        let scheme = entries(self.headers, "x-forwarded-proto", "proto").into_iter().flatten().next();
        scheme
            .is_some_and(|scheme| scheme.eq_ignore_ascii_case("https") || scheme.eq_ignore_ascii_case("wss"))
    }

    /// The `Host` header as the outermost trusted proxy has received it. The caller must validate it.
    pub fn host(&self) -> Option<&'a str> {
        self.outermost(entries(self.headers, "x-forwarded-host", "host"))
    }

    /// The port on which the outermost trusted proxy has received the request.
    pub fn port(&self) -> Option<u16> {
        self.outermost(list(self.headers, "x-forwarded-port").collect())?.parse().ok()
    }

    /// The folders that the proxies have removed from the path, joined. The caller must validate it.
    pub fn prefix(&self) -> String {
        list(self.headers, "x-forwarded-prefix")
            .flatten()
            .map(|folder| folder.trim_end_matches('/'))
            .collect()
    }

    /// Apache appends to a list that the client has sent, so only as many entries count as there are trusted proxies.
    fn outermost(&self, entries: Vec<Option<&'a str>>) -> Option<&'a str> {
        let untrusted = match walk(self.headers, self.extensions, self.proxies).1 {
            0 => 0,
            hops => entries.len().saturating_sub(hops),
        };
        entries.into_iter().skip(untrusted).flatten().next()
    }
}

/// One entry for each proxy, the outermost first: those of `header`, or else this parameter of `Forwarded`.
fn entries<'a>(headers: &'a HeaderMap, header: &str, parameter: &str) -> Vec<Option<&'a str>> {
    if headers.contains_key(header) {
        return list(headers, header).collect();
    }
    let value = |element: &'a str| {
        let mut pairs = element.split(';').filter_map(|pair| pair.split_once('='));
        let (_, value) = pairs.find(|(name, _)| name.trim().eq_ignore_ascii_case(parameter))?;
        Some(value.trim().trim_matches('"'))
    };
    list(headers, FORWARDED.as_str()).map(|element| element.and_then(value)).collect()
}

/// The elements of all lines of a header; `None` stands for one that is not text.
///
/// Quotes do not protect a comma. No value that is used here contains one, and a client's unclosed quote must
/// not swallow what a proxy appends.
fn list<'a>(headers: &'a HeaderMap, name: &str) -> impl Iterator<Item = Option<&'a str>> + use<'a> {
    let elements =
        headers.get_all(name).into_iter().flat_map(|line| line.as_bytes().split(|byte| *byte == b','));
    elements
        .map(<[u8]>::trim_ascii)
        .filter(|element| !element.is_empty())
        .map(|element| str::from_utf8(element).ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_pages_in_the_servers_own_folder_are_its_own() {
        for (page, base_url, expected) in [
            ("https://chat.example/embed", "https://chat.example/api", true),
            ("https://chat.example", "http://chat.example", true),
            ("https://chat.example.evil/", "https://chat.example", false),
            ("https://chat.example:8000/", "https://chat.example", false),
            ("https://example.org/loop-server/embed", "https://example.org/loop-server", true),
            ("https://example.org/blog/post", "https://example.org/loop-server", false),
            ("about:blank", "https://chat.example", false),
        ] {
            assert_eq!(is_below(page, base_url), expected, "{page} on {base_url}");
        }
    }

    #[test]
    fn a_forwarded_request_is_not_from_this_machine() {
        let is_local = |connected: &str, version, (name, value): (&str, &str)| {
            let request = Request::builder().version(version).extension(CameFrom(connected.parse().unwrap()));
            is_from_this_machine(&request.header(name, value).body(()).unwrap())
        };
        for host in ["127.0.0.1:8080", "localhost", "[::1]:8080", "[::1]", "fast.atomjump.com"] {
            assert!(is_local("127.0.0.1:5000", Version::HTTP_11, ("host", host)), "{host}");
            assert!(!is_local("192.0.2.1:5000", Version::HTTP_11, ("host", host)), "{host}");
        }
        for header in [
            ("host", "chat.example.org"),
            ("x-forwarded-for", "127.0.0.1"),
            ("x-forwarded-proto", "https"),
            ("forwarded", "for=192.0.2.1"),
            ("via", "1.1 Caddy"),
            ("x-real-ip", "192.0.2.1"),
        ] {
            assert!(!is_local("127.0.0.1:5000", Version::HTTP_11, header), "{header:?}");
        }
        assert!(is_local("127.0.0.1:5000", Version::HTTP_11, ("connection", "close")));
        assert!(!is_local("127.0.0.1:5000", Version::HTTP_10, ("connection", "close")));
    }

    /// Where a request comes from, if these are the trusted proxies.
    fn from(connected: &str, forwarded: &[&str], proxies: &str) -> String {
        let mut request = Request::builder().extension(CameFrom(connected.parse().unwrap()));
        for header in forwarded {
            request = request.header("x-forwarded-for", *header);
        }
        let request = request.body(()).unwrap();
        address(request.headers(), request.extensions(), &proxies.parse().unwrap()).to_string()
    }

    #[test]
    fn a_browser_is_where_a_trusted_proxy_says_and_nowhere_by_its_own_word() {
        let proxies = "192.0.2.0/28";
        assert_eq!(from("192.0.2.1:5000", &[], proxies), "192.0.2.1");
        assert_eq!(from("192.0.2.1:5000", &["203.0.113.9, 198.51.100.7"], proxies), "198.51.100.7");
        assert_eq!(from("192.0.2.16:5000", &["198.51.100.7"], proxies), "192.0.2.16");
        assert_eq!(from("192.0.2.1:5000", &["198.51.100.7"], ""), "192.0.2.1");
        assert_eq!(from("127.0.0.1:5000", &["203.0.113.9, 198.51.100.7"], ""), "198.51.100.7");
        let two = ["203.0.113.9", "[2001:db8::1]:443"];
        assert_eq!(from("[::ffff:127.0.0.1]:5000", &two, ""), "2001:db8::1");
        assert_eq!(from("127.0.0.1:5000", &["::ffff:198.51.100.7"], ""), "198.51.100.7");
        assert_eq!(from("127.0.0.1:5000", &["unknown"], ""), "127.0.0.1");
    }

    #[test]
    fn behind_several_proxies_the_last_address_counts_that_is_none_of_theirs() {
        let behind = |forwarded: &[&str]| from("192.0.2.1:5000", forwarded, "192.0.2.0/28,2001:db8::/64");
        let (evil, browser) = ("203.0.113.9", "198.51.100.7");
        assert_eq!(behind(&[evil, browser, "2001:db8::5, 192.0.2.3"]), browser);
        assert_eq!(behind(&["203.0.113.9, 198.51.100.7, 192.0.2.3:443,127.0.0.1"]), browser);
        assert_eq!(behind(&[evil, "192.0.2.16", "192.0.2.3"]), "192.0.2.16", "a proxy that is not trusted");
        assert_eq!(behind(&["192.0.2.9, 192.0.2.3"]), "192.0.2.9", "one of the proxies asks for itself");
        assert_eq!(behind(&[evil, "unknown, 192.0.2.3"]), "192.0.2.3", "it does not say for whom");
    }
}
