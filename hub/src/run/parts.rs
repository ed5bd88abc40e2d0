//! What a hub is made of: opens its data, puts together everything that has no socket, and gives each service what it uses.

use std::{io, sync::Arc};

use loop_assist::Hall;
use loop_hub_chat::{
    applied::{Browsers, Counted, OnApplied},
    calls::{Calls, Plugins, WAITING_MAX, downloads::Downloads, limits::Limits, search_turns},
    sites::Sites,
    uploads::Uploads,
    windows::{Opinions, WindowCache, Windows},
};
use loop_hub_consensus::{
    config::ConsensusConfig,
    group::{Freshness, Group},
    log::{AgreedLog, LeaderIntake, ProposeService, Proposer, Routes},
    membership::{self, Changes, Folder, Membership},
    raft::{self, Elections, HubRaftNode, RaftTiming, Storage},
};
use loop_hub_edge::Gate;
use loop_hub_fleet::{
    content::Content,
    hub_service::HubGrpc,
    leader::{LeaderContext, PlanBoard},
    mesh::{LinkKeeper, LinkService, Mesh, rows::PeerRows},
    peers::{Allowance, PeersContext},
    placement::Placement,
    transfer::{Relays, Transfer},
};
use loop_hub_ops::{
    admin::{AdminContext, Guard},
    health::Health,
    sizes::Held,
};
use loop_hub_projection::{BestIndex, Projection};
use loop_net::{group_secret::AttachSecret, io::Io, sizes::resident_bytes, tls::Https, traces::Traces};
use loop_proto::v1;
use loop_raft_store::{
    adapter::{ApplySink, SnapshotInbox},
    log_store::{Sink, disk::Dir},
};
use rustix::process::{Resource, getrlimit};
use tokio_util::sync::CancellationToken;

use super::{
    beside::beside, cluster_config::ClusterConfig, device_papers::DevicePapers, following::follow_leader,
    live_config::LiveConfig, mounts, people::People,
};
use crate::{
    api::{BundledPackage, HubChatAdmin, HubGateway},
    config::{HubConfig, MemoryBudget},
    environment::Environment,
    error::HubError,
};

/// What the services are made of. Each of them uses some.
pub(super) struct Parts {
    pub(super) config: Arc<HubConfig>,
    pub(super) consensus: Arc<ConsensusConfig>,
    pub(super) live: LiveConfig,
    pub(super) cluster_config: Arc<ClusterConfig>,
    pub(super) env: Environment,
    pub(super) raft: HubRaftNode,
    pub(super) snapshots: SnapshotInbox,
    pub(super) scrubber: raft::Scrubber,
    pub(super) log_dir: Arc<dyn Dir>,
    pub(super) folder: Arc<Folder>,
    pub(super) door: LeaderIntake,
    pub(super) log: AgreedLog,
    /// Requests, peers and duties wait until this is open.
    pub(super) gate: Gate,
    pub(super) mesh: Mesh,
    pub(super) changes: Changes,
    pub(super) browsers: Browsers,
    pub(super) windows: Arc<Windows>,
    pub(super) people: People,
    pub(super) limits: Arc<Limits>,
    pub(super) allowance: Arc<Allowance>,
    pub(super) guard: Guard,
    pub(super) content: Arc<Content>,
    pub(super) placement: Arc<Placement>,
    pub(super) transfer: Transfer,
    pub(super) plan: Arc<PlanBoard>,
    pub(super) health: Arc<Health>,
    pub(super) projection: Option<Arc<Projection>>,
    pub(super) assist: Option<Arc<Hall>>,
    pub(super) devices: loop_devices::Door,
    pub(super) device_papers: Arc<DevicePapers>,
    bundled: Vec<BundledPackage>,
    pub(super) traces: Traces,
    pub(super) shutdown: CancellationToken,
}

/// Opens the data and starts everything that has no socket.
pub(super) async fn open(
    config: Arc<HubConfig>,
    env: Environment,
    https: Option<Https>,
    shutdown: CancellationToken,
) -> Result<Parts, HubError> {
    let io = env.io.clone();
    let consensus = Arc::new(config.consensus());
    let live = LiveConfig::new(&config);
    let unusable = |error| HubError::data(&config.data_dir, error);
    let (log_dir, folder, storage) = open_data(&consensus, config.memory, &env).map_err(unusable)?;
    let (state, scrubber) = (storage.state(), storage.scrubber());
    let mesh = Mesh::new(known_hubs(&config, &env, &folder, &storage), mounts::realtime(&config, &io));
    let browsers = Browsers::default();
    let cache = WindowCache::new(state.clone(), config.window_bytes_max);
    let freshness = freshness(&config, &mesh);
    let counted = Counted { traffic: mesh.traffic.clone(), freshness: freshness.clone() };
    let mut sink: Arc<dyn ApplySink> =
        OnApplied::new(mesh.presence.clone(), browsers.clone(), cache.clone(), counted, state.clone());
    let projection = config.projection.clone().map(|config_of| Projection::new(config_of, config.hub_id));
    if let Some(projection) = &projection {
        sink = projection.sink(sink, state.clone());
    }
    let (raft, snapshots, own_log, voter_logs) =
        raft::start(&consensus, &env, storage, mesh.group.clone(), sink).await.map_err(unusable)?;
    let traces = Traces::start(config.traces.as_ref(), "loop-hub", config.hub_id, env.plain());
    let (group, known) = (mesh.group.clone(), config.known_level);
    let door = LeaderIntake::new(raft.clone(), state.clone(), group, voter_logs, known, traces.clone());
    let routes = Routes { group: mesh.group.clone(), door: door.clone(), own_log };
    let proposer = Proposer::start(routes, follow_leader(&raft), shutdown.clone());
    let log = AgreedLog::new(state, proposer, freshness, mesh.group.clone(), io.clone());
    let cluster_config =
        ClusterConfig::new(config.clone(), folder.identity().folder, live.clone(), log.clone());
    let limits = Arc::new(Limits::new(config.limits));
    let windows = windows(cache, &mesh, &log, &io, &live, limits.clone());
    let people = People::new(&live.chat, &env, &raft, &log, &windows, &shutdown);
    if let Some(machine) = io.machine() {
        mesh.presence.machines.set_own(machine);
    }
    let placement = Arc::new(Placement::new(live.policy.clone(), log.clone(), mesh.presence.clone()));
    let content = Content::new(mesh.clone(), io.clone(), log.clone());
    let health = Health::new(consensus.clone(), live.fleet.clone(), log.clone(), mesh.clone(), raft.clone());
    health.watch_services(beside(io, https, &config, projection.clone()));
    health.watch_notes(super::beside::notes(
        log.state().clone(),
        projection.clone(),
        mesh.realtime.clone(),
        cluster_config.clone(),
    ));
    health.watch_admission(placement.clone(), content.clone());
    watch_resources(&health, &config, &env, windows.clone());
    let devices = mounts::directory(&config, &env.io, &mesh, &log, &shutdown);
    Ok(Parts {
        placement,
        assist: mounts::hall(&config, &live, &mesh, &log, &windows),
        device_papers: DevicePapers::open(devices.clone(), &config.data_dir, shutdown.clone()),
        devices,
        limits,
        content,
        allowance: Arc::default(),
        bundled: BundledPackage::find(),
        transfer: transfer(&log, &mesh, &shutdown),
        guard: Guard::new(&config.admin_token, config.trusted_proxies.clone()),
        config,
        consensus,
        live,
        cluster_config,
        env,
        raft,
        snapshots,
        scrubber,
        log_dir,
        folder,
        door,
        log,
        gate: Gate::closed(),
        mesh,
        changes: Changes::default(),
        browsers,
        windows,
        people,
        plan: Arc::default(),
        health,
        projection,
        traces,
        shutdown,
    })
}

/// A leader's word counts for two election times.
fn freshness(config: &HubConfig, mesh: &Mesh) -> Arc<Freshness> {
    Arc::new(Freshness::new(config.election.1 * 2, mesh.group.topology.clone()))
}

fn windows(
    cache: Arc<WindowCache>,
    mesh: &Mesh,
    log: &AgreedLog,
    io: &Io,
    live: &LiveConfig,
    limits: Arc<Limits>,
) -> Arc<Windows> {
    let opinions = Opinions::new(mesh.clone(), log.clone(), io.clone(), live.policy.clone());
    let charge_rows = Box::new(move |from, rows| limits.charge_rows(from, rows));
    Windows::new(cache, PeerRows::new(mesh.clone(), io.clone()), Some(opinions), charge_rows)
}

fn watch_resources(health: &Health, config: &HubConfig, env: &Environment, windows: Arc<Windows>) {
    // The hubs of a simulation share one process.
    let is_alone = env.sink() == Sink::Thread;
    let open_files = getrlimit(Resource::Nofile).current.filter(|_| is_alone);
    health.set_connections_remedy(config.connections.remedy(open_files));
    if let Some(measure) = env.memory_meter() {
        health.watch_memory_meter(measure);
    }
    health.watch_memory(
        config.memory.bytes(),
        move || windows.bytes() as u64,
        move || is_alone.then(resident_bytes)?,
    );
}

fn transfer(log: &AgreedLog, mesh: &Mesh, shutdown: &CancellationToken) -> Transfer {
    let (relays, shutdown) = (Relays::default(), shutdown.clone());
    Transfer { log: log.clone(), mesh: mesh.clone(), relays, shutdown }
}

/// Locks the data folder, checks whose it is, and opens the log and the newest snapshot.
fn open_data(
    config: &ConsensusConfig,
    memory: MemoryBudget,
    env: &Environment,
) -> io::Result<(Arc<dyn Dir>, Arc<Folder>, Storage)> {
    let log_dir = raft::open_log_dir(config, env)?;
    membership::check_is_not_out(&*log_dir)?;
    let mut new_id = [0; 8];
    env.io.fill_random(&mut new_id);
    // Not 0, which is none.
    let folder = Folder::open(log_dir.clone(), config.hub_id.get(), u64::from_be_bytes(new_id) | 1)?;
    let storage = Storage::open(config, env, log_dir.clone(), memory.log_cache())?;
    Ok((log_dir, Arc::new(folder), storage))
}

/// The hubs that flags and file name.
fn known_hubs(config: &HubConfig, env: &Environment, folder: &Folder, storage: &Storage) -> Arc<Group> {
    let io = &env.io;
    let identity = folder.identity();
    let own = v1::HubNode { folder_id: identity.folder, group_id: identity.group, ..config.own_node() };
    let log = storage.own_log(identity.folder, io.now_ms());
    // A hub with a certificate proves by that who it is, so the secret stays on its machine.
    let shown_secret = config.group_secret.as_ref().filter(|_| env.tls().is_none());
    let group = Group::new(own, Some(log), io.clone(), AttachSecret::new(shown_secret));
    for (id, addrs) in &config.cluster {
        group.learn(addrs.node(*id));
    }
    group
}

impl Parts {
    pub(super) fn membership(&self) -> Membership {
        Membership {
            config: self.consensus.clone(),
            io: self.env.io.clone(),
            group: self.mesh.group.clone(),
            folder: self.folder.clone(),
            raft: self.raft.clone(),
            log: self.log.clone(),
            shutdown: self.shutdown.clone(),
        }
    }

    fn calls(&self) -> Calls {
        Calls {
            serves_anybody: self.config.serves_anybody,
            log: self.log.clone(),
            windows: self.windows.clone(),
            waiters: self.browsers.waiters.clone(),
            watchers: self.browsers.watchers.clone(),
            company: self.mesh.company.clone(),
            placement: self.placement.clone(),
            settings: self.live.chat.clone(),
            traffic: self.mesh.traffic.clone(),
            traces: self.traces.clone(),
            downloads: Downloads::new(self.log.refusals()),
            searches: search_turns(),
            pressure: Default::default(),
        }
    }

    /// For operators and the leader's duties, which screen no visitor's message, and so need no share in this hub's counts.
    pub(super) fn sites(&self) -> Sites {
        Sites(Arc::new(self.calls()))
    }

    pub(super) fn gateway(&self) -> HubGateway {
        let (io, helper) = (self.env.io.clone(), self.env.helper());
        HubGateway {
            calls: Arc::new(self.calls()),
            accounts: self.people.accounts.clone(),
            limits: self.limits.clone(),
            uploads: Uploads::new(self.log.clone(), self.content.clone(), io.clone(), helper)
                .within(self.env.memory_meter()),
            plugins: Plugins {
                settings: self.live.chat.clone(),
                log: self.log.clone(),
                mesh: self.mesh.clone(),
            },
            log: self.log.clone(),
            content: self.content.clone(),
            mesh: self.mesh.clone(),
            health: self.health.clone(),
            live: self.projection.as_ref().map(|projection| projection.live()),
            bundled: self.bundled.clone(),
            io,
        }
    }

    pub(super) fn leader(&self) -> LeaderContext {
        LeaderContext {
            config: self.live.fleet.clone(),
            raft: self.raft.clone(),
            log: self.log.clone(),
            mesh: self.mesh.clone(),
            content: self.content.clone(),
            windows: self.windows.clone(),
            plan: self.plan.clone(),
            work: self.env.sink(),
            shutdown: self.shutdown.clone(),
        }
    }

    pub(super) fn elections(&self) -> Elections {
        Elections::new(self.raft.clone(), self.mesh.group.clone(), RaftTiming::of(&self.consensus))
    }

    pub(super) fn link_keeper(&self) -> LinkKeeper {
        LinkKeeper {
            mesh: self.mesh.clone(),
            freshness: self.log.freshness().clone(),
            hall: self.assist.clone(),
            heartbeat: self.config.peer_heartbeat,
            shutdown: self.shutdown.clone(),
        }
    }

    pub(super) fn hub_grpc(&self) -> HubGrpc {
        let shutdown = self.shutdown.clone();
        let links = LinkService {
            mesh: self.mesh.clone(),
            hall: self.assist.clone(),
            heartbeat: self.config.peer_heartbeat,
            version: v1::HubVersion {
                version: env!("CARGO_PKG_VERSION").into(),
                level: self.config.known_level,
                introduces: self.assist.is_some(),
                memory_bytes: self.config.memory.bytes(),
            },
            shutdown: shutdown.clone(),
        };
        let propose = ProposeService { door: self.door.clone(), shutdown };
        HubGrpc { links, propose, transfer: self.transfer.clone(), realtime: self.mesh.door.clone() }
    }

    pub(super) fn peers(&self) -> PeersContext {
        let tables = self.projection.as_ref().map(|projection| projection.index(self.log.state().clone()));
        PeersContext {
            config: self.live.fleet.clone(),
            io: self.env.io.clone(),
            log: self.log.clone(),
            index: Arc::new(BestIndex::new(self.log.state().clone(), tables)),
            mesh: self.mesh.clone(),
            waiters: self.browsers.waiters.clone(),
            windows: self.windows.clone(),
            allowance: self.allowance.clone(),
            traces: self.traces.clone(),
            transfer: self.transfer.clone(),
            work: self.env.sink(),
            shutdown: self.shutdown.clone(),
        }
    }

    pub(super) fn admin(&self) -> AdminContext {
        AdminContext {
            config: self.consensus.clone(),
            fleet: self.live.fleet.clone(),
            configuration: self.cluster_config.clone(),
            guard: self.guard.clone(),
            group_key: self.env.tls().map(|tls| tls.key()),
            io: self.env.io.clone(),
            raft: self.raft.clone(),
            changes: self.changes.clone(),
            log: self.log.clone(),
            mesh: self.mesh.clone(),
            health: self.health.clone(),
            chat: Arc::new(HubChatAdmin {
                accounts: self.people.accounts.clone(),
                limits: self.limits.clone(),
                sites: self.sites(),
                content: self.content.clone(),
                devices: self.devices.clone(),
                mail: self.people.mail.clone(),
                has_bundled_peer: self.bundled.iter().any(|package| package.download.has_peer()),
            }),
            allowance: self.allowance.clone(),
            content: self.content.clone(),
            is_reserved_path: loop_hub_edge::is_hubs_own,
            placement: self.placement.clone(),
            transfer: self.transfer.clone(),
            hall: self.assist.clone(),
            plan: self.plan.clone(),
            projection: self.projection.clone(),
            shutdown: self.shutdown.clone(),
        }
    }

    /// Everything whose size others decide.
    pub(super) fn held(&self) -> impl Fn() -> Vec<Held> + Send + 'static {
        let (log, waiters, windows) = (self.log.clone(), self.browsers.waiters.clone(), self.windows.clone());
        let (mesh, relays, health) = (self.mesh.clone(), self.transfer.relays.clone(), self.health.clone());
        let (content, assist, limits) = (self.content.clone(), self.assist.clone(), self.limits.clone());
        let (projection, peer_queue) = (self.projection.clone(), self.config.peer_queue);
        let traces = self.traces.clone();
        move || {
            let mut held = Vec::with_capacity(16);
            held.extend(log.held());
            held.push(waiters.held(WAITING_MAX));
            held.extend(windows.held());
            held.push(("desk_index_bytes", windows.desk_index_bytes()));
            held.extend(mesh.presence.held(peer_queue));
            held.extend(mesh.links.held());
            held.extend(content.held());
            held.extend(mesh.realtime.held());
            held.extend(assist.as_ref().map(|hall| hall.held()));
            held.extend(limits.held());
            held.extend(traces.held());
            held.push(("relays", relays.held()));
            held.push(("audit_listeners", mesh.audits.held()));
            held.push(("audit_reports", mesh.audits.kept()));
            held.push(("refused_peers", mesh.presence.refused.size()));
            held.push(("evidence", mesh.evidence.held()));
            held.push(("forums_below", health.held()));
            held.extend(projection.as_ref().map(|projection| ("projection_rows", projection.held())));
            held
        }
    }
}
