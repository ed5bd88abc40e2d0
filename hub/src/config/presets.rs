//! Options that stand for several others: `--standalone` and `--domain`. What is given explicitly stays as it is.

use std::net::SocketAddr;

use loop_hub_consensus::config::is_authority;
use loop_net::io::all_addresses;

use super::{
    error::{ConfigError, invalid},
    options::Options,
};

const HTTPS_PORT: u16 = 443;
const GRPC_PORT: u16 = 9080;

/// The same options, with those that the presets imply.
pub(super) fn expand(mut options: Options) -> Result<Options, ConfigError> {
    if options.standalone == Some(true) {
        if options.join.is_some() || options.join_code.is_some() {
            return invalid(
                "--standalone founds a new group. To add this hub to a running one, leave it out, and give --anchor",
            );
        }
        options = options.or(Options {
            node_id: Some(1),
            bootstrap: Some(true),
            anchor: Some(true),
            ..Options::default()
        });
    }
    match options.domain.clone() {
        Some(domain) => at_domain(options, &domain),
        None => Ok(options),
    }
}

fn at_domain(options: Options, typed: &str) -> Result<Options, ConfigError> {
    let (name, port) = parse_domain(typed)?;
    let everywhere = |port| SocketAddr::new(all_addresses(), port);
    let http = options.http_listen.unwrap_or(everywhere(port.unwrap_or(HTTPS_PORT)));
    let grpc = options.grpc_listen.unwrap_or(everywhere(GRPC_PORT));
    let port = port.unwrap_or(HTTPS_PORT);
    let hubs = options.hub_listen.map(|at| format!("/{name}:{}", at.port())).unwrap_or_default();
    let implied = Options {
        cluster: options.node_id.map(|id| format!("{id}={name}:{}/{name}:{port}{hubs}", grpc.port())),
        http_listen: Some(http),
        grpc_listen: Some(grpc),
        acme: (options.tls_cert.is_none() && !http.ip().is_loopback()).then_some(true),
        // Mail needs it. It is shared with new hubs, so without mail each keeps its own name.
        public_url: options.smtp_url.is_some().then(|| origin(&format!("{name}:{port}"))),
        ..Options::default()
    };
    Ok(options.or(implied))
}

/// The HTTPS address of `host:port`.
pub(super) fn origin(authority: &str) -> String {
    format!("https://{}", authority.strip_suffix(":443").unwrap_or(authority))
}

/// The host and the port, also of an address that was copied from a browser.
fn parse_domain(typed: &str) -> Result<(String, Option<u16>), ConfigError> {
    let bare = typed.trim().to_ascii_lowercase();
    let bare = bare.strip_prefix("https://").unwrap_or(&bare).trim_end_matches('/');
    let (name, port) = match bare.rsplit_once(':').filter(|_| is_authority(bare)) {
        Some((name, port)) => (name, port.parse().ok()),
        None => (bare, None),
    };
    match url::Host::parse(name.trim_end_matches('.')) {
        Ok(host) if !name.contains(['*', ',', '=']) => Ok((host.to_string(), port)),
        _ => invalid(format!("--domain {typed:?} is no host name, such as chat.example.org")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn standalone(domain: &str) -> Options {
        Options { standalone: Some(true), domain: Some(domain.into()), ..Options::default() }
    }

    #[test]
    fn domain_implies_public_ports_and_a_certificate() {
        for typed in
            ["chat.example.org", " https://Chat.Example.org/ ", "chat.example.org.", "chat.example.org:443"]
        {
            let options = expand(standalone(typed)).unwrap();
            assert_eq!(options.cluster.unwrap(), "1=chat.example.org:9080/chat.example.org:443", "{typed}");
            assert_eq!(
                (options.acme, options.http_listen),
                (Some(true), Some(SocketAddr::new(all_addresses(), 443)))
            );
        }
        assert!(
            expand(standalone("bücher.example")).unwrap().cluster.unwrap().contains("xn--bcher-kva.example")
        );
    }

    #[test]
    fn hub_behind_a_local_proxy_asks_for_no_certificate() {
        let options =
            Options { http_listen: "127.0.0.1:8080".parse().ok(), ..standalone("chat.example.org") };
        assert_eq!(expand(options).unwrap().acme, None);
    }

    #[test]
    fn what_is_no_host_name_is_refused() {
        for typed in [
            "",
            "http://chat.example.org",
            "example.org/chat",
            "*.example.org",
            "a b",
            "a.org,b.org",
            "a.org:99999",
        ] {
            assert!(expand(standalone(typed)).unwrap_err().to_string().contains("no host name"), "{typed}");
        }
    }
}
