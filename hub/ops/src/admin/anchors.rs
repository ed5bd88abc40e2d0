//! What becomes of a hub's anchor when the hub leaves the group.

use loop_hub_fleet::content::short_of_copies;
use loop_proto::{
    ids::PeerId,
    v1::{self, command::Body},
};
use loop_raft_store::machine::{Peer, PeerState};
use tonic::Status;

use super::{context::AdminContext, lists::is_sole_copy};
use crate::agreement::TRIED_FOR;

/// The anchor that stops with this hub, unless something would be lost with it. One that is away already is left as it is: its disk
/// may come back.
pub(super) fn leaving_with(cx: &AdminContext, hub: u64) -> Result<Option<PeerId>, Status> {
    let is_its =
        |peer: &&Peer| peer.anchor_of.is_some_and(|of| of.get() == hub) && peer.state != PeerState::Removed;
    let anchor = cx.log.read(|state| state.peers().find(is_its).map(|peer| peer.id));
    let Some(anchor) = anchor.filter(|anchor| cx.mesh.presence.find(*anchor).is_some()) else {
        return Ok(None);
    };
    let (forums, count_files) = cx.log.read(|state| {
        let forums = state.forums_of(anchor).filter(|forum| is_sole_copy(state, forum, anchor)).count();
        (forums, short_of_copies(state, anchor, 1))
    });
    match (forums, count_files()) {
        (0, 0) => Ok(Some(anchor)),
        (forums, files) => Err(Status::failed_precondition(format!(
            "the anchor of h{hub} has the only copy of {forums} forums and {files} files: empty it first, with `hubctl peer drain \
             {anchor} --watch`"
        ))),
    }
}

/// Has its copies made elsewhere at once, and not only after the time for which a peer may be away.
pub(super) async fn remove(cx: &AdminContext, anchor: PeerId) {
    let remove = v1::SetPeerState { peer_id: anchor.get(), state: v1::PeerState::Removed.into() };
    if let Err(error) = cx.log.propose(Body::SetPeerState(remove), TRIED_FOR).await {
        tracing::warn!(%error, "the anchor of a removed hub is still listed: run `hubctl peer remove {anchor}`");
    }
}
