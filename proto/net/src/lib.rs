//! What hubs, peers and their tools need for connections, and everything else that they get from outside as
//! arguments: sockets, clock and randomness, TLS, rate limits, bounded queues, secrets, settings, join codes,
//! traces, and the common part of `doctor`.
//!
//! Each module describes its part. None of them knows a service of hubs or peers.

pub mod admin_token;
pub mod buckets;
pub mod callers;
pub mod channel;
pub mod direct_reads;
pub mod disk;
pub mod doctor;
pub mod forwarded;
pub mod group_secret;
pub mod io;
pub mod join_code;
pub mod live;
pub mod log_filter;
mod machine;
pub mod mysql;
pub mod outgoing_proxy;
pub mod passes;
pub mod paths;
mod peekable;
mod pipelining;
pub mod places;
pub mod private_file;
pub mod proxies;
pub mod pulse;
pub mod queue;
pub mod race;
pub mod rtt;
pub mod secret;
pub mod seldom;
pub mod server;
pub mod settings;
pub mod shell;
pub mod signals;
pub mod signed;
pub mod sizes;
pub mod systemd;
pub mod timed_io;
pub mod tls;
pub mod traces;
pub mod turns;
pub mod typography;
mod untaken;
pub mod web_server;
