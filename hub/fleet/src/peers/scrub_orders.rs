//! Tells a peer when it is its turn to rid its files of what was deleted.

use std::{sync::Arc, time::Duration};

use loop_proto::{
    content::ContentHash,
    ids::PeerId,
    sites::Scope,
    v1::{self, hub_to_peer::Kind},
};
use loop_raft_store::machine::{
    Forum, HubState, Replica,
    sites::{Kind as EntryKind, Value},
};
use tokio::time::Instant;

use super::{context::PeersContext, kept_files};
use crate::mesh::connection::PeerConnection;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long a peer's copies get to come up to date. Then it scrubs what it can, and again when they are.
const SETTLES_WITHIN: Duration = Duration::from_secs(600);
/// Deleted files in one message.
const PAGE: usize = 4096;
/// Peers take turns within a sixth of `erase-within`, so that few copies of a forum are slow at once.
const TURNS: u64 = 64;

/// Runs until the connection ends.
pub(super) async fn tell(cx: PeersContext, connection: Arc<PeerConnection>) {
    let (peer, mut gone) = (connection.peer, connection.gone.subscribe());
    // The scrubs that this connection has ordered, whole and in part, and since when one has been due.
    let (mut ordered_ms, mut partial_ms, mut due_since) = (0, 0, None);
    loop {
        tokio::select! {
            biased;
            _ = gone.wait_for(|gone| *gone) => return,
            () = cx.log.next_tick(CHECK_INTERVAL) => {}
        }
        let Some(scrubbed_ms) = connection.scrubbed_as_of_ms() else { continue };
        let now_ms = cx.log.monotonic_now().0;
        let Some(as_of_ms) = cx.log.read(|state| due(state, peer, scrubbed_ms.max(ordered_ms), now_ms))
        else {
            continue;
        };
        let (is_whole, through_record) = cx.log.read(|state| (is_up_to_date(state, peer), state.newest()));
        let has_waited = due_since.get_or_insert_with(Instant::now).elapsed() >= SETTLES_WITHIN;
        let order = v1::ScrubOrder { through_record, as_of_ms: if is_whole { as_of_ms } else { 0 } };
        if (is_whole || has_waited && partial_ms < as_of_ms) && send(&cx, &connection, order).await.is_some()
        {
            (ordered_ms, partial_ms, due_since) = (ordered_ms.max(order.as_of_ms), as_of_ms, None);
        }
    }
}

/// The scrub that it is a peer's turn for. One that has been away for long does not wait.
fn due(state: &HubState, peer: PeerId, scrubbed_ms: u64, now_ms: u64) -> Option<u64> {
    let scrub = state.scrub().filter(|scrub| scrub.redacted && scrub.as_of_ms > scrubbed_ms)?;
    let sixth_ms = state.bounds().erase_within_ms / 6;
    // An odd factor near the golden ratio of 64 puts neighbouring ids far apart.
    let turn_ms = scrub.as_of_ms + sixth_ms * (u64::from(peer.get()) * 39 % TURNS) / TURNS;
    let latest_ms = scrubbed_ms.max(scrub.since_ms).saturating_add(5 * sixth_ms);
    (scrub.urgent || now_ms >= turn_ms.min(latest_ms)).then_some(scrub.as_of_ms)
}

/// Whether none of a peer's copies can have missed a deletion, or is on its way.
fn is_up_to_date(state: &HubState, peer: PeerId) -> bool {
    let lags = |replica: &Replica| replica.is_outdated() || replica.joining().is_some();
    let holds = |forum: &Forum| forum.replica(peer).is_some();
    !state.forums_unsettled().any(|forum| forum.replica(peer).is_some_and(lags))
        && !state.forums_with_gap(0).any(holds)
}

/// The files go first, because the peer reports when it has carried out the order.
async fn send(cx: &PeersContext, connection: &PeerConnection, order: v1::ScrubOrder) -> Option<()> {
    kept_files::tell_once(cx, connection).await.then_some(())?;
    let (sites, kept) =
        (cx.log.read(|state| state.sites().clone()), kept_files::kept_in(&cx.log, connection.peer).await);
    let now_ms = cx.log.now().0;
    let deleted = sites.of_kind(Scope::GROUP, EntryKind::DeletedFile).filter_map(|entry| {
        let Value::DeletedFile(file) = &entry.value else { return None };
        kept.binary_search(&ContentHash::from_bytes(&file.sha256)?).err()?;
        // Nobody uploads a blocked file again.
        let ago_ms = if entry.expires_at_s == 0 { 0 } else { now_ms.saturating_sub(file.at_ms) };
        Some(v1::FileDeleted { sha256: file.sha256.clone(), ago_ms })
    });
    for files in deleted.collect::<Vec<_>>().chunks(PAGE) {
        connection.send(Kind::FilesDeleted(v1::FilesDeleted { files: files.to_vec() })).await.ok()?;
    }
    connection.send(Kind::Scrub(order)).await.ok()
}
