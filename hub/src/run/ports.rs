//! A hub's listening sockets, which are bound before its data is opened.

use std::{io, net::SocketAddr};

use loop_assist::{IceServer, StunServer};
use loop_net::{
    io::{Acceptor, Io},
    tls::Https,
};

use crate::{
    config::{HttpsConfig, HubConfig},
    environment::Environment,
    error::HubError,
};

/// How many of a port's connections may last: the others can still be told something.
pub const fn lasting_max(connections_max: usize) -> usize {
    connections_max - connections_max.div_ceil(8)
}

/// The listening sockets.
pub struct Ports {
    /// For browsers.
    pub browsers: Vec<Box<dyn Acceptor>>,
    /// For peers.
    pub peers: Box<dyn Acceptor>,
    /// For other hubs; `None`: they share that of peers.
    pub hubs: Option<Box<dyn Acceptor>>,
    /// For operators.
    pub operators: Box<dyn Acceptor>,
    /// For servers of node-multi-server-chat, if there are any in the mesh.
    pub classic: Option<Box<dyn Acceptor>>,
    /// For browsers that ask for their public address.
    pub stun: Vec<StunServer>,
    /// By what browsers are served HTTPS, if they are.
    pub https: Option<Https>,
}

impl Ports {
    /// Binds them all, and says on which of them TLS is spoken.
    pub async fn bind(env: &Environment, config: &HubConfig) -> Result<Self, HubError> {
        let io = &env.io;
        let mut browsers = vec![bind(io, "--http-listen", config.http_listen).await?];
        for port in &config.realtime.ports {
            let addr = SocketAddr::new(config.http_listen.ip(), *port);
            browsers.push(bind(io, "--realtime-ports", addr).await?);
        }
        let hubs = match config.hub_listen {
            Some(addr) => Some(bind(io, "--hub-listen", addr).await?),
            None => None,
        };
        let classic = match config.realtime.mesh_listen {
            Some(addr) => Some(bind(io, "--mesh-listen", addr).await?),
            None => None,
        };
        let mut stun = Vec::new();
        for addr in config.assist.iter().flat_map(|assist| &assist.ice_servers).filter_map(IceServer::own) {
            let failed = |error| HubError::Listen { flag: "--assist-ice-servers", addr, error };
            stun.push(StunServer::bind(addr).await.map_err(failed)?);
        }
        let peers = bind(io, "--grpc-listen", config.grpc_listen).await?;
        let operators = bind_operators(io, config).await?;
        let https = open_https(&config.https, io)
            .map_err(|error| HubError::Serve(format!("the certificate for browsers: {error}")))?;
        if let Some(https) = &https {
            browsers = browsers.into_iter().map(|acceptor| https.on(acceptor)).collect();
        }
        let Some(tls) = env.tls() else {
            return Ok(Self { browsers, peers, hubs, operators, classic, stun, https });
        };
        // Programs that want metrics use the operators' port, too. Classic servers know plain HTTP only.
        let (peers, hubs) = (tls.on_grpc(peers), hubs.map(|hubs| tls.on_grpc(hubs)));
        Ok(Self { browsers, peers, hubs, operators: tls.on_http(operators), classic, stun, https })
    }
}

fn open_https(config: &HttpsConfig, io: &Io) -> io::Result<Option<Https>> {
    let Some(files) = &config.files else { return Ok(None) };
    if let Some(acme) = &config.acme {
        // An authority gives one only to whom it can reach by HTTPS.
        files.make_sure(&acme.name)?;
    }
    Https::open(files.clone(), config.names.clone(), io.clone()).map(Some)
}

async fn bind(io: &Io, flag: &'static str, addr: SocketAddr) -> Result<Box<dyn Acceptor>, HubError> {
    io.bind(addr).await.map_err(|error| HubError::Listen { flag, addr, error })
}

/// Several hubs on one machine ask for the same port, unless their options name one.
async fn bind_operators(io: &Io, config: &HubConfig) -> Result<Box<dyn Acceptor>, HubError> {
    match bind(io, "--ops-listen", config.ops_listen).await {
        Err(HubError::Listen { flag, addr, error })
            if config.ops_listen_is_default && error.kind() == io::ErrorKind::AddrInUse =>
        {
            tracing::warn!(%addr, "the default address for operators is in use: give this hub its own with --ops-listen");
            bind(io, flag, SocketAddr::new(addr.ip(), 0)).await
        }
        bound => bound,
    }
}
