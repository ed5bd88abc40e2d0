//! Copies of forums for backups.

use loop_hub_fleet::transfer::CopyStream;
use loop_proto::{import_file::VERIFIED_HEADER, v1};
use tonic::{Response, Status, metadata::MetadataValue};

use super::{
    changes::{forum_id, fresh, known},
    context::AdminContext,
};
use crate::forum_copy::OpenCopy;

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
    let OpenCopy { expected, chunks, accuser } =
        OpenCopy::of(&cx.log, &cx.mesh, &cx.transfer, forum, request.without_majority).await?;
    let is_verified = expected.known.as_ref().is_some_and(|(_, now)| now.is_complete());
    let mut response = Response::new(expected.guard(chunks, move |why| accuser.accuse(&why)));
    if is_verified {
        response.metadata_mut().insert(VERIFIED_HEADER, MetadataValue::from_static("true"));
    }
    tracing::info!(%forum, "an operator is given a forum's copy");
    Ok(response)
}
