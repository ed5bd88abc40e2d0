//! Whether it is a peer's turn to answer for a forum. The log says so itself, but each of its refusals is an entry: whoever answers in others'
//! turn would fill it.

use std::time::Duration;

use loop_proto::{
    breakage::Bug,
    ids::{ForumEpoch, ForumId, PeerId},
    v1,
};
use loop_raft_store::machine::{Forum, HubState};

use super::context::PeersContext;

/// Longest wait for an epoch that this hub does not know yet.
const EPOCH_WITHIN: Duration = Duration::from_millis(500);

/// What the log would say to an answer under this epoch; `None`: it is to be asked.
pub(super) async fn out_of_turn(
    cx: &PeersContext,
    peer: PeerId,
    forum: ForumId,
    epoch: ForumEpoch,
) -> Option<v1::Rejection> {
    if Bug::EpochUnchecked.is_on() {
        return None;
    }
    let refusal = |forum: &Forum| forum.out_of_turn(peer, epoch);
    let known = |state: &HubState| state.forum(forum).filter(|forum| epoch <= forum.epoch).map(refusal);
    match cx.log.find(cx.log.deadline(EPOCH_WITHIN), known).await.ok()? {
        Some(refused) => refused,
        // No hub knows of this epoch.
        None => cx.log.read(|state| state.forum(forum).and_then(refusal)),
    }
}
