//! Keeps a new cluster from being founded on a group secret that a stranger could guess.

use anyhow::{Result, ensure};
use loop_hub::config::HubConfig;
use loop_proto::hub_folder::LOG_FOLDER;

/// Everybody who can connect to a hub learns its public key, and can test guesses of the group secret against it without limit.
///
/// A cluster that exists keeps running with its secret, because only a rotation can replace that.
pub fn check(config: &HubConfig) -> Result<()> {
    let mut ports = [config.grpc_listen, config.ops_listen].into_iter().chain(config.hub_listen);
    let is_reachable = ports.any(|address| !address.ip().is_loopback());
    let is_founding = config.bootstrap && !config.data_dir.join(LOG_FOLDER).exists();
    let is_weak = config.group_secret.as_ref().is_some_and(|secret| !secret.looks_generated());
    ensure!(
        !(is_reachable && is_founding && is_weak),
        "other machines can reach this hub, and could guess its --group-secret: give all hubs one from `openssl rand -hex 32`"
    );
    Ok(())
}
