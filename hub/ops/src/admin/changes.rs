//! What an operator changes: which peer holds a forum, how many do, what becomes of a peer.
//!
//! Each is one command. Asked again with the same request id, of this hub or another, a move is made once; the other
//! changes come to the same however often they are asked.

use std::time::Duration;

use loop_hub_consensus::log::{Change, ProposeError};
use loop_hub_fleet::placement::balance::Move;
use loop_proto::{
    ids::{ForumId, PeerId, RequestId},
    v1::{self, command},
};
use loop_raft_store::machine::{
    Forum, PeerState, Replica,
    join_codes::{self, OWNER_CHARS_MAX},
};
use tokio::time::Instant;
use tonic::Status;

use super::{
    context::AdminContext,
    preflight,
    refusal::{Asked, refusal},
};
use crate::agreement::{self, FRESH_WITHIN, TRIED_FOR};

pub(super) async fn move_forum(
    cx: &AdminContext,
    request: v1::MoveForumRequest,
) -> Result<v1::MoveForumReply, Status> {
    let id = request_id(cx, &request.request_id)?;
    let forum = forum_id(request.forum_id)?;
    let target = peer_id(request.to_peer)?;
    let replaces = PeerId::new(request.from_peer);
    if replaces == Some(target) {
        return Err(Status::invalid_argument(format!("{target} to {target} is no move: name two peers")));
    }
    fresh(cx).await?;
    let cause = v1::InvitationCause::Operator;
    let reply = invite(cx, id, Wanted { forum, target, replaces, cause }).await?;
    if replaces.is_none() {
        keep_one_more(cx, forum).await?;
    }
    Ok(reply)
}

/// Moves the forum's last completed move back: who was replaced gets its place again.
pub(super) async fn reverse_forum(
    cx: &AdminContext,
    request: v1::ReverseForumRequest,
) -> Result<v1::MoveForumReply, Status> {
    let id = request_id(cx, &request.request_id)?;
    let forum = forum_id(request.forum_id)?;
    fresh(cx).await?;
    let last = cx.log.read(|state| state.last_completed_move(forum).map(|i| (i.target, i.replaces)));
    let Some((came, Some(left))) = last else {
        known(cx, forum)?;
        return Err(Status::failed_precondition(format!(
            "no completed move of {forum} is remembered, so there is none to reverse; `hubctl forum move` moves it"
        )));
    };
    let cause = v1::InvitationCause::Reverse;
    invite(cx, id, Wanted { forum, target: left, replaces: Some(came), cause }).await
}

pub(super) async fn forum_replicas(
    cx: &AdminContext,
    request: v1::ChangeForumReplicasRequest,
) -> Result<v1::ChangeForumReplicasReply, Status> {
    let forum = forum_id(request.forum_id)?;
    let replicas = request.replicas;
    let body = command::Body::SetForumReplicas(v1::SetForumReplicas { forum_id: request.forum_id, replicas });
    propose(cx, cx.log.new_request(), body, Asked::Replicas, Some(forum)).await?;
    tracing::info!(%forum, replicas, "an operator has set how many replicas a forum shall have");
    applied(cx).await?;
    Ok(v1::ChangeForumReplicasReply { blocked: preflight::shortage(cx, forum), by_hand: !cx.fleet.balance })
}

/// Whatever is in it.
pub(super) async fn close_forum(
    cx: &AdminContext,
    request: v1::CloseForumRequest,
) -> Result<v1::CloseForumReply, Status> {
    let forum = forum_id(request.forum_id)?;
    let body = command::Body::CloseForum(v1::CloseForum { forum_id: request.forum_id, forced: true });
    propose(cx, cx.log.new_request(), body, Asked::Close, Some(forum)).await?;
    tracing::warn!(%forum, "an operator has closed a forum; its rows are deleted everywhere");
    Ok(v1::CloseForumReply {})
}

pub(super) async fn accept_loss(
    cx: &AdminContext,
    request: v1::AcceptForumLossRequest,
) -> Result<v1::AcceptForumLossReply, Status> {
    let forum = forum_id(request.forum_id)?;
    let body = command::Body::AcceptLoss(v1::AcceptLoss { forum_id: request.forum_id });
    propose(cx, cx.log.new_request(), body, Asked::Replicas, Some(forum)).await?;
    tracing::warn!(%forum, "an operator has given up what a forum lacks");
    Ok(v1::AcceptForumLossReply {})
}

pub(super) async fn peer_state(
    cx: &AdminContext,
    request: v1::ChangePeerStateRequest,
) -> Result<v1::ChangePeerStateReply, Status> {
    let peer = peer_id(request.peer_id)?;
    let Some(state) = PeerState::of_wire(request.state()) else {
        return Err(Status::invalid_argument("a peer's state is active, paused, draining or removed"));
    };
    if state == PeerState::Paused && cx.log.read(|known| known.is_archive_only(peer)) {
        return Err(Status::failed_precondition(format!(
            "{peer} gets only the archive, which a pause does not stop: drain it, so that another peer takes over"
        )));
    }
    let body = command::Body::SetPeerState(v1::SetPeerState {
        peer_id: peer.get(),
        state: v1::PeerState::from(state).into(),
    });
    propose(cx, cx.log.new_request(), body, Asked::PeerState, None).await?;
    tracing::info!(%peer, ?state, "an operator has set the state of a peer");
    let blocked = match state {
        PeerState::Draining | PeerState::Removed => {
            applied(cx).await?;
            preflight::stuck_on(cx, peer)
        }
        PeerState::Active | PeerState::Paused => Vec::new(),
    };
    Ok(v1::ChangePeerStateReply { blocked, by_hand: !cx.fleet.balance })
}

pub(super) async fn trust_peer(
    cx: &AdminContext,
    request: v1::TrustPeerRequest,
) -> Result<v1::TrustPeerReply, Status> {
    let peer = peer_id(request.peer_id)?;
    let owner = request.owner;
    if !owner.is_empty() {
        check_owner(&owner)?;
    }
    let body = command::Body::TrustPeer(v1::TrustPeer {
        peer_id: peer.get(),
        owner: owner.clone(),
        entrusted: None,
    });
    propose(cx, cx.log.new_request(), body, Asked::PeerState, None).await?;
    tracing::warn!(%peer, owner, "an operator trusts a peer");
    Ok(v1::TrustPeerReply {})
}

/// Whether an owner may be called so from now on. `--private-forums` takes a name apart at commas and leaves out blanks around it,
/// so it could not name an owner who has them. Those who do have them keep their names.
pub(super) fn check_owner(name: &str) -> Result<(), Status> {
    if join_codes::is_owner(name) && !name.contains(',') && name.trim() == name {
        return Ok(());
    }
    Err(Status::invalid_argument(format!(
        "an owner's name has 1 to {OWNER_CHARS_MAX} printable characters, no comma, and no blank before or after it: \
         --private-forums names owners with commas between them"
    )))
}

struct Wanted {
    forum: ForumId,
    target: PeerId,
    replaces: Option<PeerId>,
    cause: v1::InvitationCause,
}

async fn invite(cx: &AdminContext, id: RequestId, wanted: Wanted) -> Result<v1::MoveForumReply, Status> {
    let Wanted { forum, target, replaces, cause } = wanted;
    let source = source(cx, forum, replaces)?;
    if cx.log.read(|state| {
        state.peer(target).and(state.forum(forum)).is_some_and(|forum| !state.may_hold(target, forum))
    }) {
        if cx.log.read(|state| state.forum(forum).is_some_and(|forum| !state.is_confined(forum))) {
            return Err(Status::failed_precondition(format!(
                "{target} may hold {forum} once its older private messages are encrypted; `hubctl status` shows the progress"
            )));
        }
        return Err(Status::failed_precondition(format!(
            "{forum} is confined, and {target} may not hold it: choose an anchor, or run `hubctl confine allow {target}`"
        )));
    }
    check_connected(cx, forum, target)?;
    preflight::check_move(cx, Move { forum, from: replaces, to: target })?;
    let invite = v1::InvitePeer {
        forum_id: forum.get(),
        target: target.get(),
        source: source.get(),
        replaces: replaces.map_or(0, PeerId::get),
        cause: cause.into(),
    };
    let v1::PeerInvited { invitation_id } = propose(cx, id, invite, Asked::Invite, Some(forum)).await?;
    tracing::info!(%forum, to = %target, ?replaces, invitation_id, "an operator moves a forum");
    // `keep_one_more` reads the invitation from the state of this hub. The move stands even if that is slow to catch up.
    let _ = fresh(cx).await;
    Ok(v1::MoveForumReply { invitation_id })
}

/// An added replica is there to stay: without this, balance would take it for one too many.
async fn keep_one_more(cx: &AdminContext, forum: ForumId) -> Result<(), Status> {
    let held = cx.log.read(|state| {
        let forum = state.forum(forum)?;
        let adds = |id| state.invitation(id).is_some_and(|invitation| invitation.replaces.is_none());
        let joining = forum.joining().filter(|joining| adds(joining.invitation)).count();
        let wanted = forum
            .replicas_wanted
            .map_or_else(|| cx.fleet.policy.replicas_in(state), |wanted| wanted as usize);
        u32::try_from(forum.serving().count() + joining).ok().filter(|held| *held as usize > wanted)
    });
    let Some(replicas) = held else { return Ok(()) };
    let body = command::Body::SetForumReplicas(v1::SetForumReplicas { forum_id: forum.get(), replicas });
    propose(cx, cx.log.new_request(), body, Asked::Replicas, Some(forum)).await.map(drop)
}

/// A peer that is away could not answer; one that is on its way already was invited when this was asked before.
fn check_connected(cx: &AdminContext, forum: ForumId, target: PeerId) -> Result<(), Status> {
    let is_new = cx.log.read(|state| {
        state.peer(target).is_some_and(|peer| peer.state == PeerState::Active)
            && state.forum(forum).is_some_and(|forum| forum.replica(target).is_none_or(Replica::is_outdated))
    });
    if is_new && cx.mesh.presence.find(target).is_none() {
        return Err(Status::failed_precondition(format!(
            "{target} is not connected to any hub, so it cannot answer an invitation: start it, `hubctl peers` shows \
             when it is there"
        )));
    }
    Ok(())
}

/// Who gives its copy: the one that leaves if it is there, else the least busy replica that is, rather not the primary.
fn source(cx: &AdminContext, forum: ForumId, leaves: Option<PeerId>) -> Result<PeerId, Status> {
    let (primary, serving) = known(cx, forum)?;
    let mut there = cx.mesh.presence.find_all(serving);
    there.sort_by_key(|(peer, at)| (Some(*peer) != leaves, *peer == primary, at.load()));
    there.first().map(|(peer, _)| *peer).ok_or_else(|| {
        Status::failed_precondition(format!(
            "no replica of {forum} is connected, so nobody can give a copy: start one of their peers, `hubctl forum \
             show {forum}` names them"
        ))
    })
}

/// A forum's primary and the serving replicas whose peers are not removed.
pub(super) fn known(cx: &AdminContext, forum: ForumId) -> Result<(PeerId, Vec<PeerId>), Status> {
    let found = cx.log.read(|state| {
        let forum = state.forum(forum)?;
        Some((forum.primary, forum.serving().filter(|peer| !state.is_removed(*peer)).collect()))
    });
    found.ok_or_else(|| {
        let code = v1::RejectionCode::UnknownForum.into();
        refusal(Asked::Invite, &v1::Rejection { code, held: forum.get().into(), current: 0 }, None)
    })
}

/// Proposes and waits; a committed no becomes a status with words.
pub(super) async fn propose<C: Change>(
    cx: &AdminContext,
    id: RequestId,
    change: C,
    asked: Asked,
    forum: Option<ForumId>,
) -> Result<C::Outcome, Status> {
    wait_until_founded(cx).await;
    cx.log.propose_as(id, change, TRIED_FOR).await.map_err(|error| not_made(cx, &error, asked, forum))
}

/// A new group takes a few round trips to reach its feature level, and refuses most changes until then.
pub(super) async fn wait_until_founded(cx: &AdminContext) {
    let until = Instant::now() + FRESH_WITHIN;
    let is_starting = || cx.log.read(|state| !state.is_founded() && state.level() < cx.config.known_level);
    while is_starting() && !runs_older_hub(cx, cx.config.known_level.into()) && Instant::now() < until {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// Whether a hub is known to lack this feature level.
fn runs_older_hub(cx: &AdminContext, level: u64) -> bool {
    let group = &cx.mesh.group;
    let others = group.others().into_iter().map(|node| group.others.get(node.node_id).level);
    others.chain([cx.config.known_level]).any(|known| known != 0 && u64::from(known) < level)
}

/// Why the group is below a feature level that no hub is known to lack. An upgrade would not help.
fn level_not_reached(cx: &AdminContext, level: u64) -> Status {
    let away = cx
        .mesh
        .group
        .others()
        .into_iter()
        .map(|node| node.node_id)
        .filter(|hub| !cx.mesh.group.reaches(*hub));
    let away: Vec<String> = away.map(|hub| format!("h{hub}")).collect();
    Status::failed_precondition(match away.is_empty() {
        true => format!(
            "the group has not reached feature level {level} yet, which all its hubs know: ask again, or see `hubctl status`"
        ),
        false => format!(
            "this needs feature level {level}, which the group uses once it has heard from all its hubs: start {}, or mend the link",
            away.join(", ")
        ),
    })
}

/// Why a change was not made, in words.
pub(super) fn not_made(
    cx: &AdminContext,
    error: &ProposeError,
    asked: Asked,
    forum: Option<ForumId>,
) -> Status {
    match error {
        ProposeError::Rejected(no)
            if no.code() == v1::RejectionCode::Level && !runs_older_hub(cx, no.held) =>
        {
            level_not_reached(cx, no.held)
        }
        ProposeError::Rejected(no) => {
            let forum: Option<Forum> = forum.and_then(|id| cx.log.read(|state| state.forum(id).cloned()));
            refusal(asked, no, forum.as_ref())
        }
        ProposeError::NoLeader | ProposeError::Closed => Status::unavailable(
            "no hub leads at the moment, so nothing was changed: ask again, or see `hubctl status`",
        ),
        ProposeError::Indeterminate => Status::unavailable(unclear(asked)),
    }
}

/// What to do when nobody knows whether it was done.
fn unclear(asked: Asked) -> &'static str {
    match asked {
        Asked::JoinCode => {
            "no answer yet: it may still be done, as `hubctl invite list` then shows. A new code that nobody was told lets nobody in"
        }
        Asked::Account => "no answer yet: it may still be done. Ask again, which does no harm if it was",
        Asked::Devices => "no answer yet: it may still be done, as `hubctl device list` then shows",
        Asked::Publish => "no answer yet: it may still be done, as `hubctl static list` then shows",
        Asked::Bounds => "no answer yet: it may still be done, as `hubctl bounds show` then shows",
        Asked::Invite | Asked::Replicas | Asked::PeerState | Asked::Audit | Asked::Close => {
            "no answer yet: it may still be done. See `hubctl invitations` or `hubctl peers` before asking again"
        }
    }
}

/// Has this hub see everything that was acknowledged before.
pub(super) async fn fresh(cx: &AdminContext) -> Result<(), Status> {
    agreement::fresh(&cx.log).await
}

/// The context for a read that shows every change acknowledged before it, through whichever hub.
///
/// A hub that knows it has no majority does not wait, because operators need its own state most during an outage.
pub(super) async fn caught_up(cx: &AdminContext) -> &AdminContext {
    if cx.log.freshness().has_quorum() {
        let _ = fresh(cx).await;
    }
    cx
}

/// Waits until this hub has applied a change that it has proposed: a forecast from before would report no problem.
async fn applied(cx: &AdminContext) -> Result<(), Status> {
    fresh(cx).await.map_err(|_| {
        Status::unavailable(
            "the change is stored, but this hub is too far behind to check its effect: ask again",
        )
    })
}

pub(super) fn forum_id(raw: u32) -> Result<ForumId, Status> {
    ForumId::new(raw).ok_or_else(|| Status::invalid_argument("which forum? Its id is a number from 1 on"))
}

fn peer_id(raw: u32) -> Result<PeerId, Status> {
    PeerId::new(raw).ok_or_else(|| Status::invalid_argument("which peer? Its id is a number from 1 on"))
}

/// The caller's id for this request, or a new one.
fn request_id(cx: &AdminContext, given: &[u8]) -> Result<RequestId, Status> {
    match RequestId::from_bytes(given) {
        Some(id) => Ok(id),
        None if given.is_empty() => Ok(cx.log.new_request()),
        None => Err(Status::invalid_argument("a request id is 16 bytes, or none")),
    }
}

/// Waits until a new group has its first settings, and then catches up with the log.
pub(super) async fn fresh_once_founded(cx: &AdminContext) -> Result<(), Status> {
    wait_until_founded(cx).await;
    fresh(cx).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unclear_answer_about_an_account_points_to_nothing_that_does_not_show_it() {
        assert!(unclear(Asked::Invite).contains("hubctl invitations"));
        let account = unclear(Asked::Account);
        assert!(account.contains("Ask again") && !account.contains("hubctl"), "{account}");
    }

    #[test]
    fn an_owner_gets_no_name_that_private_forums_would_take_apart() {
        for name in ["ann", "bob the elder", "Zoë & co."] {
            assert!(check_owner(name).is_ok(), "{name:?}");
        }
        for name in ["ann, bob", ",", " ann", "ann ", "", "a\nb", &"x".repeat(OWNER_CHARS_MAX + 1)] {
            assert!(check_owner(name).is_err(), "{name:?}");
        }
    }
}
