//! The fleet's placement, and its policy as the configuration sets it.

pub use loop_hub_fleet::placement::*;
use loop_proto::time::millis;

use self::balance::Policy;
use crate::config::HubConfig;

/// What this hub's operator has chosen.
pub fn policy(config: &HubConfig) -> Policy {
    Policy {
        replicas: config.placement.replicas,
        replicas_max: config.placement.replicas_max,
        grace_ms: millis(config.placement.peer_grace),
        probation_ms: millis(config.placement.peer_probation),
        copy_grace_ms: millis(config.placement.copy_grace),
        private_forums: config.placement.private_forums.clone(),
        plugin_peers: config.scripts.plugin_peers.clone(),
        ..Policy::default()
    }
}
