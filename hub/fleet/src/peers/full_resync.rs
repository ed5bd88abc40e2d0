//! A peer that was away until records of its forums were trimmed. Its copies lack these records, so they are
//! copied again before the peer may answer for these forums. If the missing facts were kept aside, the log
//! repeats them instead. Copies of forums that have not changed meanwhile are complete, and stay.

use futures::{StreamExt, stream};
use loop_hub_consensus::log::{PROPOSE_WITHIN, ProposeError};
use loop_proto::{
    ids::{ForumId, PeerId},
    v1::{self, RejectionCode, command},
};
use tokio::time::Instant;

use super::context::PeersContext;

/// Proposals under way at once.
pub(super) const AT_ONCE: usize = 256;

/// Makes every copy of `peer` whole that misses records, as it has said in `hello`, or one that is to be replaced. `false`: not now, the
/// peer comes again.
pub(super) async fn restart_replicas(cx: &PeersContext, peer: PeerId, hello: &v1::Hello) -> bool {
    let v1::Hello { missing_from, keeps_outdated, .. } = *hello;
    let deadline = Instant::now() + PROPOSE_WITHIN;
    if cx.log.fresh(deadline).await.is_err() {
        return false;
    }
    let due: Vec<ForumId> =
        cx.log.read(|state| state.missed_by(peer, missing_from).map(|forum| forum.id).collect());
    tracing::info!(%peer, missing_from, forums = due.len(), "a peer starts over, and gets its outdated forums again");
    let proposals = due.into_iter().map(|forum| async move {
        cx.log.read(|state| cx.mesh.presence.witnesses.note_restart(state, forum, peer, missing_from));
        let (forum_id, peer_id) = (forum.get(), peer.get());
        let restart = v1::RestartReplica { forum_id, peer_id, missing_from, keeps_outdated };
        let body = command::Body::RestartReplica(restart);
        let outcome = cx.log.propose(body, PROPOSE_WITHIN).await;
        match outcome {
            // Nothing was decided about the copy: the log has no room.
            Err(ProposeError::Rejected(rejection)) if rejection.code() == RejectionCode::Full => false,
            Err(ProposeError::Rejected(rejection)) => {
                tracing::info!(%peer, %forum, code = ?rejection.code(), "a copy needs no restart");
                true
            }
            Ok(_) => true,
            Err(_) => false,
        }
    });
    let all: Vec<bool> = stream::iter(proposals).buffer_unordered(AT_ONCE).collect().await;
    all.into_iter().all(|done| done) && cx.log.fresh(Instant::now() + PROPOSE_WITHIN).await.is_ok()
}
