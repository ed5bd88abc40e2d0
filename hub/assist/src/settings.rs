//! Every bound and time-out, with the reason for its value, and what browsers are told of how to reach one another.

use std::{
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use serde::Serialize;

use crate::geo::GeoDatabase;

/// Most servers that browsers are told of. They ask all of them, and warn of more than four.
const ICE_SERVERS_MAX: usize = 4;

const STUN_PORT: u16 = 3478;

/// How introductions are made.
#[derive(Clone, Debug)]
pub struct Settings {
    /// This hub's number.
    pub own_hub: u64,
    /// Most browsers at once; one more is told 503.
    pub connections_max: usize,
    /// Most of them from one address, unless it is this machine's: there speaks a proxy, for everybody.
    pub of_one_address_max: usize,
    /// Longest message, bytes. An offer with all addresses of a machine has some 2 KiB.
    pub message_bytes_max: usize,
    /// Messages that may wait for a browser that reads slowly; with one more it is let go.
    pub unread_max: usize,
    /// How often the hub shows that it is there. Common proxies close what is silent for a minute.
    pub ping_every: Duration,
    /// How long a browser may take no byte.
    pub send_within: Duration,
    /// How often a browser says how much it has had from where.
    pub report_every: Duration,
    /// What browsers ask for their own address, or have pass on what they send.
    pub ice_servers: Vec<IceServer>,
    /// Which of their addresses they tell.
    pub addresses: Addresses,
    /// Tells where they are, so that each meets whoever is nearest; `None`: nobody knows.
    pub geo: Option<Arc<GeoDatabase>>,
}

impl Settings {
    /// The usual ones, for so many browsers.
    pub fn new(connections_max: usize) -> Self {
        Self {
            own_hub: 0,
            connections_max,
            of_one_address_max: 64,
            message_bytes_max: 16 * 1024,
            unread_max: 32,
            ping_every: Duration::from_secs(25),
            send_within: Duration::from_secs(10),
            report_every: Duration::from_secs(30),
            ice_servers: Vec::new(),
            addresses: Addresses::All,
            geo: None,
        }
    }
}

/// Which of its addresses a browser tells those to whom it is introduced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Addresses {
    /// All that the browser itself is willing to tell.
    #[default]
    All,
    /// None of its local network.
    Public,
    /// None: everything goes through a relay.
    Relay,
}

/// A STUN or TURN server, as browsers are told of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct IceServer {
    urls: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    username: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    credential: Option<String>,
    #[serde(skip)]
    own: Option<SocketAddr>,
}

/// What is no such server.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadIceServer {
    /// It is written otherwise.
    #[error(
        "{0:?} is none of \"self\", \"self:port\", \"self:IP:port\", \"stun:host:port\" and \"turn:user:password@host:port\""
    )]
    Form(String),
    /// There are too many.
    #[error("{ICE_SERVERS_MAX} servers are the most that browsers take")]
    TooMany,
}

impl IceServer {
    fn read(text: &str) -> Option<Self> {
        if text == "self" {
            return Self::own_at(&STUN_PORT.to_string());
        }
        let (scheme, rest) = text.split_once(':')?;
        let (login, host) = match scheme {
            "self" => return Self::own_at(rest),
            "stun" | "stuns" => (None, rest),
            "turn" | "turns" => {
                let (login, host) = rest.rsplit_once('@')?;
                (Some(login.split_once(':')?), host)
            }
            _ => return None,
        };
        let (name, port) = host.rsplit_once(':')?;
        let is_host =
            !name.is_empty() && name.bytes().all(|b| b.is_ascii_alphanumeric() || b"-._:[]".contains(&b));
        let is_port = port.parse::<u16>().is_ok_and(|port| port > 0);
        (is_host && is_port).then(|| Self {
            urls: format!("{scheme}:{host}"),
            username: login.map(|(user, _)| user.to_owned()),
            credential: login.map(|(_, password)| password.to_owned()),
            own: None,
        })
    }

    /// The hub itself, at a port of all its IPv4 addresses, or at one address.
    fn own_at(place: &str) -> Option<Self> {
        let on_all = place.parse::<u16>().map(|port| SocketAddr::from((Ipv4Addr::UNSPECIFIED, port)));
        let own = on_all.or_else(|_| place.parse()).ok().filter(|addr| addr.port() > 0)?;
        Some(Self { urls: String::new(), username: None, credential: None, own: Some(own) })
    }

    /// Where the hub is to answer STUN, if this entry is `self`.
    pub fn own(&self) -> Option<SocketAddr> {
        self.own
    }

    /// Whether its address shows that only browsers of a local network reach it.
    pub fn is_local(&self) -> bool {
        let place = self.urls.split_once(':').map_or("", |(_, place)| place);
        match self.own.or_else(|| place.parse().ok()).map(|at| at.ip().to_canonical()) {
            Some(IpAddr::V4(ip)) => ip.is_loopback() || ip.is_private() || ip.is_link_local(),
            Some(IpAddr::V6(ip)) => ip.is_loopback() || ip.is_unique_local() || ip.is_unicast_link_local(),
            None => place.starts_with("localhost:"),
        }
    }

    /// Whether it passes on what browsers send.
    pub fn is_relay(&self) -> bool {
        self.urls.starts_with("turn")
    }
}

/// Reads a list of servers, separated by commas.
pub fn ice_servers(text: &str) -> Result<Vec<IceServer>, BadIceServer> {
    let servers = text.split(',').map(str::trim).filter(|one| !one.is_empty());
    let servers: Vec<IceServer> = servers
        .map(|one| IceServer::read(one).ok_or_else(|| BadIceServer::Form(one.to_owned())))
        .collect::<Result<_, _>>()?;
    if servers.len() > ICE_SERVERS_MAX { Err(BadIceServer::TooMany) } else { Ok(servers) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn servers_are_told_in_the_form_that_browsers_take() {
        let servers = ice_servers("stun:s.example:3478, turn:ann:p:w@[2001:db8::1]:443,").unwrap();
        assert_eq!(servers.iter().map(IceServer::is_relay).collect::<Vec<_>>(), [false, true]);
        assert_eq!(
            serde_json::to_string(&servers).unwrap(),
            r#"[{"urls":"stun:s.example:3478"},{"urls":"turn:[2001:db8::1]:443","username":"ann","credential":"p:w"}]"#
        );
    }

    #[test]
    fn the_hub_itself_listens_where_it_is_told() {
        let servers = ice_servers("self, self:5000, self:[::]:3478, stun:self:1").unwrap();
        let places: Vec<_> = servers.iter().map(|server| server.own().map(|at| at.to_string())).collect();
        let expected = [Some("0.0.0.0:3478"), Some("0.0.0.0:5000"), Some("[::]:3478"), None];
        assert_eq!(places, expected.map(|at| at.map(str::to_owned)));
        for bad in ["self:", "self:0", "self:hub.example:3478", "selfish"] {
            assert_eq!(ice_servers(bad), Err(BadIceServer::Form(bad.to_owned())));
        }
    }

    #[test]
    fn what_is_no_server_is_named() {
        for bad in ["stun:host", "turn:host:3478", "http://host:80", "stun:a b:1", "stun:h:0", "stun::1"] {
            assert_eq!(ice_servers(bad), Err(BadIceServer::Form(bad.to_owned())));
        }
        assert_eq!(ice_servers(&"stun:h:1,".repeat(5)), Err(BadIceServer::TooMany));
    }
}
