//! The peer inside a hub. It is an ordinary peer, checked like any other, whose connection to its hub is a pipe in memory.

use std::{io, net::SocketAddr, path::Path, sync::Arc, time::Duration};

use anyhow::Context;
use futures::{FutureExt, future::BoxFuture};
use loop_hub_consensus::{
    environment::Environment,
    log::{AgreedLog, PROPOSE_WITHIN},
};
use loop_net::{
    io::{Acceptor, BoxedConnection},
    seldom::Seldom,
};
use loop_peer::{
    config::{Config, Flags},
    identity::{Identity, PeerSecret},
    limits::Size,
};
use loop_proto::{
    hub_folder::ANCHOR_FOLDER,
    ids::{HubId, PeerId},
    v1,
};
use loop_raft_store::machine::{HubState, level};
use tokio::{runtime::Builder, sync::mpsc, task::spawn_blocking, time::sleep};
use tokio_util::sync::CancellationToken;

use crate::config::{AnchorConfig, HubConfig};

/// Connections of the anchor: its work stream, and copies on their way.
pub const CONNECTIONS_MAX: usize = 64;
/// What one direction of a pipe holds.
const PIPE_BYTES: usize = 256 << 10;
/// The address that both ends of a pipe have.
const LOOPBACK: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(std::net::Ipv4Addr::LOCALHOST), 9080);
/// How often a new anchor checks whether its group can register it.
const REGISTER_EVERY: Duration = Duration::from_millis(20);
/// How long a failed anchor waits before it starts again.
const RESTART_AFTER: Duration = Duration::from_secs(5);

/// The hub's end of the anchor's pipes.
pub struct Pipes(mpsc::Receiver<BoxedConnection>);

impl Acceptor for Pipes {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(BoxedConnection, SocketAddr)>> {
        Box::pin(async move {
            match self.0.recv().await {
                Some(pipe) => Ok((pipe, LOOPBACK)),
                None => std::future::pending().await,
            }
        })
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(LOOPBACK)
    }
}

/// An anchor that has not started yet.
pub struct Anchor {
    hub: HubId,
    flags: Flags,
    env: Environment,
    log: AgreedLog,
    pipes: mpsc::Sender<BoxedConnection>,
    shutdown: CancellationToken,
}

impl Anchor {
    /// The anchor of this hub, and what the hub must serve as a port for peers.
    pub fn new(
        hub: &HubConfig,
        anchor: AnchorConfig,
        env: Environment,
        log: AgreedLog,
        shutdown: CancellationToken,
    ) -> (Self, Pipes) {
        let (pipes, accepted) = mpsc::channel(CONNECTIONS_MAX);
        let flags = Flags {
            hub: vec![SocketAddr::new(LOOPBACK.ip(), hub.grpc_listen.port().max(1)).to_string()],
            data_dir: Some(
                env.anchor_folder().map_or_else(|| hub.data_dir.join(ANCHOR_FOLDER), Path::to_owned),
            ),
            // Whichever hub it dials, it reaches its own, and nothing leaves the process.
            insecure_plaintext: true,
            max_disk: anchor.disk_bytes.map(Size),
            min_free: Some(Size(hub.min_free_bytes)),
            content_mib: Some(
                anchor.disk_bytes.and_then(|bytes| u32::try_from(bytes >> 20).ok()).unwrap_or(u32::MAX),
            ),
            ..Flags::default()
        };
        (Self { hub: hub.hub_id, flags, env, log, pipes, shutdown }, Pipes(accepted))
    }

    /// Runs until shutdown. A failure does not stop the hub, which other peers may still serve; status then misses the anchor.
    pub async fn run(self) {
        let mut logged = Seldom::default();
        while let Err(error) = self.start().await {
            let error = format!("{error:#}");
            if logged.is_due(&error) {
                tracing::error!(error, "the anchor has failed, and starts again");
            }
            if self.shutdown.run_until_cancelled(sleep(RESTART_AFTER)).await.is_none() {
                return;
            }
        }
    }

    async fn start(&self) -> anyhow::Result<()> {
        let config = Config::read(self.flags.clone(), "anchor")?;
        let Some(registered) = self.shutdown.run_until_cancelled(self.register(&config.data_dir)).await
        else {
            return Ok(());
        };
        if registered.is_err() || self.env.anchor_folder().is_some() {
            return registered;
        }
        let (pipes, shutdown) = (self.pipes.clone(), self.shutdown.clone());
        // On a thread of its own, so that SQLite never holds up Raft.
        let serve = move || {
            let runtime = Builder::new_current_thread().enable_all().build()?;
            let ended = runtime.block_on(loop_peer::serve(&config, &|| piped_io(pipes.clone()), &shutdown));
            runtime.shutdown_timeout(Duration::from_millis(100));
            ended
        };
        spawn_blocking(serve).await?
    }

    /// Gives the anchor an identity at its first start. The secret is on disk before the group hears of it.
    async fn register(&self, dir: &Path) -> anyhow::Result<()> {
        let io = &self.env.io;
        let new = || Identity { secret: PeerSecret::random(io), peer_id: None, joined_at_ms: 0 };
        let identity = Identity::load(dir)?.unwrap_or_else(new);
        if identity.peer_id.is_some() {
            return Ok(());
        }
        identity.store(dir)?;
        for waited in 0.. {
            if self.log.read(HubState::level) >= level::ANCHORS {
                break;
            }
            if REGISTER_EVERY * waited == RESTART_AFTER {
                tracing::warn!(
                    "the anchor starts once this hub is in its group, and all hubs of the group run this version"
                );
            }
            sleep(REGISTER_EVERY).await;
        }
        let register = v1::RegisterAnchor {
            hub_id: self.hub.get(),
            secret_hash: identity.secret.sha256().to_vec().into(),
        };
        let registered = self.log.propose(register, PROPOSE_WITHIN).await.context("cannot register")?;
        Ok(Identity { peer_id: PeerId::new(registered.peer_id), joined_at_ms: io.now_ms(), ..identity }
            .store(dir)?)
    }
}

fn piped_io(pipes: mpsc::Sender<BoxedConnection>) -> loop_peer::io::Io {
    let dial = move |_: String| {
        let pipes = pipes.clone();
        async move {
            let (own, hubs) = tokio::io::duplex(PIPE_BYTES);
            pipes.send(Box::new(hubs)).await.map_err(|_| io::ErrorKind::ConnectionRefused)?;
            Ok(Box::new(own) as BoxedConnection)
        }
        .boxed()
    };
    let real = loop_peer::io::Io::real();
    loop_peer::io::Io { net: real.net.with_dial(Arc::new(dial)), ..real }
}
