//! Gives the state the subscribers of a forum from before the upgrade, so that no volunteer can add to them later.

use std::collections::BTreeSet;

use loop_proto::{
    ids::{ForumId, PeerId},
    v1::{self, extension::Command},
};
use loop_raft_store::machine::{EncryptedRows, HubState};

use super::{
    context::{PassContext, Unfinished},
    survey::{self, Survey},
};

/// Reads a forum's copies only for their subscribers. `sources` are its connected copies, and `slow` collects those that waste time.
pub(super) async fn read_and_adopt(
    cx: &PassContext,
    id: ForumId,
    sources: &[PeerId],
    slow: &mut BTreeSet<PeerId>,
) -> Result<(), Unfinished> {
    let serving = cx.read(id, |_, forum| forum.serving().count())?;
    let has_trusted = sources.iter().any(|peer| cx.is_trusted(*peer));
    if !has_trusted && sources.len() * 2 <= serving {
        // These volunteers are no majority, so they would upload their copies in vain.
        return Err(Unfinished::TooFewCopies);
    }

    let read_at = cx.log.read(HubState::newest);
    let surveys = survey::of_copies(cx, id, EncryptedRows::None, sources, slow, Survey::is_reliable).await;
    adopt(cx, id, read_at, &surveys).await
}

/// Proposes the list on which the surveys agree, unless the forum has one. They must have begun after record `read_at`.
pub(super) async fn adopt(
    cx: &PassContext,
    id: ForumId,
    read_at: u64,
    surveys: &[Survey],
) -> Result<(), Unfinished> {
    if !cx.read(id, HubState::needs_subscriber_list)? {
        return Ok(());
    }
    if cx.health.has_anchor_problem() {
        // A rebuilt anchor may lack subscriptions, and its list would overrule the backup that has them.
        return Err(Unfinished::DamagedAnchor);
    }

    let subscribers = cx.read(id, |state, forum| {
        let peers = forum.serving().filter_map(|peer| state.peer(peer));
        let owners: Vec<&str> = peers.map(|peer| peer.owner.as_str()).collect();
        let may_be_group = |group: Option<u32>| match forum.access.group_user {
            Some(known) => group == Some(known),
            None => group.is_none_or(|user| u64::from(user) < state.ids().user && !state.is_person(user)),
        };
        survey::agreed_subscribers(surveys, &owners, may_be_group)
    })?;
    if subscribers.is_none() {
        return Err(Unfinished::TooFewCopies);
    }

    let command = v1::AdoptSubscribers { forum_id: id.get(), read_at, subscribers };
    Ok(cx.propose(Command::AdoptSubscribers(command)).await?)
}
