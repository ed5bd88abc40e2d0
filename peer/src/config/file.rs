//! The configuration file: its keys, what it says, and which of them are written as they once were.

use std::{
    num::NonZeroU32,
    path::{Path, PathBuf},
};

use loop_net::settings;
use serde::Deserialize;

use super::{
    error::ConfigError,
    flags::{Executor, Flags},
};
use crate::{limits::Size, quiet_hours::QuietHours};

/// The keys are the flags' names. Up to version 0.1 they were written with `_`, which is still understood.
#[derive(Deserialize, Default, Debug)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct File {
    #[serde(alias = "data_dir")]
    pub data_dir: Option<PathBuf>,
    pub hub: Vec<String>,
    #[serde(alias = "join_token")]
    pub join_token: Option<String>,
    pub name: Option<String>,
    pub owner: Option<String>,
    pub network: Option<String>,
    #[serde(alias = "static_dir")]
    pub static_dir: Option<PathBuf>,
    #[serde(alias = "content_mib")]
    pub content_mib: Option<u32>,
    #[serde(alias = "max_disk")]
    pub max_disk: Option<Size>,
    pub min_free: Option<Size>,
    #[serde(alias = "max_memory")]
    pub max_memory: Option<Size>,
    #[serde(alias = "max_bandwidth")]
    pub max_bandwidth: Option<Size>,
    pub max_traffic: Option<Size>,
    pub quiet_hours: Option<QuietHours>,
    #[serde(alias = "max_forums")]
    pub max_forums: Option<u32>,
    #[serde(alias = "max_forum_size")]
    pub max_forum_size: Option<Size>,
    pub backend: Option<Executor>,
    pub php_url: Option<String>,
    pub php_fpm: Option<String>,
    pub server_dir: Option<PathBuf>,
    pub mysql_url: Option<String>,
    pub serve_plugins: bool,
    pub otlp_endpoint: Option<String>,
    pub otlp_one_in: Option<NonZeroU32>,
    pub log: Option<String>,
    #[serde(alias = "insecure_plaintext")]
    pub insecure_plaintext: bool,
}

/// What a file says, and a warning for each key that should be written differently.
pub fn read_file(path: &Path) -> Result<(File, Vec<String>), ConfigError> {
    let text = settings::read_text(path)
        .map_err(|error| ConfigError::Unreadable { path: path.into(), reason: error.to_string() })?;
    let file = settings::from_toml::<File, Flags>(&text, Flags::KEPT_EMPTY)
        .map_err(|error| ConfigError::File { path: path.into(), reason: error.to_string() })?;
    Ok((file, old_spellings(path, &text)))
}

/// A warning for each key of a file, which was understood, that is written with `_`.
fn old_spellings(path: &Path, text: &str) -> Vec<String> {
    let Ok(table) = text.parse::<toml::Table>() else { return Vec::new() };
    let old = table.keys().filter(|key| key.contains('_'));
    old.map(|key| {
        let new = key.replace('_', "-");
        format!("{}: `{key}` is written `{new}` now, like the flag --{new}", path.display())
    })
    .collect()
}
