//! What an operator may say, flag by flag. Owns names, help texts and which source beats which; never what is valid.

use std::{
    net::SocketAddr,
    num::NonZeroU32,
    path::{Path, PathBuf},
};

use clap::{Args, ValueEnum};
use loop_assist::Addresses;
use loop_hub_projection::config::ProjectionEngine;
use loop_net::settings::{self, SyntaxError};
use serde::{Deserialize, Serialize};

use super::error::ConfigError;

/// Under which words the help lists options. Those without one are what every hub needs.
const GROUP: &str = "The group";
const SECRETS: &str = "Secrets";
const BROWSERS: &str = "Browsers";
const MAIL: &str = "Mail";
const LIMITS: &str = "Limits on clients";
const PEERS: &str = "Peers and forums";
const RAFT: &str = "Raft, memory and disk";
const SQL: &str = "SQL database";
const SOCKET_IO: &str = "Socket.IO";
const ASSIST: &str = "Sharing between browsers";
const DEVICES: &str = "Academics' devices";
const TRACES: &str = "Tracing";

/// What may be given on the command line, in the environment (`LOOP_HUB_…`) or in the file.
// The options stand in the order of `--help`, with a blank line between two topics.
#[derive(Args, Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Options {
    /// Run a complete server in this one process: a group of one hub, with an --anchor. Its secrets are made at the
    /// first start, and kept in --data-dir. Volunteers and more hubs can join later
    #[arg(long, env = "LOOP_HUB_STANDALONE", num_args = 0..=1, default_missing_value = "true")]
    pub standalone: Option<bool>,
    /// Public host name of this hub, such as chat.example.org. It then serves HTTPS there, with a certificate by
    /// --acme unless --tls-cert is given, and accepts peers and hubs on port 9080. With an --http-listen on
    /// loopback, a proxy on this machine is expected to serve HTTPS
    #[arg(long, env = "LOOP_HUB_DOMAIN", value_name = "NAME")]
    pub domain: Option<String>,
    /// Whose chats this server hosts. This makes the choice once, and the dashboard changes it later [default: your own
    /// sites; a hub that is not public also hosts the chats of clients on its machine]
    #[arg(long, env = "LOOP_HUB_SERVE", value_name = "WHOM")]
    pub serve: Option<Serve>,
    /// Answer visitors with 503 until `hubctl restore` has ended, so that the backup keeps all its ids. Give it to
    /// every hub of a new group. It has no effect once the group has had a restore
    #[arg(long, env = "LOOP_HUB_AWAIT_RESTORE", num_args = 0..=1, default_missing_value = "true")]
    pub await_restore: Option<bool>,
    /// ID of this hub: a number from 1 up, unique in the group. Never change it
    #[arg(long, env = "LOOP_HUB_NODE_ID")]
    pub node_id: Option<u64>,
    /// Folder for the Raft log, snapshots and everything else this hub keeps [default: ./loop-hub-data]
    #[arg(long, env = "LOOP_HUB_DATA_DIR")]
    pub data_dir: Option<PathBuf>,
    /// Listen address for browsers and API clients [default: 127.0.0.1:8080]
    #[arg(long, env = "LOOP_HUB_HTTP_LISTEN")]
    pub http_listen: Option<SocketAddr>,
    /// Listen address for peers, and for other hubs unless --hub-listen is set [default: 127.0.0.1:9080]
    #[arg(long, env = "LOOP_HUB_GRPC_LISTEN")]
    pub grpc_listen: Option<SocketAddr>,
    /// Separate listen address for other hubs, so that other traffic cannot delay theirs. --cluster must list
    /// it too [default: --grpc-listen]
    #[arg(long, env = "LOOP_HUB_HUB_LISTEN")]
    pub hub_listen: Option<SocketAddr>,
    /// Listen address for operators: hubctl, the dashboard, /metrics, and /readyz with reasons [default:
    /// 127.0.0.1:9180]
    #[arg(long, env = "LOOP_HUB_OPS_LISTEN")]
    pub ops_listen: Option<SocketAddr>,
    /// Log filter, such as "info,loop_hub=debug" [default: info]
    #[arg(long, env = "LOOP_HUB_LOG")]
    pub log: Option<String>,
    /// Write the log as JSON, one object a line [default: false]
    #[arg(long, env = "LOOP_HUB_LOG_JSON", num_args = 0..=1, default_missing_value = "true")]
    pub log_json: Option<bool>,

    /// First members of the group, including this hub: "1=grpc-host:port/http-host:port,2=…". With
    /// --hub-listen, each has a third address: "1=grpc-host:port/http-host:port/hub-host:port,2=…"
    #[arg(long, env = "LOOP_HUB_CLUSTER", help_heading = GROUP)]
    pub cluster: Option<String>,
    /// Create the group from --cluster if this hub has no data yet. Ignored on later starts
    #[arg(long, env = "LOOP_HUB_BOOTSTRAP", num_args = 0..=1, default_missing_value = "true", help_heading = GROUP)]
    pub bootstrap: Option<bool>,
    /// Join a running group. Give the address at which any member accepts hubs: its --hub-listen, or else its
    /// --grpc-listen
    #[arg(long, env = "LOOP_HUB_JOIN", help_heading = GROUP)]
    pub join: Option<String>,
    /// Join a running group with a code from `hubctl hub invite`. This hub gets its id and the group's secrets by
    /// it, and keeps them in --data-dir. Ignored on later starts
    #[arg(long, env = "LOOP_HUB_JOIN_CODE", value_name = "CODE", hide_env_values = true, help_heading = GROUP)]
    pub join_code: Option<String>,
    /// With --join: become a member without a vote. An observer serves browsers and peers like any other hub,
    /// so it adds capacity for reads. It can be started and stopped at any time
    #[arg(long, env = "LOOP_HUB_OBSERVER", num_args = 0..=1, default_missing_value = "true", help_heading = GROUP)]
    pub observer: Option<bool>,

    /// Shared token with which any machine can join as a peer, under any owner's name. Meant for your own
    /// machines. For other people's, create join codes with `hubctl invite`; these do not need this token
    #[arg(long, env = "LOOP_HUB_JOIN_TOKEN", hide_env_values = true, help_heading = SECRETS)]
    pub join_token: Option<String>,
    /// Token that operators (hubctl) and joining hubs must present. The same on all hubs, 16 to 256 visible
    /// characters. Without it, the hub derives one from --group-secret or makes a random one, and writes it to
    /// the file `admin-token` in its data folder
    #[arg(long, env = "LOOP_HUB_ADMIN_TOKEN", hide_env_values = true, help_heading = SECRETS)]
    pub admin_token: Option<String>,
    /// Secret with which hubs authenticate to one another. The same on all hubs, 16 to 256 visible
    /// characters; `openssl rand -hex 32` makes a good one. TLS keys are derived from it, so it is required
    /// as soon as another machine connects
    #[arg(long, env = "LOOP_HUB_GROUP_SECRET", hide_env_values = true, help_heading = SECRETS)]
    pub group_secret: Option<String>,
    /// Previous group secret, for changing the secret hub by hub. Remove it once every peer has connected and
    /// learned the new key: until then, anyone who has the old secret can pose as a hub
    #[arg(long, env = "LOOP_HUB_GROUP_SECRET_OLD", hide_env_values = true, help_heading = SECRETS)]
    pub group_secret_old: Option<String>,
    /// Group secrets that have leaked, separated by spaces. No hub is accepted by them, but peers that know only one of them
    /// connect and learn the new key. `hubctl rotate --all` sets this
    #[arg(long, env = "LOOP_HUB_GROUP_SECRETS_REVOKED", hide_env_values = true, value_name = "SECRETS", help_heading = SECRETS)]
    pub group_secrets_revoked: Option<String>,
    /// Allow unencrypted connections with other machines: with browsers if there is no --tls-cert, and with
    /// peers, hubs and operators in addition to TLS. For a hub behind a proxy on another machine, or in a
    /// trusted network
    #[arg(long, env = "LOOP_HUB_INSECURE_PLAINTEXT", num_args = 0..=1, default_missing_value = "true", help_heading = SECRETS)]
    pub insecure_plaintext: Option<bool>,

    /// Storage engine of the Raft log [default: sled]
    #[arg(long, env = "LOOP_HUB_LOG_ENGINE", help_heading = RAFT)]
    pub log_engine: Option<LogEngineKind>,
    /// Milliseconds between heartbeats of the Raft leader [default: 50]
    #[arg(long, env = "LOOP_HUB_HEARTBEAT_MS", help_heading = RAFT)]
    pub heartbeat_ms: Option<u64>,
    /// Minimum Raft election timeout, milliseconds. With the defaults of both bounds, the timeout grows with the
    /// round trip between hubs; other values are used as they are [default: 200]
    #[arg(long, env = "LOOP_HUB_ELECTION_MIN_MS", help_heading = RAFT)]
    pub election_min_ms: Option<u64>,
    /// Maximum Raft election timeout, milliseconds [default: 400]
    #[arg(long, env = "LOOP_HUB_ELECTION_MAX_MS", help_heading = RAFT)]
    pub election_max_ms: Option<u64>,
    /// Maximum number of task log records that a new group keeps for peers that are away. In a running group,
    /// use `hubctl bounds set records=…` [default: 1000000]
    #[arg(long, env = "LOOP_HUB_RETAINED_RECORDS", help_heading = RAFT)]
    pub retained_records: Option<u64>,
    /// Take a snapshot after this many log entries. A large state waits until more has changed [default:
    /// 100000]
    #[arg(long, env = "LOOP_HUB_SNAPSHOT_ENTRIES", help_heading = RAFT)]
    pub snapshot_entries: Option<u64>,
    /// The memory budget in MiB, such as 512; at least 128. Caches, buffers and connections are sized from it. Near
    /// it, the hub shrinks its cache, and then slows writers down [default: the limit of its control group, or the machine's memory]
    #[arg(long, env = "LOOP_HUB_MEMORY_MIB", help_heading = RAFT)]
    pub memory_mib: Option<u64>,
    /// Memory for the newest messages of forums that people are reading, MiB; 0: only for running requests
    /// [default: an eighth of --memory-mib]
    #[arg(long, env = "LOOP_HUB_WINDOW_MIB", help_heading = RAFT)]
    pub window_mib: Option<u64>,
    /// Threads that serve requests, 1 to 1024. On a machine that the hub shares with other busy programs, fewer
    /// are faster. Disk access, passwords and images have their own [default: one for each processor]
    #[arg(long, env = "LOOP_HUB_THREADS", help_heading = RAFT)]
    pub threads: Option<usize>,
    /// Disk space to keep free, MiB. With less, this hub accepts no new messages but still shows existing
    /// ones. 0: write until the disk is full [default: 512]
    #[arg(long, env = "LOOP_HUB_MIN_FREE_MIB", help_heading = RAFT)]
    pub min_free_mib: Option<u64>,
    /// Folder for this hub's daily backups, best on another disk [default: `backups` in --data-dir]
    #[arg(long, env = "LOOP_HUB_BACKUP_DIR", value_name = "DIR", help_heading = RAFT)]
    pub backup_dir: Option<PathBuf>,
    /// Number of days whose backups are kept. 0: make none [default: 7; an observer makes none]
    #[arg(long, env = "LOOP_HUB_BACKUP_KEEP", value_name = "NUMBER", help_heading = RAFT)]
    pub backup_keep: Option<usize>,

    /// Proxies on other machines in front of --http-listen, by address or network: "10.0.0.7,2001:db8::/64".
    /// The hub trusts their X-Forwarded-For header (it takes the last address that is not a trusted proxy)
    /// and their X-Forwarded-Proto, -Host, -Port, -Prefix and Forwarded headers.
    /// Proxies on this machine are always trusted [default: none]
    #[arg(long, env = "LOOP_HUB_TRUSTED_PROXIES", help_heading = BROWSERS)]
    pub trusted_proxies: Option<String>,
    /// TLS certificate for browsers, PEM with its chain (`fullchain.pem`). --http-listen then serves HTTPS.
    /// Reloaded when the file changes
    #[arg(long, env = "LOOP_HUB_TLS_CERT", value_name = "FILE", help_heading = BROWSERS)]
    pub tls_cert: Option<PathBuf>,
    /// Private key of --tls-cert, PEM
    #[arg(long, env = "LOOP_HUB_TLS_KEY", value_name = "FILE", help_heading = BROWSERS)]
    pub tls_key: Option<PathBuf>,
    /// Get and renew the certificate for browsers automatically (ACME), instead of --tls-cert. It is issued
    /// for this hub's host name for browsers in --cluster, whose port 443 must lead to this hub only. With
    /// this option you accept the certificate authority's terms [default: false]
    #[arg(long, env = "LOOP_HUB_ACME", num_args = 0..=1, default_missing_value = "true", help_heading = BROWSERS)]
    pub acme: Option<bool>,
    /// ACME directory URL of the certificate authority [default: Let's Encrypt's]
    #[arg(long, env = "LOOP_HUB_ACME_DIRECTORY", value_name = "URL", help_heading = BROWSERS)]
    pub acme_directory: Option<String>,
    /// Number of days for which browsers that came by HTTPS use nothing else for this host name, on any port
    /// (HSTS). 0 makes them forget it [default: 30 if --ops-listen is on this machine only, and either port
    /// 443 has a certificate from an authority or --public-url is https:// without a port; otherwise the
    /// header is not sent]
    #[arg(long, env = "LOOP_HUB_HSTS_DAYS", help_heading = BROWSERS)]
    pub hsts_days: Option<u32>,
    /// Folder with more static files to serve
    #[arg(long, env = "LOOP_HUB_STATIC_DIR", help_heading = BROWSERS)]
    pub static_dir: Option<PathBuf>,
    /// Seconds before a new message appears in downloads, which leaves time to delete it [default: 0]
    #[arg(long, env = "LOOP_HUB_FEED_DELAY_S", help_heading = BROWSERS)]
    pub feed_delay_s: Option<u64>,
    /// Payment page to which "pay 5 dollars" in a message links. It receives amount=5&currency_code=USD and
    /// no e-mail address [default: none]
    #[arg(long, env = "LOOP_HUB_PAYMENT_URL", help_heading = BROWSERS)]
    pub payment_url: Option<String>,
    /// Peers whose own AtomJump servers answer requests for scripts of plugins (`plugins/NAME/….php`):
    /// "p4,p7". The first that can answer does. They see what browsers send to these scripts, and from which
    /// user, and their plugins can hide messages, so name only peers of people you trust with that [default:
    /// none]
    #[arg(long, env = "LOOP_HUB_PLUGIN_PEERS", help_heading = BROWSERS)]
    pub plugin_peers: Option<String>,
    /// Maximum number of connections from browsers [default: 8192 for each GiB of --memory-mib, as far as the
    /// limit of open files allows]
    #[arg(long, env = "LOOP_HUB_CONNECTIONS_MAX", help_heading = BROWSERS)]
    pub connections_max: Option<usize>,
    /// Let anybody read /metrics on --http-listen. Otherwise it needs the admin token there [default: false]
    #[arg(long, env = "LOOP_HUB_PUBLIC_METRICS", num_args = 0..=1, default_missing_value = "true", help_heading = BROWSERS)]
    pub public_metrics: Option<bool>,

    /// Mail server for password links and notifications: smtp://user:password@host:587 or
    /// smtps://user:password@host. It holds for all hubs, and the dashboard can set it too. Needs --mail-from,
    /// --public-url and --group-secret.
    /// Better set in the environment or the file, because `ps` shows command lines [default: none, no mail is
    /// sent]
    #[arg(long, env = "LOOP_HUB_SMTP_URL", hide_env_values = true, help_heading = MAIL)]
    pub smtp_url: Option<String>,
    /// Sender of e-mails: "My site <chat@example.org>"
    #[arg(long, env = "LOOP_HUB_MAIL_FROM", help_heading = MAIL)]
    pub mail_from: Option<String>,
    /// Address of this service for browsers, used for links in e-mails and invitations: `https://chat.example.org`
    #[arg(long, env = "LOOP_HUB_PUBLIC_URL", help_heading = MAIL)]
    pub public_url: Option<String>,
    /// Addresses and networks to which sites' webhooks may go although they are not public, also without TLS:
    /// "10.0.0.7,10.0.1.0/24". Every owner of a site can then send requests there. It holds for all hubs
    /// [default: none]
    #[arg(long, env = "LOOP_HUB_WEBHOOK_NETWORKS", help_heading = MAIL)]
    pub webhook_networks: Option<String>,

    /// Maximum number of messages a minute in one session; a third of them may come at once. Clients above it
    /// must wait, and browsers send the message later. Each hub counts for itself. 0 means no limit, also in
    /// the options below [default: 30]
    #[arg(long, env = "LOOP_HUB_SESSION_MESSAGES_PER_MIN", help_heading = LIMITS)]
    pub session_messages_per_min: Option<u32>,
    /// Maximum number of messages a minute from one address, or from one IPv6 /56 network. Behind a proxy
    /// that is not trusted (--trusted-proxies), all browsers share one address [default: 600]
    #[arg(long, env = "LOOP_HUB_ADDRESS_MESSAGES_PER_MIN", help_heading = LIMITS)]
    pub address_messages_per_min: Option<u32>,
    /// Maximum number of messages a minute in one forum [default: 3000]
    #[arg(long, env = "LOOP_HUB_FORUM_MESSAGES_PER_MIN", help_heading = LIMITS)]
    pub forum_messages_per_min: Option<u32>,
    /// Maximum number of reads a minute in one session [default: 1200]
    #[arg(long, env = "LOOP_HUB_SESSION_READS_PER_MIN", help_heading = LIMITS)]
    pub session_reads_per_min: Option<u32>,
    /// Maximum number of reads a minute from one address [default: 60000]
    #[arg(long, env = "LOOP_HUB_ADDRESS_READS_PER_MIN", help_heading = LIMITS)]
    pub address_reads_per_min: Option<u32>,
    /// Maximum number of reads a minute of one forum [default: 0]
    #[arg(long, env = "LOOP_HUB_FORUM_READS_PER_MIN", help_heading = LIMITS)]
    pub forum_reads_per_min: Option<u32>,

    /// Run a peer inside this hub. While such an anchor has room, each forum and image gets one of its copies there, and is
    /// served while all volunteers are away [default: with --standalone]
    #[arg(long, env = "LOOP_HUB_ANCHOR", num_args = 0..=1, default_missing_value = "true", help_heading = PEERS)]
    pub anchor: Option<bool>,
    /// Disk space for the anchor, MiB. What does not fit moves to volunteers [default: all but
    /// --min-free-mib]
    #[arg(long, env = "LOOP_HUB_ANCHOR_DISK_MIB", help_heading = PEERS)]
    pub anchor_disk_mib: Option<u64>,
    /// Number of peers that keep each forum, 1 to 4 [default: 3]
    #[arg(long, env = "LOOP_HUB_REPLICAS", help_heading = PEERS)]
    pub replicas: Option<u32>,
    /// Number of peers that may keep a busy forum, from --replicas to 4 [default: 4]
    #[arg(long, env = "LOOP_HUB_REPLICAS_MAX", help_heading = PEERS)]
    pub replicas_max: Option<u32>,
    /// Place and move forums automatically. With `--balance false`, the operator does it, except to keep a confinement or a disk limit [default: true]
    #[arg(long, env = "LOOP_HUB_BALANCE", num_args = 0..=1, default_missing_value = "true", help_heading = PEERS)]
    pub balance: Option<bool>,
    /// Seconds a peer may be away before its forums are copied to other peers. For a peer that usually
    /// returns from longer absences, it is twice the length of those [default: 600]
    #[arg(long, env = "LOOP_HUB_PEER_GRACE_S", help_heading = PEERS)]
    pub peer_grace_s: Option<u64>,
    /// Seconds a new peer must have been connected, in total and for at least half of the time, before its
    /// copies count. In a young group, half of the group's age is enough. A peer that joins with the
    /// --join-token after the group's first day counts only when fourteen times as long (a week) has passed,
    /// or when an operator names its owner with `hubctl peer trust` [default: 43200]
    #[arg(long, env = "LOOP_HUB_PEER_PROBATION_S", help_heading = PEERS)]
    pub peer_probation_s: Option<u64>,
    /// Seconds a new copy must have been live before it is compared with another one and counts. The copy
    /// that it replaces is kept for as long again [default: 600]
    #[arg(long, env = "LOOP_HUB_COPY_GRACE_S", help_heading = PEERS)]
    pub copy_grace_s: Option<u64>,
    /// Owners whom you trust with password-protected forums: "ann,bob". It holds for all hubs. Owners of peers
    /// see who writes in their forums, so these forums move to peers of the owners named here; other peers keep
    /// them only while there are too few of these. A peer's owner is set by its join code or by `hubctl peer
    /// trust` [default: all owners, but no new peers that joined with the --join-token]
    #[arg(long, env = "LOOP_HUB_PRIVATE_FORUMS", help_heading = PEERS)]
    pub private_forums: Option<String>,
    /// Seconds a peer has to answer an invitation to keep a forum. Once it has accepted, it may be without
    /// progress for twice as long [default: 30]
    #[arg(long, env = "LOOP_HUB_INVITATION_TIMEOUT_S", help_heading = PEERS)]
    pub invitation_timeout_s: Option<u64>,
    /// Milliseconds after which an unanswered task goes to another peer. The default grows with the round trips to
    /// that peer; another value is used as it is [default: 1000]
    #[arg(long, env = "LOOP_HUB_TAKEOVER_MS", help_heading = PEERS)]
    pub takeover_ms: Option<u64>,
    /// Milliseconds between heartbeats of hubs and peers [default: 250]
    #[arg(long, env = "LOOP_HUB_PEER_HEARTBEAT_MS", help_heading = PEERS)]
    pub peer_heartbeat_ms: Option<u64>,

    /// Database into which this hub writes its tasks, forums and peers, for queries in SQL:
    /// mysql://user:password@127.0.0.1:3306/loop_h{id}, MariaDB or MySQL. {id} becomes --node-id, because
    /// each hub needs its own database. Better set in the environment or the file, because `ps` shows command
    /// lines [default: none]
    #[arg(long, env = "LOOP_HUB_PROJECTION_URL", hide_env_values = true, help_heading = SQL)]
    pub projection_url: Option<String>,
    /// Storage engine of the tables in that database [default: memory]
    #[arg(long, env = "LOOP_HUB_PROJECTION_ENGINE", help_heading = SQL)]
    pub projection_engine: Option<ProjectionEngine>,
    /// Number of newest records to keep in that database. Unanswered requests are always there [default:
    /// 65536]
    #[arg(long, env = "LOOP_HUB_PROJECTION_RECORDS", help_heading = SQL)]
    pub projection_records: Option<u64>,

    /// Serve Socket.IO clients at /socket.io/ on --http-listen: presence and direct messages, for anybody and
    /// under any name [default: only for users of sites, and for clients on the machine of a hub that is not public]
    #[arg(long, env = "LOOP_HUB_REALTIME", num_args = 0..=1, default_missing_value = "true", help_heading = SOCKET_IO)]
    pub realtime: Option<bool>,
    /// More ports for browsers, at the address of --http-listen, for pages with built-in port numbers:
    /// "3001,3002"
    #[arg(long, env = "LOOP_HUB_REALTIME_PORTS", help_heading = SOCKET_IO)]
    pub realtime_ports: Option<String>,
    /// Servers of node-multi-server-chat that form one mesh with the hubs: "server-4=http://10.0.0.4:3004,…".
    /// The same on all hubs
    #[arg(long, env = "LOOP_HUB_MESH_PEER", help_heading = SOCKET_IO)]
    pub mesh_peer: Option<String>,
    /// Listen address for the servers in --mesh-peer; no other machine may connect. In their config.json, hub
    /// 1 is "server-1" at this address
    #[arg(long, env = "LOOP_HUB_MESH_LISTEN", help_heading = SOCKET_IO)]
    pub mesh_listen: Option<SocketAddr>,
    /// Let Socket.IO clients take part in load tests, in the namespace /storm. Any client can then make all
    /// others send messages at once, so do not use this on hubs that are open to the public [default: false]
    #[arg(long, env = "LOOP_HUB_STORM", num_args = 0..=1, default_missing_value = "true", help_heading = SOCKET_IO)]
    pub storm: Option<bool>,

    /// Let browsers that show the same forum pass its images, videos, audio and search results to one
    /// another, in all forums; `--assist false`: in none. These browsers learn one another's IP addresses
    /// [default: where a forum's owner switches it on]
    #[arg(long, env = "LOOP_HUB_ASSIST", num_args = 0..=1, default_missing_value = "true", help_heading = ASSIST)]
    pub assist: Option<bool>,
    /// STUN and TURN servers for these WebRTC connections beyond a local network:
    /// "self,stun:host:3478,turn:user:password@host:3478". With "self", this hub answers STUN on UDP port 3478,
    /// or at "self:PORT" or "self:IP:PORT". Every browser receives this list [default: none]
    #[arg(long, env = "LOOP_HUB_ASSIST_ICE_SERVERS", help_heading = ASSIST)]
    pub assist_ice_servers: Option<String>,
    /// Which of their own IP addresses these browsers reveal to one another [default: all]
    #[arg(long, env = "LOOP_HUB_ASSIST_ADDRESSES", help_heading = ASSIST)]
    pub assist_addresses: Option<AssistAddresses>,
    /// Database of places by IP address in MaxMind's format, such as GeoLite2-City.mmdb. Browsers are then
    /// connected to the nearest others, after those that share their internet connection. It is held in
    /// memory as a whole [default: none]
    #[arg(long, env = "LOOP_HUB_GEO_DATABASE", help_heading = ASSIST)]
    pub geo_database: Option<PathBuf>,
    /// Also pair browsers that run the original client of fugitive, each with the next one that opens a
    /// WebSocket at /. That client looks for a server on port 80 of its own machine, works in pages of any
    /// site, and reveals all addresses of a browser [default: false]
    #[arg(long, env = "LOOP_HUB_ASSIST_FUGITIVE", num_args = 0..=1, default_missing_value = "true", help_heading = ASSIST)]
    pub assist_fugitive: Option<bool>,

    /// Serve the open directory of academics' devices (loop-device), at /devices on --http-listen. The closed
    /// circle needs no option [default: false]
    #[arg(long, env = "LOOP_HUB_DEVICES", num_args = 0..=1, default_missing_value = "true", help_heading = DEVICES)]
    pub devices: Option<bool>,
    /// Remove a device from the directory when more than this share of the online devices cannot reach it
    /// [default: 0.5]
    #[arg(long, env = "LOOP_HUB_DEVICES_FAIL_RATIO", help_heading = DEVICES)]
    pub devices_fail_ratio: Option<f64>,
    /// Seconds between pings to each device. It has half as long to answer [default: 10]
    #[arg(long, env = "LOOP_HUB_DEVICES_PING_S", help_heading = DEVICES)]
    pub devices_ping_s: Option<u64>,

    /// OpenTelemetry collector for traces of writes, gRPC: `http://127.0.0.1:4317`. On another machine it
    /// needs --insecure-plaintext. Set it on all hubs, and on your own peers if you like [default: none]
    #[arg(long, env = "LOOP_HUB_OTLP_ENDPOINT", value_name = "URL", help_heading = TRACES)]
    pub otlp_endpoint: Option<String>,
    /// Trace one in this many writes. The same on all hubs and peers [default: 1]
    #[arg(long, env = "LOOP_HUB_OTLP_ONE_IN", value_name = "COUNT", help_heading = TRACES)]
    pub otlp_one_in: Option<NonZeroU32>,
}

/// Whose chats a server hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Serve {
    /// Only you create sites, every forum belongs to a site, and Socket.IO needs a site's token.
    OwnSites,
    /// Anybody can create sites and forums, and use Socket.IO.
    Anybody,
}

/// Which engine keeps the Raft log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum LogEngineKind {
    /// The embedded database sled, with a sync of our own.
    Sled,
    /// Append-only segment files: about twice as fast.
    Segment,
}

/// Which of its addresses a browser tells those it passes pictures to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum AssistAddresses {
    /// All that browsers are willing to tell.
    All,
    /// None of its local network.
    Public,
    /// None: everything goes through a turn: server.
    Relay,
}

impl From<AssistAddresses> for Addresses {
    fn from(addresses: AssistAddresses) -> Self {
        match addresses {
            AssistAddresses::All => Self::All,
            AssistAddresses::Public => Self::Public,
            AssistAddresses::Relay => Self::Relay,
        }
    }
}

impl Options {
    /// Options that are set even if they are empty. An empty list overrides the file's, and an empty secret is refused,
    /// because a hub without it would ask callers for less.
    pub const KEPT_EMPTY: &[&str] = &[
        "admin-token",
        "assist-ice-servers",
        "group-secret",
        "log",
        "mesh-peer",
        "plugin-peers",
        "private-forums",
        "realtime-ports",
        "trusted-proxies",
        "webhook-networks",
    ];

    /// Reads a TOML file of options.
    pub fn from_file(path: &Path) -> Result<Self, ConfigError> {
        let text = settings::read_text(path)
            .map_err(|error| ConfigError::Unreadable { path: path.to_owned(), error })?;
        settings::from_toml::<Self, Self>(&text, Self::KEPT_EMPTY)
            .map_err(|SyntaxError { line, why }| ConfigError::Syntax { path: path.to_owned(), line, why })
    }

    /// Reads what [`Self::to_toml`] has written. A failure has no message, because that could quote a secret.
    pub fn from_toml(text: &str) -> Option<Self> {
        toml::from_str(text).ok()
    }

    /// Returns the text of a file with these options.
    pub fn to_toml(&self) -> Result<String, toml::ser::Error> {
        toml::to_string_pretty(self)
    }

    /// These options, with `other` where these say nothing.
    pub fn or(self, other: Self) -> Self {
        macro_rules! first_said {
            ($($option:ident)+) => { Self { $($option: self.$option.or(other.$option),)+ } };
        }
        first_said!(
            node_id data_dir http_listen grpc_listen hub_listen ops_listen cluster bootstrap join observer
            join_token admin_token group_secret group_secret_old log_engine trusted_proxies tls_cert tls_key
            acme acme_directory hsts_days static_dir feed_delay_s payment_url plugin_peers smtp_url mail_from
            public_url session_messages_per_min address_messages_per_min forum_messages_per_min
            session_reads_per_min address_reads_per_min forum_reads_per_min replicas replicas_max balance
            peer_grace_s peer_probation_s copy_grace_s private_forums invitation_timeout_s heartbeat_ms
            election_min_ms election_max_ms takeover_ms peer_heartbeat_ms retained_records snapshot_entries
            memory_mib window_mib threads min_free_mib projection_url projection_engine projection_records
            connections_max realtime realtime_ports mesh_peer mesh_listen storm assist assist_ice_servers
            assist_addresses geo_database assist_fugitive devices devices_fail_ratio devices_ping_s
            otlp_endpoint otlp_one_in insecure_plaintext log log_json public_metrics standalone domain
            join_code anchor anchor_disk_mib await_restore webhook_networks backup_dir backup_keep
            serve group_secrets_revoked
        )
    }
}

/// Several things as one option has them; `None`: there are none.
pub fn listed(all: impl IntoIterator<Item = impl ToString>) -> Option<String> {
    let all: Vec<String> = all.into_iter().map(|one| one.to_string()).collect();
    (!all.is_empty()).then(|| all.join(","))
}

#[cfg(test)]
mod tests {
    use std::{ffi::OsStr, fs};

    use super::*;

    #[derive(clap::Parser)]
    struct Cli {
        #[command(flatten)]
        options: Options,
    }

    #[test]
    fn an_env_file_of_a_container_is_understood() {
        let variable = |name: &OsStr| match name.to_str()? {
            "LOOP_HUB_PRIVATE_FORUMS" => Some("\"ann,bob\"".into()),
            "LOOP_HUB_BOOTSTRAP" => Some("True".into()),
            "LOOP_HUB_NODE_ID" => Some("2 ".into()),
            "LOOP_HUB_GROUP_SECRET" => Some("'0123456789abcdef'\r".into()),
            "LOOP_HUB_SMTP_URL" | "LOOP_HUB_ADMIN_TOKEN" => Some("".into()),
            _ => None,
        };
        let (Cli { options }, _) =
            settings::parse_from(&["loop-hub".into()], &variable, Options::KEPT_EMPTY).unwrap();
        assert_eq!(options.private_forums.as_deref(), Some("ann,bob"));
        assert_eq!((options.bootstrap, options.node_id), (Some(true), Some(2)));
        assert_eq!(options.group_secret.as_deref(), Some("'0123456789abcdef'"));
        assert_eq!((options.smtp_url, options.admin_token.as_deref()), (None, Some("")));
    }

    #[test]
    fn a_classic_config_may_have_a_byte_order_mark_and_a_port_in_quotes() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("config.json");
        let servers = r#"{"servers": [{"id": "a", "ip": "127.0.0.1", "port": "3001"}]}"#;
        fs::write(&file, format!("\u{feff}{servers}")).unwrap();
        let options = Options::from_classic(&file, "a", String::new()).unwrap();
        assert_eq!(options.http_listen, "127.0.0.1:3001".parse().ok());
    }

    #[test]
    fn a_slip_in_the_file_is_told_without_the_secret_beside_it() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("loop-hub.toml");
        fs::write(&file, "node-id = 1\ngroup-secret = \"of-hubs\" admin-token = \"of-operators\"\n").unwrap();
        let told = Options::from_file(&file).unwrap_err().to_string();
        assert!(told.contains("loop-hub.toml, line 2: ") && !told.contains("of-"), "{told}");
    }

    fn from_file(text: &str) -> Result<Options, String> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, text).unwrap();
        Options::from_file(file.path()).map_err(|error| error.to_string())
    }

    #[test]
    fn shared_options_pass_from_a_file_to_another_hub() {
        let file = "serve = 'Own-Sites'\nreplicas = '2'\ngroup-secrets-revoked = 'a b'\nnode-id = 7\n";
        let file = from_file(file).unwrap();
        let shared = Options::default().or(file).shared().to_toml().unwrap();

        let received = Options::from_toml(&shared).unwrap();
        assert_eq!(received.serve, Some(Serve::OwnSites));
        assert_eq!(received.group_secrets_revoked.as_deref(), Some("a b"));
        assert_eq!((received.replicas, received.node_id), (Some(2), None));
        assert!(Options::from_toml(&format!("{shared}of-a-later-release = 1\n")).is_none());
    }

    #[test]
    fn the_error_for_a_misspelt_key_lists_the_options() {
        let error = from_file("sevre = 'anybody'").unwrap_err();
        assert!(error.contains("`replicas`, ") && error.contains("`serve`, "), "{error}");
    }

    #[test]
    fn a_mistake_has_its_line() {
        for mistake in ["serve = 'nobody'", "replicas = 'many'", "group_secrets_revoked = 'a'", "sevre = 1"] {
            let error = from_file(&format!("group-secrets-revoked = '''\na'''\n{mistake}\n")).unwrap_err();
            assert!(error.contains("line 3: "), "{mistake}: {error}");
        }
    }
}
