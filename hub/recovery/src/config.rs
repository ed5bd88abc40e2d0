//! The part of a hub's configuration that a recovery uses.

use std::path::PathBuf;

use loop_hub_consensus::config::ConsensusConfig;

/// Describes the hub that is recovered.
pub struct RecoveryConfig {
    /// The hub's id, addresses, data folder and log engine.
    pub hub: ConsensusConfig,
    /// The hub runs a peer inside its process.
    pub has_anchor: bool,
    /// The anchor's limit of disk space, if it has one.
    pub anchor_disk_bytes: Option<u64>,
    /// The hub's daily backups are in this folder.
    pub backup_dir: PathBuf,
}
