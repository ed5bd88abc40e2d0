//! The steps by which erasures, bulk deletions and retention change a forum's rows. Each can be repeated.

use std::time::Duration;

use futures::future::try_join_all;
use loop_atomjump::restored;
use loop_hub_consensus::log::{PROPOSE_WITHIN, ProposeError, Stale};
use loop_hub_gateway::{CallError, SiteError};
use loop_proto::{
    ids::{ForumId, ForumKey},
    v1::{self, command::Body},
};
use loop_raft_store::machine::{HubState, sites::Entry};
use tokio::time::{Instant, timeout_at};

use crate::{
    access::Grant,
    calls::{Calls, not_changed},
    windows::CheckedRow,
};

/// So long a request waits for its deletion; the leader does the rest.
const WAIT: Duration = Duration::from_secs(4);
const REMOVALS_AT_ONCE: usize = 100;
const CONFIRMATIONS_AT_ONCE: usize = 16;
/// How often a reply or a reaction is read again because somebody else has changed its message first.
const REVISION_TRIES: usize = 5;

/// Why a deletion is not finished.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DeletionError {
    #[error("the hubs have not agreed on a step: {0}")]
    Propose(#[from] ProposeError),
    #[error("messages cannot be read: {0}")]
    Read(#[from] CallError),
    #[error("{0} has a gap, or messages that wait for a peer")]
    Incomplete(ForumId),
    #[error("message {1} of {0} keeps changing or cannot be verified, and may have something that is to go")]
    Unverified(ForumId, u32),
}

impl From<Stale> for DeletionError {
    fn from(stale: Stale) -> Self {
        Self::Read(stale.into())
    }
}

impl From<DeletionError> for SiteError {
    fn from(error: DeletionError) -> Self {
        match error {
            DeletionError::Propose(error) => not_changed(&error),
            DeletionError::Read(error) => error.into(),
            DeletionError::Incomplete(_) | DeletionError::Unverified(..) => Self::Conflict(error.to_string()),
        }
    }
}

/// Works on a stored deletion for a while. The reply says whether something is left for the leader, and why.
pub(crate) async fn attempt(
    deadline: Instant,
    job: impl Future<Output = Result<(), DeletionError>>,
) -> v1::SiteReply {
    let pending_reason = match timeout_at(deadline.min(Instant::now() + WAIT), job).await {
        Ok(Ok(())) => return v1::SiteReply::default(),
        Ok(Err(error)) => error.to_string(),
        Err(_) => "it takes longer than a request may".to_owned(),
    };
    v1::SiteReply { pending: true, pending_reason, ..Default::default() }
}

/// Stores a job in the replicated state, or replaces the one with its key.
pub(super) async fn store_job(calls: &Calls, job: &Entry) -> Result<(), ProposeError> {
    let scope = job.key.scope.to_bytes();
    let change = v1::ChangeSites { scope, store: vec![job.to_wire()], ..Default::default() };
    calls.log.propose(Body::ChangeSites(change), PROPOSE_WITHIN).await
}

/// Withdraws the waiting posts that did not fit into the command which stored a job. Storing the job again withdraws the next ones.
pub(crate) async fn withdraw_posts(calls: &Calls, job: &Entry) -> Result<(), DeletionError> {
    let count = |state: &HubState| {
        let is_stored = state.sites().get(&job.key).is_some_and(|stored| stored.value == job.value);
        if is_stored { state.waiting_posts(job).count() } else { 0 }
    };
    let mut before = usize::MAX;
    loop {
        let left = calls.log.read(count);
        // A full log withdraws nothing. The open tasks then keep the job unfinished.
        if left == 0 || left >= before {
            return Ok(());
        }
        before = left;

        store_job(calls, job).await?;
        catch_up(calls).await?;
    }
}

pub(crate) async fn unsubscribe(calls: &Calls, forum: ForumId, user_id: u32) -> Result<(), ProposeError> {
    let end = v1::Subscribe { forum_id: forum.get(), user_id, active: false, ..Default::default() };
    calls.log.propose(Body::Subscribe(end), PROPOSE_WITHIN).await
}

/// Unsubscribes a user from those forums that `is_meant` picks, also while their peers are away.
pub(crate) async fn end_subscriptions(
    calls: &Calls,
    user: u32,
    is_meant: impl Fn(&HubState, ForumKey) -> bool,
) -> Result<(), DeletionError> {
    let forums: Vec<ForumId> = calls.log.read(|state| {
        let all = state.authors().forums_of(user).into_iter().filter_map(|(forum, _)| state.forum(forum));
        all.filter(|forum| is_meant(state, forum.key)).map(|forum| forum.id).collect()
    });
    for forum in forums {
        let may_subscribe = calls.placement.is_deserted(forum)
            || calls.windows.head(forum, calls.log.deadline(PROPOSE_WITHIN)).await?.1.contains(&user);
        if may_subscribe {
            unsubscribe(calls, forum, user).await?;
        }
    }
    Ok(())
}

pub(crate) async fn catch_up(calls: &Calls) -> Result<(), Stale> {
    calls.log.fresh(calls.log.deadline(PROPOSE_WITHIN)).await
}

/// Deletes rows that were chosen by their author or their date. One volunteer's word is not enough for that.
pub(crate) async fn remove_rows(
    calls: &Calls,
    forum: ForumId,
    rows: Vec<CheckedRow>,
    expired_before_s: u64,
) -> Result<(), DeletionError> {
    let (certain, others): (Vec<_>, Vec<_>) = rows.into_iter().partition(CheckedRow::is_certain);
    remove(calls, forum, certain.iter().map(|row| row.id).collect(), expired_before_s).await?;
    for rows in others.chunks(CONFIRMATIONS_AT_ONCE) {
        let confirmed = try_join_all(rows.iter().map(|row| confirm(calls, forum, row))).await?;
        remove(calls, forum, confirmed, expired_before_s).await?;
    }
    Ok(())
}

/// The id of a row whose author and date an anchor or most copies confirm.
async fn confirm(calls: &Calls, forum: ForumId, row: &CheckedRow) -> Result<u32, DeletionError> {
    let origin =
        |row: &v1::MessageStored| (row.author_id.unwrap_or(0), row.author_address.clone(), row.shouted_at_s);
    let agreed = calls.windows.agreed_message(forum, row.id, calls.log.deadline(PROPOSE_WITHIN)).await?;
    agreed
        .filter(|agreed| origin(agreed) == origin(row))
        .map(|row| row.id)
        .ok_or(DeletionError::Unverified(forum, row.id))
}

/// Deletes messages that the hubs' own state names. `expired_before_s`: as in `RemoveMessages`.
pub(crate) async fn remove(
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

/// Replaces somebody else's message by what `change` makes of it.
pub(crate) async fn revise(
    calls: &Calls,
    forum: ForumId,
    row: v1::MessageStored,
    change: impl Fn(&v1::MessageStored) -> Option<v1::MessageStored>,
) -> Result<(), DeletionError> {
    let change = |row: &v1::MessageStored| {
        change(row).filter(|row| row.active && row.status() == v1::MessageStatus::Final)
    };
    if change(&row).is_none() {
        return Ok(());
    }
    let (id, place, mut read) = (row.id, (row.shouted_at_s, row.id), Some(row));
    for _ in 0..REVISION_TRIES {
        let (known, read_at) = calls.log.read(|state| {
            let newest =
                state.forum(forum).filter(|forum| forum.gap.is_none()).map(|forum| forum.newest_record);
            (state.known_messages(forum).filter(|known| known.reaches(place)), newest)
        });
        let deadline = calls.log.deadline(PROPOSE_WITHIN);
        let (row, read_at) = match (&known, read.take(), read_at) {
            (Some(_), Some(row), _) => (Some(row), 0),
            (Some(_), None, _) => (calls.windows.row(Grant::of_hub(forum), id, deadline).await?, 0),
            (None, _, Some(read_at)) => (calls.windows.agreed_message(forum, id, deadline).await?, read_at),
            (None, _, None) => break,
        };
        let Some((changed, row)) = row.as_ref().and_then(&change).zip(row) else { return Ok(()) };
        let fingerprint = known.map_or(0, |known| known.fingerprint(&row).hash);
        let revision = v1::ReviseMessage {
            message: Some(restored(changed)),
            fingerprint,
            read_at,
            ..Default::default()
        };
        match calls.log.propose(Body::ReviseMessage(Box::new(revision)), PROPOSE_WITHIN).await {
            Err(ProposeError::Rejected(no)) if no.code() == v1::RejectionCode::NotCaughtUp => {
                catch_up(calls).await?
            }
            revised => return Ok(revised?),
        }
    }
    Err(DeletionError::Unverified(forum, id))
}
