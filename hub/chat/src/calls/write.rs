//! Commits a write: screens it, encodes it, appends it to the log, and waits for its receipt.

use std::{collections::BTreeSet, time::Duration};

use futures::join;
use loop_atomjump::{Call, Given, TextRules, names_recipient, post::Recipient};
use loop_hub_consensus::log::ProposeError;
use loop_hub_gateway::{
    AccessRefusal, CallError,
    write::{Action, Write},
};
use loop_proto::{
    ids::{ForumId, HubTime, MessageId, RequestId, TaskId},
    overload::Resource,
    sites::Scope,
    uploads::UploadName,
    v1::{self, RejectionCode, command},
};
use loop_raft_store::machine::{Exclusion, HubState, Principal, receipts};
use prost::Message;
use tokio::time::{Instant, timeout_at};

use super::{
    drafts::Encoded,
    parts::Calls,
    private_posts::{NEEDS_DRAFT, NOT_SENT},
    read_only::refusal_of,
    refused::not_agreed,
    waiters::WaitHandle,
};
use crate::{
    access::{Original, is_mistyped_site, named_site},
    screening::Verdict,
    windows::{LISTED_MESSAGES, Need},
};

/// How often a write that waits checks whether its forum's peers are all away.
const DESERTED_CHECK: Duration = Duration::from_millis(250);
/// How often a forum is looked for that is closed in the very moment somebody writes into it.
const APPENDS_MAX: usize = 3;
/// Open tasks of one hub's browsers; more would only wait in line.
pub const WAITING_MAX: usize = 8192;

/// What became of a write.
pub(crate) enum Committed {
    /// What it changed is committed, and this is what its author is told.
    Answered(ForumId, v1::Receipt),
    /// There was nothing to change: nobody has opened the forum and the write opens none, or the forum's password was not given.
    Nothing(Option<ForumId>),
    /// The message is kept until a moderator decides on it.
    Held,
}

/// For whom a write is committed.
#[derive(Clone, Copy)]
pub(super) enum Purpose<'a> {
    /// Its client only waits for the outcome.
    Outcome,
    /// Its client is shown the forum's newest messages afterwards, so these are loaded meanwhile.
    List,
    /// A moderator has approved it. It was screened as coming from this sender, and is not screened again.
    Approval(&'a v1::Sender),
}

impl Calls {
    /// Refuses a write that would only wait in line, or for which there is no disk space or memory.
    pub(super) fn check_room(&self, write: &Write) -> Result<(), CallError> {
        if self.log.is_full() || self.waiters.len() >= WAITING_MAX {
            self.log.refusals().count(Resource::Writes);
            return Err(CallError::Overloaded);
        }
        let is_full = write.post().is_some()
            && self.target_of(write).is_some_and(|forum| self.placement.is_out_of_room(forum));
        // A retry takes no more room, and its client must learn the outcome.
        if (is_full || self.log.is_short_of_disk()) && !self.is_retry(write) {
            return Err(CallError::DiskFull);
        }

        let is_removal = matches!(write.action, Action::Delete(_) | Action::StopTyping(_));
        if !is_removal && !self.is_retry(write) {
            self.log.check_memory()?;
        }
        self.check_receipts(write, is_removal)
    }

    /// Makes a writer wait while the log could keep another receipt only by forgetting one early. A retry would then be written twice.
    fn check_receipts(&self, write: &Write, is_removal: bool) -> Result<(), CallError> {
        if matches!(write.action, Action::Revise(..)) {
            return Ok(());
        }
        let percent = if is_removal { receipts::REMOVALS_PERCENT } else { receipts::POSTS_PERCENT };
        let now = self.log.now();
        let under_way = self.waiters.len() as u64;
        match self.log.read(|state| state.wait_for_receipt_ms(now, under_way, percent)) {
            Some(wait_ms) if !self.is_retry(write) => Err(CallError::TooFast(wait_ms.div_ceil(1000))),
            _ => Ok(()),
        }
    }

    /// Takes a write through screening into the log, and waits until its result is committed.
    pub(super) async fn commit(
        &self,
        write: &mut Write,
        original: &Original,
        purpose: Purpose<'_>,
        deadline: Instant,
    ) -> Result<Committed, CallError> {
        let approved = match purpose {
            Purpose::Approval(sender) => Some(sender),
            Purpose::Outcome | Purpose::List => None,
        };
        if approved.is_none() {
            self.keep_private(write, original)?;
            self.check_recipient(write, deadline).await?;
        }
        if let Action::Delete(id) = write.action {
            Box::pin(self.check_deletable(write, id, deadline)).await?;
            write.is_by_heir = Box::pin(self.is_inherited(write, id, deadline)).await?;
        }

        // AtomJump's page sends the first letters with a public notice, and the message may yet become private.
        if let Some(notice) = write.post_mut().filter(|post| post.is_typing) {
            notice.text = ".".to_owned();
        }

        let text = write.post().map_or("", |post| &post.text);
        let pictures = &self.log.read(|state| state.uploads_in(text));
        let mut place = self.waiters.register(write.request_id);
        let (forum, appended) =
            match self.screen_and_append(write, original, approved, pictures, deadline).await? {
                Appending::Appended(forum, appended) => (forum, appended),
                Appending::Nothing(forum) => return Ok(Committed::Nothing(forum)),
                Appending::Held => return Ok(Committed::Held),
                Appending::ReadOnly(forum) => return Ok(Committed::Answered(forum, refusal_of(write))),
            };

        let task = TaskId::new(appended.task_id).ok_or(CallError::Indeterminate)?;
        let is_answered = appended.receipt.is_some();
        if appended.duplicate {
            self.follow_first(write.request_id, task, appended.receipt, deadline).await?;
        }
        let prepared = async {
            if matches!(purpose, Purpose::List) {
                self.windows.prepare_for(forum, &Need::of(LISTED_MESSAGES), deadline).await;
            }
        };
        let (receipt, ()) = join!(self.wait(&mut place, forum, is_answered, deadline), prepared);
        drop(place);
        let receipt = receipt?;

        if let Action::Delete(id) = write.action {
            Box::pin(self.check_deleted(forum, id, deadline)).await?;
            Box::pin(self.log_deletion(forum, write, id, deadline)).await;
        }
        Ok(Committed::Answered(forum, receipt))
    }

    /// Waits for the task's answer, but not for peers that are all away: the writer is told at once that the message is kept.
    /// `is_answered`: the leader has the answer, and this hub only has to apply it.
    async fn wait(
        &self,
        place: &mut WaitHandle<'_>,
        forum: ForumId,
        is_answered: bool,
        deadline: Instant,
    ) -> Result<v1::Receipt, CallError> {
        loop {
            let until = deadline.min(Instant::now() + DESERTED_CHECK);
            match timeout_at(until, &mut place.receipt).await {
                Ok(receipt) => return receipt.map_err(|_| CallError::Pending),
                Err(_) if until == deadline || !is_answered && self.placement.is_deserted(forum) => {
                    return Err(CallError::Pending);
                }
                Err(_) => {}
            }
        }
    }

    /// Keeps the images of a held message. The log takes those of a published one from the message itself.
    async fn keep_pictures(
        &self,
        forum: ForumId,
        pictures: &BTreeSet<UploadName>,
        deadline: Instant,
    ) -> Result<(), CallError> {
        if pictures.is_empty() {
            return Ok(());
        }
        let uploads = pictures.iter().map(|name| name.to_wire()).collect();
        let keep = command::Body::KeepUpload(v1::KeepUpload { forum_id: forum.get(), uploads });
        match self.log.propose(keep, deadline.saturating_duration_since(Instant::now())).await {
            // The log refuses this if the forum is gone again.
            Ok(()) | Err(ProposeError::Rejected(_)) => Ok(()),
            Err(_) => Err(CallError::Pending),
        }
    }

    /// Screens a write, and holds it or appends it. If its forum is closed or its site changes meanwhile, it starts again.
    async fn screen_and_append(
        &self,
        write: &mut Write,
        original: &Original,
        approved: Option<&v1::Sender>,
        pictures: &BTreeSet<UploadName>,
        deadline: Instant,
    ) -> Result<Appending, CallError> {
        for _ in 0..APPENDS_MAX {
            if write.opens().is_none() {
                self.log.fresh(deadline).await?;
            }
            let known = self.target_of(write);
            if approved.is_none() && self.is_shut_out(write, deadline).await? {
                return Ok(Appending::Nothing(known));
            }
            let (site, verdict) = self.screen(write, original, approved, deadline).await?;
            if let Some(forum) = self.closed_to_author(write, deadline).await? {
                return Ok(Appending::ReadOnly(forum));
            }
            let sender = match verdict {
                Verdict::Publish(sender) => sender,
                Verdict::Ignore => return Ok(Appending::Nothing(known)),
                Verdict::Hold(hold) => {
                    let forum =
                        if pictures.is_empty() { None } else { self.open_in(site, write, deadline).await? };
                    if !Box::pin(self.hold(write.request_id, hold, deadline)).await? {
                        continue;
                    }
                    // Only now: the leader removes an image that is kept for a forum, and that nothing shows.
                    if let Some(forum) = forum {
                        self.keep_pictures(forum, pictures, deadline).await?;
                    }
                    return Ok(Appending::Held);
                }
            };
            let Some(forum) = self.open_in(site, write, deadline).await? else {
                return Ok(Appending::Nothing(None));
            };
            // Another hub has opened it before this one knew, so it may have a password or an owner.
            if known.is_none() && approved.is_none() && self.is_shut_out(write, deadline).await? {
                return Ok(Appending::Nothing(Some(forum)));
            }
            let encoded = self.encode(write, forum, pictures);
            if let Some(appended) = self.append(encoded, sender, deadline).await? {
                return Ok(Appending::Appended(forum, appended));
            }
            // This hub may not know yet what has changed.
            self.log.fresh(deadline).await?;
        }
        Err(CallError::Overloaded)
    }

    /// Whether a write is answered as if nothing was asked, as AtomJump does without a password. Other exclusions are errors.
    async fn is_shut_out(&self, write: &Write, deadline: Instant) -> Result<bool, CallError> {
        let key = write.forum.key;
        let session_id = &write.client.session_id;
        let now = self.log.now();
        let name = write.opens().unwrap_or_default();
        let is_so = |state: &HubState| match state.access(
            Principal::Session(state.session(session_id).as_deref()),
            key,
            named_site(state, name),
            now,
        ) {
            Ok(_) if state.forum_by_key(key).is_none() && is_mistyped_site(state, name) => {
                Err(AccessRefusal::MistypedSite.into())
            }
            Ok(_) => Ok(false),
            Err(Exclusion::Closed) => Err(AccessRefusal::Closed.into()),
            Err(Exclusion::Banned) => {
                let site = state.sites().of_forum(key).or_else(|| named_site(state, name));
                let scope = site.map(Scope::to_bytes).unwrap_or_default();
                state.check_standing(session_id, &v1::Sender { scope, ..Default::default() }, now)?;
                Ok(true)
            }
            Err(_) => Ok(true),
        };
        if self.log.read(is_so) == Ok(false) {
            return Ok(false);
        }
        // The password may have been given a moment ago, through another hub.
        self.log.fresh(deadline).await?;
        self.log.read(is_so)
    }

    /// Turns a screened write into its task. Nothing changes the write after this step.
    fn encode(&self, write: &Write, forum: ForumId, pictures: &BTreeSet<UploadName>) -> Encoded {
        let (mut request, params) = write.encode();
        request.text_rules = TextRules::NEWEST;
        // A peer deletes another author's message only for a moderator, so an heir gets that right for this one message.
        request.moderates = write.is_by_heir || self.acts_as_moderator(forum, write);
        Encoded {
            id: write.request_id,
            forum,
            is_post: write.post().is_some(),
            has_recipient: names_recipient(&params),
            // Where a site addresses the post itself, the form lacks this field.
            is_to_subscribers: params.has("whisper_site")
                && write.post().is_some_and(|post| post.recipient == Recipient::Staff),
            moderates: request.moderates,
            call: Call::of(&request, params, Some(forum), Given::default(), HubTime(0)),
            task: v1::AppendTask {
                forum_id: forum.get(),
                request: request.encode_to_vec().into(),
                session_id: request.session_id,
                creates_message: write.creates_message(),
                named_message: write.typing_id().map_or(0, MessageId::get),
                uploads: pictures.iter().map(|name| name.to_wire()).collect(),
            },
        }
    }

    /// Proposes a task. Returns `None` if its forum is gone or has become private, or if the log does not admit the sender.
    async fn append(
        &self,
        encoded: Encoded,
        sender: Option<v1::Sender>,
        deadline: Instant,
    ) -> Result<Option<v1::TaskAppended>, CallError> {
        let id = encoded.id;
        // This hub may be behind. The log decides again, so a wrong guess only costs a round.
        let is_private = encoded.is_post
            && self.log.read(|state| {
                state
                    .forum(encoded.forum)
                    .is_some_and(|forum| state.is_private_post(forum, encoded.has_recipient))
            });
        let proposed = if is_private {
            Box::pin(self.propose_private(encoded, sender, deadline)).await
        } else {
            self.propose_write(encoded, sender, deadline).await
        };
        match proposed {
            Ok(appended) => Ok(Some(appended)),
            Err(ProposeError::Rejected(no)) if is_private && no.code() == NEEDS_DRAFT => Err(NOT_SENT),
            Err(ProposeError::Rejected(no))
                if matches!(
                    no.code(),
                    RejectionCode::UnknownForum | RejectionCode::NotCaughtUp | NEEDS_DRAFT
                ) =>
            {
                Ok(None)
            }
            // It is in the log for another forum, and a resend is answered from its receipt.
            Err(ProposeError::Rejected(no))
                if no.code() == RejectionCode::Malformed
                    && self
                        .log
                        .find(deadline, |state| state.has_request(id).then_some(()))
                        .await?
                        .is_some() =>
            {
                Err(CallError::Pending)
            }
            Err(error) => Err(not_appended(&error)),
        }
    }

    /// Returns whether a write uses a moderator's rights. Hubs must tell peers so, because peers know no accounts.
    pub(super) fn acts_as_moderator(&self, forum: ForumId, write: &Write) -> bool {
        let moderates = |state: &HubState| {
            // A post needs these rights only where not everybody may write.
            let matters =
                write.post().is_none() || state.forum(forum).is_some_and(|forum| !forum.access.is_writable);
            matters && state.moderates(&write.client.session_id, forum)
        };
        !write.client.is_foreign && self.log.read(moderates)
    }

    /// This request was sent before, perhaps through another hub: waits for the same task.
    async fn follow_first(
        &self,
        request: RequestId,
        task: TaskId,
        receipt: Option<v1::Receipt>,
        deadline: Instant,
    ) -> Result<(), CallError> {
        self.waiters.appended(request, task);
        // Committed in the meantime? The log's event may have passed before this hub knew that somebody waits.
        let answered = || self.log.read(|state| state.receipt(request));
        if let Some(receipt) = receipt.or_else(answered) {
            // It may be ahead of the windows, and what is shown must hold this very message.
            self.log.fresh(deadline).await.map_err(|_| CallError::Pending)?;
            self.waiters.answered_before(request, &receipt);
        }
        Ok(())
    }
}

/// What became of a write before anybody executes it.
enum Appending {
    /// It is in the log.
    Appended(ForumId, v1::TaskAppended),
    /// There is nothing to change: nobody has opened the forum and the write opens none, or the forum's password was not given.
    Nothing(Option<ForumId>),
    /// It waits for approval.
    Held,
    /// It is a post whose author may only read this forum.
    ReadOnly(ForumId),
}

fn not_appended(error: &ProposeError) -> CallError {
    not_agreed(error, |rejection| match rejection.code() {
        RejectionCode::Full => CallError::Full("too many messages wait for a peer"),
        RejectionCode::IdsExhausted => CallError::Full("no message or user ids are left"),
        code => {
            tracing::error!(?code, "a task was refused");
            CallError::Indeterminate
        }
    })
}
