//! What a peer says first on a work stream.

use loop_proto::v1::{self, Capability};

use super::peer::Peer;
use crate::config::Config;

const CAPABILITIES: &[Capability] = &[
    Capability::KeptInPages,
    Capability::NormalizedSearch,
    Capability::CompleteText,
    Capability::DraftedWrites,
    Capability::Scrub,
    Capability::SearchIndex,
    Capability::IndexCheck,
    Capability::Archive,
    Capability::Eviction,
    Capability::Idle,
    Capability::MatchingForums,
    Capability::FolderCheck,
];

/// `run_id` tells this process from others of the same peer.
pub fn hello(config: &Config, peer: &Peer, run_id: u64) -> v1::Hello {
    v1::Hello {
        cursor: peer.backend.durable_cursor(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        restarted: !peer.has_answered,
        missing_from: peer.mark.missing_from().unwrap_or(0),
        limits: Some(config.limits.into()),
        run_id,
        in_parts: true,
        key: peer.signer.key(),
        hides_nothing: !peer.backend.may_hide(),
        name: if config.is_named { config.name.clone() } else { String::new() },
        network: config.network.clone(),
        keeps_outdated: true,
        capabilities: CAPABILITIES.iter().copied().map(i32::from).collect(),
    }
}
