//! Gives a true date to the messages that were written while the hubs' clocks were ahead.
//!
//! Forums are ordered by date, so such messages would stay below every new one. They get the time at which the log was set back. That
//! keeps their order, and is late enough that none of them expires early.

use std::ops::RangeInclusive;

use loop_atomjump::{import::redated, restored};
use loop_hub_consensus::log::{PROPOSE_WITHIN, ProposeError};
use loop_hub_gateway::CallError;
use loop_proto::{
    ids::ForumId,
    v1::{self, command::Body},
};
use loop_raft_store::machine::{Forum, HubState};
use tokio::task::yield_now;

use super::sweep::PORTION;
use crate::{access::Grant, calls::Calls};

/// What a leader remembers between two passes.
#[derive(Default)]
pub(crate) struct Redating {
    /// The log had been set back by so much when a pass last found no message to correct.
    done_ms: u64,
}

#[derive(Debug, thiserror::Error)]
enum RedateError {
    #[error(transparent)]
    Read(#[from] CallError),
    #[error(transparent)]
    NotAgreed(#[from] ProposeError),
}

impl Redating {
    /// Goes through all forums, unless that was done since the log was last set back.
    pub async fn pass(&mut self, calls: &Calls) {
        let set_back_ms = calls.log.read(|state| state.clock().set_back_ms());
        if set_back_ms == self.done_ms {
            return;
        }
        let mut is_done = calls.log.read(|state| !has_misdated_task(state));
        let mut after = 0;
        loop {
            let portion: Vec<_> = calls.log.read(|state| {
                let look = |forum: &Forum| (forum.id, misdated_ids(state, forum));
                state.forums_after(after).take(PORTION).map(look).collect()
            });
            let Some((last, ..)) = portion.last() else { break };
            after = last.get();
            for (forum, ids) in portion {
                is_done &= ids.is_none();
                if let Some(ids) = ids
                    && let Err(error) = redate(calls, forum, ids).await
                {
                    tracing::info!(%forum, %error, "messages keep a date in the future for now");
                }
            }
            yield_now().await;
        }
        if is_done {
            self.done_ms = set_back_ms;
        }
    }
}

/// Returns whether a message still waits for a peer, which will give it the wrong date of its task.
fn has_misdated_task(state: &HubState) -> bool {
    state.open_tasks().any(|record| {
        let message = record.task().and_then(|task| task.open_message.or(task.message_id));
        message.is_some_and(|id| state.corrected_date(id.get(), record.at.seconds()).is_some())
    })
}

/// Returns the lowest and the highest id of the messages that need another date.
fn misdated_ids(state: &HubState, forum: &Forum) -> Option<RangeInclusive<u32>> {
    let known = state.known_messages(forum.id)?;
    let through_s = state.dates_stand_through();
    let ids: Vec<u32> = known
        .messages()
        .rev()
        .take_while(|message| u64::from(message.at_s) > through_s)
        .filter(|message| state.corrected_date(message.id, message.at_s.into()).is_some())
        .map(|message| message.id)
        .collect();
    Some(*ids.iter().min()?..=*ids.iter().max()?)
}

async fn redate(calls: &Calls, forum: ForumId, ids: RangeInclusive<u32>) -> Result<(), RedateError> {
    let mut walk = calls.walk(Grant::of_hub(forum), ids.start() - 1);
    while let Some(rows) = walk.next().await? {
        // An unfinished message gets a new date when it is finished.
        for row in rows.into_iter().filter(|row| row.status() == v1::MessageStatus::Final) {
            if row.id > *ids.end() {
                return Ok(());
            }
            let revision = calls.log.read(|state| {
                let shouted_at_s = state.corrected_date(row.id, row.shouted_at_s)?;
                let known = state.known_messages(forum)?;
                let fingerprint = known.fingerprint(&row).hash;
                let row = redated(row.into_inner(), shouted_at_s);
                Some(v1::ReviseMessage { message: Some(restored(row)), fingerprint, ..Default::default() })
            });
            if let Some(revision) = revision {
                calls.log.propose(Body::ReviseMessage(Box::new(revision)), PROPOSE_WITHIN).await?;
            }
        }
    }
    Ok(())
}
