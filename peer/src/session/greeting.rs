//! What a peer says first on a work stream.

use loop_proto::v1;

use super::peer::Peer;
use crate::config::Config;

/// `run_id` tells this process from others of the same peer.
pub fn hello(config: &Config, peer: &Peer, run_id: u64) -> v1::Hello {
    v1::Hello {
        cursor: peer.backend.durable_cursor(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        restarted: !peer.has_answered,
        missing_from: peer.mark.missing_from().unwrap_or(0),
        limits: Some(config.limits.into()),
        run_id,
        key: peer.signer.key(),
        hides_nothing: !peer.backend.may_hide(),
        name: if config.is_named { config.name.clone() } else { String::new() },
        network: config.network.clone(),
        ..v1::Hello::current()
    }
}
