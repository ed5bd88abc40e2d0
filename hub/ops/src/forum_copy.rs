//! Gets a forum's copy from a peer, for a backup or for the archive.

use std::sync::Arc;

use futures::{StreamExt, stream};
use loop_atomjump::Rule;
use loop_hub_consensus::log::AgreedLog;
use loop_hub_fleet::{
    breaches::Case,
    mesh::Mesh,
    transfer::{CopyStream, Transfer},
};
use loop_proto::ids::{ForumId, PeerId};
use tonic::Status;

use crate::{
    agreement::fresh,
    copy_verifier::{Expected, Flaw},
    private_rows::{Moment, PrivateRows},
};

/// A copy that a peer has begun to send.
pub(super) struct OpenCopy {
    pub expected: Expected,
    pub chunks: CopyStream,
    pub accuser: Accuser,
}

impl OpenCopy {
    pub async fn of(
        log: &AgreedLog,
        mesh: &Mesh,
        transfer: &Transfer,
        forum: ForumId,
        without_majority: bool,
    ) -> Result<Self, Status> {
        Self::of_peer(log, mesh, transfer, forum, None, without_majority).await
    }

    /// Gets the copy of this `source`, or else of the best one.
    pub async fn of_peer(
        log: &AgreedLog,
        mesh: &Mesh,
        transfer: &Transfer,
        forum: ForumId,
        source: Option<PeerId>,
        without_majority: bool,
    ) -> Result<Self, Status> {
        let before = log.read(|state| state.known_messages(forum));
        let requested = log.read(|state| Some(Moment::of(state, state.forum(forum)?)));
        let (peer, mut chunks) = match source {
            Some(peer) => (peer, transfer.keep_from(peer, Some(forum)).await?),
            None => transfer.keep_with_source(forum).await?,
        };
        let first = chunks.next().await.transpose()?.unwrap_or_default();
        let header = first.header.clone().ok_or_else(|| Status::unavailable("the copy has no header"))?;
        if !without_majority {
            fresh(log).await?;
        }
        let expected = log.read(|state| {
            // Without a majority, a peer may be ahead of this hub.
            let is_comparable = !without_majority || header.cursor <= state.newest();
            let known = before.zip(state.known_messages(forum)).filter(|_| is_comparable);
            let forum = state.forum(forum)?;
            let check = |before| Arc::new(PrivateRows::since(before, state, forum, !state.is_trusted(peer)));
            Some(Expected {
                peer,
                header,
                key: forum.key,
                private_rows: requested.filter(|_| is_comparable).map(check),
                known,
                message_key: state.message_key().cloned(),
            })
        });
        let expected = expected.ok_or_else(|| Status::not_found(format!("{forum} has been closed")))?;
        let is_certain = expected.private_rows.as_ref().is_none_or(|check| check.is_certain);
        Ok(Self {
            expected,
            chunks: stream::iter([Ok(first)]).chain(chunks).boxed(),
            accuser: Accuser { log: log.clone(), mesh: mesh.clone(), forum, peer, is_certain },
        })
    }
}

/// Notes that a copy is damaged, so that the next one comes from another peer.
pub(super) struct Accuser {
    log: AgreedLog,
    mesh: Mesh,
    forum: ForumId,
    peer: PeerId,
    /// Whether the hub knows every change that was made while it waited for the copy.
    is_certain: bool,
}

impl Accuser {
    pub fn accuse(&self, why: &Flaw) -> Status {
        let Self { ref log, ref mesh, forum, peer, is_certain } = *self;
        if matches!(why, Flaw::FalseTexts) && !is_certain {
            return Status::data_loss(format!(
                "{forum} has changed while it was copied, and the copy cannot be confirmed"
            ));
        }
        let details = format!("the copy of {forum} on {peer} is damaged: {why}");
        tracing::warn!("{details}");
        let status = Status::data_loss(&details);
        // A gap is not the fault of the peers that have it.
        if log.read(|state| state.forum(forum).is_none_or(|forum| forum.gap.is_none())) {
            let case = Case { forum: forum.get(), details, is_proven: false, ..Case::of(peer, Rule::Rows) };
            mesh.evidence.note(log.now(), case);
        }
        status
    }
}
