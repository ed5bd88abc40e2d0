//! The port at which peers reach a server that is being recovered. The recovery key gives it the TLS identity of the lost one.

use std::{
    io,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use anyhow::{Context, Result};
use futures::{FutureExt, future::BoxFuture};
use loop_archive::RecoveryKey;
use loop_hub_edge::{
    HttpConfig,
    ports::{PEER_STREAMS_MAX, Port},
};
use loop_net::{
    io::{Acceptor, BoxedConnection, Io},
    tls::{HubTls, PlainText},
};
use tokio_util::sync::CancellationToken;
use tonic::service::Routes;

use crate::config::HubConfig;

/// This is the callback [`loop_hub_recovery::replay::RescuePort`].
pub async fn open(
    config: &HubConfig,
    key: &RecoveryKey,
    io: &Io,
    routes: Routes,
    connections: Arc<AtomicU64>,
) -> Result<()> {
    let address = config.grpc_listen;
    let socket = io
        .bind(address)
        .await
        .with_context(|| format!("cannot listen for peers on {address} (--grpc-listen)"))?;

    let plain_text = if config.insecure_plaintext { PlainText::Anywhere } else { PlainText::OnThisMachine };
    let tls = HubTls::new(&key.authority(), None, plain_text)?;
    let port = Port {
        acceptor: tls.on_grpc(Box::new(Counted { socket, connections })),
        config: HttpConfig { connections_max: config.connections.peers, ..HttpConfig::default() },
        down: CancellationToken::new(),
    };
    tokio::spawn(port.serve_peers(PEER_STREAMS_MAX, routes, io.clone()));
    Ok(())
}

/// Counts connections before their TLS handshake, because peers end that handshake if the recovery key is wrong.
struct Counted {
    socket: Box<dyn Acceptor>,
    connections: Arc<AtomicU64>,
}

impl Acceptor for Counted {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(BoxedConnection, SocketAddr)>> {
        self.socket.accept().inspect(|_| _ = self.connections.fetch_add(1, Ordering::Relaxed)).boxed()
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }
}
