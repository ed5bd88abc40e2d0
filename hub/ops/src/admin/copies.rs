//! Copies of forums for operators to keep.

use futures::{StreamExt, stream};
use loop_atomjump::Rule;
use loop_hub_fleet::{breaches::Case, transfer::CopyStream};
use loop_proto::{import_file::VERIFIED_HEADER, v1};
use tonic::{Response, Status, metadata::MetadataValue};

use super::{
    changes::{forum_id, fresh, known},
    context::AdminContext,
    copy_verifier::Expected,
};

/// A forum's copy, with everything in it that was acknowledged before. Where most hubs are lost, nobody knows whether this one has
/// applied all of that.
pub(super) async fn copy(
    cx: &AdminContext,
    request: v1::CopyForumRequest,
) -> Result<Response<CopyStream>, Status> {
    let forum = forum_id(request.forum_id)?;
    if !request.without_majority {
        fresh(cx).await.map_err(|status| {
            Status::unavailable(format!(
                "{}; if most hubs are lost for good, `hubctl backup --without-majority` takes what this one has",
                status.message()
            ))
        })?;
    }
    known(cx, forum)?;
    let before = cx.log.read(|state| state.known_messages(forum));
    let (peer, mut chunks) = cx.transfer.keep_with_source(forum).await?;
    let first = chunks.next().await.transpose()?.unwrap_or_default();
    let header = first.header.clone().ok_or_else(|| Status::unavailable("the copy has no header"))?;
    if !request.without_majority {
        fresh(cx).await?;
    }
    let expected = cx.log.read(|state| {
        // Without a majority, a peer may be ahead of this hub.
        let is_comparable = !request.without_majority || header.cursor <= state.newest();
        let known = before.zip(state.known_messages(forum)).filter(|_| is_comparable);
        Some(Expected { header, key: state.forum(forum)?.key, known })
    });
    let expected = expected.ok_or_else(|| Status::not_found(format!("{forum} has been closed")))?;
    let is_verified = expected.known.as_ref().is_some_and(|(_, now)| now.is_complete());
    let (log, evidence) = (cx.log.clone(), cx.mesh.evidence.clone());
    let refuse = move |why: String| {
        let details = format!("the copy of {forum} on {peer} is damaged: {why}");
        tracing::warn!("{details}");
        let status = Status::data_loss(&details);
        // A gap is not the fault of the peers that have it.
        if log.read(|state| state.forum(forum).is_some_and(|forum| forum.gap.is_some())) {
            return status;
        }
        evidence.note(
            log.now(),
            Case { forum: forum.get(), details, is_proven: false, ..Case::of(peer, Rule::Rows) },
        );
        status
    };
    let mut response = Response::new(expected.guard(stream::iter([Ok(first)]).chain(chunks).boxed(), refuse));
    if is_verified {
        response.metadata_mut().insert(VERIFIED_HEADER, MetadataValue::from_static("true"));
    }
    tracing::info!(%forum, "an operator is given a forum's copy");
    Ok(response)
}
