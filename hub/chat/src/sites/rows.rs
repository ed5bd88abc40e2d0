//! The steps by which erasures, bulk deletions and retention change a forum's rows. Each can be repeated.

use loop_atomjump::restored;
use loop_hub_consensus::log::{PROPOSE_WITHIN, ProposeError, Stale};
use loop_hub_gateway::CallError;
use loop_proto::{
    ids::ForumId,
    v1::{self, command::Body},
};

use crate::calls::Calls;

const REMOVALS_AT_ONCE: usize = 100;
/// How often a reply or a reaction is read again because somebody else has changed its message first.
const REVISION_TRIES: usize = 5;

/// Why a deletion is not finished.
#[derive(Debug, thiserror::Error)]
pub(super) enum DeletionError {
    #[error("the hubs have not agreed on a step: {0}")]
    Propose(#[from] ProposeError),
    #[error("messages cannot be read: {0}")]
    Read(#[from] CallError),
    #[error("{0} has a gap, or messages that wait for a peer")]
    Incomplete(ForumId),
    #[error("message {1} of {0} keeps changing")]
    Contended(ForumId, u32),
}

impl From<Stale> for DeletionError {
    fn from(stale: Stale) -> Self {
        Self::Read(stale.into())
    }
}

pub(super) async fn catch_up(calls: &Calls) -> Result<(), Stale> {
    calls.log.fresh(calls.log.deadline(PROPOSE_WITHIN)).await
}

/// `expired_before_s`: as in `RemoveMessages`.
pub(super) async fn remove(
    calls: &Calls,
    forum: ForumId,
    ids: Vec<u32>,
    expired_before_s: u64,
) -> Result<(), ProposeError> {
    for ids in ids.chunks(REMOVALS_AT_ONCE) {
        let removal =
            v1::RemoveMessages { forum_id: forum.get(), message_ids: ids.to_vec(), expired_before_s };
        calls.log.propose(Body::RemoveMessages(removal), PROPOSE_WITHIN).await?;
    }
    Ok(())
}

/// Replaces somebody else's message by what `change` makes of it. One that the hubs cannot verify stays as it is, and the log says so.
pub(super) async fn revise(
    calls: &Calls,
    forum: ForumId,
    mut row: v1::MessageStored,
    change: impl Fn(&v1::MessageStored) -> Option<v1::MessageStored>,
) -> Result<(), DeletionError> {
    for _ in 0..REVISION_TRIES {
        let Some(changed) = change(&row).filter(|row| row.active) else { return Ok(()) };
        let read = calls.log.read(|state| Some(state.known_messages(forum)?.fingerprint(&row)));
        if let Some(read) = read {
            let message = Some(restored(changed));
            let revision = v1::ReviseMessage { message, fingerprint: read.hash, ..Default::default() };
            match calls.log.propose(Body::ReviseMessage(Box::new(revision)), PROPOSE_WITHIN).await {
                Err(ProposeError::Rejected(no)) if no.code() == v1::RejectionCode::NotCaughtUp => {
                    catch_up(calls).await?
                }
                revised => return Ok(revised?),
            }
        }
        match calls.windows.find_message(forum, row.id, calls.log.deadline(PROPOSE_WITHIN)).await? {
            Some(again) if again == row => {
                tracing::warn!(%forum, id = row.id, "a message cannot be verified, and keeps a reaction or a name that was to go");
                return Ok(());
            }
            Some(again) => row = again,
            None => return Ok(()),
        }
    }
    Err(DeletionError::Contended(forum, row.id))
}
