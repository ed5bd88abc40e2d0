//! Where a call on the gRPC port comes from, by what it has come, and whether it shows the secret it must.
//!
//! Never logs or returns a secret, and never decides who may do what: that is the services' guards'.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};

use sha2::{Digest, Sha256};
use tonic::Request;

use crate::secret::Secret;

/// Where a connection comes from: in the extensions of every request on it.
#[derive(Clone, Copy, Debug)]
pub struct CameFrom(pub SocketAddr);

/// In the extensions of a request that nobody between here and the client could read.
#[derive(Clone, Copy, Debug)]
pub struct OverTls;

/// In the extensions of a request that a client on this machine has sent directly to a hub that is not public.
#[derive(Clone, Copy, Debug)]
pub struct FromThisMachine;

/// In the extensions of a request of a hub that has proved by its certificate to be of this one's group.
#[derive(Clone, Copy, Debug)]
pub struct ByHub;

/// Bits that the addresses of one network of IPv6 have in common: whoever has one address may have been given all of these.
pub const NETWORK_BITS: u32 = 56;

/// What counts as one address. `None`: not counted, because a proxy on this machine speaks for everybody, or because nobody knows it.
pub fn counted(from: IpAddr) -> Option<IpAddr> {
    let from = from.to_canonical();
    (!from.is_loopback() && !from.is_unspecified()).then(|| network(from))
}

/// A machine, or the network a household is given, by its first address.
pub fn network(from: IpAddr) -> IpAddr {
    let others = Ipv6Addr::BITS - NETWORK_BITS;
    match from.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> others << others).into(),
        address => address,
    }
}

/// Headers a proxy adds: its own address says nothing about who called it.
pub const PROXY_HEADERS: [&str; 3] = ["forwarded", "x-forwarded-for", "x-real-ip"];

/// What is kept of a secret to compare with: its SHA-256. Two of them compare in the same time wherever they differ.
#[derive(Clone)]
pub struct Fingerprint([u8; 32]);

impl Fingerprint {
    /// A secret's.
    pub fn of(secret: &Secret) -> Self {
        Self(Sha256::digest(secret.expose()).into())
    }

    /// Whether `shown` is the secret.
    pub fn matches(&self, shown: &[u8]) -> bool {
        let shown: [u8; 32] = Sha256::digest(shown).into();
        let differing = self.0.iter().zip(shown).fold(0, |sum, (a, b)| sum | (a ^ b));
        std::hint::black_box(differing) == 0
    }
}

/// Where a call comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A process on this machine.
    Loopback,
    /// Another machine, or nobody knows.
    Elsewhere,
    /// A proxy on this machine, so anybody.
    Proxy,
}

impl Origin {
    /// Where `request` comes from.
    pub fn of(request: &Request<()>) -> Self {
        let here = |CameFrom(from): &CameFrom| from.ip().to_canonical().is_loopback();
        if !request.extensions().get::<CameFrom>().is_some_and(here) {
            return Self::Elsewhere;
        }
        match PROXY_HEADERS.iter().any(|header| request.metadata().contains_key(*header)) {
            true => Self::Proxy,
            false => Self::Loopback,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_household_is_one_address_and_whoever_speaks_for_many_is_none() {
        let of = |from: &str| counted(from.parse().unwrap()).map(|network| network.to_string());
        assert_eq!(of("2001:db8:0:ff::1"), Some("2001:db8::".into()));
        assert_eq!(of("2001:db8:0:100::1"), Some("2001:db8:0:100::".into()));
        assert_eq!(of("::ffff:192.0.2.1"), Some("192.0.2.1".into()));
        for nobody in ["127.0.0.1", "::1", "::ffff:127.0.0.1", "0.0.0.0", "::"] {
            assert_eq!(of(nobody), None, "{nobody}");
        }
    }
}
