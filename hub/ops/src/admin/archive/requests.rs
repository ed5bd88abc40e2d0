//! What operators ask about the archive.

use std::sync::atomic::Ordering;

use loop_archive::{RecoveryKey, Store, mark_of};
use loop_proto::{
    content::ContentHash,
    ids::PeerId,
    v1::{self, archive_call::Kind, archive_request::Action, archive_step::Step},
};
use tokio::task::spawn_blocking;
use tonic::{Request, Status};

use crate::{
    admin::{
        changes::{fresh, propose},
        context::AdminContext,
        pass_on::{Leader, to_leader},
        refusal::Asked,
        rotation,
    },
    archive::{ArchiveContext, Link, chosen, new_copy},
};

pub(in crate::admin) async fn manage(
    cx: &AdminContext,
    call: &Request<v1::ArchiveRequest>,
) -> Result<v1::ArchiveReply, Status> {
    let (request, mut reply) = (call.get_ref().clone(), v1::ArchiveReply::default());
    let change = async |step| propose(cx, cx.log.new_request(), step, Asked::JoinCode, None).await;
    match request.action {
        Some(Action::Read(read)) => {
            let peer =
                PeerId::new(read.peer_id).ok_or_else(|| Status::invalid_argument("no peer is named"))?;
            let data = Link::new(&cx.archive(), peer).fetch(ContentHash::from_bytes(&read.piece)).await;
            return Ok(v1::ArchiveReply { data: data.map_err(unavailable)?, ..reply });
        }
        _ if !cx.raft.is_leader() => {
            let ask = |mut leader: Leader, request| async move { leader.manage_archive(request).await };
            return to_leader(cx, call, request, ask).await;
        }
        Some(Action::Enable(true)) => {
            let key = recovery_key(cx)?;
            change(Step::KeyId(key.id())).await?;
            tracing::info!("an operator has switched the archive on");
            rotation::note_recovery_key_shown(cx);
            reply.recovery_key = key.expose();
        }
        Some(Action::Enable(false)) => change(Step::KeyId(String::new())).await?,
        Some(Action::OnlyCode(number)) => change(Step::OnlyCode(number)).await?,
        Some(Action::Mark(_)) => {
            let (state, index) = cx.log.state().copy();
            cx.health.archive.awaited_index.fetch_max(index, Ordering::Relaxed);
            reply.mark = Some(spawn_blocking(move || mark_of(&state, index)).await.map_err(unavailable)?);
        }
        Some(Action::Discard(_)) => {
            for peer in cx.health.peers_with_forgotten_data() {
                Link::new(&cx.archive(), peer).call(Kind::Discard(true)).await.map_err(unavailable)?;
                reply.discarded.push(peer.get());
            }
        }
        None => {}
    }

    fresh(cx).await?;
    let copies = copies(&cx.archive());
    Ok(v1::ArchiveReply {
        key_id: cx.log.read(|state| state.archive().key_id.clone()),

        written_index: cx.log.state().position().written_index,
        cost_of_loss: cx.health.loss_with(copies.clone()).cost_with_advice(),
        copies,
        ..reply
    })
}

fn unavailable(error: impl ToString) -> Status {
    Status::unavailable(error.to_string())
}

/// Includes the peers that the next tick will choose, so that `archive wait` waits for one that has just connected.
fn copies(cx: &ArchiveContext) -> Vec<v1::ArchiveCopy> {
    let (mut copies, mut chosen) = (cx.health.archive_copies(), chosen(cx));
    copies.retain(|copy| {
        PeerId::new(copy.peer_id).is_some_and(|peer| !cx.log.read(|state| state.is_removed(peer)))
    });
    for copy in &mut copies {
        let Some(peer) = PeerId::new(copy.peer_id) else { continue };
        if chosen.remove(&peer)
            && matches!(copy.condition(), v1::ArchiveCondition::Spare | v1::ArchiveCondition::Away)
        {
            copy.set_condition(v1::ArchiveCondition::Behind);
        } else if cx.mesh.presence.find(peer).is_none() {
            copy.set_condition(v1::ArchiveCondition::Away);
        }
    }
    copies.extend(chosen.into_iter().map(|peer| new_copy(cx, peer)));
    copies
}

pub(in crate::admin) fn recovery_key(cx: &AdminContext) -> Result<RecoveryKey, Status> {
    // Whoever has a copy can try secrets without limit.
    let secret = cx.config.group_secret.as_ref().filter(|secret| secret.looks_generated());
    secret.map(RecoveryKey::of_group).ok_or_else(|| {
        Status::failed_precondition(
            "the recovery key follows from --group-secret, and this group has none that a volunteer could not guess: give all hubs one \
             from `openssl rand -hex 32`, with the present one as --group-secret-old",
        )
    })
}
