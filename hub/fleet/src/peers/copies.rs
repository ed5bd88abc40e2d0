//! A volunteer's folder on two machines. The peer that is connected stays; the one that comes is told what to do, and asks again later:
//! when the first machine is gone for good, it takes its place.

use loop_proto::ids::PeerId;
use tokio::time::{Instant, sleep};
use tonic::Status;

use super::context::PeersContext;
use crate::mesh::pace::IDLE_HEARTBEAT;

/// How long a sign of life is waited for, heartbeats: another hub's peer gives one each, and that hub tells of it each.
const LOOK_HEARTBEATS: u32 = 3;
/// Looks within one heartbeat.
const LOOKS: u32 = 8;

/// Refuses a process whose peer is connected already by another one that lives. One that was cut off, or has lost its power, is silent: it
/// gives way.
pub(super) async fn refuse_copy(cx: &PeersContext, peer: PeerId, run_id: u64) -> Result<(), Status> {
    let (presence, heartbeat) = (&cx.mesh.presence, cx.config.peer_heartbeat);
    let came = Instant::now();
    // An idle peer takes longer to give a sign of life. The wait ends early when the hubs drop a dead one.
    let idle_time = IDLE_HEARTBEAT.saturating_sub(heartbeat);
    if let Some(connection) = presence.here(peer) {
        connection.keep_awake();
    }
    while let Some(other) = presence.other_process(peer, run_id) {
        let ago = came.elapsed();
        if other.lives_beside(ago, heartbeat) {
            presence.refused_copy(peer);
            tracing::warn!(%peer, "a machine with a copy of this peer's folder has come, and was refused");
            return Err(Status::already_exists(format!(
                "{peer} runs on another machine: one of the two has a copy of its folder. There, stop loop-peer, run \
                 `loop-peer reset-identity`, and start it again"
            )));
        }
        if ago >= heartbeat * LOOK_HEARTBEATS + idle_time {
            break;
        }
        sleep(heartbeat / LOOKS).await;
    }
    Ok(())
}
