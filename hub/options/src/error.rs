//! What is wrong with a configuration.

use std::path::PathBuf;

use loop_net::{proxies::BadProxies, traces::BadTraces};

/// A configuration that cannot work, and what to change.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The file cannot be read.
    #[error("cannot read {path}: {error}")]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// Why.
        error: std::io::Error,
    },
    /// The file is not the TOML expected.
    #[error("{path}, line {line}: {why}")]
    Syntax {
        /// The file.
        path: PathBuf,
        /// Where.
        line: usize,
        /// Why.
        why: String,
    },
    /// Nobody can be trusted so.
    #[error("--trusted-proxies: {0}")]
    Proxies(#[from] BadProxies),
    /// Traces cannot go where they are to go.
    #[error(transparent)]
    Traces(#[from] BadTraces),
    /// A value is missing, out of its range or contradicts another.
    #[error("{0}")]
    Invalid(String),
}

/// A value that cannot be, and what to change.
pub fn invalid<T>(message: impl Into<String>) -> Result<T, ConfigError> {
    Err(ConfigError::Invalid(message.into()))
}
