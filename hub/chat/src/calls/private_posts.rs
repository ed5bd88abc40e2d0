//! Proposes a private post, which no peer may execute.
//!
//! Where a public post would be left to the forum's primary, the hub fetches what it lacks and drafts again. If that takes too
//! long, nothing is written, and the sender is told to try later.

use std::time::Duration;

use loop_atomjump::{Fallback, draft_private, new_rows::is_read_only};
use loop_hub_consensus::log::ProposeError;
use loop_hub_gateway::CallError;
use loop_proto::{
    ids::ForumId,
    v1::{self, ForumAccess, RejectionCode, screened_task::Task},
};
use loop_raft_store::machine::{Access, HubState};
use metrics::counter;
use tokio::time::{Instant, sleep, timeout_at};

use super::{
    drafts::{Encoded, WAIT_MAX},
    parts::Calls,
};

/// What the sender of a private post is told if it cannot be drafted.
pub(super) const NOT_SENT: CallError = CallError::NotNow(
    "this private message was not sent, because the computers that store its chat are offline or busy: send it again later",
);
/// How the log rejects a private post that has no valid draft.
pub(super) const NEEDS_DRAFT: RejectionCode = RejectionCode::BadReplicas;

/// The most drafts that are proposed for one post. Of concurrent posts that change one session, only one succeeds in each round.
const DRAFTS_MAX: usize = 32;
/// After so many drafts, an author who already has a mark keeps it, whatever else is written or deleted meanwhile.
const EXACT_DRAFTS: usize = 2;
/// The pause before the same missing data is requested again.
const PAUSE: Duration = Duration::from_millis(50);

/// What a hub has learned from peers while it drafts one post.
#[derive(Clone, Copy, Default)]
struct Findings {
    /// The cached forum is read-only, and no second copy has let the author write.
    is_refusal_checked: bool,
    /// Whether the connected peers are too old to say who has used a name.
    lacks_older_names: bool,
}

impl Calls {
    /// Appends a private post with its draft. The error is [`NEEDS_DRAFT`] if no draft has succeeded in time.
    pub(super) async fn propose_private(
        &self,
        mut post: Encoded,
        sender: Option<v1::Sender>,
        deadline: Instant,
    ) -> Result<v1::TaskAppended, ProposeError> {
        // The other half of the time is for the last proposal, so that the sender gets a definite answer.
        let until = Instant::now() + deadline.saturating_duration_since(Instant::now()) / 2;
        for attempt in 0..DRAFTS_MAX {
            self.await_earlier_tasks(post.forum, until).await;
            if self.log.read(|state| state.has_request(post.id)) {
                break;
            }
            let Some(mut drafted) = self.draft_until(&mut post, until).await else { break };
            drafted.task = Some(post.task.clone());
            if attempt >= EXACT_DRAFTS {
                keep_mark(&mut drafted);
            }

            match self.propose_task(post.id, Task::Draft(drafted), sender.clone(), deadline).await {
                Ok(appended) => {
                    let is_drafted = !appended.duplicate && appended.receipt.is_some();
                    counter!("loop_writes_drafted_total").increment(is_drafted.into());
                    return Ok(appended);
                }
                Err(ProposeError::Rejected(no)) if no.code() == NEEDS_DRAFT => {}
                Err(error) => return Err(error),
            }
            if Instant::now() >= until || self.log.fresh(until).await.is_err() {
                break;
            }
        }

        // Only the log knows whether an earlier attempt has succeeded, perhaps through another hub. If none has, it rejects this.
        self.propose_task(post.id, Task::Append(post.task), sender, deadline).await
    }

    /// Waits briefly for the tasks that are open now, to keep messages in order. A busy forum always has later ones.
    async fn await_earlier_tasks(&self, forum: ForumId, until: Instant) {
        let state = self.log.state();
        let arrival = self.log.read(HubState::newest);
        let is_waiting = |state: &HubState| {
            state.forum(forum).is_some_and(|forum| {
                forum.oldest_open_task().is_some_and(|task| task.get() <= arrival)
                    && !state.is_deserted(forum)
            })
        };
        let until = until.min(self.log.deadline(WAIT_MAX));
        let mut applied = state.applied_index();
        while self.log.read(is_waiting) && Instant::now() < until {
            if !matches!(timeout_at(until, state.wait_applied(applied + 1)).await, Ok(Ok(()))) {
                return;
            }
            applied = state.applied_index();
        }
    }

    /// Drafts a post, and fetches what that needs. Returns `None` if the time is up, or if nobody is there to ask.
    async fn draft_until(&self, post: &mut Encoded, until: Instant) -> Option<v1::DraftTask> {
        let mut findings = Findings::default();
        let mut obstacle = match self.try_draft(post, findings) {
            Ok(drafted) => return Some(drafted),
            Err(obstacle) => obstacle,
        };
        while Instant::now() < until {
            // A full cache would otherwise evict the window as soon as it is loaded.
            let _pinned = self.windows.pin(post.forum);
            timeout_at(until, Box::pin(self.overcome(obstacle, post, &mut findings, until))).await.ok()?;
            match self.try_draft(post, findings) {
                Ok(drafted) => return Some(drafted),
                Err(next) if next != obstacle => obstacle = next,
                // Waiting brings back neither a closed forum nor sleeping volunteers, and does not change the post's text rules.
                Err(Fallback::NoRow | Fallback::Off) => break,
                Err(_) if self.placement.is_deserted(post.forum) => break,
                Err(_) => sleep(PAUSE).await,
            }
        }
        tracing::debug!(forum = %post.forum, reason = obstacle.label(), "a private post cannot be drafted");
        None
    }

    /// Fetches what a draft has lacked. The next draft shows whether that has succeeded.
    async fn overcome(&self, obstacle: Fallback, post: &Encoded, findings: &mut Findings, until: Instant) {
        let forum = post.forum;
        match obstacle {
            Fallback::NoWindow => self.windows.prepare_for(forum, &self.need_of(post), until).await,
            Fallback::NoNames => {
                let name = self.need_of(post).name.unwrap_or_default();
                self.windows.load_name(forum, &name, until).await;
                findings.lacks_older_names =
                    !self.windows.can_find_name(forum, &name) && !self.placement.is_deserted(forum);
            }
            Fallback::Refused => {
                let user = self.log.read(|state| state.user_of(&post.task.session_id));
                // Either copy may be the liar's, so the second one admits nobody. Loading the window again settles the dispute.
                if self.windows.second_copy_lets_write(forum, user).await {
                    self.windows.cache.forget(forum);
                } else {
                    findings.is_refusal_checked = true;
                }
            }
            _ => {}
        }
    }

    fn try_draft(&self, post: &mut Encoded, findings: Findings) -> Result<v1::DraftTask, Fallback> {
        let forum = post.forum;
        let as_of = self.windows.applied_through();
        let basis = self.log.read(|state| state.private_draft_basis(&post.task))?;
        // Peers that lag behind slow private posts down too, but their plugins have no say.
        if self.placement.allows_drafts(forum) == Err(Fallback::Copies) {
            return Err(Fallback::Copies);
        }
        post.call.set_given(basis.given);
        let access =
            self.log.read(|state| Some(state.forum(forum)?.known_access())).ok_or(Fallback::NoRow)?;
        let is_subscriber = self.log.read(|state| {
            let subscribers = &state.forum(forum)?.subscribers()?.user_ids;
            Some(
                state
                    .user_of(&post.task.session_id)
                    .is_some_and(|user| subscribers.binary_search(&user).is_ok()),
            )
        });
        let is_known = access.known_read_only().is_some() && is_subscriber.is_some();

        let is_unconfirmed = self.windows.has_unconfirmed_subscribers(forum);
        self.windows.draft(forum, as_of, |rows, is_from_peer| {
            let cached = rows.window.forum().ok_or(Fallback::NoWindow)?;
            let rules = rules_of(cached, &access, is_subscriber == Some(true));
            let drafted = draft_private(&post.call, &basis.writer, rows, &rules, findings.lacks_older_names)?;
            let is_refused = drafted.receipt.as_ref().is_none_or(|receipt| receipt.sid_json.is_none());
            let is_doubtful = is_from_peer && is_read_only(&rules) && !is_known;
            if is_refused && is_doubtful && !findings.is_refusal_checked {
                return Err(Fallback::Refused);
            }
            // Such a window may lack the author's subscription, or the group user.
            if is_unconfirmed && (is_refused || post.is_to_subscribers && rules.group_user_id.is_none()) {
                return Err(Fallback::NoWindow);
            }
            Ok(drafted)
        })
    }
}

/// Returns the columns of a forum's row that decide about a post. The `cached` row may be a liar's, so the log overrules it.
fn rules_of(cached: &v1::ForumStored, known: &Access, is_subscriber: bool) -> v1::ForumStored {
    let may_write = is_subscriber || !known.known_read_only().unwrap_or_else(|| is_read_only(cached));
    let access = if may_write { ForumAccess::Public } else { ForumAccess::PublicAdminWriteOnly };
    v1::ForumStored {
        access: access.into(),
        group_user_id: known.group_user.or(cached.group_user_id),
        ..Default::default()
    }
}

/// Lets the mark behind the author's name stand as it was drafted, if an earlier message has given it to them.
fn keep_mark(drafted: &mut v1::DraftTask) {
    let Some(premises) = drafted.draft.as_mut().and_then(|draft| draft.premises.as_mut()) else { return };
    if premises.user_id != 0
        && premises.name_holders.iter().any(|holder| holder.author_id == premises.user_id)
    {
        premises.name = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[rustfmt::skip]
    fn the_log_overrules_a_peers_row_of_the_forum() {
        use ForumAccess::{Public, PublicAdminWriteOnly as ReadOnly};
        for (said, is_writable, read_only, is_subscriber, group_user, expected) in [
            (ReadOnly, true,  None,        false, Some(7), (Public,   Some(7))),
            (ReadOnly, false, Some(false), false, Some(7), (Public,   Some(7))),
            (Public,   false, Some(true),  false, Some(7), (ReadOnly, Some(7))),
            (ReadOnly, false, Some(true),  true,  Some(7), (Public,   Some(7))),
            (ReadOnly, false, None,        false, None,    (ReadOnly, Some(666))),
        ] {
            let cached = v1::ForumStored { access: said.into(), group_user_id: Some(666), ..Default::default() };
            let known = Access { group_user, is_writable, read_only, ..Access::default() };
            let rules = rules_of(&cached, &known, is_subscriber);
            assert_eq!((rules.access(), rules.group_user_id), expected);
        }
    }
}
