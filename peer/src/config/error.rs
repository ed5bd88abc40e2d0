//! What is wrong with a configuration, and what to do about it.

use std::path::PathBuf;

use loop_net::{join_code::Mistyped, tls::NoKey, traces::BadTraces};

use super::hubs::{HUBS_MAX, TOKEN_BYTES_MAX};
use crate::limits::BYTES_PER_SECOND_MIN;

/// What is wrong with a configuration, and what to do.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// The file cannot be read.
    #[error("cannot read the configuration file {path}: {reason}")]
    Unreadable {
        /// Which file.
        path: PathBuf,
        /// Why.
        reason: String,
    },
    /// The file says something unknown or malformed.
    #[error("{path}: {reason}")]
    File {
        /// Which file.
        path: PathBuf,
        /// What, and where.
        reason: String,
    },
    /// A hub's address is not one.
    #[error("`{0}` is not a hub's address; write host:port, for example 127.0.0.1:9080")]
    HubAddr(String),
    /// None, or far too many hubs.
    #[error("name between 1 and {HUBS_MAX} hubs")]
    HubCount,
    /// Plain text over a network.
    #[error(
        "hub {0} is not on this machine, and there is no key by which to know it: that is part of each join code. A join code has ten \
         groups of five characters behind the slash, and a join string ends with `.tls.` and 32 digits: look whether all of it is \
         there, or ask the hubs' operator for a join code. If you have a shortened link, open it in a browser, and copy the code there"
    )]
    Plaintext(String),
    /// The join token is a link that is no invitation.
    #[error("--join-token: {0}")]
    WrongLink(String),
    /// A join code with a mistake.
    #[error(transparent)]
    JoinCode(#[from] Mistyped),
    /// The key behind the token is none.
    #[error("the hubs' key behind the join token cannot be used: {0}")]
    HubsKey(#[from] NoKey),
    /// A name or label that could not be shown.
    #[error("{0} must be {1} to 64 printable characters")]
    Label(&'static str, usize),
    /// The folder of files to serve is not there.
    #[error("--static-dir {0} is not a folder")]
    StaticDir(PathBuf),
    /// Too little to be of use.
    #[error(
        "--max-bandwidth must be {}K or more, or 0 for no limit: hubs give up copies of forums that are slower",
        BYTES_PER_SECOND_MIN >> 10
    )]
    Bandwidth,
    /// A size of a few bytes.
    #[error(
        "{0} is {1} bytes, which is too little: write the unit, for example {1}M or {1}G, or 0 for no limit"
    )]
    NoUnit(&'static str, u64),
    /// No place of a PHP.
    #[error(
        "--php-url `{0}` is not http:// and an address of this machine with the folder of AtomJump's scripts, for example \
         http://127.0.0.1/loop-server"
    )]
    PhpUrl(String),
    /// No socket.
    #[error(
        "--php-fpm `{0}` is neither the path of php-fpm's socket, for example /run/php/php8.2-fpm.sock, nor an address of this machine \
         with a port"
    )]
    PhpFpm(String),
    /// A socket without scripts.
    #[error(
        "--php-fpm needs --server-dir: the folder of AtomJump's scripts, for example /var/www/html/loop-server"
    )]
    NoServerDir,
    /// No database.
    #[error("--mysql-url cannot be used: {0}")]
    MysqlUrl(&'static str),
    /// A PHP without a place.
    #[error(
        "--backend php needs --php-url (or --php-fpm) and --mysql-url: where your AtomJump server answers, and its database"
    )]
    NoPhp,
    /// Traces cannot go where they are to go.
    #[error(transparent)]
    Traces(#[from] BadTraces),
    /// The join token can be none.
    #[error("the join token must be 1 to {TOKEN_BYTES_MAX} printable characters")]
    JoinToken,
}
