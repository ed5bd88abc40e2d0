//! Recognises the copies that this server has written under a former recovery key.

use loop_archive::{Cipher, RecoveryKey};
use loop_hub_consensus::config::ConsensusConfig;
use loop_proto::v1;

/// Opens a head with the keys of the former group secrets. Each key takes some 20 ms to derive, so try the present key first.
pub fn open_with_former_key(config: &ConsensusConfig, sealed: &[u8]) -> Option<v1::ArchiveHead> {
    let mut secrets = config.group_secret_old.iter().chain(&config.group_secrets_revoked);
    secrets.find_map(|secret| Cipher::new(&RecoveryKey::of_group(secret)).open_head(sealed).ok())
}
