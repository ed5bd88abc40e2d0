//! The peer inside a hub. It is an ordinary peer, checked like any other, whose connection to its hub is a pipe in memory.
//!
//! The hub reads pages beside that pipe, by [`DirectReads`].

use std::{io, net::SocketAddr, path::Path, sync::Arc, time::Duration};

use anyhow::Context;
use futures::{FutureExt, future::BoxFuture};
use loop_hub_consensus::{
    environment::Environment,
    log::{AgreedLog, PROPOSE_WITHIN},
};
use loop_hub_ops::health::Health;
use loop_hub_recovery::{
    advice::{RECOVER, is_alone},
    image_notes, site_notes,
};
use loop_net::{
    direct_reads::DirectReads,
    io::{Acceptor, BoxedConnection},
    seldom::Seldom,
};
use loop_peer::{
    backend::embedded::set_aside,
    config::{Config, Flags, NotesCheck},
    identity::{Identity, IdentityError, PeerSecret},
    limits::Size,
};
use loop_proto::{
    hub_folder::ANCHOR_FOLDER,
    ids::{HubId, PeerId},
    v1,
};
use parking_lot::Mutex;
use tokio::{runtime::Builder, sync::mpsc, task::spawn_blocking, time::sleep};
use tokio_util::sync::CancellationToken;

use super::anchor_repair::{self, AheadOfLog};
use crate::config::{AnchorConfig, HubConfig};

/// Connections of the anchor: its work stream, and copies on their way.
pub const CONNECTIONS_MAX: usize = 64;
/// Threads that read for the anchor. The allocator keeps megabytes for each, and more of them would only wait for the same disk.
const DISK_THREADS: usize = 8;
/// What one direction of a pipe holds.
const PIPE_BYTES: usize = 256 << 10;
/// The address that both ends of a pipe have.
const LOOPBACK: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(std::net::Ipv4Addr::LOCALHOST), 9080);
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
    cache_bytes: u64,
    env: Environment,
    log: AgreedLog,
    health: Arc<Health>,
    /// No other hub has what this one has.
    is_alone: bool,
    pipes: mpsc::Sender<BoxedConnection>,
    direct_reads: DirectReads,
    shutdown: CancellationToken,
}

impl Anchor {
    /// The anchor of this hub, and what the hub must serve as a port for peers.
    pub fn new(
        hub: &HubConfig,
        anchor: AnchorConfig,
        env: Environment,
        log: AgreedLog,
        health: Arc<Health>,
        direct_reads: DirectReads,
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
        let cache_bytes = hub.memory.cache() as u64;
        (
            Self {
                hub: hub.hub_id,
                flags,
                cache_bytes,
                env,
                log,
                health,
                is_alone: is_alone(&hub.consensus()),
                pipes,
                direct_reads,
                shutdown,
            },
            Pipes(accepted),
        )
    }

    /// Runs until shutdown. A failure does not stop the hub, which other peers may still serve; status then reports it. The exception
    /// is a hub that is alone and has lost a part of its log.
    pub async fn run(self) -> Result<(), String> {
        let mut logged = Seldom::default();
        while let Err(error) = self.start().await {
            if self.is_alone && error.is::<AheadOfLog>() {
                return Err(format!("{error}. To repair that, {RECOVER}"));
            }
            let error = format!("{error:#}");
            if logged.is_due(&error) {
                tracing::error!(error, "the anchor has failed, and starts again");
            }
            if self.shutdown.run_until_cancelled(sleep(RESTART_AFTER)).await.is_none() {
                break;
            }
        }
        Ok(())
    }

    async fn start(&self) -> anyhow::Result<()> {
        let config = Config { cache_bytes: self.cache_bytes, ..Config::read(self.flags.clone(), "anchor")? };
        let dir = &config.data_dir;
        loop {
            let Some(prepared) = self.shutdown.run_until_cancelled(self.prepare(dir)).await else {
                return Ok(());
            };
            if prepared.is_err() || self.env.anchor_folder().is_some() {
                return prepared;
            }
            let stopped = CancellationToken::new();
            let writing_notes = Arc::default();
            let serve = async {
                let _guard = stopped.drop_guard_ref();
                tokio::select! {
                    ended = self.serve(config.clone(), self.notes_check(dir, &writing_notes)) => ended,
                    never = anchor_repair::report_losses(&self.health, dir) => match never {},
                }
            };
            // Only now: a hub whose log is behind its anchor must not overwrite the notes.
            let (ended, (), ()) = tokio::join!(
                serve,
                site_notes::keep(&self.log, dir, &writing_notes, &stopped),
                image_notes::keep(&self.log, dir, &writing_notes, &stopped)
            );
            let Some(damage) = ended? else { return Ok(()) };
            let aside = set_aside(dir, "damaged")?.unwrap_or_default();
            tracing::error!(damage, aside = %aside.display(), "the anchor's database is damaged, and was put aside");
        }
    }

    /// The peer runs this with each full check of its folder.
    fn notes_check(&self, dir: &Path, writing: &Arc<Mutex<()>>) -> NotesCheck {
        let log = self.log.clone();
        let dir = dir.to_owned();
        let writing = writing.clone();
        NotesCheck(Arc::new(move || {
            let sites = site_notes::repair(&log, &dir, &writing);
            let images = image_notes::repair(&log, &dir, &writing);
            Ok(sites? | images?)
        }))
    }

    /// Runs the peer until shutdown, or until it finds its database damaged.
    async fn serve(&self, config: Config, notes_check: NotesCheck) -> anyhow::Result<Option<String>> {
        let pipes = self.pipes.clone();
        let direct_reads = self.direct_reads.clone();
        let shutdown = self.shutdown.clone();
        // On a thread of its own, so that SQLite never holds up Raft.
        let serve = move || {
            let runtime =
                Builder::new_current_thread().max_blocking_threads(DISK_THREADS).enable_all().build()?;
            let ended = runtime.block_on(async {
                loop_peer::serve_anchor(config, piped_io(pipes), direct_reads, notes_check, &shutdown).await
            });
            runtime.shutdown_timeout(Duration::from_millis(100));
            ended
        };
        spawn_blocking(serve).await?
    }

    /// Makes the folder one that the peer can start on.
    async fn prepare(&self, dir: &Path) -> anyhow::Result<()> {
        let identity = match Identity::load(dir) {
            Err(IdentityError::Corrupt { .. }) => None,
            Err(IdentityError::Io { source, .. }) if source.kind() == io::ErrorKind::InvalidData => None,
            loaded => loaded?,
        };
        // The caller's folder may be in use.
        if self.env.anchor_folder().is_some() {
            return match identity {
                Some(Identity { peer_id: Some(_), .. }) => Ok(()),
                identity => self.register(dir, identity, None).await,
            };
        }
        let cursor = anchor_repair::checked_cursor(&self.log, dir).await?;
        let is_known = |identity: &Identity| {
            let known = self.log.read(|state| Some(state.peer_by_secret_hash(&identity.secret.sha256())?.id));
            known.is_some() && known == identity.peer_id
        };
        if identity.as_ref().is_some_and(|identity| identity.peer_id.is_some() && !is_known(identity)) {
            anchor_repair::catch_up(&self.log).await;
        }
        if !identity.as_ref().is_some_and(is_known) {
            self.register(dir, identity, Some(cursor != Some(0))).await?;
        }
        let Some(cursor) = cursor else { return Ok(()) };
        // Only a state that is up to date says how far the log is trimmed. In a group, an anchor with rows must not wait for that,
        // because it serves backups without a majority.
        if self.is_alone || cursor == 0 {
            anchor_repair::catch_up(&self.log).await;
        }
        anchor_repair::rebuild_if_stranded(&self.log, self.hub, dir.to_owned(), cursor).await
    }

    /// Gives the anchor an identity. The secret is on disk before the group hears of it. `has_rows` is `None` where the folder is not
    /// this hub's to repair.
    async fn register(
        &self,
        dir: &Path,
        found: Option<Identity>,
        has_rows: Option<bool>,
    ) -> anyhow::Result<()> {
        let io = &self.env.io;
        let secret = found.map_or_else(|| PeerSecret::random(io), |found| found.secret);
        let identity = Identity { secret, peer_id: None, joined_at_ms: 0 };
        identity.store(dir)?;
        self.log.wait_for_served_level().await;
        if let Some(has_rows) = has_rows {
            anchor_repair::catch_up(&self.log).await;
            anchor_repair::adopt_secret(&self.log, self.hub, &identity.secret, has_rows).await?;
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
