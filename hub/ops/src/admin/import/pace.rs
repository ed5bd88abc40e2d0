//! Slows an import down while too many of its rows wait in memory for the disks of peers.

use std::time::Duration;

use loop_raft_store::machine::HubState;
use tokio::time::sleep;

use super::super::context::AdminContext;

/// With more bytes of records that peers lack, rows wait a moment: until then, those are in the memory of every hub.
const BACKLOG_BYTES_MAX: u64 = 16 << 20;
/// The records that a hub's own anchor has still to write may take one in so many parts of the memory budget. The anchor holds them
/// decoded, which takes several times their size.
const ANCHOR_BUDGET_PARTS: u64 = 128;
const PAUSE: Duration = Duration::from_millis(50);
/// Peers that are away slow an import down, and do not stop it.
const PAUSES_MAX: u32 = 10;

pub(super) async fn let_peers_catch_up(cx: &AdminContext) {
    for _ in 0..PAUSES_MAX {
        if !are_peers_behind(cx) && !is_anchor_behind(cx) {
            break;
        }
        sleep(PAUSE).await;
    }
}

fn are_peers_behind(cx: &AdminContext) -> bool {
    cx.log.read(|state| has_backlog(state, state.durable_watermark(), BACKLOG_BYTES_MAX))
}

/// This goes by the anchor's cursor, because the durable watermark moves in steps that may be larger than the limit.
fn is_anchor_behind(cx: &AdminContext) -> bool {
    let Some(budget_bytes) = cx.health.memory_budget_bytes() else { return false };
    let anchor = cx.log.read(|state| {
        let own = state.peers().find(|peer| peer.anchor_of == Some(cx.config.hub_id) && peer.stays());
        own.map(|peer| peer.id)
    });
    let Some(connection) = anchor.and_then(|peer| cx.mesh.presence.here(peer)) else { return false };
    cx.log.read(|state| has_backlog(state, connection.cursor(), budget_bytes / ANCHOR_BUDGET_PARTS))
}

/// Returns whether the records after `cursor` have more than `bytes_max`.
fn has_backlog(state: &HubState, cursor: u64, bytes_max: u64) -> bool {
    // This spares each of many small forums a walk through the records of those before it.
    if state.counts().records_bytes <= bytes_max {
        return false;
    }
    let mut bytes = 0;
    state.records_after(cursor).any(|record| {
        bytes += record.encoded.len() as u64;
        bytes > bytes_max
    })
}
