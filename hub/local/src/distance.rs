//! Simulated distance: which ports of the hubs are behind a delaying proxy. It does not know how the proxy works.
//!
//! The group's log stores the hubs' addresses, and hubs pass them on to peers. So these addresses stay as they are:
//! the proxy takes the hub's address, and the hub listens on the same port of another loopback address. Nothing can
//! bypass the proxy by an address that it has learnt, and a data folder works with and without distance.

use std::{
    net::{Ipv4Addr, SocketAddr},
    time::Duration,
};

use super::{DelayProxy, LinkProfile, LocalConfig, LocalError, layout::Layout, ports::loopback};

const BEHIND_PROXY: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 2);

/// Where a hub must listen to be reached at `advertised` with this round-trip time.
pub(super) fn listen_address(advertised: SocketAddr, rtt: Duration) -> SocketAddr {
    if rtt.is_zero() { advertised } else { SocketAddr::from((BEHIND_PROXY, advertised.port())) }
}

/// Starts a proxy for each port that has a delay. A hub that is restarted or replaced keeps its ports, and its proxies.
pub(super) fn start_proxies(config: &LocalConfig, layout: &Layout) -> Result<Vec<DelayProxy>, LocalError> {
    let mut proxies = Vec::new();
    for (ports, rtt) in [(&layout.hub, config.hub_rtt), (&layout.grpc, config.peer_rtt)] {
        if rtt.is_zero() {
            continue;
        }
        for advertised in ports.iter().copied().map(loopback) {
            let profile = LinkProfile { rtt, bytes_per_second: None };
            let proxy = DelayProxy::start(advertised, listen_address(advertised, rtt), profile);
            proxies.push(proxy.map_err(LocalError::Proxy)?);
        }
    }
    Ok(proxies)
}
