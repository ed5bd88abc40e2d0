//! A hub's configuration: read once from flags, environment and file, validated, then frozen.
//!
//! Flag beats environment beats file beats default. Never read again after start. The options of `start_options.rs` are only this hub's
//! proposal for the whole cluster.

mod admin_token;
mod assist;
mod backups;
mod cluster;
mod connections;
mod devices;
mod https;
mod in_force;
mod limits;
mod mail;
mod memory;
mod placement;
mod presets;
mod projection;
mod realtime;
mod scripts;
mod start_options;
#[cfg(test)]
mod tests;
mod tls;
mod urls;
mod wings;

use std::{collections::BTreeMap, net::SocketAddr, path::PathBuf, sync::Arc, time::Duration};

use loop_hub_consensus::config::{ELECTION, is_authority};
use loop_hub_fleet::config::TAKEOVER;
use loop_hub_options::{error, options};
use loop_proto::{ids::HubId, limits::PEER_HEARTBEAT_MS, v1};
use loop_raft_store::machine::{Bounds, level};

pub use assist::AssistConfig;
pub use backups::BackupsConfig;
pub use connections::Connections;
pub use devices::DevicesConfig;
pub use error::ConfigError;
pub use https::HttpsConfig;
pub use loop_hub_chat::config::{
    AssistedForums, Encryption, LimitsConfig, MailConfig, MailServer, PerMinute, WINDOW_BYTES_MIN,
};
pub use loop_hub_consensus::config::{HubAddrs, has_addrs};
pub use loop_hub_ops::acme::AcmeConfig;
pub use loop_hub_projection::config::{ProjectionConfig, ProjectionEngine};
pub use memory::{MemoryBudget, memory_limit};
pub use options::{AssistAddresses, LogEngineKind, Options, Serve};
pub use placement::PlacementConfig;
pub use realtime::RealtimeConfig;
pub use scripts::ScriptsConfig;
pub use start_options::StartOptions;
pub(crate) use start_options::{OPERATOR, lacks_password, shown_value};

use self::{error::invalid, memory::MIB};
use loop_net::{proxies::TrustedProxies, secret::Secret, traces::TracesConfig};
use tokio::sync::Notify;

/// Messages that may wait for a peer that reads slowly.
const PEER_QUEUE: usize = 512;
/// A month: whoever has taken a copy of a peer's folder is let in for no longer, and a volunteer's own backups are of use for as long.
const SECRET_AGE: Duration = Duration::from_secs(30 * 24 * 3600);

/// A validated configuration.
#[derive(Clone, Debug)]
pub struct HubConfig {
    /// This hub.
    pub hub_id: HubId,
    /// Folder for everything this hub keeps.
    pub data_dir: PathBuf,
    /// Where browsers connect.
    pub http_listen: SocketAddr,
    /// Where peers connect, and other hubs unless they have [`Self::hub_listen`].
    pub grpc_listen: SocketAddr,
    /// Where other hubs connect.
    pub hub_listen: Option<SocketAddr>,
    /// Where operators connect.
    pub ops_listen: SocketAddr,
    /// Nobody has chosen that address, so the hub also starts if it is in use.
    pub ops_listen_is_default: bool,
    /// Anybody may read `/metrics` on the port for browsers.
    pub public_metrics: bool,
    /// The first members of the group; this hub alone when none were given.
    pub cluster: BTreeMap<u64, HubAddrs>,
    /// Form the group if there is no data yet.
    pub bootstrap: bool,
    /// Serve no visitor until the group has had a restore.
    pub await_restore: bool,
    /// A member to ask for admission.
    pub join: Option<String>,
    /// Follow the group without a vote.
    pub observer: bool,
    /// What lets any machine join; `None`: only join codes do.
    pub join_token: Option<Secret>,
    /// What operators must present.
    pub admin_token: Secret,
    /// An option has named the admin token. Otherwise the hub has made it.
    pub is_admin_token_given: bool,
    /// What other hubs must present; `None`: they must come from this machine.
    pub group_secret: Option<Secret>,
    /// What they had to present before that was changed.
    pub group_secret_old: Option<Secret>,
    /// How browsers are served HTTPS.
    pub https: HttpsConfig,
    /// The Raft log's engine.
    pub log_engine: LogEngineKind,
    /// Whether a hub code was given, which brings a new hub into its group.
    pub has_hub_code: bool,
    /// Proxies that are believed what they say of browsers.
    pub trusted_proxies: TrustedProxies,
    /// Files to serve besides the built-in ones.
    pub static_dir: Option<PathBuf>,
    /// What AtomJump's scripts do where an operator has a say.
    pub scripts: ScriptsConfig,
    /// How much clients may ask.
    pub limits: LimitsConfig,
    /// The peer inside this hub; `None`: it has none.
    pub anchor: Option<AnchorConfig>,
    /// What a new hub is given for its code: the options that all hubs share, as TOML.
    pub shared_options: Secret,
    /// Its secrets are in its data folder, so it tells operators on its machine how to reach it. No option sets it.
    pub is_self_contained: bool,
    /// The address that visitors open, if `--domain` has named it.
    pub domain_url: Option<String>,
    /// `--public-url` of a cluster that sends no mail. With mail, it is a part of those settings.
    pub url_without_mail: Option<String>,
    /// The cluster's options with which this hub was started.
    pub start_options: StartOptions,
    /// The running hub notifies this when the cluster's options make it public.
    pub on_public: Arc<Notify>,
    /// Whether `--serve anybody` is set.
    pub serves_anybody: bool,
    /// How forums are placed on peers.
    pub placement: PlacementConfig,
    /// Raft heartbeat.
    pub heartbeat: Duration,
    /// Bounds of the random election timeout.
    pub election: (Duration, Duration),
    /// An unanswered task older than this goes to another replica.
    pub takeover: Duration,
    /// Heartbeat on peers' streams.
    pub peer_heartbeat: Duration,
    /// Retention budget of the task log in a group that is founded now, records.
    pub retained_records: u64,
    /// The memory that this hub may take.
    pub memory: MemoryBudget,
    /// Memory for windows, bytes.
    pub window_bytes_max: usize,
    /// Threads of the runtime; `None`: one for each processor.
    pub threads: Option<usize>,
    /// Disk space to keep free, bytes; 0: none.
    pub min_free_bytes: u64,
    /// Where the daily backups are, and how many.
    pub backups: BackupsConfig,
    /// Where rows are written for questions in SQL; `None`: nowhere.
    pub projection: Option<ProjectionConfig>,
    /// Raft entries between snapshots, at least.
    pub snapshot_entries: u64,
    /// Messages that may wait for a peer that reads slowly. Beyond it the peer gets no reads until it has caught up. No
    /// option sets it.
    pub peer_queue: usize,
    /// The newest feature level this hub knows. No option sets it.
    pub known_level: u32,
    /// How long a peer keeps one secret. No option sets it.
    pub secret_age: Duration,
    /// In a group that is founded now: how long a peer is suspended that says for the first time what cannot be. No option sets
    /// it, nor the next two.
    pub suspension_ms: u64,
    /// How long an unfinished message stays that nobody goes on with.
    pub open_message_age_ms: u64,
    /// How long a forum stays in which there is nothing.
    pub empty_forum_age_ms: u64,
    /// Most connections on each port.
    pub connections: Connections,
    /// How Socket.IO clients are served.
    pub realtime: RealtimeConfig,
    /// How browsers that pass pictures to one another do so; `None`: they don't.
    pub assist: Option<AssistConfig>,
    /// How academics' devices are introduced to one another.
    pub devices: DevicesConfig,
    /// Who is told which way writes take; `None`: nobody.
    pub traces: Option<TracesConfig>,
    /// Other machines may be spoken to without TLS.
    pub insecure_plaintext: bool,
    /// What is logged.
    pub log: String,
    /// Each line of it is an object of JSON.
    pub log_json: bool,
}

/// The peer inside a hub.
#[derive(Clone, Copy, Debug)]
pub struct AnchorConfig {
    /// Most disk space that it uses, bytes; `None`: all that the hub does not keep free.
    pub disk_bytes: Option<u64>,
}

impl AnchorConfig {
    fn read(options: &Options) -> Result<Option<Self>, ConfigError> {
        match (options.anchor, options.anchor_disk_mib) {
            (_, Some(0)) => invalid("--anchor-disk-mib is at least 1; leave it out for no limit"),
            (Some(true), mib) => Ok(Some(Self { disk_bytes: mib.map(|mib| mib.saturating_mul(MIB)) })),
            (None, Some(_)) => invalid("--anchor-disk-mib is the limit of an anchor: give --anchor too"),
            _ => Ok(None),
        }
    }
}

fn window_bytes(mib: Option<u64>, memory: MemoryBudget) -> usize {
    mib.map_or(memory.windows(), |mib| usize::try_from(mib.saturating_mul(MIB)).unwrap_or(usize::MAX))
}

/// What a hub is told of its group goes together.
fn check_group(
    options: &Options,
    hub_id: HubId,
    cluster: &BTreeMap<u64, HubAddrs>,
) -> Result<(), ConfigError> {
    let Some(own) = cluster.get(&hub_id.get()) else {
        return invalid(format!("--cluster does not name this hub (--node-id {})", hub_id.get()));
    };
    if options.hub_listen.is_some() && own.hubs == own.grpc {
        return invalid(format!(
            "--cluster does not say where the other hubs reach the --hub-listen of this one: \"{}={}/{}/hub-host:port\"",
            hub_id.get(),
            own.grpc,
            own.http
        ));
    }
    tls::check_tokens(options)?;
    if options.bootstrap == Some(true) && options.join.is_some() {
        return invalid("--bootstrap forms a new group, --join enters one: give only one of them");
    }
    if options.observer == Some(true) && options.join.is_none() {
        return invalid(
            "--observer follows a group that is there: give --join with the address of one of its hubs",
        );
    }
    if options.bootstrap == Some(true) && !matches!(cluster.len(), 1 | 3 | 5) {
        return invalid(format!("a group starts with 1, 3 or 5 hubs; --cluster names {}", cluster.len()));
    }
    Ok(())
}

/// Where a hub listens.
struct Listen {
    http: SocketAddr,
    grpc: SocketAddr,
    hubs: Option<SocketAddr>,
    operators: SocketAddr,
}

impl Listen {
    fn read(options: &Options, insecure: bool) -> Result<Self, ConfigError> {
        let usual = |port| SocketAddr::from(([127, 0, 0, 1], port));
        let http = options.http_listen.unwrap_or(usual(8080));
        let grpc = options.grpc_listen.unwrap_or(usual(9080));
        let operators = options.ops_listen.unwrap_or(usual(9180));
        let flags = [("--http-listen", http), ("--grpc-listen", grpc), ("--ops-listen", operators)];
        let hubs = options.hub_listen.map(|addr| ("--hub-listen", addr));
        for (flag, addr) in flags.into_iter().chain(hubs).filter(|_| !insecure) {
            tls::check_exposure(flag, addr, options)?;
        }
        Ok(Self { http, grpc, hubs: options.hub_listen, operators })
    }
}

/// The data folder that these options name.
pub fn data_dir(options: &Options) -> PathBuf {
    options.data_dir.clone().unwrap_or_else(|| "loop-hub-data".into())
}

fn election(options: &Options) -> (Duration, Duration) {
    let min = options.election_min_ms.map_or(ELECTION.0, Duration::from_millis);
    (min, options.election_max_ms.map_or(ELECTION.1, Duration::from_millis))
}

/// This hub's id, where it listens, and the first members of its group.
fn read_group(
    options: &Options,
    insecure: bool,
) -> Result<(HubId, Listen, BTreeMap<u64, HubAddrs>), ConfigError> {
    let Some(hub_id) = HubId::new(options.node_id.unwrap_or(0)) else {
        return invalid(
            "--node-id is missing: give every hub a number of its own, from 1. For a complete server on one machine, give --standalone. \
             With the Debian package, give --config /etc/loop-hub/loop-hub.toml",
        );
    };
    let listen = Listen::read(options, insecure)?;
    let cluster = match &options.cluster {
        Some(text) => parse_cluster(text)?,
        None => cluster_of_one(hub_id, [listen.http, listen.grpc, listen.hubs.unwrap_or(listen.grpc)]),
    };
    check_group(options, hub_id, &cluster)?;
    Ok((hub_id, listen, cluster))
}

impl TryFrom<Options> for HubConfig {
    type Error = ConfigError;

    fn try_from(typed: Options) -> Result<Self, ConfigError> {
        let options = presets::expand(typed.clone())?;
        let shared_options = options.shared().to_toml().or_else(|error| invalid(error.to_string()))?.into();
        let insecure = options.insecure_plaintext.unwrap_or(false);
        let (hub_id, Listen { http, grpc, hubs, operators }, cluster) = read_group(&options, insecure)?;
        let memory = MemoryBudget::read(options.memory_mib)?;
        let config = Self {
            hub_id,
            memory,
            anchor: AnchorConfig::read(&options)?,
            shared_options,
            admin_token: admin_token::of(&options, &data_dir(&options)),
            is_admin_token_given: options.admin_token.is_some(),
            is_self_contained: false,
            on_public: Arc::default(),
            serves_anybody: options.serve == Some(Serve::Anybody),
            domain_url: options.domain.as_ref().map(|_| presets::origin(&cluster[&hub_id.get()].http)),
            url_without_mail: mail::public_url_without_mail(&options)?,
            start_options: StartOptions::read(hub_id, &options).with_typed(&typed),
            placement: PlacementConfig::read(&options)?,
            scripts: ScriptsConfig::read(&options)?,
            limits: limits::read(&options)?,
            projection: projection::read(&options, insecure)?,
            assist: AssistConfig::read(&options)?,
            realtime: RealtimeConfig::read(&options)?,
            devices: DevicesConfig::read(&options)?,
            traces: TracesConfig::read(options.otlp_endpoint.as_deref(), options.otlp_one_in, insecure)?,
            https: HttpsConfig::read(&options, &cluster[&hub_id.get()].http, &data_dir(&options))?,
            backups: BackupsConfig::read(&options, &data_dir(&options)),
            election: election(&options),
            data_dir: data_dir(&options),
            http_listen: http,
            grpc_listen: grpc,
            hub_listen: hubs,
            ops_listen: operators,
            ops_listen_is_default: options.ops_listen.is_none(),
            public_metrics: options.public_metrics.unwrap_or(false),
            cluster,
            bootstrap: options.bootstrap.unwrap_or(false),
            await_restore: options.await_restore.unwrap_or(false),
            join: options.join,
            observer: options.observer.unwrap_or(false),
            join_token: options.join_token.map(Secret::from),
            group_secret: options.group_secret.map(Secret::from),
            group_secret_old: options.group_secret_old.map(Secret::from),
            log_engine: options.log_engine.unwrap_or(LogEngineKind::Sled),
            has_hub_code: options.join_code.is_some(),
            trusted_proxies: options.trusted_proxies.as_deref().unwrap_or_default().parse()?,
            static_dir: options.static_dir,
            heartbeat: Duration::from_millis(options.heartbeat_ms.unwrap_or(50)),
            takeover: options.takeover_ms.map_or(TAKEOVER, Duration::from_millis),
            peer_heartbeat: Duration::from_millis(options.peer_heartbeat_ms.unwrap_or(250)),
            peer_queue: PEER_QUEUE,
            known_level: level::KNOWN,
            secret_age: SECRET_AGE,
            suspension_ms: Bounds::STANDARD.suspension_ms,
            open_message_age_ms: Bounds::STANDARD.open_message_age_ms,
            empty_forum_age_ms: Bounds::STANDARD.empty_forum_age_ms,
            retained_records: options.retained_records.unwrap_or(1_000_000),
            window_bytes_max: window_bytes(options.window_mib, memory),
            threads: options.threads,
            min_free_bytes: options.min_free_mib.unwrap_or(512).saturating_mul(MIB),
            snapshot_entries: options.snapshot_entries.unwrap_or(100_000),
            connections: Connections::usual_but(options.connections_max),
            insecure_plaintext: insecure,
            log: options.log.unwrap_or_else(|| "info".into()),
            log_json: options.log_json.unwrap_or(false),
        };
        config.validate()
    }
}

impl HubConfig {
    fn validate(self) -> Result<Self, ConfigError> {
        let (min, max) = self.election;
        let (flag, of_hubs) = match self.hub_listen {
            Some(addr) => ("--hub-listen", addr),
            None => ("--grpc-listen", self.grpc_listen),
        };
        if self.group_secret.is_none() && !of_hubs.ip().is_loopback() {
            return invalid(format!(
                "{flag} {of_hubs} is reachable from other machines, and whoever reaches it could speak as a hub: give all \
                 hubs the same --group-secret"
            ));
        }
        if self.heartbeat.is_zero() || min < self.heartbeat * 2 || max <= min {
            return invalid(format!(
                "heartbeat {:?}, election {min:?} to {max:?}: the shortest election timeout must be at least \
                 twice the heartbeat and below the longest",
                self.heartbeat
            ));
        }
        let heartbeat_ms = u32::try_from(self.peer_heartbeat.as_millis()).unwrap_or(u32::MAX);
        if self.takeover < Duration::from_millis(100) || !PEER_HEARTBEAT_MS.contains(&heartbeat_ms) {
            let (least, most) = PEER_HEARTBEAT_MS.into_inner();
            return invalid(format!(
                "--takeover-ms is at least 100, --peer-heartbeat-ms {least} to {most}: peers take no other"
            ));
        }
        if self.threads.is_some_and(|threads| !(1..=1024).contains(&threads)) {
            return invalid("--threads is 1 to 1024");
        }
        if self.retained_records < 1000 || self.snapshot_entries < 100 || self.connections.browsers < 16 {
            return invalid(
                "--retained-records is at least 1000, --snapshot-entries 100, --connections-max 16",
            );
        }
        if let Some(dir) = self.static_dir.as_ref().filter(|dir| !dir.is_dir()) {
            return invalid(format!("--static-dir {} is not a folder", dir.display()));
        }
        Ok(self)
    }

    /// What a group begins with that this hub founds. Later it has no say: `hubctl bounds set` does.
    pub const fn bounds_of_new_group(&self) -> Bounds {
        Bounds {
            records_max: self.retained_records,
            suspension_ms: self.suspension_ms,
            open_message_age_ms: self.open_message_age_ms,
            empty_forum_age_ms: self.empty_forum_age_ms,
            ..Bounds::FOUNDING
        }
    }

    /// In which forums browsers are introduced to one another.
    pub fn assisted_forums(&self) -> AssistedForums {
        self.assist.as_ref().map_or(AssistedForums::None, |assist| assist.forums)
    }

    /// Where this hub is reached.
    pub fn own_node(&self) -> v1::HubNode {
        self.consensus().own_node()
    }
}

fn cluster_of_one(hub_id: HubId, listen: [SocketAddr; 3]) -> BTreeMap<u64, HubAddrs> {
    let [http, grpc, hubs] = listen.map(|addr| addr.to_string());
    BTreeMap::from([(hub_id.get(), HubAddrs { grpc, http, hubs })])
}

fn parse_cluster(text: &str) -> Result<BTreeMap<u64, HubAddrs>, ConfigError> {
    let mut cluster = BTreeMap::new();
    for member in text.split(',').map(str::trim).filter(|member| !member.is_empty()) {
        let parsed = member.split_once('=').and_then(|(id, addrs)| {
            let (grpc, rest) = addrs.split_once('/')?;
            let (http, hubs) = rest.split_once('/').unwrap_or((rest, grpc));
            let id = id.trim().parse::<u64>().ok().filter(|id| *id > 0)?;
            [grpc, http, hubs]
                .into_iter()
                .all(is_authority)
                .then(|| (id, HubAddrs { grpc: grpc.into(), http: http.into(), hubs: hubs.into() }))
        });
        let Some((id, addrs)) = parsed else {
            return invalid(format!(
                "--cluster: {member:?} is not \"id=grpc-host:port/http-host:port\", nor that with \"/hub-host:port\""
            ));
        };
        if cluster.insert(id, addrs).is_some() {
            return invalid(format!("--cluster names hub {id} twice"));
        }
    }
    if cluster.is_empty() || cluster.len() > 7 {
        return invalid(format!(
            "--cluster names {} hubs; 1, 3 or 5 make sense, 7 is the most",
            cluster.len()
        ));
    }
    Ok(cluster)
}
