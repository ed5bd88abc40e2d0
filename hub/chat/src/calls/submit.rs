//! The entrances for writes, and what their clients are told afterwards.
//!
//! A write is routed (`route.rs`), the things that it names are looked up (`posts.rs`), and it is screened and committed
//! (`write.rs`). A program is then told the outcome, and one of AtomJump's pages is shown the forum.

use std::time::Duration;

use futures::future::BoxFuture;
use loop_atomjump::Answer;
use loop_hub_gateway::{
    Asker, CallError, ForumError, MessageError, Script, Sent,
    write::{Action, Write},
};
use loop_net::traces::Span;
use loop_proto::{sites::Denial, v1};
use loop_raft_store::machine::{HubState, deletions::WITHDRAWN, level};
use tokio::time::{Instant, sleep};

use super::{
    parts::Calls,
    repeats,
    write::{Committed, Purpose},
};
use crate::access::Original;

/// The pause between two attempts to show a forum after a write is committed.
const SHOW_AGAIN: Duration = Duration::from_millis(50);
/// The HTTP status for a message that is held.
const ACCEPTED: u32 = 202;

impl Calls {
    /// Commits a write, and says what has become of it.
    pub fn submit(&self, mut write: Write, deadline: Instant) -> BoxFuture<'_, Result<Sent, MessageError>> {
        Box::pin(async move {
            let named = write.forum.key;
            self.route_write(&mut write, deadline).await?;
            self.choose_identity(&mut write, deadline).await?;
            self.check_session(&write, deadline).await?;
            self.check_conversation(&write, named, deadline).await?;
            // The rarer actions are boxed, so that the future of a post stays small.
            match &write.action {
                Action::Post(_) => return self.submit_post(&mut write, deadline).await,
                &Action::Delete(id) if write.is_strict => {
                    Box::pin(self.delete_strictly(&mut write, id, deadline)).await?
                }
                Action::Delete(_) | Action::StopTyping(_) => {
                    Box::pin(self.remove(&mut write, deadline)).await?
                }
                Action::Revise(id, revision) => {
                    let change = (*id, revision.clone());
                    Box::pin(self.submit_revision(&mut write, change, deadline)).await?;
                }
            }
            Ok(Sent::Done)
        })
    }

    /// Commits a write that has come by a PHP route, and renders that route's answer.
    pub fn submit_and_show(
        &self,
        mut write: Write,
        script: Script,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Answer, CallError>> {
        Box::pin(async move {
            self.route_write(&mut write, deadline).await?;
            self.check_room(&write)?;
            let span = self.traced(&write);
            let answer = self.commit_and_show(write, script, deadline).await;
            span.end(&answer);
            answer
        })
    }

    /// Publishes a held message that a moderator has approved. `sender` is what screening found when it held the message.
    pub(crate) async fn submit_approved(
        &self,
        mut write: Write,
        sender: &v1::Sender,
        deadline: Instant,
    ) -> Result<Committed, CallError> {
        write.request_id = self.log.read(|state| repeats::id_of_approval(state, &write));
        let original = self.resolve(&mut write, deadline).await?;
        self.commit(&mut write, &original, Purpose::Approval(sender), deadline).await
    }

    /// Gives a post its identity of version 1 while such hubs may get a retry, or if an earlier attempt has had that identity.
    async fn choose_identity(&self, write: &mut Write, deadline: Instant) -> Result<(), CallError> {
        let Some(former) = write.v1_identity.take() else { return Ok(()) };
        if self.log.read(HubState::level) < level::RELEASE_2_0 {
            // Another hub may know already that the upgrade is over.
            Box::pin(self.log.fresh(deadline)).await?;
        }
        let is_needed = self.log.read(|state| {
            state.level() < level::RELEASE_2_0
                || state.has_request(former.request_id)
                || repeats::held(state, write, former.request_id).is_some()
        });
        if is_needed {
            write.request_id = former.request_id;
            write.msg_id = Some(former.msg_id);
        }
        Ok(())
    }

    async fn submit_post(&self, write: &mut Write, deadline: Instant) -> Result<Sent, MessageError> {
        if is_notice(write)
            && let Some(id) = Box::pin(self.renew_notice(write, deadline)).await
        {
            return Ok(Sent::Published(id));
        }
        let original = self.resolve(write, deadline).await?;
        if write.is_strict {
            self.check_references(write, &original, deadline).await?;
        }
        Ok(self.publish(write, &original, deadline).await?)
    }

    /// Commits a post, unless an earlier attempt has done so.
    async fn publish(
        &self,
        write: &mut Write,
        original: &Original,
        deadline: Instant,
    ) -> Result<Sent, ForumError> {
        // A retry may be routed to another forum than the first attempt: at a desk, each new session has its own.
        let receipt = match self.receipt_of(write) {
            Some(receipt) => receipt,
            None => match self.commit_for_program(write, original, deadline).await {
                Ok(Committed::Answered(_, receipt)) => receipt,
                Ok(Committed::Held) => {
                    self.log.read(|state| repeats::check_held(state, write)).map_err(CallError::from)?;
                    return Ok(Sent::Held);
                }
                Ok(Committed::Nothing(_)) if is_notice(write) => return Ok(Sent::Ignored),
                Ok(Committed::Nothing(_)) => return Err(ForumError::ShutOut),
                Err(CallError::Pending) => self.receipt_of(write).ok_or(CallError::Pending)?,
                Err(error) => return Err(error.into()),
            },
        };

        let Some(post) = write.post() else { return Ok(Sent::Done) };
        match repeats::written(post, write.msg_id.as_deref().unwrap_or_default(), &receipt) {
            Ok(Some(id)) => Ok(Sent::Published(id)),
            _ if post.is_typing => Ok(Sent::Ignored),
            Ok(None) => Err(ForumError::ReadOnly),
            Err(refusal) => Err(CallError::from(refusal).into()),
        }
    }

    fn receipt_of(&self, write: &Write) -> Option<v1::Receipt> {
        self.log.read(|state| state.receipt(write.request_id))
    }

    /// Deletes a message or hides a typing notice. Like AtomJump, it also succeeds if that changes nothing.
    pub(super) async fn remove(&self, write: &mut Write, deadline: Instant) -> Result<(), ForumError> {
        match self.commit_for_program(write, &Original::Unneeded, deadline).await? {
            Committed::Nothing(Some(_)) => Err(ForumError::ShutOut),
            Committed::Answered(..) | Committed::Nothing(None) | Committed::Held => Ok(()),
        }
    }

    async fn commit_for_program(
        &self,
        write: &mut Write,
        original: &Original,
        deadline: Instant,
    ) -> Result<Committed, CallError> {
        self.check_room(write)?;
        let span = self.traced(write);
        let committed = self.commit(write, original, Purpose::Outcome, deadline).await;
        span.end(&committed);
        committed
    }

    async fn commit_and_show(
        &self,
        mut write: Write,
        script: Script,
        deadline: Instant,
    ) -> Result<Answer, CallError> {
        let lists_messages = write.post().is_some() && script.params.get("remoteapp") == Some(b"true");
        let purpose = if lists_messages { Purpose::List } else { Purpose::Outcome };
        let original = self.resolve(&mut write, deadline).await?;
        let committed = self.commit(&mut write, &original, purpose, deadline).await?;
        self.show_outcome(write, script, committed, deadline).await
    }

    /// Renders AtomJump's answer to a write, for the session that has written. Routing may have replaced the browser's own.
    async fn show_outcome(
        &self,
        write: Write,
        script: Script,
        committed: Committed,
        deadline: Instant,
    ) -> Result<Answer, CallError> {
        let asker = Asker { client: write.client, forum: Some(write.forum) };
        let mut asked = script.into_call(&asker.client);
        let (forum, mut receipt) = match committed {
            Committed::Answered(forum, receipt) => (forum, receipt),
            Committed::Nothing(forum) => return self.show(&asker, &mut asked, forum, None, deadline).await,
            Committed::Held => {
                // AtomJump's pages take this as an answer, and do not send the message again.
                let receipt =
                    v1::Receipt { status: ACCEPTED, sid_json: Some("false".to_owned()), lid: write.msg_id };
                let shown =
                    self.show(&asker, &mut asked, self.forum_of(&asker), Some(&receipt), deadline).await;
                return Ok(Answer { status: ACCEPTED, ..shown.map_err(|_| Denial::Held)? });
            }
        };
        // A page finds its unsent message by this echo, which the log does not keep for a withdrawn post.
        if receipt.status == WITHDRAWN {
            receipt.lid = write.msg_id;
        }

        // The write is committed, so it must not be reported as failed. A hub that has just started needs time to find the peers.
        loop {
            match self.show(&asker, &mut asked, Some(forum), Some(&receipt), deadline).await {
                Ok(answer) => return Ok(answer),
                Err(_) if Instant::now() + SHOW_AGAIN < deadline => sleep(SHOW_AGAIN).await,
                Err(_) => return Err(CallError::Pending),
            }
        }
    }

    /// Begins the trace of a write, to which other hubs and peers add their parts.
    fn traced(&self, write: &Write) -> Span {
        self.traces.begin("write", write.request_id).whole_unless(|| self.is_retry(write))
    }
}

fn is_notice(write: &Write) -> bool {
    write.post().is_some_and(|post| post.is_typing)
}
