//! Which addresses a webhook may lead to. Pure.
//!
//! Anybody can own a site, and a hub can reach what they cannot: its own machine, its network, and a cloud's metadata service.

use std::{
    net::{IpAddr, Ipv4Addr},
    sync::LazyLock,
};

use ipnetwork::IpNetwork;
use url::{Host, Url};

const URL_BYTES_MAX: usize = 2048;

/// What IANA's registries of special-purpose addresses do not list as globally reachable, tunnels, and Azure's platform address. IPv6 has
/// public addresses only in 2000::/3.
const NOT_PUBLIC: &str = "0.0.0.0/8 10.0.0.0/8 100.64.0.0/10 127.0.0.0/8 168.63.129.16/32 169.254.0.0/16 172.16.0.0/12 \
    192.0.0.0/24 192.0.2.0/24 192.88.99.0/24 192.168.0.0/16 198.18.0.0/15 198.51.100.0/24 203.0.113.0/24 224.0.0.0/3 \
    ::/3 4000::/2 8000::/1 2001::/23 2001:db8::/32 2002::/16 3fff::/20";

static NETWORKS: LazyLock<Vec<IpNetwork>> = LazyLock::new(|| {
    NOT_PUBLIC.split_whitespace().map(|network| network.parse().expect("it is a network")).collect()
});

/// Why an address cannot be a webhook's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum UrlError {
    #[error("a webhook's address begins with https://, and has at most {URL_BYTES_MAX} characters")]
    Form,
    #[error("a webhook's address has no user name or password: its receiver checks the signature instead")]
    Credentials,
    #[error(
        "webhooks go only to public addresses, unless the operator allows others with --webhook-networks"
    )]
    NotPublic,
}

fn is_public(address: IpAddr) -> bool {
    let address = match address.to_canonical() {
        // A machine with only IPv6 reaches IPv4 through this prefix (RFC 6052).
        IpAddr::V6(v6) if v6.segments()[..6] == [0x64, 0xff9b, 0, 0, 0, 0] => {
            Ipv4Addr::from(v6.to_bits() as u32).into()
        }
        other => other,
    };
    !NETWORKS.iter().any(|network| network.contains(address))
}

/// Whether a request may go to an address that its URL has resolved to. Only the operator's networks get one without TLS.
pub(super) fn may_call(address: IpAddr, is_https: bool, allowed: &[IpNetwork]) -> bool {
    allowed.iter().any(|network| network.contains(address.to_canonical())) || is_https && is_public(address)
}

/// Refuses what can be seen to be wrong without resolving its name.
pub(crate) fn check_url(typed: &str, allowed: &[IpNetwork]) -> Result<Url, UrlError> {
    let url = Url::parse(typed.trim())
        .ok()
        .filter(|url| url.as_str().len() <= URL_BYTES_MAX)
        .ok_or(UrlError::Form)?;
    let is_https = url.scheme() == "https";
    let address = match url.host().ok_or(UrlError::Form)? {
        Host::Ipv4(address) => Some(IpAddr::from(address)),
        Host::Ipv6(address) => Some(IpAddr::from(address)),
        Host::Domain(_) => None,
    };
    match address {
        _ if !url.username().is_empty() || url.password().is_some() => Err(UrlError::Credentials),
        Some(address) if !may_call(address, true, allowed) => Err(UrlError::NotPublic),
        _ if !is_https && (url.scheme() != "http" || allowed.is_empty()) => Err(UrlError::Form),
        Some(address) if !may_call(address, is_https, allowed) => Err(UrlError::Form),
        _ => Ok(url),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_public_addresses_are_called() {
        let private = "0.0.0.0 10.1.2.3 100.100.100.200 127.0.0.1 169.254.169.254 172.31.0.1 192.168.1.1 198.19.0.1 \
            224.0.0.1 255.255.255.255 :: ::1 ::7f00:1 ::ffff:10.0.0.1 64:ff9b::a00:1 64:ff9b:1::1 2001::1 2002:a00:1:: \
            fd00:ec2::254 fe80::1 ff02::1";
        let public = "1.2.3.4 100.128.0.1 172.32.0.1 ::ffff:1.2.3.4 64:ff9b::102:304 2a00:1::1";
        for (addresses, is_called) in [(private, false), (public, true)] {
            for address in addresses.split_whitespace() {
                assert_eq!(may_call(address.parse().unwrap(), true, &[]), is_called, "{address}");
                assert!(!may_call(address.parse().unwrap(), false, &[]), "{address}");
            }
        }
    }

    #[test]
    fn an_address_is_checked_however_it_is_spelt() {
        let own = ["10.0.0.0/24".parse().unwrap()];
        for (typed, allowed, error) in [
            (" https://hooks.example.org/a?b ", &[][..], None),
            ("Https://Hooks.example.org/", &[], None),
            ("http://hooks.example.org/", &[], Some(UrlError::Form)),
            ("hooks.example.org", &[], Some(UrlError::Form)),
            ("ftp://hooks.example.org/", &own, Some(UrlError::Form)),
            ("https://ann:pw@hooks.example.org/", &[], Some(UrlError::Credentials)),
            ("https://2130706433/", &[], Some(UrlError::NotPublic)),
            ("https://0x7f.1/", &own, Some(UrlError::NotPublic)),
            ("https://[::ffff:127.0.0.1]/", &own, Some(UrlError::NotPublic)),
            ("http://10.0.0.7:8000/", &own, None),
            ("http://10.0.1.7/", &own, Some(UrlError::NotPublic)),
            ("http://1.2.3.4/", &own, Some(UrlError::Form)),
        ] {
            assert_eq!(check_url(typed, allowed).err(), error, "{typed}");
        }
    }
}
