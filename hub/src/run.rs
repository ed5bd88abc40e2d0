//! One hub's life: joins the group, serves, and goes down without dropping what it holds.
//!
//! With `parts` the only files that know every service: each of them is a struct of what it uses, put together there.

mod anchor;
mod anchor_repair;
mod backups;
mod beside;
mod cluster_config;
mod device_papers;
mod following;
mod live_config;
mod memory;
mod mounts;
mod option_rules;
mod own_files;
mod parts;
mod people;
mod ports;
mod small_files;
pub mod tls;
mod welcome;

use std::{net::SocketAddr, sync::Arc, time::Duration};

use futures::{FutureExt, StreamExt, future::BoxFuture, stream::FuturesUnordered};
use loop_hub_consensus::{
    group::{HubDoor, Standing},
    membership,
    raft::{self, RaftGrpc, RaftTiming},
};
use loop_hub_edge::{
    Dashboard, ForumRpc, HttpConfig, Mounts, Operators, Probes,
    ports::{HUB_STREAMS_MAX, PEER_STREAMS_MAX, Port, mount_for_operators},
};
use loop_hub_fleet::{leader, mesh::tell_traffic, peers};
use loop_hub_ops::{
    acme::Renewal,
    admin::{self, AdminContext, Enrolment, Guard},
    sizes,
};
use loop_net::{group_secret::RequireSecret, io::Acceptor, tls::Https};
use loop_proto::v1;
use loop_raft_store::log_store::Sink;
use loop_realtime::{Door, keep_classic_link};
use metrics_exporter_prometheus::PrometheusHandle;
use tokio::{
    task::{JoinError, JoinHandle},
    time::timeout,
};
use tokio_util::sync::CancellationToken;
use tonic::service::Routes as Services;

pub use crate::error::HubError;
pub use loop_hub_consensus::membership::claim_format;

use self::{
    anchor::Anchor,
    following::watch_raft,
    own_files::OwnFiles,
    parts::Parts,
    ports::{Ports, lasting_max},
    small_files::SmallFiles,
};

use crate::{
    advice,
    api::{HubGateway, MetricsEndpoint, RealtimeAdmission, RealtimeDoor},
    config::{HttpsConfig, HubConfig, Serve},
    environment::Environment,
    telemetry,
};

/// Longest wait for open requests and streams when this hub goes down.
const DRAIN_WITHIN: Duration = Duration::from_secs(3);
/// The same for a hub that was removed. It hears of no more commits, so requests that wait for one must go to another hub.
const DRAIN_REMOVED_WITHIN: Duration = Duration::from_millis(200);

/// Runs a hub until `shutdown`, then takes it down gracefully. Boxed: as a public `async fn` it would have a whole hub compiled for this
/// crate's unit tests, which start none.
pub fn run(
    config: HubConfig,
    env: Environment,
    metrics: PrometheusHandle,
    shutdown: CancellationToken,
) -> BoxFuture<'static, Result<(), HubError>> {
    Box::pin(async move {
        live(config.clone(), env, metrics, shutdown).await.map_err(|error| advice::fit(&config, error))
    })
}

async fn live(
    config: HubConfig,
    env: Environment,
    metrics: PrometheusHandle,
    shutdown: CancellationToken,
) -> Result<(), HubError> {
    telemetry::describe();
    // The hubs of a simulation have no files of their own.
    let small_files =
        if env.sink() == Sink::Thread { SmallFiles::keep(&config) } else { SmallFiles::default() };
    let ports = Ports::bind(&env, &config).await?;
    env.listening().notify_one();
    let hub_down = CancellationToken::new();
    let https = ports.https.clone();
    let hub = parts::open(Arc::new(config), env, https.clone(), hub_down.clone()).await?;
    if let Some(secrets) = hub.env.secrets() {
        hub.mesh.group.secrets.get_or_init(|| secrets);
    }
    hub.membership().recall().await.map_err(|error| match error.downcast_ref() {
        Some(fatal) => advice::after_stop(&hub.config, fatal),
        None => HubError::Fatal(error.to_string()),
    })?;
    hub.mesh.realtime.count_refusals_in(hub.log.refusals().clone());
    hub.mesh.realtime.admit_by(Arc::new(hub.realtime_admission()));
    // The gateway holds these weakly, so they last as long as this hub lives.
    let site_rules = loop_hub_chat::sites::socket_rules(hub.sites(), hub.limits.clone());
    hub.mesh.realtime.serve_sites(Arc::downgrade(&site_rules));
    let welcome = welcome::welcome(&hub, &ports);
    let welcome = welcome.map_err(|error| HubError::data(&hub.config.data_dir, error))?;
    let mut servers = hub.serve(ports, metrics.clone());
    let mut duties = hub.start_duties(metrics, https);
    duties.extend(welcome.map(spawn));
    let own_files = OwnFiles::new(&hub, small_files);
    duties.push(spawn(own_files.clone().run()));
    let membership = hub.membership();
    let mut drain_within = DRAIN_WITHIN;
    let ended = match membership.bootstrap_or_join().await {
        Ok(()) => {
            let HubConfig { hub_id, http_listen, grpc_listen, .. } = &*hub.config;
            tracing::info!(hub = %hub_id, http = %http_listen, grpc = %grpc_listen, "serving");
            // The choice of `--serve` may not be made yet.
            if hub.config.serve_choice() != Some(Serve::OwnSites) {
                tracing::info!("Socket.IO is {}", welcome::socket_io(&hub.mesh.realtime));
            }
            tokio::select! {
                () = shutdown.cancelled() => {
                    own_files.check_before_stop().await;
                    Ok(())
                }
                fatal = watch_raft(&hub.raft) => Err(advice::after_stop(&hub.config, &fatal)),
                why = hub.mesh.group.greetings().refused() => {
                    Err(HubError::data(&hub.config.data_dir, std::io::Error::other(why)))
                }
                outvoted = hub.mesh.group.digests.outvoted() => {
                    membership::note_outvoted(&*hub.log_dir);
                    let by: Vec<String> = outvoted.by.iter().map(|hub| format!("h{hub}")).collect();
                    Err(HubError::Outvoted { index: outvoted.index, by: by.join(" and ") })
                }
                () = membership.removed_from_group() => {
                    membership::note_removed_from_group(&*hub.log_dir);
                    tracing::warn!("this hub was taken out of the group: it stops, and its data is of no more use");
                    drain_within = DRAIN_REMOVED_WITHIN;
                    Ok(())
                }
                // Without one of its doors a hub would look alive and serve nobody.
                Some(ended) = servers.next() => Err(HubError::Serve(why_ended(ended))),
            }
        }
        Err(error) => Err(HubError::Group(error.to_string())),
    };
    if ended.is_ok() {
        membership::transfer_leadership(&hub.raft, &hub.mesh.group, Standing::Away).await;
    }
    hub_down.cancel();
    if timeout(DRAIN_WITHIN, hub.changes.own_removal_answered()).await.is_err() {
        tracing::warn!("the request to remove this hub was still open when the hub went down");
    }
    drain(&mut servers, drain_within).await;
    hub.device_papers.store_at_stop().await;
    if let Some(projection) = &hub.projection {
        projection.ended(DRAIN_WITHIN).await;
    }
    hub.people.mail.ended(DRAIN_WITHIN).await;
    duties.into_iter().for_each(|task| task.abort());
    if let Err(error) = hub.raft.shutdown().await {
        tracing::warn!(%error, "Raft did not end cleanly");
    }
    ended
}

/// Waits for the servers to finish their open requests.
async fn drain(servers: &mut FuturesUnordered<Serving>, within: Duration) {
    while !servers.is_empty() {
        match timeout(within, servers.next()).await {
            Ok(Some(Ok(Err(error)))) => tracing::error!(error, "a server has failed"),
            Ok(_) => {}
            Err(_) => {
                tracing::warn!("some requests were still open when the hub went down");
                break;
            }
        }
    }
}

impl Parts {
    /// Starts everything that runs for as long as the hub does.
    fn start_duties(&self, metrics: PrometheusHandle, https: Option<Https>) -> Vec<JoinHandle<()>> {
        let (membership, health, down) = (self.membership(), self.health.clone(), self.shutdown.clone());
        if let Some(projection) = &self.projection {
            // Ends by itself, and is waited for.
            let name = self.env.io.random_id();
            spawn(projection.clone().run(self.log.state().clone(), name, down.clone()));
        }
        if let Some(hall) = &self.assist {
            spawn(hall.clone().take_care(down.clone()));
        }
        let log = self.log.clone();
        let gate = self.gate.clone();
        let mut duties = vec![
            spawn(async move {
                log.wait_for_served_level().await;
                gate.open();
            }),
            spawn(keep_metrics_small(metrics)),
            spawn(membership.clone().follow()),
            spawn(membership.clone().watch_disk(self.env.clone())),
            spawn(raft::try_writes(
                self.config.data_dir.clone(),
                self.env.sink(),
                self.raft.clone(),
                self.log.clone(),
            )),
            self.spawn_gated(membership.clone().place_leader()),
            spawn(membership.settle()),
            spawn(membership::finish_joint_config(self.changes.clone(), self.raft.clone())),
            self.spawn_gated(membership::register(
                self.changes.clone(),
                self.raft.clone(),
                self.mesh.group.clone(),
                self.log.clone(),
            )),
            spawn(raft::send_heartbeats(self.raft.clone(), RaftTiming::of(&self.consensus))),
            spawn(raft::elect_on_timeout(self.elections(), self.env.io.clone())),
            spawn(raft::succeed(self.elections())),
            spawn(self.scrubber.clone().run(self.config.hub_id.get(), self.raft.clone(), self.log.clone())),
            spawn(self.link_keeper().run()),
            self.spawn_gated(loop_hub_consensus::rotation::finish(
                self.mesh.group.clone(),
                self.log.clone(),
                self.raft.clone(),
            )),
            self.spawn_gated(loop_hub_fleet::peers::record_facts(
                self.mesh.clone(),
                self.log.clone(),
                self.raft.clone(),
            )),
            spawn(tell_traffic(self.mesh.clone(), down.clone())),
            spawn(sizes::watch(self.env.clone(), self.log.clone(), self.held())),
            spawn(self.windows.cache.clone().tidy()),
            spawn(async move { health.run(down).await }),
            self.spawn_gated(self.sites().run_duties(self.raft.clone())),
            self.spawn_gated(leader::run(self.leader())),
            self.spawn_gated(admin::run_checks(self.admin())),
            self.spawn_gated(admin::run_encryption(self.admin(), self.env.sink())),
            self.spawn_gated(admin::watch_newer_data(self.admin())),
            self.spawn_gated(admin::run_archive(self.admin(), self.env.sink(), self.archived_settings())),
            spawn(self.mesh.realtime.clone().tell_lists(self.shutdown.clone())),
            spawn(self.mesh.realtime.clone().take_care(self.shutdown.clone())),
        ];
        duties.extend(memory::start(self));
        if let Some(serve) = self.config.serve_choice() {
            duties.push(self.spawn_gated(admin::choose_at_start(self.admin(), serve == Serve::Anybody)));
        }
        for at in 0..self.config.realtime.servers.len() {
            let io = self.env.plain().clone();
            let dial = move |addr: SocketAddr| {
                let io = io.clone();
                async move { io.dial(addr.to_string()).await }
            };
            let link = keep_classic_link(self.mesh.realtime.clone(), at, dial, self.shutdown.clone());
            duties.push(spawn(link));
        }
        if self.mesh.realtime.storms().is_some() {
            duties.push(spawn(self.mesh.realtime.clone().storm(self.shutdown.clone())));
        }
        duties.push(spawn(self.cluster_config.clone().run(self.raft.clone())));
        duties.push(self.spawn_gated(self.people.mail.clone().run()));
        let io = self.env.plain().clone();
        duties.push(self.spawn_gated(loop_hub_chat::webhooks::run(self.sites().0, self.raft.clone(), io)));
        let key = self.env.tls().map(|tls| tls.key());
        duties.extend(
            key.map(|key| spawn(tls::keep_join_string(self.config.clone(), self.mesh.group.clone(), key))),
        );
        duties.extend(
            self.renewal(https)
                .map(|renewal| spawn(renewal.run_as_duty(self.log.clone(), self.raft.clone()))),
        );
        duties
    }

    /// Starts a duty once the gate is open. Only what forms the cluster, or concerns this hub's own machine, starts before.
    fn spawn_gated(&self, duty: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
        let gate = self.gate.clone();
        let duty = duty.boxed();
        spawn(async move {
            gate.opened().await;
            duty.await;
        })
    }

    fn archived_settings(&self) -> v1::ArchiveSettings {
        let shared_options = self.config.shared_options.expose().to_owned();
        let all_options = self.config.to_options().to_toml().unwrap_or_else(|error| format!("# {error}\n"));
        v1::ArchiveSettings { shared_options, all_options, ..Default::default() }
    }

    /// Keeps the certificate for browsers good, if that is this hub's affair.
    fn renewal(&self, https: Option<Https>) -> Option<Renewal> {
        let HttpsConfig { files, acme, .. } = self.config.https.clone();
        let (config, files, https) = (acme?, files?, https?);
        Some(Renewal { config, files, https, io: self.env.plain().clone() })
    }

    /// Serves every port. Each server ends when the hub goes down.
    fn serve(&self, ports: Ports, metrics: PrometheusHandle) -> FuturesUnordered<Serving> {
        let (of, io) = (self.config.connections, self.env.io.clone());
        let gateway = Arc::new(self.gateway());
        let guard = self.public_guard();
        let mut for_peers = self.for_peers();
        let mut servers = Vec::from_iter(self.start_anchor(for_peers.clone()));
        for_peers = self.enrolment().mount(for_peers);
        // Without --hub-listen, this port is also where hubs join and pass on their operators' questions.
        for_peers = admin::mount(for_peers, AdminContext { guard: guard.clone(), ..self.admin() });
        let checker = guard.clone();
        for_peers = mount_for_operators(for_peers, None, Arc::new(move |call| Ok(checker.check(call)?)));
        let (for_peers, streams, places) = match ports.hubs {
            Some(acceptor) => {
                let routes = self.for_hubs(admin::mount(Services::default(), self.admin()));
                servers.push(serving(self.port(acceptor, of.hubs).serve_hubs(routes, io.clone())));
                (for_peers, PEER_STREAMS_MAX, of.peers)
            }
            // Peers take no more places than they may have: some are left for hubs.
            None => (self.for_hubs(for_peers), HUB_STREAMS_MAX, of.peers + of.hubs),
        };
        servers.push(serving(self.port(ports.peers, places).serve_peers(streams, for_peers, io)));
        servers.push(self.serve_operators(ports.operators, gateway.clone(), metrics.clone()));
        let probes = Probes { gateway: gateway.clone(), prometheus: metrics };
        let metrics = MetricsEndpoint { probes, is_public: self.config.public_metrics, guard };
        servers.push(self.serve_browsers(ports.browsers, gateway, metrics));
        servers.extend(ports.classic.map(|acceptor| self.serve_classic(acceptor)));
        for stun in ports.stun {
            spawn(self.shutdown.clone().run_until_cancelled_owned(stun.serve()).map(drop));
        }
        servers.into_iter().collect()
    }

    /// Runs the peer inside this hub, if it has one, and serves it `routes`. Ends when both have gone down.
    fn start_anchor(&self, routes: Services) -> Option<Serving> {
        let (anchor, pipes) = Anchor::new(
            &self.config,
            self.config.anchor?,
            self.env.clone(),
            self.log.clone(),
            self.health.clone(),
            self.mesh.presence.direct_reads.clone(),
            self.shutdown.clone(),
        );
        let port = self.port(Box::new(pipes), anchor::CONNECTIONS_MAX);
        let served = port.serve_peers(PEER_STREAMS_MAX, routes, self.env.io.clone());
        Some(tokio::spawn(
            futures::future::try_join(served.map(Ok), anchor.run()).map(|ended| ended.map(drop)).boxed(),
        ))
    }

    fn realtime_admission(&self) -> RealtimeAdmission {
        RealtimeAdmission {
            rule: self.live.realtime.clone(),
            state: self.log.state().clone(),
            limits: self.limits.clone(),
        }
    }

    fn enrolment(&self) -> Enrolment {
        let hub_addr = self.config.own_node().hub_addr;
        let shared_options = self.live.shared_options.clone();
        Enrolment { log: self.log.clone(), hub_addr, shared_options }
    }

    /// Checks the admin token on ports that strangers reach. It counts wrong tokens by itself, so that
    /// strangers behind a local proxy cannot lock operators out of their own port.
    fn public_guard(&self) -> Guard {
        Guard::new(&self.config.admin_token, self.config.trusted_proxies.clone())
            .sharing_login_links(&self.guard)
    }

    fn port(&self, acceptor: Box<dyn Acceptor>, connections_max: usize) -> Port {
        let gate = self.gate.clone();
        let config =
            HttpConfig { connections_max, drain_timeout: DRAIN_WITHIN, gate, ..HttpConfig::default() };
        Port { acceptor, config, down: self.shutdown.clone() }
    }

    fn serve_operators(
        &self,
        acceptor: Box<dyn Acceptor>,
        gateway: Arc<HubGateway>,
        prometheus: PrometheusHandle,
    ) -> Serving {
        let address = acceptor.local_addr().unwrap_or(self.config.ops_listen);
        let backups = backups::start(self, address);
        let mut port = self.port(acceptor, self.config.connections.operators);
        port.config.lasting_max = lasting_max(port.config.connections_max);
        port.config.trusted_proxies = self.config.trusted_proxies.clone();
        let (env, token) = (Arc::new(self.env.io.clone()), self.config.admin_token.clone());
        let forums = ForumRpc::new(gateway.clone(), env.clone(), &port.config, port.down.clone());
        let (desk, proxies) = (admin::desk(self.admin()), self.config.trusted_proxies.clone());
        let dashboard = Dashboard::new(desk, env.clone(), proxies, token, port.down.clone())
            .with_backups(backups)
            .with_hubctl(welcome::hubctl(&self.config, address));
        // A simulated hub has no threads, and nobody opens its dashboard.
        if matches!(self.env.sink(), Sink::Thread) {
            spawn(dashboard.record(prometheus.clone()));
        }
        let operators = Operators { probes: Probes { gateway, prometheus }, dashboard, env };
        let routes = admin::mount(self.health.clone().routes(self.shutdown.clone()), self.admin());
        let guard = self.guard.clone();
        let routes = mount_for_operators(routes, Some(forums), Arc::new(move |call| Ok(guard.check(call)?)));
        serving(port.serve_operators(operators, routes))
    }

    /// Serves servers of node-multi-server-chat that belong to the mesh. Each has a few connections.
    fn serve_classic(&self, acceptor: Box<dyn Acceptor>) -> Serving {
        let door = Arc::new(RealtimeDoor {
            door: Door::for_servers(self.mesh.realtime.clone()),
            counts: false,
            rule: self.live.realtime.clone(),
        });
        let addresses = self.config.realtime.servers.iter().map(|server| server.at.ip()).collect();
        serving(self.port(acceptor, self.config.connections.hubs).serve_classic(door, addresses))
    }

    /// What peers may call, and whoever wants to know whether this hub serves.
    fn for_peers(&self) -> Services {
        let routes = self.health.clone().routes(self.shutdown.clone());
        peers::mount(routes, self.peers(), self.config.join_token.as_ref(), self.config.connections.peers)
    }

    /// `routes`, and what other hubs may call.
    fn for_hubs(&self, routes: Services) -> Services {
        let door = HubDoor {
            guard: RequireSecret::new(self.config.group_secret.as_ref()),
            greetings: self.mesh.group.greetings().clone(),
        };
        let raft = RaftGrpc {
            raft: self.raft.clone(),
            elections: self.elections(),
            snapshots: self.snapshots.clone(),
            shutdown: self.shutdown.clone(),
        };
        self.hub_grpc().mount(raft.mount(routes, door.clone()), door)
    }

    fn serve_browsers(
        &self,
        acceptors: Vec<Box<dyn Acceptor>>,
        gateway: Arc<HubGateway>,
        metrics: MetricsEndpoint,
    ) -> Serving {
        let (connections_max, memory) = (self.config.connections.browsers, self.config.memory);
        let usual = HttpConfig::default();
        let config = HttpConfig {
            untaken_bytes_max: memory.untaken_answers(),
            form_bytes_total_max: memory.cache(),
            uploads_max: (memory.cache() / usual.upload_bytes_max).max(1),
            static_cache_bytes_max: memory.cache(),
            connections_max,
            lasting_max: lasting_max(connections_max),
            trusted_proxies: self.config.trusted_proxies.clone(),
            static_dir: self.config.static_dir.clone(),
            offers: self.live.offers.clone(),
            drain_timeout: DRAIN_WITHIN,
            gate: self.gate.clone(),
            ..usual
        };
        let mounts = mounts::mounts(
            &self.config,
            &self.live,
            &self.devices,
            &self.mesh.door,
            self.assist.as_ref(),
            gateway.clone(),
            &self.shutdown,
        );
        let mounts = Mounts { metrics: Some(Arc::new(metrics)), ..mounts };
        let (env, down) = (Arc::new(self.env.io.clone()), self.shutdown.clone());
        let served = loop_hub_edge::serve(acceptors, config, gateway, mounts, env, down);
        tokio::spawn(served.map(|ended| ended.map_err(|error| error.to_string())).boxed())
    }
}

/// Boxed, so that tokio's task code is compiled once for all duties.
fn spawn(duty: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
    tokio::spawn(duty.boxed())
}

/// Histograms keep every sample until they are looked at or told to sum up.
async fn keep_metrics_small(metrics: PrometheusHandle) {
    loop {
        tokio::time::sleep(Duration::from_secs(5)).await;
        metrics.run_upkeep();
    }
}

type Serving = JoinHandle<Result<(), String>>;

fn serving(server: BoxFuture<'static, ()>) -> Serving {
    tokio::spawn(server.map(Ok).boxed())
}

/// What a server that has ended before it was told to has to say.
fn why_ended(ended: Result<Result<(), String>, JoinError>) -> String {
    match ended {
        Ok(Ok(())) => "it ended by itself".to_owned(),
        Ok(Err(error)) => error,
        Err(fell) => fell.to_string(),
    }
}
