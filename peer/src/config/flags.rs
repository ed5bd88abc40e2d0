//! What can be said on the command line or in the environment, with the words of its help.

use std::{num::NonZeroU32, path::PathBuf};

use clap::{Args, ValueEnum};
use serde::{Deserialize, Serialize};

use crate::{limits::Size, quiet_hours::QuietHours};

/// What executes what is written in forums.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Executor {
    /// This program alone.
    #[default]
    Embedded,
    /// The volunteer's own AtomJump server with it.
    Php,
}

/// Under which words the help lists what is seldom the first thing to be said.
const GIVES: &str = "Limits";
const OWN_SERVER: &str = "Your own AtomJump server";
const TRACES: &str = "Tracing";

/// What can be said on the command line or in the environment.
#[derive(Args, Clone, Default)]
pub struct Flags {
    /// Join code from the hubs' operator: hub.example:9080/7KQ3M-…, or a join string. Needed at the first
    /// start only. With --hub, the part after the slash is enough.
    #[arg(long, env = "LOOP_PEER_JOIN_TOKEN", value_name = "STRING", hide_env_values = true)]
    pub join_token: Option<String>,
    /// Address of a hub for peers; may be repeated [default: the addresses in the join code, or those of the
    /// last start, or 127.0.0.1:9080].
    #[arg(long, env = "LOOP_PEER_HUB", value_name = "HOST:PORT", value_delimiter = ',')]
    pub hub: Vec<String>,
    /// Data folder: this peer's identity and its database [default: ./loop-peer-data].
    #[arg(long, env = "LOOP_PEER_DATA_DIR", value_name = "DIR", global = true)]
    pub data_dir: Option<PathBuf>,
    /// TOML file with any of these settings (`data-dir = "…"`, `hub = ["…"]`, …).
    #[arg(long, env = "LOOP_PEER_CONFIG", value_name = "FILE", global = true)]
    pub config: Option<PathBuf>,
    /// Name of this peer for operators [default: the machine's name].
    #[arg(long, env = "LOOP_PEER_NAME")]
    pub name: Option<String>,
    /// Owner of this machine. Copies of a forum are spread over different owners. A join code already
    /// contains it.
    #[arg(long, env = "LOOP_PEER_OWNER")]
    pub owner: Option<String>,
    /// Any name for the network this machine is in. Copies of a forum are spread over different networks.
    #[arg(long, env = "LOOP_PEER_NETWORK")]
    pub network: Option<String>,
    /// Log filter, such as `info` or `loop_peer=debug` [default: info].
    #[arg(long, env = "LOOP_PEER_LOG", value_name = "FILTER", global = true)]
    pub log: Option<String>,
    /// Allow unencrypted connections to hubs on other machines, if the join code or string contains no key.
    /// Only for trusted networks.
    #[arg(long, env = "LOOP_PEER_INSECURE_PLAINTEXT")]
    pub insecure_plaintext: bool,
    /// Maximum disk space to use for everything, such as 10G [default: no limit].
    #[arg(long, env = "LOOP_PEER_MAX_DISK", value_name = "SIZE", help_heading = GIVES)]
    pub max_disk: Option<Size>,
    /// Disk space to keep free, such as 1G. With less, the peer accepts no more forums and files. 0: no
    /// minimum [default: a twentieth of the disk, at most 512M].
    #[arg(long, env = "LOOP_PEER_MIN_FREE", value_name = "SIZE", help_heading = GIVES)]
    pub min_free: Option<Size>,
    /// Maximum memory to use, such as 512M. The hubs are told, and place forums accordingly [default: no
    /// limit].
    #[arg(long, env = "LOOP_PEER_MAX_MEMORY", value_name = "SIZE", help_heading = GIVES)]
    pub max_memory: Option<Size>,
    /// Maximum bytes per second for copying forums, in both directions together, such as 2M; at least 16K
    /// [default: no limit].
    #[arg(long, env = "LOOP_PEER_MAX_BANDWIDTH", value_name = "SIZE", help_heading = GIVES)]
    pub max_bandwidth: Option<Size>,
    /// Maximum traffic with the hubs in a calendar month (UTC), in both directions together, such as 50G. At
    /// this limit, the peer pauses until the next month [default: no limit].
    #[arg(long, env = "LOOP_PEER_MAX_TRAFFIC", value_name = "SIZE", help_heading = GIVES)]
    pub max_traffic: Option<Size>,
    /// Hours in which copying forums uses only 16K per second, so that you have the connection to yourself;
    /// new messages are still handled. With your time zone: "18:00-23:00 Europe/Berlin" [default: none].
    #[arg(long, env = "LOOP_PEER_QUIET_HOURS", value_name = "HOURS", value_parser = QuietHours::read, help_heading = GIVES)]
    pub quiet_hours: Option<QuietHours>,
    /// Maximum number of forums to keep [default: no limit].
    #[arg(long, env = "LOOP_PEER_MAX_FORUMS", value_name = "COUNT", help_heading = GIVES)]
    pub max_forums: Option<u32>,
    /// Size of the largest forum to accept, such as 1G [default: no limit].
    #[arg(long, env = "LOOP_PEER_MAX_FORUM_SIZE", value_name = "SIZE", help_heading = GIVES)]
    pub max_forum_size: Option<Size>,
    /// Disk space for published files and shared images, MiB. 0: keep none [default: as --max-disk, or else 256].
    #[arg(long, env = "LOOP_PEER_CONTENT_MIB", value_name = "MIB", help_heading = GIVES)]
    pub content_mib: Option<u32>,
    /// Folder of scripts, styles and images that you already have. Used if the hubs' operator has published
    /// the same files.
    #[arg(long, env = "LOOP_PEER_STATIC_DIR", value_name = "DIR", help_heading = GIVES)]
    pub static_dir: Option<PathBuf>,
    /// What processes people's messages: this program alone, or also your own AtomJump server [default:
    /// embedded].
    #[arg(long, env = "LOOP_PEER_BACKEND", value_name = "WHAT", help_heading = OWN_SERVER)]
    pub backend: Option<Executor>,
    /// URL of your AtomJump server on this machine, such as http://127.0.0.1/loop-server; for --backend php.
    #[arg(long, env = "LOOP_PEER_PHP_URL", value_name = "URL", global = true, help_heading = OWN_SERVER)]
    pub php_url: Option<String>,
    /// Socket of php-fpm, such as /run/php/php8.2-fpm.sock or 127.0.0.1:9000, instead of --php-url. Needs no
    /// web server, but --server-dir.
    #[arg(long, env = "LOOP_PEER_PHP_FPM", value_name = "SOCKET", global = true, help_heading = OWN_SERVER)]
    pub php_fpm: Option<String>,
    /// Folder of AtomJump's scripts, such as /var/www/html/loop-server. `php install` configures them.
    #[arg(long, env = "LOOP_PEER_SERVER_DIR", value_name = "DIR", global = true, help_heading = OWN_SERVER)]
    pub server_dir: Option<PathBuf>,
    /// Database of your AtomJump server: mysql://user:password@127.0.0.1:3306/database.
    #[arg(
        long,
        env = "LOOP_PEER_MYSQL_URL",
        value_name = "URL",
        hide_env_values = true,
        global = true,
        help_heading = OWN_SERVER
    )]
    pub mysql_url: Option<String>,
    /// Answer browsers' requests for scripts of your plugins (plugins/NAME/….php), if the hubs' operator has
    /// named this peer. Strangers can then exploit any vulnerability in these scripts.
    #[arg(long, env = "LOOP_PEER_SERVE_PLUGINS", help_heading = OWN_SERVER)]
    pub serve_plugins: bool,
    /// OpenTelemetry collector for this peer's part in traces of writes, gRPC: `http://127.0.0.1:4317`. For
    /// machines of the hubs' operator [default: none].
    #[arg(long, env = "LOOP_PEER_OTLP_ENDPOINT", value_name = "URL", help_heading = TRACES)]
    pub otlp_endpoint: Option<String>,
    /// Trace one in this many writes, the same as on the hubs [default: 1].
    #[arg(long, env = "LOOP_PEER_OTLP_ONE_IN", value_name = "COUNT", help_heading = TRACES)]
    pub otlp_one_in: Option<NonZeroU32>,
}

impl Flags {
    /// Settings that are set even if they are empty, and so override the file.
    pub const KEPT_EMPTY: &[&str] = &["log", "network", "owner"];
}
