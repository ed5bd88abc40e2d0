//! Copies of forums for backups and the archive.

use futures::{StreamExt, stream};
use loop_atomjump::Rule;
use loop_hub_fleet::{breaches::Case, transfer::CopyStream};
use loop_proto::{
    ids::{ForumId, PeerId},
    import_file::VERIFIED_HEADER,
    v1,
};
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
    let OpenCopy { expected, chunks, accuser } = OpenCopy::of(cx, forum, request.without_majority).await?;
    let is_verified = expected.known.as_ref().is_some_and(|(_, now)| now.is_complete());
    let mut response = Response::new(expected.guard(chunks, move |why| accuser.accuse(&why)));
    if is_verified {
        response.metadata_mut().insert(VERIFIED_HEADER, MetadataValue::from_static("true"));
    }
    tracing::info!(%forum, "an operator is given a forum's copy");
    Ok(response)
}

/// A copy that a peer has begun to send.
pub(super) struct OpenCopy {
    pub expected: Expected,
    pub chunks: CopyStream,
    pub accuser: Accuser,
}

impl OpenCopy {
    pub async fn of(cx: &AdminContext, forum: ForumId, without_majority: bool) -> Result<Self, Status> {
        let before = cx.log.read(|state| state.known_messages(forum));
        let (peer, mut chunks) = cx.transfer.keep_with_source(forum).await?;
        let first = chunks.next().await.transpose()?.unwrap_or_default();
        let header = first.header.clone().ok_or_else(|| Status::unavailable("the copy has no header"))?;
        if !without_majority {
            fresh(cx).await?;
        }
        let expected = cx.log.read(|state| {
            // Without a majority, a peer may be ahead of this hub.
            let is_comparable = !without_majority || header.cursor <= state.newest();
            let known = before.zip(state.known_messages(forum)).filter(|_| is_comparable);
            Some(Expected { header, key: state.forum(forum)?.key, known })
        });
        Ok(Self {
            expected: expected.ok_or_else(|| Status::not_found(format!("{forum} has been closed")))?,
            chunks: stream::iter([Ok(first)]).chain(chunks).boxed(),
            accuser: Accuser { cx: cx.clone(), forum, peer },
        })
    }
}

/// Notes that a copy is damaged, so that the next one comes from another peer.
pub(super) struct Accuser {
    cx: AdminContext,
    forum: ForumId,
    peer: PeerId,
}

impl Accuser {
    pub fn accuse(&self, why: &str) -> Status {
        let Self { ref cx, forum, peer } = *self;
        let details = format!("the copy of {forum} on {peer} is damaged: {why}");
        tracing::warn!("{details}");
        let status = Status::data_loss(&details);
        // A gap is not the fault of the peers that have it.
        if cx.log.read(|state| state.forum(forum).is_none_or(|forum| forum.gap.is_none())) {
            let case = Case { forum: forum.get(), details, is_proven: false, ..Case::of(peer, Rule::Rows) };
            cx.mesh.evidence.note(cx.log.now(), case);
        }
        status
    }
}
