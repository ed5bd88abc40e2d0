//! Gives a true date to the messages that were written while the hubs' clocks were ahead.
//!
//! Forums are ordered by date, so such messages would stay below every new one. They get the time at which the log was set back. That
//! keeps their order, and is late enough that none of them expires early.

use loop_atomjump::restored;
use loop_hub_consensus::log::{PROPOSE_WITHIN, ProposeError};
use loop_hub_gateway::CallError;
use loop_proto::{
    ids::ForumId,
    v1::{self, command::Body},
};
use loop_raft_store::machine::{Forum, HubState};
use tokio::task::yield_now;

use super::purge::PORTION;
use crate::{access::Grant, calls::Calls};

/// What a leader remembers between two passes.
#[derive(Default)]
pub(crate) struct Redating {
    /// The log had been set back by so much when a pass last found no message in the future.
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
        // A message that waits for a peer gets the date of its task.
        let mut is_done = calls.log.read(|state| state.open_tasks().all(|task| task.at <= state.now()));
        let mut after = 0;
        loop {
            let portion: Vec<_> = calls.log.read(|state| {
                let look = |forum: &Forum| (forum.id, first_in_future(state, forum));
                state.forums_after(after).take(PORTION).map(look).collect()
            });
            let Some((last, ..)) = portion.last() else { break };
            after = last.get();
            for (forum, first) in portion {
                is_done &= first.is_none();
                if let Some(first) = first
                    && let Err(error) = redate(calls, forum, first).await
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

/// The lowest id of a message that is dated after the log's time.
fn first_in_future(state: &HubState, forum: &Forum) -> Option<u32> {
    let known = state.known_messages(forum.id)?;
    known
        .messages()
        .rev()
        .take_while(|message| u64::from(message.at_s) > state.now().seconds())
        .map(|message| message.id)
        .min()
}

async fn redate(calls: &Calls, forum: ForumId, first: u32) -> Result<(), RedateError> {
    let mut walk = calls.walk(Grant::of_hub(forum), first - 1);
    while let Some(rows) = walk.next().await? {
        // An unfinished message gets a new date when it is finished.
        for row in rows.into_iter().filter(|row| row.status() == v1::MessageStatus::Final) {
            let revision = calls.log.read(|state| {
                let known =
                    state.known_messages(forum).filter(|_| row.shouted_at_s > state.now().seconds())?;
                let fingerprint = known.fingerprint(&row).hash;
                let row = v1::MessageStored {
                    shouted_at_s: state.clock().set_back_to().seconds(),
                    ..row.into_inner()
                };
                Some(v1::ReviseMessage { message: Some(restored(row)), fingerprint, ..Default::default() })
            });
            if let Some(revision) = revision {
                calls.log.propose(Body::ReviseMessage(Box::new(revision)), PROPOSE_WITHIN).await?;
            }
        }
    }
    Ok(())
}
