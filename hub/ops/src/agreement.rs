//! How long the operators' service and the archive's writer wait for the other hubs.

use std::time::Duration;

use loop_hub_consensus::log::AgreedLog;
use tokio::time::Instant;
use tonic::Status;

/// How long a hub may take to catch up. A read index takes up to three round trips between hubs, 0.9 s across the world,
/// and a lost packet adds a second.
pub const FRESH_WITHIN: Duration = Duration::from_secs(3);
/// How long a change is tried: two round trips through a follower, a lost packet and an election. With a catch-up before
/// and after it, that is less than hubctl waits for one hub.
pub const TRIED_FOR: Duration = Duration::from_secs(4);

/// Waits until this hub has applied everything that was acknowledged before the call.
pub async fn fresh(log: &AgreedLog) -> Result<(), Status> {
    let behind = |_| {
        Status::unavailable("no hub leads at the moment, or this one is far behind: ask again or another")
    };
    log.fresh(Instant::now() + FRESH_WITHIN).await.map_err(behind)
}
