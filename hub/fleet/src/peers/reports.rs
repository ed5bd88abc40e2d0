//! What a peer says about copies and about itself: its answer to an invitation, a copy installed, a digest, another secret.
//!
//! Checked here, then proposed or passed on. What the log makes of it comes back to the peer with the log.

use std::sync::Arc;

use loop_hub_consensus::log::ProposeError;
use loop_net::signed;
use loop_proto::{
    content::HASH_BYTES,
    ids::{ForumId, TaskId},
    v1::{self, command, link_reply},
};
use loop_raft_store::machine::HubState;
use tokio::time::Instant;

use super::{
    answers::{self, NotTaken},
    context::PeersContext,
};
use crate::mesh::{audits::is_overtaken, connection::PeerConnection};

type Taken = Result<(), &'static str>;

/// The invited peer's word.
pub(super) async fn answered(
    cx: &PeersContext,
    connection: &Arc<PeerConnection>,
    reply: v1::InvitationReply,
) -> Result<(), NotTaken> {
    if !is_invited(cx, connection, reply.forum_id, reply.invitation_id).await? {
        return Ok(());
    }
    if !reply.accepted {
        let (peer, forum) = (connection.peer, reply.forum_id);
        tracing::info!(%peer, forum, reason = ?reply.reason(), "a peer has rejected an invitation");
    }
    let answer = command::Body::AnswerInvitation(v1::AnswerInvitation {
        forum_id: reply.forum_id,
        invitation_id: reply.invitation_id,
        peer_id: connection.peer.get(),
        accepted: reply.accepted,
        reason: if reply.accepted { 0 } else { reply.reason().into() },
    });
    propose(cx, connection, answer, "the answer to an invitation").await;
    Ok(())
}

/// The checkpoint is installed.
pub(super) async fn seeded(
    cx: &PeersContext,
    connection: &Arc<PeerConnection>,
    seeded: v1::Seeded,
) -> Result<(), NotTaken> {
    if !is_invited(cx, connection, seeded.forum_id, seeded.invitation_id).await? {
        return Ok(());
    }
    let seed = command::Body::SeedReplica(v1::SeedReplica {
        forum_id: seeded.forum_id,
        invitation_id: seeded.invitation_id,
        peer_id: connection.peer.get(),
        cursor: seeded.cursor,
    });
    propose(cx, connection, seed, "an installed copy").await;
    Ok(())
}

/// A digest, for whoever asked for it on whichever hub.
pub(super) fn audited(cx: &PeersContext, connection: &PeerConnection, mut report: v1::AuditReport) -> Taken {
    check_ids(report.forum_id, report.record_id)?;
    if report.digest.len() != HASH_BYTES {
        return Err("a digest that is none");
    }
    // A signature takes time, and all hubs are told of each digest.
    if !cx.allowance.reports(connection.peer) {
        return Ok(());
    }
    report.signed = connection.with_key(report.signed.take());
    if report.signed.as_ref().is_some_and(|by| !signed::is_signed(&signed::digest(&report), by)) {
        return Err("a digest that its peer has not signed");
    }
    let peer = connection.peer;
    let holds = |forum| cx.log.read(|state| state.forum(forum).is_some_and(|f| f.replica(peer).is_some()));
    let is_exact = !cx.log.read(|state| is_overtaken(state, report.record_id));
    // Its forum may just have been given to another peer.
    if is_exact && ForumId::new(report.forum_id).is_some_and(holds) {
        cx.mesh.audits.keep(peer, &report, Instant::now());
        cx.mesh.audits.heard(peer, &report);
        cx.mesh
            .links
            .tell(link_reply::Kind::Audit(v1::LinkAudit { peer_id: peer.get(), report: Some(report) }));
    }
    Ok(())
}

/// What the peer makes of the secret that it was told of, if it was.
pub(super) async fn renewed(cx: &PeersContext, connection: &PeerConnection, renewal: v1::Renewal) -> Taken {
    let v1::Renewal { told, next } = renewal;
    if ![&told, &next].iter().all(|hash| [0, HASH_BYTES].contains(&hash.len())) {
        return Err("a secret's hash that is none");
    }
    if connection.may_renew() {
        let renew = v1::RenewPeer { peer_id: connection.peer.get(), told, next };
        // What is not taken is asked for again.
        cx.log.submit(command::Body::RenewPeer(renew), |_| {}).await;
    }
    Ok(())
}

/// Whether the peer is on its way to a forum by this invitation, and has not said too much of such. What is said of one that is over, or
/// that there never was, is not proposed: it would change nothing, and a peer could fill the log with it.
async fn is_invited(
    cx: &PeersContext,
    connection: &PeerConnection,
    forum: u32,
    invitation: u64,
) -> Result<bool, NotTaken> {
    check_ids(forum, invitation)?;
    answers::is_in_the_log(cx, invitation).await?;
    let joins = |state: &HubState| {
        let forum = state.forum(ForumId::new(forum)?)?;
        Some(forum.replica(connection.peer)?.joining()?.invitation.get() == invitation)
    };
    Ok(cx.log.read(joins) == Some(true) && cx.allowance.reports(connection.peer))
}

fn check_ids(forum: u32, record: u64) -> Taken {
    ForumId::new(forum).ok_or("no forum")?;
    TaskId::new(record).ok_or("no record")?;
    Ok(())
}

async fn propose(
    cx: &PeersContext,
    connection: &Arc<PeerConnection>,
    body: command::Body,
    what: &'static str,
) {
    let connection = connection.clone();
    let on_outcome = move |outcome| match outcome {
        Err(ProposeError::Rejected(rejection)) => {
            // The invitation was closed meanwhile, or this was said before: the log tells the peer.
            tracing::debug!(peer = %connection.peer, code = ?rejection.code(), what, "refused");
        }
        Ok(_) => {}
        // A peer says it again on a new connection.
        Err(_) => drop(connection.gone.send_replace(true)),
    };
    cx.log.submit(body, on_outcome).await;
}
